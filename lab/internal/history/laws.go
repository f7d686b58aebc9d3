package history

// A Law is what [Check] looks for.
type Law struct {
	Name, Text string
	missing    string // what a history lacks that says nothing about it
	journal    bool   // whether it is read from the storages' journals
	judge      func(*story, *Finding)
}

// Laws are those of docs/guarantees.md that a history can show, and NoLostUpdate, which is
// what they are for.
var Laws = []Law{
	{"NoLostUpdate", "No accepted write replaces a state that its worker had not read, and every acknowledged write is in the journal.", "nothing was written", true, noLostUpdate},
	{"StorageDecides", "When a newer lease has been handed out, no write under an older one is accepted.", "nothing was written", true, storageDecides},
	{"NoReadHole", "What a holder has read is not changed by an earlier holder before its own write.", "nothing was written", true, noReadHole},
	{"UnknownIsNotNo", "A write that was called refused is not in the journal.", "no write was refused", true, unknownIsNotNo},
	{"OneHolderPerToken", "A storage takes one token from one holder only.", "no storage was shown a token", true, oneHolderPerToken},
	{"SealedBeforeUse", "Every storage has recorded the token of a lease before it is handed out.", "no storage was sealed", false, sealedBeforeUse},
	{"TokenGrows", "Each grant's token is greater than every earlier grant's.", "no token was granted after another one", false, tokenGrows},
	{"TokenHeals", "After the coordinator lost its memory, a lease that is handed out has a token above all that a storage has recorded.", "the coordinator forgot nothing that a storage had recorded", false, tokenHeals},
	{"LostBeforeExpired", "No worker believes in its lease when the next one has been granted.", "no worker looked at its lease", false, lostBeforeExpired},
	{"LostIsFinal", "A lease that was lost is not believed in again.", "no lease was lost", false, lostIsFinal},
	{"ReleaseAfterWork", "A lease is given back only when its work has ended.", "no lease was given back", false, releaseAfterWork},
}

func sealedBeforeUse(s *story, f *Finding) {
	sealed := map[string]map[string]int64{} // by storage and holder: the token
	for _, e := range s.events {
		if e.Kind == Seal && sealed[e.To] == nil {
			sealed[e.To] = map[string]int64{}
		}
	}
	for _, e := range s.events {
		asked := s.call(e).asked
		switch {
		case e.Kind == Done && asked != nil && asked.Kind == Seal:
			sealed[asked.To][asked.Holder] = asked.Token
		case e.Kind == Lease && len(sealed) > 0:
			f.Seen++
			for storage, tokens := range sealed {
				if tokens[e.Holder] != e.Token {
					f.found([]*Event{s.first(Seal, storage), e}, "%s had its lease%s before %s had recorded it", e.Process, under(e), storage)
					break
				}
			}
		}
	}
}

// first is the first call of a kind that asks whom.
func (s *story) first(k Kind, whom string) *Event {
	for _, e := range s.events {
		if e.Kind == k && e.To == whom {
			return e
		}
	}
	return nil
}

func oneHolderPerToken(s *story, f *Finding) {
	type place struct {
		storage string
		token   int64
	}
	first := map[place]*Event{}
	told := map[string]bool{} // holders
	take := func(storage string, e *Event, proof ...*Event) {
		if e.Token == 0 || e.Holder == "" {
			return
		}
		f.Seen++
		old := first[place{storage, e.Token}]
		if old == nil {
			first[place{storage, e.Token}] = e
			return
		}
		if old.Holder == e.Holder || told[e.Holder] || s.forgot(storage, old.At, e.At) != nil {
			return
		}
		told[e.Holder] = true
		if old.Kind == Done {
			proof = append(proof, s.call(old).asked)
		}
		f.found(append(proof, old, e), "%s took token %d from two holders, %s and %s", storage, e.Token, s.who(old), s.who(e))
	}
	for _, e := range s.events {
		if asked := s.call(e).asked; e.Kind == Done && asked != nil && asked.Kind == Seal {
			take(asked.To, e, asked)
		}
	}
	for storage, journal := range s.journals {
		for _, line := range journal {
			if line.Kind == Commit {
				take(storage, line)
			}
		}
	}
}

