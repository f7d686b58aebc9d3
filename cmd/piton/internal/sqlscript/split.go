// Package script takes SQL texts apart into statements, for one transaction that
// somebody else begins and commits, and writes what they return.
package sqlscript

import (
	"fmt"
	"regexp"
	"strings"

	"ariga.io/atlas/sql/migrate"
	"github.com/pitonlock/piton/sqlguard"
)

// Statement is one statement and where it was written.
type Statement struct {
	Text   string
	Source string // the file, or what else it was read from
	Line   int    // in it, from 1
}

// scanners know how each database quotes, and how it writes bodies with ; in them. What
// they take apart wrongly is safe: the server is given one statement at a time and
// refuses two, or a half. (SQLite takes two; see refusal.)
var scanners = map[sqlguard.Dialect]migrate.ScannerOptions{
	sqlguard.Postgres: {MatchBeginAtomic: true, MatchDollarQuote: true, OmitDelimiter: true},
	sqlguard.MySQL:    {MatchBegin: true, BackslashEscapes: true, HashComments: true, OmitDelimiter: true},
	sqlguard.SQLite:   {MatchBegin: true, OmitDelimiter: true},
}

// Split returns the statements of text, which comes from source. Those that would end the
// transaction, or begin another one, are refused.
func Split(d sqlguard.Dialect, source, text string) ([]Statement, error) {
	found, err := scan(d, text)
	if err != nil {
		return nil, fmt.Errorf("%s line %w", source, err)
	}
	var statements []Statement
	for _, one := range found {
		s := Statement{Text: one.Text, Source: source, Line: 1 + strings.Count(text[:min(one.Pos, len(text))], "\n")}
		for i := len(one.Comments) - 1; i >= 0; i-- { // some are none: /*!40101 SET ... */
			if d == sqlguard.MySQL && executable.MatchString(one.Comments[i]) {
				s.Text = one.Comments[i] + s.Text
			}
		}
		if strings.Trim(s.Text, ";") == "" {
			continue
		}
		if why := refusal(d, s.Text); why != "" {
			return nil, fmt.Errorf("%s line %d: %s", source, s.Line, why)
		}
		statements = append(statements, s)
	}
	return statements, nil
}

func scan(d sqlguard.Dialect, text string) ([]*migrate.Stmt, error) {
	text += "\n;" // which the last statement may lack
	options := scanners[d]
	if d == sqlguard.Postgres { // the scanner knows backslashes in all strings, or in none
		options.BackslashEscapes = escaped.MatchString(text)
	}
	found, err := (&migrate.Scanner{ScannerOptions: options}).Scan(text)
	if err == nil || d != sqlguard.Postgres {
		return found, err
	}
	options.BackslashEscapes = !options.BackslashEscapes // 'C:\' may be the reason
	if found, unclosed := (&migrate.Scanner{ScannerOptions: options}).Scan(text); unclosed == nil {
		return found, nil
	}
	return nil, err
}

var (
	escaped    = regexp.MustCompile(`(?i)\bE'(?:[^'\\]|\\[^']|'')*\\'`) // E'it\'s'
	executable = regexp.MustCompile(`^/\*M?!`)
	boundary   = regexp.MustCompile(`(?is)^(?:/\*M?![0-9]*\s*)?(BEGIN|START\s+TRANSACTION|COMMIT|END|ROLLBACK|ABORT|PREPARE\s+TRANSACTION|SET\b.*\bAUTOCOMMIT)\b`)
	savepoint  = regexp.MustCompile(`(?i)^ROLLBACK\s+((WORK|TRANSACTION)\s+)?TO\b`)
	stream     = regexp.MustCompile(`(?is)^COPY\b.*\b(FROM\s+STDIN|TO\s+STDOUT)\b`)
	creation   = regexp.MustCompile(`(?i)^CREATE\b`)
	lasting    = regexp.MustCompile(`(?i)^(?:/\*M?![0-9]*\s*)?(?:(?:SELECT|INSERT|UPDATE|DELETE|REPLACE|WITH|DO|SHOW|SAVEPOINT|RELEASE|ROLLBACK|PREPARE|LOAD\s+DATA|SET\s+NAMES)\b|SET\s+(?:SESSION\s+)?[@\w.]+\s*:?=)`)
)

// MayCommit says whether the statement may end the transaction by itself: on MySQL and
// MariaDB all do but those that read and write data, and CALL and EXECUTE may.
func (s Statement) MayCommit(d sqlguard.Dialect) bool {
	return d == sqlguard.MySQL && !lasting.MatchString(s.Text)
}

// refusal says why a statement cannot be carried out within piton's own transaction.
func refusal(d sqlguard.Dialect, text string) string {
	const one = ": all statements run in one transaction, which piton begins and commits; leave it out"
	if found := boundary.FindStringSubmatch(text); found != nil && !savepoint.MatchString(text) {
		return strings.ToUpper(strings.Join(strings.Fields(found[1]), " ")) + one
	}
	if stream.MatchString(text) { // the driver would wait for ever
		return "COPY has no stream here; use INSERT or SELECT, or psql behind what piton admit prints"
	}
	if d == sqlguard.SQLite && !creation.MatchString(text) { // only bodies of triggers have ; in them
		inner, err := (&migrate.Scanner{}).Scan(text)
		if err != nil || len(inner) > 1 {
			return "END" + one
		}
	}
	return ""
}
