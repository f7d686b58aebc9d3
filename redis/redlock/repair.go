package redlock

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/script"
)

const (
	repairTimeout  = 5 * time.Second
	repairInterval = time.Second // minimum time between background repairs
)

var errFirstUse = errors.New("all servers must be reachable on first use; start or replace the missing ones")

// repairState lets a Coordinator run one repair at a time.
type repairState struct {
	mu      sync.Mutex
	running *repairRun // nil if none
	next    time.Time  // earliest start of the next background repair
}

// repairRun is one repair. It tracks its progress so that a caller that times out can say why.
type repairRun struct {
	done chan struct{}
	err  error // valid once done is closed

	mu          sync.Mutex
	pending     []string // servers that have not responded to step 1
	initialized int      // servers that responded and still have their data
}

func (r *repairRun) recordResponse(name string, initialized bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = slices.DeleteFunc(r.pending, func(other string) bool { return other == name })
	if initialized {
		r.initialized++
	}
}

// interruptedError explains what the repair was waiting for when cause ended the wait.
func (r *repairRun) interruptedError(cause error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := strings.Join(r.pending, ", ")
	switch {
	case names == "":
		return fmt.Errorf("repair: %w", cause)
	case r.initialized == 0:
		return fmt.Errorf("no response from %s; %w: %w", names, errFirstUse, cause)
	}
	return fmt.Errorf("repair: no response from %s: %w", names, cause)
}

// beginRepair returns the running repair, starting one if necessary.
func (c *Coordinator) beginRepair() *repairRun {
	c.repairs.mu.Lock()
	defer c.repairs.mu.Unlock()
	if r := c.repairs.running; r != nil {
		return r
	}
	r := &repairRun{done: make(chan struct{})}
	for _, s := range c.servers {
		r.pending = append(r.pending, s.name)
	}
	c.repairs.running = r
	c.inFlight.add(1)
	go func() {
		defer c.inFlight.add(-1)
		ctx, cancel := context.WithTimeout(context.Background(), repairTimeout)
		defer cancel()
		r.err = c.runRepair(ctx, r)
		c.repairs.mu.Lock()
		defer c.repairs.mu.Unlock()
		c.repairs.running, c.repairs.next = nil, time.Now().Add(repairInterval)
		close(r.done)
	}()
	return r
}

// repair initializes the servers that are new or have lost their data. If ctx ends first, the
// repair continues in the background.
func (c *Coordinator) repair(ctx context.Context) error {
	r := c.beginRepair()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return r.interruptedError(context.Cause(ctx))
	}
}

// repairInBackground starts a repair unless one ran recently.
func (c *Coordinator) repairInBackground() {
	c.repairs.mu.Lock()
	due := time.Now().After(c.repairs.next)
	c.repairs.mu.Unlock()
	if due {
		c.beginRepair()
	}
}

// runRepair lets uninitialized servers vote again without ever lowering a token:
//
//  1. Find the uninitialized servers and tag them with the repair's ID.
//  2. On a majority of all servers, atomically start a new epoch and read the token bounds. An
//     acquisition either committed before that and is covered by the bounds, or fails in phase 2.
//  3. Write the bounds to the servers that still carry the ID.
func (c *Coordinator) runRepair(ctx context.Context, run *repairRun) error {
	id, n := rand.Text(), len(c.servers)
	var initialized, empty []int // server indexes
	var errs []error
	ctxErr := c.gather(ctx, c.toAll(repairCall(repairBeginScript, id)), func(r response) bool {
		hasData := r.reply().Code == lease.Done
		switch {
		case r.err != nil:
			errs = append(errs, r.err)
			return false
		case hasData:
			initialized = append(initialized, r.from)
		default:
			empty = append(empty, r.from)
		}
		run.recordResponse(c.servers[r.from].name, hasData)
		return len(initialized) >= c.majority && len(empty) > 0
	})
	if ctxErr != nil {
		return run.interruptedError(errors.Join(append(errs, context.Cause(ctx))...))
	}
	if len(empty) == 0 {
		return nil // another client was faster
	}

	bounds, epochErr := c.advanceEpoch(ctx, id, initialized)
	cause := errors.Join(append(errs, epochErr)...)
	isFirstUse := bounds.sources+len(empty) == n && !bounds.used
	switch {
	case bounds.sources >= c.majority || isFirstUse:
		return c.initialize(ctx, id, empty, bounds)
	case len(initialized) == 0 && len(empty) < n:
		return fmt.Errorf("%d of %d servers are uninitialized; %w: %w", len(empty), n, errFirstUse, cause)
	}
	err := fmt.Errorf("cannot recover tokens: %d of %d servers have their data and %d lost it", bounds.sources, n, len(empty))
	if cause != nil {
		return fmt.Errorf("%w: %w", err, cause)
	}
	return fmt.Errorf("%w; wait for the longest TTL, then run DEL %s on every server", err, masterKey)
}

// tokenBounds is an upper bound on all tokens that some servers have stored.
type tokenBounds struct {
	sources int              // number of servers that contributed
	used    bool             // whether any lease was ever granted
	clock   int64            // bound for all locks not in ahead
	ahead   map[string]int64 // by lock key
}

// advanceEpoch is step 2 of a repair. It returns what it could read, even with an error.
func (c *Coordinator) advanceEpoch(ctx context.Context, id string, servers []int) (tokenBounds, error) {
	bounds := tokenBounds{ahead: map[string]int64{}}
	var errs []error
	ctxErr := c.gather(ctx, c.toSome(repairCall(repairEpochScript, id), servers...), func(r response) bool {
		reply := r.reply()
		if reply.Code != lease.Done {
			errs = append(errs, r.err)
			return false
		}
		bounds.sources++
		bounds.clock = max(bounds.clock, int64(reply.Token))
		bounds.used = bounds.used || reply.Extra[0] == "1"
		// The rest of the reply is pairs of lock key and token, for tokens far ahead of the clock.
		for pair := range slices.Chunk(reply.Extra[1:], 2) {
			token, _ := strconv.ParseInt(pair[1], 10, 64)
			bounds.ahead[pair[0]] = max(bounds.ahead[pair[0]], token)
		}
		return bounds.sources >= c.majority
	})
	return bounds, errors.Join(append(errs, ctxErr)...)
}

// initialize is step 3 of a repair.
func (c *Coordinator) initialize(ctx context.Context, id string, servers []int, bounds tokenBounds) error {
	args := []any{id, bounds.clock, bounds.used} // go-redis sends a bool as 1 or 0
	for lock, token := range bounds.ahead {
		args = append(args, lock, token)
	}
	var errs []error
	ctxErr := c.gather(ctx, c.toSome(repairCall(repairFinishScript, args...), servers...), func(r response) bool {
		errs = append(errs, r.err)
		return false // wait for all of them
	})
	return errors.Join(append(errs, ctxErr)...)
}

func repairCall(s script.Script, args ...any) call {
	return scriptCall(s, "", time.Time{}, args...)
}
