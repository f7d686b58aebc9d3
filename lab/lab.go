//go:build linux

// Package lab shows the phantom write, and its being stopped, on real servers
// and with real processes.
//
// Each round has two worker processes, one lock and one account. Worker 1 takes
// the lock, reads the balance, checks that it still holds the lock, and is
// stopped by SIGSTOP until its lease is over for sure. Worker 2 takes the lock.
// Worker 1 is continued and writes what it had computed. The storage's own
// journal says afterwards what was accepted, from whom and in which order; the
// counts come from there and from the final balance, never from the script.
//
// The verdict is "protected" only if every round of [Sealed] came through
// unharmed with a refusal, and the same scenarios really did harm under [None].
package lab

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/lab/folder"
	"github.com/pitonlock/piton/lab/internal/history"
)

// Config says what to run.
type Config struct {
	Coordinator string        // URL; empty: the embedded one, in a temporary folder
	Storage     string        // URL; empty: a SQLite file in a temporary folder
	Rounds      int           // of each scenario under each protection, at least 1
	TTL         time.Duration // of the leases; 0: [DefaultTTL]

	// Worker is the command line of a process that calls [Work] on its standard
	// input and output; WorkerEnv is added to its environment.
	Worker    []string
	WorkerEnv []string

	// Forsaken are servers that are thrown away afterwards, with all that is in them.
	Forsaken struct{ Coordinator, Storage bool }
}

// DefaultTTL is long enough for a machine under load and short enough to wait for.
const DefaultTTL = time.Second

// prefix is what the names of tables, keys and locks begin with.
const prefix = "piton_lab_"

// attempts is how often a round that could not be played is tried.
const attempts = 5

// parallel is how many rounds run at once; they mostly wait.
const parallel = 9

// laboratory is one run of the whole.
type laboratory struct {
	Config
	prefix  string
	folder  *folder.Folder // temporary
	untidy  bool           // something is left on the servers
	store   *storage
	server  server
	piton   connect.Conn // on the same server
	nursery *nursery
	closers []func() error

	mu    sync.Mutex
	locks []string // every lock that was used
}

// Run plays every scenario under every protection and reports. An error means
// that the laboratory could not be set up, was interrupted, or could not remove
// what it had put into the servers; rounds that could not be played make the
// verdict unknown and are named in the report. It comes with the rounds until then, or
// with nil when there are none.
func Run(ctx context.Context, c Config) (report *Report, err error) {
	if c.Rounds < 1 {
		return nil, fmt.Errorf("%d rounds prove nothing; want 1 or more", c.Rounds)
	}
	if c.TTL == 0 {
		c.TTL = DefaultTTL
	}
	l := newLaboratory(c)
	defer l.nursery.close()
	began := time.Now()
	err = l.inside(ctx, func(ctx context.Context) error {
		c.TTL = l.TTL
		report = newReport(c) // with the servers as they were given
		l.playAll(ctx, report)
		report.Took = time.Since(began)
		err := context.Cause(ctx)
		if report.Verdict == Unknown && err == nil { // the rounds may have failed before l.watch was sure
			if pinged := l.ping(ctx); pinged != nil {
				err = l.gone(ctx, pinged)
			}
		}
		if gone := (goneError{}); errors.As(err, &gone) {
			if report.Verdict == Unknown {
				report.Reason = gone.Error()
			}
			return gone
		}
		if err != nil {
			return fmt.Errorf("interrupted: %w", err)
		}
		return nil
	})
	return report, err
}

func newLaboratory(c Config) *laboratory {
	return &laboratory{Config: c, prefix: prefix + strings.ToLower(rand.Text()[:10]), nursery: newNursery()}
}

