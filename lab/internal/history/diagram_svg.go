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

// diagramCSS is included once in each HTML or SVG report.
//
//go:embed diagram.css
var diagramCSS string

// Dimensions in SVG user units.
const (
	leftMargin    = 74 // holds the timestamps
	laneGap       = 138
	storageGap    = 60 // widens the last gap, which holds the labels of all storage calls
	rightMargin   = 50
	headerHeight  = 44
	rowHeight     = 27
	outcomeHeight = 13 // added to a row that has an outcome

	charWidth = 8 // upper estimate of the average
)

// An svgImage is the layout and markup of a diagram.
type svgImage struct {
	*diagram
	width, height int
	top           int   // where the lanes start, below any overview
	y             []int // by row
	strings.Builder
}

// svg renders d. The enclosing document must include diagramCSS.
func (d *diagram) svg(title string) *svgImage {
	img := &svgImage{diagram: d}
	img.width = img.x(len(d.lanes)-1) + rightMargin
	var o *overview
	if d.unfolded != nil {
		o = newOverview(img, d.unfolded)
		img.top = o.height()
	}
	img.layOutRows()
	// The minimum width lets three workers fit in the page's narrowest column.
	fmt.Fprintf(img, `<svg viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" style="min-width:%[3]dpx;max-width:%[4]dpx" class="drawing" role="img"><title>%[5]s</title>`,
		img.width, img.height, img.width*7/10, img.width*11/10, html.EscapeString(title))
	fmt.Fprintf(img, `<rect class="paper" width="%d" height="%d"/>`, img.width, img.height)
	if o != nil {
		o.draw()
	}
	for i, name := range d.lanes {
		fmt.Fprintf(img, `<text class="name" x="%d" y="%d">%s</text><path class="lane" d="M%[1]d %[4]dV%[5]d"/>`,
			img.x(i), img.top+20, html.EscapeString(name), img.top+30, img.height-14)
	}
	for _, kind := range []barKind{faulty, leased, stale} {
		for _, b := range d.bars {
			if b.kind == kind {
				img.bar(b)
			}
		}
	}
	for i, r := range d.rows {
		img.row(r, img.y[i])
	}
	img.WriteString("</svg>")
	return img
}

func (img *svgImage) x(lane int) int {
	x := leftMargin + 40 + laneGap*lane
	if lane == len(img.lanes)-1 {
		x += storageGap
	}
	return x
}

// layOutRows computes the y coordinate of each row and the height of the image.
func (img *svgImage) layOutRows() {
	y := img.top + headerHeight
	for i, r := range img.rows {
		y += rowHeight
		if i > 0 {
			y += delayHeight(r.at - img.rows[i-1].at)
		}
		img.y = append(img.y, y)
		if r.outcome != "" {
			y += outcomeHeight
		}
	}
	img.height = y + 34
}

// delayHeight returns the extra space after a delay: 0 up to 10 ms, 12 for 100 ms, 24 for 1 s.
func delayHeight(d time.Duration) int {
	if d < 10*time.Millisecond {
		return 0
	}
	return min(40, int(12*math.Log10(float64(d)/float64(10*time.Millisecond))))
}

// yAt returns the y coordinate of a time, which is on a row or midway between two.
func (img *svgImage) yAt(at time.Duration) int {
	above := img.top + headerHeight - 8
	for i, r := range img.rows {
		switch {
		case r.at == at:
			return img.y[i]
		case r.at > at:
			return (above + img.y[i]) / 2
		}
		above = img.y[i]
	}
	return img.height - 14
}

// isVisible reports whether any unfolded row falls within b.
func (img *svgImage) isVisible(b bar) bool {
	return slices.ContainsFunc(img.rows, func(r row) bool {
		return r.style != styleFolded && b.from <= r.at && r.at <= b.to
	})
}

