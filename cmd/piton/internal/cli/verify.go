package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/sqlfence"
)

type guardLedgerCmd struct {
	storageFlag
	Switch string `arg:"" enum:"on,off" help:"on or off."`
	Keep   int    `env:"PITON_KEEP" default:"1000000" placeholder:"N" help:"Number of entries to keep, about 200 bytes each. Default: ${default}."`
}

func (guardLedgerCmd) Help() string {
	return `The ledger records each change of a high-water mark and each transaction that writes to
a fenced table. Turning it off deletes it. Run this as the owner of piton_marks.

    piton guard ledger on --storage postgres://app@db/app`
}

func (c *guardLedgerCmd) Run(ctx context.Context) error {
	return c.withFences(ctx, func(fences *sqlfence.Fences) error {
		var err error
		if c.Switch == "off" {
			err = fences.StopLedger(ctx)
		} else {
			err = fences.StartLedger(ctx, c.Keep)
		}
		return withGrantAdvice(err, "connect as the owner of piton_marks and the fences")
	})
}

type verifyCmd struct {
	storageFlag
	Since time.Duration `env:"PITON_SINCE" placeholder:"DUR" help:"Period to verify, like 24h. Default: as far back as the ledger is complete."`
	JSON  bool          `env:"PITON_JSON" help:"Print one JSON object."`
}

func (verifyCmd) Help() string {
	return `Checks that tokens only grew and that no write had a stale or missing fence.
Covers only fenced tables, and requires "piton guard ledger on".

    piton verify --storage postgres://app@db/app --since 24h

Exit codes: 0 all claims hold; 1 one is violated; 2 records are incomplete;
64 usage, or no ledger; 69 server unavailable.`
}

type proofJSON struct {
	Storage string      `json:"storage"`
	Verdict string      `json:"verdict"`
	Since   int64       `json:"since_ms_ago"`
	Seals   int         `json:"seals"`
	Writes  int         `json:"writes"`
	Claims  []claimJSON `json:"claims"`
}

type claimJSON struct {
	Claim   string        `json:"claim"`
	Text    string        `json:"text"`
	Verdict string        `json:"verdict"`
	Count   int           `json:"count"`
	Found   []findingJSON `json:"found"`
}

type findingJSON struct {
	What    string      `json:"what"`
	Entries []entryJSON `json:"entries"`
}

type entryJSON struct {
	Number     int64  `json:"number,omitempty"`
	Ago        int64  `json:"ms_ago"`
	Table      string `json:"table,omitempty"`
	Lock       string `json:"lock"`
	Token      int64  `json:"token,omitempty"`
	Holder     string `json:"holder,omitempty"`
	MarkToken  int64  `json:"mark_token,omitempty"`
	MarkHolder string `json:"mark_holder,omitempty"`
	Who        string `json:"who"`
}

func (c *verifyCmd) Run(ctx context.Context) error {
	if c.Since < 0 {
		return usagef("--since %v is negative; try --since 24h", c.Since)
	}
	return c.withFences(ctx, func(fences *sqlfence.Fences) error {
		proof, err := fences.Verify(ctx, c.Since)
		url := backend.Redact(c.Storage)
		switch {
		case errors.Is(err, sqlfence.ErrNoLedger):
			return usagef("storage %s has no ledger; start one with piton guard ledger on", url)
		case err != nil:
			return withGrantAdvice(err, "GRANT SELECT ON piton_ledger, piton_recording, "+
				"piton_fences, piton_refusals, piton_marks to this user")
		case c.JSON:
			err = printJSON(proofToJSON(url, proof))
		default:
			err = printProof(url, proof)
		}
		switch verdict := proof.Verdict(); {
		case err != nil || verdict == sqlfence.Holds:
			return err
		case verdict == sqlfence.Violated:
			return exitf(exitFailure, "storage %s: %s", url, summarizeClaims(proof, verdict))
		default:
			return exitf(exitInconclusive, "storage %s: %s", url, summarizeClaims(proof, verdict))
		}
	})
}

// summarizeClaims names the claims that have verdict v.
func summarizeClaims(p *sqlfence.Proof, v sqlfence.Verdict) string {
	var names []string
	for _, c := range p.Claims {
		if c.Verdict == v {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ") + ": " + string(v)
}

func proofToJSON(url string, p *sqlfence.Proof) proofJSON {
	all := proofJSON{
		Storage: url, Verdict: string(p.Verdict()), Since: p.Since.Milliseconds(),
		Seals: p.Seals, Writes: p.Writes,
	}
	for _, c := range p.Claims {
		claim := claimJSON{c.Name, c.Text, string(c.Verdict), c.Count, []findingJSON{}}
		for _, f := range c.Found {
			found := findingJSON{f.What, []entryJSON{}}
			for _, e := range f.Entries {
				found.Entries = append(found.Entries, entryJSON{
					Number: e.Number, Ago: e.Ago.Milliseconds(), Table: e.Table, Who: e.Who,
					Lock: e.Fence.Lock, Token: int64(e.Fence.Token), Holder: e.Fence.Holder,
					MarkToken: int64(e.Mark.Token), MarkHolder: e.Mark.Holder,
				})
			}
			claim.Found = append(claim.Found, found)
		}
		all.Claims = append(all.Claims, claim)
	}
	return all
}

func printProof(url string, p *sqlfence.Proof) error {
	for _, c := range p.Claims {
		verdict := string(c.Verdict)
		if c.Verdict == sqlfence.Violated {
			verdict = "VIOLATED"
		}
		fmt.Printf("%-16s %-9s %s\n", c.Name, verdict, c.Text)
		for _, f := range c.Found {
			fmt.Printf("    %s\n", f.What)
			for _, e := range f.Entries {
				fmt.Printf("        #%-8d %-12s %-32s %s\n",
					e.Number, humanize(e.Ago)+" ago", describeEntry(e), e.Who)
			}
		}
		if more := c.Count - len(c.Found); more > 0 {
			fmt.Printf("    and %d more\n", more)
		}
	}
	_, err := fmt.Printf("seals: %d, writes: %d, since %s ago at %s\n",
		p.Seals, p.Writes, humanize(p.Since), url)
	return err
}

func describeEntry(e sqlfence.Entry) string {
	switch {
	case e.Table != "":
		return fmt.Sprintf("%s written under %d", quoteName(e.Table), e.Fence.Token)
	case e.Fence.Token == 0:
		return fmt.Sprintf("mark %d removed", e.Mark.Token)
	case e.Mark.Token == 0:
		return fmt.Sprintf("mark %d", e.Fence.Token)
	}
	return fmt.Sprintf("mark %d, was %d", e.Fence.Token, e.Mark.Token)
}
