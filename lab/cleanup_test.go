//go:build unix

package lab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/store"
	"github.com/pitonlock/piton/lab/internal/worker"
)

func TestRunRemovesItsTables(t *testing.T) {
	t.Parallel()
	c := scriptedConfig(tempDB(t), tempDB(t))
	c.Scenarios = c.Scenarios[:1]
	mustRun(t, c, Protected)
	expectNoTables(t, c.Coordinator)
	expectNoTables(t, c.Storage)
}

func TestInterruptedRunRemovesItsTables(t *testing.T) {
	t.Parallel()
	c := scriptedConfig(tempDB(t), tempDB(t))
	c.Scenarios, c.Rounds = c.Scenarios[:1], 1000
	db := openStore(t, c.Storage, namePrefix).DB
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() {
		_, err := Run(ctx, c)
		done <- err
	}()
	servertest.Eventually(t, 2*time.Minute, func() bool {
		var marks int
		return db.QueryRowContext(ctx, "SELECT count(*) FROM piton_marks").Scan(&marks) == nil && marks > 1
	}, "a worker seals the storage")
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
	expectNoTables(t, c.Coordinator)
	expectNoTables(t, c.Storage)
}

func TestGuardTablesInUseAreKept(t *testing.T) {
	url := tempDB(t)
	first, second := openStore(t, url, "piton_lab_first"), openStore(t, url, "piton_lab_second")
	for _, s := range []*store.Store{first, second} {
		if created, err := s.MigrateGuard(t.Context()); err != nil || created != (s == first) {
			t.Fatalf("MigrateGuard = %v, %v", created, err)
		}
		must(t, s.Create(t.Context()))
	}
	must(t, first.Drop(t.Context(), nil))
	must(t, first.DropGuardIfUnused(t.Context()))
	if _, ok, err := second.Guard.Mark(t.Context(), "piton_lab_second"); err != nil || !ok {
		t.Errorf("the other run's mark is gone: %v, %v", ok, err)
	}
}

// Two runs that end together may both try to drop the tables.
func TestDroppingMissingGuardTables(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		tempDB(t), servertest.SharedPostgres(t).NewDatabase(t).URL(), servertest.SharedMariaDB(t).NewDatabase(t).URL(),
	} {
		must(t, openStore(t, url, namePrefix).DropGuardIfUnused(t.Context()))
	}
}

func TestNextRunRemovesLeftoversOfDeadRunsOnly(t *testing.T) {
	ctx := t.Context()
	c := scriptedConfig(servertest.StartRedis(t).URL(), servertest.SharedPostgres(t).NewDatabase(t).URL())
	c.TTL = DefaultTTL
	t.Setenv("TMPDIR", t.TempDir())
	first, err := openEnvironment(ctx, c, nil)
	must(t, err)
	defer first.disconnect()
	_, lock, err := first.newLock()
	must(t, err)
	_, err = first.baseline.Lock(lock).TryAcquire(ctx, "me", time.Hour)
	must(t, err)
	_, err = first.baseline.Lock(lock).NextToken(ctx)
	must(t, err)
	nextRun := func() {
		e, err := openEnvironment(ctx, c, nil)
		must(t, err)
		must(t, e.close(ctx))
	}

	nextRun()
	if keys := strings.Join(labKeys(t, c.Coordinator), " "); strings.Count(keys, lock) != 2 {
		t.Errorf("got keys %s, want the live run's lock and counter", keys)
	}
	_, _, err = first.store.Guard.Mark(ctx, first.prefix)
	must(t, err)
	_, err = first.store.Read(ctx, lock)
	must(t, err)

	must(t, first.dir.Abandon()) // as if its process had died
	nextRun()
	expectNoTables(t, c.Storage)
	expectNoKeys(t, c.Coordinator)
	expectEmptyDir(t, os.TempDir())
}

const parentVar = "PITON_LAB_TEST_PARENT"

// runAsParent leaves worker 1 paused and worker 2 waiting for the lock, prints a line, and waits
// to be killed.
func runAsParent() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	executable, err := os.Executable()
	check(err)
	env, err := openEnvironment(ctx, Config{TTL: time.Hour, executable: executable}, nil)
	check(err)
	t := &trial{env: env, protection: None, lock: "lock", ttl: time.Hour}
	holder, err := t.startWorker(ctx, 1, 0)
	check(err)
	waiter, err := t.startWorker(ctx, 2, 0)
	check(err)
	check(holder.Do(ctx, worker.Acquire))
	check(holder.Pause())
	fmt.Println("ready")
	panic(waiter.Do(ctx, worker.Acquire))
}

func TestWorkersDieWithTheLab(t *testing.T) {
	t.Parallel()
	executable, err := os.Executable()
	must(t, err)
	cmd := exec.CommandContext(t.Context(), executable)
	cmd.Env = append(os.Environ(), parentVar+"=1", "TMPDIR="+t.TempDir())
	cmd.Stderr = os.Stderr
	// A process group is orphaned only if its new parent is in another session.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	must(t, err)
	workers, err := process.Descendants(cmd.Process.Pid)
	if err != nil || len(workers) != 2 {
		t.Fatalf("got workers %v, %v; want two", workers, err)
	}
	must(t, cmd.Process.Kill())
	_ = cmd.Wait()
	servertest.Eventually(t, time.Minute, func() bool { return !slices.ContainsFunc(workers, process.Alive) }, "the workers exit")
}
