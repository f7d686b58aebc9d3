package cli

import (
	"fmt"

	"github.com/pitonlock/piton/sqlguard"
)

type admitCmd struct {
	Dialect string `arg:"" enum:"postgres,mysql,sqlite" help:"postgres, mysql (also for MariaDB) or sqlite."`
	fenceFlag
}

func (admitCmd) Help() string {
	return `For scripts under "piton run --guard DATABASE". Run the output first in a transaction,
make the client stop on errors, and do not commit before the last write.

    { piton admit postgres && cat job.sql; } | psql -1 -v ON_ERROR_STOP=1 app`
}

var dialects = map[string]sqlguard.Dialect{
	"postgres": sqlguard.Postgres,
	"mysql":    sqlguard.MySQL,
	"sqlite":   sqlguard.SQLite,
}

// abortScripts raise an error and stop the client, even one that is set to continue after errors.
var abortScripts = map[string]string{
	"postgres": "\\set ON_ERROR_STOP on\n" +
		"DO $$ BEGIN RAISE EXCEPTION 'piton admit failed: no fence'; END $$;\n",
	"mysql":  "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'piton admit failed: no fence';\n\\q\n",
	"sqlite": ".bail on\nSELECT [piton admit failed: no fence];\n",
}

// Run prints the SQL. On failure it prints SQL that aborts the client, because a pipeline would
// ignore the exit code and go on to write without a fence.
func (c *admitCmd) Run() error {
	script, err := c.script()
	if err != nil {
		script = abortScripts[c.Dialect]
	}
	if _, writeErr := fmt.Print(script); err == nil {
		err = writeErr
	}
	return err
}

func (c *admitCmd) script() (string, error) {
	f, err := c.parseFence()
	if err != nil {
		return "", err
	}
	script, err := sqlguard.AdmitScript(dialects[c.Dialect], f)
	if err != nil {
		return "", usagef("%v", err)
	}
	return script, nil
}
