package history

import (
	"fmt"
	"time"
)

// checkStorageDecides finds phantom writes: commits by a holder that already had a successor.
func checkStorageDecides(s *lockHistory, f *Finding) {
	started := s.newestLeases()
	for storage, journal := range s.journals {
		var newest *Event
		for _, entry := range journal {
			if entry.Kind == Commit {
				f.Seen++
				s.checkPhantom(f, storage, newest, started[entry.Call], entry)
			}
			newest = s.newerOf(newest, entry)
		}
	}
}

// checkPhantom reports entry as a violation if its lease is older than that of journaled, an
// earlier journal entry, or that of started, a lease in use before the write was sent.
func (s *lockHistory) checkPhantom(f *Finding, storage string, journaled, started, entry *Event) {
	const what = "storage accepted a write from %s%s after %s had acquired the lock%s"
	if journaled != nil {
		if newer, evidence := s.isNewer(journaled.Holder, entry.Holder); newer {
			f.addViolation(append(evidence, journaled, entry), what,
				s.workerOf(entry), withToken(entry), s.workerOf(journaled), withToken(journaled))
			return
		}
	}
	request := s.call(entry).request
	if started == nil || request == nil || s.dataLoss(storage, started.At, request.At) != nil {
		return
	}
	if newer, evidence := s.isNewer(started.Holder, entry.Holder); newer {
		f.addViolation(append(evidence, started, request, entry), what,
			s.workerOf(entry), withToken(entry), s.workerOf(started), withToken(started))
	}
}

// newestLeases maps the call ID of each write to the newest lease at the time it was sent.
func (s *lockHistory) newestLeases() map[string]*Event {
	var newest *Event
	at := map[string]*Event{}
	for _, e := range s.events {
		switch e.Kind {
		case Lease:
			newest = s.newerOf(newest, e)
		case Write:
			at[e.Call] = newest
		}
	}
	return at
}

// An overwrite is a commit that replaced a value its worker had not read.
type overwrite struct {
	key            string
	replaced       *Event // journal entry of the write that was lost
	request, entry *Event // request and journal entry of the write that replaced it
}

// overwrites returns every overwrite in the journals, and counts the commits in f.Seen.
func (s *lockHistory) overwrites(f *Finding) (all []overwrite) {
	for storage, journal := range s.journals {
		last := map[string]*Event{} // by key
		for _, entry := range journal {
			if entry.Kind != Commit {
				continue
			}
			f.Seen++
			request := s.call(entry).request
			for _, v := range entry.Values {
				replaced := last[v.Key]
				if request == nil || replaced == nil {
					continue
				}
				// In a request, Was is what the worker read. In a commit, it is what was replaced.
				unread := value(replaced, v.Key).Is == v.Was && value(request, v.Key).Was != v.Was
				if unread && s.dataLoss(storage, s.grantedAt(entry.Holder), request.At) == nil {
					all = append(all, overwrite{v.Key, replaced, request, entry})
					break
				}
			}
			for _, v := range entry.Values {
				last[v.Key] = entry
			}
		}
	}
	return all
}

// grantedAt returns when holder was granted its lease, or 0 if that was not recorded.
func (s *lockHistory) grantedAt(holder string) time.Duration {
	if l := s.leases[holder]; l != nil && l.granted != nil {
		return l.granted.At
	}
	return 0
}

// checkNoLostUpdate finds overwrites, and acknowledged writes that are missing from the journal.
func checkNoLostUpdate(s *lockHistory, f *Finding) {
	for _, o := range s.overwrites(f) {
		f.addViolation([]*Event{o.replaced, o.request, o.entry}, "%s read %s = %s, then overwrote the %s written by %s",
			o.request.Process, o.key, formatState(value(o.request, o.key).Was),
			formatState(value(o.entry, o.key).Was), s.workerOf(o.replaced))
	}
	for _, e := range s.events {
		c := s.call(e)
		acknowledged := e.Kind == Write && c.response != nil && c.response.Kind == Done
		if !acknowledged || c.commit != nil || len(s.journals[e.To]) == 0 {
			continue
		}
		if s.dataLoss(e.To, e.At, forever) == nil {
			f.addViolation([]*Event{s.journals[e.To][0], c.response, e},
				"a write by %s was acknowledged but is not in the journal", e.Process)
		}
	}
}

// checkNoReadHole finds overwrites in which an earlier holder wrote between a newer holder's read
// and its write.
func checkNoReadHole(s *lockHistory, f *Finding) {
	for _, o := range s.overwrites(f) {
		if newer, evidence := s.isNewer(o.entry.Holder, o.replaced.Holder); newer {
			f.addViolation(append(evidence, o.replaced, o.request, o.entry),
				"%s read %s = %s%s, but before it wrote, the earlier holder %s changed it to %s%s",
				o.request.Process, o.key, formatState(value(o.request, o.key).Was), withToken(o.entry),
				s.workerOf(o.replaced), formatState(value(o.replaced, o.key).Is), withToken(o.replaced))
		}
	}
}

// checkUnknownIsNotNo finds writes that were reported as rejected but committed.
func checkUnknownIsNotNo(s *lockHistory, f *Finding) {
	for _, e := range s.events {
		c := s.call(e)
		if e.Kind != Write || c.response == nil || c.response.Kind != Rejected {
			continue
		}
		f.Seen++
		if c.commit != nil {
			f.addViolation([]*Event{e, c.response, c.commit},
				"a write by %s was reported as rejected but is in the journal", e.Process)
		}
	}
}

// workerOf names the worker behind e. Journal entries carry only a holder ID.
func (s *lockHistory) workerOf(e *Event) string {
	if l := s.leases[e.Holder]; l != nil && l.worker != "" {
		return l.worker
	}
	return "holder " + e.Holder
}

// withToken returns a phrase that names e's token, or "" if it has none.
func withToken(e *Event) string {
	if e.Token == 0 {
		return ""
	}
	return fmt.Sprintf(" with token %d", e.Token)
}

func value(e *Event, key string) Value {
	for _, v := range e.Values {
		if v.Key == key {
			return v
		}
	}
	return Value{}
}
