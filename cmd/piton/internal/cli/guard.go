package cli

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

type guardCmd struct {
	Install   guardInstallCmd   `cmd:"" help:"Make the database reject unfenced writes to a table."`
	Mode      guardModeCmd      `cmd:"" help:"Choose whether unfenced writes are recorded or rejected."`
	Status    guardStatusCmd    `cmd:"" help:"List fenced tables and recorded unfenced writes."`
	Ledger    guardLedgerCmd    `cmd:"" help:"Record seals and writes in the database, for piton verify."`
	Uninstall guardUninstallCmd `cmd:"" help:"Remove the fence from a table."`
	Column    guardColumnCmd    `cmd:"" help:"Add a fencing token column to a table."`
}

// storageFlag is the required --storage flag.
type storageFlag struct {
	Storage string `env:"PITON_STORAGE" placeholder:"URL" required:"" help:"Database: postgres://, mysql:// or sqlite://."`
}

// withFences is like withDB but passes the database's schema fences.
func (s storageFlag) withFences(ctx context.Context, use func(*sqlfence.Fences) error) error {
	return s.withDB(ctx, func(db *sql.DB, dialect sqlguard.Dialect) error {
		fences, err := sqlfence.New(db, dialect)
		if err != nil {
			return err
		}
		return use(fences)
	})
}

// withDB opens the database, calls use, and assigns an exit code to its error.
func (s storageFlag) withDB(ctx context.Context, use func(*sql.DB, sqlguard.Dialect) error) error {
	if err := connect.RequireExisting("storage", s.Storage); err != nil {
		return openError(err)
	}
	db, dialect, err := backend.OpenStorage(ctx, s.Storage)
	if err != nil {
		return openError(err)
	}
	defer func() { _ = db.Close() }()
	err = use(db, dialect)
	var exit *exitError
	switch {
	case err == nil || errors.As(err, &exit):
		return err
	case ctx.Err() != nil:
		return interrupted(ctx, "")
	}
	code := exitUsage
	if connect.IsConnectionError(err) || sqlguard.ConflictOf(err) != sqlguard.NoConflict {
		code = exitUnavailable // worth retrying
	}
	return exitf(code, "storage %s: %v", backend.Redact(s.Storage), redact.Error(err, s.Storage))
}

// withGrantAdvice replaces the advice in a permission error. The library's own advice assumes
// that the caller is installing a fence.
func withGrantAdvice(err error, advice string) error {
	if !sqlerr.Forbidden(err) {
		return err
	}
	return fmt.Errorf("%w; %s", connect.RootCause(err), advice)
}

type guardInstallCmd struct {
	storageFlag
	Table string        `env:"PITON_TABLE" placeholder:"NAME" required:"" help:"Table name in SQL syntax, like invoices or billing.invoices."`
	Lock  string        `env:"PITON_LOCK_EXPRESSION" placeholder:"SQL" required:"" help:"SQL expression for the name of a row's lock. May be a constant."`
	Mode  sqlfence.Mode `env:"PITON_MODE" default:"enforce" placeholder:"MODE" help:"enforce rejects unfenced writes, observe records them, warn also warns the client (not on SQLite). Default: ${default}."`
	Print bool          `env:"PITON_PRINT" help:"Print the SQL instead of running it."`
}

func (guardInstallCmd) Help() string {
	return `Installs triggers that reject INSERT, UPDATE and DELETE from any client, unless the
transaction was admitted under the row's lock. Run it as the owner of the table.

    piton guard install --storage postgres://app@db/app --table invoices \
        --lock "'account:' || account_id" --mode observe

Exit codes: 0 success; 64 usage, or invalid table or expression;
69 server unavailable, or table busy.`
}

func (c *guardInstallCmd) Run(ctx context.Context) error {
	return c.withFences(ctx, func(fences *sqlfence.Fences) error {
		fence := sqlfence.Fence{Table: c.Table, Lock: c.Lock, Mode: c.Mode}
		if !c.Print {
			return fences.Install(ctx, fence)
		}
		script, err := fences.Script(ctx, fence)
		if err == nil {
			_, err = fmt.Fprint(os.Stdout, script)
		}
		return err
	})
}

type guardModeCmd struct {
	storageFlag
	Table string        `env:"PITON_TABLE" placeholder:"NAME" required:"" help:"Table name."`
	Mode  sqlfence.Mode `arg:"" help:"observe, warn or enforce."`
}

func (guardModeCmd) Help() string {
	return `The mode applies to new statements immediately.

    piton guard mode --storage postgres://app@db/app --table invoices enforce`
}

func (c *guardModeCmd) Run(ctx context.Context) error {
	return c.withFences(ctx, func(fences *sqlfence.Fences) error {
		err := fences.SetMode(ctx, c.Table, c.Mode)
		return withGrantAdvice(err, "connect as the owner of the fences")
	})
}

type guardUninstallCmd struct {
	storageFlag
	Table string `env:"PITON_TABLE" placeholder:"NAME" required:"" help:"Table name. The table may have been dropped already."`
}

func (guardUninstallCmd) Help() string {
	return `Removing the last fence also drops the objects that install created.
High-water marks and the ledger are kept.

    piton guard uninstall --storage postgres://app@db/app --table invoices`
}