func lostBeforeExpired(s *story, f *Finding) {
	var newest *Event
	for _, e := range s.events {
		switch e.Kind {
		case Grant:
			if newest == nil {
				newest = e
			} else if is, _ := s.later(e.Holder, newest.Holder); is {
				newest = e
			}
		case Held:
			f.Seen++
			if newest == nil {
				continue
			}
			if is, proof := s.later(newest.Holder, e.Holder); is && s.forgot(Coordinator, s.began(e.Holder), newest.At) == nil {
				f.found(append(proof, newest, e), "%s believed in its lease%s after %s had been granted the next one%s", e.Process, under(e), newest.Process, under(newest))
			}
		}
	}
}

func lostIsFinal(s *story, f *Finding) {
	lost := map[string]*Event{}
	for _, e := range s.events {
		switch before := lost[e.Holder]; {
		case e.Kind == Lost:
			f.Seen++
			lost[e.Holder] = e
		case e.Kind == Held && before != nil:
			f.found([]*Event{before, e}, "%s believed in its lease%s again after it was lost", e.Process, under(e))
		}
	}
}

func releaseAfterWork(s *story, f *Finding) {
	released := map[string]*Event{}
	for _, e := range s.events {
		switch before := released[e.Holder]; {
		case e.Kind == Release && before == nil:
			f.Seen++
			released[e.Holder] = e
		case before != nil && before.At < e.At && (e.Kind == Read || e.Kind == Write || e.Kind == Held || e.Kind == Ends):
			f.found([]*Event{before, e}, "%s gave its lease%s back while its work went on", e.Process, under(e))
			delete(released, e.Holder) // one finding for each release
		}
	}
}

// highest is the greatest token so far, and what it was when each call was sent.
type highest struct {
	event  *Event
	before map[string]*Event
}

func (h *highest) raise(e *Event) {
	if h.event == nil || e.Token > h.event.Token {
		h.event = e
	}
}

func tokenGrows(s *story, f *Finding) {
	top := highest{before: map[string]*Event{}}
	for _, e := range s.events {
		switch {
		case e.Kind.fault() && e.To == Coordinator && s.forgot(Coordinator, e.At, e.At) != nil:
			top.event = nil
		case e.Kind == Acquire:
			top.before[e.Call] = top.event
		case e.Kind == Grant && e.Token > 0:
			old, asked := top.before[e.Call], s.call(e).asked
			top.raise(e)
			if old == nil || s.forgot(Coordinator, old.At, e.At) != nil {
				continue
			}
			f.Seen++
			if e.Token < old.Token || e.Token == old.Token && e.Holder != old.Holder {
				f.found([]*Event{old, asked, e}, "%s was granted token %d after %s had had %d", e.Process, e.Token, old.Process, old.Token)
			}
		}
	}
}

func tokenHeals(s *story, f *Finding) {
	top := highest{before: map[string]*Event{}}
	for _, e := range s.events {
		asked := s.call(e).asked
		switch {
		case e.Kind == Done && asked != nil && asked.Kind == Seal:
			top.raise(asked)
		case e.Kind == Acquire:
			top.before[e.Call] = top.event
		case e.Kind == Lease && s.leases[e.Holder] != nil && s.leases[e.Holder].asked != nil:
			l := s.leases[e.Holder]
			old := top.before[l.asked.Call]
			if old == nil || old.Holder == e.Holder {
				continue
			}
			fault := s.forgot(Coordinator, old.At, e.At)
			if fault == nil {
				continue
			}
			f.Seen++
			if e.Token <= old.Token {
				f.found([]*Event{old, s.call(old).answer, fault, l.asked, l.granted, e}, "%s has a lease with token %d, and %s had recorded %d", e.Process, e.Token, old.To, old.Token)
			}
		}
	}
}
