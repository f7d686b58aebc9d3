package audit

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/check"
)

// A Baseline holds accepted findings, as a count for each line of the baseline file.
//
// A finding is identified by its check, file and source text, not by its line number. It stays
// accepted when the code moves, and counts as new when the line changes.
type Baseline map[string]int

// ReadBaseline parses the output of [Report.WriteBaseline].
func ReadBaseline(in io.Reader) (Baseline, error) {
	b := Baseline{}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<20)
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimRight(lines.Text(), "\r\t ")
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
		case !strings.Contains(line, "\t"):
			return nil, fmt.Errorf("line %d is not a finding: %.60q; regenerate the file with --write-baseline", n, line)
		default:
			b[line]++
		}
	}
	return b, lines.Err()
}

// ApplyBaseline marks the findings that b lists as known.
func (r *Report) ApplyBaseline(b Baseline) {
	remaining := maps.Clone(b)
	r.forEachFinding(func(c check.Check, f *check.Finding) {
		if key := baselineKey(c, *f); remaining[key] > 0 {
			remaining[key]--
			f.Known = true
		}
	})
}

// WriteBaseline writes one line per finding, sorted to keep diffs small.
func (r *Report) WriteBaseline(out io.Writer) error {
	const header = "# Findings that piton audit --baseline ignores: check, location, source line. Delete fixed ones.\n"
	var lines []string
	r.forEachFinding(func(c check.Check, f *check.Finding) { lines = append(lines, baselineKey(c, *f)+"\n") })
	slices.Sort(lines)
	_, err := io.WriteString(out, header+strings.Join(lines, ""))
	return err
}

func baselineKey(c check.Check, f check.Finding) string {
	source := strings.Join(strings.Fields(f.Text), " ")
	return strings.TrimRight(c.ID+"\t"+cmp.Or(f.File, f.Where)+"\t"+source, "\t")
}
