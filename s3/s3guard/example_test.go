package s3guard_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/s3/s3guard"
)

func Example() {
	ctx := context.Background()
	client := s3.New(s3.Options{Region: "eu-central-1"}) // or s3.NewFromConfig
	guard, err := s3guard.New(client, "reports", "prod")
	if err != nil {
		log.Fatal(err)
	}
	locker, err := piton.New(memlock.New(), piton.WithGuards(guard))
	if err != nil {
		log.Fatal(err)
	}
	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *s3guard.Tx) error {
			log, err := tx.Get(ctx, "log")
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return errors.Join(
				tx.Put(ctx, "log", strings.NewReader(string(log)+"paid\n")),
				tx.Put(ctx, "state", strings.NewReader("paid")),
			)
		})
	})
	switch {
	case errors.Is(err, piton.ErrStale):
		log.Print("the lease was lost and nothing was written: ", err)
	case errors.Is(err, piton.ErrUnknown):
		outcome, err := guard.Outcome(ctx, err) // committed or not
		log.Print(outcome, err)
	case err != nil:
		log.Print(err)
	}

	state, err := guard.Read(ctx, "invoices/7", "state") // needs no lock
	fmt.Println(string(state), err)
	deleted, err := guard.Collect(ctx, "invoices/7", 24*time.Hour) // once a day
	fmt.Println(deleted, err)
}
