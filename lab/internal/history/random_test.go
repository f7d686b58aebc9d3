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

// A protection is what a small model of a laboratory puts between workers and storage.
type protection int

const (
	nothing protection = iota // leases that end, and no tokens
	compare                   // the storage demands a greater token than that of its last write
	sealing                   // the storage takes writes of the holder who sealed it last
)

// model is a coordinator, a storage and some workers, who take turns at random: each stands
// still between any two of its steps for as long as the dice want, also while an answer is
// on its way. It records what a laboratory records, and knows what really happened.
type model struct {
	dice  *rand.Rand
	rules protection
	lossy bool // answers get lost
	now   time.Duration
	h     History

	holder string // at the coordinator
	until  time.Duration
	token  int64

	state      map[string]string // of the storage
	mark       int64
	owner      string
	seq        int64
	grants     int
	granted    map[string]int // by holder: the how manieth it was
	handed     int            // the newest that was handed out
	phantoms   int            // writes that were accepted from those who had been followed
	unanswered int
}

// ttl is that of 20 events, of which a turn under a lease has about a dozen.
const ttl = 20 * time.Millisecond

func play(seed uint64, rules protection, lossy bool, turns int) *model {
	m := &model{dice: rand.New(rand.NewPCG(seed, 7)), rules: rules, lossy: lossy, granted: map[string]int{}, state: map[string]string{"counter": "0", "list": "", "a": "50", "b": "50"}}
	var workers []func() (struct{}, bool)
	for n := range 4 {
		next, stop := iter.Pull(m.worker(n, turns))
		defer stop()
		workers = append(workers, next)
	}
	for len(workers) > 0 {
		i := m.dice.IntN(len(workers))
		for range 1 + m.dice.IntN(12) { // a few steps at once, or nobody would ever finish in time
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

// call records a call and its answer; what it does happens at some moment between them.
func (m *model) call(pause func(), e Event, effect func(id string) Event) Event {
	id := fmt.Sprint("call ", len(m.h))
	e.Call = id
	m.note(e)
	pause()
	answer := effect(id)
	pause()
	if m.lossy && e.Kind == Write && m.dice.IntN(8) == 0 {
		m.unanswered++
		answer.Kind, answer.Text = Unknown, "the answer was lost"
	}
	answer.Process, answer.Call = e.Process, id
	m.note(answer)
	return answer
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
			return Event{Kind: Refused, Holder: holder}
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
	for range 1 + m.dice.IntN(2) {
		if !m.change(pause, as) {
			return
		}
	}
	m.note(as(Ends, ""))
	m.call(pause, as(Release, Coordinator), func(string) Event {
		if m.holder == holder {
			m.holder = ""
		}
		return as(Done, "")
	})
}

func (m *model) seal(lease Event) Event {
	if lease.Token < m.mark {
		lease.Kind = Refused
		return lease
	}
	m.mark, m.owner, lease.Kind = lease.Token, lease.Holder, Done
	return lease
}

// change reads and writes something, and reports whether that was answered with yes.
func (m *model) change(pause func(), as func(Kind, string) Event) bool {
	keys := [][]string{{"counter"}, {"list"}, {"a", "b"}}[m.dice.IntN(3)]
	read := m.call(pause, as(Read, Storage), func(string) Event {
		e := as(Done, "")
		for _, key := range keys {
			e.Values = append(e.Values, Value{Key: key, Is: m.state[key]})
		}
		return e
	})
	write := as(Write, Storage)
	write.Values = changed(read.Values, as(Write, "").Holder)
	answer := m.call(pause, write, func(id string) Event {
		if m.refuses(write) {
			return as(Refused, "")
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
	return answer.Kind == Done
}

func (m *model) refuses(write Event) bool {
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

// changed is what a worker makes of what it has read: one more, one more entry, or one
// moved from a to b.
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
