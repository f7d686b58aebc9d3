package cli

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
	"github.com/pitonlock/piton/cmd/piton/internal/sqlscript"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlguard"
)

// outcomeTimeout is how long a server is asked what became of a COMMIT without an answer.
const outcomeTimeout = 10 * time.Second

// bounds have the server end the transaction of a piton sql that is frozen or gone, before
// the next holder comes. Between two statements there is nothing to wait for. A statement
// has no limit, since piton run renews the lease meanwhile; but when nobody is there any
// more to read its answer, PostgreSQL 14 and newer end it, where the system can tell.
var bounds = map[sqlguard.Dialect]string{
	sqlguard.Postgres: `DO $$ BEGIN
		SET LOCAL idle_in_transaction_session_timeout = '5s';
		SET LOCAL tcp_keepalives_idle = 10;
		SET LOCAL tcp_keepalives_interval = 5;
		SET LOCAL tcp_keepalives_count = 3;
		BEGIN
			SET LOCAL client_connection_check_interval = '1s';
		EXCEPTION WHEN undefined_object OR invalid_parameter_value THEN
		END;
	END $$`,
	sqlguard.MySQL: "SET SESSION /*M!100000 idle_transaction_timeout */ /*!50700 wait_timeout */ = 5",
}

type sqlCmd struct {
	Storage string        `env:"PITON_STORAGE" placeholder:"URL" help:"The database: postgres://USER:PASSWORD@HOST/DB, mysql://USER:PASSWORD@HOST/DB, sqlite:///path. Default: the guard of the piton run around this command."`
	Fence   string        `env:"PITON_FENCE" placeholder:"FENCE" help:"The fence. Default: that of the piton run around this command."`
	Command []string      `short:"c" sep:"none" placeholder:"SQL" help:"Statements, with ; between them. May be repeated."`
	File    []string      `short:"f" sep:"none" placeholder:"FILE" help:"Read them from this file instead; - is the standard input, which is the default. May be repeated."`
	JSON    bool          `env:"PITON_JSON" help:"Print the rows as a JSON array of objects."`
	Timeout time.Duration `env:"PITON_TIMEOUT" default:"30s" placeholder:"DURATION" help:"How long the server may be silent; a statement may take longer while the server answers others. Default ${default}."`
	Values  []string      `kong:"-"`
	kept    string        // what may be committed although the rest is not
}

func (sqlCmd) Help() string {
	return `For scripts under piton run. All statements are one transaction, which the database admits only while
it has recorded no newer holder of the lock:

    piton run --guard postgres://app@db/app invoices -- ./job.sh

and in job.sh:

    total=$(piton sql -c "SELECT sum(amount) FROM invoices WHERE NOT billed")
    piton sql -c 'UPDATE accounts SET owner = $1 WHERE id = $2' -- "$owner" 7
    piton sql -f billing.sql
    generate-sql | piton sql || exit

Values after -- are for the placeholders of a single statement, $1 and $2 on PostgreSQL, ? elsewhere;
nothing in them is taken for SQL.

BEGIN and COMMIT are piton's own. A statement that fails, and INT or TERM, roll everything back. (MySQL and
MariaDB commit at CREATE, TRUNCATE and the like by themselves. Such a statement is carried out without the check;
what follows it is checked again.)

Rows are printed when they are committed: columns with tabs between them, NULL as \N, and a tab, line break
or backslash within a value as \t, \n, \r, \\.

A server that has stopped answering is waited for as long as --timeout says. When piton sql itself is killed,
PostgreSQL 14 and newer notice it within a second or two, also within a statement; older ones, MySQL and
MariaDB only at the end of the statement: until then the next holder has to wait.

A --guard with a password that stands on the command line of piton run is not handed on: give it by PITON_GUARD.

Exit codes: 0 committed; 1 a statement failed; 64 usage, and a database that is no guard of the piton run; 69 no
answer, nothing is written; 74 unknown: the answer to COMMIT was lost, or what is committed could not be
printed, look before you repeat it; 77 refused, another holder has followed; 128+n signal n.`
}

