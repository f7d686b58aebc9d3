package redislock

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton"
)

// inboxLinger is how long an unused subscription stays open for the next waiter.
const inboxLinger = time.Second

// Turns implements [piton.Queuer]. It returns once the server has confirmed the subscription. It
// fails with the server's error if the user may not subscribe, with the cause of ctx if that ends
// first, and with [piton.ErrClosed] after Close.
//
// A Coordinator's waiters share one Pub/Sub connection, or one per lock on a Cluster. It is closed
// a second after the last waiter stops. After a reconnect, every waiter is told to retry.
func (c *Coordinator) Turns(ctx context.Context, lock, holder string) (<-chan time.Duration, func(), error) {
	if err := piton.ValidateLock(lock); err != nil {
		return nil, nil, err
	}
	channel := "piton:to:" + c.inboxes.id
	if c.isCluster {
		channel = key(lock, "to:") + c.inboxes.id
	}
	retries, stop, err := c.inboxes.join(ctx, channel, holder)
	if err != nil {
		return nil, nil, fmt.Errorf("redislock: wait for %q: %w", lock, err)
	}
	return retries, stop, nil
}

// inboxes manages the Pub/Sub subscriptions on which a Coordinator's waiters are notified.
type inboxes struct {
	id      string // 16 characters; queue.lua depends on the length
	client  client
	ctx     context.Context // canceled by close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex
	open map[string]*inbox // by channel
}

// inbox is one subscription and the waiters that share it.
type inbox struct {
	channel string
	ctx     context.Context // ends with the inbox
	cancel  context.CancelFunc
	ready   chan struct{} // closed when the first subscription succeeds or fails
	err     error         // why it failed; valid once ready is closed

	// Guarded by inboxes.mu.
	confirmed  bool
	waiters    map[string]chan time.Duration // by holder
	departures int                           // number of waiters that have left; identifies the latest linger timer
}

func newInboxes(c client) *inboxes {
	var id [8]byte
	rand.Read(id[:])
	b := &inboxes{id: hex.EncodeToString(id[:]), client: c, open: map[string]*inbox{}}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

func (b *inboxes) close() error {
	b.mu.Lock()
	b.cancel() // under mu, so that join cannot open an inbox afterward
	b.mu.Unlock()
	b.running.Wait()
	return nil
}

// join registers holder on channel and waits until the subscription is confirmed.
func (b *inboxes) join(ctx context.Context, channel, holder string) (<-chan time.Duration, func(), error) {
	b.mu.Lock()
	if b.ctx.Err() != nil {
		b.mu.Unlock()
		return nil, nil, piton.ErrClosed
	}
	in := b.open[channel]
	if in == nil {
		in = &inbox{channel: channel, ready: make(chan struct{}), waiters: map[string]chan time.Duration{}}
		in.ctx, in.cancel = context.WithCancel(b.ctx)
		b.open[channel] = in
		b.running.Go(func() { b.serve(in) })
	}
	retries := make(chan time.Duration, 1)
	in.waiters[holder] = retries
	b.mu.Unlock()
	stop := sync.OnceFunc(func() { b.leave(in, holder, retries) })
	var err error
	select {
	case <-in.ready:
		err = in.err
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-b.ctx.Done():
		err = piton.ErrClosed
	}
	if err != nil {
		stop()
		return nil, nil, err
	}
	return retries, stop, nil
}

// leave unregisters holder and schedules the inbox for removal if it was the last waiter.
func (b *inboxes) leave(in *inbox, holder string, retries chan time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if in.waiters[holder] == retries {
		delete(in.waiters, holder)
	}
	in.departures++
	if len(in.waiters) > 0 {
		return
	}
	last := in.departures
	time.AfterFunc(inboxLinger, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(in.waiters) == 0 && in.departures == last {
			b.removeLocked(in)
		}
	})
}

// removeLocked cancels an inbox so that the next waiter opens a new one. b.mu must be held.
func (b *inboxes) removeLocked(in *inbox) {
	in.cancel()
	if b.open[in.channel] == in {
		delete(b.open, in.channel)
	}
}

// serve keeps an inbox subscribed until it is canceled or its first subscription fails.
func (b *inboxes) serve(in *inbox) {
	err := keepSubscribed(in.ctx, b.client, in.channel,
		func() { b.confirmed(in) },
		func(payload string) { b.deliver(in, payload) })
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeLocked(in)
	if !in.confirmed {
		in.err = cmp.Or(err, piton.ErrClosed)
		close(in.ready)
	}
}

// confirmed unblocks join on the first confirmation. A later one follows a reconnect, during which
// messages may have been lost, so all waiters must retry.
func (b *inboxes) confirmed(in *inbox) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !in.confirmed {
		in.confirmed = true
		close(in.ready)
		return
	}
	for _, retries := range in.waiters {
		notify(retries, 0)
	}
}

// deliver forwards a message of the form "DELAY_MS HOLDER" to that holder.
func (b *inboxes) deliver(in *inbox, payload string) {
	after, holder, _ := strings.Cut(payload, " ")
	ms, err := strconv.ParseInt(after, 10, 64)
	if err != nil {
		return // not published by Piton
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if retries := in.waiters[holder]; retries != nil {
		notify(retries, time.Duration(ms)*time.Millisecond)
	}
}

// notify sends a retry delay, keeping an unread one if it is shorter. It cannot block, because
// senders hold inboxes.mu.
func notify(retries chan time.Duration, after time.Duration) {
	select {
	case earlier := <-retries:
		after = min(after, earlier)
	default:
	}
	retries <- after
}
