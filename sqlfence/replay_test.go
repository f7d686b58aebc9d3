package sqlfence

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/pitonlock/piton"
)

// history returns a random valid ledger and the final marks.
func history(random *rand.Rand) (entries []Entry, marks map[string]piton.Fence) {
	marks = map[string]piton.Fence{}
	highest := map[string]piton.Token{}
	for i := range 40 {
		lock := strconv.Itoa(random.IntN(3))
		mark, exists := marks[lock]
		e := Entry{Number: int64(2 * i), Ago: 1, Mark: piton.Fence{Lock: lock}}
		if exists {
			e.Mark = mark
		}
		switch kind := random.IntN(10); {
		case exists && kind < 6:
			e.Table, e.Fence = "t", mark
		case exists && kind == 6:
			e.Fence = piton.Fence{Lock: lock}
			delete(marks, lock)
		default:
			highest[lock] += 1 + piton.Token(random.IntN(3))
			e.Fence = piton.Fence{Lock: lock, Token: highest[lock], Holder: strconv.Itoa(i)}
			marks[lock] = e.Fence
		}
		entries = append(entries, e)
	}
	return entries, marks
}

func replayAll(entries []Entry, marks map[string]piton.Fence) (tokens, overlap Verdict) {
	r := newReplay(0)
	for _, e := range entries {
		r.addEntry(e)
	}
	for _, m := range marks {
		r.addCurrentMark(m)
	}
	r.checkDeletedMarks()
	return r.tokens.Verdict, r.overlap.Verdict
}

// Every suffix of a valid ledger holds. A removed seal, a late write or a lowered mark is detected.
func TestReplayRandomHistories(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		entries, marks := history(random)
		for first := range entries {
			if tokens, overlap := replayAll(entries[first:], marks); tokens != Holds || overlap != Holds {
				t.Fatalf("seed %d from entry %d: %s, %s", seed, first, tokens, overlap)
			}
		}
		known := map[string]bool{}
		for i, e := range entries {
			lock := e.Fence.Lock
			seal := e.Table == "" && e.Fence.Token > 0
			if seal && known[lock] {
				if tokens, overlap := replayAll(slices.Delete(slices.Clone(entries), i, i+1), marks); tokens == Holds && overlap == Holds {
					t.Errorf("seed %d without the seal %d: holds", seed, i)
				}
			}
			known[lock] = true
			next := slices.IndexFunc(entries[i+1:], func(n Entry) bool { return n.Fence.Lock == lock })
			if next < 0 || e.Table == "" {
				continue
			}
			if n := entries[i+1+next]; n.Table == "" && n.Fence.Token > 0 {
				late := slices.Clone(entries)
				late[i], late[i+1+next] = n, e
				if _, overlap := replayAll(late, marks); overlap != Violated {
					t.Errorf("seed %d, the write %d comes after the seal that follows: %s", seed, i, overlap)
				}
			}
		}
		for lock, m := range marks {
			back := map[string]piton.Fence{lock: {Lock: lock, Token: m.Token - 1, Holder: m.Holder}}
			if tokens, _ := replayAll(entries, back); m.Token > 1 && tokens != Violated {
				t.Errorf("seed %d, the mark of %s is set back: %s", seed, lock, tokens)
			}
		}
	}
}
