// Package script runs Lua scripts on Redis servers.
package script

import (
	"context"
	"crypto/sha1"
	"embed"
	"encoding/hex"

	"github.com/redis/go-redis/v9"
)

// MaxBatch is the largest number of calls to pass to [Script.Batch]. It limits how long one
// pipeline occupies the server and how much is resent when its response is lost.
const MaxBatch = 250

// Script is a Lua script that returns an array. Create one with [New].
type Script struct {
	Source, Hash     string
	byHash, bySource []any // leading command arguments, built once to save allocations
}

// New returns a Script for source.
func New(source string) Script {
	sum := sha1.Sum([]byte(source)) // Redis identifies scripts by SHA-1
	hash := hex.EncodeToString(sum[:])
	return Script{source, hash, []any{"evalsha", hash}, []any{"eval", source}}
}

// MustRead returns the text of an embedded file. It panics if the file does not exist.
func MustRead(files embed.FS, name string) string {
	source, err := files.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return string(source)
}

// Run runs the script on at least one key, sending the source only if the server has not cached
// it. Run never retries after a lost response: the caller must know that the script may have run
// in order to interpret a second reply.
func (s Script) Run(ctx context.Context, c redis.UniversalClient, keys []string, args ...any) ([]any, error) {
	reply, err := call(ctx, c, s.byHash, keys, args)
	if isNoScript(err) {
		reply, err = call(ctx, c, s.bySource, keys, args)
	}
	return reply, err
}

// isNoScript reports whether the server ran nothing because the script was not in its cache.
func isNoScript(err error) bool { return err != nil && redis.HasErrorPrefix(err, "NOSCRIPT") }

// noRetry exempts a command from the automatic retries of go-redis.
type noRetry struct{ *redis.Cmd }

func (noRetry) NoRetry() bool { return true }

func call(ctx context.Context, c redis.UniversalClient, head []any, keys []string, args []any) ([]any, error) {
	all := make([]any, 0, len(head)+1+len(keys)+len(args))
	all = append(append(all, head...), len(keys))
	for _, key := range keys {
		all = append(all, key)
	}
	cmd := redis.NewCmd(ctx, append(all, args...)...)
	cmd.SetFirstKeyPos(3)
	_ = c.Process(ctx, noRetry{cmd}) // cmd carries the error
	return cmd.Slice()
}

// Call holds the keys and arguments of one script invocation in a batch.
type Call struct {
	Keys []string
	Args []any
}

// Reply is the result of one Call.
type Reply struct {
	Values []any
	Err    error
}

// Batch runs the calls in one pipeline and returns their replies in order. The script must be
// idempotent, because go-redis resends a pipeline whose response was lost.
func (s Script) Batch(ctx context.Context, c redis.UniversalClient, calls []Call) []Reply {
	replies := make([]Reply, len(calls))
	all := make([]int, len(calls))
	for i := range all {
		all[i] = i
	}
	uncached := s.pipeline(ctx, c, calls, replies, all, false)
	if len(uncached) > 0 {
		// The script cache may have been flushed in mid-pipeline, so resend only the calls that
		// did not run. SCRIPT LOAD would contact every Cluster node, and one of them may hang.
		s.pipeline(ctx, c, calls, replies, uncached, true)
	}
	return replies
}

// pipeline sends the calls at the given indexes and stores their results in replies. It returns
// the indexes that failed with NOSCRIPT.
func (s Script) pipeline(ctx context.Context, c redis.UniversalClient, calls []Call, replies []Reply, indexes []int, bySource bool) (uncached []int) {
	pipe := c.Pipeline()
	eval, name := pipe.EvalSha, s.Hash
	if bySource {
		eval, name = pipe.Eval, s.Source
	}
	commands := make([]*redis.Cmd, len(indexes))
	for n, i := range indexes {
		commands[n] = eval(ctx, name, calls[i].Keys, calls[i].Args...)
	}
	_, _ = pipe.Exec(ctx) // each command carries its own error
	for n, i := range indexes {
		replies[i].Values, replies[i].Err = commands[n].Slice()
		if isNoScript(replies[i].Err) {
			uncached = append(uncached, i)
		}
	}
	return uncached
}
