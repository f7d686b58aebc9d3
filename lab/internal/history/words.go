package history

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// tokenNames writes tokens as short as they can be told apart: those of some coordinators
// have 13 digits, of which the first eight never change.
func tokenNames(s *story) func(int64) string {
	same, differ := "", false
	for _, l := range s.leases {
		text := fmt.Sprint(l.token)
		switch {
		case l.token == 0:
		case same == "":
			same = text
		case text != same:
			differ = true
			n := 0
			for n < min(len(same), len(text)) && same[n] == text[n] {
				n++
			}
			same = same[:n]
		}
	}
	cut := 0
	if differ && len(same) > 4 {
		cut = len(same)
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

// valueNames writes values, with their keys where a lock has several.
func valueNames(s *story) func(Value) string {
	keys := map[string]bool{}
	for _, e := range s.events {
		for _, v := range e.Values {
			keys[v.Key] = true
		}
	}
	return func(v Value) string {
		text := v.Is
		if rest, grown := strings.CutPrefix(v.Is, v.Was); grown && len(v.Was) > 8 {
			text = "…" + rest // one more entry of a long list
		}
		text = shortened(text, 16)
		if text == "" {
			text = "nothing"
		}
		if len(keys) > 1 {
			return v.Key + " = " + text
		}
		return text
	}
}

// label is what r says in so many characters: without its token if it has to be.
func (r row) label(room int) string {
	if long := r.text + ", " + r.token; r.token != "" && utf8.RuneCountInString(long) <= room {
		return long
	}
	return r.text
}

// values are all of them, or how many where a drawing has no room for them.
func (a *artist) values(values []Value) string {
	if len(values) > 2 {
		return fmt.Sprint(len(values), " entries")
	}
	var all []string
	for _, v := range values {
		all = append(all, a.value(v))
	}
	return strings.Join(all, ", ")
}

// wrapped breaks text into lines of at most width characters, between words where it can.
func wrapped(text string, width int) (lines []string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		word = shortened(word, width-2)
		switch {
		case line == "":
			line = word
		case utf8.RuneCountInString(line+" "+word) > width:
			lines = append(lines, line)
			line = "  " + word
		default:
			line += " " + word
		}
	}
	return append(lines, line)
}

// state is how a sentence has a state of the storage.
func state(text string) string {
	if text == "" {
		return "nothing"
	}
	return shortened(text, 24)
}

// shortened leaves the end of a text that has more than most characters.
func shortened(text string, most int) string {
	if n := utf8.RuneCountInString(text); n > most {
		return "…" + string([]rune(text)[n-most+1:])
	}
	return text
}

// span writes a time as people say it: 12 ms, 3.4 s.
func span(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return fmt.Sprintf("%.1f ms", float64(d.Microseconds())/1000)
	case d < 10*time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

// String is e in a line, with all that it has.
func (e Event) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%12.3f ms  %-11s %-13s", float64(e.At.Microseconds())/1000, e.Process, e.Kind)
	for _, part := range []struct{ name, value string }{
		{"to", e.To}, {"lock", e.Lock}, {"token", number(e.Token)}, {"holder", e.Holder}, {"call", e.Call}, {"line", number(e.Seq)},
	} {
		if part.value != "" {
			fmt.Fprintf(&b, " %s %s,", part.name, part.value)
		}
	}
	for _, v := range e.Values {
		if v.Was != "" {
			fmt.Fprintf(&b, " %s %s -> %s,", v.Key, v.Was, v.Is)
		} else {
			fmt.Fprintf(&b, " %s %s,", v.Key, v.Is)
		}
	}
	return strings.TrimRight(strings.TrimSuffix(b.String(), ",")+" "+e.Text, " ")
}

func number(n int64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}
