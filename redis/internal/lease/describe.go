package lease

import (
	_ "embed"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/script"
)

//go:embed describe.lua
var describeSource string

// Describe reads the lock whose key it is given. Decode its reply with [ParseEntry].
var Describe = script.New(describeSource)

// Entry is a lease as one server stores it.
type Entry struct {
	piton.Held
	Holder string
}

// ParseEntry decodes a reply of [Describe] and reports whether the lock is held.
func ParseEntry(lock string, values []any) (e Entry, held bool) {
	if len(values) != 5 {
		return Entry{}, false
	}
	e.Lock = lock
	e.Token, held = parseToken(values[0])
	e.Holder, _ = values[1].(string)
	e.Owner, _ = values[2].(string)
	e.Remaining = parsePTTL(values[3])
	if ttl, _ := values[4].(int64); ttl > 0 && e.Remaining > 0 {
		// Every renewal resets the expiry to the full TTL.
		e.HeartbeatAge = max(time.Duration(ttl)*time.Millisecond-e.Remaining, 0)
	}
	return e, held
}
