package audit

import (
	_ "embed"
	"html/template"
	"io"
	"strings"
	"time"

	"github.com/pitonlock/piton/internal/check"
)

//go:embed report.html
var page string

var pageTemplate = template.Must(template.New("report").Funcs(template.FuncMap{
	"step":       parseStep,
	"source":     parseSource,
	"fix":        parseFix,
	"trim":       strings.TrimSpace,
	"capitalize": capitalize,
	"count":      check.Count,
}).Parse(page))

// A step is one line of an interleaving. Actor is a letter, or empty for an external event.
type step struct{ Actor, Action string }

func parseStep(s string) step {
	actor, action, _ := strings.Cut(s, "  ")
	if len(actor) != 1 {
		return step{Action: strings.TrimSpace(s)}
	}
	return step{actor, action}
}

type link struct{ Title, URL string }

func parseSource(s string) link {
	if title, url, ok := strings.Cut(s, ": http"); ok {
		return link{title, "http" + url}
	}
	if strings.HasPrefix(s, "http") {
		return link{"Explanation and examples", s}
	}
	return link{Title: s}
}

// HTML writes r as a self-contained, printable page.
func (r *Report) HTML(out io.Writer, now time.Time) error {
	open := len(r.NewFindings(check.Note))
	return pageTemplate.Execute(out, map[string]any{
		"Report": r, "When": now.UTC().Format("2006-01-02 15:04 MST"),
		"Pass": r.Count(check.Pass), "Fail": r.Count(check.Fail), "NotChecked": r.Count(check.NotChecked),
		"Open": open, "Known": len(r.Findings()) - open,
	})
}
