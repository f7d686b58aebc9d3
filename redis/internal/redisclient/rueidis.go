package redisclient

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/pitonlock/piton/redis/internal/script"
	"github.com/redis/rueidis"
)

// Rueidis implements [Client] with rueidis.
type Rueidis struct {
	rueidis.Client
	Cluster bool
}

// NewRueidis wraps c. Errors are prefixed with pkg, the name of the calling package.
func NewRueidis(pkg string, c rueidis.Client) (*Rueidis, error) {
	if c == nil {
		return nil, fmt.Errorf("%s: client is nil", pkg)
	}
	return &Rueidis{c, c.Mode() == rueidis.ClientModeCluster}, nil
}

// Run implements [Client].
func (c *Rueidis) Run(ctx context.Context, s script.Script, keys []string, args []any) ([]any, error) {
	// Only the first key is declared for routing. Given keys from several slots rueidis panics,
	// whereas the server returns a CROSSSLOT error.
	numKeys, strs := int64(len(keys)), formatArgs(args)
	reply := c.Do(ctx, c.B().Evalsha().Sha1(s.Hash).
		Numkeys(numKeys).Key(keys[0]).Arg(keys[1:]...).Arg(strs...).Build())
	if e, ok := rueidis.IsRedisErr(reply.Error()); ok && e.IsNoScript() {
		reply = c.Do(ctx, c.B().Eval().Script(s.Source).
			Numkeys(numKeys).Key(keys[0]).Arg(keys[1:]...).Arg(strs...).Build())
	}
	return toSlice(reply)
}

func formatArgs(args []any) []string {
	all := make([]string, len(args))
	for i, arg := range args {
		switch a := arg.(type) {
		case string:
			all[i] = a
		case int64:
			all[i] = strconv.FormatInt(a, 10)
		default:
			panic(fmt.Sprintf("piton: argument %d of a script is a %T", i, arg))
		}
	}
	return all
}

func toSlice(r rueidis.RedisResult) ([]any, error) {
	value, err := r.ToAny()
	if err != nil {
		return nil, err
	}
	list, ok := value.([]any)
	if !ok {
		return nil, script.UnexpectedReply(value)
	}
	return list, nil
}

// IsServerError implements [Client].
func (c *Rueidis) IsServerError(err error) bool {
	_, ok := rueidis.IsRedisErr(err)
	return ok
}

// EachPrimary implements [Client].
func (c *Rueidis) EachPrimary(ctx context.Context, f func(ctx context.Context, do DoFunc) error) error {
	nodes := map[string]rueidis.Client{"": c.Client}
	if c.Cluster {
		nodes = c.Nodes()
	}
	var group sync.WaitGroup
	var failed nodeErrors
	for address, node := range nodes {
		do := func(ctx context.Context, args ...string) (any, error) {
			return node.Do(ctx, node.B().Arbitrary(args...).Build()).ToAny()
		}
		group.Go(func() {
			if c.Cluster {
				role, err := do(ctx, "ROLE")
				if err != nil {
					failed.add(address, err)
					return
				}
				if list, ok := role.([]any); !ok || len(list) == 0 || list[0] != "master" {
					return
				}
			}
			failed.add(address, f(ctx, do))
		})
	}
	group.Wait()
	return failed.join()
}
