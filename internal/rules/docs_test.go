package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pitonlock/piton/guardtest"
	"github.com/pitonlock/piton/locktest"
)

// auditPage is mostly generated from the analyzers' comments and test data.
const auditPage = "docs/audit.md"

// captures returns the first group of each match of pattern.
func captures(pattern, text string) []string {
	var all []string
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

func collapseSpace(text string) string { return strings.Join(strings.Fields(text), " ") }

// allCode concatenates the files with the given extensions.
func allCode(t *testing.T, extensions ...string) string {
	var code strings.Builder
	for _, text := range readFiles(t, extensions...) {
		code.WriteString(text)
	}
	return code.String()
}

func TestSnippetsAreCompiled(t *testing.T) {
	code := collapseSpace(allCode(t, ".go"))
	for page, text := range readFiles(t, ".md") {
		if page == auditPage {
			continue
		}
		for _, snippet := range captures("(?s)```go\n(.*?)```", text) {
			if !strings.Contains(code, collapseSpace(snippet)) {
				t.Errorf("%s: no Go file contains this snippet:\n%s", page, snippet)
			}
		}
	}
}

func TestLinksResolve(t *testing.T) {
	pages := readFiles(t, ".md")
	for page, text := range pages {
		for _, link := range captures(`\]\(([\w./#-]+)\)`, regexp.MustCompile("(?s)```.*?```").ReplaceAllString(text, "")) {
			file, anchor, _ := strings.Cut(link, "#")
			target := page
			if file != "" {
				target = filepath.ToSlash(filepath.Join(filepath.Dir(page), file))
			}
			if _, err := os.Stat(filepath.Join(root, target)); err != nil || anchor != "" && !hasAnchor(pages[target], anchor) {
				t.Errorf("%s: broken link %s", page, link)
			}
		}
	}
	for _, page := range captures(`(docs/[\w/-]+\.md)`, allCode(t, ".go", ".sql", ".lua")) {
		if pages[page] == "" {
			t.Errorf("the code refers to %s, which does not exist", page)
		}
	}
}

func hasAnchor(page, anchor string) bool {
	punctuation := regexp.MustCompile(`[^\w -]`)
	for _, heading := range captures(`(?m)^#+ (.*)`, page) {
		if strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-") == anchor {
			return true
		}
	}
	return strings.Contains(page, `id="`+anchor+`"`)
}

func TestProseIsWrapped(t *testing.T) {
	for page, text := range readFiles(t, ".md") {
		if page == auditPage {
			continue
		}
		inCode := false
		for i, line := range strings.Split(text, "\n") {
			if strings.HasPrefix(line, "```") {
				inCode = !inCode
			}
			if !inCode && utf8.RuneCountInString(line) > 200 {
				t.Errorf("%s:%d: line is too long; wrap near 100 columns", page, i+1)
			}
		}
	}
}

func TestTroubleshootingQuotesRealErrors(t *testing.T) {
	code := allCode(t, ".go", ".sql", ".lua")
	messages := captures("(?m)^### `(.*?)`", readFiles(t, ".md")["docs/troubleshooting.md"])
	if len(messages) == 0 {
		t.Fatal("docs/troubleshooting.md quotes no error")
	}
	for _, message := range messages {
		if !strings.Contains(code, message) {
			t.Errorf("docs/troubleshooting.md: %q is not in the code", message)
		}
	}
}

func TestGuaranteesPageIsCurrent(t *testing.T) {
	page := readFiles(t, ".md")["docs/guarantees.md"]
	var names []string
	for _, g := range locktest.Guarantees {
		names = append(names, g.Name)
	}
	for _, g := range guardtest.Guarantees {
		names = append(names, g.Name)
	}
	for _, name := range names {
		if !strings.Contains(page, name) {
			t.Errorf("docs/guarantees.md does not mention %s", name)
		}
	}
	code := allCode(t, ".go")
	for _, test := range captures(`\b(Test[A-Z]\w*)`, page) {
		if !strings.Contains(code, "func "+test+"(") {
			t.Errorf("docs/guarantees.md mentions %s, which does not exist", test)
		}
	}
}
