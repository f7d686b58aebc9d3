package audit

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/check"
)

// A fileType is a kind of file that is scanned for settings.
type fileType struct {
	name    *regexp.Regexp
	comment *regexp.Regexp // matches a comment line
}

var (
	configFile = fileType{
		name:    regexp.MustCompile(`(?i)\.(conf|cnf|ini|ya?ml|env)$|^(docker|container)file`),
		comment: regexp.MustCompile(`^\s*[#;]`),
	}
	sqlFile = fileType{
		name:    regexp.MustCompile(`(?i)\.sql$`),
		comment: regexp.MustCompile(`^\s*([#;]|--)`),
	}
)

// A fileRule finds an unsafe server setting or column type in a file.
type fileRule struct {
	check.Check
	files   fileType
	setting *regexp.Regexp // captures the value
	safe    *regexp.Regexp // matches acceptable values
	impact  string
	fix     string
	source  string
}

var fileRules = []fileRule{
	{
		Check:   check.Check{ID: "file-eviction", Item: "E1", Title: "Redis is configured to evict held locks"},
		files:   configFile,
		setting: regexp.MustCompile(`\bmaxmemory-policy["',:=\s]+([a-z]+(?:-[a-z]+)?)`),
		safe:    regexp.MustCompile(`^noeviction$`),
		impact:  "a full server can evict a held lock",
		fix:     "maxmemory-policy noeviction, or a dedicated Redis for locks",
		source:  "Redis, Key eviction: https://redis.io/docs/latest/develop/reference/eviction/",
	},
	{
		Check:   check.Check{ID: "file-appendonly", Item: "E2", Title: "Redis is configured to lose locks in a restart"},
		files:   configFile,
		setting: regexp.MustCompile(`\bappendonly["',:=\s]+(yes|no)\b`),
		safe:    regexp.MustCompile(`^yes$`),
		impact:  "a restart loses held locks and recent tokens",
		fix:     "appendonly yes",
		source:  "Redis, Persistence: https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/",
	},
	{
		Check:   check.Check{ID: "file-commit", Item: "E2", Title: "PostgreSQL is configured to lose commits in a crash"},
		files:   configFile,
		setting: regexp.MustCompile(`\b(?:synchronous_commit|fsync)\s*=\s*["']?(\w+)`),
		safe:    regexp.MustCompile(`^(on|true|yes|1|local|remote_write|remote_apply)$`),
		impact:  "a crash can lose committed locks and high-water marks",
		fix:     "leave synchronous_commit and fsync on",
		source:  "PostgreSQL, Write Ahead Log: https://www.postgresql.org/docs/current/runtime-config-wal.html",
	},
	{
		Check:   check.Check{ID: "file-token", Item: "E7", Title: "a token column is too small"},
		files:   sqlFile,
		setting: regexp.MustCompile("(?i)\\b\\w*fenc\\w*token\\w*[\"`\\]]?\\s+(int|int4|integer|smallint|mediumint|real|float|double|bigint|int8|numeric|decimal)\\b"),
		safe:    regexp.MustCompile(`(?i)^(bigint|int8|numeric|decimal)$`),
		impact:  "most coordinators' tokens do not fit this type, except in SQLite",
		fix:     "BIGINT NOT NULL DEFAULT 0",
		source:  "PostgreSQL, Numeric types: https://www.postgresql.org/docs/current/datatype-numeric.html",
	},
}

// Files scans the configuration and SQL files under root, skipping unreadable ones. A setting
// that appears in no file has no result, because the server may be configured elsewhere.
func Files(root string) ([]check.Result, error) {
	results := make([]check.Result, len(fileRules))
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return nil
		case d.IsDir() && path != root && isIgnoredDir(d.Name()):
			return filepath.SkipDir
		case !isScannable(d):
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		for i, rule := range fileRules {
			if rule.files.name.MatchString(d.Name()) {
				rule.scan(filepath.ToSlash(rel), string(text), &results[i])
			}
		}
		return nil
	})
	return slices.DeleteFunc(results, func(r check.Result) bool { return r.State == "" }), err
}

func isIgnoredDir(name string) bool {
	return strings.HasPrefix(name, ".") || slices.Contains([]string{"testdata", "vendor", "node_modules"}, name)
}

func isScannable(d fs.DirEntry) bool {
	const maxSize = 1 << 20 // anything larger is data, not configuration
	if !configFile.name.MatchString(d.Name()) && !sqlFile.name.MatchString(d.Name()) {
		return false
	}
	info, err := d.Info()
	return err == nil && info.Mode().IsRegular() && info.Size() <= maxSize
}

// scan merges the matches in one file into result.
func (r fileRule) scan(file, text string, result *check.Result) {
	for n, line := range strings.Split(text, "\n") {
		line = strings.TrimSuffix(line, "\r")
		m := r.setting.FindStringSubmatchIndex(line)
		if m == nil || r.files.comment.MatchString(line) {
			continue
		}
		result.Check = r.Check
		setting, value := strings.Join(strings.Fields(line[m[0]:m[1]]), " "), line[m[2]:m[3]]
		if r.safe.MatchString(value) {
			if result.State == "" {
				result.State, result.Reason = check.Pass, fmt.Sprintf("%s in %s:%d", setting, file, n+1)
			}
			continue
		}
		result.State, result.Reason = check.Fail, ""
		result.Findings = append(result.Findings, check.Finding{
			File: file, Line: n + 1, Column: m[0] + 1, Text: line,
			Message: setting + "; " + r.impact, Fix: r.fix, Source: r.source,
			Severity: check.Warning, Confidence: check.Likely, // the file may be for a server without locks
		})
	}
}
