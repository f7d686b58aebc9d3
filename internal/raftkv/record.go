package raftkv

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/pitonlock/piton"
)

// ErrLeaseNotFound means that a server does not know an etcd lease or a Consul session.
var ErrLeaseNotFound = errors.New("the server does not know the lease or session")

// Value is the JSON content of a lock key or a queue entry.
type Value struct {
	Holder string `json:"holder"`
	Owner  string `json:"owner,omitempty"`
	Offset int64  `json:"offset,omitempty"` // added to the key's revision to form the token

	// Only Consul uses these. Floor makes the value differ each time a token is raised,
	// because Consul may keep the index of a key that is rewritten unchanged.
	TTL   string      `json:"ttl,omitempty"`
	Floor piton.Token `json:"floor,omitempty"`
}

// Encode returns v as JSON.
func (v Value) Encode() []byte {
	data, _ := json.Marshal(v) // strings and integers cannot fail
	return data
}

// Decode parses the content of key into v.
func (v *Value) Decode(key string, data []byte) error {
	if err := json.Unmarshal(data, v); err != nil || v.Holder == "" {
		return ForeignKeyError(key, data)
	}
	return nil
}

// Record is the key of a held lock. A nil *Record stands for a free lock.
type Record[L any] struct {
	Value
	Lock     string
	Created  int64 // revision at which the holder acquired the lock
	Revision int64 // revision of the last write; above Created if the token was raised
	Lease    L
}

// Token returns the holder's fencing token.
func (r *Record[L]) Token() piton.Token { return piton.Token(r.Revision + r.Offset) }

// IsHeldBy reports whether holder has the lock.
func (r *Record[L]) IsHeldBy(holder string) bool { return r != nil && r.Holder == holder }

// HeldError describes the holder to a contender.
func (r *Record[L]) HeldError() *piton.HeldError {
	return &piton.HeldError{Lock: r.Lock, Owner: r.Owner, Token: r.Token()}
}

// Verify returns nil if r is the record of g, and a *[piton.LostError] otherwise.
func (r *Record[L]) Verify(g piton.Grant) error {
	lost := &piton.LostError{Lock: g.Lock, Token: g.Token, Holder: g.Holder}
	switch {
	case r == nil:
		lost.Reason = piton.ReasonExpired
	case r.Holder != g.Holder:
		lost.Reason, lost.By = piton.ReasonTaken, r.Token()
	case r.Token() != g.Token:
		lost.Reason, lost.By = piton.ReasonReplaced, r.Token()
	default:
		return nil
	}
	return lost
}

// Renew renews g if r, which must come from a linearizable read, is its record. keepAlive
// restarts the TTL of a lease and returns that TTL. reread fetches the record again.
func (r *Record[L]) Renew(
	g piton.Grant,
	keepAlive func(L) (time.Duration, error),
	reread func() (*Record[L], error),
) (piton.Grant, error) {
	if err := r.Verify(g); err != nil {
		return piton.Grant{}, err
	}
	ttl, err := keepAlive(r.Lease)
	if errors.Is(err, ErrLeaseNotFound) {
		// A deposed or lagging leader may not know a live lease. The grant is lost only if
		// its key is gone too. Otherwise the outcome is unknown.
		if current, readErr := reread(); readErr == nil && current.Verify(g) != nil {
			err = current.Verify(g)
		}
	}
	if err != nil {
		return piton.Grant{}, err
	}
	g.TTL = ttl
	return g, nil
}
