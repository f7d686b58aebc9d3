package history

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A protection is the rule by which the model's storage accepts writes.
type protection int

const (
	nothing protection = iota // leases that end, and no tokens
	compare                   // the storage demands a greater token than that of its last write
	sealing                   // the storage takes writes of the holder who sealed it last
)

// A model simulates a coordinator, a storage and randomly scheduled workers. It records a history
// and also tracks what really happened.
type model struct {
	random *rand.Rand
	rules  protection
	lossy  bool // answers get lost
	now    time.Duration
	h      History

	holder string // at the coordinator
	until  time.Duration
	token  int64

	state      map[string]string // of the storage
	mark       int64
	owner      string
	seq        int64
	grants     int
	granted    map[string]int // grant number by holder
	handed     int            // number of the newest grant in use
	phantoms   int            // writes accepted from a holder that had a successor
	unanswered int
}

// ttl lasts 20 events. A critical section takes about a dozen.
const ttl = 20 * time.Millisecond

func simulate(seed uint64, rules protection, lossy bool, turns int) *model {
	m := &model{random: rand.New(rand.NewPCG(seed, 7)), rules: rules, lossy: lossy, granted: map[string]int{}, state: map[string]string{"counter": "0", "list": "", "a": "50", "b": "50"}}
	var workers []func() (struct{}, bool)
	for n := range 4 {
		next, stop := iter.Pull(m.worker(n, turns))
		defer stop()
		workers = append(workers, next)
	}
	for len(workers) > 0 {
		i := m.random.IntN(len(workers))
		for range 1 + m.random.IntN(12) { // a few steps at once, or nobody would ever finish in time
			if _, more := workers[i](); !more {
				workers = slices.Delete(workers, i, i+1)
				break
			}
		}
	}
	return m
}

func (m *model) note(e Event) {
	m.now += time.Millisecond
	e.At, e.Lock = m.now, "lock"
	m.h = append(m.h, e)
}

// call records a request and its response, and applies effect at some point between them.
func (m *model) call(pause func(), e Event, effect func(id string) Event) Event {
	id := fmt.Sprint("call ", len(m.h))
	e.Call = id
	m.note(e)
	pause()
	response := effect(id)
	pause()
	if m.lossy && e.Kind == Write && m.random.IntN(8) == 0 {
		m.unanswered++
		response.Kind, response.Text = Unknown, "the answer was lost"
	}
	response.Process, response.Call = e.Process, id
	m.note(response)
	return response
}

func (m *model) worker(n, turns int) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		pause := func() { yield(struct{}{}) }
		for turn := range turns {
			m.turn(pause, fmt.Sprint("worker ", n+1), fmt.Sprintf("holder %d-%d", n+1, turn+1))
		}
	}
}

func (m *model) turn(pause func(), worker, holder string) {
	grant := m.call(pause, Event{Process: worker, To: Coordinator, Kind: Acquire, Holder: holder}, func(string) Event {
		if m.holder != "" && m.now < m.until {
			return Event{Kind: Rejected, Holder: holder}
		}
		m.holder, m.until = holder, m.now+ttl
		m.grants++
		m.granted[holder] = m.grants
		if m.rules != nothing {
			m.token++
		}
		return Event{Kind: Grant, Holder: holder, Token: m.token}
	})
	if grant.Kind != Grant {
		return
	}
	lease := Event{Process: worker, Holder: holder, Token: grant.Token}
	as := func(k Kind, to string) Event { e := lease; e.Kind, e.To = k, to; return e }
	if m.rules == sealing && m.call(pause, as(Seal, Storage), func(string) Event { return m.seal(lease) }).Kind != Done {
		return
	}
	m.note(as(Lease, ""))
	m.handed = max(m.handed, m.granted[holder])
	pause()
	m.line(Event{Kind: Lease, Holder: holder, Token: grant.Token})
	for range 1 + m.random.IntN(2) {
		if !m.change(pause, as) {
			return
		}
	}
	m.note(as(WorkEnds, ""))
	m.call(pause, as(Release, Coordinator), func(string) Event {
		if m.holder == holder {
			m.holder = ""
		}
		return as(Done, "")
	})
}

func (m *model) seal(lease Event) Event {
	if lease.Token < m.mark {
		lease.Kind = Rejected
		return lease
	}
	m.mark, m.owner, lease.Kind = lease.Token, lease.Holder, Done
	return lease
}

// change does a read-modify-write and reports whether it was acknowledged.
func (m *model) change(pause func(), as func(Kind, string) Event) bool {
	keys := [][]string{{"counter"}, {"list"}, {"a", "b"}}[m.random.IntN(3)]
	read := m.call(pause, as(Read, Storage), func(string) Event {
		e := as(Done, "")
		for _, key := range keys {
			e.Values = append(e.Values, Value{Key: key, Is: m.state[key]})
		}
		return e
	})
	write := as(Write, Storage)
	write.Values = changed(read.Values, as(Write, "").Holder)
	response := m.call(pause, write, func(id string) Event {
		if m.rejects(write) {
			return as(Rejected, "")
		}
		line := Event{Kind: Commit, Call: id, Holder: write.Holder, Token: write.Token}
		for _, v := range write.Values {
			line.Values = append(line.Values, Value{v.Key, m.state[v.Key], v.Is})
			m.state[v.Key] = v.Is
		}
		m.line(line)
		if m.granted[write.Holder] < m.handed {
			m.phantoms++
		}
		return as(Done, "")
	})
	return response.Kind == Done
}

func (m *model) rejects(write Event) bool {
	switch m.rules {
	case compare:
		if write.Token <= m.mark {
			return true
		}
		m.mark = write.Token
	case sealing:
		return write.Token != m.mark || write.Holder != m.owner
	}
	return false
}

func (m *model) line(e Event) {
	m.seq++
	e.Process, e.Seq, e.Lock = Storage, m.seq, "lock"
	m.h = append(m.h, e)
}

// changed returns the values to write: an increment, an append, or a transfer from a to b.
func changed(read []Value, holder string) (values []Value) {
	for _, v := range read {
		next := ""
		switch v.Key {
		case "counter", "b":
			next = plus(v.Is, 1)
		case "a":
			next = plus(v.Is, -1)
		case "list":
			next = strings.TrimSpace(v.Is + " " + strings.TrimPrefix(holder, "holder "))
		}
		values = append(values, Value{v.Key, v.Is, next})
	}
	return values
}

func plus(number string, n int) string {
	i, err := strconv.Atoi(number)
	if err != nil {
		panic(err)
	}
	return strconv.Itoa(i + n)
}
