package redisguard

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/redisclient"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

const (
	// MaxHolderBytes is the maximum length of a fence's holder ID.
	MaxHolderBytes = 512

	// Remembered is the number of [Guard.DoOnce] and [Script.RunOnce] results kept per lock.
	Remembered = 64

	minRetention = time.Minute
)

// Guard fences writes to a Redis server or Cluster. It implements [piton.Guard] and is safe for
// concurrent use. Create one with [New] or [NewRueidis].
type Guard struct {
	// Retention is how long a high-water mark is kept after its last seal or write. Zero keeps it
	// forever; otherwise the minimum is one minute. Set it before first use, to the same value in
	// all processes.
	//
	// When a mark expires, the current holder's writes are rejected and any fence, even a stale
	// one, can be sealed. Choose days rather than hours: longer than a holder can go without
	// writing, or be paused between its grant and its seal.
	Retention time.Duration

	client redisclient.Client
}

var _ piton.Guard = (*Guard)(nil)

// New returns a guard that uses a go-redis client for a single server, a Sentinel primary
// (redis.NewFailoverClient) or a Cluster. It does not contact the server, and the caller owns the
// client.
//
// New rejects a *redis.Ring, because two Ring clients may route one lock to different servers.
func New(c redis.UniversalClient) (*Guard, error) {
	client, err := redisclient.NewGoRedis("redisguard", c)
	if err != nil {
		return nil, err
	}
	return &Guard{client: client}, nil
}

// NewRueidis is like [New] for a rueidis client in any mode.
func NewRueidis(c rueidis.Client) (*Guard, error) {
	client, err := redisclient.NewRueidis("redisguard", c)
	if err != nil {
		return nil, err
	}
	return &Guard{client: client}, nil
}

// Key returns a key in the lock's hash slot that is unique to lock and name. On a Cluster, all
// guarded keys must be in that slot. A single server accepts any key.
func (g *Guard) Key(lock, name string) string {
	return "piton:data:" + redisclient.Tag(lock) + ":" + name
}

func markKey(lock string) string { return "piton:" + redisclient.Tag(lock) + ":mark" }

// Mark returns the high-water mark of lock. ok is false if there is none.
func (g *Guard) Mark(ctx context.Context, lock string) (mark piton.Fence, ok bool, err error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Fence{}, false, err
	}
	state, err := g.readMark(ctx, fmt.Sprintf("mark of %q", lock), lock, "")
	if err != nil || state.mark.Token == 0 {
		return piton.Fence{}, false, err
	}
	return state.mark, true, nil
}

// Seal implements [piton.Guard]. It raises the high-water mark of f.Lock to f, and returns a
// *[piton.StaleError] if the mark is newer or has the same token with another holder. After any
// other error, including cancellation, the outcome is unknown and it is safe to retry. Seal never
// waits for an earlier holder.
func (g *Guard) Seal(ctx context.Context, f piton.Fence) error {
	if err := g.validate(f); err != nil {
		return err
	}
	action := fmt.Sprintf("seal of %q with token %d", f.Lock, f.Token)
	reply, err := g.client.Run(ctx, sealScript, []string{markKey(f.Lock)}, []any{formatToken(f.Token), f.Holder, g.retention()})
	if err != nil {
		return g.explain(ctx, action, err)
	}
	switch {
	case len(reply) == 1 && reply[0] == codeOK:
		return nil
	case len(reply) == 3 && reply[0] == codeRejected:
		mark, err := parseMark(f.Lock, reply[1:])
		if err == nil {
			err = &piton.StaleError{Fence: f, Mark: mark}
		}
		return err
	}
	return unexpectedReply(action, reply)
}

// Check returns a warning for each eviction or persistence setting that can lose marks, on the
// server or on any primary of a Cluster. It needs permission to run INFO.
func (g *Guard) Check(ctx context.Context) (warnings []string, err error) {
	policies, err := redisclient.InfoValues(ctx, g.client, "memory", "maxmemory_policy")
	if err != nil {
		return nil, fmt.Errorf("redisguard: check: %w", err)
	}
	for _, policy := range policies {
		if strings.HasPrefix(policy, "allkeys-") || strings.HasPrefix(policy, "volatile-") && g.Retention > 0 {
			warnings = append(warnings, fmt.Sprintf("maxmemory-policy is %s, so a full server may evict a high-water mark; set noeviction", policy))
		}
	}
	aofEnabled, err := redisclient.InfoValues(ctx, g.client, "persistence", "aof_enabled")
	if err != nil {
		return nil, fmt.Errorf("redisguard: check: %w", err)
	}
	for _, enabled := range aofEnabled {
		if enabled == "0" {
			warnings = append(warnings, "appendonly is no, so a restart loses recent marks and data; set appendonly yes")
		}
	}
	return warnings, nil
}

// markState is the reply of read_mark.lua.
type markState struct {
	mark       piton.Fence // Token is 0 if there is no mark
	forgotten  piton.Token // operations up to this token may be missing from the record
	remembered bool        // the requested operation is on record
}

func (g *Guard) readMark(ctx context.Context, action, lock, field string) (f markState, err error) {
	reply, err := g.client.Run(ctx, readMarkScript, []string{markKey(lock)}, []any{field})
	if err != nil {
		return f, g.explain(ctx, action, err)
	}
	if len(reply) != 4 {
		return f, unexpectedReply(action, reply)
	}
	if f.mark, err = parseMark(lock, reply[:2]); err != nil {
		return f, err
	}
	if f.forgotten, err = parseToken(reply[2]); err != nil {
		return f, err
	}
	f.remembered = reply[3] == int64(1)
	return f, nil
}

// parseMark decodes {token, holder}. The result has Token 0 if there is no mark.
func parseMark(lock string, fields []any) (piton.Fence, error) {
	token, err := parseToken(fields[0])
	if err != nil || token == 0 {
		return piton.Fence{Lock: lock}, err
	}
	holder, ok := fields[1].(string)
	if !ok {
		return piton.Fence{}, unexpectedReply("mark", fields)
	}
	return piton.Fence{Lock: lock, Token: token, Holder: holder}, nil
}

func parseToken(field any) (piton.Token, error) {
	if field == nil {
		return 0, nil
	}
	text, _ := field.(string)
	token, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, unexpectedReply("mark", []any{field})
	}
	return piton.Token(token), nil
}

// formatToken returns the string form that the scripts store and compare.
func formatToken(t piton.Token) string { return strconv.FormatInt(int64(t), 10) }

func (g *Guard) retention() string { return strconv.FormatInt(g.Retention.Milliseconds(), 10) }

// validate checks the fence and the guard's settings before anything is sent.
func (g *Guard) validate(f piton.Fence) error {
	if err := piton.ValidateLock(f.Lock); err != nil {
		return err
	}
	switch {
	case f.Token < 1 || f.Token > piton.MaxToken:
		return fmt.Errorf("redisguard: the token %d of lock %q is outside 1..%d", f.Token, f.Lock, piton.MaxToken)
	case f.Holder == "" || len(f.Holder) > MaxHolderBytes || strings.ContainsRune(f.Holder, 0):
		return fmt.Errorf("redisguard: the holder of lock %q has %d bytes; want 1 to %d without NUL", f.Lock, len(f.Holder), MaxHolderBytes)
	case g.Retention != 0 && g.Retention < minRetention:
		return fmt.Errorf("redisguard: Retention %v is too short; want at least %v, or 0 for no expiry", g.Retention, minRetention)
	}
	return nil
}
