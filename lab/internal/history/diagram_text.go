package history

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"
)

// Width is the maximum width of a text diagram. One with up to two workers fits in 80 columns.
const Width = 100

// timeColumns is the width of the timestamps in the left margin.
const timeColumns = 10

// A Color is an ANSI text attribute. The zero value leaves text unchanged.
type Color string

// The colors of terminal output.
const (
	Bold   Color = "1"
	Dim    Color = "2"
	Red    Color = "31"
	Green  Color = "32"
	Yellow Color = "33"
)

// Paint returns s in color c if enabled is set, and s itself otherwise.
func (c Color) Paint(s string, enabled bool) string {
	if !enabled || c == "" {
		return s
	}
	return "\x1b[" + string(c) + "m" + s + "\x1b[0m"
}

var colors = map[style]Color{
	styleViolation: Red, styleRejected: Green, styleUnknown: Yellow, styleFault: Yellow, styleFolded: Dim,
}

// Text draws the lock with the most violations for a terminal.
func (r *Run) Text(out io.Writer, color bool) {
	d := r.mainDiagram()
	if d == nil {
		return
	}
	at := d.columns()
	head := newCanvas()
	for i, name := range d.lanes {
		name = truncateLeft(name, max(8, at[1]-at[0]-1))
		length := utf8.RuneCountInString(name)
		head.put(min(at[i]-length/2, Width-length), name)
	}
	fmt.Fprintln(out, head)
	for _, row := range d.rows {
		fmt.Fprintln(out, colors[row.style].Paint(d.line(row, at).String(), color))
	}
}

// columns returns the column of each lane. The last gap is the widest because it holds the labels
// of all storage calls.
func (d *diagram) columns() []int {
	if len(d.lanes) == 4 {
		return []int{14, 33, 48, 76} // fits the usual labels in 80 columns
	}
	at := []int{timeColumns + 5}
	room := Width - 8 - at[0]
	step := room / max(2, len(d.lanes))
	for i := 1; i < len(d.lanes)-1; i++ {
		at = append(at, at[0]+i*step)
	}
	return append(at, at[0]+room)
}

// line draws r as a summary, a note or a labeled arrow. at holds the column of each lane.
func (d *diagram) line(r row, at []int) canvas {
	c := newCanvas()
	c.put(0, fmt.Sprintf("%9s", formatDuration(r.at)))
	if r.style == styleFolded {
		c.put(timeColumns+2, "⋯ "+r.text)
		return c
	}
	for i, column := range at {
		c.put(column, d.lifeline(i, r.at))
	}
	if r.from == r.to {
		text := map[style]string{styleFault: "■ ", stylePlain: "· "}[r.style] + r.text
		column := at[r.from] + 2
		if length := utf8.RuneCountInString(text); column+length > Width {
			column = at[r.from] - 1 - length
		}
		c.put(column, text)
		return c
	}
	left, right := at[min(r.from, r.to)]+1, at[max(r.from, r.to)]-1
	shaft := map[style]string{styleViolation: "━", styleUnknown: "╌"}[r.style]
	if shaft == "" {
		shaft = "─"
	}
	c.put(left, strings.Repeat(shaft, right-left+1))
	head, end := "▶", right
	if r.to < r.from {
		head, end = "◀", left
	}
	switch r.style {
	case styleRejected:
		head = "✗"
	case styleUnknown:
		head = "?"
	}
	c.put(end, head)
	text := " " + r.caption(right-left-3) + " "
	length := utf8.RuneCountInString(text)
	// Center coordinator labels in the first gap and storage labels in the last, if they fit.
	start := right - length
	if last := at[len(at)-1] - at[len(at)-2] - 1; min(r.from, r.to) == 0 {
		start = left + 1 + max(0, at[1]-at[0]-3-length)/2
	} else if length < last {
		start = right + 1 - (last+length)/2
	}
	c.put(start, text)
	return c
}

// lifeline returns the character for a lane at a given time: thick under a lease, dashed under a
// stale lease and shaded during a fault.
func (d *diagram) lifeline(lane int, at time.Duration) string {
	lifeline := "│"
	for _, b := range d.bars {
		if b.lane != lane || at < b.from || at > b.to {
			continue
		}
		switch b.kind {
		case faulty:
			return "░"
		case stale:
			lifeline = "╏"
		case leased:
			if lifeline == "│" {
				lifeline = "┃"
			}
		}
	}
	return lifeline
}

// caption returns the most detailed description of r that fits in room characters.
func (r row) caption(room int) string {
	short, _, _ := strings.Cut(r.outcome, ":")
	full := r.label(Width)
	for _, text := range []string{
		full + " " + r.outcome, r.text + " " + r.outcome, full + " " + short, r.text + " " + short, short,
	} {
		if text = strings.TrimSpace(text); text != "" && utf8.RuneCountInString(text) <= room {
			return text
		}
	}
	return truncateLeft(cmp.Or(short, r.text), room)
}

// canvas is one line of fixed width.
type canvas []rune

func newCanvas() canvas { return []rune(strings.Repeat(" ", Width)) }

// put writes s at column; what does not fit is cut off.
func (c canvas) put(column int, s string) {
	for _, r := range s {
		if column >= 0 && column < len(c) {
			c[column] = r
		}
		column++
	}
}

func (c canvas) String() string { return strings.TrimRight(string(c), " ") }
