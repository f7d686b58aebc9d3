package piton

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// MaxToken is the largest token a coordinator may grant. It is 2^53 - 1, so that Lua and
// JavaScript, which store numbers as floats, represent every token exactly.
const MaxToken Token = 1<<53 - 1

// MaxLockBytes is the maximum length of a lock name in bytes.
const MaxLockBytes = 512

// A Token is a fencing token, from 1 to [MaxToken]. Each new holder of a lock gets a greater
// token, though not necessarily the next number. Tokens of different locks are not comparable.
type Token int64

// A Fence identifies one acquisition of a lock and accompanies each write made under it.
//
// Holder is a random ID. Guards compare it as well as Token, because a coordinator that has lost
// its data may issue the same token twice.
type Fence struct {
	Lock   string
	Token  Token
	Holder string
}

// String encodes f as printable ASCII for use in an HTTP header, environment variable or log:
//
//	42;lock="invoices/7";holder="8d3f..."
//
// The syntax is that of an RFC 8941 item. A value that is not printable ASCII is written as a
// byte sequence: base64 between colons.
func (f Fence) String() string {
	return strconv.FormatInt(int64(f.Token), 10) + ";lock=" + formatParamValue(f.Lock) + ";holder=" + formatParamValue(f.Holder)
}

// ParseFence parses the output of [Fence.String]. It returns an error if s is malformed, the
// token is outside 1 to [MaxToken], or the lock name fails [ValidateLock].
func ParseFence(s string) (Fence, error) {
	fail := func(format string, args ...any) (Fence, error) {
		return Fence{}, fmt.Errorf("piton: fence %q: %s; want TOKEN;lock=\"NAME\";holder=\"ID\"", truncate(s), fmt.Sprintf(format, args...))
	}
	number, rest, _ := strings.Cut(strings.Trim(s, " "), ";")
	token, err := strconv.ParseInt(number, 10, 64)
	const maxDigits = 16 // of MaxToken
	if err != nil || len(number) > maxDigits {
		return fail("the token %q is not an integer", truncate(number))
	}
	if token < 1 || Token(token) > MaxToken {
		return fail("the token %d is outside 1..%d", token, MaxToken)
	}
	f := Fence{Token: Token(token)}
	seen := map[string]bool{}
	for rest != "" {
		var key, value string
		key, value, rest, err = cutParam(rest)
		if err != nil {
			return fail("%v", err)
		}
		if seen[key] {
			return fail("parameter %q appears twice", key)
		}
		seen[key] = true
		switch key {
		case "lock":
			f.Lock = value
		case "holder":
			f.Holder = value
		default:
			return fail("unknown parameter %q", truncate(key))
		}
	}
	if !seen["lock"] || f.Holder == "" {
		return fail("the lock or the holder is missing")
	}
	if err := ValidateLock(f.Lock); err != nil {
		return fail("%v", err)
	}
	return f, nil
}

// ValidateLock returns an error unless name is a valid lock name: 1 to [MaxLockBytes] bytes of
// UTF-8 with no NUL character. The same rule applies to every coordinator and guard.
func ValidateLock(name string) error {
	switch {
	case name == "":
		return errors.New("piton: the lock name is empty; want 1 to 512 bytes of UTF-8")
	case len(name) > MaxLockBytes:
		return fmt.Errorf("piton: the lock name has %d bytes; want 1 to %d", len(name), MaxLockBytes)
	case !utf8.ValidString(name):
		return fmt.Errorf("piton: the lock name %q is not valid UTF-8", truncate(name))
	case strings.ContainsRune(name, 0):
		return fmt.Errorf("piton: the lock name %q contains a NUL character, which PostgreSQL cannot store", truncate(name))
	}
	return nil
}

func formatParamValue(s string) string {
	for i := range len(s) {
		if s[i] < 0x20 || s[i] > 0x7e {
			return ":" + base64.StdEncoding.EncodeToString([]byte(s)) + ":"
		}
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

// cutParam splits `key=value;rest` and decodes the value.
func cutParam(s string) (key, value, rest string, err error) {
	s = strings.TrimLeft(s, " ")
	key, s, ok := strings.Cut(s, "=")
	if !ok || s == "" {
		return "", "", "", fmt.Errorf("parameter %q has no value", truncate(key))
	}
	switch s[0] {
	case ':':
		encoded, after, ok := strings.Cut(s[1:], ":")
		raw, decodeErr := base64.StdEncoding.DecodeString(encoded)
		if !ok || decodeErr != nil {
			return "", "", "", fmt.Errorf("parameter %q is not a byte sequence", key)
		}
		value, s = string(raw), after
	case '"':
		value, s, ok = unquote(s[1:])
		if !ok {
			return "", "", "", fmt.Errorf("parameter %q is not a string", key)
		}
	default:
		return "", "", "", fmt.Errorf("parameter %q is neither a string nor a byte sequence", key)
	}
	if s == "" {
		return key, value, "", nil
	}
	if s[0] != ';' || len(s) == 1 {
		return "", "", "", fmt.Errorf("unexpected text %q after parameter %q", truncate(s), key)
	}
	return key, value, s[1:], nil
}

// unquote reads an RFC 8941 string whose opening quote has been consumed.
func unquote(s string) (value, rest string, ok bool) {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			return b.String(), s[i+1:], true
		case c == '\\':
			i++
			if i == len(s) || s[i] != '"' && s[i] != '\\' {
				return "", "", false
			}
			b.WriteByte(s[i])
		case c < 0x20 || c > 0x7e:
			return "", "", false
		default:
			b.WriteByte(c)
		}
	}
	return "", "", false
}

// truncate shortens untrusted input for use in an error message.
func truncate(s string) string {
	const maxLen = 80
	if len(s) <= maxLen {
		return s
	}
	return s[:maxLen] + "..."
}
