//go:build unix

package sqlitelock_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlite/sqlitelock"
)

// All processes of this machine that open the same file share its locks.
func Example() {
	dir, err := os.MkdirTemp("", "piton")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, "locks.db")
	ctx := context.Background()

	coordinator, err := sqlitelock.Open(path)
	if err != nil {
		log.Fatal(err)
	}
	defer coordinator.Close()
	locker, err := piton.New(coordinator)
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)

	for range 2 {
		err := locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
			fmt.Println("token", lease.Token())
			return nil
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// token 1
	// token 2
}
