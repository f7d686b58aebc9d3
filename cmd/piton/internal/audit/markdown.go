package audit

import (
	"fmt"
	"io"
	"strings"

	"github.com/pitonlock/piton/internal/check"
)

// Markdown writes r for a pull request comment or a CI job summary.
func (r *Report) Markdown(out io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "# Lock audit\n\n%s\n\n%s\n\n", escape(r.Summary()), escape("Scope: "+r.Scope.String()+"."))
	b.WriteString("| | Item | State | |\n|---|---|---|---|\n")
	for _, i := range r.items() {
		state, note := string(i.State), i.Reason
		if i.State == check.Fail {
			state, note = "**FAIL**", check.Count(len(i.Findings()), "finding")
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", i.ID, escape(i.Title), state, escape(note))
	}
	for _, i := range r.items() {
		i.writeMarkdown(&b)
	}
	if len(r.Gaps) > 0 {
		b.WriteString("\n## Not fully audited\n\n")
		for _, m := range r.Gaps {
			fmt.Fprintf(&b, "* %s\n", escape(m.String()))
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func (i Item) writeMarkdown(b *strings.Builder) {
	if i.State != check.Fail {
		return
	}
	fmt.Fprintf(b, "\n## %s %s\n", i.ID, escape(i.Title))
	for _, g := range i.Groups() {
		b.WriteString("\n")
		for _, f := range g.Findings {
			fmt.Fprintf(b, "* `%s` **%s**: %s (%s)\n", f.Location(), f.Level(), escape(f.Message), g.ID)
		}
		if len(g.Interleaving) > 0 {
			fmt.Fprintf(b, "\n```\n%s\n```\n", strings.Join(g.Interleaving, "\n"))
		}
		fmt.Fprintf(b, "\n%s\n\n%s\n", parseFix(g.Fix).markdown(), g.Source)
	}
	if known := i.Known(); known > 0 {
		fmt.Fprintf(b, "\n%s in the baseline.\n", check.Count(known, "finding"))
	}
}

func (f fix) markdown() string {
	text := "Fix: " + escape(f.Text)
	if f.Code != "" {
		text += "\n\n```\n" + f.Code + "\n```"
	}
	return text
}

// escape quotes Markdown syntax, including the cell separator of tables.
var escape = strings.NewReplacer(`\`, `\\`, "|", `\|`, "*", `\*`, "_", `\_`, "`", "\\`", "<", "&lt;", "[", `\[`, "\n", " ").Replace
