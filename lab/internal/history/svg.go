package history

import (
	_ "embed"
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// drawingCSS is once in each page, and in each file with drawings.
//
//go:embed drawing.css
var drawingCSS string

// Measures of a drawing, in its own units.
const (
	timeRoom = 74  // left of the first lane
	laneRoom = 138 // from one lane to the next
	lastRoom = 60  // more before the last one: what is said to a storage always has it
	edgeRoom = 50  // right of the last lane
	headRoom = 44
	rowRoom  = 27
	fateRoom = 13 // more for a row with a fate

	charWidth = 8 // at most, on average
)

// plan is where everything of a scene stands.
type plan struct {
	*scene
	width, height int
	top           int   // of the rows with their lanes
	y             []int // of each row
	strings.Builder
}

// svg draws s. Its style is that of the page or the sheet around it.
func (s *scene) svg(title string) *plan {
	p := &plan{scene: s}
	p.width = p.x(len(s.lanes)-1) + edgeRoom
	var o *overview
	if s.whole != nil {
		o = newOverview(p, s.whole)
		p.top = o.height()
	}
	p.place()
	// Three workers fit into one of the page's columns, however narrow that is.
	fmt.Fprintf(p, `<svg viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" style="min-width:%[3]dpx;max-width:%[4]dpx" class="drawing" role="img"><title>%[5]s</title>`,
		p.width, p.height, p.width*7/10, p.width*11/10, html.EscapeString(title))
	fmt.Fprintf(p, `<rect class="paper" width="%d" height="%d"/>`, p.width, p.height)
	if o != nil {
		o.draw()
	}
	for i, name := range s.lanes {
		fmt.Fprintf(p, `<text class="name" x="%d" y="%d">%s</text><path class="lane" d="M%[1]d %[4]dV%[5]d"/>`, p.x(i), p.top+20, html.EscapeString(name), p.top+30, p.height-14)
	}
	for _, kind := range []barKind{faulty, leased, stale} {
		for _, b := range s.bars {
			if b.kind == kind {
				p.bar(b)
			}
		}
	}
	for i, r := range s.rows {
		p.row(r, p.y[i])
	}
	p.WriteString("</svg>")
	return p
}

func (p *plan) x(lane int) int {
	x := timeRoom + 40 + laneRoom*lane
	if lane == len(p.lanes)-1 {
		x += lastRoom
	}
	return x
}

// place gives each row its height: a little more after a longer time.
func (p *plan) place() {
	y := p.top + headRoom
	for i, r := range p.rows {
		y += rowRoom
		if i > 0 {
			y += pauseRoom(r.at - p.rows[i-1].at)
		}
		p.y = append(p.y, y)
		if r.fate != "" {
			y += fateRoom
		}
	}
	p.height = y + 34
}

// pauseRoom is 0 for what follows at once, 12 for 100 ms, 24 for a second.
func pauseRoom(d time.Duration) int {
	if d < 10*time.Millisecond {
		return 0
	}
	return min(40, int(12*math.Log10(float64(d)/float64(10*time.Millisecond))))
}

// moment is the height of a time: that of a row, or between two.
func (p *plan) moment(at time.Duration) int {
	above := p.top + headRoom - 8
	for i, r := range p.rows {
		switch {
		case r.at == at:
			return p.y[i]
		case r.at > at:
			return (above + p.y[i]) / 2
		}
		above = p.y[i]
	}
	return p.height - 14
}

// has reports whether a row shows b.
func (p *plan) has(b bar) bool {
	return slices.ContainsFunc(p.rows, func(r row) bool { return r.look != folded && b.from <= r.at && r.at <= b.to })
}

func (p *plan) bar(b bar) {
	x, from, to := p.x(b.lane), p.moment(b.from), p.moment(b.to)
	if to-from < 4 && !p.has(b) { // it is in a fold
		return
	}
	if b.kind == leased {
		fmt.Fprintf(p, `<rect class="leased" x="%d" y="%d" width="10" height="%d" rx="3"/>`, x-5, from, max(4, to-from))
		return
	}
	fmt.Fprintf(p, `<line class="%s" x1="%d" y1="%d" x2="%[2]d" y2="%[4]d"/>`, b.kind, x, from, max(from+4, to))
}

func (p *plan) row(r row, y int) {
	if r.look == folded {
		fmt.Fprintf(p, `<rect class="fold" x="%d" y="%d" width="%d" height="20" rx="10"/><text class="folded" x="%d" y="%d">⋯ %s</text>`,
			timeRoom, y-13, p.width-timeRoom-12, (timeRoom+p.width-12)/2, y+1, html.EscapeString(r.text))
		p.time(r, y)
		return
	}
	p.time(r, y)
	x1, x2 := p.x(r.from), p.x(r.to)
	if x1 == x2 {
		p.remark(r, x1, y)
		return
	}
	side := 1
	if x2 < x1 {
		side = -1
	}
	x1, x2 = x1+side*7, x2-side*7
	fmt.Fprintf(p, `<path class="arrow %s" d="M%d %dH%d"/>`, r.look, x1, y, x2-side*4)
	switch r.look {
	case refused:
		fmt.Fprintf(p, `<path class="arrow refused" d="M%d %dm-5-5l10 10m0-10l-10 10"/>`, x2-side*5, y)
	case unsure:
		fmt.Fprintf(p, `<text class="label unsure" text-anchor="middle" x="%d" y="%d">?</text>`, x2-side*2, y+5)
	default:
		fmt.Fprintf(p, `<path class="head %s" d="M%d %dl%d-5v10z"/>`, r.look, x2, y, -side*10)
	}
	// All words to and from a storage stand in the last gap, those of the coordinator in the
	// first: that keeps them off the bars, and one below the other.
	left, right := p.gap(r)
	p.words(r, "", r.label((right-left)/(charWidth-1)), left, right, y-5)
	if r.fate != "" {
		p.words(r, "fate "+string(r.look), r.fate, left, right, y+14)
	}
}

// words stand in the middle of a gap, or begin at the coordinator or end at the storage when
// they are longer than it.
func (p *plan) words(r row, class, text string, left, right, y int) {
	anchor, x := "middle", (left+right)/2
	switch long := utf8.RuneCountInString(text)*(charWidth-1) > right-left-16; {
	case long && min(r.from, r.to) == 0:
		anchor, x = "start", left+10
	case long:
		anchor, x = "end", right-14
	}
	fmt.Fprintf(p, `<text class="label %s" text-anchor="%s" x="%d" y="%d">%s</text>`, class, anchor, x, y, html.EscapeString(text))
}

// gap is where the words of an arrow have room: between two lanes.
func (p *plan) gap(r row) (left, right int) {
	a, b := min(r.from, r.to), max(r.from, r.to)
	if a == 0 {
		return p.x(0), p.x(1)
	}
	return p.x(b - 1), p.x(b)
}

func (p *plan) time(r row, y int) {
	fmt.Fprintf(p, `<text class="time" x="%d" y="%d">%s</text>`, timeRoom-16, y+4, span(r.at))
}

// remark stands right of its lane, or left of the last one.
func (p *plan) remark(r row, x, y int) {
	fmt.Fprintf(p, `<circle class="dot %s" cx="%d" cy="%d" r="4"/>`, r.look, x, y)
	anchor, x := "start", x+16
	if r.from == len(p.lanes)-1 && r.from > 0 {
		anchor, x = "end", x-32
	}
	fmt.Fprintf(p, `<text class="note %s" text-anchor="%s" x="%d" y="%d">%s</text>`, r.look, anchor, x, y+4, html.EscapeString(r.text))
}
