package history

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// A recorder builds a history with one event per millisecond.
type recorder struct{ h History }

func (p *recorder) add(e Event, k Kind) {
	e.At, e.Kind, e.Lock = time.Duration(len(p.h)+1)*time.Millisecond, k, "lock"
	p.h = append(p.h, e)
}

func (p *recorder) call(e Event, k Kind, to string, response Kind, values ...Value) {
	e.Call = fmt.Sprintf("%s %s %d", k, e.Holder, len(p.h))
	request := e
	request.To = to
	if k == Write {
		request.Values = values
	}
	p.add(request, k)
	if k == Write && response == Done {
		line := e
		line.Process, line.Seq, line.Values = Storage, int64(len(p.h)), values
		p.add(line, Commit)
	}
	if k == Read {
		e.Values = values
	}
	p.add(e, response)
}

func (p *recorder) begin(e Event) {
	p.call(e, Seal, Storage, Done)
	p.add(e, Lease)
	e.Process, e.Seq = Storage, int64(len(p.h))
	p.add(e, Lease)
}

func (p *recorder) end(e Event) {
	p.add(e, WorkEnds)
	p.call(e, Release, Coordinator, Done)
}

// healthy returns a history that exercises every guarantee and violates none: a is paused, b takes
// over, the coordinator loses its data, and c takes over.
func healthy() History {
	a := Event{Process: "worker 1", Holder: "a", Token: 10}
	b := Event{Process: "worker 2", Holder: "b", Token: 20}
	c := Event{Process: "worker 3", Holder: "c", Token: 5}
	p := &recorder{}
	p.call(a, Acquire, Coordinator, Grant)
	p.begin(a)
	p.call(a, Read, Storage, Done, Value{Key: "n", Is: "0"})
	p.call(a, Write, Storage, Done, Value{"n", "0", "1"})
	p.add(a, Held)
	p.add(a, Lost)
	p.call(b, Acquire, Coordinator, Grant)
	p.begin(b)
	p.call(b, Read, Storage, Done, Value{Key: "n", Is: "1"})
	p.call(a, Write, Storage, Rejected, Value{"m", "0", "1"})
	p.end(a)
	p.call(b, Write, Storage, Done, Value{"n", "1", "2"})
	p.end(b)
	p.add(Event{Process: Lab, To: Coordinator, Call: "flush", Text: "flush", LosesData: true}, FaultBegins)
	p.add(Event{Process: Lab, To: Coordinator, Call: "flush"}, FaultEnds)
	p.call(c, Acquire, Coordinator, Grant)
	p.call(c, Seal, Storage, Rejected)
	c.Token = 30
	p.call(c, Acquire, Coordinator, Grant)
	p.begin(c)
	p.call(c, Read, Storage, Done, Value{Key: "n", Is: "2"})
	p.call(c, Write, Storage, Done, Value{"n", "2", "3"})
	p.end(c)
	return p.h
}

// find returns holder's nth event of kind k, counting from 0.
func (h History) find(k Kind, holder string, n int) *Event {
	for i := range h {
		if h[i].Kind == k && h[i].Holder == holder {
			if n--; n < 0 {
				return &h[i]
			}
		}
	}
	panic(fmt.Sprintf("%s has no %s", holder, k))
}

// after moves e behind another event.
func (e *Event) after(other *Event) { e.At = other.At + time.Microsecond }

func TestHealthyHistory(t *testing.T) {
	for _, f := range Check(healthy()) {
		if f.Verdict != Holds || f.Seen == 0 || f.Reason != "" || f.Violations != nil {
			t.Errorf("got %+v", f)
		}
	}
}