func (img *svgImage) bar(b bar) {
	x, from, to := img.x(b.lane), img.yAt(b.from), img.yAt(b.to)
	if to-from < 4 && !img.isVisible(b) {
		return
	}
	if b.kind == leased {
		fmt.Fprintf(img, `<rect class="leased" x="%d" y="%d" width="10" height="%d" rx="3"/>`,
			x-5, from, max(4, to-from))
		return
	}
	fmt.Fprintf(img, `<line class="%s" x1="%d" y1="%d" x2="%[2]d" y2="%[4]d"/>`, b.kind, x, from, max(from+4, to))
}

func (img *svgImage) row(r row, y int) {
	if r.style == styleFolded {
		fmt.Fprintf(img, `<rect class="fold" x="%d" y="%d" width="%d" height="20" rx="10"/><text class="folded" x="%d" y="%d">⋯ %s</text>`,
			leftMargin, y-13, img.width-leftMargin-12, (leftMargin+img.width-12)/2, y+1, html.EscapeString(r.text))
		img.time(r, y)
		return
	}
	img.time(r, y)
	x1, x2 := img.x(r.from), img.x(r.to)
	if x1 == x2 {
		img.note(r, x1, y)
		return
	}
	side := 1
	if x2 < x1 {
		side = -1
	}
	x1, x2 = x1+side*7, x2-side*7
	fmt.Fprintf(img, `<path class="arrow %s" d="M%d %dH%d"/>`, r.style, x1, y, x2-side*4)
	switch r.style {
	case styleRejected:
		fmt.Fprintf(img, `<path class="arrow refused" d="M%d %dm-5-5l10 10m0-10l-10 10"/>`, x2-side*5, y)
	case styleUnknown:
		fmt.Fprintf(img, `<text class="label unsure" text-anchor="middle" x="%d" y="%d">?</text>`, x2-side*2, y+5)
	default:
		fmt.Fprintf(img, `<path class="head %s" d="M%d %dl%d-5v10z"/>`, r.style, x2, y, -side*10)
	}
	left, right := img.gap(r)
	img.caption(r, "", r.label((right-left)/(charWidth-1)), left, right, y-5)
	if r.outcome != "" {
		img.caption(r, "outcome "+string(r.style), r.outcome, left, right, y+14)
	}
}

// caption centers text between left and right. Longer text is aligned with the coordinator or
// storage lane instead.
func (img *svgImage) caption(r row, class, text string, left, right, y int) {
	anchor, x := "middle", (left+right)/2
	switch long := utf8.RuneCountInString(text)*(charWidth-1) > right-left-16; {
	case long && min(r.from, r.to) == 0:
		anchor, x = "start", left+10
	case long:
		anchor, x = "end", right-14
	}
	fmt.Fprintf(img, `<text class="label %s" text-anchor="%s" x="%d" y="%d">%s</text>`,
		class, anchor, x, y, html.EscapeString(text))
}

// gap returns the bounds of r's label: the first gap for coordinator calls and the last for
// storage calls. This lines the labels up and keeps them off the bars.
func (img *svgImage) gap(r row) (left, right int) {
	a, b := min(r.from, r.to), max(r.from, r.to)
	if a == 0 {
		return img.x(0), img.x(1)
	}
	return img.x(b - 1), img.x(b)
}

func (img *svgImage) time(r row, y int) {
	fmt.Fprintf(img, `<text class="time" x="%d" y="%d">%s</text>`, leftMargin-16, y+4, formatDuration(r.at))
}

// note draws r to the right of its lane, or to the left of the last lane.
func (img *svgImage) note(r row, x, y int) {
	fmt.Fprintf(img, `<circle class="dot %s" cx="%d" cy="%d" r="4"/>`, r.style, x, y)
	anchor, x := "start", x+16
	if r.from == len(img.lanes)-1 && r.from > 0 {
		anchor, x = "end", x-32
	}
	fmt.Fprintf(img, `<text class="note %s" text-anchor="%s" x="%d" y="%d">%s</text>`,
		r.style, anchor, x, y+4, html.EscapeString(r.text))
}
