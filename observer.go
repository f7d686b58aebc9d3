package piton

import (
	"context"
	"log/slog"
	"time"
)

// An EventKind identifies the type of an [Event].
type EventKind string

const (
	// EventWaiting occurs the first time an Acquire call finds the lock held. Err is a
	// [*HeldError].
	EventWaiting EventKind = "waiting"

	// EventAcquired occurs just before a lease is returned. Took includes waiting and sealing.
	EventAcquired EventKind = "acquired"

	// EventRenewed follows a successful renewal. Took is the round-trip time.
	EventRenewed EventKind = "renewed"

	// EventRenewalFailed follows a failed renewal that did not end the lease.
	EventRenewalFailed EventKind = "renewal failed"

	// EventRepaired occurs when a guard rejected a newly granted token and the Locker obtained a
	// higher one. It usually means that the coordinator lost its data. Token is the new token and
	// Err is the [*StaleError].
	EventRepaired EventKind = "repaired"

	// EventLost occurs after a lost lease's context has been canceled. Err is a [*LostError].
	EventLost EventKind = "lost"

	// EventReleased follows a release. Err is a [*LostError] if the coordinator reported a loss.
	EventReleased EventKind = "released"

	// EventReleaseFailed follows a failed release. The lock expires within one TTL.
	EventReleaseFailed EventKind = "release failed"
)

// An Event describes a change in the state of a lease. See [WithObserver].
type Event struct {
	Kind   EventKind
	Lock   string
	Token  Token  // 0 if none has been granted
	Holder string // random ID of the acquisition
	Took   time.Duration
	Err    error
}

func newEvent(kind EventKind, f Fence, took time.Duration, err error) Event {
	return Event{Kind: kind, Lock: f.Lock, Token: f.Token, Holder: f.Holder, Took: took, Err: err}
}

func (c *config) emit(e Event) {
	if c.observer != nil {
		c.observer(e)
	}
	if c.logger == nil {
		return
	}
	level := slog.LevelDebug
	switch e.Kind {
	case EventRenewalFailed, EventRepaired, EventLost, EventReleaseFailed:
		level = slog.LevelWarn
	}
	attrs := []slog.Attr{slog.String("lock", e.Lock), slog.String("holder", e.Holder)}
	if e.Token > 0 {
		attrs = append(attrs, slog.Int64("token", int64(e.Token)))
	}
	if e.Took > 0 {
		attrs = append(attrs, slog.Duration("took", e.Took))
	}
	if e.Err != nil {
		attrs = append(attrs, slog.Any("err", e.Err))
	}
	c.logger.LogAttrs(context.Background(), level, "piton: "+string(e.Kind), attrs...)
}