// Run carries the statements out.
func (c *sqlCmd) Run(ctx context.Context) error {
	f, err := shownFence(c.Fence)
	if err == nil {
		err = checkTimeout(c.Timeout)
	}
	if err != nil {
		return err
	}
	if err := c.choose(); err != nil {
		return err
	}
	if err := backend.Missing("storage", c.Storage); err != nil {
		return openError(err)
	}
	texts, err := c.read()
	if err != nil {
		return err
	}
	db, dialect, closeDB, err := backend.OpenStorage(ctx, c.Storage)
	if err != nil {
		return openError(err)
	}
	defer func() { _ = closeDB() }()
	statements, err := c.statements(dialect, texts)
	if err != nil {
		return err
	}
	guard, err := sqlguard.New(db, dialect)
	if err != nil {
		return err
	}
	result := sqlscript.Result{JSON: c.JSON}
	answering := ctx
	if dialect != sqlguard.SQLite {
		var stop func()
		answering, stop = whileItAnswers(ctx, db, c.Timeout)
		defer stop()
	}
	err = guard.Tx(answering, f, func(ctx context.Context, tx *sql.Tx) error {
		if bound := bounds[dialect]; bound != "" {
			if _, err := tx.ExecContext(ctx, bound); err != nil {
				return err
			}
		}
		for i, s := range statements {
			execute := func() error {
				if err := c.execute(ctx, tx, dialect, s, &result); err != nil {
					return &statementError{i + 1, s, err}
				}
				return nil
			}
			err := error(nil)
			if s.MayCommit(dialect) {
				c.kept = fmt.Sprintf(", but for what statement %d (%s line %d) may have committed", i+1, s.Source, s.Line)
				err = guard.Outside(ctx, execute)
			} else {
				err = execute()
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, piton.ErrUnknown) {
		err = afterwards(guard, err)
	}
	if err != nil {
		return c.failed(ctx, f, err)
	}
	// Now that it is true, and nobody waits for a slow reader.
	if _, err := io.WriteString(os.Stdout, result.String()); err != nil {
		return &exitError{exitUnknown, fmt.Sprintf("everything is committed, but the rows could not be printed: %v", err)}
	}
	return nil
}

// choose takes the guard of the piton run around this command when no other database is named.
func (c *sqlCmd) choose() error {
	if c.Storage != "" {
		return nil
	}
	var databases []string
	for _, guard := range strings.Fields(os.Getenv("PITON_GUARD")) {
		if !backend.IsService(guard) {
			databases = append(databases, guard)
		}
	}
	switch len(databases) {
	case 0:
		return &exitError{exitUsage, "there is no database: give --storage, or the piton run around this command a --guard; one with a password in the variable PITON_GUARD, since it is not handed on from the command line"}
	case 1:
		c.Storage = databases[0]
		return nil
	}
	return &exitError{exitUsage, fmt.Sprintf("the piton run around this command has %d databases as guards; choose one by --storage", len(databases))}
}

// text is SQL and the file that it comes from.
type text struct{ source, sql string }

// read reads everything before the transaction begins: a slow writer must not keep it open.
func (c *sqlCmd) read() ([]text, error) {
	usage := func(format string, args ...any) error { return &exitError{exitUsage, fmt.Sprintf(format, args...)} }
	var texts []text
	switch {
	case len(c.Command) > 0 && len(c.File) > 0:
		return nil, usage("--command and --file contradict each other; write one of them")
	case len(c.Command) > 0:
		for _, sql := range c.Command {
			texts = append(texts, text{"-c", sql})
		}
		return texts, nil
	case len(c.File) == 0 && len(c.Values) > 0:
		return nil, usage("there are values but no statement; write piton sql -c 'UPDATE ...' -- VALUE")
	case len(c.File) == 0:
		if in, err := os.Stdin.Stat(); err != nil || in.Mode()&os.ModeCharDevice != 0 { // a terminal, or /dev/null
			return nil, usage("there is no statement; write piton sql -c 'UPDATE ...', or -f FILE, or pipe SQL into it")
		}
		c.File = []string{"-"}
	}
	for _, name := range c.File {
		sql, err := readFile(name)
		if err != nil {
			return nil, err
		}
		if name == "-" {
			name = "stdin"
		}
		texts = append(texts, text{name, string(sql)})
	}
	return texts, nil
}

// readFile reads a file, or the standard input for -.
func readFile(name string) (content []byte, err error) {
	if name == "-" {
		content, err = io.ReadAll(os.Stdin)
	} else {
		content, err = os.ReadFile(name)
	}
	if err != nil {
		return nil, &exitError{exitUsage, fmt.Sprintf("--file %s cannot be read: %v", plain(name), err)}
	}
	return content, nil
}

func (c *sqlCmd) statements(dialect sqlguard.Dialect, texts []text) (all []sqlscript.Statement, err error) {
	for _, t := range texts {
		statements, err := sqlscript.Split(dialect, t.source, t.sql)
		if err != nil {
			return nil, &exitError{exitUsage, err.Error()}
		}
		all = append(all, statements...)
	}
	if len(all) == 0 && len(c.Command) > 0 { // a file may be empty, and a query that was made; a variable that is not set is a mistake
		return nil, &exitError{exitUsage, "there is no statement after -c; is a variable in it not set?"}
	}
	if len(c.Values) > 0 && len(all) != 1 {
		return nil, &exitError{exitUsage, fmt.Sprintf("values belong to a single statement, but there are %d; call piton sql once for each", len(all))}
	}
	return all, nil
}

func (c *sqlCmd) execute(ctx context.Context, tx *sql.Tx, dialect sqlguard.Dialect, s sqlscript.Statement, result *sqlscript.Result) error {
	var args []any
	if dialect == sqlguard.Postgres { // nothing is prepared that an earlier statement may have changed
		args = append(args, pgx.QueryExecModeDescribeExec)
	}
	for _, value := range c.Values {
		args = append(args, value)
	}
	rows, err := tx.QueryContext(ctx, s.Text, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for more := true; more; more = rows.NextResultSet() {
		if err := result.Add(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// statementError is a statement that failed.
type statementError struct {
	number int
	sqlscript.Statement
	err error
}

func (e *statementError) Error() string {
	return fmt.Sprintf("statement %d (%s line %d): %v", e.number, e.Source, e.Line, e.err)
}

func (e *statementError) Unwrap() error { return e.err }

// errRolledBack is a COMMIT of which the server says that it was not carried out.
var errRolledBack = errors.New("the connection was lost at COMMIT, and nothing was written")

// afterwards asks the server what became of a COMMIT that was not answered: nil when it
// was carried out.
func afterwards(guard *sqlguard.Guard, lost error) error {
	ctx, cancel := context.WithTimeout(context.Background(), outcomeTimeout)
	defer cancel()
	again := time.NewTicker(outcomeTimeout / 20)
	defer again.Stop()
	for {
		outcome, err := guard.Outcome(ctx, lost)
		switch {
		case outcome == sqlguard.Committed:
			return nil
		case outcome == sqlguard.RolledBack:
			return errRolledBack
		case errors.Is(err, errors.ErrUnsupported):
			return lost
		}
		select {
		case <-ctx.Done():
			return lost
		case <-again.C:
		}
	}
}

// failed gives what ended the transaction its exit code.
func (c *sqlCmd) failed(ctx context.Context, f piton.Fence, err error) error {
	code, text := 1, backend.Scrub(err, c.Storage).Error()
	var statement *statementError
	switch {
	case errors.Is(err, piton.ErrStale):
		return &exitError{exitRefused, text + "; nothing was written" + c.kept}
	case errors.Is(err, piton.ErrUnknown):
		return &exitError{exitUnknown, text}
	case ctx.Err() != nil:
		return interrupted(ctx, "; rolled back"+c.kept)
	case errors.Is(err, errSilent):
		return &exitError{exitUnavailable, fmt.Sprintf("storage %s: %v for %v; nothing was written%s", backend.Redact(c.Storage), errSilent, c.Timeout, c.kept)}
	case errors.Is(err, errRolledBack):
		code = exitUnavailable
	case backend.Interrupted(err), sqlerr.State(err) == "25P03": // the end of the patience with a frozen client
		code, text = exitUnavailable, text+"; nothing was written"+c.kept
	case errors.As(err, &statement):
		return &exitError{code, text + "; rolled back" + c.kept}
	case errors.Is(err, piton.ErrNotSealed), sqlerr.MissingTable(err):
		return &exitError{exitUsage, fmt.Sprintf("storage %s has not recorded the fence of %q with token %d; either it is no --guard of the piton run, or it has lost its newest commits: start the job again", backend.Redact(c.Storage), f.Lock, f.Token)}
	}
	return &exitError{code, fmt.Sprintf("storage %s: %s", backend.Redact(c.Storage), text)}
}
