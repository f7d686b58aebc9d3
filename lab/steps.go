//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/lab/internal/history"
)

// saw records e, which happened now unless it says otherwise.
func (w *worker) saw(e history.Event) {
	if e.At == 0 {
		e.At = w.Clock.Now()
	}
	e.Process, e.Lock = processName(w.Worker), w.Lock
	w.report(event{Step: reportSaw, Saw: &e})
}

func processName(worker int) string { return fmt.Sprintf("worker %d", worker) }

// answer records that to a call. More of it than its kind may be left out.
type answer func(kind history.Kind, more history.Event)

// ask records a call before it is sent.
func (w *worker) ask(e history.Event) (call string, _ answer) {
	e.Call = fmt.Sprintf("%d.%d.%d", w.Worker, w.Life, w.calls.Add(1))
	w.saw(e)
	return e.Call, func(kind history.Kind, more history.Event) {
		more.Kind, more.Call = kind, e.Call
		if more.Holder == "" {
			more.Holder, more.Token = e.Holder, e.Token
		}
		w.saw(more)
	}
}

// under is an event of the present lease.
func (w *worker) under(k history.Kind) history.Event {
	return history.Event{Kind: k, Holder: w.lease.holder(), Token: w.lease.token()}
}

func (w *worker) do(ctx context.Context, step string) event {
	ctx, cancel := context.WithTimeout(ctx, stepLimit+2*w.TTL)
	defer cancel()
	e := event{Step: step}
	var err error
	if w.lease == nil && step != stepAcquire {
		e.Error = "there is no lease"
		return e
	}
	switch step {
	case stepAcquire:
		err = w.acquire(ctx)
	case stepRead:
		err = w.look(ctx)
	case stepCheck:
		believes := w.under(history.Held)
		believes.At = w.Clock.Now()
		if e.Held = w.lease.held(); e.Held {
			w.saw(believes)
		}
	case stepWrite:
		e.Refused, err = w.write(ctx)
	case stepRelease:
		err = w.release(ctx)
	default:
		err = fmt.Errorf("unknown step %q", step)
	}
	if err != nil {
		e.Error = err.Error()
	}
	return e
}

func (w *worker) acquire(ctx context.Context) error {
	lease, err := w.keeper.acquire(ctx)
	if err != nil {
		return err
	}
	w.lease = lease
	w.saw(w.under(history.Lease))
	err = lease.tx(ctx, func(ctx context.Context, t tx) error {
		return w.store.lease(ctx, t.Tx, w.Lock, lease.holder(), lease.token())
	})
	if err != nil { // nobody will work under it
		return errors.Join(err, w.release(ctx))
	}
	return nil
}

func (w *worker) look(ctx context.Context) error {
	e := w.under(history.Read)
	e.To = history.Storage
	_, answer := w.ask(e)
	var err error
	if w.read, err = w.store.read(ctx, w.Lock); err != nil {
		answer(history.Unknown, history.Event{Text: err.Error()})
		return err
	}
	answer(history.Done, history.Event{Values: w.read})
	return nil
}

func (w *worker) write(ctx context.Context) (refused string, err error) {
	e := w.under(history.Write)
	e.To = history.Storage
	if e.Values, err = w.Workload.next(w.random, w.read, w.Amount, fmt.Sprintf("%d.%d", w.Worker, w.calls.Load())); err != nil {
		return "", err
	}
	call, answer := w.ask(e)
	o := op{w.Lock, call, e.Holder, e.Token, e.Values}
	err = w.lease.tx(ctx, func(ctx context.Context, t tx) error { return w.store.write(ctx, t.Tx, o, t.compare) })
	switch {
	case err == nil:
		answer(history.Done, history.Event{})
	case errors.Is(err, errRefused), errors.Is(err, piton.ErrStale), errors.Is(err, piton.ErrNotSealed):
		answer(history.Refused, history.Event{Text: err.Error()})
		return err.Error(), nil
	default:
		answer(history.Unknown, history.Event{Text: err.Error()})
	}
	return "", err
}

func (w *worker) release(ctx context.Context) error {
	w.saw(w.under(history.Ends))
	e := w.under(history.Release)
	e.To = history.Coordinator
	_, answer := w.ask(e)
	err := w.lease.release(ctx)
	w.lease = nil
	switch {
	case err == nil:
		answer(history.Done, history.Event{})
	case errors.Is(err, piton.ErrLost):
		answer(history.Refused, history.Event{Text: err.Error()})
		return nil
	default:
		answer(history.Unknown, history.Event{Text: err.Error()})
	}
	return err
}
