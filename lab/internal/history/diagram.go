package history

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A diagram is the sequence diagram of one lock, independent of the output format.
type diagram struct {
	lanes    []string // the participants, from left to right
	rows     []row
	bars     []bar
	unfolded *diagram // the original, if this diagram is folded
}

// A row is an arrow between two lanes, or a note on one. A request and its response share a row.
type row struct {
	at       time.Duration
	from, to int // lane indexes; equal for a note
	style    style
	text     string
	token    string // omitted if it does not fit
	outcome  string // such as "REJECTED"; empty for an ordinary success
	holder   string
}

// A style selects the shape and color of a row. Its value is a CSS class.
type style string

const (
	stylePlain     style = "plain"
	styleWrite     style = "written" // an accepted write
	styleViolation style = "harm"    // an accepted write that violates a guarantee
	styleRejected  style = "refused"
	styleUnknown   style = "unsure" // a request without a response
	styleFault     style = "hit"    // a fault or a lost lease
	styleFolded    style = "folded" // a summary of omitted rows
)

// A bar marks a time interval on a lane.
type bar struct {
	lane     int
	from, to time.Duration
	kind     barKind
}

type barKind string

const (
	leased barKind = "leased" // the worker holds a lease
	stale  barKind = "stale"  // the worker still uses a lease after the next was granted
	faulty barKind = "faulty" // a fault is active
)

// forever is the end of an interval that is still open when the history ends.
const forever = time.Duration(1<<63 - 1)

// A diagramBuilder turns the history of a lock into a diagram.
type diagramBuilder struct {
	*lockHistory
	diagram
	violationLabels map[string]string // by call ID
	token           func(int64) string
	value           func(Value) string
}

// buildDiagrams returns a diagram for each lock in h, highlighting the violations in findings.
func buildDiagrams(h History, findings []Finding) map[string]*diagram {
	all := map[string]*diagram{}
	labels := violationLabels(findings)
	for _, s := range splitByLock(h.Sorted()) {
		a := diagramBuilder{lockHistory: s, violationLabels: labels, token: tokenFormatter(s), value: valueFormatter(s)}
		a.lanes = lanes(s)
		for _, e := range s.events {
			a.addRow(e)
		}
		slices.SortStableFunc(a.rows, func(a, b row) int { return cmp.Compare(a.at, b.at) })
		a.addLeaseBars()
		a.addFaultBars()
		all[s.lock] = &a.diagram
	}
	return all
}

