package sqlscript

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"ariga.io/atlas/sql/migrate"
	"github.com/pitonlock/piton/sqlguard"
)

// A Statement is one SQL statement and its location.
type Statement struct {
	Text   string
	Source string // file name, or a label like "stdin"
	Line   int    // starting at 1
}

// scanners describe each dialect's quoting and compound statements. A wrong split is safe, because
// servers reject a partial statement or several at once. SQLite is the exception; see validate.
var scanners = map[sqlguard.Dialect]migrate.ScannerOptions{
	sqlguard.Postgres: {MatchBeginAtomic: true, MatchDollarQuote: true, OmitDelimiter: true},
	sqlguard.MySQL:    {MatchBegin: true, BackslashEscapes: true, HashComments: true, OmitDelimiter: true},
	sqlguard.SQLite:   {MatchBegin: true, OmitDelimiter: true},
}

// Split splits text into statements, labeled with source. It rejects statements that would begin
// or end a transaction.
func Split(d sqlguard.Dialect, source, text string) ([]Statement, error) {
	found, err := scan(d, text)
	if err != nil {
		return nil, fmt.Errorf("%s line %w", source, err)
	}
	var statements []Statement
	for _, scanned := range found {
		line := 1 + strings.Count(text[:min(scanned.Pos, len(text))], "\n")
		s := Statement{Text: scanned.Text, Source: source, Line: line}
		for i := len(scanned.Comments) - 1; i >= 0; i-- { // MySQL executes /*!40101 SET ... */
			if d == sqlguard.MySQL && executableComment.MatchString(scanned.Comments[i]) {
				s.Text = scanned.Comments[i] + s.Text
			}
		}
		if strings.Trim(s.Text, ";") == "" {
			continue
		}
		if err := validate(d, s.Text); err != nil {
			return nil, fmt.Errorf("%s line %d: %w", source, s.Line, err)
		}
		statements = append(statements, s)
	}
	return statements, nil
}

func scan(d sqlguard.Dialect, text string) ([]*migrate.Stmt, error) {
	text += "\n;" // the last statement may be unterminated
	options := scanners[d]
	// PostgreSQL has backslash escapes only in E'...' strings, but the scanner applies them to all
	// strings or none. Guess, and try the other setting if that fails.
	if d == sqlguard.Postgres {
		options.BackslashEscapes = escapedQuote.MatchString(text)
	}
	found, err := (&migrate.Scanner{ScannerOptions: options}).Scan(text)
	if err == nil || d != sqlguard.Postgres {
		return found, err
	}
	options.BackslashEscapes = !options.BackslashEscapes
	if found, retryErr := (&migrate.Scanner{ScannerOptions: options}).Scan(text); retryErr == nil {
		return found, nil
	}
	return nil, err
}

// statementStart skips the opening of a MySQL executable comment.
const statementStart = `(?is)^(?:/\*M?![0-9]*\s*)?`

var (
	escapedQuote        = regexp.MustCompile(`(?i)\bE'(?:[^'\\]|\\[^']|'')*\\'`) // E'it\'s'
	executableComment   = regexp.MustCompile(`^/\*M?!`)
	rollbackToSavepoint = regexp.MustCompile(`(?i)^ROLLBACK\s+((WORK|TRANSACTION)\s+)?TO\b`)
	streamingCopy       = regexp.MustCompile(`(?is)^COPY\b.*\b(FROM\s+STDIN|TO\s+STDOUT)\b`)
	createStatement     = regexp.MustCompile(`(?i)^CREATE\b`)

	transactionControl = regexp.MustCompile(statementStart +
		`(BEGIN|START\s+TRANSACTION|COMMIT|END|ROLLBACK|ABORT|PREPARE\s+TRANSACTION` +
		`|SET\b.*\bAUTOCOMMIT)\b`)
	neverCommits = regexp.MustCompile(statementStart +
		`(?:(?:SELECT|INSERT|UPDATE|DELETE|REPLACE|WITH|DO|SHOW|SAVEPOINT|RELEASE|ROLLBACK` +
		`|PREPARE|LOAD\s+DATA|SET\s+NAMES)\b|SET\s+(?:SESSION\s+)?[@\w.]+\s*:?=)`)
)

// mayCommit reports whether s may commit implicitly. So many statements do on MySQL and MariaDB
// that any not known to be safe is assumed to.
func (s Statement) mayCommit(d sqlguard.Dialect) bool {
	return d == sqlguard.MySQL && !neverCommits.MatchString(s.Text)
}

var errTransactionControl = errors.New("all statements run in one transaction; remove this one")

// validate checks that a statement can run inside the script's transaction.
func validate(d sqlguard.Dialect, text string) error {
	match := transactionControl.FindStringSubmatch(text)
	if match != nil && !rollbackToSavepoint.MatchString(text) {
		keywords := strings.ToUpper(strings.Join(strings.Fields(match[1]), " "))
		return fmt.Errorf("%s: %w", keywords, errTransactionControl)
	}
	if streamingCopy.MatchString(text) { // the driver would block forever
		return errors.New("COPY cannot use STDIN or STDOUT; use psql with piton admit")
	}
	// The scanner takes a column named "begin" for the start of a block that extends to END.
	// SQLite would execute that END as a commit. Real blocks occur only in CREATE TRIGGER.
	if d == sqlguard.SQLite && !createStatement.MatchString(text) {
		inner, err := (&migrate.Scanner{}).Scan(text)
		if err != nil || len(inner) > 1 {
			return fmt.Errorf("END: %w", errTransactionControl)
		}
	}
	return nil
}
