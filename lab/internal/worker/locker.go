package worker

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pitonlock/piton/lab/internal/baseline"
	"github.com/pitonlock/piton/lab/internal/history"
)

// A Protection names the lock and the storage check that a worker uses.
type Protection string

// The built-in protections.
const (
	None    Protection = "none"
	Compare Protection = "compare"
	Sealed  Protection = "sealed"
)

// A Peer adds a third-party lock as a protection.
type Peer struct {
	Name    Protection
	Compare bool // storage accepts a write only if last_token < token
	// Open connects to the coordinator at url and returns a function that waits for the lock.
	Open func(url, lock string, ttl time.Duration) (func(context.Context) (*Grant, error), error)
}

// A Grant is one acquisition of a lock.
type Grant struct {
	Token   int64                       // 0 if the lock has no tokens
	Held    func(context.Context) bool  // reports whether the lock still appears to be held
	Release func(context.Context) error // also stops renewal
}

// A lease is a grant and the way to write under it.
type lease struct {
	Grant
	holder  string
	compare bool // writes use the textbook token comparison
	tx      func(context.Context, func(context.Context, *sql.Tx) error) error
}

func (l *lease) event(k history.Kind) history.Event {
	return history.Event{Kind: k, Holder: l.holder, Token: l.Token}
}

// A locker implements a protection.
type locker interface {
	// acquire waits for the lock and records its calls in the history.
	acquire(context.Context) (*lease, error)
	close(context.Context) error
}

func openLocker(ctx context.Context, w *worker, peers []Peer) (locker, error) {
	switch w.Protection {
	case Sealed:
		return openPiton(ctx, w)
	case None, Compare:
		return openBaseline(ctx, w)
	}
	for _, p := range peers {
		if p.Name == w.Protection {
			lock, err := p.Open(w.Coordinator, w.Lock, w.TTL)
			return &unguardedLocker{w: w, lock: lock, compare: p.Compare}, err
		}
	}
	return nil, fmt.Errorf("unknown protection %q", w.Protection)
}

// An unguardedLocker uses a baseline or third-party lock and writes without Piton's guard.
type unguardedLocker struct {
	w       *worker
	lock    func(context.Context) (*Grant, error)
	compare bool
	conn    io.Closer // may be nil
}

func openBaseline(ctx context.Context, w *worker) (locker, error) {
	server, err := baseline.Open(ctx, w.Coordinator, w.Prefix)
	if err != nil {
		return nil, err
	}
	lock, compare := server.Lock(w.Lock), w.Protection == Compare
	acquire := func(ctx context.Context) (*Grant, error) {
		l, err := baseline.Acquire(ctx, lock, w.TTL)
		if err != nil {
			return nil, err
		}
		g := &Grant{Held: func(context.Context) bool { return l.Held() }, Release: l.Release}
		if compare {
			if g.Token, err = lock.NextToken(ctx); err != nil {
				return nil, errors.Join(err, l.Release(ctx))
			}
		}
		return g, nil
	}
	return &unguardedLocker{w: w, lock: acquire, compare: compare, conn: server}, nil
}

func (l *unguardedLocker) acquire(ctx context.Context) (*lease, error) {
	call := l.w.recordRequest(history.Coordinator, history.Event{Kind: history.Acquire})
	g, err := l.lock(ctx)
	if err != nil {
		l.w.recordResponse(call, err)
		return nil, err
	}
	call.Holder, call.Token = rand.Text(), g.Token
	l.w.recordResponse(call, nil)
	return &lease{Grant: *g, holder: call.Holder, compare: l.compare, tx: l.w.store.UnguardedTx}, nil
}

func (l *unguardedLocker) close(context.Context) error {
	if l.conn == nil {
		return nil
	}
	return l.conn.Close()
}
