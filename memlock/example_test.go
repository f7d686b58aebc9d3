package memlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"testing"
	"testing/synctest"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
)

func Example() {
	ctx := context.Background()
	locker, err := piton.New(memlock.New())
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)

	err = locker.Do(ctx, "report", func(ctx context.Context, lease *piton.Lease) error {
		fmt.Println("token", lease.Token())
		return nil
	})
	if err != nil {
		log.Print(err)
	}
	// Output: token 1
}

// This test is quoted in docs/guides/testing.md.
func TestWorkIsCanceledAfterBreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		coordinator := memlock.New()
		locker, err := piton.New(coordinator)
		if err != nil {
			t.Fatal(err)
		}
		defer locker.Close(t.Context())

		err = locker.Do(t.Context(), "report", func(ctx context.Context, lease *piton.Lease) error {
			if _, err := coordinator.Break(ctx, "report", lease.Token()); err != nil {
				return err
			}
			<-ctx.Done() // call your own work here
			return ctx.Err()
		})
		if !errors.Is(err, piton.ErrLost) {
			t.Errorf("Do = %v; want ErrLost", err)
		}
	})
}
