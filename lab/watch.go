//go:build linux

package lab

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/redact"
)

const (
	// away is how long a server may refuse connections: as long as a restart takes.
	away = 5 * time.Second
	// silent is how long it may take for an answer.
	silent = 15 * time.Second
)

// goneError is a server that was there when the work began, and does not answer any more.
type goneError struct{ error }

// watch ends the work when a server of the user's has gone: all would only wait for it.
func (l *laboratory) watch(ctx context.Context, end context.CancelCauseFunc) {
	answered := time.Now()
	for sleepUntil(ctx, time.Now().Add(time.Second)) == nil {
		asked := time.Now()
		err := l.ping(ctx)
		if err == nil {
			answered = asked
		} else if time.Since(answered) > away && ctx.Err() == nil {
			end(l.gone(ctx, err))
			return
		}
	}
}

// gone names the server that has failed a ping.
func (l *laboratory) gone(ctx context.Context, pinged error) error {
	return goneError{cmp.Or(reach(ctx, l.Coordinator, l.Storage), pinged)}
}

// ping asks both servers, unless they are the laboratory's own, which breaks them.
func (l *laboratory) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, silent)
	defer cancel()
	if !l.Forsaken.Storage {
		if err := l.store.db.PingContext(ctx); err != nil {
			return err
		}
	}
	if i, ok := l.piton.Coordinator.(piton.Inspector); ok && !l.Forsaken.Coordinator {
		_, _, err := i.Get(ctx, l.prefix)
		return err
	}
	return nil
}

// reach finds out whether the servers at these URLs are there.
func reach(ctx context.Context, coordinator, storage string) error {
	l := newLaboratory(Config{Coordinator: coordinator, Storage: storage})
	defer l.nursery.close()
	return redact.Error(errors.Join(l.open(ctx), l.close()), coordinator, storage)
}
