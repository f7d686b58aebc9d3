package lease

import (
	"strconv"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/script"
)

// Reply codes that all lock scripts use. A package may define more.
const (
	Refused = 0 // nothing changed: the lock is free or belongs to another grant
	Done    = 1 // granted, renewed, released or broken
)

// Reply is the decoded reply of a lock script, which has one of these forms:
//
//	{code}
//	{code, token, strings...}
//	{Refused, token, 1 if same holder}    from renew and release
//	{Refused, token, owner, ms left}      from acquire and break
type Reply struct {
	Code  int64
	Token piton.Token
	Extra []string

	// Conflict reports that another grant has the lock. Token and the fields below describe it.
	Conflict   bool
	SameHolder bool
	Owner      string
	Remaining  time.Duration
}

// ParseReply decodes the reply of a lock script.
func ParseReply(values []any) (Reply, error) {
	if len(values) == 0 {
		return Reply{}, script.UnexpectedReply(values)
	}
	code, ok := values[0].(int64)
	if !ok {
		return Reply{}, script.UnexpectedReply(values)
	}
	if len(values) == 1 {
		return Reply{Code: code}, nil
	}
	r := Reply{Code: code, Conflict: code == Refused}
	if r.Token, ok = parseToken(values[1]); !ok {
		return Reply{}, script.UnexpectedReply(values)
	}
	switch {
	case !r.Conflict:
		for _, value := range values[2:] {
			text, _ := value.(string)
			r.Extra = append(r.Extra, text)
		}
	case len(values) == 3:
		r.SameHolder = values[2] == int64(1)
	case len(values) == 4:
		r.Owner, _ = values[2].(string)
		r.Remaining = parsePTTL(values[3])
	}
	return r, nil
}

// HeldError returns the error for a refused acquire or break.
func (r Reply) HeldError(lock string) error {
	return &piton.HeldError{Lock: lock, Owner: r.Owner, Token: r.Token, Remaining: r.Remaining}
}

// LostError returns the error for a refused renewal or release of g.
func (r Reply) LostError(g piton.Grant) error {
	reason := piton.ReasonExpired
	switch {
	case r.SameHolder:
		reason = piton.ReasonReplaced
	case r.Token > 0:
		reason = piton.ReasonTaken
	}
	return &piton.LostError{Lock: g.Lock, Token: g.Token, Holder: g.Holder, Reason: reason, By: r.Token}
}

// parseToken accepts a number computed by a script or a string read from a key.
func parseToken(value any) (piton.Token, bool) {
	switch v := value.(type) {
	case int64:
		return piton.Token(v), true
	case string:
		n, err := strconv.ParseInt(v, 10, 64)
		return piton.Token(n), err == nil
	}
	return 0, false
}

// parsePTTL converts the PTTL of an existing key. It returns 0, meaning unknown, only for a key
// without a TTL.
func parsePTTL(value any) time.Duration {
	ms, _ := value.(int64)
	if ms < 0 {
		return 0
	}
	return time.Duration(max(ms, 1)) * time.Millisecond // PTTL is 0 in a key's last millisecond
}
