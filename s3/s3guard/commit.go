package s3guard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pitonlock/piton"
)

// CommitError reports that [Guard.Tx] could not determine whether it committed. It wraps
// [piton.ErrUnknown] and the client's error. Pass it to [Guard.Outcome] to check again.
type CommitError struct {
	Fence piton.Fence
	Err   error // from the S3 client

	id   string
	base version // the manifest that the commit tried to replace
}

func (e *CommitError) Error() string {
	return fmt.Sprintf("s3guard: outcome of commit under lock %q with token %d is unknown; call Outcome before retrying: %v",
		e.Fence.Lock, e.Fence.Token, e.Err)
}

// Unwrap returns [piton.ErrUnknown] and the client's error.
func (e *CommitError) Unwrap() []error { return []error{piton.ErrUnknown, e.Err} }

// commit adds t's writes to the manifest. If another transaction commits first without
// changing what t has read, commit tries again on top of it.
func (t *Tx) commit(ctx context.Context) error {
	if len(t.writes) == 0 {
		return nil
	}
	limit := t.guard.CommitTimeout
	if limit <= 0 {
		limit = 10 * time.Second
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	requestTimeout := limit / 3 // leaves time to retry a request that hangs
	base := t.base
	if time.Since(t.began) >= freshFor {
		current, err := t.reload(ctx, requestTimeout)
		if err != nil { // nothing was sent
			return t.guard.explain(ctx, t.commitAction(), err)
		}
		if err := t.checkRebase(current); err != nil {
			return err
		}
		base = current
	}
	for {
		current, committed, err := t.commitOn(ctx, base, requestTimeout)
		if committed || err != nil {
			return err
		}
		if err := t.checkRebase(current); err != nil {
			return err
		}
		base = current
	}
}

func (t *Tx) commitAction() string {
	return fmt.Sprintf("commit under %q with token %d", t.fence.Lock, t.fence.Token)
}

// commitOn retries the commit on one base version until it succeeds or another writer replaces
// that version, which it then returns. Retrying is safe because the PUT's condition can hold
// only once.
func (t *Tx) commitOn(ctx context.Context, base version, requestTimeout time.Duration) (current version, committed bool, err error) {
	mayHaveApplied := false
	var delay backoff
	for {
		result, err := t.send(ctx, base, requestTimeout)
		switch result {
		case putOK:
			return base, true, nil
		case putRejected:
			if mayHaveApplied {
				return base, false, t.unknown(base, err)
			}
			return base, false, t.guard.explain(ctx, t.commitAction(), err)
		case putUnknown:
			mayHaveApplied = true
		}
		if result != putConflict && delay.wait(ctx) != nil {
			return base, false, t.unknown(base, err)
		}
		current, loadErr := t.reload(ctx, requestTimeout)
		if loadErr != nil {
			return base, false, t.unknown(base, errors.Join(err, loadErr))
		}
		switch state := outcome(current, base, t.id); {
		case state == Committed:
			return current, true, nil
		case state == RolledBack:
			return current, false, nil
		case current.etag != base.etag:
			return base, false, t.unknown(base, fmt.Errorf("the manifest's commit history is too short: %w", err))
		case result == putConflict && delay.wait(ctx) != nil: // our read lagged behind the write
			return base, false, t.unknown(base, err)
		}
	}
}

// freshFor is the age after which a transaction reloads the manifest before committing.
// A failed PUT is ambiguous if more than keptCommits commits have happened since its base.
var freshFor = time.Second

// checkRebase returns nil if t may commit on top of current.
func (t *Tx) checkRebase(current version) error {
	if err := admit(current, t.fence); err != nil {
		return err
	}
	if t.conflictsWith(current.manifest) {
		return errConflict
	}
	return nil
}

// send tries to commit once.
func (t *Tx) send(ctx context.Context, base version, requestTimeout time.Duration) (putResult, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return t.guard.replace(ctx, base, base.with(t.id, t.writes))
}

// reload reads the manifest, retrying until ctx is done.
func (t *Tx) reload(ctx context.Context, requestTimeout time.Duration) (version, error) {
	var delay backoff
	for {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		v, err := t.guard.load(attempt, t.fence.Lock)
		cancel()
		if err == nil || delay.wait(ctx) != nil {
			return v, err
		}
	}
}

func (t *Tx) unknown(base version, err error) error {
	return &CommitError{Fence: t.fence, Err: err, id: t.id, base: base}
}

// conflictsWith reports whether m changes anything that t has read, or records a collection
// that may have deleted t's uploads.
func (t *Tx) conflictsWith(m manifest) bool {
	if m.Collected != t.base.Collected && len(t.uploaded) > 0 {
		return true
	}
	if t.readAll && !maps.Equal(m.Objects, t.base.Objects) {
		return true
	}
	for name := range t.read {
		if m.Objects[name] != t.base.Objects[name] {
			return true
		}
	}
	return false
}

// Outcome says whether a transaction committed.
type Outcome int

// Results of [Guard.Outcome].
const (
	Undecided  Outcome = iota // may still commit, or is too old to tell
	Committed                 // the transaction is committed
	RolledBack                // the transaction is not committed and never will be
)

// Outcome reports whether the transaction that failed with err, a [*CommitError], committed.
// It can tell for the lock's last 32 commits.
func (g *Guard) Outcome(ctx context.Context, err error) (Outcome, error) {
	var commitErr *CommitError
	if !errors.As(err, &commitErr) {
		return Undecided, fmt.Errorf("s3guard: outcome: want the *CommitError that Tx returned, got: %w", err)
	}
	current, err := g.load(ctx, commitErr.Fence.Lock)
	if err != nil {
		return Undecided, g.explain(ctx, "outcome", err)
	}
	return outcome(current, commitErr.base, commitErr.id), nil
}

// outcome looks up the commit id, which tried to replace base, in the current manifest.
func outcome(current, base version, id string) Outcome {
	switch {
	case slices.Contains(current.Commits, id):
		return Committed
	case !current.exists(), current.etag == base.etag, current.Seq < base.Seq, current.Seq-base.Seq > keptCommits:
		return Undecided
	}
	return RolledBack
}
