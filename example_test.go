package piton_test

import (
	"context"
	"database/sql"
	"errors"
	"expvar"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/sqlguard"
)

// The examples without output assume that the application has set these up.
var (
	coordinator piton.Coordinator
	guard       *sqlguard.Guard
	locker      *piton.Locker
	work        func(context.Context, *piton.Lease) error
)

func Example() {
	ctx := context.Background()
	locker, err := piton.New(memlock.New())
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)

	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
		fmt.Println("working with token", lease.Token())
		return nil
	})
	if err != nil {
		log.Print(err)
	}
	// Output: working with token 1
}

func ExampleLocker_Do() {
	ctx := context.Background()
	locker, err := piton.New(coordinator, piton.WithGuards(guard))
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(context.Background())

	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "UPDATE invoices SET paid = true WHERE id = 7")
			return err
		})
	})
	if err != nil {
		log.Print(err)
	}
}

func ExampleLocker_Acquire() {
	ctx := context.Background()
	waitCtx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	lease, err := locker.Acquire(waitCtx, "report")
	if err != nil {
		log.Print(err)
		return
	}
	defer func() {
		if err := lease.Release(context.WithoutCancel(ctx)); err != nil {
			log.Print(err)
		}
	}()

	// The lease's context is canceled if the lease is lost.
	if err := work(lease.Context(), lease); err != nil {
		log.Print(err)
	}
}

func ExampleLocker_TryAcquire() {
	ctx := context.Background()
	locker, err := piton.New(memlock.New(), piton.WithOwner("worker-1"))
	if err != nil {
		log.Fatal(err)
	}
	first, err := locker.Acquire(ctx, "deploy")
	if err != nil {
		log.Fatal(err)
	}
	defer first.Release(ctx)

	lease, err := locker.TryAcquire(ctx, "deploy")
	if held, ok := errors.AsType[*piton.HeldError](err); ok {
		fmt.Println("skipped: held by", held.Owner, "with token", held.Token)
		return
	}
	if err != nil {
		log.Print(err) // an outage is not contention
		return
	}
	defer lease.Release(context.WithoutCancel(ctx))
	// Output: skipped: held by worker-1 with token 1
}

// A worker that shuts down cleanly on SIGTERM.
func ExampleLocker_Close() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()

	if err := locker.Do(ctx, "report", work); err != nil {
		log.Print(err)
	}

	// ctx may be canceled by now, so Close needs a context of its own.
	closeCtx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := locker.Close(closeCtx); err != nil {
		log.Print(err)
	}
}

func ExampleLease_Context() {
	ctx := context.Background()
	coordinator := memlock.New()
	locker, err := piton.New(coordinator, piton.WithHeartbeat(10*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	lease, err := locker.Acquire(ctx, "report")
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(context.WithoutCancel(ctx))

	// An operator breaks the lock. The next heartbeat detects it.
	if _, err := coordinator.Break(ctx, "report", lease.Token()); err != nil {
		log.Fatal(err)
	}
	<-lease.Done()
	fmt.Println(errors.Is(context.Cause(lease.Context()), piton.ErrLost))
	// Output: true
}

func ExampleWithObserver() {
	events := expvar.NewMap("piton_events")
	locker, err := piton.New(coordinator,
		piton.WithOwner(fmt.Sprintf("billing, pid %d", os.Getpid())),
		piton.WithLogger(slog.Default()),
		piton.WithObserver(func(e piton.Event) { events.Add(string(e.Kind), 1) }),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(context.Background())
}

func ExampleFence_String() {
	f := piton.Fence{Lock: "invoices/7", Token: 42, Holder: "8d3f"}
	fmt.Println(f)
	parsed, err := piton.ParseFence(f.String())
	fmt.Println(parsed == f, err)
	// Output:
	// 42;lock="invoices/7";holder="8d3f"
	// true <nil>
}
