package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A lockHistory is the sorted and indexed history of one lock.
type lockHistory struct {
	lock          string
	events        []*Event            // in time order, without journal entries
	journals      map[string][]*Event // by storage, in Seq order
	calls         map[string]*call    // by call ID
	leases        map[string]*lease   // by holder
	dataLosses    []fault
	inconsistency string // why the journals cannot be trusted; empty if they can
}

// A call groups the events that share a call ID. Any of them may be nil.
type call struct{ request, response, commit *Event }

// A fault is the start and end of an injected fault. ends is nil if it never ended.
type fault struct{ begins, ends *Event }

// A lease is one acquisition.
type lease struct {
	token  int64 // the final token, after any repair
	worker string
	// request and granted are the Acquire call that returned token, or nil if not recorded.
	request, granted *Event
}

// Sorted returns a copy of h in time order. Each journal entry gets the earliest possible time:
// after its request was sent and after the previous entry for the same lock.
func (h History) Sorted() History {
	h = slices.Clone(h)
	sent := map[string]time.Duration{}
	for _, e := range h {
		if e.Call != "" && e.Kind.IsRequest() {
			sent[e.Call] = e.At
		}
	}
	slices.SortStableFunc(h, func(a, b Event) int { return cmp.Compare(a.Seq, b.Seq) })
	type journal struct{ storage, lock string }
	last := map[journal]time.Duration{}
	for i := range h {
		if e := &h[i]; e.Seq > 0 {
			j := journal{e.Process, e.Lock}
			e.At = max(e.At, sent[e.Call], last[j]+1)
			last[j] = e.At
		}
	}
	slices.SortStableFunc(h, byTime)
	return h
}

// byTime orders events by time. On a tie requests come first, so that the calls count as
// concurrent.
func byTime(a, b Event) int {
	rank := func(e Event) int {
		if e.Kind.IsRequest() || e.Kind == Held {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.At, b.At), rank(a)-rank(b))
}

// splitByLock splits the sorted history h. A fault that names no lock belongs to all of them.
func splitByLock(h History) []*lockHistory {
	byLock := map[string]*lockHistory{}
	var all []*lockHistory
	for i := range h {
		if e := &h[i]; !e.Kind.isFault() && byLock[e.Lock] == nil {
			byLock[e.Lock] = &lockHistory{
				lock:     e.Lock,
				journals: map[string][]*Event{},
				calls:    map[string]*call{},
				leases:   map[string]*lease{},
			}
			all = append(all, byLock[e.Lock])
		}
	}
	for i := range h {
		e := &h[i]
		if s := byLock[e.Lock]; e.Lock != "" || !e.Kind.isFault() {
			if s != nil { // nil for a fault on an unused lock
				s.add(e)
			}
			continue
		}
		for _, s := range all {
			s.add(e)
		}
	}
	for _, s := range all {
		s.index()
	}
	return all
}

func (s *lockHistory) add(e *Event) {
	switch {
	case e.Seq > 0:
		s.journals[e.Process] = append(s.journals[e.Process], e)
	default:
		s.events = append(s.events, e)
	}
	if e.Holder != "" {
		if s.leases[e.Holder] == nil {
			s.leases[e.Holder] = &lease{}
		}
		l := s.leases[e.Holder]
		l.token = max(l.token, e.Token)
		if e.Seq == 0 {
			l.worker = e.Process
		}
	}
	if e.Call == "" {
		return
	}
	c := s.calls[e.Call]
	if c == nil {
		c = &call{}
		s.calls[e.Call] = c
	}
	switch {
	case e.Kind == Commit:
		c.commit = e
	case e.Kind.IsRequest() || e.Kind == FaultBegins:
		c.request = e
	default:
		c.response = e
	}
}

// index runs after the last add. It links each lease to the Acquire call that returned its final
// token, collects the faults that lose data and verifies the journals.
func (s *lockHistory) index() {
	for _, e := range s.events {
		switch {
		case e.Kind == Grant && e.Holder != "" && e.Token == s.leases[e.Holder].token:
			s.leases[e.Holder].request, s.leases[e.Holder].granted = s.call(e).request, e
		case e.Kind == FaultBegins && e.LosesData:
			s.dataLosses = append(s.dataLosses, fault{e, s.call(e).response})
		}
	}
	s.verifyJournals()
}

// dataLoss returns a fault that may have made target lose data between from and to, or nil.
func (s *lockHistory) dataLoss(target string, from, to time.Duration) *Event {
	for _, f := range s.dataLosses {
		overlaps := f.begins.At <= to && (f.ends == nil || f.ends.At >= from)
		if f.begins.To == target && overlaps {
			return f.begins
		}
	}
	return nil
}

// call returns the call that e belongs to, or the zero call.
func (s *lockHistory) call(e *Event) call {
	if c := s.calls[e.Call]; c != nil {
		return *c
	}
	return call{}
}

// newerOf returns the event with the newer lease, preferring current, which may be nil.
func (s *lockHistory) newerOf(current, e *Event) *Event {
	if current == nil {
		return e
	}
	if newer, _ := s.isNewer(e.Holder, current.Holder); newer {
		return e
	}
	return current
}

// isNewer reports whether holder a was granted its lease after holder b. Time decides, or the
// tokens if the two Acquire calls overlapped. If the tokens alone do not show the order, isNewer
// also returns the events that do.
func (s *lockHistory) isNewer(a, b string) (bool, []*Event) {
	x, y := s.leases[a], s.leases[b]
	if a == b || x == nil || y == nil {
		return false, nil
	}
	before := func(x, y *lease) bool {
		return x.granted != nil && y.request != nil && x.granted.At < y.request.At
	}
	greater := x.token > y.token && y.token > 0
	if before(y, x) && !greater {
		return true, []*Event{y.granted, x.request, x.granted}
	}
	return greater && !before(x, y), nil
}

// verifyJournals sets s.inconsistency unless every commit has a request, every commit replaced
// the value of the one before, and the final read matches the last commit.
func (s *lockHistory) verifyJournals() {
	for storage, journal := range s.journals {
		state := map[string]string{}
		for _, entry := range journal {
			if entry.Kind != Commit {
				continue
			}
			if s.call(entry).request == nil {
				s.inconsistency = fmt.Sprintf("journal entry %d of %s has no matching request", entry.Seq, storage)
			}
			for _, v := range entry.Values {
				if was, ok := state[v.Key]; ok && was != v.Was {
					s.inconsistency = fmt.Sprintf("a write bypassed the journal of %s: entry %d found %s = %s, want %s",
						storage, entry.Seq, v.Key, v.Was, was)
				}
				state[v.Key] = v.Is
			}
		}
		for _, e := range s.events {
			request := s.call(e).request
			isFinalRead := e.Process == Lab && e.Kind == Done
			if !isFinalRead || request == nil || request.To != storage {
				continue
			}
			for _, v := range e.Values {
				if left, ok := state[v.Key]; ok && left != v.Is {
					s.inconsistency = fmt.Sprintf("a write bypassed the journal of %s: final %s = %s, want %s",
						storage, v.Key, v.Is, left)
				}
			}
		}
	}
}
