package sqlfence

import (
	"errors"
	"fmt"
	"strings"
)

// checkExpression rejects text that could escape the parentheses it is placed in within a trigger.
// Whether the expression is valid SQL is left to the database.
func checkExpression(text string) error {
	invalid := func(what string) error {
		return fmt.Errorf("sqlfence: lock expression %q %s; want one SQL expression, such as 'account:' || account_id", text, what)
	}
	if strings.TrimSpace(text) == "" {
		return invalid("is empty")
	}
	if strings.ContainsAny(text, "\\\x00") {
		return invalid("contains a backslash or NUL") // databases disagree on their meaning
	}
	depth := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\'' || c == '"' || c == '`':
			end := strings.IndexByte(text[i+1:], c)
			if end < 0 {
				return invalid(fmt.Sprintf("has a quote %c that is not closed", c))
			}
			before, after := strings.TrimSpace(text[:i]), strings.TrimSpace(text[i+end+2:])
			if c == '\'' && (strings.HasSuffix(before, "+") || strings.HasPrefix(after, "+")) {
				return invalid("uses + on a string, which does not concatenate")
			}
			i += end + 1 // an escaped quote scans as two adjacent strings, which is equivalent here
		case c == '(':
			depth++
		case c == ')':
			if depth--; depth < 0 {
				return invalid("closes a parenthesis that is not open")
			}
		case c == ',' && depth == 0:
			return invalid("has several values")
		case c == ';':
			return invalid("contains a semicolon")
		case c == '#', strings.HasPrefix(text[i:], "--"), strings.HasPrefix(text[i:], "/*"):
			return invalid("contains a comment")
		case c == '$': // could end the dollar-quoted body of a PostgreSQL function
			return invalid("contains a $")
		}
	}
	if depth > 0 {
		return invalid("has a parenthesis that is not closed")
	}
	return nil
}

// stripQuoted removes strings and quoted names from an expression that passed checkExpression.
func stripQuoted(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if strings.IndexByte("'\"`", text[i]) >= 0 {
			i += strings.IndexByte(text[i+1:], text[i]) + 1
			continue
		}
		b.WriteByte(text[i])
	}
	return b.String()
}

// quotedNames returns the double-quoted names in an expression that passed checkExpression.
func quotedNames(text string) (names []string) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\'', '`':
			i += strings.IndexByte(text[i+1:], text[i]) + 1
		case '"':
			name, rest, err := unquote(text[i:])
			if err != nil {
				return names
			}
			names = append(names, name)
			i = len(text) - len(rest) - 1
		}
	}
	return names
}

func doubleQuote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// quoteString returns s as a SQL string literal. s must not contain a backslash; table names and
// lock expressions that do are rejected earlier.
func quoteString(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// splitTableName parses "table" or "schema.table". Either part may be quoted.
func splitTableName(name string) (parts []string, err error) {
	bad := fmt.Errorf("invalid table name %q; want table or schema.table, optionally quoted", name)
	if strings.ContainsAny(name, "\x00\\") {
		return nil, errors.New("a table name with a backslash or NUL is not supported")
	}
	for rest := name; ; {
		var part string
		if rest != "" && (rest[0] == '"' || rest[0] == '`') {
			part, rest, err = unquote(rest)
			if err != nil {
				return nil, bad
			}
		} else {
			end := strings.IndexByte(rest, '.')
			if end < 0 {
				end = len(rest)
			}
			part, rest = rest[:end], rest[end:]
		}
		parts = append(parts, part)
		switch {
		case part == "" || len(parts) > 2:
			return nil, bad
		case rest == "":
			return parts, nil
		case rest[0] != '.':
			return nil, bad
		}
		rest = rest[1:]
	}
}

// unquote parses the quoted name at the start of s. A doubled quote is an escaped quote.
func unquote(s string) (name, rest string, err error) {
	quote := s[:1]
	for at := 1; ; {
		end := strings.Index(s[at:], quote)
		if end < 0 {
			return "", "", errors.New("not closed")
		}
		at += end + 1
		if !strings.HasPrefix(s[at:], quote) {
			return strings.ReplaceAll(s[1:at-1], quote+quote, quote), s[at:], nil
		}
		at++
	}
}
