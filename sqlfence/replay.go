package sqlfence

import (
	"fmt"
	"time"

	"github.com/pitonlock/piton"
)

// replay checks ledger entries in order. Each entry includes the mark it saw, which must be the mark
// that the lock's previous entry left. So a replay can start anywhere and detects missing entries.
type replay struct {
	period                    time.Duration // ignore older findings; 0 means no limit
	span                      time.Duration // age of the first entry
	locks                     map[string]*lockState
	seals, writes             int
	tokens, overlap, unfenced Claim
}

// lockState is the replayed state of one lock.
type lockState struct {
	mark   piton.Fence // kept after deletion, because a later mark must still be higher
	absent bool        // the mark was deleted or not yet created
	last   Entry       // the entry that produced this state
	hasRow bool        // the lock currently has a row in piton_marks
}

func newReplay(period time.Duration) *replay {
	return &replay{
		period:   period,
		locks:    map[string]*lockState{},
		tokens:   Claim{Name: "TokensGrow", Text: "high-water marks only increased", Verdict: Holds},
		overlap:  Claim{Name: "NoOverlap", Text: "no write used a stale fence", Verdict: Holds},
		unfenced: Claim{Name: "NoUnfencedWrite", Text: "every write had a fence", Verdict: Holds},
	}
}

// addEntry replays the next entry and reports whether the replay starts, or restarts, with it.
func (r *replay) addEntry(e Entry) (first bool) {
	// An entry without a lock is the start marker. Anything before it was committed late by a
	// transaction that overlapped StopLedger.
	if e.Fence.Lock == "" {
		*r = *newReplay(r.period)
	}
	if r.span == 0 {
		r.span, first = max(e.Ago, 1), true
	}
	if e.Fence.Lock != "" {
		r.checkEntry(e)
	}
	return first
}

// checkEntry checks e and updates its lock's state. An entry with a table is a write. Any other
// changes the high-water mark from e.Mark to e.Fence, where token 0 means that there is none.
func (r *replay) checkEntry(e Entry) {
	state := r.locks[e.Fence.Lock]
	if state == nil {
		state = &lockState{mark: e.Mark, absent: e.Mark.Token == 0, last: e}
		r.locks[e.Fence.Lock] = state
	}
	if e.Table != "" {
		r.checkWrite(state, e)
		return
	}
	r.checkMark(state, e.Mark, e)
	switch {
	case e.Fence.Token == 0:
		state.absent, state.last = true, e
		return
	case isStale(e.Fence, state.mark):
		r.tokens.addViolation(r.period, describeChange(state.mark, e.Fence), state.last, e)
	default:
		r.seals++
	}
	state.mark, state.absent, state.last = e.Fence, false, e
}

// checkWrite checks that a transaction wrote under the newest mark.
func (r *replay) checkWrite(state *lockState, e Entry) {
	r.writes++
	newest := state.mark
	if e.Mark.Token > newest.Token {
		newest = e.Mark
	}
	if isStale(e.Fence, newest) || e.Fence.Token > e.Mark.Token {
		what := fmt.Sprintf("%s was written under token %d of %q while the mark was %s",
			e.Table, e.Fence.Token, e.Fence.Lock, describeToken(newest, e.Fence))
		r.overlap.addViolation(r.period, what, state.last, e)
		return
	}
	r.checkMark(state, e.Mark, e)
}

// checkMark compares an observed mark with the replayed state. An unrecorded decrease is a
// violation. An unrecorded increase may be a legitimate seal, so its verdict is unknown.
func (r *replay) checkMark(state *lockState, mark piton.Fence, e Entry) {
	switch {
	case mark == state.mark, mark.Token == 0 && state.absent:
		return
	case mark.Token == 0:
		what := fmt.Sprintf("the mark of %q with token %d was deleted without a ledger entry", state.mark.Lock, state.mark.Token)
		r.tokens.addViolation(r.period, what, state.last, e)
		state.absent = true
		return
	case isStale(mark, state.mark):
		r.tokens.addViolation(r.period, describeChange(state.mark, mark)+" without a ledger entry", state.last, e)
	default:
		r.tokens.addGap(r.period, describeChange(state.mark, mark)+" without a ledger entry", state.last, e)
	}
	state.mark, state.absent = mark, false
}

// addCurrentMark checks a row of piton_marks. Call it after the last entry.
func (r *replay) addCurrentMark(mark piton.Fence) {
	if state := r.locks[mark.Lock]; state != nil {
		state.hasRow = true
		r.checkMark(state, mark, Entry{})
	}
}

// checkDeletedMarks checks the locks that were not passed to addCurrentMark.
func (r *replay) checkDeletedMarks() {
	for lock, state := range r.locks {
		if !state.hasRow {
			r.checkMark(state, piton.Fence{Lock: lock}, Entry{})
		}
	}
}

// isStale reports whether f has a lower token than mark, or the same token and another holder.
func isStale(f, mark piton.Fence) bool {
	return f.Token < mark.Token || f.Token == mark.Token && f.Holder != mark.Holder
}

func describeChange(from, to piton.Fence) string {
	return fmt.Sprintf("the mark of %q went from token %d to %s", to.Lock, from.Token, describeToken(to, from))
}

// describeToken describes mark in a way that distinguishes it from f.
func describeToken(mark, f piton.Fence) string {
	if mark.Token == f.Token {
		return "that of another holder"
	}
	return fmt.Sprint(mark.Token)
}

func (r *replay) addUnfencedWrite(w Record) {
	what := fmt.Sprintf("%s of %s needed the lock %q, %s ago, by %s",
		w.Kind, w.Table, w.Lock, w.Ago.Round(time.Millisecond), w.Who)
	r.unfenced.addViolation(r.period, what, Entry{Ago: w.Ago})
}
