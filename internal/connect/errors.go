package connect

import (
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/pitonlock/piton"
)

// Advice that applies to several backends.
const (
	AdviceCredentials     = "check the user and password"
	AdviceMissingDatabase = "create the database, or correct its name in the URL"
	AdviceConnectionLimit = "close other connections, or raise the server's limit"
	AdviceDiskFull        = "free some disk space"
)

// URLError reports a URL that must be corrected before it can be used.
type URLError struct{ Problem string }

func (e *URLError) Error() string { return e.Problem }

// IsURLError reports whether err wraps a [*URLError].
func IsURLError(err error) bool {
	_, ok := errors.AsType[*URLError](err)
	return ok
}

// summaryError wraps errors without repeating their messages.
type summaryError struct {
	text string
	errs []error
}

func (e *summaryError) Error() string   { return e.text }
func (e *summaryError) Unwrap() []error { return e.errs }

// Unavailable returns an error with the given message that wraps [piton.ErrUnavailable] and cause.
func Unavailable(cause error, format string, args ...any) error {
	return &summaryError{fmt.Sprintf(format, args...), []error{piton.ErrUnavailable, cause}}
}

// Mentions reports whether the message of err contains any of the fragments.
func Mentions(err error, fragments ...string) bool {
	return err != nil && slices.ContainsFunc(fragments, func(s string) bool {
		return strings.Contains(err.Error(), s)
	})
}

// IsConnectionError reports whether err is a network failure, which a retry may fix, rather
// than a response from the server.
func IsConnectionError(err error) bool {
	sentinels := []error{driver.ErrBadConn, io.EOF, io.ErrUnexpectedEOF}
	for _, b := range Backends() {
		sentinels = append(sentinels, b.ConnectionErrors...)
	}
	_, isNetError := errors.AsType[net.Error](err) // includes expired deadlines
	return isNetError || slices.ContainsFunc(sentinels, func(s error) bool { return errors.Is(err, s) })
}

// Advice returns "; " and a suggested fix if a backend recognizes err as a refusal by its server.
// It returns "" otherwise, and for errors that already point to the documentation.
func Advice(err error) string {
	if advice := refusalAdvice(err); advice != "" && !Mentions(err, "docs/") {
		return "; " + advice
	}
	return ""
}

func refusalAdvice(err error) string {
	for _, b := range Backends() {
		if b.Advice == nil {
			continue
		}
		if advice := b.Advice(err); advice != "" {
			return advice
		}
	}
	return ""
}

// TTLProblem reports whether err is a coordinator's rejection of the TTL, and explains it.
func TTLProblem(err error) (text string, ok bool) {
	for _, b := range Backends() {
		if b.TTLError == nil {
			continue
		}
		if cause := b.TTLError(err); cause != nil {
			return cause.Error() + "; use a longer --ttl, or lower that setting on all servers", true
		}
	}
	return "", false
}

// RootCause returns the innermost error in err's chain, usually the server's own message. Where
// an error wraps several, it follows the last.
func RootCause(err error) error {
	inner := errors.Unwrap(err)
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all := joined.Unwrap()
		inner = all[len(all)-1]
	}
	if inner == nil {
		return err
	}
	return RootCause(inner)
}

// messageWithoutURL returns the message of err without the URL that a [url.Error] quotes.
func messageWithoutURL(err error) string {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		return urlErr.Err.Error()
	}
	return err.Error()
}