// inside opens the laboratory, works, and removes what was made for it, also after Ctrl-C.
func (l *laboratory) inside(ctx context.Context, work func(context.Context) error) (err error) {
	defer func() {
		err = redact.Error(errors.Join(err, l.close()), l.Coordinator, l.Storage)
	}()
	if err := l.open(ctx); err != nil {
		return err
	}
	l.removeLeftovers(ctx)
	newMarks, err := l.store.migrate(ctx)
	if err != nil {
		return connect.MigrationError(l.store.db, "storage", l.Storage, err)
	}
	if newMarks {
		madeMarks.Store(l.Storage, true)
	}
	if err := l.begin(newMarks); err != nil {
		return err
	}
	defer func() {
		left := l.tidy(ctx)
		if gone := (goneError{}); left != nil && errors.As(err, &gone) { // it says why
			left = fmt.Errorf("tables and keys whose names contain %s are left there, which the next proof from here removes", l.prefix)
		}
		err = errors.Join(err, left)
	}()
	if err := l.store.create(ctx); err != nil {
		return err
	}
	if err := l.server.prepare(ctx); err != nil {
		return err
	}
	if err := l.fitTTL(ctx); err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go l.watch(ctx, end)
	return work(ctx)
}

// madeMarks has the storages where a laboratory of this process made the table of marks.
// Several may use it at the same time, and the last one to leave removes it.
var madeMarks sync.Map

// LeftError says that something is left on the servers.
type LeftError struct{ Err error }

func (e LeftError) Error() string { return e.Err.Error() }
func (e LeftError) Unwrap() error { return e.Err }

