//go:build linux

package lab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton/lab/internal/history"
)

// stepLimit bounds one step of a worker beside the time that it may wait for
// the lock.
const stepLimit = 5 * time.Second

// Work is the main function of a worker process: it reads its orders and then
// steps from in until that ends, and reports on out. It does each step when it
// is told to and does not look whether the lease still stands: whatever stops it
// is the protection under trial, not a kind worker. Peers are protections beside
// [Protections] that it knows.
func Work(in io.Reader, out io.Writer, peers ...Peer) error {
	r := bufio.NewReader(in)
	line, err := r.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("reading the orders: %w", err)
	}
	w := &worker{peers: peers, out: json.NewEncoder(out)}
	if err := json.Unmarshal(line, &w.orders); err != nil {
		return fmt.Errorf("reading the orders: %w", err)
	}
	ctx := context.Background()
	if err := w.open(ctx); err != nil {
		w.report(event{Step: reportReady, Error: err.Error()})
		return err
	}
	w.report(event{Step: reportReady})
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return w.close(ctx)
		}
		w.report(w.do(ctx, line[:len(line)-1]))
	}
}

type worker struct {
	orders
	peers   []Peer
	store   *storage
	keeper  keeper
	closers []func() error
	random  *rand.Rand

	lease held            // nil without one
	read  []history.Value // under it
	calls atomic.Int64

	mu  sync.Mutex
	out *json.Encoder
}

func (w *worker) report(e event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.out.Encode(e) // a broken pipe: the laboratory is gone, and the next read says so
}

func (w *worker) open(ctx context.Context) error {
	store, closeStore, err := openStorage(ctx, w.Storage, w.Prefix)
	if err != nil {
		return err
	}
	w.store, w.closers = store, []func() error{closeStore}
	w.random = rand.New(rand.NewPCG(w.Seed, uint64(w.Worker)<<32|uint64(w.Life)))
	w.keeper, err = openKeeper(ctx, w)
	return err
}

func (w *worker) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	errs := []error{w.keeper.close(ctx)}
	for _, c := range w.closers {
		errs = append(errs, c())
	}
	return errors.Join(errs...)
}
