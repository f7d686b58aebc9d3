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

// Limits per run, which keep the page small.
const (
	maxLocks  = 12
	maxEvents = 20000
)

// A section shows the runs of one scenario.
type section struct {
	Name, ScenarioText string
	Runs               []runView
}

type runView struct {
	*Run
	Counts    Counts
	Failed    []Finding
	Locks     []lockView
	Omitted   int  // locks beyond maxLocks
	FullWidth bool // the diagrams need the full page width
	Anchor    string
	EventLog  template.HTML
}

type lockView struct {
	Name    string
	Diagram template.HTML
}

// HTML writes r as a self-contained page.
func (r *Report) HTML(out io.Writer, now time.Time) error {
	var sections []section
	for i, run := range r.Runs {
		if i == 0 || run.Scenario != r.Runs[i-1].Scenario {
			sections = append(sections, section{Name: run.Scenario, ScenarioText: run.ScenarioText})
		}
		last := &sections[len(sections)-1]
		last.Runs = append(last.Runs, newRunView(run, fmt.Sprint("run-", i+1)))
	}
	buffered := bufio.NewWriter(out)
	err := pageTemplate.Execute(buffered, map[string]any{
		"Report": r, "Sections": sections, "When": now.UTC().Format("2006-01-02 15:04 MST"), "Guarantees": Guarantees,
		"CSS": template.CSS(diagramCSS + pageCSS), "JS": template.JS(pageJS), "DiagramCSS": diagramCSS,
	})
	if err != nil {
		return err
	}
	return buffered.Flush()
}

func newRunView(run *Run, anchor string) runView {
	s := runView{Run: run, Counts: Count(run.History, run.Findings), Failed: Failed(run.Findings), Anchor: anchor}
	all := buildDiagrams(run.History, run.Findings)
	locks := run.locks()
	s.Omitted = max(0, len(locks)-maxLocks)
	for _, lock := range locks[:len(locks)-s.Omitted] {
		drawn := all[lock].fold()
		s.FullWidth = s.FullWidth || len(drawn.lanes) > 5
		s.Locks = append(s.Locks, lockView{lock, template.HTML(drawn.svg(run.Title()).String())})
	}
	s.EventLog = template.HTML(eventLog(run.History))
	return s
}

// eventLog lists the events of h as escaped HTML, one per line.
func eventLog(h History) string {
	var b bytes.Buffer
	h = h.Sorted()
	for _, e := range h[:min(len(h), maxEvents)] {
		template.HTMLEscape(&b, []byte(e.String()+"\n"))
	}
	if more := len(h) - maxEvents; more > 0 {
		fmt.Fprintf(&b, "and %d more\n", more)
	}
	return b.String()
}
