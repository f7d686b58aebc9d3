package history

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A scene is what is drawn of one lock, on paper or in a terminal: who takes part, a row for
// each thing that they did, and a bar where somebody had a lease or was hit by a fault.
type scene struct {
	lanes []string
	rows  []row
	bars  []bar
	whole *scene // of what was folded
}

// A row is an arrow between two lanes, or a remark at one. A call and its answer are one.
type row struct {
	at       time.Duration
	from, to int // lanes
	look     look
	text     string
	token    string // left out where there is no room for it
	fate     string // what became of it, where that needs a word
	holder   string
}

// A look says how a row is drawn. Each has a shape of its own, not only a colour.
type look string

const (
	plain   look = "plain"
	written look = "written" // an accepted write
	harm    look = "harm"    // an accepted write that a law forbids
	refused look = "refused"
	unsure  look = "unsure" // without an answer
	hit     look = "hit"    // a fault, or that a lease is lost
	folded  look = "folded" // many rows
)

// A bar stands on a lane from one time to another.
type bar struct {
	lane     int
	from, to time.Duration
	kind     barKind
}

type barKind string

const (
	leased barKind = "leased" // the worker has a lease
	stale  barKind = "stale"  // and uses it although the next one has been granted
	faulty barKind = "faulty" // a fault hits whoever has the lane
)

// forever is the end of what a history does not end.
const forever = time.Duration(1<<63 - 1)

// artist makes a scene.
type artist struct {
	*story
	scene
	harms map[string]string
	token func(int64) string
	value func(Value) string
}

// scenes are those of each lock of h. The findings say which writes did harm.
func scenes(h History, findings []Finding) map[string]*scene {
	all := map[string]*scene{}
	by := harms(findings)
	for _, s := range stories(h.InOrder()) {
		a := artist{story: s, harms: by, token: tokenNames(s), value: valueNames(s)}
		a.lanes = lanes(s)
		for _, e := range s.events {
			a.draw(e)
		}
		slices.SortStableFunc(a.rows, func(a, b row) int { return cmp.Compare(a.at, b.at) })
		a.leases()
		a.faults()
		all[s.lock] = &a.scene
	}
	return all
}

// lanes are the coordinator, the workers and the storages.
func lanes(s *story) []string {
	var workers, storages []string
	add := func(to *[]string, name string) {
		if !slices.Contains(*to, name) {
			*to = append(*to, name)
		}
	}
	for _, e := range s.events {
		if strings.HasPrefix(e.To, Storage) {
			add(&storages, e.To)
		}
		if e.Process != Lab && e.Process != Coordinator {
			add(&workers, e.Process)
		}
	}
	byNumber := func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) } // 2 before 10
	slices.SortFunc(workers, byNumber)
	slices.SortFunc(storages, byNumber)
	return slices.Concat([]string{Coordinator}, workers, storages)
}

func (a *artist) lane(name string) int { return slices.Index(a.lanes, name) }

// draw adds the row of e, if it has one: answers are drawn with their calls.
func (a *artist) draw(e *Event) {
	r := row{at: e.At, look: plain, from: a.lane(e.Process), holder: e.Holder}
	r.to = r.from
	switch {
	case e.Kind == FaultBegins:
		r.from, r.look, r.text = a.lane(e.To), hit, cmp.Or(e.Text, "a fault")
		r.to = r.from
	case e.Kind == FaultEnds:
		r.from, r.look, r.text = a.lane(e.To), hit, a.over(e)
		r.to = r.from
	case e.Kind == Held:
		r.text = "trusts its lease"
	case e.Kind == Lost:
		r.look, r.text = hit, "is told: lease lost"
	case e.Kind.asks():
		a.ask(e, &r)
	}
	if r.text != "" && r.from >= 0 && r.to >= 0 {
		a.rows = append(a.rows, r)
	}
}

// over says that a fault has ended; "" of one that took no time.
func (a *artist) over(e *Event) string {
	begins := a.call(e).asked
	switch {
	case begins == nil:
		return "over"
	case e.At-begins.At < moment:
		return ""
	}
	return "over after " + span(e.At-begins.At)
}

// moment is the most that a fault takes which has no end of its own in a drawing.
const moment = 200 * time.Millisecond

