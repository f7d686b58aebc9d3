package history

import (
	"cmp"
	"fmt"
	"html"
	"slices"
	"time"
)

// stripRoom is the height of one lane in an overview.
const stripRoom = 23

// An overview is the whole of a long history in true time, above the rows that are drawn of
// it: who had a lease when, what was hit, and where something was refused or went wrong.
type overview struct {
	*plan
	whole       *scene
	begins, all time.Duration
	lanes       []int // that have anything to show
}

func newOverview(p *plan, whole *scene) *overview {
	o := &overview{plan: p, whole: whole, begins: whole.rows[0].at}
	o.all = max(1, whole.rows[len(whole.rows)-1].at-o.begins)
	for i := range whole.lanes {
		if slices.ContainsFunc(whole.bars, func(b bar) bool { return b.lane == i }) {
			o.lanes = append(o.lanes, i)
		}
	}
	return o
}

func (o *overview) height() int { return stripRoom*len(o.lanes) + 52 }

// at is where a time stands.
func (o *overview) at(t time.Duration) int {
	t = min(max(t-o.begins, 0), o.all)
	return timeRoom + int(float64(o.width-timeRoom-24)*float64(t)/float64(o.all))
}

func (o *overview) draw() {
	for n, lane := range o.lanes {
		y := 24 + stripRoom*n
		fmt.Fprintf(o, `<text class="time" x="%d" y="%d">%s</text><path class="lane" d="M%d %dH%d"/>`,
			timeRoom-8, y+4, html.EscapeString(shortened(o.whole.lanes[lane], 11)), timeRoom, y, o.width-24)
		for _, kind := range []barKind{faulty, leased, stale} {
			o.strip(lane, kind, y)
		}
		o.marks(lane, y)
	}
	y := 18 + stripRoom*len(o.lanes)
	for i := range 5 {
		t := o.begins + o.all*time.Duration(i)/4
		fmt.Fprintf(o, `<text class="tick" x="%d" y="%d">%s</text>`, o.at(t), y+15, span(t))
	}
	fmt.Fprintf(o, `<text class="time" x="%d" y="%d">drawn</text>`, timeRoom-8, y+1)
	drawn := -1
	for _, r := range o.rows {
		if x := o.at(r.at); r.look != folded && x > drawn {
			fmt.Fprintf(o, `<path class="drawn" d="M%d %dv6"/>`, x, y-6)
			drawn = x
		}
	}
}

// strip draws the bars of one kind, those that touch as one.
func (o *overview) strip(lane int, kind barKind, y int) {
	var spans [][2]int
	for _, b := range o.whole.bars {
		if b.lane == lane && b.kind == kind {
			spans = append(spans, [2]int{o.at(b.from), max(o.at(b.to), o.at(b.from)+1)})
		}
	}
	slices.SortFunc(spans, func(a, b [2]int) int { return cmp.Compare(a[0], b[0]) })
	for i := 0; i < len(spans); {
		from, to := spans[i][0], spans[i][1]
		for i++; i < len(spans) && spans[i][0] <= to; i++ {
			to = max(to, spans[i][1])
		}
		fmt.Fprintf(o, `<path class="strip %s" d="M%d %dH%d"/>`, kind, from, y, to)
	}
}

// marks show what was refused and what did harm, one where several would lie on each other.
func (o *overview) marks(lane, y int) {
	last := map[look]int{}
	for _, r := range o.whole.rows {
		x := o.at(r.at)
		if r.from != lane || r.look != harm && r.look != refused || x < last[r.look] {
			continue
		}
		last[r.look] = x + 7
		shape := "m-3-3l6 6m0-6l-6 6"
		if r.look == harm {
			shape = "m0-6l5 9h-10z"
		}
		fmt.Fprintf(o, `<path class="mark %s" d="M%d %d%s"/>`, r.look, x, y-9, shape)
	}
}
