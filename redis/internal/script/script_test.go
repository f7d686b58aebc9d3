package script

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/redis/go-redis/v9"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

// flushHook flushes the script cache halfway through the first pipeline and records the size of
// each pipeline.
type flushHook struct {
	flush    func(ctx context.Context) error
	laterErr error // if set, later pipelines fail with it
	sizes    []int
}

func (f *flushHook) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (f *flushHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (f *flushHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		if name := commands[0].Name(); name != "evalsha" && name != "eval" {
			return next(ctx, commands) // connection handshake
		}
		f.sizes = append(f.sizes, len(commands))
		switch half := len(commands) / 2; {
		case len(f.sizes) == 1:
			return errors.Join(next(ctx, commands[:half]), f.flush(ctx), next(ctx, commands[half:]))
		case f.laterErr != nil:
			for _, command := range commands {
				command.SetErr(f.laterErr)
			}
			return f.laterErr
		}
		return next(ctx, commands)
	}
}

func TestBatchResendsOnlyUncachedCalls(t *testing.T) {
	addr := servertest.StartRedis(t).Addr()
	admin := redis.NewClient(&redis.Options{Addr: addr})
	t.Cleanup(func() { _ = admin.Close() })
	broken := errors.New("connection broken on purpose")
	for name, laterErr := range map[string]error{"resend succeeds": nil, "resend fails": broken} {
		client := redis.NewClient(&redis.Options{Addr: addr})
		t.Cleanup(func() { _ = client.Close() })
		count := New("return {redis.call('INCRBY', KEYS[1], ARGV[1])}")
		if _, err := count.Run(t.Context(), client, []string{"known"}, 1); err != nil {
			t.Fatal(err)
		}
		hook := &flushHook{flush: func(ctx context.Context) error { return admin.ScriptFlush(ctx).Err() }, laterErr: laterErr}
		client.AddHook(hook)
		var calls []Call
		for n := range 250 {
			calls = append(calls, Call{Keys: []string{fmt.Sprint(name, n)}, Args: []any{n}})
		}
		replies := count.Batch(t.Context(), client, calls)
		if want := []int{250, 125}; !slices.Equal(hook.sizes, want) {
			t.Errorf("%s: pipelines of %v; want only what was refused sent again: %v", name, hook.sizes, want)
		}
		for n, r := range replies {
			switch {
			case n >= 125 && laterErr != nil:
				if !errors.Is(r.Err, broken) {
					t.Fatalf("%s: call %d: %v; want the connection's error", name, n, r.Err)
				}
			case r.Err != nil || !slices.Equal(r.Values, []any{int64(n)}):
				t.Fatalf("%s: call %d: %v, %v", name, n, r.Values, r.Err)
			}
		}
	}
}
