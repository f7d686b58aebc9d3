package audit

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/vet"
	"github.com/pitonlock/piton/vet/rule"
)

// Code converts the output of the static analysis to one result per rule.
func Code(tree *vet.Tree) []check.Result {
	files := map[string][]string{}
	var results []check.Result
	for _, r := range vet.Rules {
		result := check.Result{Check: check.Check{ID: r.Code, Item: r.Item(), Title: r.Title}, State: check.Pass}
		if reason := skipReason(tree, r.Item()); reason != "" {
			result.State, result.Reason = check.NotChecked, reason
		}
		for _, f := range tree.Findings {
			if f.Rule == r.Code {
				result.Findings = append(result.Findings, convertFinding(r, f, files))
			}
		}
		if len(result.Findings) > 0 {
			result.State, result.Reason = check.Fail, ""
		}
		results = append(results, result)
	}
	return results
}

// skipReason returns why the code offers no evidence for an item, or "" if it does.
func skipReason(tree *vet.Tree, item string) string {
	has := func(match func(vet.Lock) bool) bool { return slices.ContainsFunc(tree.Locks, match) }
	switch {
	case len(tree.Locks) == 0:
		return "no lock was recognized in the code"
	case slices.Contains([]string{"B2", "D4"}, item) && !has(func(l vet.Lock) bool { return l.Released }):
		return "no lock is released in the code"
	case slices.Contains([]string{"B3", "D1", "D2"}, item) && !has(func(l vet.Lock) bool { return l.Renewed }):
		return "no lock is renewed in the code"
	}
	return ""
}

// convertFinding adds the source line to f. files caches the lines of each file.
func convertFinding(r *rule.Rule, f vet.Finding, files map[string][]string) check.Finding {
	if files[f.File] == nil {
		text, _ := os.ReadFile(f.File) // the source line is optional
		files[f.File] = strings.Split(string(text), "\n")
	}
	finding := check.Finding{
		File: filepath.ToSlash(f.File), Line: f.Line, Column: f.Column,
		Message: f.Sentence, Interleaving: f.Interleaving, Fix: f.Instead, Source: r.URL(),
		Severity: check.Severity(f.Severity), Confidence: check.Confidence(f.Confidence),
	}
	if lines := files[f.File]; f.Line <= len(lines) {
		finding.Text = strings.TrimSuffix(lines[f.Line-1], "\r")
	}
	return finding
}
