package history

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"
)

// Width is how many columns a drawing in a terminal has at most.
const Width = 100

// timeColumns are left of the first lane.
const timeColumns = 10

// The colours of a terminal, by look.
var colours = map[look]string{harm: "31", refused: "32", unsure: "33", hit: "33", folded: "2"}

// text draws s for a terminal, a line for each row.
func (s *scene) text(out io.Writer, colour bool) {
	at := s.columns()
	head := newCanvas()
	for i, name := range s.lanes {
		name = shortened(name, max(8, at[1]-at[0]-1))
		head.put(min(at[i]-utf8.RuneCountInString(name)/2, Width-utf8.RuneCountInString(name)), name)
	}
	fmt.Fprintln(out, head)
	for _, r := range s.rows {
		fmt.Fprintln(out, painted(s.line(r, at).String(), colours[r.look], colour))
	}
}

// columns are where the lanes stand. The last gap is wider: what is said to a storage
// always has it.
func (s *scene) columns() []int {
	at := []int{timeColumns + 5}
	room := Width - 8 - at[0]
	step := room / max(2, len(s.lanes))
	for i := 1; i < len(s.lanes)-1; i++ {
		at = append(at, at[0]+i*step)
	}
	return append(at, at[0]+room)
}

func (s *scene) line(r row, at []int) canvas {
	c := newCanvas()
	c.put(0, fmt.Sprintf("%9s", span(r.at)))
	if r.look == folded {
		c.put(timeColumns+2, "⋯ "+r.text)
		return c
	}
	for i, column := range at {
		c.put(column, s.pole(i, r.at))
	}
	if r.from == r.to {
		text := map[look]string{hit: "■ ", plain: "· "}[r.look] + r.text
		column := at[r.from] + 2
		if length := utf8.RuneCountInString(text); column+length > Width {
			column = at[r.from] - 1 - length
		}
		c.put(column, text)
		return c
	}
	left, right := at[min(r.from, r.to)]+1, at[max(r.from, r.to)]-1
	shaft := map[look]string{harm: "━", unsure: "╌"}[r.look]
	if shaft == "" {
		shaft = "─"
	}
	c.put(left, strings.Repeat(shaft, right-left+1))
	head, end := "▶", right
	if r.to < r.from {
		head, end = "◀", left
	}
	switch r.look {
	case refused:
		head = "✗"
	case unsure:
		head = "?"
	}
	c.put(end, head)
	text := " " + r.words(right-left-3) + " "
	length := utf8.RuneCountInString(text)
	// The words stand in the same gap as in a drawing, or go on from there.
	start := right - length
	if last := at[len(at)-1] - at[len(at)-2] - 1; r.from*r.to == 0 {
		start = left + 1 + max(0, at[1]-at[0]-3-length)/2
	} else if length < last {
		start = right + 1 - (last+length)/2
	}
	c.put(start, text)
	return c
}

// pole is a lane at a moment: thick under a lease, broken where it is stale, grey in a fault.
func (s *scene) pole(lane int, at time.Duration) string {
	pole := "│"
	for _, b := range s.bars {
		if b.lane != lane || at < b.from || at > b.to {
			continue
		}
		switch b.kind {
		case faulty:
			return "░"
		case stale:
			pole = "╏"
		case leased:
			if pole == "│" {
				pole = "┃"
			}
		}
	}
	return pole
}

// words are the label and the fate of r, or as much of both as there is room for.
func (r row) words(room int) string {
	short, _, _ := strings.Cut(r.fate, ":")
	for _, text := range []string{r.label(Width) + " " + r.fate, r.text + " " + r.fate, r.label(Width) + " " + short, r.text + " " + short, short} {
		if text = strings.TrimSpace(text); text != "" && utf8.RuneCountInString(text) <= room {
			return text
		}
	}
	return shortened(cmp.Or(short, r.text), room)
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
