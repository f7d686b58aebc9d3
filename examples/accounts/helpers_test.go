package main

import (
	"bufio"
	"context"
	"database/sql"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/redis/go-redis/v9"
)

const (
	// waitTimeout limits every wait. It matters only when a test fails.
	waitTimeout = time.Minute

	// schedulingSlack is added to upper bounds on elapsed time, for overloaded machines.
	schedulingSlack = 10 * time.Second
)

// programs are the workers that the test binary can run as subprocesses.
var programs = map[string]func() int{
	"accounts": func() int { return run(os.Args[1:], os.Stderr, Add) },
	"stubborn": func() int { return run(os.Args[1:], os.Stderr, stubborn) },
	"careless": careless,
}

const programVariable = "ACCOUNTS_TEST_PROGRAM"

func TestMain(m *testing.M) {
	if program := programs[os.Getenv(programVariable)]; program != nil {
		os.Exit(program())
	}
	os.Exit(servertest.Main(m))
}

// A bank is a Redis server and a database that contains account 1.
type bank struct {
	redis *redis.Client
	args  []string // flags that connect a worker to this bank
	db    *sql.DB
	repo  *Repository
}

func newBank(t *testing.T) *bank {
	t.Helper()
	server := servertest.StartRedis(t)
	dsn := servertest.SharedPostgres(t).NewDatabase(t).DSN()
	b := &bank{
		redis: redis.NewClient(&redis.Options{Addr: server.Addr()}),
		args:  []string{"--redis", server.URL(), "--postgres", dsn},
	}
	var err error
	if b.db, err = openPostgres(dsn); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.db.Close(); b.redis.Close() })
	if b.repo, err = NewRepository(b.db); err != nil {
		t.Fatal(err)
	}
	if err := b.repo.Migrate(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *bank) balance(t *testing.T) (balance int64) {
	t.Helper()
	if err := b.db.QueryRow("SELECT balance FROM account_balances WHERE id = 1").Scan(&balance); err != nil {
		t.Fatal(err)
	}
	return balance
}

// lockRow blocks other transactions' updates of account 1.
func (b *bank) lockRow(t *testing.T) (unlock func()) {
	t.Helper()
	tx, err := b.db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec("SELECT 1 FROM account_balances WHERE id = 1 FOR UPDATE"); err != nil {
		t.Fatal(err)
	}
	unlock = func() { _ = tx.Rollback() }
	t.Cleanup(unlock)
	return unlock
}

// blocked returns the number of statements waiting for a lock.
func (b *bank) blocked(t *testing.T) (n int) {
	t.Helper()
	if err := b.db.QueryRow("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'").Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

func (b *bank) waitForBlocked(t *testing.T) {
	t.Helper()
	servertest.Eventually(t, waitTimeout, func() bool { return b.blocked(t) == 1 }, "a statement waits for the row")
}

// checkSum checks that the balance equals the number of updates that the workers logged.
func (b *bank) checkSum(t *testing.T, workers ...*program) {
	t.Helper()
	var committed, unknown int64
	for _, p := range workers {
		committed += int64(p.count("msg=changed"))
		unknown += int64(p.count("outcome unknown"))
	}
	if got := b.balance(t); got < committed || got > committed+unknown || unknown > 2 {
		t.Errorf("the balance is %d after %d additions and %d unknown outcomes", got, committed, unknown)
	}
}

// program is a running worker.
type program struct {
	cmd   *exec.Cmd
	stdin io.WriteCloser
	ended chan error // receives the result of cmd.Wait

	mu    sync.Mutex
	lines []string
}

func (b *bank) start(t *testing.T, name string, args ...string) *program {
	t.Helper()
	p := &program{ended: make(chan error, 1)}
	p.cmd = exec.Command(os.Args[0], slices.Concat(b.args, args)...)
	p.cmd.Env = append(os.Environ(), programVariable+"="+name)
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := p.cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if p.stdin, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for s := bufio.NewScanner(out); s.Scan(); {
			p.mu.Lock()
			p.lines = append(p.lines, s.Text())
			p.mu.Unlock()
		}
		p.ended <- p.cmd.Wait()
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill() // has ended, or is paused
		<-done
		if t.Failed() {
			lines := p.output()
			t.Logf("%s %d:\n%s", name, p.cmd.Process.Pid, strings.Join(lines[max(0, len(lines)-60):], "\n"))
		}
	})
	return p
}

func (p *program) output() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.lines)
}

func (p *program) count(text string) (n int) {
	for _, line := range p.output() {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

// wait waits until the worker has logged text at least n times.
func (p *program) wait(t *testing.T, text string, n int) {
	t.Helper()
	servertest.Eventually(t, waitTimeout, func() bool { return p.count(text) >= n }, text)
}

// waitForMore waits until the worker logs text n more times.
func (p *program) waitForMore(t *testing.T, text string, n int) {
	t.Helper()
	p.wait(t, text, p.count(text)+n)
}

// steps returns the occurrences of texts in the worker's log, in order.
func (p *program) steps(texts ...string) (logged []string) {
	for _, line := range p.output() {
		for _, text := range texts {
			if strings.Contains(line, text) {
				logged = append(logged, text)
			}
		}
	}
	return logged
}

// tokens returns the token of each log line that contains text.
func (p *program) tokens(text string) (tokens []string) {
	for _, line := range p.output() {
		if m := regexp.MustCompile(`token=(\d+)`).FindStringSubmatch(line); m != nil && strings.Contains(line, text) {
			tokens = append(tokens, m[1])
		}
	}
	return tokens
}

func (p *program) signal(t *testing.T, s os.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// waitForSuccess waits for exit code 0.
func (p *program) waitForSuccess(t *testing.T) {
	t.Helper()
	if err := p.waitForExit(t); err != nil {
		t.Errorf("the worker ended with %v; want exit code 0", err)
	}
}

// waitForExit returns the result of cmd.Wait.
func (p *program) waitForExit(t *testing.T) error {
	t.Helper()
	select {
	case err := <-p.ended:
		return err
	case <-time.After(waitTimeout):
		t.Fatal("the worker did not exit")
		return nil
	}
}

// terminate sends SIGTERM to each worker and waits for a clean exit.
func terminate(t *testing.T, workers ...*program) {
	t.Helper()
	for _, p := range workers {
		p.signal(t, syscall.SIGTERM)
		p.waitForSuccess(t)
	}
}

// stubborn returns a Work that ignores cancellation and blocks until it reads a line from stdin.
func stubborn(amount int64, _ time.Duration) Work {
	return func(context.Context, int64) (int64, error) {
		_, err := bufio.NewReader(os.Stdin).ReadString('\n')
		return amount, err
	}
}
