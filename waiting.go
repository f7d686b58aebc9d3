package piton

import (
	"context"
	"time"

	"github.com/pitonlock/piton/internal/clock"
)

const (
	minPollInterval = 10 * time.Millisecond
	maxPollInterval = 200 * time.Millisecond

	// assumedRemaining is used when the coordinator does not report when a grant expires.
	assumedRemaining = time.Second

	// maxNotificationWait limits how long a subscriber goes without retrying. Its connection may
	// have died silently, or the waiter ahead of it may be frozen.
	maxNotificationWait = 5 * time.Second

	resubscribeInterval = 5 * time.Second
)

// waitState tracks how an acquisition learns that a lock may be free. It starts by polling and
// switches to notifications once the coordinator confirms a subscription.
type waitState struct {
	subscription // zero while polling
	pollInterval time.Duration

	pending       <-chan result[subscription] // the subscribe request in flight, or nil
	cancelPending context.CancelFunc
	resubscribeAt time.Time // earliest time for another subscribe request
}

// A subscription holds the results of either Queuer.Turns or Waiter.Watch.
type subscription struct {
	queuer     Queuer               // nil for Watch
	retryAfter <-chan time.Duration // from Turns
	hints      <-chan struct{}      // from Watch
	stop       func()
}

func (w *waitState) isSubscribed() bool { return w.stop != nil }

// subscribe requests notifications in the background, if the coordinator supports them.
func (a *acquisition) subscribe(ctx context.Context, holder string) {
	w := &a.waiting
	if w.isSubscribed() || w.pending != nil || time.Now().Before(w.resubscribeAt) {
		return
	}
	queuer, _ := a.coord.(Queuer)
	waiter, _ := a.coord.(Waiter)
	if queuer == nil && waiter == nil {
		return
	}
	pending := make(chan result[subscription], 1)
	ctx, cancel := context.WithTimeout(ctx, a.requestTimeout())
	w.pending, w.cancelPending = pending, cancel
	w.resubscribeAt = time.Now().Add(resubscribeInterval)
	go func() {
		defer cancel()
		s := subscription{queuer: queuer}
		var err error
		if queuer != nil {
			s.retryAfter, s.stop, err = queuer.Turns(ctx, a.lock, holder)
		} else {
			s.hints, s.stop, err = waiter.Watch(ctx, a.lock)
		}
		pending <- result[subscription]{s, err}
	}()
}

// unsubscribe ends the subscription, including one that has not been confirmed yet.
func (a *acquisition) unsubscribe() {
	w := a.waiting
	a.waiting = waitState{}
	if w.isSubscribed() {
		w.stop()
	}
	if pending := w.pending; pending != nil {
		w.cancelPending()
		go func() {
			if r := <-pending; r.err == nil {
				r.value.stop()
			}
		}()
	}
}

// nextDelay returns how long to wait if no notification arrives, given the time remaining on the
// current holder's grant.
func (w *waitState) nextDelay(remaining time.Duration) time.Duration {
	if remaining <= 0 {
		remaining = assumedRemaining
	}
	delay := min(max(remaining, minPollInterval), maxNotificationWait)
	if !w.isSubscribed() {
		w.pollInterval = max(w.pollInterval, minPollInterval)
		delay = min(delay, clock.Around(w.pollInterval))
		w.pollInterval = min(maxPollInterval, w.pollInterval*3/2)
	}
	return delay
}

// waitForRelease blocks until the lock may be free. It fails only if the acquisition is canceled.
func (a *acquisition) waitForRelease(ctx context.Context, remaining time.Duration) error {
	w := &a.waiting
	localRelease := a.ticket.wake
	if w.queuer != nil {
		localRelease = nil // the coordinator notifies the next waiter, which may not be this one
	}
	delay := w.nextDelay(remaining)
	deadline := time.Now().Add(delay)
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for {
		select {
		case r := <-w.pending:
			w.pending = nil
			if r.err == nil {
				w.subscription = r.value
				return nil // the lock may have been released before the subscription began
			}
		case <-w.hints:
			return nil
		case d := <-w.retryAfter:
			if d <= 0 {
				return nil
			}
			timer.Reset(min(d, time.Until(deadline)))
		case <-localRelease:
			return nil
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return a.canceledError(ctx)
		case <-a.closing.Done():
			return a.canceledError(ctx)
		}
	}
}
