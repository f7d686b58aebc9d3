package cli

import (
	"context"
	"database/sql"
	"fmt"
	"os"

	"github.com/pitonlock/piton/sqlguard"
)

type guardColumnCmd struct {
	storageFlag
	Table  string `env:"PITON_TABLE" placeholder:"NAME" required:"" help:"Table name, like accounts or billing.accounts."`
	Holder bool   `env:"PITON_HOLDER_COLUMN" help:"Also add last_fencing_holder, to distinguish holders with equal tokens."`
	Print  bool   `env:"PITON_PRINT" help:"Print the SQL instead of running it."`
}

func (guardColumnCmd) Help() string {
	return `Adds last_fencing_token if it is missing, without rewriting the table.
Each write must then compare and set that column in one statement.

    piton guard column --storage postgres://app@db/app --table accounts

Exit codes: 0 success; 64 usage, or unsuitable table or column;
69 server unavailable, or table busy.`
}

// Run adds the columns.
func (c *guardColumnCmd) Run(ctx context.Context) error {
	columns := sqlguard.Columns{Table: c.Table}
	if c.Holder {
		columns.Holder = "last_fencing_holder"
	}
	return c.withDB(ctx, func(db *sql.DB, dialect sqlguard.Dialect) error {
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
