package history

import (
	"bufio"
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"time"
)

var (
	//go:embed page.html
	pageHTML string
	//go:embed page.css
	pageCSS string
	//go:embed page.js
	pageJS string
)

var pageTemplate = template.Must(template.New("page").Parse(pageHTML))

// What a page shows of a play with many locks, or with many events.
const (
	mostLocks  = 12
	mostEvents = 20000
)

// A chapter is one scenario on the page, under each protection.
type chapter struct {
	Name, Story string
	Plays       []shownPlay
}

type shownPlay struct {
	*Play
	Counts   Counts
	Broken   []Finding
	Locks    []shownLock
	Unshown  int  // more locks
	Broad    bool // its drawings have many lanes
	Anchor   string
	Complete template.HTML // every event as text
}

type shownLock struct {
	Name    string
	Drawing template.HTML
}

// HTML writes r as one page that needs no other file.
func (r *Report) HTML(out io.Writer, now time.Time) error {
	var chapters []chapter
	for i, p := range r.Plays {
		if i == 0 || p.Scenario != r.Plays[i-1].Scenario {
			chapters = append(chapters, chapter{Name: p.Scenario, Story: p.Story})
		}
		last := &chapters[len(chapters)-1]
		last.Plays = append(last.Plays, shown(p, fmt.Sprint("play-", i+1)))
	}
	// A page is written in many small pieces, and to a file that may be on a full disk.
	buffered := bufio.NewWriter(out)
	err := pageTemplate.Execute(buffered, map[string]any{
		"Report": r, "Chapters": chapters, "When": now.UTC().Format("2006-01-02 15:04 MST"), "Laws": Laws,
		"CSS": template.CSS(drawingCSS + pageCSS), "JS": template.JS(pageJS), "DrawingCSS": drawingCSS,
	})
	if err != nil {
		return err
	}
	return buffered.Flush()
}

func shown(p *Play, anchor string) shownPlay {
	s := shownPlay{Play: p, Counts: p.Counts(), Anchor: anchor}
	for _, f := range p.Findings {
		if f.Verdict == Violated {
			s.Broken = append(s.Broken, f)
		}
	}
	all := scenes(p.History, p.Findings)
	locks := p.locks()
	s.Unshown = max(0, len(locks)-mostLocks)
	for _, lock := range locks[:len(locks)-s.Unshown] {
		drawn := all[lock].fold()
		s.Broad = s.Broad || len(drawn.lanes) > 5
		s.Locks = append(s.Locks, shownLock{lock, template.HTML(drawn.svg(p.Title()).String())})
	}
	s.Complete = template.HTML(complete(p.History))
	return s
}

// complete is every event of h, a line for each.
func complete(h History) string {
	var b bytes.Buffer
	h = h.InOrder()
	for _, e := range h[:min(len(h), mostEvents)] {
		template.HTMLEscape(&b, []byte(e.String()+"\n"))
	}
	if more := len(h) - mostEvents; more > 0 {
		fmt.Fprintf(&b, "and %d more\n", more)
	}
	return b.String()
}
