//go:build linux

package lab

import (
	"context"
	"crypto/rand"
	"database/sql"
	"time"

	"github.com/pitonlock/piton/lab/internal/history"
)

// Peer is a lock of somebody else, as a protection that a program of its own brings along
// for [Work]. The library stays in that program.
type Peer struct {
	Name Protection
	// Compare has the storage accept last_token <= token, as [Compare] does.
	Compare bool
	// Open connects to the coordinator at a URL. What it returns waits for the lock.
	Open func(url, lock string, ttl time.Duration) (func(context.Context) (*PeerLease, error), error)
}

// PeerLease is one acquisition of a [Peer].
type PeerLease struct {
	Token   int64                           // 0 where it has none
	Held    func(ctx context.Context) bool  // what the worker is told when it looks
	Release func(ctx context.Context) error // also ends renewal
}

type peerKeeper struct {
	*worker
	peer Peer
	lock func(context.Context) (*PeerLease, error)
}

type peerHeld struct {
	*PeerLease
	keeper *peerKeeper
	id     string
}

func (k *peerKeeper) close(context.Context) error { return nil }

func (k *peerKeeper) acquire(ctx context.Context) (held, error) {
	_, answer := k.ask(history.Event{Kind: history.Acquire, To: history.Coordinator})
	l, err := k.lock(ctx)
	if err != nil {
		answer(history.Unknown, history.Event{Text: err.Error()})
		return nil, err
	}
	h := peerHeld{l, k, rand.Text()}
	answer(history.Grant, history.Event{Holder: h.id, Token: l.Token})
	return h, nil
}

func (h peerHeld) holder() string { return h.id }
func (h peerHeld) token() int64   { return h.Token }

func (h peerHeld) held() bool {
	ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
	defer cancel()
	return h.Held(ctx)
}

func (h peerHeld) release(ctx context.Context) error { return h.Release(ctx) }

func (h peerHeld) tx(ctx context.Context, work func(context.Context, tx) error) error {
	return h.keeper.store.inTx(ctx, func(t *sql.Tx) error { return work(ctx, tx{t, h.keeper.peer.Compare}) })
}
