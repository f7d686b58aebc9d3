package sim

import (
	"context"

	"github.com/pitonlock/piton"
)

// A storage holds one counter and one high-water mark per lock.
type storage struct {
	marks  map[string]piton.Fence
	values map[string]int

	// Used only to check the guarantees.
	newest map[string]piton.Token // highest token ever sealed
	acked  map[string]int         // number of acknowledged writes
}

func newStorage() *storage {
	return &storage{
		marks:  map[string]piton.Fence{},
		values: map[string]int{},
		newest: map[string]piton.Token{},
		acked:  map[string]int{},
	}
}

// sameFence compares the holder too, because a token can be issued twice after a data loss.
func sameFence(mark, f piton.Fence) bool { return mark == f }

func (s *storage) seal(f piton.Fence) error {
	mark := s.marks[f.Lock]
	if f.Token > mark.Token || sameFence(mark, f) {
		s.marks[f.Lock] = f
		return nil
	}
	return &piton.StaleError{Fence: f, Mark: mark}
}

func (s *storage) admit(f piton.Fence) error {
	switch mark := s.marks[f.Lock]; {
	case sameFence(mark, f):
		return nil
	case mark.Token < f.Token:
		return piton.ErrNotSealed
	default:
		return &piton.StaleError{Fence: f, Mark: mark}
	}
}

// A guard is a process's connection to a storage. It implements piton.Guard.
type guard struct {
	*process
	*storage
}

func (g guard) Seal(ctx context.Context, f piton.Fence) error {
	_, err := roundTrip(ctx, g.process, seal, f.Lock, func() (int, error) {
		err := g.seal(f)
		g.w.record(g.process, "seals", f, 0, err)
		if err == nil {
			g.newest[f.Lock] = max(g.newest[f.Lock], f.Token)
		}
		return 0, err
	})
	return err
}

// read returns the lock's counter without checking the fence.
func (g guard) read(ctx context.Context, f piton.Fence) (int, error) {
	return roundTrip(ctx, g.process, transaction, f.Lock, func() (int, error) {
		g.w.record(g.process, "reads", f, g.values[f.Lock], nil)
		return g.values[f.Lock], nil
	})
}

// write atomically checks the fence and sets the counter to old+1.
func (g guard) write(ctx context.Context, f piton.Fence, old int) error {
	w := g.w
	_, err := roundTrip(ctx, g.process, transaction, f.Lock, func() (int, error) {
		err := g.admit(f)
		w.record(g.process, "writes", f, old+1, err)
		if err != nil {
			return 0, err
		}
		if newest := g.newest[f.Lock]; f.Token < newest {
			w.violated("StorageDecides", f.Lock, "a write under token %d is accepted after %d was sealed", f.Token, newest)
		}
		if now := g.values[f.Lock]; now != old {
			w.violated("NoReadHole", f.Lock, "the holder of token %d has read %d, and writes %d over %d", f.Token, old, old+1, now)
		}
		g.values[f.Lock] = old + 1
		return 0, nil
	})
	return err
}
