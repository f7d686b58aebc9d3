package pitontest

import (
	"cmp"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// writeVerbs begin the requests that write. The row count alone cannot identify them, because for
// other statements a driver may repeat the previous count.
var writeVerbs = []string{
	"INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE", "WITH", "TRUNCATE", "COPY", "LOAD",
	"POST", "PUT", "PATCH",
}

// routineVerbs begin the statements that run a stored routine.
var routineVerbs = []string{"CALL", "DO", "EXEC", "EXECUTE"}

// A call is one SQL statement or HTTP request made by a critical section.
type call struct {
	callSite
	text     string // shortened to one line
	verb     string // first word, in upper case
	internal bool   // accesses Piton's own tables
	mayWrite bool   // invokes a function or procedure, whose writes no driver counts
}

func newCall(request string, site callSite) call {
	c := call{
		callSite: site,
		text:     oneLine(trimLeadingComments(request)),
		internal: strings.Contains(request, "piton_"),
	}
	c.verb, _, _ = strings.Cut(strings.ToUpper(strings.TrimRight(c.text, "; ")), " ")
	invokesFunction := !c.isWrite() && strings.Contains(request, "(")
	c.mayWrite = c.isUserCall() && (invokesFunction || slices.Contains(routineVerbs, c.verb))
	return c
}

func (c call) isUserCall() bool { return c.line != "" && !c.internal }
func (c call) isSetting() bool  { return c.verb == "PRAGMA" || c.verb == "SET" }
func (c call) isBegin() bool    { return c.verb == "BEGIN" || c.verb == "START" }
func (c call) isCommit() bool   { return c.verb == "COMMIT" || c.verb == "END" }
func (c call) isWrite() bool    { return !c.internal && slices.Contains(writeVerbs, c.verb) }
func (c call) isRead() bool     { return c.isUserCall() && !c.isWrite() && !c.isBegin() }

// isRollback reports whether c rolls back a whole transaction, not just to a savepoint.
func (c call) isRollback() bool {
	return c.verb == "ROLLBACK" && !strings.Contains(strings.ToUpper(c.text), " TO ")
}

// key identifies c across runs. A line in a shared helper has a different key for each caller.
func (c call) key() string { return cmp.Or(c.line+c.callers, c.text) }

func (c call) String() string {
	switch {
	case c.line == "":
		return "Piton's own " + c.text
	case c.callers != "":
		return c.line + ": " + c.text + " (from " + c.callers + ")"
	}
	return c.line + ": " + c.text
}

// trimLeadingComments removes the comments that tools such as sqlc put before a statement.
func trimLeadingComments(request string) string {
	for {
		request = strings.TrimSpace(request)
		end := "\n"
		if strings.HasPrefix(request, "/*") {
			end = "*/"
		} else if !strings.HasPrefix(request, "--") {
			return request
		}
		_, rest, more := strings.Cut(request, end)
		if !more {
			return request
		}
		request = rest
	}
}

func oneLine(s string) string {
	s = strings.Join(strings.Fields(s), " ")
	if runes := []rune(s); len(runes) > 120 {
		return string(runes[:117]) + "..."
	}
	return s
}

// A callSite locates a call in the user's code.
type callSite struct {
	line    string // file:line, or "" if Piton made the call itself
	callers string // the lines that led there, innermost first
}

// libraryPrefixes match the functions to skip when looking for the user's code.
var libraryPrefixes = []string{
	"runtime", "database/sql", "net/http", "sync.",
	"github.com/jackc/pgx", "gorm.io", "github.com/jmoiron/sqlx",
	"github.com/pitonlock/piton.",
	"github.com/pitonlock/piton/pitontest.",
	"github.com/pitonlock/piton/sqlguard.",
	"github.com/pitonlock/piton/httpguard.",
	"github.com/pitonlock/piton/internal/guardsql.",
	"github.com/pitonlock/piton/postgres/pgxguard.",
	"github.com/pitonlock/piton/postgres/pgxtest.",
}

// findCallSite returns the innermost run of user frames on the current stack.
func findCallSite() callSite {
	const maxFrames = 4
	var pcs [64]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	var lines []string
	for more := true; more && len(lines) < maxFrames; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if isUserFrame(frame) {
			lines = append(lines, fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line))
		} else if lines != nil {
			break
		}
	}
	if lines == nil {
		return callSite{}
	}
	return callSite{line: lines[0], callers: strings.Join(lines[1:], ", ")}
}

func isUserFrame(f runtime.Frame) bool {
	// Paths in the module cache contain a version.
	isDependency := strings.Contains(f.File, "@v") || strings.Contains(f.File, "/vendor/")
	isLibrary := slices.ContainsFunc(libraryPrefixes, func(prefix string) bool {
		return strings.HasPrefix(f.Function, prefix)
	})
	return f.Function != "" && !isDependency && !isLibrary
}
