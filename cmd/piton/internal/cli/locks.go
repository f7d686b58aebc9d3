package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
)

type locksCmd struct {
	connection
	Prefix string `arg:"" optional:"" help:"Only locks whose names start with this."`
	JSON   bool   `env:"PITON_JSON" help:"Print a JSON array."`
	Limit  int    `env:"PITON_LIMIT" default:"0" placeholder:"N" help:"At most so many; 0 means all."`
}

func (locksCmd) Help() string {
	return `Examples:

    piton locks
    piton locks invoices/
    piton locks --json | jq -r '.[] | select(.remaining_ms < 5000) | .lock'

ENDS IN is the time until the lease ends unless its holder renews it; "up to" it where the coordinator
ends leases late, as Consul does; "-" where it is unknown. HEARTBEAT is when its holder was last heard
of; "-" where the coordinator does not tell, as Consul. On etcd a new leader counts as a
heartbeat of all.

Of a Redis Cluster that lacks a node it prints the locks that the others have, some perhaps with
nothing but their names, says which node did not answer, and ends with 69.`
}

// heldJSON is one lock in --json. Held is false for a free lock, which has only a name.
type heldJSON struct {
	Lock      string      `json:"lock"`
	Held      bool        `json:"held"`
	Token     piton.Token `json:"token,omitempty"`
	Owner     string      `json:"owner,omitempty"`
	Remaining int64       `json:"remaining_ms,omitempty"`
	Heartbeat int64       `json:"heartbeat_age_ms,omitempty"` // left out where unknown
}

func asJSON(h piton.Held) heldJSON {
	return heldJSON{h.Lock, true, h.Token, h.Owner, h.Remaining.Milliseconds(), h.HeartbeatAge.Milliseconds()}
}

func (c *locksCmd) Run(ctx context.Context) error {
	if c.Limit < 0 {
		return &exitError{exitUsage, fmt.Sprintf("--limit %d is negative; write 0 for all locks", c.Limit)}
	}
	b, inspector, err := openInspector(ctx, c.connection)
	if err != nil {
		return err
	}
	defer b.Close()
	held, missing := inspector.List(ctx, c.Prefix, c.Limit)
	if missing != nil {
		missing = answerError(b, c.Coordinator, missing)
	}
	switch {
	case missing != nil && len(held) == 0:
		return missing
	case c.JSON:
		all := make([]heldJSON, len(held))
		for i, h := range held {
			all[i] = asJSON(h)
		}
		err = printJSON(all)
	case len(held) == 0:
		say("no lock is held at %s", b.Redacted)
	default:
		rows := make([][]string, len(held))
		for i, h := range held {
			rows[i] = row(b, h)
		}
		err = printTable(os.Stdout, header, rows)
	}
	return cmp.Or(err, missing)
}

const header = "LOCK | TOKEN | ENDS IN | HEARTBEAT | OWNER"

func row(b backend.Backend, h piton.Held) []string {
	ends := "-"
	switch {
	case h.Remaining <= 0:
	case b.Traits.Twice:
		ends = "up to " + rough(2*h.Remaining)
	default:
		ends = rough(h.Remaining)
	}
	heartbeat := "-"
	if h.HeartbeatAge > 0 {
		heartbeat = rough(h.HeartbeatAge) + " ago"
	}
	token := "-"
	if h.Token > 0 {
		token = strconv.FormatInt(int64(h.Token), 10)
	}
	return []string{plain(h.Lock), token, ends, heartbeat, plain(h.Owner)}
}

// showTime bounds the question for one lock: the server has answered before, but on a Cluster
// that may have been another node.
const showTime = 3 * time.Second

type showCmd struct {
	connection
	Lock string `arg:"" help:"Name of the lock."`
	JSON bool   `env:"PITON_JSON" help:"Print a JSON object."`
}

func (showCmd) Help() string {
	return `Examples:

    piton show deploy
    piton show deploy --json

A free lock is an answer, not a failure: the exit code is 0, and --json says "held":false.`
}

func (c *showCmd) Run(ctx context.Context) error {
	if err := checkLock(c.Lock); err != nil {
		return err
	}
	b, inspector, err := openInspector(ctx, c.connection)
	if err != nil {
		return err
	}
	defer b.Close()
	asking, cancel := context.WithTimeout(ctx, showTime)
	defer cancel()
	held, ok, err := inspector.Get(asking, c.Lock)
	switch {
	case err != nil:
		return answerError(b, c.Coordinator, err)
	case c.JSON && ok:
		return printJSON(asJSON(held))
	case c.JSON:
		return printJSON(heldJSON{Lock: c.Lock})
	case ok:
		return printTable(os.Stdout, header, [][]string{row(b, held)})
	}
	fmt.Printf("lock %q is free\n", c.Lock)
	return nil
}

func openInspector(ctx context.Context, c connection) (backend.Backend, piton.Inspector, error) {
	b, err := c.openExisting(ctx)
	if err != nil {
		return b, nil, err
	}
	inspector, ok := b.Coordinator.(piton.Inspector)
	if !ok || b.Local {
		_ = b.Close()
		return b, nil, &exitError{exitUsage, fmt.Sprintf("coordinator %s cannot list the locks of other processes", b.Redacted)}
	}
	return b, inspector, nil
}

func checkLock(name string) error {
	if err := piton.ValidateLock(name); err != nil {
		return &exitError{exitUsage, err.Error()}
	}
	return nil
}

// answerError is a coordinator that was reached and then failed.
func answerError(b backend.Backend, raw string, err error) error {
	if readOnly := backend.NoWrites("coordinator", raw, err); readOnly != nil {
		return openError(readOnly)
	}
	return &exitError{exitUnavailable, fmt.Sprintf("coordinator %s: %v%s", b.Redacted, backend.Scrub(err, raw), backend.Advice(err))}
}
