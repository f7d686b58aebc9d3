package history

import (
	"cmp"
	"fmt"
	"html"
	"slices"
	"time"
)

// stripHeight is the height of one lane in an overview.
const stripHeight = 23

// An overview is a timeline above a folded SVG diagram. It shows all leases, faults, rejections
// and violations to scale.
type overview struct {
	*svgImage
	unfolded      *diagram
	start, length time.Duration
	lanes         []int // indexes of the lanes that have bars
}

func newOverview(img *svgImage, unfolded *diagram) *overview {
	o := &overview{svgImage: img, unfolded: unfolded, start: unfolded.rows[0].at}
	o.length = max(1, unfolded.rows[len(unfolded.rows)-1].at-o.start)
	for i := range unfolded.lanes {
		if slices.ContainsFunc(unfolded.bars, func(b bar) bool { return b.lane == i }) {
			o.lanes = append(o.lanes, i)
		}
	}
	return o
}

func (o *overview) height() int { return stripHeight*len(o.lanes) + 52 }

// at returns the x coordinate of time t.
func (o *overview) at(t time.Duration) int {
	t = min(max(t-o.start, 0), o.length)
	return leftMargin + int(float64(o.width-leftMargin-24)*float64(t)/float64(o.length))
}

func (o *overview) draw() {
	for n, lane := range o.lanes {
		y := 24 + stripHeight*n
		fmt.Fprintf(o, `<text class="time" x="%d" y="%d">%s</text><path class="lane" d="M%d %dH%d"/>`,
			leftMargin-8, y+4, html.EscapeString(truncateLeft(o.unfolded.lanes[lane], 11)), leftMargin, y, o.width-24)
		for _, kind := range []barKind{faulty, leased, stale} {
			o.strip(lane, kind, y)
		}
		o.marks(lane, y)
	}
	y := 18 + stripHeight*len(o.lanes)
	for i := range 5 {
		t := o.start + o.length*time.Duration(i)/4
		fmt.Fprintf(o, `<text class="tick" x="%d" y="%d">%s</text>`, o.at(t), y+15, formatDuration(t))
	}
	fmt.Fprintf(o, `<text class="time" x="%d" y="%d">drawn</text>`, leftMargin-8, y+1)
	drawn := -1
	for _, r := range o.rows {
		if x := o.at(r.at); r.style != styleFolded && x > drawn {
			fmt.Fprintf(o, `<path class="drawn" d="M%d %dv6"/>`, x, y-6)
			drawn = x
		}
	}
}

// strip draws a lane's bars of one kind, merging those that overlap.
func (o *overview) strip(lane int, kind barKind, y int) {
	var spans [][2]int
	for _, b := range o.unfolded.bars {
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

// marks draws a lane's rejections and violations, skipping marks that would overlap.
func (o *overview) marks(lane, y int) {
	last := map[style]int{}
	for _, r := range o.unfolded.rows {
		x := o.at(r.at)
		if r.from != lane || r.style != styleViolation && r.style != styleRejected || x < last[r.style] {
			continue
		}
		last[r.style] = x + 7
		shape := "m-3-3l6 6m0-6l-6 6"
		if r.style == styleViolation {
			shape = "m0-6l5 9h-10z"
		}
		fmt.Fprintf(o, `<path class="mark %s" d="M%d %d%s"/>`, r.style, x, y-9, shape)
	}
}
