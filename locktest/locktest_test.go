package locktest_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/locktest"
	"github.com/pitonlock/piton/memlock"
)

// buggy is a coordinator whose methods can be replaced by hooks.
type buggy struct {
	*memlock.Coordinator
	mu sync.Mutex // serializes the hooks, some of which have state

	acquire func(ctx context.Context, r piton.Request) (piton.Grant, error)
	renew   func(ctx context.Context, g piton.Grant) (piton.Grant, error)
	release func(ctx context.Context, g piton.Grant) error
	watch   func(ctx context.Context, lock string) (<-chan struct{}, func(), error)
	batch   func(ctx context.Context, grants []piton.Grant) []piton.RenewResult
	list    func(ctx context.Context, prefix string, limit int) ([]piton.Held, error)
	get     func(ctx context.Context, lock string) (piton.Held, bool, error)
	breaks  func(ctx context.Context, lock string, token piton.Token) (bool, error)
}

func (b *buggy) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if b.acquire != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.acquire(ctx, r)
	}
	return b.Coordinator.Acquire(ctx, r)
}

func (b *buggy) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	if b.renew != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.renew(ctx, g)
	}
	return b.Coordinator.Renew(ctx, g)
}

func (b *buggy) Release(ctx context.Context, g piton.Grant) error {
	if b.release != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.release(ctx, g)
	}
	return b.Coordinator.Release(ctx, g)
}

func (b *buggy) Watch(ctx context.Context, lock string) (<-chan struct{}, func(), error) {
	if b.watch != nil {
		return b.watch(ctx, lock)
	}
	return b.Coordinator.Watch(ctx, lock)
}

func (b *buggy) RenewBatch(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	if b.batch != nil {
		return b.batch(ctx, grants)
	}
	results := make([]piton.RenewResult, len(grants))
	for i, g := range grants {
		results[i].Grant, results[i].Err = b.Renew(ctx, g)
	}
	return results
}

func (b *buggy) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	if b.list != nil {
		return b.list(ctx, prefix, limit)
	}
	return b.Coordinator.List(ctx, prefix, limit)
}

func (b *buggy) Get(ctx context.Context, lock string) (piton.Held, bool, error) {
	if b.get != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.get(ctx, lock)
	}
	return b.Coordinator.Get(ctx, lock)
}

func (b *buggy) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	if b.breaks != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.breaks(ctx, lock, token)
	}
	return b.Coordinator.Break(ctx, lock, token)
}

func harness(c piton.Coordinator) locktest.Harness {
	return locktest.Harness{
		New:       func(context.Context) (piton.Coordinator, error) { return c, nil },
		Wipe:      func(context.Context) error { return nil },
		Leftovers: func(context.Context, string) (int, error) { return 0, nil },
		TTL:       100 * time.Millisecond,
	}
}

// inBubble runs f in synthetic time, then lets the timers of failed scenarios run out.
func inBubble(t *testing.T, f func(t *testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		f(t)
		time.Sleep(time.Hour)
	})
}

func check(t *testing.T, name string, h locktest.Harness) locktest.Result {
	t.Helper()
	for _, g := range locktest.Guarantees {
		if g.Name == name {
			return locktest.CheckGuarantee(t.Context(), g, h)
		}
	}
	t.Fatalf("unknown guarantee %s", name)
	return locktest.Result{}
}

// wantError checks that err contains want, or is nil if want is empty.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want %q", err, want)
	}
}

func TestSuiteFindsBugs(t *testing.T) {
	for _, bug := range bugs {
		t.Run(bug.guarantee+" "+bug.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := &buggy{Coordinator: memlock.New()}
				bug.inject(b, b.Coordinator)
				wantError(t, check(t, bug.guarantee, harness(b)).Err, bug.want)
			})
		})
	}
}

