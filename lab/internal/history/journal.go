package history

import (
	"fmt"
	"time"
)

// storageDecides finds writes of those who had been followed by another holder: in the
// order of the journal, and in time.
func storageDecides(s *story, f *Finding) {
	handed := s.newestLeases()
	for storage, journal := range s.journals {
		var newest *Event
		for _, line := range journal {
			if line.Kind == Commit {
				f.Seen++
				s.phantom(f, storage, newest, handed[line.Call], line)
			}
			if newest == nil {
				newest = line
			} else if is, _ := s.later(line.Holder, newest.Holder); is {
				newest = line
			}
		}
	}
}

// phantom adds line to f if its holder had been followed by that of above, a line over it,
// or of handed, which was told before the write was sent.
func (s *story) phantom(f *Finding, storage string, above, handed, line *Event) {
	const what = "a write of %s%s was accepted after %s had been given the lock%s"
	if above != nil {
		if is, proof := s.later(above.Holder, line.Holder); is {
			f.found(append(proof, above, line), what, s.who(line), under(line), s.who(above), under(above))
			return
		}
	}
	asked := s.call(line).asked
	if handed == nil || asked == nil || s.forgot(storage, handed.At, asked.At) != nil {
		return
	}
	if is, proof := s.later(handed.Holder, line.Holder); is {
		f.found(append(proof, handed, asked, line), what, s.who(line), under(line), s.who(handed), under(handed))
	}
}

// newestLeases returns, for each write, the newest lease that had been handed out when it
// was sent.
func (s *story) newestLeases() map[string]*Event {
	var newest *Event
	at := map[string]*Event{}
	for _, e := range s.events {
		switch e.Kind {
		case Lease:
			if newest == nil {
				newest = e
			} else if is, _ := s.later(e.Holder, newest.Holder); is {
				newest = e
			}
		case Write:
			at[e.Call] = newest
		}
	}
	return at
}

// An overwrite is a write that replaced what another one had left since its worker read.
type overwrite struct {
	key                  string
	between, asked, line *Event // the other's line, the write's call and its line
}

func (s *story) overwrites(f *Finding) (all []overwrite) {
	for storage, journal := range s.journals {
		last := map[string]*Event{} // by key
		for _, line := range journal {
			if line.Kind != Commit {
				continue
			}
			f.Seen++
			asked := s.call(line).asked
			for _, v := range line.Values {
				between := last[v.Key]
				if asked != nil && between != nil && value(between, v.Key).Is == v.Was && value(asked, v.Key).Was != v.Was &&
					s.forgot(storage, s.began(line.Holder), asked.At) == nil {
					all = append(all, overwrite{v.Key, between, asked, line})
					break
				}
			}
			for _, v := range line.Values {
				last[v.Key] = line
			}
		}
	}
	return all
}

// began is when holder had its lease; 0 if the history does not tell.
func (s *story) began(holder string) time.Duration {
	if l := s.leases[holder]; l != nil && l.granted != nil {
		return l.granted.At
	}
	return 0
}

func noLostUpdate(s *story, f *Finding) {
	for _, o := range s.overwrites(f) {
		f.found([]*Event{o.between, o.asked, o.line}, "%s had read %s as %s, and replaced the %s that %s had written since",
			o.asked.Process, o.key, state(value(o.asked, o.key).Was), state(value(o.line, o.key).Was), s.who(o.between))
	}
	for _, e := range s.events {
		c := s.call(e)
		if e.Kind != Write || c.answer == nil || c.answer.Kind != Done || c.commit != nil || len(s.journals[e.To]) == 0 {
			continue
		}
		if s.forgot(e.To, e.At, 1<<63-1) == nil {
			f.found([]*Event{s.journals[e.To][0], c.answer, e}, "%s was told that its write was accepted, and the journal has none of it", e.Process)
		}
	}
}

func noReadHole(s *story, f *Finding) {
	for _, o := range s.overwrites(f) {
		if is, proof := s.later(o.line.Holder, o.between.Holder); is {
			f.found(append(proof, o.between, o.asked, o.line), "%s had read %s as %s%s; then the earlier holder %s made it %s%s, before %s wrote",
				o.asked.Process, o.key, state(value(o.asked, o.key).Was), under(o.line), s.who(o.between), state(value(o.between, o.key).Is), under(o.between), o.asked.Process)
		}
	}
}

func unknownIsNotNo(s *story, f *Finding) {
	for _, e := range s.events {
		c := s.call(e)
		if e.Kind != Write || c.answer == nil || c.answer.Kind != Refused {
			continue
		}
		f.Seen++
		if c.commit != nil {
			f.found([]*Event{e, c.answer, c.commit}, "%s was told that its write was refused, and the journal has it", e.Process)
		}
	}
}

// who is the worker who did e, also where a journal tells it.
func (s *story) who(e *Event) string {
	if l := s.leases[e.Holder]; l != nil && l.worker != "" {
		return l.worker
	}
	return "holder " + e.Holder
}

// under says which token e had, if any.
func under(e *Event) string {
	if e.Token == 0 {
		return ""
	}
	return fmt.Sprintf(" under token %d", e.Token)
}

func value(e *Event, key string) Value {
	for _, v := range e.Values {
		if v.Key == key {
			return v
		}
	}
	return Value{}
}
