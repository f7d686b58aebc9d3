package locktest_test

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
)

// bugs lists driver bugs, the guarantee that must catch each, and part of the expected error.
var bugs = []struct {
	guarantee, name, want string
	inject                func(b *buggy, c *memlock.Coordinator)
}{
	{"IdempotentPerHolder", "refuses the current holder", "repeated acquire", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if held, ok, _ := c.Get(ctx, r.Lock); ok {
				return piton.Grant{}, &piton.HeldError{Lock: r.Lock, Token: held.Token, Remaining: held.Remaining}
			}
			return c.Acquire(ctx, r)
		}
	}},
	{"IdempotentPerHolder", "ignores the holder's floor", "with a floor above the holder's token", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if _, held, _ := c.Get(ctx, r.Lock); held {
				r.Floor = 0
			}
			return c.Acquire(ctx, r)
		}
	}},
	{"TokenGrows", "restarts tokens", "after release: token 1 follows token 1", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			g, err := c.Acquire(ctx, r)
			g.Token = r.Floor + 1
			return g, err
		}
	}},
	{"FloorIsHonoured", "ignores the floor", "floor 1: got token 1", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			r.Floor = 0
			return c.Acquire(ctx, r)
		}
	}},
	{"RenewOnlyOwn", "revives expired grants", "renew an expired grant: succeeded", func(b *buggy, c *memlock.Coordinator) {
		b.renew = func(ctx context.Context, g piton.Grant) (piton.Grant, error) {
			return c.Acquire(ctx, piton.Request{Lock: g.Lock, Holder: g.Holder, TTL: g.TTL})
		}
	}},
	{"RenewOnlyOwn", "ignores the token", "renew with a higher token: succeeded", func(b *buggy, c *memlock.Coordinator) {
		b.batch = func(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
			results := make([]piton.RenewResult, len(grants))
			for i, g := range grants {
				results[i].Grant, results[i].Err = c.Renew(ctx, g)
			}
			return results
		}
		b.renew = func(ctx context.Context, g piton.Grant) (piton.Grant, error) {
			if held, ok, _ := c.Get(ctx, g.Lock); ok {
				g.Token = held.Token
			}
			return c.Renew(ctx, g)
		}
	}},
	{"ReleaseOnlyOwn", "ignores the fence", "succeeded, want a *piton.LostError", func(b *buggy, c *memlock.Coordinator) {
		b.release = func(ctx context.Context, g piton.Grant) error {
			if held, ok, _ := c.Get(ctx, g.Lock); ok {
				_, err := c.Break(ctx, g.Lock, held.Token)
				return err
			}
			return nil
		}
	}},
	{"ReleaseOnlyOwn", "fails on a free lock", "not held", func(b *buggy, c *memlock.Coordinator) {
		b.release = func(ctx context.Context, g piton.Grant) error {
			if _, ok, _ := c.Get(ctx, g.Lock); !ok {
				return errors.New("not held")
			}
			return c.Release(ctx, g)
		}
	}},
	{"NoSharedClock", "expires early", "expired after only", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			ttl := r.TTL
			r.TTL = ttl * 9 / 10
			g, err := c.Acquire(ctx, r)
			g.TTL = ttl
			return g, err
		}
	}},
	{"NoSharedClock", "never expires", "still held", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			ttl := r.TTL
			r.TTL = time.Hour
			g, err := c.Acquire(ctx, r)
			g.TTL = ttl
			var held *piton.HeldError
			if errors.As(err, &held) {
				held.Remaining = 0
			}
			return g, err
		}
		b.get = func(ctx context.Context, lock string) (piton.Held, bool, error) {
			held, ok, err := c.Get(ctx, lock)
			held.Remaining = time.Millisecond
			return held, ok, err
		}
	}},
	{"NoSharedClock", "rounds the last millisecond to zero", "which means unknown", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			g, err := c.Acquire(ctx, r)
			var held *piton.HeldError
			if errors.As(err, &held) {
				held.Remaining = held.Remaining.Truncate(time.Millisecond)
			}
			return g, err
		}
	}},
	{"OddNames", "folds case", "while similar names are held", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			lock := r.Lock
			r.Lock = strings.ToLower(lock)
			g, err := c.Acquire(ctx, r)
			g.Lock = lock
			return g, err
		}
	}},
	{"OddNames", "accepts any name", "invalid name", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if piton.ValidateLock(r.Lock) != nil {
				return piton.Grant{Fence: piton.Fence{Lock: r.Lock, Token: 1, Holder: r.Holder}, TTL: r.TTL}, nil
			}
			return c.Acquire(ctx, r)
		}
	}},
	{"OneHolder", "grants every request", "holders at once", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if held, ok, _ := c.Get(ctx, r.Lock); ok {
				_, _ = c.Break(ctx, r.Lock, held.Token)
			}
			return c.Acquire(ctx, r)
		}
	}},
	{"WakeUp", "never notifies", "after a release, watcher 0 was not notified", func(b *buggy, _ *memlock.Coordinator) {
		b.watch = func(context.Context, string) (<-chan struct{}, func(), error) {
			return make(chan struct{}), func() {}, nil
		}
	}},
	{"TokenHeals", "ignores the floor", "after data loss", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			r.Floor = 0
			return c.Acquire(ctx, r)
		}
	}},
	{"UnknownIsNotNo", "ignores a release with token 0", "after cleanup", func(b *buggy, c *memlock.Coordinator) {
		b.release = func(ctx context.Context, g piton.Grant) error {
			if g.Token == 0 {
				return nil
			}
			return c.Release(ctx, g)
		}
	}},
	{"LostBeforeExpired", "overstates the TTL", "before the lease deadline", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			ttl := r.TTL
			r.TTL = ttl / 2
			g, err := c.Acquire(ctx, r)
			g.TTL = ttl
			return g, err
		}
	}},
	{"LostIsFinal", "repeats tokens", "token 1 follows token 1", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			g, err := c.Acquire(ctx, r)
			g.Token = r.Floor + 1
			return g, err
		}
	}},
	{"ReleaseAfterWork", "releases at once", "the lock is free", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			g, err := c.Acquire(ctx, r)
			if err == nil {
				_ = c.Release(ctx, g)
			}
			return g, err
		}
	}},
	{"IdempotentPerHolder", "does not restart the TTL", "during the restarted TTL", func(b *buggy, c *memlock.Coordinator) {
		first := map[string]piton.Grant{}
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if g, again := first[r.Holder]; again && r.Floor == 0 {
				return g, nil
			}
			g, err := c.Acquire(ctx, r)
			if err == nil {
				first[r.Holder] = g
			}
			return g, err
		}
	}},
	{"TokenGrows", "resets the counter on break", "after break", func(b *buggy, c *memlock.Coordinator) {
		last := int64(0)
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			g, err := c.Acquire(ctx, r)
			if err == nil {
				last++
				g.Token = piton.Token(last)
			}
			return g, err
		}
		b.breaks = func(ctx context.Context, lock string, _ piton.Token) (bool, error) {
			last = 0
			held, _, _ := c.Get(ctx, lock)
			return c.Break(ctx, lock, held.Token)
		}
	}},
	{"FloorIsHonoured", "drops the grant on an invalid floor", "renew after a request with floor MaxToken", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if r.Floor == piton.MaxToken {
				_ = c.Release(ctx, piton.Grant{Fence: piton.Fence{Lock: r.Lock, Holder: r.Holder}})
			}
			return c.Acquire(ctx, r)
		}
	}},
	{"RenewOnlyOwn", "extends on a refused renewal", "still held", func(b *buggy, c *memlock.Coordinator) {
		holders := map[string]piton.Grant{}
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			g, err := c.Acquire(ctx, r)
			if err == nil {
				holders[r.Lock] = g
			}
			return g, err
		}
		b.renew = func(ctx context.Context, g piton.Grant) (piton.Grant, error) {
			current := holders[g.Lock]
			current.TTL = g.TTL
			_, _ = c.Renew(ctx, current)
			return c.Renew(ctx, g)
		}
	}},
	{"RenewOnlyOwn", "does not reset the heartbeat age", "got heartbeat age", func(b *buggy, c *memlock.Coordinator) {
		var granted time.Time
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			granted = time.Now()
			return c.Acquire(ctx, r)
		}
		b.get = func(ctx context.Context, lock string) (piton.Held, bool, error) {
			held, ok, err := c.Get(ctx, lock)
			held.HeartbeatAge = time.Since(granted)
			return held, ok, err
		}
	}},
	{"RenewOnlyOwn", "fails a batch on one refusal", "valid batch entry", func(b *buggy, c *memlock.Coordinator) {
		b.batch = func(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
			results := make([]piton.RenewResult, len(grants))
			var err error
			for i, g := range grants {
				if err == nil {
					results[i].Grant, err = c.Renew(ctx, g)
				}
				results[i].Err = err
			}
			return results
		}
	}},
	{"RenewOnlyOwn", "omits refusals from a batch", "results", func(b *buggy, c *memlock.Coordinator) {
		b.batch = func(ctx context.Context, grants []piton.Grant) (results []piton.RenewResult) {
			for _, g := range grants {
				if renewed, err := c.Renew(ctx, g); err == nil {
					results = append(results, piton.RenewResult{Grant: renewed})
				}
			}
			return results
		}
	}},
	{"ReleaseOnlyOwn", "ignores the holder with token 0", "an older holder and token 0: succeeded", func(b *buggy, c *memlock.Coordinator) {
		b.release = func(ctx context.Context, g piton.Grant) error {
			if held, ok, _ := c.Get(ctx, g.Lock); ok && g.Token == 0 {
				_, err := c.Break(ctx, g.Lock, held.Token)
				return err
			}
			return c.Release(ctx, g)
		}
	}},
	{"ReleaseOnlyOwn", "omits the successor's token", "lost to token 0", func(b *buggy, c *memlock.Coordinator) {
		b.release = func(ctx context.Context, g piton.Grant) error {
			err := c.Release(ctx, g)
			var lost *piton.LostError
			if errors.As(err, &lost) {
				lost.By = 0
			}
			return err
		}
	}},
	{"ReleaseOnlyOwn", "breaks any token", "break with the wrong token: succeeded", func(b *buggy, c *memlock.Coordinator) {
		b.breaks = func(ctx context.Context, lock string, _ piton.Token) (bool, error) {
			held, _, _ := c.Get(ctx, lock)
			return c.Break(ctx, lock, held.Token)
		}
	}},
	{"NoSharedClock", "overstates the remaining time", "remaining of a TTL", func(b *buggy, c *memlock.Coordinator) {
		b.get = func(ctx context.Context, lock string) (piton.Held, bool, error) {
			held, ok, err := c.Get(ctx, lock)
			held.Remaining *= 1000 // wrong unit
			return held, ok, err
		}
	}},
	{"OddNames", "treats a prefix as a pattern", "with limit 0", func(b *buggy, c *memlock.Coordinator) {
		b.list = func(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
			return c.List(ctx, strings.TrimRight(prefix, "%_*?"), limit)
		}
	}},
	{"OddNames", "ignores the limit", "with limit 3", func(b *buggy, c *memlock.Coordinator) {
		b.list = func(ctx context.Context, prefix string, _ int) ([]piton.Held, error) { return c.List(ctx, prefix, 0) }
	}},
	{"OddNames", "trims names", "got lock name", func(b *buggy, c *memlock.Coordinator) {
		b.get = func(ctx context.Context, lock string) (piton.Held, bool, error) {
			held, ok, err := c.Get(ctx, lock)
			held.Lock = strings.TrimSpace(held.Lock)
			return held, ok, err
		}
	}},
	{"OddNames", "rejects a one-byte name", "too short", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if len(r.Lock) == 1 {
				return piton.Grant{}, errors.New("too short")
			}
			return c.Acquire(ctx, r)
		}
	}},
	{"WakeUp", "stops all watchers at once", "after another watcher stopped", func(b *buggy, c *memlock.Coordinator) {
		var stops []func()
		b.watch = func(ctx context.Context, lock string) (<-chan struct{}, func(), error) {
			hints, stop, err := c.Watch(ctx, lock)
			stops = append(stops, stop)
			return hints, func() {
				for _, stop := range stops {
					stop()
				}
			}, err
		}
	}},
	{"UnknownIsNotNo", "refuses a retry", "after a lost response", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if held, ok, _ := c.Get(ctx, r.Lock); ok {
				return piton.Grant{}, &piton.HeldError{Lock: r.Lock, Token: held.Token, Remaining: held.Remaining}
			}
			return c.Acquire(ctx, r)
		}
	}},
	{"NothingLeft", "leaks a watcher", "goroutines of closed clients", func(b *buggy, c *memlock.Coordinator) {
		b.watch = func(ctx context.Context, lock string) (<-chan struct{}, func(), error) {
			hints, stop, err := c.Watch(ctx, lock)
			go func() { <-time.After(10 * time.Minute) }()
			return hints, stop, err
		}
	}},
	{"NothingLeft", "collects held locks", "acquire a held lock after cleanup", func(b *buggy, c *memlock.Coordinator) {
		released := 0
		b.release = func(ctx context.Context, g piton.Grant) error {
			if released++; released%100 == 0 {
				held, _ := c.List(ctx, "", 0)
				for _, h := range held {
					_, _ = c.Break(ctx, h.Lock, h.Token)
				}
			}
			return c.Release(ctx, g)
		}
	}},
	{"FloorIsHonoured", "accepts an empty holder", "empty holder", func(b *buggy, c *memlock.Coordinator) {
		b.acquire = func(ctx context.Context, r piton.Request) (piton.Grant, error) {
			if r.Holder == "" {
				r.Holder = "anonymous"
			}
			return c.Acquire(ctx, r)
		}
	}},
	{"UnknownIsNotNo", "reports cancellation as a loss", "Renew with a canceled context", func(b *buggy, c *memlock.Coordinator) {
		b.renew = func(ctx context.Context, g piton.Grant) (piton.Grant, error) {
			if ctx.Err() != nil {
				return g, piton.ErrLost
			}
			return c.Renew(ctx, g)
		}
	}},
}