func TestEveryGuaranteeCatchesABug(t *testing.T) {
	covered := map[string]bool{
		"SealedBeforeUse":      true, // no driver can break it; see the root package's tests
		"FirstComeFirstServed": true, // see TestSuiteFindsQueueBugs
	}
	for _, bug := range bugs {
		covered[bug.guarantee] = true
	}
	for _, g := range locktest.Guarantees {
		if !covered[g.Name] || g.Text == "" {
			t.Errorf("%s needs a description and a bug that it catches", g.Name)
		}
	}
}

// slow delays every Acquire by more than the harness's TTL.
type slow struct{ *memlock.Coordinator }

func (s slow) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	g, err := s.Coordinator.Acquire(ctx, r)
	<-time.After(150 * time.Millisecond)
	return g, err
}

func TestSlowCoordinatorPasses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		h := harness(slow{memlock.New()})
		h.Wipe = nil
		for _, r := range locktest.Check(t.Context(), h) {
			if !errors.Is(r.Err, locktest.ErrNotChecked) {
				wantError(t, r.Err, "")
			}
		}
	})
}

// minimal implements none of the optional interfaces.
type minimal struct {
	atomic.Pointer[memlock.Coordinator]
}

func newMinimal() *minimal {
	p := &minimal{}
	p.Store(memlock.New())
	return p
}

func (p *minimal) deleteAllData(context.Context) error {
	p.Store(memlock.New())
	return nil
}

func (p *minimal) countPermanentKeys(ctx context.Context, prefix string) (int, error) {
	held, err := p.Load().List(ctx, prefix, 0)
	return len(held), err
}

func (p *minimal) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	return p.Load().Acquire(ctx, r)
}

func (p *minimal) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	return p.Load().Renew(ctx, g)
}

func (p *minimal) Release(ctx context.Context, g piton.Grant) error { return p.Load().Release(ctx, g) }

func TestOptionalInterfacesAreOptional(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := newMinimal()
		h := harness(p)
		h.Wipe = p.deleteAllData
		for _, r := range locktest.Check(t.Context(), h) {
			name := r.Guarantee.Name
			optional := name == "FirstComeFirstServed" || name == "WakeUp"
			if r.Err != nil || r.NotApplicable != optional {
				t.Errorf("%s: error %v, NotApplicable %v", name, r.Err, r.NotApplicable)
			}
		}
	})
}

func TestLeftoversAreReported(t *testing.T) {
	h := harness(memlock.New())
	for _, test := range []struct {
		count int
		err   error
		want  string
	}{
		{0, nil, ""},
		{1, nil, "left 1 permanent"},
		{0, io.ErrUnexpectedEOF, "unexpected EOF"},
	} {
		h.Leftovers = func(context.Context, string) (int, error) { return test.count, test.err }
		wantError(t, check(t, "NothingLeft", h).Err, test.want)
	}
}

func TestOnlyTokenHealsNeedsWipe(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		h := harness(memlock.New())
		h.Wipe = nil
		for _, r := range locktest.Check(t.Context(), h) {
			var want error
			if r.Guarantee.Name == "TokenHeals" {
				want = locktest.ErrNotChecked
			}
			if !errors.Is(r.Err, want) || r.Took < 0 || r.Guarantee.Name == "" {
				t.Errorf("got %+v, want error %v", r, want)
			}
		}
	})
}

func TestHarnessErrorsAreReported(t *testing.T) {
	for _, r := range locktest.Check(t.Context(), locktest.Harness{}) {
		if r.Err == nil || !strings.Contains(r.Err.Error(), "incomplete") {
			t.Errorf("%s: %v", r.Guarantee.Name, r.Err)
		}
	}
	h := harness(memlock.New())
	h.New = func(context.Context) (piton.Coordinator, error) { return nil, io.ErrUnexpectedEOF }
	for _, r := range locktest.Check(t.Context(), h) {
		if !errors.Is(r.Err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: %v", r.Guarantee.Name, r.Err)
		}
	}
}