func (c *guardUninstallCmd) Run(ctx context.Context) error {
	return c.withFences(ctx, func(fences *sqlfence.Fences) error {
		if err := fences.Uninstall(ctx, c.Table); err != nil {
			return withGrantAdvice(err, "connect as the owner of the fences")
		}
		all, err := fences.Status(ctx)
		if err != nil || len(all) > 0 {
			return err
		}
		keep, err := fences.Ledger(ctx)
		if keep > 0 {
			logf("no fences remain, so the ledger sees no writes; piton guard ledger off removes it")
		}
		return err
	})
}

type guardStatusCmd struct {
	storageFlag
	Table string `env:"PITON_TABLE" placeholder:"NAME" help:"List the latest unfenced writes to this table."`
	Limit int    `env:"PITON_LIMIT" default:"20" placeholder:"N" help:"Maximum number of writes to list, or 0 for all. Default: ${default}."`
	JSON  bool   `env:"PITON_JSON" help:"Print a JSON array."`
}

func (guardStatusCmd) Help() string {
	return `PASSED counts the recorded writes that enforce mode would have rejected.

    piton guard status --storage postgres://app@db/app --table invoices

Exit codes: 0 all fences intact; 1 triggers missing or disabled; 64 usage;
69 server unavailable.`
}

const statusGrantAdvice = "GRANT SELECT ON piton_fences, piton_refusals to this user"

type fenceJSON struct {
	Table  string `json:"table"`
	Lock   string `json:"lock_expression"`
	Mode   string `json:"mode"`
	Passed int    `json:"passed"`
	Ago    int64  `json:"last_passed_ms_ago,omitempty"`
	Broken string `json:"missing,omitempty"`
}

type unfencedWriteJSON struct {
	Ago   int64  `json:"ms_ago"`
	Table string `json:"table"`
	Kind  string `json:"kind"`
	Lock  string `json:"lock"`
	Token int64  `json:"mark_token,omitempty"`
	Age   int64  `json:"mark_age_ms,omitempty"`
	Who   string `json:"who"`
}

func (c *guardStatusCmd) Run(ctx context.Context) error {
	if c.Limit < 0 {
		return usagef("--limit %d is negative; use 0 for no limit", c.Limit)
	}
	return c.withFences(ctx, func(fences *sqlfence.Fences) error {
		if c.Table != "" {
			return c.printWrites(ctx, fences)
		}
		return c.printFences(ctx, fences)
	})
}

func (c *guardStatusCmd) printFences(ctx context.Context, fences *sqlfence.Fences) error {
	all, err := fences.Status(ctx)
	if err != nil {
		return withGrantAdvice(err, statusGrantAdvice)
	}
	broken := []string{}
	list, rows := make([]fenceJSON, len(all)), make([][]string, len(all))
	for i, s := range all {
		list[i] = fenceJSON{
			Table: s.Fence.Table, Lock: s.Fence.Lock, Mode: string(s.Fence.Mode),
			Passed: s.Passed, Ago: s.Ago.Milliseconds(), Broken: s.Missing,
		}
		last := "-"
		if s.Passed > 0 {
			last = humanize(s.Ago) + " ago"
		}
		rows[i] = []string{
			quoteName(s.Fence.Table), string(s.Fence.Mode), strconv.Itoa(s.Passed), last, s.Fence.Lock,
		}
		if s.Missing != "" {
			broken = append(broken, s.Fence.Table+": "+s.Missing)
		}
	}
	switch {
	case c.JSON:
		err = printJSON(list)
	case len(rows) == 0:
		logf("no table at %s has a fence", backend.Redact(c.Storage))
	default:
		err = printTable(os.Stdout, "TABLE | MODE | PASSED | LAST | LOCK", rows)
	}
	if err == nil && len(broken) > 0 {
		err = exitf(exitFailure, "%s; run piton guard install again", strings.Join(broken, "; "))
	}
	return err
}

func (c *guardStatusCmd) printWrites(ctx context.Context, fences *sqlfence.Fences) error {
	all, err := fences.Records(ctx, c.Table, c.Limit)
	if err != nil {
		return withGrantAdvice(err, statusGrantAdvice)
	}
	list, rows := make([]unfencedWriteJSON, len(all)), make([][]string, len(all))
	for i, r := range all {
		list[i] = unfencedWriteJSON{
			Ago: r.Ago.Milliseconds(), Table: r.Table, Kind: r.Kind, Lock: r.Lock,
			Token: int64(r.Token), Age: r.Age.Milliseconds(), Who: r.Who,
		}
		mark := "-"
		if r.Token > 0 {
			mark = fmt.Sprintf("%d, sealed %s before", r.Token, humanize(r.Age))
		}
		rows[i] = []string{humanize(r.Ago) + " ago", r.Kind, quoteName(r.Lock), mark, r.Who}
	}
	if c.JSON {
		return printJSON(list)
	}
	if len(rows) == 0 {
		logf("no unfenced writes to %s were recorded", c.Table)
		return nil
	}
	return printTable(os.Stdout, "WHEN | KIND | LOCK | MARK | WHO", rows)
}
