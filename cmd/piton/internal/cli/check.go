package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pitonlock/piton/cmd/piton/internal/conformance"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/locktest"
)

type checkCmd struct {
	Coordinator string `arg:"" optional:"" name:"url" env:"PITON_COORDINATOR" help:"Coordinator to check. Default: the per-user file on this machine."`
	JSON        bool   `env:"PITON_JSON" help:"Print one JSON object at the end."`
}

func (checkCmd) Help() string {
	return `Tests each guarantee with randomly named locks, explains any failure, and cleans up.
Other users of the server are not affected.

    piton check redis://cache:6379

Exit codes: 0 all applicable guarantees hold; 1 one fails; 64 usage;
69 server unavailable.`
}

type checkJSON struct {
	Coordinator string          `json:"coordinator"`
	Passed      bool            `json:"kept"`
	Guarantees  []guaranteeJSON `json:"laws"`
	Warnings    []string        `json:"warnings"`
	Tradeoffs   string          `json:"gives_up"` // compared with other coordinators
}

type guaranteeJSON struct {
	Name          string `json:"law"`
	Text          string `json:"text"`
	Passed        bool   `json:"kept"`
	NotApplicable bool   `json:"not_promised,omitempty"`
	Error         string `json:"error,omitempty"`
	Advice        string `json:"advice,omitempty"`
	Millis        int64  `json:"took_ms"`
}

// Run checks the coordinator, and cleans up however the check ends.
func (c *checkCmd) Run(ctx context.Context) error {
	if err := connect.RequireExisting("coordinator", c.Coordinator); err != nil {
		return openError(err)
	}
	conn := connection{c.Coordinator}
	b, err := conn.open(ctx)
	if err != nil {
		return err
	}
	defer b.Close()
	if b.Local {
		return usagef("coordinator memory: has no server to check; name a server or a file")
	}
	session := conformance.NewSession(b, c.Coordinator)
	harness, err := session.Harness(ctx)
	if err != nil {
		_ = session.Cleanup() // would only repeat err
		return conn.requestError(b, err)
	}
	err = c.checkAll(ctx, b, harness)
	if cleanupErr := session.Cleanup(); cleanupErr != nil {
		logf("coordinator %s: the test locks %s* could not be removed: %v",
			b.Redacted, session.Prefix, redact.Error(cleanupErr, c.Coordinator))
		if err == nil {
			return exitCode(exitUnavailable)
		}
	}
	return err
}

func (c *checkCmd) checkAll(ctx context.Context, b connect.Conn, h locktest.Harness) (err error) {
	warnings := append(append([]string{}, b.Warnings...), b.KnownBugs...) // never null in JSON
	warnAbout(b, warnings)
	out := checkJSON{
		Coordinator: b.Redacted, Passed: true, Warnings: warnings, Tradeoffs: b.TradeOff,
	}
	for _, g := range locktest.Guarantees {
		r := locktest.CheckGuarantee(ctx, g, h)
		if ctx.Err() != nil {
			return interrupted(ctx, "")
		}
		result := guaranteeJSON{
			Name:          g.Name,
			Text:          g.Text,
			Passed:        r.Err == nil,
			NotApplicable: r.NotApplicable,
			Millis:        r.Took.Milliseconds(),
		}
		if r.Err != nil {
			// An outage is not a violation, so make sure that the server is still there.
			probe, err := connection{c.Coordinator}.open(ctx)
			if err != nil {
				return exitf(codeOf(err), "%v; it went away during %s, so check again", err, g.Name)
			}
			_ = probe.Close()
			result.Error = redact.Error(r.Err, c.Coordinator).Error()
			result.Advice = conformance.Advice(g.Name)
			out.Passed = false
		}
		out.Guarantees = append(out.Guarantees, result)
		if !c.JSON {
			result.print()
		}
	}
	if c.JSON {
		err = printJSON(out)
	} else if out.Passed {
		_, err = fmt.Printf("All applicable guarantees hold at %s\nTradeoffs: %s.\n",
			b.Redacted, out.Tradeoffs)
	}
	if err == nil && !out.Passed {
		return fmt.Errorf("coordinator %s violates a guarantee; fix it before use", b.Redacted)
	}
	return err
}

func (g guaranteeJSON) print() {
	verdict := "holds"
	switch {
	case !g.Passed:
		verdict = "FAILS"
	case g.NotApplicable:
		verdict = "does not apply"
	}
	fmt.Printf("%-24s%-24s%s\n", g.Name, verdict, humanize(time.Duration(g.Millis)*time.Millisecond))
	if !g.Passed {
		observed := strings.ReplaceAll(g.Error, "\n", "; ")
		fmt.Printf("    %s\n    Observed: %s\n    %s\n", g.Text, observed, g.Advice)
	}
}