// lanes lists the coordinator, the workers and the storages, in that order.
func lanes(s *lockHistory) []string {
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

func (a *diagramBuilder) lane(name string) int { return slices.Index(a.lanes, name) }

// addRow adds the row for e, if it has one.
func (a *diagramBuilder) addRow(e *Event) {
	r := row{at: e.At, style: stylePlain, from: a.lane(e.Process), holder: e.Holder}
	r.to = r.from
	switch {
	case e.Kind == FaultBegins:
		r.from, r.style, r.text = a.lane(e.To), styleFault, cmp.Or(e.Text, "a fault")
		r.to = r.from
	case e.Kind == FaultEnds:
		r.from, r.style, r.text = a.lane(e.To), styleFault, a.faultEndLabel(e)
		r.to = r.from
	case e.Kind == Held:
		r.text = "checks lock"
	case e.Kind == Lost:
		r.style, r.text = styleFault, "lease lost"
	case e.Kind.IsRequest():
		a.describeCall(e, &r)
	}
	if r.text != "" && r.from >= 0 && r.to >= 0 {
		a.rows = append(a.rows, r)
	}
}

// faultEndLabel describes the end of a fault, or returns "" if the fault was instantaneous.
func (a *diagramBuilder) faultEndLabel(e *Event) string {
	begins := a.call(e).request
	switch {
	case begins == nil:
		return "ends"
	case e.Text != "" && e.Text != begins.Text:
		return e.Text
	case e.At-begins.At < instantaneous:
		return ""
	}
	return "ends after " + formatDuration(e.At-begins.At)
}

// instantaneous is the duration below which a fault is drawn as a single row.
const instantaneous = 200 * time.Millisecond

// describeCall fills in r for the request e. It leaves r.text empty for calls that are not drawn:
// failed acquires and successful renewals.
func (a *diagramBuilder) describeCall(e *Event, r *row) {
	c := a.call(e)
	response := Unknown
	if c.response != nil {
		r.at, response = c.response.At, c.response.Kind
	}
	r.to = a.lane(e.To)
	switch {
	case e.Kind == Acquire && response == Grant:
		r.from, r.to = r.to, r.from
		r.text, r.token, r.holder = "lease", a.token(c.response.Token), c.response.Holder
	case e.Kind == Read && response == Done:
		r.from, r.to = r.to, r.from
		r.text = "reads " + a.values(c.response.Values)
	case e.Kind == Write:
		a.describeWrite(e, c, r)
	case e.Kind == Seal:
		r.text, r.token = "seals", a.token(e.Token)
	case e.Kind == Release && response == Rejected: // expected after a takeover, so not highlighted
		r.text = "late release"
		return
	case e.Kind == Release:
		r.text = "release"
	case response == Unknown:
		r.text = map[Kind]string{Acquire: "requests lock", Read: "reads", Renew: "renews"}[e.Kind]
	case e.Kind == Renew && response == Rejected:
		r.text = "renews"
	}
	switch {
	case r.style == styleViolation:
	case response == Rejected:
		r.style, r.outcome = styleRejected, "REJECTED"
	case response == Unknown:
		r.style, r.outcome = styleUnknown, cmp.Or(r.outcome, "NO REPLY")
	}
	if took := r.at - e.At; took >= slowCall && (e.Kind == Write || e.Kind == Seal) {
		r.outcome = strings.TrimPrefix(r.outcome+", took "+formatDuration(took), ", ")
	}
}

// slowCall is the duration from which a diagram shows how long a write or seal took.
const slowCall = 500 * time.Millisecond

func (a *diagramBuilder) describeWrite(e *Event, c call, r *row) {
	r.style, r.text, r.token = styleWrite, "writes "+a.values(e.Values), a.token(e.Token)
	what := a.violationLabels[e.Call]
	if what != "" {
		r.style, r.outcome = styleViolation, what
	}
	if c.commit == nil {
		return
	}
	r.at = c.commit.At
	if what == "" && (c.response == nil || c.response.Kind == Unknown) {
		r.outcome = "NO REPLY, but written"
	}
	for _, v := range c.commit.Values {
		if strings.HasSuffix(what, "LOST UPDATE") && value(e, v.Key).Was != v.Was {
			r.outcome += ": replaced " + a.value(Value{Key: v.Key, Is: v.Was}) + " unread"
			break
		}
	}
}

// violationLabels maps the call ID of each offending write to its label.
func violationLabels(findings []Finding) map[string]string {
	labels := map[string]string{}
	for _, name := range []struct{ guarantee, text string }{
		{"StorageDecides", "PHANTOM"},
		{"NoLostUpdate", "LOST UPDATE"},
		{"UnknownIsNotNo", "REPORTED AS REJECTED"},
	} {
		for _, f := range findings {
			for _, v := range f.Violations {
				switch {
				case f.Guarantee != name.guarantee:
				case labels[v.call] == "":
					labels[v.call] = name.text
				default:
					labels[v.call] += ", " + name.text
				}
			}
		}
	}
	return labels
}

// addLeaseBars adds a bar for each lease, which ends at its release or loss, and a stale bar for
// the part after the next grant.
func (a *diagramBuilder) addLeaseBars() {
	type open struct{ leased, stale int } // 1-based indexes into bars; 0 for none
	held := map[string]*open{}            // by holder
	holderOf := map[string]string{}       // by worker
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
			end(holderOf[e.Process], e.At) // a killed worker never released its previous lease
			holderOf[e.Process] = e.Holder
			held[e.Holder] = &open{leased: begin(leased, a.lane(e.Process), e.At)}
		case Lost, Release:
			end(e.Holder, e.At)
		case Grant:
			for holder, o := range held {
				if newer, _ := a.isNewer(e.Holder, holder); newer && o.stale == 0 {
					o.stale = begin(stale, a.bars[o.leased-1].lane, e.At)
				}
			}
		}
	}
}

func (a *diagramBuilder) addFaultBars() {
	for _, e := range a.events {
		if e.Kind != FaultBegins || a.lane(e.To) < 0 {
			continue
		}
		b := bar{a.lane(e.To), e.At, forever, faulty}
		if end := a.call(e).response; end != nil {
			b.to = end.At
		}
		a.bars = append(a.bars, b)
	}
}