// Each mutation violates exactly the expected guarantees.
func TestBrokenHistories(t *testing.T) {
	tests := []struct {
		name       string
		mutate     func(h History) History
		guarantees string
	}{
		{"an update is computed from a state that an earlier holder changed", func(h History) History {
			h.find(Write, "b", 0).Values = []Value{{"n", "0", "2"}}
			return h
		}, "NoLostUpdate NoReadHole"},
		{"an acknowledged write is not in the journal", func(h History) History {
			e := h.find(Commit, "c", 0)
			return slices.DeleteFunc(h, func(o Event) bool { return o.Seq == e.Seq })
		}, "NoLostUpdate"},
		{"a late write is accepted", func(h History) History {
			call := h.find(Write, "a", 1)
			h.find(Rejected, "a", 0).Kind = Done
			return append(h, Event{Process: Storage, Kind: Commit, Lock: "lock", Holder: "a", Token: 10, Call: call.Call, Seq: 1000, Values: call.Values})
		}, "StorageDecides"},
		{"a late write is accepted before anything of the next holder is in the journal", func(h History) History {
			call := h.find(Write, "a", 1)
			h.find(Rejected, "a", 0).Kind = Done
			return append(h, Event{Process: Storage, Kind: Commit, Lock: "lock", Holder: "a", Token: 10, Call: call.Call, Seq: 12, Values: call.Values})
		}, "StorageDecides"},
		{"an accepted write is reported as rejected", func(h History) History {
			h.find(Done, "c", 2).Kind = Rejected
			return h
		}, "UnknownIsNotNo"},
		{"two holders share a token", func(h History) History {
			for i := range h {
				if h[i].Holder == "b" {
					h[i].Token = 10
				}
			}
			return h
		}, "OneHolderPerToken TokenGrows"},
		{"a lease is used before it is sealed", func(h History) History {
			h.find(Done, "b", 0).after(h.find(Lease, "b", 0))
			return h
		}, "SealedBeforeUse"},
		{"a lease is used whose seal was refused", func(h History) History {
			h.find(Done, "b", 0).Kind = Rejected
			return h
		}, "SealedBeforeUse"},
		{"a token is less than the one before", func(h History) History {
			h.find(Grant, "b", 0).Token = 9
			return h
		}, "TokenGrows"},
		{"a token is less than the one before, and the coordinator had forgotten older ones", func(h History) History {
			h.find(Grant, "c", 1).Token = 4
			return h
		}, "TokenGrows"},
		{"a late write is accepted from the older holder, who has the greater token", func(h History) History {
			for i := range h {
				if h[i].Holder == "b" {
					h[i].Token = 5
				}
			}
			call := h.find(Write, "a", 1)
			h.find(Rejected, "a", 0).Kind = Done
			return append(h, Event{Process: Storage, Kind: Commit, Lock: "lock", Holder: "a", Token: 10, Call: call.Call, Seq: 21, Values: call.Values})
		}, "StorageDecides TokenGrows"},
		{"a coordinator that forgot is not repaired", func(h History) History {
			for i := range h {
				if h[i].Holder == "c" {
					h[i].Token = min(h[i].Token, 15)
				}
			}
			return h
		}, "TokenHeals"},
		{"a frozen holder still believes in its lease", func(h History) History {
			h.find(Held, "a", 0).after(h.find(Grant, "b", 0))
			h.find(Lost, "a", 0).after(h.find(Lease, "b", 0))
			return h
		}, "LostBeforeExpired"},
		{"a lost lease is believed in again", func(h History) History {
			h.find(Held, "a", 0).after(h.find(Lost, "a", 0))
			return h
		}, "LostIsFinal"},
		{"a lease is released before its work returns", func(h History) History {
			h.find(WorkEnds, "b", 0).after(h.find(Release, "b", 0))
			return h
		}, "ReleaseAfterWork"},
	}
	shown := map[string]bool{}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var broken []string
			for _, f := range Check(tt.mutate(healthy())) {
				if f.Verdict == Violated {
					broken = append(broken, f.Guarantee)
					shown[f.Guarantee] = true
					expectMinimalExcerpt(t, f)
				}
			}
			slices.Sort(broken)
			if got := strings.Join(broken, " "); got != tt.guarantees {
				t.Errorf("violated: %s; want %s", got, tt.guarantees)
			}
		})
	}
	for _, guarantee := range Guarantees {
		if !shown[guarantee.Name] {
			t.Errorf("no history breaks %s", guarantee.Name)
		}
	}
}

// expectMinimalExcerpt checks that the excerpt shows the violation and needs all of its events.
func expectMinimalExcerpt(t *testing.T, f Finding) {
	t.Helper()
	if len(f.Violations) != 1 {
		t.Errorf("%s is violated %d times; want once: %+v", f.Guarantee, len(f.Violations), f.Violations)
	}
	excerpt := f.Violations[0].Excerpt
	t.Logf("%s: %s", f.Guarantee, f.Violations[0].Description)
	for _, e := range excerpt {
		t.Logf("    %+v", e)
	}
	if again := verdict(t, Check(excerpt), f.Guarantee); again.Verdict != Violated {
		t.Errorf("the excerpt of %s alone shows %+v", f.Guarantee, again)
	}
	for i, e := range excerpt {
		if less := verdict(t, Check(slices.Delete(slices.Clone(excerpt), i, i+1)), f.Guarantee); less.Verdict == Violated {
			t.Errorf("the excerpt of %s needs no %s of %s", f.Guarantee, e.Kind, e.Process)
		}
	}
}

