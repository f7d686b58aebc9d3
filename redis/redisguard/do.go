package redisguard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/script"
)

// MaxOperationBytes is the maximum length of an operation ID.
const MaxOperationBytes = 128

// Do atomically checks that f equals the lock's high-water mark and runs the commands in order, in
// one round trip. Each reply is an int64, a string, nil, or a []any of these. With no commands, Do
// only checks the fence.
//
// The error tells what was executed:
//   - A *[piton.StaleError] or [piton.ErrNotSealed]: nothing; the fence was rejected.
//   - A *[CommandError]: the commands before the one that failed. Redis has no rollback.
//   - [piton.ErrUnknown]: possibly everything; the response was lost, or ctx ended while Do was
//     waiting for it. Use [Guard.DoOnce] for writes that must be safe to retry.
//   - Any other error: nothing. This includes unknown commands, wrong argument counts and
//     undeclared keys, provided the user may run COMMAND.
func (g *Guard) Do(ctx context.Context, f piton.Fence, cmds ...Command) ([]any, error) {
	return g.do(ctx, f, "", cmds)
}

// DoOnce is like [Guard.Do] but safe to retry after [piton.ErrUnknown]. id is 1 to
// [MaxOperationBytes] bytes and unique under f. A repeated call returns the first call's replies
// or *[CommandError] without running the commands again.
//
// The server keeps the last [Remembered] operations of each lock with their replies, so use Do for
// large reads. The same id under another fence is a different operation: after losing a lease,
// call [Guard.Outcome] with the old fence before retrying under a new one.
func (g *Guard) DoOnce(ctx context.Context, f piton.Fence, id string, cmds ...Command) ([]any, error) {
	if err := validateID(id); err != nil {
		return nil, err
	}
	return g.do(ctx, f, id, cmds)
}

func (g *Guard) do(ctx context.Context, f piton.Fence, id string, cmds []Command) ([]any, error) {
	var keys []string
	var args []any
	for i, c := range cmds {
		if c.err == nil && len(c.words) == 0 {
			c.err = errors.New("zero Command; use Cmd")
		}
		if c.err != nil {
			return nil, fmt.Errorf("redisguard: command %d: %w", i+1, c.err)
		}
		keys = append(keys, c.keys...)
		args = append(args, strconv.Itoa(len(c.words)))
		for _, word := range c.words {
			args = append(args, word)
		}
	}
	reply, err := g.run(ctx, f, id, commandsScript, keys, args)
	if err != nil {
		return nil, err
	}
	list, ok := reply.([]any)
	switch {
	case ok && id != "" && len(list) != len(cmds):
		return nil, fmt.Errorf("redisguard: ID %q was already used under this fence for an operation of %d commands", id, len(list))
	case !ok || len(list) != len(cmds):
		return nil, unexpectedReply("commands", []any{reply})
	}
	return list, nil
}

// Script is a Lua script that runs behind a fence check. Create one with [Guard.Script].
type Script struct {
	guard  *Guard
	script script.Script
	err    error
}

// Script wraps Lua source in the fence check. The source sees KEYS and ARGV as it would under EVAL.
// A leading #! line is not supported and makes Run fail.
func (g *Guard) Script(source string) *Script {
	if strings.HasPrefix(source, "#!") {
		return &Script{err: errors.New("redisguard: script flags are not supported; remove the #! line")}
	}
	return &Script{guard: g, script: withFenceCheck(source)}
}

// Run atomically checks f and runs the script. The result is an int64, a string, nil, or a []any
// of these. Arguments are as for [Cmd] and errors as for [Guard.Do]; a failure inside the script
// is a *[CommandError]. Redis has no rollback, so a script should validate first and write last.
func (s *Script) Run(ctx context.Context, f piton.Fence, keys []string, args ...any) (any, error) {
	return s.run(ctx, f, "", keys, args)
}

// RunOnce is like [Script.Run] but safe to retry with the same id; see [Guard.DoOnce].
func (s *Script) RunOnce(ctx context.Context, f piton.Fence, id string, keys []string, args ...any) (any, error) {
	if err := validateID(id); err != nil {
		return nil, err
	}
	return s.run(ctx, f, id, keys, args)
}

func (s *Script) run(ctx context.Context, f piton.Fence, id string, keys []string, args []any) (any, error) {
	if s.err != nil {
		return nil, s.err
	}
	words := make([]any, 0, len(args)+4)
	for i, arg := range args {
		word, ok := formatArg(arg)
		if !ok {
			return nil, fmt.Errorf("redisguard: argument %d of the script is a %T; want a string, []byte, an integer or a float", i+1, arg)
		}
		words = append(words, word)
	}
	return s.guard.run(ctx, f, id, s.script, slices.Clone(keys), words)
}

// run runs a fenced script, appending the key and arguments that prologue.lua expects.
func (g *Guard) run(ctx context.Context, f piton.Fence, id string, s script.Script, keys []string, args []any) (any, error) {
	if err := g.validate(f); err != nil {
		return nil, err
	}
	action := fmt.Sprintf("write under %q with token %d", f.Lock, f.Token)
	mark := markKey(f.Lock)
	switch {
	case slices.Contains(keys, mark):
		return nil, fmt.Errorf("redisguard: %s: key %q holds the high-water mark, which only Seal writes", action, mark)
	case ctx.Err() != nil:
		return nil, fmt.Errorf("redisguard: %s: not sent: %w", action, context.Cause(ctx))
	}
	args = append(args, formatToken(f.Token), f.Holder, g.retention(), operationField(f, id))
	reply, err := g.client.Run(ctx, s, append(keys, mark), args)
	switch {
	case err == nil:
		return parseResult(action, f, reply)
	case script.LacksPrivilegeInScript(err.Error()): // possibly in the epilogue, after the body
		err = fmt.Errorf("%w; the write may have been applied: %w", piton.ErrUnknown, err)
	case !g.client.IsServerError(err):
		err = fmt.Errorf("%w; no response, so the write may or may not be applied: %w", piton.ErrUnknown, err)
	}
	return nil, g.explain(ctx, action, err)
}

// parseResult decodes the reply of a fenced script.
func parseResult(action string, f piton.Fence, reply []any) (any, error) {
	switch {
	case len(reply) == 1 && reply[0] == codeOK: // the body returned nil
		return nil, nil
	case len(reply) == 2 && reply[0] == codeOK:
		return reply[1], nil
	case len(reply) != 3:
		return nil, unexpectedReply(action, reply)
	case reply[0] == codeRejected:
		mark, err := parseMark(f.Lock, reply[1:])
		if err != nil {
			return nil, err
		}
		return nil, rejectionError(action, f, mark)
	}
	index, _ := reply[1].(int64)
	message, _ := reply[2].(string)
	if reply[0] == codeInvalid {
		return nil, fmt.Errorf("redisguard: %s: nothing ran because command %d is invalid: %w", action, index+1, ServerError(message))
	}
	return nil, &CommandError{Fence: f, At: int(index), Err: ServerError(message)}
}
