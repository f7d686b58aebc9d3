package cli

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pitonlock/piton/cmd/piton/internal/backend"
	"github.com/pitonlock/piton/sqlfence"
)

type guardLedgerCmd struct {
	storage
	Switch string `arg:"" enum:"on,off" help:"on or off."`
	Keep   int    `env:"PITON_KEEP" default:"1000000" placeholder:"N" help:"With on: how many of the newest entries are kept, about 200 bytes each. Default: 1000000."`
}

func (guardLedgerCmd) Help() string {
	return `With a ledger the database records every change of a mark, and every transaction that writes to a table
with a fence, under which lock, token and holder; piton verify replays it. It holds for transactions that
begin from then on; nothing is restarted. off removes what was recorded.

    piton guard ledger on --storage postgres://app@db/app
    piton verify --storage postgres://app@db/app

Run it as the owner of piton_marks.`
}

func (c *guardLedgerCmd) Run(ctx context.Context) error {
	return c.fences(ctx, func(_ *sql.DB, fences *sqlfence.Fences) error {
		var err error
		if c.Switch == "off" {
			err = fences.StopLedger(ctx)
		} else {
			err = fences.StartLedger(ctx, c.Keep)
		}
		return ungranted(err, "name the owner of piton_marks, who has to be that of the fences, too")
	})
}

type verifyCmd struct {
	storage
	Since time.Duration `env:"PITON_SINCE" placeholder:"DURATION" help:"How far to look back, as 24h; what was not recorded for so long is unknown. Default: as far as the record goes."`
	JSON  bool          `env:"PITON_JSON" help:"Print one JSON object."`
}

func (verifyCmd) Help() string {
	return `Replays the ledger of a database (piton guard ledger on) against its marks and says whether the tokens of
each lock only grew, whether nobody wrote under a fence when there was a newer one, and whether nobody
wrote without a fence. Each of them holds, is violated, or is unknown: when something was not recorded.

Examples:

    piton verify --storage postgres://app@db/app
    piton verify --storage postgres://app@db/app --since 24h
    piton verify --json | jq '.claims[] | select(.verdict != "holds")'

It speaks of what fences see: tables without one, and what runs no triggers, are not in the ledger.

Exit codes: 0 everything holds; 1 something is violated; 2 nothing is, but something is unknown; 64 usage,
or there is no ledger; 69 the database does not answer.`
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
		return &exitError{exitUsage, fmt.Sprintf("--since %v is negative; write how far to look back, as 24h", c.Since)}
	}
	return c.fences(ctx, func(_ *sql.DB, fences *sqlfence.Fences) error {
		proof, err := fences.Verify(ctx, c.Since)
		where := backend.Redact(c.Storage)
		switch {
		case errors.Is(err, sqlfence.ErrNoLedger):
			return &exitError{exitUsage, fmt.Sprintf("storage %s keeps no ledger; begin one with piton guard ledger on, and verify what comes after it", where)}
		case err != nil:
			return ungranted(err, "name a user who may read the ledger, or GRANT SELECT ON piton_ledger, piton_recording, piton_fences, piton_refusals, piton_marks to this one (MySQL: for each table)")
		case c.JSON:
			err = printJSON(proofToJSON(where, proof))
		default:
			err = printProof(where, proof)
		}
		switch verdict := proof.Verdict(); {
		case err != nil || verdict == sqlfence.Holds:
			return err
		case verdict == sqlfence.Violated:
			return &exitError{1, fmt.Sprintf("storage %s: %s", where, claimsThatAre(proof, verdict))}
		default:
			return &exitError{2, fmt.Sprintf("storage %s: %s", where, claimsThatAre(proof, verdict))}
		}
	})
}

func claimsThatAre(p *sqlfence.Proof, v sqlfence.Verdict) string {
	var names []string
	for _, c := range p.Claims {
		if c.Verdict == v {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ") + ": " + string(v)
}

func proofToJSON(where string, p *sqlfence.Proof) proofJSON {
	all := proofJSON{Storage: where, Verdict: string(p.Verdict()), Since: p.Since.Milliseconds(), Seals: p.Seals, Writes: p.Writes}
	for _, c := range p.Claims {
		claim := claimJSON{c.Name, c.Text, string(c.Verdict), c.Count, []findingJSON{}}
		for _, f := range c.Found {
			found := findingJSON{f.What, []entryJSON{}}
			for _, e := range f.Entries {
				found.Entries = append(found.Entries, entryJSON{e.Number, e.Ago.Milliseconds(), e.Table, e.Fence.Lock, int64(e.Fence.Token), e.Fence.Holder, int64(e.Mark.Token), e.Mark.Holder, e.Who})
			}
			claim.Found = append(claim.Found, found)
		}
		all.Claims = append(all.Claims, claim)
	}
	return all
}

func printProof(where string, p *sqlfence.Proof) error {
	for _, c := range p.Claims {
		word := string(c.Verdict)
		if c.Verdict == sqlfence.Violated {
			word = "VIOLATED"
		}
		fmt.Printf("%-16s %-9s %s\n", c.Name, word, c.Text)
		for _, f := range c.Found {
			fmt.Printf("    %s\n", f.What)
			for _, e := range f.Entries {
				fmt.Printf("        #%-8d %-12s %-32s %s\n", e.Number, rough(e.Ago)+" ago", entryText(e), e.Who)
			}
		}
		if more := c.Count - len(c.Found); more > 0 {
			fmt.Printf("    and %d more\n", more)
		}
	}
	_, err := fmt.Printf("seals: %d, writes: %d, since %s ago at %s\n", p.Seals, p.Writes, rough(p.Since), where)
	return err
}

// entryText is what an entry says, for people.
func entryText(e sqlfence.Entry) string {
	switch {
	case e.Table != "":
		return fmt.Sprintf("%s written under %d", plain(e.Table), e.Fence.Token)
	case e.Fence.Token == 0:
		return fmt.Sprintf("mark %d removed", e.Mark.Token)
	case e.Mark.Token == 0:
		return fmt.Sprintf("mark %d", e.Fence.Token)
	}
	return fmt.Sprintf("mark %d, was %d", e.Fence.Token, e.Mark.Token)
}
