package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/cmd/piton/internal/sqlscript"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlguard"
)

type sqlCmd struct {
	Storage string `env:"PITON_STORAGE" placeholder:"URL" help:"Database: postgres://, mysql:// or sqlite://. Default: the --guard of piton run."`
	fenceFlag
	Command []string      `short:"c" sep:"none" placeholder:"SQL" help:"Statements, separated by semicolons. Repeatable."`
	File    []string      `short:"f" sep:"none" placeholder:"FILE" help:"Read statements from a file. Repeatable. Default: - (stdin)."`
	JSON    bool          `env:"PITON_JSON" help:"Print rows as JSON instead of tab-separated text."`
	Timeout time.Duration `env:"PITON_TIMEOUT" default:"30s" placeholder:"DUR" help:"Give up if the server is unresponsive this long. Does not limit statements. Default: ${default}."`
	Values  []string      `kong:"-"`
}

func (sqlCmd) Help() string {
	return `For scripts under "piton run --guard DATABASE". All statements form one transaction.
Values after -- are bound to placeholders: $1 on PostgreSQL, ? elsewhere.

    piton sql -c 'UPDATE accounts SET owner = $1 WHERE id = $2' -- "$owner" 7
    piton sql -f billing.sql

Exit codes: 0 committed; 1 a statement failed; 64 usage, or database not sealed;
69 server unavailable; 74 may have committed, so check before retrying;
77 fence rejected; 128+n signal n.`
}

// Run executes the statements and prints their rows after the commit.
func (c *sqlCmd) Run(ctx context.Context) error {
	fence, err := c.parseFence()
	if err != nil {
		return err
	}
	if err := validateTimeout(c.Timeout); err != nil {
		return err
	}
	if c.Storage == "" {
		if c.Storage, err = guardedDatabase(); err != nil {
			return err
		}
	}
	if err := connect.RequireExisting("storage", c.Storage); err != nil {
		return openError(err)
	}
	// Read all input first: a slow producer must not keep the transaction open.
	sources, err := c.readSources()
	if err != nil {
		return err
	}
	db, dialect, err := backend.OpenStorage(ctx, c.Storage)
	if err != nil {
		return openError(err)
	}
	defer func() { _ = db.Close() }()
	script := sqlscript.Script{Dialect: dialect, Values: c.Values, Timeout: c.Timeout}
	if script.Statements, err = c.split(dialect, sources); err != nil {
		return err
	}
	result := &sqlscript.Result{JSON: c.JSON}
	if err := script.Run(ctx, db, fence, result); err != nil {
		return c.scriptError(ctx, fence, result, err)
	}
	if _, err := fmt.Print(result); err != nil {
		return exitf(exitUnknown, "committed, but the rows could not be printed: %v", err)
	}
	return nil
}

// guardedDatabase returns the only database among the guards of the enclosing "piton run".
func guardedDatabase() (string, error) {
	databases := slices.DeleteFunc(strings.Fields(os.Getenv("PITON_GUARD")), connect.IsHTTP)
	switch len(databases) {
	case 0:
		return "", usagef("no database; pass --storage, or --guard to piton run " +
			"(set PITON_GUARD instead if the URL has a password)")
	case 1:
		return databases[0], nil
	}
	return "", usagef("piton run guards %d databases; choose one with --storage", len(databases))
}

// An sqlSource is SQL text and its name in error messages.
type sqlSource struct{ name, text string }

func (c *sqlCmd) readSources() ([]sqlSource, error) {
	if len(c.Command) > 0 && len(c.File) > 0 {
		return nil, usagef("--command and --file cannot be combined")
	}
	if len(c.Command) == 0 && len(c.File) == 0 {
		if len(c.Values) > 0 {
			return nil, usagef("values without a statement; use piton sql -c SQL -- VALUE")
		}
		stdin, err := os.Stdin.Stat()
		if err != nil || stdin.Mode()&os.ModeCharDevice != 0 { // a terminal or /dev/null
			return nil, usagef("no statement; use -c SQL, -f FILE or a pipe")
		}
		c.File = []string{"-"}
	}
	var sources []sqlSource
	for _, text := range c.Command {
		sources = append(sources, sqlSource{"-c", text})
	}
	for _, name := range c.File {
		text, err := readFile(name)
		if err != nil {
			return nil, err
		}
		if name == "-" {
			name = "stdin"
		}
		sources = append(sources, sqlSource{name, string(text)})
	}
	return sources, nil
}

func (c *sqlCmd) split(d sqlguard.Dialect, sources []sqlSource) ([]sqlscript.Statement, error) {
	var all []sqlscript.Statement
	for _, source := range sources {
		statements, err := sqlscript.Split(d, source.name, source.text)
		if err != nil {
			return nil, usagef("%v", err)
		}
		all = append(all, statements...)
	}
	if len(all) == 0 && len(c.Command) > 0 { // an empty file or pipe is fine
		return nil, usagef("no statement after -c; is a variable unset?")
	}
	if len(c.Values) > 0 && len(all) != 1 {
		return nil, usagef("values require a single statement, but there are %d", len(all))
	}
	return all, nil
}

// scriptError assigns an exit code to a failed script and says whether anything was written.
func (c *sqlCmd) scriptError(
	ctx context.Context, f piton.Fence, result *sqlscript.Result, err error,
) error {
	const idleInTransactionTimeout = "25P03"
	url, text := backend.Redact(c.Storage), redact.Error(err, c.Storage).Error()
	var except string
	if result.ImplicitCommit != "" {
		except = ", except what " + result.ImplicitCommit + " may have committed"
	}
	disconnected := errors.Is(err, sqlscript.ErrCommitLost) || connect.IsConnectionError(err) ||
		sqlerr.State(err) == idleInTransactionTimeout
	_, statementFailed := errors.AsType[*sqlscript.StatementError](err)
	switch {
	case errors.Is(err, piton.ErrStale):
		return exitf(exitRejected, "%s; nothing was written%s", text, except)
	case errors.Is(err, piton.ErrUnknown):
		return exitf(exitUnknown, "%s", text)
	case ctx.Err() != nil:
		return interrupted(ctx, "; rolled back"+except)
	case errors.Is(err, sqlscript.ErrUnresponsive):
		return exitf(exitUnavailable, "storage %s: %v for %v; nothing was written%s",
			url, sqlscript.ErrUnresponsive, c.Timeout, except)
	case disconnected:
		return exitf(exitUnavailable, "storage %s: %s; nothing was written%s", url, text, except)
	case statementFailed:
		return exitf(exitFailure, "%s; rolled back%s", text, except)
	case errors.Is(err, piton.ErrNotSealed), sqlerr.MissingTable(err):
		return usagef("storage %s has not recorded the fence of %q with token %d; "+
			"pass it to piton run as --guard, or restart the job if it lost recent commits",
			url, f.Lock, f.Token)
	}
	return exitf(exitFailure, "storage %s: %s", url, text)
}
