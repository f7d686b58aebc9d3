package cli

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/pitonlock/piton/cmd/piton/internal/backend"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

type guardCmd struct {
	Install   guardInstallCmd   `cmd:"" help:"Make the database refuse writes to a table that are not admitted."`
	Mode      guardModeCmd      `cmd:"" help:"Switch between recording such writes and refusing them."`
	Status    guardStatusCmd    `cmd:"" help:"Show which tables have a fence, and what it has let pass."`
	Ledger    guardLedgerCmd    `cmd:"" help:"Record seals and writes in the database, for piton verify."`
	Uninstall guardUninstallCmd `cmd:"" help:"Take the fence of a table away."`
	Column    guardColumnCmd    `cmd:"" help:"Give a table the columns by which its rows refuse old tokens."`
}

// storage is the flag that all of them share.
type storage struct {
	Storage string `env:"PITON_STORAGE" placeholder:"URL" required:"" help:"The database: postgres://USER:PASSWORD@HOST/DB, mysql://USER:PASSWORD@HOST/DB, sqlite:///path. A URL with a password is better given by the variable."`
}

func (s storage) fences(ctx context.Context, use func(db *sql.DB, fences *sqlfence.Fences) error) error {
	return s.open(ctx, func(db *sql.DB, dialect sqlguard.Dialect) error {
		fences, err := sqlfence.New(db, dialect)
		if err != nil {
			return err
		}
		return use(db, fences)
	})
}

// open opens the database, runs use, and says in one line what went wrong.
func (s storage) open(ctx context.Context, use func(db *sql.DB, dialect sqlguard.Dialect) error) error {
	if err := backend.Missing("storage", s.Storage); err != nil {
		return openError(err)
	}
	db, dialect, closeDB, err := backend.OpenStorage(ctx, s.Storage)
	if err != nil {
		return openError(err)
	}
	defer func() { _ = closeDB() }()
	err = use(db, dialect)
	var exit *exitError
	switch {
	case err == nil || errors.As(err, &exit):
		return err
	case ctx.Err() != nil:
		return interrupted(ctx, "")
	}
	code := exitUsage
	if backend.Interrupted(err) || sqlguard.ConflictOf(err) != sqlguard.NoConflict { // which end by themselves
		code = exitUnavailable
	}
	return &exitError{code, fmt.Sprintf("storage %s: %v", backend.Redact(s.Storage), backend.Scrub(err, s.Storage))}
}

// ungranted says which privilege is missing when err is that one is: the libraries' advice
// is for those who install fences.
func ungranted(err error, advice string) error {
	if !sqlerr.Forbidden(err) {
		return err
	}
	return fmt.Errorf("%w; %s", backend.InServersWords(err), advice)
}

type guardInstallCmd struct {
	storage
	Table string        `env:"PITON_TABLE" placeholder:"NAME" required:"" help:"The table: invoices, billing.invoices, '\"Odd name\"'."`
	Lock  string        `env:"PITON_LOCK_EXPRESSION" placeholder:"SQL" required:"" help:"The name of a row's lock, as an SQL expression over the row or a constant: \"'account:' || account_id\", \"'invoices'\"."`
	Mode  sqlfence.Mode `env:"PITON_MODE" default:"enforce" placeholder:"MODE" help:"enforce refuses what is not admitted, warn and observe let it pass and record it (warn: and warn the writer; not on SQLite)."`
	Print bool          `env:"PITON_PRINT" help:"Print the SQL instead of running it."`
}

func (guardInstallCmd) Help() string {
	return `The database itself then refuses INSERT, UPDATE and DELETE on the table unless the transaction has been
admitted with the current fence for that row's lock, whoever writes: an ORM, a forgotten program, psql.
Writers use Guard.Tx of sqlguard or pgxguard, piton sql, or what piton admit prints.

Examples:

    piton guard install --storage postgres://app@db/app --table invoices --lock "'account:' || account_id" --mode observe
    piton guard status --storage postgres://app@db/app       # who still writes without a fence?
    piton guard mode --storage postgres://app@db/app --table invoices enforce
    piton guard install --storage mysql://app@db/app --table invoices --lock "CONCAT('account:', account_id)" --print > fence.sql

Run it as the owner of the table. What it cannot stop is the owner who takes it away, a superuser who
disables triggers, and on MySQL and MariaDB TRUNCATE, DROP and the actions of foreign keys.

Exit codes: 0 done; 64 the table, the expression or the URL is wrong, nothing has changed; 69 no answer, or a long
transaction is using the table, nothing has changed: try again.`
}

