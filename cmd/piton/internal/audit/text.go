package audit

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/check"
)

// Text writes r for a terminal. Findings start with FILE:LINE:COLUMN, which editors recognize.
func (r *Report) Text(out io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Audit of %s\n", r.Scope)
	for _, c := range r.Chapters {
		if reason, ok := c.missingInputs(); ok {
			fmt.Fprintf(&b, "\n%s  %s: not checked (%s)\n", c.ID, c.Title, reason)
			continue
		}
		fmt.Fprintf(&b, "\n%s  %s\n", c.ID, c.Title)
		for _, i := range c.Items {
			i.writeText(&b)
		}
	}
	if len(r.Gaps) > 0 {
		b.WriteString("\nNot fully audited:\n")
		for _, m := range r.Gaps {
			fmt.Fprintf(&b, "  %s\n", m)
		}
	}
	fmt.Fprintf(&b, "\n%s\n", r.Summary())
	_, err := io.WriteString(out, b.String())
	return err
}

// missingInputs reports whether all items of c were skipped for lack of the same input.
func (c Chapter) missingInputs() (reason string, ok bool) {
	reason = c.Items[0].Reason
	differs := func(i Item) bool { return i.State != check.NotChecked || i.Reason != reason }
	return reason, strings.HasPrefix(reason, "needs ") && !slices.ContainsFunc(c.Items, differs)
}

func (i Item) writeText(b *strings.Builder) {
	word := string(i.State)
	if i.State == check.Fail {
		word = "FAIL"
	}
	fmt.Fprintf(b, "%s  %-11s  %s", i.ID, word, i.Title)
	if i.Reason != "" {
		fmt.Fprintf(b, " (%s)", i.Reason)
	}
	b.WriteString("\n")
	for _, g := range i.Groups() {
		for _, f := range g.Findings {
			fmt.Fprintf(b, "%s: %s: %s (%s)\n", f.Location(), f.Level(), f.Message, g.ID)
		}
		for _, step := range g.Interleaving {
			fmt.Fprintf(b, "        %s\n", step)
		}
		fix := parseFix(g.Fix)
		fmt.Fprintf(b, "    Fix: %s\n", strings.ReplaceAll(fix.Text, "\n", " "))
		if fix.Code != "" {
			fmt.Fprintf(b, "        %s\n", strings.ReplaceAll(fix.Code, "\n", "\n        "))
		}
		fmt.Fprintf(b, "    %s\n", g.Source)
	}
	if known := i.Known(); known > 0 {
		fmt.Fprintf(b, "    %s in the baseline\n", check.Count(known, "finding"))
	}
}

func (g Gap) String() string {
	if g.What == "" {
		return g.Reason
	}
	return g.What + ": " + g.Reason
}

// String lists what was audited.
func (s Scope) String() string {
	var all []string
	if s.Patterns != nil {
		all = append(all, strings.Join(s.Patterns, " ")+" ("+check.Count(s.Packages, "package")+", "+check.Count(len(s.Locks), "lock")+")")
	}
	if s.Coordinator != "" {
		all = append(all, "the coordinator "+s.Coordinator)
	}
	if s.Storage != "" {
		storage := "the storage " + s.Storage
		if len(s.Tables) > 0 {
			storage += " (" + strings.Join(s.Tables, ", ") + ")"
		}
		all = append(all, storage)
	}
	return strings.Join(all, ", ")
}

// Summary returns the totals in one line.
func (r *Report) Summary() string {
	open := r.NewFindings(check.Note)
	text := "No findings"
	if len(open) > 0 {
		var parts []string
		counts := countBySeverity(open)
		for _, s := range check.Severities {
			if counts[s] > 0 {
				parts = append(parts, check.Count(counts[s], string(s)))
			}
		}
		text = check.Count(len(open), "finding") + " (" + strings.Join(parts, ", ") + ")"
	}
	if known := len(r.Findings()) - len(open); known > 0 {
		text += fmt.Sprintf(", and %d in the baseline", known)
	}
	return fmt.Sprintf("%s. Of %d items, %d pass, %d fail and %d were not checked.",
		text, len(r.items()), r.Count(check.Pass), r.Count(check.Fail), r.Count(check.NotChecked))
}
