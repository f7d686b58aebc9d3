package history

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// tokenFormatter returns a function that formats the tokens of a lock. It elides a long common
// prefix, as clock-based tokens have.
func tokenFormatter(s *lockHistory) func(int64) string {
	prefix, differ := "", false
	for _, l := range s.leases {
		text := fmt.Sprint(l.token)
		switch {
		case l.token == 0:
		case prefix == "":
			prefix = text
		case text != prefix:
			differ = true
			n := 0
			for n < min(len(prefix), len(text)) && prefix[n] == text[n] {
				n++
			}
			prefix = prefix[:n]
		}
	}
	cut := 0
	if differ && len(prefix) > 4 {
		cut = len(prefix)
	}
	return func(token int64) string {
		switch text := fmt.Sprint(token); {
		case token == 0:
			return ""
		case cut > 0 && len(text) > cut:
			return "token …" + text[cut:]
		default:
			return "token " + text
		}
	}
}

// valueFormatter returns a function that formats values, with their key if the lock has several.
func valueFormatter(s *lockHistory) func(Value) string {
	keys := map[string]bool{}
	for _, e := range s.events {
		for _, v := range e.Values {
			keys[v.Key] = true
		}
	}
	return func(v Value) string {
		text := v.Is
		if rest, grown := strings.CutPrefix(v.Is, v.Was); grown && len(v.Was) > 8 {
			text = "…" + rest // show only what was appended to a list
		}
		text = truncateLeft(text, 16)
		if text == "" {
			text = "nothing"
		}
		if len(keys) > 1 {
			return v.Key + " = " + text
		}
		return text
	}
}

// label returns the text of r, with its token if both fit in room characters.
func (r row) label(room int) string {
	if long := r.text + ", " + r.token; r.token != "" && utf8.RuneCountInString(long) <= room {
		return long
	}
	return r.text
}

// values formats up to two values, or else their count.
func (a *diagramBuilder) values(values []Value) string {
	if len(values) > 2 {
		return fmt.Sprint(len(values), " entries")
	}
	var all []string
	for _, v := range values {
		all = append(all, a.value(v))
	}
	return strings.Join(all, ", ")
}

// formatState shortens a stored value for use in a sentence.
func formatState(text string) string {
	if text == "" {
		return "nothing"
	}
	return truncateLeft(text, 24)
}

// truncateLeft shortens text to at most limit characters, keeping the end.
func truncateLeft(text string, limit int) string {
	if n := utf8.RuneCountInString(text); n > limit {
		return "…" + string([]rune(text)[n-limit+1:])
	}
	return text
}

// formatDuration formats d as in "12 ms" or "13.4 s".
func formatDuration(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return fmt.Sprintf("%.1f ms", float64(d.Microseconds())/1000)
	case d < 10*time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