func (c *guardInstallCmd) Run(ctx context.Context) error {
	return c.fences(ctx, func(_ *sql.DB, fences *sqlfence.Fences) error {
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
	storage
	Table string        `env:"PITON_TABLE" placeholder:"NAME" required:"" help:"The table."`
	Mode  sqlfence.Mode `arg:"" help:"observe, warn or enforce."`
}

func (guardModeCmd) Help() string {
	return `It holds for every statement that begins from then on; nothing is restarted.

    piton guard mode --storage postgres://app@db/app --table invoices enforce`
}

func (c *guardModeCmd) Run(ctx context.Context) error {
	return c.fences(ctx, func(_ *sql.DB, fences *sqlfence.Fences) error {
		return ungranted(fences.SetMode(ctx, c.Table, c.Mode), "name the owner of the fences")
	})
}

type guardUninstallCmd struct {
	storage
	Table string `env:"PITON_TABLE" placeholder:"NAME" required:"" help:"The table; also one that is gone."`
}

func (guardUninstallCmd) Help() string {
	return `With the last fence go the records of what was let pass, and all else that piton guard install made. A
ledger stays, with these records, until piton guard ledger off, and piton verify still judges it. The marks
stay: they are what the locks' fences are compared with.

    piton guard uninstall --storage postgres://app@db/app --table invoices`
}

func (c *guardUninstallCmd) Run(ctx context.Context) error {
	return c.fences(ctx, func(_ *sql.DB, fences *sqlfence.Fences) error {
		if err := fences.Uninstall(ctx, c.Table); err != nil {
			return ungranted(err, "name the owner of the fences")
		}
		all, err := fences.Status(ctx)
		if err != nil || len(all) > 0 {
			return err
		}
		keep, err := fences.Ledger(ctx)
		if keep > 0 {
			say("no table has a fence any more, and the ledger sees no writes; piton verify still judges what it has, piton guard ledger off removes it")
		}
		return err
	})
}

type guardStatusCmd struct {
	storage
	Table string `env:"PITON_TABLE" placeholder:"NAME" help:"Show the newest writes to this table that its fence has let pass."`
	Limit int    `env:"PITON_LIMIT" default:"20" placeholder:"N" help:"With --table: at most so many; 0 means all that are kept."`
	JSON  bool   `env:"PITON_JSON" help:"Print a JSON array."`
}

func (guardStatusCmd) Help() string {
	return `Examples:

    piton guard status --storage postgres://app@db/app
    piton guard status --storage postgres://app@db/app --table invoices --limit 5

PASSED counts the recorded writes that would have been refused; the newest 4096 of all tables are kept.

Exit codes: 0 every fence is in place; 1 triggers of one are missing or disabled; 64, 69 as elsewhere.`
}

const mayLook = "name a user who may read them, or GRANT SELECT ON piton_fences, piton_refusals to this one (MySQL: for each table)"

type fenceJSON struct {
	Table  string `json:"table"`
	Lock   string `json:"lock_expression"`
	Mode   string `json:"mode"`
	Passed int    `json:"passed"`
	Ago    int64  `json:"last_passed_ms_ago,omitempty"`
	Broken string `json:"missing,omitempty"`
}

type passedJSON struct {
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
		return &exitError{exitUsage, fmt.Sprintf("--limit %d is negative; write 0 for all", c.Limit)}
	}
	return c.fences(ctx, func(_ *sql.DB, fences *sqlfence.Fences) error {
		if c.Table != "" {
			return c.records(ctx, fences)
		}
		return c.status(ctx, fences)
	})
}

func (c *guardStatusCmd) status(ctx context.Context, fences *sqlfence.Fences) error {
	all, err := fences.Status(ctx)
	if err != nil {
		return ungranted(err, mayLook)
	}
	broken := []string{}
	list, rows := make([]fenceJSON, len(all)), make([][]string, len(all))
	for i, s := range all {
		list[i] = fenceJSON{s.Fence.Table, s.Fence.Lock, string(s.Fence.Mode), s.Passed, s.Ago.Milliseconds(), s.Missing}
		last := "-"
		if s.Passed > 0 {
			last = rough(s.Ago) + " ago"
		}
		rows[i] = []string{plain(s.Fence.Table), string(s.Fence.Mode), strconv.Itoa(s.Passed), last, s.Fence.Lock}
		if s.Missing != "" {
			broken = append(broken, s.Fence.Table+": "+s.Missing)
		}
	}
	switch {
	case c.JSON:
		err = printJSON(list)
	case len(rows) == 0:
		say("no table at %s has a fence", backend.Redact(c.Storage))
	default:
		err = printTable(os.Stdout, "TABLE | MODE | PASSED | LAST | LOCK", rows)
	}
	if err == nil && len(broken) > 0 {
		err = &exitError{1, strings.Join(broken, "; ") + "; install it again"}
	}
	return err
}

func (c *guardStatusCmd) records(ctx context.Context, fences *sqlfence.Fences) error {
	all, err := fences.Records(ctx, c.Table, c.Limit)
	if err != nil {
		return ungranted(err, mayLook)
	}
	list, rows := make([]passedJSON, len(all)), make([][]string, len(all))
	for i, r := range all {
		list[i] = passedJSON{r.Ago.Milliseconds(), r.Table, r.Kind, r.Lock, int64(r.Token), r.Age.Milliseconds(), r.Who}
		mark := "-"
		if r.Token > 0 {
			mark = fmt.Sprintf("%d, sealed %s before", r.Token, rough(r.Age))
		}
		rows[i] = []string{rough(r.Ago) + " ago", r.Kind, plain(r.Lock), mark, r.Who}
	}
	if c.JSON {
		return printJSON(list)
	}
	if len(rows) == 0 {
		say("the fence of %s has let nothing pass", c.Table)
		return nil
	}
	return printTable(os.Stdout, "WHEN | KIND | LOCK | MARK | WHO", rows)
}