func (l *laboratory) tidy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepLimit)
	defer cancel()
	var errs []error
	if !l.Forsaken.Storage {
		_, made := madeMarks.Load(l.Storage)
		errs = append(errs, l.store.drop(ctx, l.locks, made))
	}
	if !l.Forsaken.Coordinator {
		errs = append(errs, l.clean(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		l.untidy = true
		return LeftError{fmt.Errorf("removing the tables and keys whose names contain %s, which the next proof from here tries again: %w", l.prefix, err)}
	}
	return nil
}

func (l *laboratory) open(ctx context.Context) error {
	var err error
	if l.folder, err = folder.New(); err != nil {
		return err
	}
	if l.Coordinator == "" {
		l.Coordinator, l.Forsaken.Coordinator = fileURL(filepath.Join(l.folder.Path, "locks.db")), true
	}
	if l.Storage == "" {
		l.Storage, l.Forsaken.Storage = fileURL(filepath.Join(l.folder.Path, "accounts.db")), true
	}
	b, err := connect.OpenCoordinator(ctx, l.Coordinator)
	if err != nil {
		return err
	}
	l.piton = b
	l.closers = append(l.closers, b.Close)
	server, err := openServer(ctx, l.Coordinator, l.prefix)
	if err != nil {
		return err
	}
	l.server = server
	l.closers = append(l.closers, server.close)
	store, closeStore, err := openStorage(ctx, l.Storage, l.prefix)
	if err != nil {
		return err
	}
	l.store = store
	l.closers = append(l.closers, closeStore)
	return nil
}

// fitTTL makes the TTL what the coordinator really grants, which may be more than
// it is asked for.
func (l *laboratory) fitTTL(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	if l.TTL, err = l.piton.ShortestTTL(ctx, l.prefix, l.TTL); err != nil {
		return fmt.Errorf("coordinator %s: a first lock: %w", l.piton.Redacted, err)
	}
	return nil
}

func (l *laboratory) close() error {
	var errs []error
	for _, c := range slices.Backward(l.closers) {
		errs = append(errs, c())
	}
	switch {
	case l.folder == nil:
	case l.untidy:
		errs = append(errs, l.folder.Leave())
	default:
		errs = append(errs, l.folder.Remove())
	}
	return errors.Join(errs...)
}

// start runs worker n of r.
func (l *laboratory) start(ctx context.Context, r *round, n int) (*process, error) {
	o := orders{
		Coordinator: l.Coordinator, Storage: l.Storage, Prefix: l.prefix, Protection: r.protection,
		Lock: r.lock, Worker: n, Life: r.number, TTL: l.TTL, Workload: account, Amount: amounts[n], Clock: r.clock,
	}
	return l.nursery.startWorker(ctx, l.Worker, l.WorkerEnv, o, r.saw)
}

// stop stops a worker, but not while its renewal has the lock on a SQLite file: all others
// would wait for as long as it stands still.
func (l *laboratory) stop(ctx context.Context, p *process) error {
	for {
		if err := p.stop(); err != nil {
			return err
		}
		file, ok := l.server.(*sqlServer)
		if !ok || file.isFree(ctx) {
			return nil
		}
		if err := errors.Join(p.resume(), context.Cause(ctx)); err != nil {
			return err
		}
		_ = file.isFree(ctx) // waits until it is
	}
}

// forget makes the coordinator lose all that it knows of lock, and makes sure
// that it has: a twin that is none would prove nothing.
func (l *laboratory) forget(ctx context.Context, lock string) error {
	if err := errors.Join(l.server.forget(ctx, lock), l.piton.Purge(ctx, lock)); err != nil {
		return fmt.Errorf("making the coordinator forget the lock: %w", err)
	}
	inspector, ok := l.piton.Coordinator.(piton.Inspector)
	if !ok {
		return errors.New("whether the coordinator has forgotten the lock cannot be seen: it is no piton.Inspector")
	}
	held, ok, err := inspector.Get(ctx, lock)
	if err != nil {
		return fmt.Errorf("whether the coordinator has forgotten the lock: %w", err)
	}
	if ok {
		return fmt.Errorf("the coordinator has not forgotten the lock: it still shows token %d", held.Token)
	}
	return nil
}

// clean removes what the laboratory has put into the coordinator.
func (l *laboratory) clean(ctx context.Context) error {
	errs := []error{l.piton.Purge(ctx, l.prefix)}
	if _, table := l.server.(*sqlServer); !table { // which goes as a whole
		for _, lock := range l.locks {
			errs = append(errs, l.server.forget(ctx, lock))
		}
	}
	return cmp.Or(append(errs, l.server.clean(ctx))...) // the others mostly say the same
}

// playAll runs the rounds side by side and sums up in report.
func (l *laboratory) playAll(ctx context.Context, report *Report) {
	slots := make(chan struct{}, parallel)
	var wg sync.WaitGroup
	for n := range l.Rounds {
		for i := range report.Runs {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				run := report.Runs[i]
				if l.hopeless(run) {
					return
				}
				o, retries, err := l.play(ctx, run.Scenario, run.Protection, n)
				if err != nil && ctx.Err() != nil {
					return // it was cut short
				}
				l.mu.Lock()
				defer l.mu.Unlock()
				run.add(o, retries, err)
			})
		}
	}
	wg.Wait()
	for _, run := range report.Runs {
		for i := range run.Problems {
			run.Problems[i] = redact.Error(errors.New(run.Problems[i]), l.Coordinator, l.Storage).Error()
		}
	}
	report.judge()
}

// hopeless reports whether a round of run could not be played already, so that
// more of them would only take time.
func (l *laboratory) hopeless(run *Result) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(run.Problems) > 0
}

// play plays one round, again under a new lock when it could not be played to
// its end. A round that showed something is never repeated, whatever it was.
func (l *laboratory) play(ctx context.Context, s Scenario, p Protection, n int) (o *outcome, retries int, err error) {
	for try := range attempts {
		if ctx.Err() != nil {
			return nil, try, context.Cause(ctx)
		}
		r := &round{scenario: s, protection: p, lab: l, lock: fmt.Sprintf("%s_%s_%s_%d_%d", l.prefix, s, p, n+1, try), clock: history.StartClock()}
		l.mu.Lock()
		l.locks = append(l.locks, r.lock)
		r.number = len(l.locks)
		err = l.uses(r.lock)
		l.mu.Unlock()
		if err != nil {
			return nil, try, err
		}
		o, err = r.play(ctx)
		if err == nil || errors.Is(err, errUnsound) {
			return o, try, err
		}
	}
	return nil, attempts, err
}
