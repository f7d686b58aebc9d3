package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/lockbreak"
	"github.com/pitonlock/piton/internal/connect"
)

type breakCmd struct {
	connection
	Lock  string `arg:"" help:"Lock name."`
	Token *int64 `env:"PITON_BREAK_TOKEN" placeholder:"N" help:"Token of the lease to break, from piton show. Required."`
	Log   string `env:"PITON_BREAK_LOG" placeholder:"FILE" help:"Append each attempt to this file as JSON. If that fails, nothing is broken."`
	JSON  bool   `env:"PITON_JSON" help:"Print a JSON object."`
}

func (breakCmd) Help() string {
	return `The holder keeps working until its next renewal, up to a third of its TTL later.
Only guarded storage is safe from its writes in the meantime.

    piton show deploy
    piton break deploy --token 1764582000123

Exit codes: 0 broken or already free; 64 usage, or the log cannot be written;
69 server unavailable; 75 held under another token.`
}

// breakJSON is the output of --json.
type breakJSON struct {
	Lock    string            `json:"lock"`
	Token   piton.Token       `json:"token"`
	Outcome lockbreak.Outcome `json:"outcome"`
	Holder  *heldJSON         `json:"present,omitempty"`
}

// breakEntry is a line of --log.
type breakEntry struct {
	lockbreak.Stamp
	Coordinator string `json:"coordinator"`
	breakJSON
}

func newBreakJSON(a lockbreak.Attempt) breakJSON {
	out := breakJSON{Lock: a.Lock, Token: a.Token, Outcome: a.Outcome}
	if a.Holder != nil {
		out.Holder = new(newHeldJSON(*a.Holder))
	}
	return out
}

// Run breaks the lock. Without --token it fails, but still logs the attempt and names the holder.
func (c *breakCmd) Run(ctx context.Context) error {
	if err := validateLock(c.Lock); err != nil {
		return err
	}
	var token piton.Token
	if c.Token != nil {
		if token = piton.Token(*c.Token); token < 1 || token > piton.MaxToken {
			return usagef("--token %d is out of range; see piton show %s", *c.Token, quoteName(c.Lock))
		}
	}
	log, err := lockbreak.OpenLog(c.Log)
	if err != nil {
		return usagef("%v; check --log", err)
	}
	defer log.Close()
	b, err := c.openExisting(ctx)
	if err != nil {
		return err
	}
	defer b.Close()
	coordinator, ok := b.Coordinator.(lockbreak.Coordinator)
	if !ok || b.Local {
		return usagef("coordinator %s cannot break the locks of other processes", b.Redacted)
	}

	ctx, cancel := context.WithTimeout(ctx, connect.Timeout)
	defer cancel()
	record := func(a lockbreak.Attempt) error {
		return log.Append(breakEntry{lockbreak.NewStamp(), b.Redacted, newBreakJSON(a)})
	}
	attempt, err := lockbreak.Break(ctx, coordinator, c.Lock, token, record)
	if attempt.LogErr != nil {
		logf("lock %q: cannot log the outcome for token %d: %v", c.Lock, token, attempt.LogErr)
	}
	switch {
	case errors.Is(err, lockbreak.ErrLog):
		return usagef("%v; check --log", err)
	case err != nil:
		return c.requestError(b, err)
	}
	return c.print(b, attempt)
}

func (c *breakCmd) print(b connect.Conn, a lockbreak.Attempt) error {
	state := "free"
	if h := a.Holder; h != nil {
		remaining := h.Remaining
		if b.DoubleTTL { // only a lower bound, so leave it out
			remaining = 0
		}
		state = "held " + describeHolder(h.Owner, h.Token, remaining) + describeHeartbeat(*h)
	}
	switch {
	case a.Outcome == lockbreak.NoToken:
		return usagef("--token is required; lock %q is %s; nothing was broken", a.Lock, state)
	case c.JSON && a.Outcome == lockbreak.Held:
		if err := printJSON(newBreakJSON(a)); err != nil {
			return err
		}
		return exitCode(exitHeld)
	case c.JSON:
		a.Holder = nil // the lock is free now
		return printJSON(newBreakJSON(a))
	case a.Outcome == lockbreak.Held:
		return exitf(exitHeld, "lock %q is %s, not with token %d; nothing was broken",
			a.Lock, state, a.Token)
	case a.Outcome == lockbreak.Broken:
		fmt.Printf("lock %q: the lease with token %d is broken; the lock is free\n",
			a.Lock, a.Token)
	default:
		fmt.Printf("lock %q is already free; nothing was broken\n", a.Lock)
	}
	return nil
}