// Data loss excuses a violation only if it happened in the relevant interval.
func TestDataLossExcusesViolations(t *testing.T) {
	tests := []struct {
		name, guarantee, to string
		mutate              func(h History) (from, until *Event) // what the fault has to lie between
	}{
		{"the lease of a frozen holder is forgotten", "LostBeforeExpired", Coordinator, func(h History) (*Event, *Event) {
			h.find(Held, "a", 0).after(h.find(Grant, "b", 0))
			h.find(Lost, "a", 0).after(h.find(Lease, "b", 0))
			return h.find(Grant, "a", 0), h.find(Acquire, "b", 0)
		}},
		{"an acknowledged write is forgotten", "NoLostUpdate", Storage, func(h History) (*Event, *Event) {
			e := h.find(Commit, "c", 0)
			e.Kind, e.Call = Lease, ""
			return h.find(Write, "c", 0), h.find(Release, "c", 0)
		}},
		{"what was read is forgotten", "NoLostUpdate", Storage, func(h History) (*Event, *Event) {
			h.find(Write, "b", 0).Values = []Value{{"n", "0", "2"}}
			return h.find(Lease, "b", 0), h.find(Write, "b", 0)
		}},
		{"a mark is forgotten", "StorageDecides", Storage, func(h History) (*Event, *Event) {
			h.find(Rejected, "a", 0).Kind = Done
			call, line := h.find(Write, "a", 1), h.find(Lease, "a", 1) // over that of b
			line.Kind, line.Call, line.Values = Commit, call.Call, call.Values
			return h.find(Lease, "b", 0), call
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := healthy()
			from, until := tt.mutate(h)
			between, before := (from.At+until.At)/2, time.Microsecond
			for at, want := range map[time.Duration]bool{between: false, before: true} {
				fault := Event{At: at, Process: Lab, To: tt.to, Call: "forgets", Kind: FaultBegins, LosesData: true}
				end := fault
				end.Kind = FaultEnds
				f := verdict(t, Check(append(slices.Clone(h), fault, end)), tt.guarantee)
				if (f.Verdict == Violated) != want {
					t.Errorf("with a fault at %v: %+v", at, f)
				}
			}
		})
	}
}

func TestUndecidedVerdicts(t *testing.T) {
	tests := []struct {
		name, guarantee, reason string
		mutate                  func(h History) History
	}{
		{"somebody wrote past the journal", "NoLostUpdate", "a write bypassed the journal", func(h History) History {
			h.find(Write, "b", 0).Values = []Value{{"n", "7", "8"}}
			h.find(Commit, "b", 0).Values = []Value{{"n", "7", "8"}}
			return h
		}},
		{"somebody wrote after the last line of the journal", "NoLostUpdate", "final n = 7", func(h History) History {
			p := &recorder{h}
			p.call(Event{Process: Lab}, Read, Storage, Done, Value{Key: "n", Is: "7"})
			return p.h
		}},
		{"a write that nobody asked for", "StorageDecides", "no matching request", func(h History) History {
			h.find(Commit, "b", 0).Call = "?"
			return h
		}},
		{"unknown event kind", "LostIsFinal", `unknown kind "loost"`, func(h History) History {
			h.find(Lost, "a", 0).Kind = "loost"
			return h
		}},
		{"two calls with one id", "TokenGrows", "two calls with the id", func(h History) History {
			h.find(Write, "b", 0).Call = h.find(Write, "a", 0).Call
			return h
		}},
		{"no seals", "SealedBeforeUse", "no storage was sealed", func(h History) History {
			return slices.DeleteFunc(h, func(e Event) bool { return e.Kind == Seal })
		}},
		{"nothing at all", "NoLostUpdate", "nothing was written", func(History) History { return nil }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := verdict(t, Check(tt.mutate(healthy())), tt.guarantee)
			if f.Verdict != Undecided || !strings.Contains(f.Reason, tt.reason) {
				t.Errorf("got %+v; want %q", f, tt.reason)
			}
		})
	}
}

// The rounds of a scenario share a journal but not a clock.
func TestSortedTimesJournalEntriesPerLock(t *testing.T) {
	h := History{
		{At: time.Hour, Kind: Write, Lock: "a", Call: "a"},
		{At: time.Second, Kind: Write, Lock: "b", Call: "b"},
		{Process: Storage, Kind: Commit, Lock: "a", Call: "a", Seq: 1},
		{Process: Storage, Kind: Commit, Lock: "b", Call: "b", Seq: 2, Holder: "b"},
	}
	if got := h.Sorted().find(Commit, "b", 0).At; got != time.Second {
		t.Errorf("commit at %v, want 1s", got)
	}
}

func TestDocsListGuarantees(t *testing.T) {
	text, err := os.ReadFile("../../../docs/lab.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, guarantee := range Guarantees {
		if line := "| " + guarantee.Name + " | " + guarantee.Text + " |"; !strings.Contains(string(text), line) {
			t.Errorf("docs/lab.md lacks %s", line)
		}
	}
}
