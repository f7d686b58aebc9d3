package cli

import (
	"fmt"
	"os"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

type admitCmd struct {
	Dialect string `arg:"" enum:"postgres,mysql,sqlite" help:"postgres, mysql (MariaDB too) or sqlite."`
	Fence   string `env:"PITON_FENCE" placeholder:"FENCE" help:"The fence. Default: that of the piton run around this command."`
}

func (admitCmd) Help() string {
	return `For clients other than piton sql, under piton run: the SQL that lets a transaction go on only while the
storage has recorded no newer holder. It has to come first in the transaction, and the client has to end at an error:

    piton run --guard postgres://db/app invoices -- sh -c '
      { piton admit postgres && cat invoices.sql; } | psql -1 -v ON_ERROR_STOP=1 postgres://db/app'

    { echo "BEGIN;" && piton admit mysql && cat invoices.sql && echo "COMMIT;"; } | mariadb app
    { echo "BEGIN IMMEDIATE;" && piton admit sqlite && cat invoices.sql && echo "COMMIT;"; } | sqlite3 -bail app.db

Without a fence it prints SQL that fails and ends the client, so that what follows is not carried out.

What follows must not commit by itself, by a COMMIT of its own or, on MySQL and MariaDB, by TRUNCATE, CREATE
and the like: the rest would be written unchecked. piton sql refuses the one, and is admitted again after the other.

The database has to be a --guard of the piton run: that seals it. The reads that a write depends on
belong into the same transaction, or after the piton run began.`
}

var dialects = map[string]sqlguard.Dialect{"postgres": sqlguard.Postgres, "mysql": sqlguard.MySQL, "sqlite": sqlguard.SQLite}

// stops are what the client of each database is given instead of an admission that there
// cannot be: an error, at which psql and sqlite3 end only when they are told to, and
// mariadb and mysql unless they have --force, which \q ends.
var stops = map[string]string{
	"postgres": "\\set ON_ERROR_STOP on\nDO $$ BEGIN RAISE EXCEPTION 'piton admit has failed: there is no fence'; END $$;\n",
	"mysql":    "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'piton admit has failed: there is no fence';\n\\q\n",
	"sqlite":   ".bail on\nSELECT [piton admit has failed: there is no fence];\n",
}

// shownFence reads the fence that a subcommand shows to a storage.
func shownFence(text string) (piton.Fence, error) {
	if text == "" {
		return piton.Fence{}, &exitError{exitUsage, "there is no fence: PITON_FENCE is not set; call it in a command of piton run, or give --fence"}
	}
	f, err := piton.ParseFence(text)
	if err != nil {
		return piton.Fence{}, &exitError{exitUsage, err.Error()}
	}
	return f, nil
}

// Run prints the script, or one that stops the client: a pipe hides the exit code.
func (c *admitCmd) Run() error {
	script, err := c.script()
	if err != nil {
		script = stops[c.Dialect]
	}
	if _, failed := fmt.Fprint(os.Stdout, script); err == nil {
		err = failed
	}
	return err
}

func (c *admitCmd) script() (string, error) {
	f, err := shownFence(c.Fence)
	if err != nil {
		return "", err
	}
	script, err := sqlguard.AdmitScript(dialects[c.Dialect], f)
	if err != nil {
		return "", &exitError{exitUsage, err.Error()}
	}
	return script, nil
}
