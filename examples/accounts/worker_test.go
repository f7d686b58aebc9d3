package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

const full = 100

// careless computes the amount that tops the account up to full, waits for input on stdin, and
// then writes without checking its lease.
func careless() int {
	err := func() error {
		s, err := parse(os.Args[1:], os.Stderr)
		if err != nil {
			return err
		}
		options, err := redis.ParseURL(s.redis)
		if err != nil {
			return err
		}
		coordinator, err := redislock.New(redis.NewClient(options))
		if err != nil {
			return err
		}
		db, err := openPostgres(s.postgres)
		if err != nil {
			return err
		}
		repo, err := NewRepository(db)
		if err != nil {
			return err
		}
		locker, err := piton.New(coordinator, piton.WithTTL(s.ttl), piton.WithGuards(repo))
		if err != nil {
			return err
		}
		return locker.Do(context.Background(), LockName(1), func(ctx context.Context, lease *piton.Lease) error {
			balance, err := repo.ReadWithFencing(ctx, lease.Fence(), 1)
			if err != nil {
				return err
			}
			fmt.Fprintf(os.Stderr, "decided token=%d\n", lease.Token())
			if _, err := io.ReadFull(os.Stdin, make([]byte, 1)); err != nil {
				return err
			}
			err = repo.MutateWithFencing(context.WithoutCancel(ctx), lease.Fence(), 1, full-balance)
			var stale *piton.StaleError
			if errors.As(err, &stale) {
				fmt.Fprintf(os.Stderr, "rejected: %d is older than %d\n", stale.Fence.Token, stale.Mark.Token)
			}
			return err
		})
	}()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func pause(t *testing.T, p *program) {
	t.Helper()
	if err := process.Pause(p.cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
}

func resume(t *testing.T, p *program) {
	t.Helper()
	if err := process.Resume(p.cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
}

// proceed unblocks a program that is reading stdin.
func (p *program) proceed(t *testing.T) {
	t.Helper()
	if _, err := p.stdin.Write([]byte("\n")); err != nil {
		t.Fatal(err)
	}
}

// The phantom write: computed under the lock, but sent after another worker has held it.
func TestFrozenWorkerWriteIsRejected(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	old := b.start(t, "careless", "--ttl", "4s")
	old.wait(t, "decided", 1)
	pause(t, old)
	next := b.start(t, "careless")
	next.wait(t, "decided", 1)
	next.proceed(t)
	next.waitForSuccess(t)
	resume(t, old)
	old.proceed(t)
	if err := old.waitForExit(t); err == nil {
		t.Error("the old holder exited with 0")
	}
	want := fmt.Sprintf("rejected: %s is older than %s", old.tokens("decided")[0], next.tokens("decided")[0])
	if old.count(want) != 1 {
		t.Errorf("the old holder did not log %q", want)
	}
	if got := b.balance(t); got != full {
		t.Errorf("the balance is %d; want %d", got, full)
	}
}

// A worker freezes while it has the row locked. The server's timeout aborts its transaction.
func TestLongFrozenTransactionIsAborted(t *testing.T) {
	t.Parallel()
	const ttl = 6 * time.Second
	b := newBank(t)
	a := b.start(t, "stubborn", "--ttl", ttl.String())
	a.wait(t, "msg=read", 1)
	unlock := b.lockRow(t)
	a.proceed(t)
	b.waitForBlocked(t)
	pause(t, a)
	unlock() // the frozen worker's statement now locks the row
	frozen := time.Now()
	next := b.start(t, "accounts", "--ttl", ttl.String(), "--every", "10ms")
	next.wait(t, "msg=changed", 3)
	if took := time.Since(frozen); took > ttl+schedulingSlack {
		t.Errorf("the next worker proceeded after %v", took)
	}
	resume(t, a)
	servertest.Eventually(t, waitTimeout, func() bool { return a.count("rolled back")+a.count("outcome unknown") > 0 }, "it was not committed")
	terminate(t, next)
	b.checkSum(t, next)
}

// Two workers take turns being frozen for longer than the TTL, at different points.
func TestLongFrozenWorkersLoseNoUpdates(t *testing.T) {
	t.Parallel()
	const ttl = 3 * time.Second
	b := newBank(t)
	args := []string{"--ttl", ttl.String(), "--every", "5ms", "--think", "20ms"}
	workers := []*program{b.start(t, "accounts", args...), b.start(t, "accounts", args...)}
	for _, p := range workers {
		p.wait(t, "msg=changed", 2)
	}
	for round, moment := range []string{"msg=read", "msg=changed", "piton: acquired", "msg=read"} {
		frozen, other := workers[round%2], workers[1-round%2]
		frozen.waitForMore(t, moment, 1)
		pause(t, frozen)
		since, before := time.Now(), other.count("msg=changed")
		servertest.Eventually(t, waitTimeout, func() bool {
			return time.Since(since) > ttl*3/2 && other.count("msg=changed") >= before+3
		}, "the other worker makes progress")
		resume(t, frozen)
		frozen.waitForMore(t, "msg=changed", 2)
	}
	terminate(t, workers...)
	b.checkSum(t, workers...)
}

// Six renewals, one every TTL/3, keep the lock for two TTLs.
func TestLongHeartbeatKeepsLock(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	a := b.start(t, "stubborn", "--ttl", "6s", "--every", "1h")
	a.wait(t, "msg=read", 1)
	next := b.start(t, "accounts", "--every", "10ms")
	a.wait(t, "piton: renewed", 6)
	if next.count("piton: acquired") > 0 {
		t.Error("the second worker acquired a held lock")
	}
	a.proceed(t)
	a.wait(t, "msg=changed", 1)
	next.wait(t, "msg=changed", 1)
	terminate(t, next, a)
	if a.count("lost") > 0 {
		t.Error("the lease was lost")
	}
	b.checkSum(t, a, next)
}

// On SIGTERM the worker rolls back, releases the lock and exits with 0. The TTL is far longer than
// the test, so the next worker can proceed only because of the release.
func TestSIGTERMDuringTransaction(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	a := b.start(t, "stubborn", "--ttl", "1h")
	a.wait(t, "msg=read", 1)
	next := b.start(t, "accounts", "--every", "10ms")
	next.wait(t, "piton: waiting", 1)
	unlock := b.lockRow(t)
	a.proceed(t)
	b.waitForBlocked(t)
	a.signal(t, syscall.SIGTERM)
	a.wait(t, "piton: released", 1)
	unlock()
	next.wait(t, "msg=changed", 1)
	a.waitForSuccess(t)
	want := []string{"msg=stopping", "rolled back", "piton: released"}
	if got := a.steps(append(want, "msg=changed")...); !slices.Equal(got, want) {
		t.Errorf("the order was %q; want %q", got, want)
	}
	terminate(t, next)
	b.checkSum(t, next)
}

// If the work ignores SIGTERM, renewal stops, but the lock is released only when the work returns.
func TestLongSIGTERMWaitsForWork(t *testing.T) {
	t.Parallel()
	const ttl = 18 * time.Second
	b := newBank(t)
	a := b.start(t, "stubborn", "--ttl", ttl.String())
	a.wait(t, "msg=read", 1)
	next := b.start(t, "accounts", "--ttl", ttl.String(), "--every", "10ms")
	next.wait(t, "piton: waiting", 1)
	a.waitForMore(t, "piton: renewed", 1)

	a.signal(t, syscall.SIGTERM)
	key := "piton:{" + LockName(1) + "}:lock"
	left := func() time.Duration { return b.redis.PTTL(t.Context(), key).Val() }
	// With a renewal every TTL/3, the remaining time would never drop this low.
	servertest.Eventually(t, waitTimeout, func() bool { return left() < ttl/2 }, "renewal stops")
	expiry := time.Now().Add(left())
	if left() <= 0 || next.count("msg=changed") > 0 {
		t.Error("the lock was released while the work was running")
	}
	a.proceed(t)
	next.wait(t, "msg=changed", 1)
	if time.Now().After(expiry) {
		t.Error("the next worker had to wait for the lock to expire")
	}
	a.waitForSuccess(t)
	want := []string{"msg=stopping", "rolled back", "piton: released"}
	if got := a.steps(append(want, "msg=changed")...); !slices.Equal(got, want) {
		t.Errorf("the order was %q; want %q", got, want)
	}
	if steps := a.steps("msg=stopping", "renewed"); steps[len(steps)-1] == "renewed" {
		t.Error("it renewed after SIGTERM")
	}
	terminate(t, next)
	b.checkSum(t, next)
}

// SIGTERM interrupts waiting for the lock, working, and sleeping between updates.
func TestSIGTERMInEveryPhase(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	holder := b.start(t, "accounts", "--think", "1h")
	holder.wait(t, "msg=read", 1)
	waiting := b.start(t, "accounts")
	waiting.wait(t, "piton: waiting", 1)
	terminate(t, waiting, holder)
	idle := b.start(t, "accounts", "--every", "1h")
	idle.wait(t, "piton: released", 1)
	terminate(t, idle)
	b.checkSum(t, holder, waiting, idle)
	if held, err := b.redis.Exists(t.Context(), "piton:{"+LockName(1)+"}:lock").Result(); held != 0 || err != nil {
		t.Errorf("the lock is still there: %d, %v", held, err)
	}
}

// After SIGKILL, the lock expires within one TTL.
func TestLongKilledWorkerIsReplaced(t *testing.T) {
	t.Parallel()
	const ttl = 6 * time.Second
	b := newBank(t)
	a := b.start(t, "accounts", "--ttl", ttl.String(), "--think", "1h")
	a.wait(t, "msg=read", 1)
	next := b.start(t, "accounts", "--ttl", ttl.String(), "--every", "10ms")
	next.wait(t, "piton: waiting", 1)
	a.signal(t, syscall.SIGKILL)
	killed := time.Now()
	if left, err := b.redis.PTTL(t.Context(), "piton:{"+LockName(1)+"}:lock").Result(); err != nil || left > ttl {
		t.Errorf("the lock expires in %v, %v; want at most %v", left, err, ttl)
	}
	next.wait(t, "msg=changed", 1)
	if took := time.Since(killed); took > ttl+schedulingSlack {
		t.Errorf("replaced after %v; want about %v", took, ttl)
	}
	terminate(t, next)
	b.checkSum(t, next)
}

// Tokens keep increasing when Redis loses its data, even though its clock, from which it seeds
// new counters, is behind the tokens already in use.
func TestLongRedisDataLoss(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	const ahead = "UPDATE account_balances SET last_fencing_token = extract(epoch FROM now() + interval '1 hour')::bigint * 1000, last_fencing_holder = 'before'"
	if _, err := b.db.Exec(ahead); err != nil {
		t.Fatal(err)
	}
	args := []string{"--ttl", "6s", "--every", "5ms", "--think", "50ms"}
	workers := []*program{b.start(t, "accounts", args...), b.start(t, "accounts", args...)}
	for _, p := range workers {
		p.wait(t, "msg=changed", 1)
	}
	for range 5 {
		repaired := workers[0].count("piton: repaired") + workers[1].count("piton: repaired")
		workers[0].waitForMore(t, "msg=read", 1)
		if err := b.redis.FlushAll(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		servertest.Eventually(t, waitTimeout, func() bool {
			return workers[0].count("piton: repaired")+workers[1].count("piton: repaired") > repaired
		}, "a repair")
	}
	for _, p := range workers {
		p.waitForMore(t, "msg=changed", 2)
	}
	terminate(t, workers...)
	b.checkSum(t, workers...)
	for _, p := range workers {
		if tokens := p.tokens("msg=changed"); !slices.IsSorted(tokens) || tokens[0] == tokens[len(tokens)-1] {
			t.Errorf("the tokens do not grow: %q", tokens)
		}
	}
}

func TestWorkerReportsMissingAccount(t *testing.T) {
	b := newBank(t)
	p := b.start(t, "accounts", "--account", "7")
	if err := p.waitForExit(t); err == nil || p.count("account 7: no such account") == 0 {
		t.Errorf("ended with %v", err)
	}
	made := b.start(t, "accounts", "--account", "7", "--migrate")
	made.wait(t, "msg=changed", 1)
	terminate(t, made)
}

func TestCommandLine(t *testing.T) {
	db := []string{"--postgres", "postgres://me@127.0.0.1:1/me"}
	t.Setenv("ACCOUNTS_EVERY", "")
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{nil, 2, "set --postgres"},
		{[]string{"--help"}, 0, "-every"},
		{[]string{"--nonsense"}, 2, "nonsense"},
		{append(db, "more"), 2, "unexpected argument"},
		{append(db, "--every", "0s"), 2, "--every is 0s"},
		{append(db, "--amount", "much"), 2, "amount"},
		{append(db, "--redis", "redis://127.0.0.1:1"), 1, "redis: "},
	} {
		var out bytes.Buffer
		if code := run(c.args, &out, Add); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%q: exit code %d: %s", c.args, code, out.String())
		}
	}
	t.Setenv("ACCOUNTS_EVERY", "often")
	if _, err := parse(db, io.Discard); err == nil || !strings.Contains(err.Error(), "ACCOUNTS_EVERY") {
		t.Errorf("a wrong variable: %v", err)
	}
	t.Setenv("ACCOUNTS_EVERY", "3s")
	t.Setenv("ACCOUNTS_MIGRATE", "true")
	t.Setenv("ACCOUNTS_TTL", "9s")
	s, err := parse(append(db, "--ttl", "7s"), io.Discard)
	if err != nil || s.every != 3*time.Second || s.ttl != 7*time.Second || !s.migrate {
		t.Errorf("%+v, %v; want the variables where there is no flag", s, err)
	}
}

func TestPasswordsAreNotShown(t *testing.T) {
	b := newBank(t)
	t.Setenv("ACCOUNTS_REDIS", "redis://u:secret@127.0.0.1:1")
	t.Setenv("ACCOUNTS_POSTGRES", "postgres://u:secret@127.0.0.1:1/d")
	for _, args := range [][]string{
		{"--help"},
		{"--nonsense"},
		{"redis://u:secret@127.0.0.1:1"},
		{"--redis", "redis://u:secret@%zz"},
		{"--redis", "redis://u:secret/x@127.0.0.1:1"},
		{"--redis", b.args[1], "--postgres", "postgres://u:secret@%zz/d"},
		{"--redis", b.args[1], "--postgres", "postgres://u:secret/x@h/d"},
		{"--redis", b.args[1], "--migrate"},
		{},
	} {
		var out bytes.Buffer
		run(args, &out, Add)
		if out.Len() == 0 || strings.Contains(out.String(), "secret") {
			t.Errorf("%q: %s", args, out.String())
		}
	}
}
