//go:build unix

package cli

import (
	"encoding/json"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// A proofSummary is the verdict and the table rows, as parsed from one output format.
type proofSummary struct {
	verdict string
	runs    []string
}

var (
	textRun  = regexp.MustCompile(`(?m)^(\S+) +(none|compare|sealed) +(\d+) +(\d+) +(\d+) +(\d+)  \S`)
	pageRun  = regexp.MustCompile(`(?s)<td>([^<]*)</td><td><a href="#run-\d+">(\w+)</a></td>\s*<td class="n">(\d+)</td><td class="n[ bad]*">(\d+)</td><td class="n[ bad]*">(\d+)</td><td class="n">(\d+)</td>`)
	pageWord = regexp.MustCompile(`(?s)<h1>(\w+)</h1>\s*<p class="reason">(.*?)\.</p>`)
)

func parseProofText(text string) (t proofSummary) {
	_, verdict, _ := strings.Cut(text, "\nverdict: ")
	t.verdict, _, _ = strings.Cut(verdict, "\n")
	for _, m := range textRun.FindAllStringSubmatch(text, -1) {
		t.runs = append(t.runs, strings.Join(m[1:], " "))
	}
	return t
}

func parseProofHTML(page string) (t proofSummary) {
	if m := pageWord.FindStringSubmatch(page); m != nil {
		t.verdict = m[1] + " - " + html.UnescapeString(m[2])
	}
	scenario := ""
	for _, m := range pageRun.FindAllStringSubmatch(page, -1) {
		if m[1] != "" { // only the first row of a scenario names it
			scenario = m[1]
		}
		t.runs = append(t.runs, scenario+" "+strings.Join(m[2:], " "))
	}
	return t
}

func parseProofJSON(t *testing.T, text string) (all proofSummary) {
	t.Helper()
	var r struct {
		Verdict, Reason string
		Runs            []struct {
			Scenario, Protection string
			Writes               int
			Phantom              int `json:"phantom_writes"`
			Lost                 int `json:"lost_updates"`
			Rejected             int `json:"refused_writes"`
		}
	}
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		t.Fatal(err)
	}
	all.verdict = r.Verdict + " - " + r.Reason
	for _, run := range r.Runs {
		all.runs = append(all.runs, fmt.Sprint(run.Scenario, " ", run.Protection, " ", run.Writes, " ", run.Phantom, " ", run.Lost, " ", run.Rejected))
	}
	return all
}

func TestLongProveFormatsAgree(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		runs  int
		args  []string
		parse func(t *testing.T, stdout string) proofSummary
	}{
		{"text", 4, nil, func(_ *testing.T, out string) proofSummary { return parseProofText(out) }},
		{"JSON", 2, []string{"--json", "--protection", "none"}, parseProofJSON},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			report := filepath.Join(t.TempDir(), "proof.html")
			p := start(t, nil, append([]string{"prove", "--scenario", "pause,flush", "--report", report}, tt.args...)...)
			select {
			case <-p.ended:
			case <-time.After(5 * time.Minute):
				t.Fatalf("still running; stderr %q", p.stderr.String())
			}
			page, err := os.ReadFile(report)
			if err != nil {
				t.Fatalf("%v; stderr %q", err, p.stderr.String())
			}
			out, inPage := tt.parse(t, p.stdout.String()), parseProofHTML(string(page))
			if fmt.Sprint(out) != fmt.Sprint(inPage) || len(out.runs) != tt.runs {
				t.Errorf("stdout says %q, the page %q; want the same of %d runs", out, inPage, tt.runs)
			}
			code := 1
			if strings.HasPrefix(out.verdict, "protected - ") || strings.HasPrefix(out.verdict, "kept - ") {
				code = 0
			}
			if got := p.cmd.ProcessState.ExitCode(); got != code {
				t.Errorf("exit code %d, want %d: %s", got, code, out.verdict)
			}
		})
	}
}