// ask fills the row of a call. Attempts in vain and heartbeats have none.
func (a *artist) ask(e *Event, r *row) {
	c := a.call(e)
	answer := Unknown
	if c.answer != nil {
		r.at, answer = c.answer.At, c.answer.Kind
	}
	r.to = a.lane(e.To)
	switch {
	case e.Kind == Acquire && answer == Grant:
		r.from, r.to = r.to, r.from
		r.text, r.token, r.holder = "lease", a.token(c.answer.Token), c.answer.Holder
	case e.Kind == Read && answer == Done:
		r.from, r.to = r.to, r.from
		r.text = "reads " + a.values(c.answer.Values)
	case e.Kind == Write:
		a.write(e, c, r)
	case e.Kind == Seal:
		r.text, r.token = "seals", a.token(e.Token)
	case e.Kind == Release && answer == Refused: // as it should be, when the lease is another's
		r.text = "late release"
		return
	case e.Kind == Release:
		r.text = "release"
	case answer == Unknown:
		r.text = map[Kind]string{Acquire: "asks for the lock", Read: "reads", Renew: "renews"}[e.Kind]
	case e.Kind == Renew && answer == Refused:
		r.text = "renews"
	}
	switch {
	case r.look == harm:
	case answer == Refused:
		r.look, r.fate = refused, "REFUSED"
	case answer == Unknown:
		r.look, r.fate = unsure, cmp.Or(r.fate, "NO ANSWER")
	}
	if took := r.at - e.At; took >= slow && (e.Kind == Write || e.Kind == Seal) {
		r.fate = strings.TrimPrefix(r.fate+", took "+span(took), ", ")
	}
}

// slow is what takes so long that a drawing says it.
const slow = 50 * time.Millisecond

func (a *artist) write(e *Event, c call, r *row) {
	r.look, r.text, r.token = written, "writes "+a.values(e.Values), a.token(e.Token)
	what := a.harms[e.Call]
	if what != "" {
		r.look, r.fate = harm, what
	}
	if c.commit == nil {
		return
	}
	r.at = c.commit.At
	if what == "" && (c.answer == nil || c.answer.Kind == Unknown) {
		r.fate = "NO ANSWER, but written"
	}
	for _, v := range c.commit.Values {
		if strings.HasSuffix(what, "LOST UPDATE") && value(e, v.Key).Was != v.Was {
			r.fate += ": replaced " + a.value(Value{Key: v.Key, Is: v.Was}) + " unread"
			break
		}
	}
}

// harms names what is wrong with writes, by their calls.
func harms(findings []Finding) map[string]string {
	by := map[string]string{}
	for _, name := range []struct{ law, text string }{
		{"StorageDecides", "PHANTOM"}, {"NoLostUpdate", "LOST UPDATE"}, {"UnknownIsNotNo", "SAID TO BE REFUSED"},
	} {
		for _, f := range findings {
			for _, found := range f.Found {
				switch {
				case f.Law != name.law:
				case by[found.call] == "":
					by[found.call] = name.text
				default:
					by[found.call] += ", " + name.text
				}
			}
		}
	}
	return by
}

// leases adds the bars of those who had one. A worker has it until it gives it back or is
// told that it is lost, and is stale from the next grant on.
func (a *artist) leases() {
	type open struct{ leased, stale int } // places in bars, from 1
	held := map[string]*open{}
	has := map[string]string{} // by worker: the holder whose lease it has
	end := func(holder string, at time.Duration) {
		if o := held[holder]; o != nil {
			a.bars[o.leased-1].to = at
			if o.stale > 0 {
				a.bars[o.stale-1].to = at
			}
			delete(held, holder)
		}
	}
	begin := func(k barKind, lane int, at time.Duration) int {
		a.bars = append(a.bars, bar{lane, at, forever, k})
		return len(a.bars)
	}
	for _, e := range a.events {
		switch e.Kind {
		case Lease:
			end(has[e.Process], e.At) // it forgot that one
			has[e.Process] = e.Holder
			held[e.Holder] = &open{leased: begin(leased, a.lane(e.Process), e.At)}
		case Lost, Release:
			end(e.Holder, e.At)
		case Grant:
			for holder, o := range held {
				if is, _ := a.later(e.Holder, holder); is && o.stale == 0 {
					o.stale = begin(stale, a.bars[o.leased-1].lane, e.At)
				}
			}
		}
	}
}

func (a *artist) faults() {
	for _, e := range a.events {
		if e.Kind != FaultBegins || a.lane(e.To) < 0 {
			continue
		}
		b := bar{a.lane(e.To), e.At, forever, faulty}
		if end := a.call(e).answer; end != nil {
			b.to = end.At
		}
		a.bars = append(a.bars, b)
	}
}
