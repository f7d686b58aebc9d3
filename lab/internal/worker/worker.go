package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/internal/store"
)

// stepTimeout limits one step, in addition to two TTLs of waiting for the lock.
const stepTimeout = 5 * time.Second

// Main runs a worker and exits if [Start] started this process. Otherwise it returns at once.
func Main(peers []Peer) {
	if os.Getenv(envVar) == "" {
		return
	}
	if err := serve(os.Stdin, os.Stdout, peers); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

type worker struct {
	Config
	store  *store.Store
	locker locker
	random *rand.Rand
	calls  atomic.Int64 // source of call IDs

	lease  *lease          // nil between critical sections
	values []history.Value // result of the last Read

	mu  sync.Mutex // guards out
	out *json.Encoder
}

// serve runs steps until in is closed.
func serve(in io.Reader, out io.Writer, peers []Peer) error {
	w := &worker{out: json.NewEncoder(out)}
	input := json.NewDecoder(in)
	if err := input.Decode(&w.Config); err != nil {
		return fmt.Errorf("reading the worker configuration: %w", err)
	}
	err := w.connect(context.Background(), peers)
	w.reply(stepConnect, err)
	if err != nil {
		return err
	}

	// Keep reading during a step, so that the step is canceled if the lab dies.
	ctx, cancel := context.WithCancel(context.Background())
	steps := make(chan Step)
	go func() {
		defer close(steps)
		defer cancel()
		for step := Step(""); input.Decode(&step) == nil; {
			steps <- step
		}
	}()
	for step := range steps {
		w.reply(step, w.do(ctx, step))
	}
	return w.close()
}

func (w *worker) connect(ctx context.Context, peers []Peer) (err error) {
	w.random = rand.New(rand.NewPCG(w.Seed, uint64(w.Number)<<32|uint64(w.Incarnation)))
	if w.store, err = store.Open(ctx, w.Storage, w.Prefix); err != nil {
		return err
	}
	w.locker, err = openLocker(ctx, w, peers)
	return err
}

func (w *worker) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	return errors.Join(w.locker.close(ctx), w.store.Close())
}

func (w *worker) send(m message) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.out.Encode(m) // fails only if the lab died, which also closes the input
}

func (w *worker) reply(step Step, err error) {
	m := message{Step: step}
	if err != nil {
		m.Error = err.Error()
	}
	w.send(m)
}

// record adds e to the history, at the current time unless e.At is set, and returns it completed.
func (w *worker) record(e history.Event) history.Event {
	e.At = cmp.Or(e.At, w.Clock.Now())
	e.Process, e.Lock = Name(w.Number), w.Lock
	w.send(message{Event: &e})
	return e
}

// recordRequest records e as a new call to target. Call it before sending the request.
func (w *worker) recordRequest(target string, e history.Event) history.Event {
	e.To, e.Call = target, fmt.Sprintf("%d.%d.%d", w.Number, w.Incarnation, w.calls.Add(1))
	return w.record(e)
}

// recordResponse records the result of request. An error counts as a rejection if it matches one
// of rejections, and as an unknown outcome otherwise. It reports whether err was a rejection.
func (w *worker) recordResponse(request history.Event, err error, rejections ...error) bool {
	e := history.Event{Kind: history.Done, Call: request.Call, Holder: request.Holder, Token: request.Token}
	switch {
	case slices.ContainsFunc(rejections, func(r error) bool { return errors.Is(err, r) }):
		e.Kind, e.Text = history.Rejected, err.Error()
	case err != nil:
		e.Kind, e.Text = history.Unknown, err.Error()
	case request.Kind == history.Acquire:
		e.Kind = history.Grant
	case request.Kind == history.Read:
		e.Values = w.values
	}
	w.record(e)
	return e.Kind == history.Rejected
}
