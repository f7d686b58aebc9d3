package sqlfence_test

import (
	"context"
	"database/sql"
	"log"

	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

func Example() {
	ctx := context.Background()
	db, err := sql.Open("pgx", "postgres://app@127.0.0.1/app")
	if err != nil {
		log.Fatal(err)
	}
	fences, err := sqlfence.New(db, sqlguard.Postgres)
	if err != nil {
		log.Fatal(err)
	}
	err = fences.Install(ctx, sqlfence.Fence{
		Table: "invoices",
		Lock:  "'account:' || account_id",
		Mode:  sqlfence.Observe,
	})
	if err != nil {
		log.Fatal(err)
	}
}
