package sqllock

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton"
)

// WithStrictExpiry makes expiry independent of the server's clock. A waiter takes over a lock only
// after it has seen the row go unrenewed for a full TTL on its own monotonic clock.
//
// In exchange, replacing a crashed holder takes up to two TTLs, or longer if nobody is waiting, and
// its row stays until the lock is acquired again. Get and List still use the server's clock.
//
// Either all clients of a database use this option or none. [New] rejects it for SQLite.
func WithStrictExpiry() Option {
	return func(c *Coordinator) { c.strict = &observations{rows: map[string]observation{}} }
}

// rewriteForStrictExpiry removes the clock from the statements' conditions. "Expired" becomes
// "unchanged since the waiter observed it", and "not expired" becomes "has a holder".
func rewriteForStrictExpiry(d Dialect, texts map[string]string) {
	clock, unchanged := "clock_timestamp()", "(l.version = $6::bigint AND l.token = $7::bigint)"
	expired := "l.ends <= " + clock
	if d == MySQL {
		clock, unchanged = "UTC_TIMESTAMP(6)", "(version = :6 AND token = :7)"
		expired = "ends <= " + clock
	}
	for _, name := range []string{"take", "renew", "renew-batch", "release", "break"} {
		text := strings.ReplaceAll(texts[name], expired, unchanged)
		texts[name] = strings.ReplaceAll(text, "ends > "+clock, "holder <> ''")
	}
	for _, name := range []string{"max-old-token", "delete-old"} { // a row that looks old may be in use
		texts[name] = strings.ReplaceAll(texts[name], "WHERE ends < ", "WHERE holder = '' AND ends < ")
	}
}

// observations tracks how long the rows of other holders have gone unchanged.
type observations struct {
	mu      sync.Mutex
	rows    map[string]observation
	sweepAt int // size of rows that triggers the next sweep
}

// observation is a row that has not changed since it was first seen.
type observation struct {
	version int64
	token   piton.Token
	ttl     time.Duration
	first   time.Time // taken after the response, so never before the holder's request
	last    time.Time
}

const (
	minSweepSize         = 1000        // smaller maps are not swept
	observationRetention = time.Minute // plus a TTL, since the row was last read
)

// observe records a row and returns how long its lease may still last.
func (o *observations) observe(lock string, r row) (remaining time.Duration) {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	seen, ok := o.rows[lock]
	if !ok || seen.version != r.version || seen.token != r.token {
		seen = observation{r.version, r.token, r.ttl, now, now}
	}
	seen.last = now
	o.rows[lock] = seen
	if len(o.rows) > max(o.sweepAt, minSweepSize) {
		for lock, seen := range o.rows {
			if now.Sub(seen.last) > observationRetention+seen.ttl {
				delete(o.rows, lock)
			}
		}
		o.sweepAt = 2 * len(o.rows)
	}
	return seen.first.Add(r.ttl).Sub(now)
}

func (o *observations) forget(lock string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.rows, lock)
}

// Under strict expiry the row cannot show that a lease has expired. So Grant.Ref carries the
// deadline on this process's monotonic clock, and the client itself rejects a late renewal.
var (
	processStart = time.Now()
	processID    = rand.Text()
)

func encodeDeadline(deadline time.Time) string {
	return fmt.Sprintf("%s/%d", processID, deadline.Sub(processStart))
}

// isPastDeadline reports whether g has expired under strict expiry. A deadline encoded by another
// process is ignored.
func (c *Coordinator) isPastDeadline(g piton.Grant) bool {
	if c.strict == nil {
		return false
	}
	process, text, _ := strings.Cut(g.Ref, "/")
	end, err := strconv.ParseInt(text, 10, 64)
	return err == nil && process == processID && time.Since(processStart) > time.Duration(end)
}
