package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
)

type locksCmd struct {
	connection
	Prefix string `arg:"" optional:"" help:"List only locks whose names have this prefix."`
	JSON   bool   `env:"PITON_JSON" help:"Print a JSON array."`
	Limit  int    `env:"PITON_LIMIT" default:"0" placeholder:"N" help:"Maximum number of locks. Default: no limit."`
}

func (locksCmd) Help() string {
	return `ENDS IN is the time left unless the holder renews. A "-" means unknown.

    piton locks invoices/
    piton locks --json | jq -r '.[] | select(.remaining_ms < 5000) | .lock'

Exit codes: 0 success; 64 usage; 69 server unavailable, or the list is partial.`
}

// heldJSON is a lock in --json output. Unknown values are omitted.
type heldJSON struct {
	Lock      string      `json:"lock"`
	Held      bool        `json:"held"`
	Token     piton.Token `json:"token,omitempty"`
	Owner     string      `json:"owner,omitempty"`
	Remaining int64       `json:"remaining_ms,omitempty"`
	Heartbeat int64       `json:"heartbeat_age_ms,omitempty"`
}

func newHeldJSON(h piton.Held) heldJSON {
	return heldJSON{
		Lock:      h.Lock,
		Held:      true,
		Token:     h.Token,
		Owner:     h.Owner,
		Remaining: h.Remaining.Milliseconds(),
		Heartbeat: h.HeartbeatAge.Milliseconds(),
	}
}

// Run lists the locks. If a cluster node is down, it prints the other nodes' locks and then fails.
func (c *locksCmd) Run(ctx context.Context) error {
	if c.Limit < 0 {
		return usagef("--limit %d is negative; use 0 for no limit", c.Limit)
	}
	b, inspector, err := openInspector(ctx, c.connection)
	if err != nil {
		return err
	}
	defer b.Close()
	held, listErr := inspector.List(ctx, c.Prefix, c.Limit)
	if listErr != nil {
		listErr = c.requestError(b, listErr)
	}
	switch {
	case listErr != nil && len(held) == 0:
		return listErr
	case c.JSON:
		all := make([]heldJSON, len(held))
		for i, h := range held {
			all[i] = newHeldJSON(h)
		}
		err = printJSON(all)
	case len(held) == 0:
		logf("no locks are held at %s", b.Redacted)
	default:
		rows := make([][]string, len(held))
		for i, h := range held {
			rows[i] = lockRow(b, h)
		}
		err = printTable(os.Stdout, locksHeader, rows)
	}
	return cmp.Or(err, listErr)
}

const locksHeader = "LOCK | TOKEN | ENDS IN | HEARTBEAT | OWNER"

func lockRow(b connect.Conn, h piton.Held) []string {
	ends := "-"
	switch {
	case h.Remaining <= 0:
	case b.DoubleTTL:
		ends = "up to " + humanize(2*h.Remaining)
	default:
		ends = humanize(h.Remaining)
	}
	heartbeat := "-"
	if h.HeartbeatAge > 0 {
		heartbeat = humanize(h.HeartbeatAge) + " ago"
	}
	token := "-"
	if h.Token > 0 {
		token = strconv.FormatInt(int64(h.Token), 10)
	}
	return []string{quoteName(h.Lock), token, ends, heartbeat, quoteName(h.Owner)}
}

// showTimeout limits the lookup. In a cluster, it may go to a node that has not responded yet.
const showTimeout = 3 * time.Second

type showCmd struct {
	connection
	Lock string `arg:"" help:"Lock name."`
	JSON bool   `env:"PITON_JSON" help:"Print a JSON object."`
}

func (showCmd) Help() string {
	return `A free lock is not an error: the exit code is 0, and --json prints "held":false.

    piton show deploy --json`
}

// Run prints the holder of the lock.
func (c *showCmd) Run(ctx context.Context) error {
	if err := validateLock(c.Lock); err != nil {
		return err
	}
	b, inspector, err := openInspector(ctx, c.connection)
	if err != nil {
		return err
	}
	defer b.Close()
	ctx, cancel := context.WithTimeout(ctx, showTimeout)
	defer cancel()
	held, ok, err := inspector.Get(ctx, c.Lock)
	switch {
	case err != nil:
		return c.requestError(b, err)
	case c.JSON && ok:
		return printJSON(newHeldJSON(held))
	case c.JSON:
		return printJSON(heldJSON{Lock: c.Lock})
	case ok:
		return printTable(os.Stdout, locksHeader, [][]string{lockRow(b, held)})
	}
	fmt.Printf("lock %q is free\n", c.Lock)
	return nil
}

func openInspector(ctx context.Context, c connection) (connect.Conn, piton.Inspector, error) {
	b, err := c.openExisting(ctx)
	if err != nil {
		return b, nil, err
	}
	inspector, ok := b.Coordinator.(piton.Inspector)
	if !ok || b.Local {
		_ = b.Close()
		return b, nil, usagef("coordinator %s cannot list the locks of other processes", b.Redacted)
	}
	return b, inspector, nil
}
