package redisguard

import (
	"context"
	"fmt"

	"github.com/pitonlock/piton"
)

// Outcome tells whether an operation was executed.
type Outcome int

// The results of [Guard.Outcome].
const (
	Undecided    Outcome = iota // it may still arrive, or the server no longer has its record
	Committed                   // it ran exactly once, possibly ending in a CommandError
	NotCommitted                // it did not run and never will
)

// String returns "undecided", "committed" or "not committed".
func (o Outcome) String() string {
	switch o {
	case Committed:
		return "committed"
	case NotCommitted:
		return "not committed"
	}
	return "undecided"
}

// Outcome reports whether the [Guard.DoOnce] or [Script.RunOnce] call with this fence and id was
// executed. It also works after the lease is lost. On error it returns Undecided.
//
// While f is still the high-water mark, an unrecorded operation is Undecided because it may be in
// flight; retry it with the same id. It becomes NotCommitted once a later holder has sealed.
func (g *Guard) Outcome(ctx context.Context, f piton.Fence, id string) (Outcome, error) {
	if err := g.validate(f); err != nil {
		return Undecided, err
	}
	if err := validateID(id); err != nil {
		return Undecided, err
	}
	state, err := g.readMark(ctx, fmt.Sprintf("outcome under %q with token %d", f.Lock, f.Token), f.Lock, operationField(f, id))
	switch {
	case err != nil:
		return Undecided, err
	case state.remembered:
		return Committed, nil
	case state.mark.Token < f.Token, state.mark == f: // the seal is missing, or f can still write
		return Undecided, nil
	case state.forgotten >= f.Token: // its record may have been evicted
		return Undecided, nil
	}
	return NotCommitted, nil
}

// operationField returns the field of the mark's hash that records an operation, or "" if id is "".
func operationField(f piton.Fence, id string) string {
	if id == "" {
		return ""
	}
	return "operation:" + formatToken(f.Token) + ":" + f.Holder + "\x00" + id
}

func validateID(id string) error {
	if id == "" || len(id) > MaxOperationBytes {
		return fmt.Errorf("redisguard: operation ID has %d bytes; want 1 to %d", len(id), MaxOperationBytes)
	}
	return nil
}
