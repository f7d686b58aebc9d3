package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/pitonlock/piton"
)

// Output conventions:
//
//   - Results go to stdout. Under "piton run", stdout belongs to the command.
//   - Diagnostics go to stderr, one line each: what happened and what to do.
//   - --json prints one value, with snake_case keys and durations in milliseconds.
//   - Passwords are never printed: URLs are redacted and driver errors are scrubbed.

// oneLine joins the lines of a driver error and drops repeated prefixes.
var oneLine = strings.NewReplacer(":\n", ": ", "\n", "; ", ": piton: ", ": ")

// logf prints a one-line diagnostic to stderr.
func logf(format string, args ...any) {
	text := oneLine.Replace(strings.TrimPrefix(fmt.Sprintf(format, args...), "piton: "))
	fmt.Fprintln(os.Stderr, "piton: "+strings.Join(strings.Fields(text), " "))
}

func printJSON(v any) error {
	e := json.NewEncoder(os.Stdout)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// printTable prints aligned columns. The titles in header are separated by " | ".
func printTable(out io.Writer, header string, rows [][]string) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, strings.ReplaceAll(header, " | ", "\t"))
	for _, row := range rows {
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	return w.Flush()
}

// quoteName quotes s if it would be ambiguous in a table, and returns "-" if it is empty.
func quoteName(s string) string {
	if s == "" {
		return "-"
	}
	needsQuotes := func(r rune) bool {
		return !unicode.IsGraphic(r) || unicode.IsSpace(r) || r == '"' || r == utf8.RuneError
	}
	if strings.ContainsFunc(s, needsQuotes) || s == "-" {
		return strconv.Quote(s)
	}
	return s
}

// humanize rounds d for display.
func humanize(d time.Duration) string {
	switch {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// describeHolder completes the phrase "the lock is held", leaving out unknown values.
func describeHolder(owner string, token piton.Token, remaining time.Duration) string {
	s := "by an unnamed holder"
	if owner != "" {
		s = "by " + strconv.Quote(owner)
	}
	if token > 0 {
		s += fmt.Sprintf(" with token %d", token)
	}
	if remaining > 0 {
		s += fmt.Sprintf(", expires in %s unless renewed", humanize(remaining))
	}
	return s
}

// describeHeartbeat returns a note on the holder's last heartbeat, or "" if it is unknown.
func describeHeartbeat(h piton.Held) string {
	if h.HeartbeatAge <= 0 {
		return ""
	}
	return fmt.Sprintf(" (last heartbeat %s ago)", humanize(h.HeartbeatAge))
}
