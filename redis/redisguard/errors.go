package redisguard

import (
	"context"
	"fmt"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/redis/internal/script"
)

// CommandError reports that the fence was admitted but a command or script then failed. Writes made
// before the failure are not rolled back.
type CommandError struct {
	Fence piton.Fence
	At    int // 0-based index of the failed command, or -1 for a script
	Err   ServerError
}

func (e *CommandError) Error() string {
	if e.At < 0 {
		return fmt.Sprintf("redisguard: script under lock %q failed; its earlier writes remain: %v", e.Fence.Lock, e.Err)
	}
	return fmt.Sprintf("redisguard: command %d under lock %q failed; only the %d before it ran: %v", e.At+1, e.Fence.Lock, e.At, e.Err)
}

// Unwrap returns e.Err.
func (e *CommandError) Unwrap() error { return e.Err }

// ServerError is an error raised inside a script, such as "WRONGTYPE Operation against ...". It
// implements redis.Error, so it works with redis.HasErrorPrefix.
type ServerError string

func (e ServerError) Error() string { return string(e) }

// RedisError implements redis.Error.
func (ServerError) RedisError() {}

// rejectionError explains why f, which differs from mark, was rejected.
func rejectionError(action string, f, mark piton.Fence) error {
	switch {
	case mark.Token == 0:
		return fmt.Errorf("redisguard: %s: the lock has no high-water mark (never sealed, or Redis lost it): %w", action, piton.ErrNotSealed)
	case mark.Token < f.Token:
		return fmt.Errorf("redisguard: %s: the high-water mark is only %d (never sealed, or Redis lost the seal): %w", action, mark.Token, piton.ErrNotSealed)
	}
	return &piton.StaleError{Fence: f, Mark: mark}
}

// explain wraps err with the action, the cause if ctx has ended, and advice for setup mistakes.
func (g *Guard) explain(ctx context.Context, action string, err error) error {
	err = ctxutil.WithCause(ctx, err)
	hint := ""
	if g.client.IsServerError(err) {
		hint = hintFor(err.Error())
	}
	return fmt.Errorf("redisguard: %s: %s%w", action, hint, err)
}

func hintFor(message string) string {
	switch {
	case strings.HasPrefix(message, "CROSSSLOT"):
		return "keys must be in the lock's hash slot; build them with Guard.Key: "
	case strings.HasPrefix(message, "READONLY"):
		return "the server is a replica; connect to the primary: "
	case script.LacksPrivilege(message):
		return "the user lacks a privilege; allow your own commands and EVALSHA, EVAL, HMGET, HGET, " +
			"HSET, HDEL, HEXISTS, HINCRBY, PERSIST and PEXPIRE on piton:*: "
	}
	return ""
}

func unexpectedReply(action string, reply []any) error {
	return fmt.Errorf("redisguard: %s: %w", action, script.UnexpectedReply(reply))
}
