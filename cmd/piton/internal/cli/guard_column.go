package cli

import (
	"context"
	"database/sql"
	"fmt"
	"os"

	"github.com/pitonlock/piton/sqlguard"
)

type guardColumnCmd struct {
	storage
	Table  string `env:"PITON_TABLE" placeholder:"NAME" required:"" help:"The table, as the database stores its name: accounts, billing.accounts."`
	Holder bool   `env:"PITON_HOLDER_COLUMN" help:"Add last_fencing_holder, too, by which two holders with the same token are told apart."`
	Print  bool   `env:"PITON_PRINT" help:"Print the SQL instead of running it."`
}

func (guardColumnCmd) Help() string {
	return `For tables whose rows carry the newest token that has written them: adds last_fencing_token (0 in all rows that
are there), unless it is there already. No row is rewritten, and the table is locked for a moment; when it is in
use by long transactions, the command gives up after 2 s.

    piton guard column --storage postgres://app@db/app --table accounts

A write then compares and records the token in one step:

    UPDATE accounts SET balance = balance + 25, last_fencing_token = $PITON_TOKEN
    WHERE id = 7 AND last_fencing_token <= $PITON_TOKEN

No row changed means a newer holder, or that there is no such row. In Go sqlguard.Rows tells them apart.

Exit codes: 0 done, or nothing to do; 64 the table or a column is not as it has to be, nothing has changed; 69 no
answer, or the table is in use.`
}

// Run adds the columns.
func (c *guardColumnCmd) Run(ctx context.Context) error {
	columns := sqlguard.Columns{Table: c.Table}
	if c.Holder {
		columns.Holder = "last_fencing_holder"
	}
	return c.open(ctx, func(db *sql.DB, dialect sqlguard.Dialect) error {
		if c.Print {
			ddl, err := columns.DDL(dialect)
			if err == nil {
				_, err = fmt.Fprint(os.Stdout, ddl)
			}
			return err
		}
		return columns.Migrate(ctx, db, dialect)
	})
}
