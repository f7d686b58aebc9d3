package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A story is the part of a history that belongs to one lock, put in order.
type story struct {
	lock     string
	events   []*Event            // by time
	journals map[string][]*Event // by storage and Seq
	calls    map[string]*call
	leases   map[string]*lease // by holder
	forgets  []fault
	doubt    string // why what is missing in a journal proves nothing
}

// A call is what was asked, what was answered, and what the journal has of it.
type call struct{ asked, answer, commit *Event }

// A fault is one that makes somebody forget; ends is nil if it does not.
type fault struct{ begins, ends *Event }

// A lease is one acquisition.
type lease struct {
	token  int64  // the newest: a repair gives a higher one
	worker string // whose it is
	// asked and granted are the attempt that gave this token; the grant was made between
	// them. Nil where the history lacks them.
	asked, granted *Event
}

// asks reports whether k is a call.
func (k Kind) asks() bool {
	switch k {
	case Acquire, Renew, Release, Seal, Read, Write:
		return true
	}
	return false
}

func (k Kind) fault() bool { return k == FaultBegins || k == FaultEnds }

// InOrder returns h by time. Lines of the journal have the earliest time that they can
// have, which is after their call was sent and not before the line above them.
func (h History) InOrder() History {
	h = slices.Clone(h)
	asked := map[string]time.Duration{}
	for _, e := range h {
		if e.Call != "" && e.Kind.asks() {
			asked[e.Call] = e.At
		}
	}
	slices.SortStableFunc(h, func(a, b Event) int { return cmp.Compare(a.Seq, b.Seq) })
	last := map[string]time.Duration{}
	for i := range h {
		if e := &h[i]; e.Seq > 0 {
			e.At = max(e.At, asked[e.Call], last[e.Process]+1)
			last[e.Process] = e.At
		}
	}
	slices.SortStableFunc(h, byTime)
	return h
}

// byTime puts calls first of what has the same time: what follows a call in this order was
// not over before it.
func byTime(a, b Event) int {
	rank := func(e Event) int {
		if e.Kind.asks() || e.Kind == Held {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.At, b.At), rank(a)-rank(b))
}

// stories takes h, which is in order, apart by lock. Faults without one belong to each.
func stories(h History) []*story {
	byLock := map[string]*story{}
	var all []*story
	for i := range h {
		if e := &h[i]; !e.Kind.fault() && byLock[e.Lock] == nil {
			byLock[e.Lock] = &story{lock: e.Lock, journals: map[string][]*Event{}, calls: map[string]*call{}, leases: map[string]*lease{}}
			all = append(all, byLock[e.Lock])
		}
	}
	for i := range h {
		e := &h[i]
		if s := byLock[e.Lock]; e.Lock != "" || !e.Kind.fault() {
			if s != nil { // else it is a fault of a lock that nobody used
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

func (s *story) add(e *Event) {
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
	case e.Kind.asks() || e.Kind == FaultBegins:
		c.asked = e
	default:
		c.answer = e
	}
}

func (s *story) index() {
	for _, e := range s.events {
		switch {
		case e.Kind == Grant && e.Holder != "" && e.Token == s.leases[e.Holder].token:
			s.leases[e.Holder].asked, s.leases[e.Holder].granted = s.call(e).asked, e
		case e.Kind == FaultBegins && e.Forgets:
			s.forgets = append(s.forgets, fault{e, s.call(e).answer})
		}
	}
	s.examine()
}

// forgot returns the fault by which who may have forgotten, between two moments, what it
// had acknowledged at the first; nil if there was none.
func (s *story) forgot(who string, from, to time.Duration) *Event {
	for _, f := range s.forgets {
		if f.begins.To == who && f.begins.At <= to && (f.ends == nil || f.ends.At >= from) {
			return f.begins
		}
	}
	return nil
}

// call is the one that e belongs to; empty if there is none.
func (s *story) call(e *Event) call {
	if c := s.calls[e.Call]; c != nil {
		return *c
	}
	return call{}
}

// later reports whether the lease of holder a was granted after that of b, and by which
// events that shows beside their tokens. Time decides, and where the two attempts ran side
// by side, the tokens.
func (s *story) later(a, b string) (bool, []*Event) {
	x, y := s.leases[a], s.leases[b]
	if a == b || x == nil || y == nil {
		return false, nil
	}
	before := func(x, y *lease) bool { return x.granted != nil && y.asked != nil && x.granted.At < y.asked.At }
	greater := x.token > y.token && y.token > 0
	if before(y, x) && !greater {
		return true, []*Event{y.granted, x.asked, x.granted}
	}
	return greater && !before(x, y), nil
}

// examine looks whether the journals are whole: each write found what the one before it
// had left, somebody had asked for it, and the laboratory finds what the last one left.
func (s *story) examine() {
	for storage, journal := range s.journals {
		state := map[string]string{}
		for _, line := range journal {
			if line.Kind != Commit {
				continue
			}
			if s.call(line).asked == nil {
				s.doubt = fmt.Sprintf("line %d in the journal of %s is a write that nobody asked for", line.Seq, storage)
			}
			for _, v := range line.Values {
				if was, ok := state[v.Key]; ok && was != v.Was {
					s.doubt = fmt.Sprintf("line %d in the journal of %s found %s to be %s, and the line before had left %s: something wrote past the journal", line.Seq, storage, v.Key, v.Was, was)
				}
				state[v.Key] = v.Is
			}
		}
		for _, e := range s.events {
			if asked := s.call(e).asked; e.Process != Lab || e.Kind != Done || asked == nil || asked.To != storage {
				continue
			}
			for _, v := range e.Values {
				if left, ok := state[v.Key]; ok && left != v.Is {
					s.doubt = fmt.Sprintf("%s is %s in the end, and the journal of %s ends with %s: something wrote past the journal", v.Key, v.Is, storage, left)
				}
			}
		}
	}
}
