// Package redact removes passwords from URLs and from messages that may quote them.
package redact

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

const mask = "xxxxx" // the same as url.URL.Redacted

var (
	// secretOption matches a password in a query string or a key=value connection string.
	secretOption = regexp.MustCompile(`(?i)([a-z_]*(?:pass(?:word|wd|file|phrase)?|pwd|secret|token)=)[^&\s;]*`)

	// nonNumericPort matches "host:x", which may be "user:password" with the host left out.
	nonNumericPort = regexp.MustCompile(`^((?:\[[^\]/]*\]|[^:/\[]*):)[0-9]*[^0-9/?#]`)

	// Schemes are listed here, not registered, so that a URL is redacted correctly even if its
	// backend is not linked.
	multiHostScheme = regexp.MustCompile(`(?i)^(rediss?\+(sentinel|cluster)|redlocks?|etcds?)$`)
	tokenOnlyScheme = regexp.MustCompile(`(?i)^consuls?$`) // a lone user name is a token

	hostList  = regexp.MustCompile(`^((\[[^\]/]*\]|[^:,/\[]*)(:[0-9]+)?(,|$|[/?#].*$))*$`)
	plainWord = regexp.MustCompile(`^(\pL+|[0-9]+)$`)
)

// URL returns raw with its passwords masked. raw may be malformed: everything between the scheme
// and the last @ counts as credentials, and without an @ so does a port that is not a number.
func URL(raw string) string {
	scheme, rest, hasScheme := strings.Cut(raw, "://")
	if !hasScheme {
		scheme, rest = "", raw
	}
	isHostList := multiHostScheme.MatchString(scheme) && hostList.MatchString(rest)
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		user, _, hasPassword := strings.Cut(rest[:at], ":")
		switch {
		case hasPassword:
			user += ":" + mask
		case tokenOnlyScheme.MatchString(scheme):
			user = mask
		}
		rest = user + rest[at:]
	} else if m := nonNumericPort.FindStringSubmatch(rest); m != nil && hasScheme && !isHostList {
		rest = m[1] + mask
	}
	if hasScheme {
		rest = scheme + "://" + rest
	}
	return secretOption.ReplaceAllString(rest, "${1}"+mask)
}

// HasPassword reports whether raw contains a password.
func HasPassword(raw string) bool { return URL(raw) != raw }

// Text masks the passwords of the given URLs in text.
func Text(text string, urls ...string) string {
	for _, raw := range urls {
		redacted := URL(raw)
		text = strings.ReplaceAll(text, raw, redacted)
		for _, secret := range secrets(raw) {
			text = maskSecret(text, secret, redacted)
		}
	}
	return text
}

// Error applies [Text] to the message of err and preserves its chain. It returns nil for nil.
func Error(err error, urls ...string) error {
	if err == nil {
		return nil
	}
	text := Text(err.Error(), urls...)
	if text == err.Error() {
		return err
	}
	return &redactedError{text, err}
}

type redactedError struct {
	text string
	err  error
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.err }

// maskSecret masks secret in text. A secret that is an ordinary word, or also the host, user or
// database, is masked only where a password would appear. Masking it everywhere would garble
// the message, and the gaps would reveal it.
func maskSecret(text, secret, redactedURL string) string {
	if !plainWord.MatchString(secret) && !strings.Contains(redactedURL, secret) {
		return strings.ReplaceAll(text, secret, mask)
	}
	text = strings.NewReplacer(
		":"+secret+"@", ":"+mask+"@",
		"//"+secret+"@", "//"+mask+"@",
	).Replace(text)
	return secretOption.ReplaceAllStringFunc(text, func(option string) string {
		name, value, _ := strings.Cut(option, "=")
		if rest, ok := strings.CutPrefix(value, secret); ok {
			value = mask + rest
		}
		return name + "=" + value
	})
}

// secrets returns the passwords in raw, both escaped and unescaped. It omits those of one or two
// characters, which would match inside unrelated words.
func secrets(raw string) []string {
	var found []string
	scheme, rest, _ := strings.Cut(raw, "://")
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		user, password, ok := strings.Cut(rest[:at], ":")
		if !ok && tokenOnlyScheme.MatchString(scheme) {
			password = user
		}
		unescaped, _ := url.PathUnescape(password) // empty if malformed
		found = append(found, password, unescaped)
	}
	for _, option := range secretOption.FindAllString(raw, -1) {
		_, value, _ := strings.Cut(option, "=")
		unescaped, _ := url.QueryUnescape(value)
		found = append(found, value, unescaped)
	}
	return slices.DeleteFunc(found, func(s string) bool { return len(s) <= 2 || s == mask })
}
