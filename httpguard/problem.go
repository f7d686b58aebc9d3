package httpguard

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/pitonlock/piton"
)

const (
	typePrefix  = "https://pkg.go.dev/github.com/pitonlock/piton/httpguard#"
	contentType = "application/problem+json"

	// problemHeader carries the problem in a response to HEAD, which has no body.
	problemHeader = "Fencing-Problem"
)

// Values of [Problem.Type], with their status codes.
const (
	TypeMalformed  = typePrefix + "TypeMalformed"  // 400: invalid or repeated header
	TypeWrongLock  = typePrefix + "TypeWrongLock"  // 403: the route requires another lock
	TypeStale      = typePrefix + "TypeStale"      // 412: another holder has sealed the storage
	TypeNotSealed  = typePrefix + "TypeNotSealed"  // 412: the fence has not been sealed
	TypeRequired   = typePrefix + "TypeRequired"   // 428: missing header
	TypeRolledBack = typePrefix + "TypeRolledBack" // 400, 413, 500, 503: not applied
	TypeUnknown    = typePrefix + "TypeUnknown"    // 500, 503: may have been applied
)

var titles = map[string]string{
	TypeMalformed:  "The fence is malformed",
	TypeWrongLock:  "The fence is for another lock",
	TypeStale:      "The fence is stale",
	TypeNotSealed:  "The storage has not recorded this fence",
	TypeRequired:   "A fence is required",
	TypeRolledBack: "The request was not applied",
	TypeUnknown:    "The outcome is unknown",
}

// Problem is an error response in RFC 9457 format. It never includes the current holder's ID,
// which would let the client impersonate that holder.
//
// A Problem from [CheckResponse] wraps a *[piton.StaleError] or [piton.ErrNotSealed] if the storage
// rejected the fence, and [piton.ErrUnknown] if the request may have been applied. Otherwise the
// request was not applied and Type gives the reason.
type Problem struct {
	Type   string      `json:"type"`
	Title  string      `json:"title"`
	Status int         `json:"status"`
	Detail string      `json:"detail,omitempty"`
	Lock   string      `json:"lock,omitempty"`  // the lock that the route requires
	Token  piton.Token `json:"token,omitempty"` // the token that the client sent
	Mark   piton.Token `json:"mark,omitempty"`  // the high-water mark, for TypeStale

	cause error
}

// ServeHTTP writes p as the response.
func (p *Problem) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	sent := *p
	if sent.Title == "" {
		sent.Title = titles[p.Type]
	}
	body, err := json.Marshal(sent)
	if err != nil { // strings and numbers always marshal
		http.Error(w, http.StatusText(http.StatusInternalServerError), http.StatusInternalServerError)
		return
	}
	if r.Method == http.MethodHead {
		// DEL is invalid in a header and is the only control character that JSON leaves unescaped.
		w.Header().Set(problemHeader, strings.ReplaceAll(string(body), "\x7f", `\u007f`))
	}
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(p.Status)
	_, _ = w.Write(body)
}

func (p *Problem) Error() string {
	s := fmt.Sprintf("httpguard: %d", p.Status)
	switch {
	case p.Title != "":
		s += " " + p.Title
	case titles[p.Type] != "":
		s += " " + titles[p.Type]
	}
	if p.Detail != "" {
		s += ": " + p.Detail
	}
	if p.cause != nil {
		s += ": " + p.cause.Error()
	}
	return s
}

// Unwrap returns the underlying error, if any.
func (p *Problem) Unwrap() error { return p.cause }

// rejectionProblem returns the 412 response if err is the storage's rejection of f, or else nil.
func rejectionProblem(f piton.Fence, err error) *Problem {
	var stale *piton.StaleError
	switch {
	case errors.As(err, &stale) && stale.Fence == f:
		detail := "The storage has recorded a newer token."
		if stale.Mark.Token == f.Token {
			detail = "The storage has recorded this token for another holder."
		}
		p := newProblem(TypeStale, http.StatusPreconditionFailed, detail, f)
		p.Mark = stale.Mark.Token
		return p
	case errors.Is(err, piton.ErrNotSealed):
		return newProblem(TypeNotSealed, http.StatusPreconditionFailed, "Seal before reading or writing.", f)
	}
	return nil
}

func newProblem(kind string, status int, detail string, f piton.Fence) *Problem {
	return &Problem{Type: kind, Status: status, Detail: detail, Lock: f.Lock, Token: f.Token}
}
