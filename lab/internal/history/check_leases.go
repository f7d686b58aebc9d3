package history

// checkSealedBeforeUse finds leases whose work started before every storage had sealed their
// token.
func checkSealedBeforeUse(s *lockHistory, f *Finding) {
	sealed := map[string]map[string]int64{} // storage -> holder -> token
	for _, e := range s.events {
		if e.Kind == Seal && sealed[e.To] == nil {
			sealed[e.To] = map[string]int64{}
		}
	}
	for _, e := range s.events {
		request := s.call(e).request
		switch {
		case e.Kind == Done && request != nil && request.Kind == Seal:
			sealed[request.To][request.Holder] = request.Token
		case e.Kind == Lease && len(sealed) > 0:
			f.Seen++
			for storage, tokens := range sealed {
				if tokens[e.Holder] != e.Token {
					f.addViolation([]*Event{s.firstRequest(Seal, storage), e},
						"%s used its lease%s before %s was sealed", e.Process, withToken(e), storage)
					break
				}
			}
		}
	}
}

// firstRequest returns the first request of kind k sent to target, or nil.
func (s *lockHistory) firstRequest(k Kind, target string) *Event {
	for _, e := range s.events {
		if e.Kind == k && e.To == target {
			return e
		}
	}
	return nil
}

// checkOneHolderPerToken finds tokens that a storage accepted from two holders, in a seal or a
// write, without losing data in between.
func checkOneHolderPerToken(s *lockHistory, f *Finding) {
	type key struct {
		storage string
		token   int64
	}
	first := map[key]*Event{}
	reported := map[string]bool{} // by holder
	accept := func(storage string, e *Event, evidence ...*Event) {
		if e.Token == 0 || e.Holder == "" {
			return
		}
		f.Seen++
		old := first[key{storage, e.Token}]
		if old == nil {
			first[key{storage, e.Token}] = e
			return
		}
		if old.Holder == e.Holder || reported[e.Holder] || s.dataLoss(storage, old.At, e.At) != nil {
			return
		}
		reported[e.Holder] = true
		if old.Kind == Done {
			evidence = append(evidence, s.call(old).request)
		}
		f.addViolation(append(evidence, old, e),
			"%s accepted token %d from both %s and %s", storage, e.Token, s.workerOf(old), s.workerOf(e))
	}
	for _, e := range s.events {
		if request := s.call(e).request; e.Kind == Done && request != nil && request.Kind == Seal {
			accept(request.To, e, request)
		}
	}
	for storage, journal := range s.journals {
		for _, entry := range journal {
			if entry.Kind == Commit {
				accept(storage, entry)
			}
		}
	}
}

// checkLostBeforeExpired finds workers that considered their lease valid after a newer one was
// granted, unless the coordinator lost data in between.
func checkLostBeforeExpired(s *lockHistory, f *Finding) {
	var newest *Event
	for _, e := range s.events {
		switch e.Kind {
		case Grant:
			newest = s.newerOf(newest, e)
		case Held:
			f.Seen++
			if newest == nil {
				continue
			}
			newer, evidence := s.isNewer(newest.Holder, e.Holder)
			if newer && s.dataLoss(Coordinator, s.grantedAt(e.Holder), newest.At) == nil {
				f.addViolation(append(evidence, newest, e),
					"%s considered its lease%s valid after %s was granted the next one%s",
					e.Process, withToken(e), newest.Process, withToken(newest))
			}
		}
	}
}

func checkLostIsFinal(s *lockHistory, f *Finding) {
	lost := map[string]*Event{}
	for _, e := range s.events {
		switch before := lost[e.Holder]; {
		case e.Kind == Lost:
			f.Seen++
			lost[e.Holder] = e
		case e.Kind == Held && before != nil:
			f.addViolation([]*Event{before, e},
				"%s considered its lease%s valid after losing it", e.Process, withToken(e))
		}
	}
}

func checkReleaseAfterWork(s *lockHistory, f *Finding) {
	released := map[string]*Event{}
	for _, e := range s.events {
		switch before := released[e.Holder]; {
		case e.Kind == Release && before == nil:
			f.Seen++
			released[e.Holder] = e
		case before != nil && before.At < e.At && e.Kind.isWork():
			f.addViolation([]*Event{before, e},
				"%s released its lease%s before its work returned", e.Process, withToken(e))
			delete(released, e.Holder) // report each release once
		}
	}
}

// A tokenTracker follows the highest token through a history.
type tokenTracker struct {
	event  *Event            // has the highest token so far
	before map[string]*Event // by call ID: event at the time that Acquire was sent
}

func (h *tokenTracker) raise(e *Event) {
	if h.event == nil || e.Token > h.event.Token {
		h.event = e
	}
}

// checkTokenGrows compares each granted token with the highest one granted before its request was
// sent, so concurrent requests are not compared. It starts over when the coordinator loses data.
func checkTokenGrows(s *lockHistory, f *Finding) {
	top := tokenTracker{before: map[string]*Event{}}
	for _, e := range s.events {
		switch {
		case e.Kind.isFault() && e.To == Coordinator && s.dataLoss(Coordinator, e.At, e.At) != nil:
			top.event = nil
		case e.Kind == Acquire:
			top.before[e.Call] = top.event
		case e.Kind == Grant && e.Token > 0:
			old, request := top.before[e.Call], s.call(e).request
			top.raise(e)
			if old == nil || s.dataLoss(Coordinator, old.At, e.At) != nil {
				continue
			}
			f.Seen++
			if e.Token < old.Token || e.Token == old.Token && e.Holder != old.Holder {
				f.addViolation([]*Event{old, request, e},
					"%s was granted token %d after %s was granted %d", e.Process, e.Token, old.Process, old.Token)
			}
		}
	}
}

// checkTokenHeals checks that, after the coordinator lost data, a lease's token still exceeds the
// highest one that was sealed before the lease was requested.
func checkTokenHeals(s *lockHistory, f *Finding) {
	top := tokenTracker{before: map[string]*Event{}}
	for _, e := range s.events {
		request := s.call(e).request
		switch {
		case e.Kind == Done && request != nil && request.Kind == Seal:
			top.raise(request)
		case e.Kind == Acquire:
			top.before[e.Call] = top.event
		case e.Kind == Lease && s.leases[e.Holder] != nil && s.leases[e.Holder].request != nil:
			l := s.leases[e.Holder]
			old := top.before[l.request.Call]
			if old == nil || old.Holder == e.Holder {
				continue
			}
			fault := s.dataLoss(Coordinator, old.At, e.At)
			if fault == nil {
				continue
			}
			f.Seen++
			if e.Token <= old.Token {
				f.addViolation([]*Event{old, s.call(old).response, fault, l.request, l.granted, e},
					"%s got a lease with token %d after %s had recorded %d", e.Process, e.Token, old.To, old.Token)
			}
		}
	}
}
