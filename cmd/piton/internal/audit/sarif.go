package audit

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"path"
	"strings"
	"unicode/utf16"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/vet"
)

// object is a JSON object.
type object map[string]any

// SARIF writes r in SARIF 2.1.0. Findings on servers get no location, because GitHub rejects
// uploads with locations that are not in a file.
func (r *Report) SARIF(out io.Writer) error {
	rules, results, items := []object{}, []object{}, []object{}
	occurrences := map[string]int{}
	for _, item := range r.items() {
		items = append(items, object{"id": item.ID, "title": item.Title, "state": item.State, "reason": item.Reason})
		for _, result := range item.Results {
			rules = append(rules, sarifRule(result.Check))
			for _, f := range result.Findings {
				key := baselineKey(result.Check, f)
				occurrences[key]++
				entry := sarifResult(result.Check, f)
				entry["ruleIndex"] = len(rules) - 1
				entry["partialFingerprints"] = object{"piton/v1": fingerprint(key, occurrences[key])}
				results = append(results, entry)
			}
		}
	}
	notes := []object{}
	for _, m := range r.Gaps {
		notes = append(notes, object{"level": "warning", "message": object{"text": m.String()}})
	}
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(object{
		"$schema": "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json",
		"version": "2.1.0",
		"runs": []object{{
			"tool":        object{"driver": object{"name": "piton audit", "informationUri": "https://github.com/pitonlock/piton", "rules": rules}},
			"columnKind":  "utf16CodeUnits",
			"results":     results,
			"invocations": []object{{"executionSuccessful": true, "toolExecutionNotifications": notes}},
			"properties":  object{"checklist": items},
		}},
	})
}

func sarifRule(c check.Check) object {
	rule := object{
		"id": c.ID, "shortDescription": object{"text": capitalize(c.Title)},
		"properties": object{"tags": []string{"locks", c.Item}},
	}
	if r := vet.Find(c.ID); r != nil {
		rule["name"] = r.Name
		rule["helpUri"] = r.URL()
		rule["defaultConfiguration"] = object{"level": r.Severity()}
		rule["help"] = object{
			"text":     fmt.Sprintf("%s\n\nHow it fails:\n\n%s\n\nFix: %s", r.Why, r.Fails, r.Instead),
			"markdown": fmt.Sprintf("%s\n\n```\n%s\n```\n\n%s", r.Why, r.Fails, parseFix(r.Instead).markdown()),
		}
	}
	return rule
}

func sarifResult(c check.Check, f check.Finding) object {
	text := f.Message
	if f.File == "" {
		text = f.Where + ": " + text
	}
	result := object{
		"ruleId": c.ID, "level": f.Severity, "message": object{"text": strings.Join(append([]string{text}, f.Interleaving...), "\n")},
		"properties": object{"confidence": f.Confidence},
	}
	if f.File != "" {
		result["locations"] = []object{{"physicalLocation": object{
			"artifactLocation": artifact(f.File),
			"region":           object{"startLine": f.Line, "startColumn": utf16Column(f)},
		}}}
	}
	if f.Known {
		result["suppressions"] = []object{{"kind": "external", "justification": "It is in the baseline."}}
	}
	return result
}

// artifact returns the location of a file. Files outside the audited directory are absolute.
func artifact(file string) object {
	if path.IsAbs(file) {
		return object{"uri": (&url.URL{Scheme: "file", Path: file}).String()}
	}
	return object{"uri": (&url.URL{Path: file}).String(), "uriBaseId": "%SRCROOT%"}
}

// utf16Column converts the byte column of f to UTF-16 code units.
func utf16Column(f check.Finding) int {
	before := f.Text[:min(max(f.Column-1, 0), len(f.Text))]
	return cmp.Or(len(utf16.Encode([]rune(before))), f.Column-1) + 1
}

// fingerprint identifies the nth finding with a baseline key, even after the code moves.
func fingerprint(key string, n int) string {
	sum := sha256.Sum256([]byte(key))
	return fmt.Sprintf("%s:%d", hex.EncodeToString(sum[:8]), n)
}

func capitalize(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}
