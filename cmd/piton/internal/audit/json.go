package audit

import (
	"encoding/json"
	"io"

	"github.com/pitonlock/piton/internal/check"
)

// JSON writes r as one object that starts with the totals.
func (r *Report) JSON(out io.Writer) error {
	open := r.NewFindings(check.Note)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	return e.Encode(struct {
		Findings map[check.Severity]int `json:"findings"` // not counting the baseline
		Known    int                    `json:"known"`
		Items    map[string]int         `json:"items"`
		*Report
	}{
		Findings: countBySeverity(open),
		Known:    len(r.Findings()) - len(open),
		Items:    map[string]int{"pass": r.Count(check.Pass), "fail": r.Count(check.Fail), "not_checked": r.Count(check.NotChecked)},
		Report:   r,
	})
}
