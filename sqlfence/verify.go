package sqlfence

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Verdict is the result of checking a [Claim].
type Verdict string

// Possible verdicts.
const (
	Holds    Verdict = "holds"
	Violated Verdict = "violated"
	Unknown  Verdict = "unknown" // no violation was found, but the record is incomplete
)

// Claim is a property that [Fences.Verify] checks.
type Claim struct {
	Name    string // TokensGrow, NoOverlap or NoUnfencedWrite
	Text    string // a one-line description
	Verdict Verdict
	Count   int       // number of findings behind the verdict; 0 for [Holds]
	Found   []Finding // the first ten findings
}

// Finding describes a violation, or a gap in the record.
type Finding struct {
	What    string
	Entries []Entry // the evidence, in ledger order; may be empty
}

// Proof is the result of [Fences.Verify].
type Proof struct {
	Since  time.Duration // how far back every claim is covered; findings may be older
	Seals  int           // ledger entries that raised a mark
	Writes int           // ledger entries for writes, one per transaction and lock
	Claims []Claim
}

// Verdict returns the worst verdict of all claims: [Violated], then [Unknown], then [Holds].
func (p *Proof) Verdict() Verdict {
	all := Holds
	for _, c := range p.Claims {
		if c.Verdict == Violated || all == Holds {
			all = c.Verdict
		}
	}
	return all
}

const maxFindings = 10

func (c *Claim) addViolation(period time.Duration, what string, entries ...Entry) {
	c.addFinding(Violated, period, what, entries)
}

func (c *Claim) addGap(period time.Duration, what string, entries ...Entry) {
	c.addFinding(Unknown, period, what, entries)
}

// addFinding records a finding, unless it is older than period or the verdict is already worse.
func (c *Claim) addFinding(v Verdict, period time.Duration, what string, entries []Entry) {
	tooOld := period > 0 && len(entries) > 0 && entries[len(entries)-1].Ago > period
	outranked := c.Verdict == Violated && v == Unknown
	if tooOld || outranked {
		return
	}
	evidence := []Entry{}
	for i, e := range entries {
		repeated := i > 0 && e.Number == entries[i-1].Number
		if e.Number > 0 && !repeated { // number 0 is a placeholder, not a ledger entry
			evidence = append(evidence, e)
		}
	}
	if c.Verdict != v {
		c.Verdict, c.Count, c.Found = v, 0, nil
	}
	if c.Count++; c.Count <= maxFindings {
		c.Found = append(c.Found, Finding{what, evidence})
	}
}

// Verify replays the ledger to check that only the newest holder of each lock wrote to the fenced
// tables. It returns [ErrNoLedger] if the ledger is off; see [Fences.StartLedger].
//
// period is how far to look back; 0 means as far as the records go. A claim is [Unknown] if the
// ledger or a fence is younger than period, or if triggers are or were missing or disabled. SQLite
// cannot detect a trigger that was dropped and recreated.
func (f *Fences) Verify(ctx context.Context, period time.Duration) (*Proof, error) {
	r := newReplay(period)
	err := f.replayLedger(ctx, r)
	var since time.Duration
	if err == nil {
		since, err = f.checkCoverage(ctx, r)
	}
	switch {
	case errors.Is(err, ErrNoLedger):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("sqlfence: verify: %w", withHint(err))
	}
	return &Proof{Since: since, Seals: r.seals, Writes: r.writes, Claims: []Claim{r.tokens, r.overlap, r.unfenced}}, nil
}

// checkCoverage marks claims unknown if events may have gone unrecorded, and returns [Proof.Since].
func (f *Fences) checkCoverage(ctx context.Context, r *replay) (since time.Duration, err error) {
	addGap := func(what string, claims ...*Claim) {
		for _, c := range claims {
			c.addGap(r.period, what)
		}
	}
	switch {
	case r.span == 0:
		addGap("the ledger's entries were deleted", &r.tokens, &r.overlap, &r.unfenced)
	case r.period > r.span:
		addGap(fmt.Sprintf("the ledger goes back only %s", r.span.Round(time.Second)), &r.tokens, &r.overlap, &r.unfenced)
	}
	intact, err := f.ledgerTriggersIntact(ctx)
	if err != nil {
		return 0, err
	}
	if !intact {
		addGap("the triggers on piton_marks are missing or were disabled; restart the ledger", &r.tokens)
	}
	all, err := f.Status(ctx)
	if err != nil {
		return 0, err
	}
	since = r.span
	if r.period > 0 {
		since = min(r.period, r.span)
	}
	if len(all) == 0 {
		addGap("no table has a fence, so writes are not recorded", &r.overlap, &r.unfenced)
	}
	for _, s := range all {
		if r.period == 0 {
			since = min(since, s.Since)
		}
		t := target{key: s.Fence.Table}
		installedAt := "(SELECT since_us FROM piton_fences WHERE fence = " + quoteString(t.key) + ")"
		intact, err := f.triggersIntact(ctx, t.triggerPrefix(), installedAt)
		if err != nil {
			return 0, err
		}
		switch {
		case s.Missing != "":
			addGap(s.Fence.Table+": "+s.Missing, &r.overlap, &r.unfenced)
		case !intact:
			addGap(s.Fence.Table+": triggers were temporarily missing or disabled; reinstall the fence", &r.overlap, &r.unfenced)
		case r.period > s.Since:
			addGap(fmt.Sprintf("%s: the fence was installed %s ago", s.Fence.Table, s.Since.Round(time.Second)), &r.overlap, &r.unfenced)
		}
	}
	return since, nil
}

// triggersIntact reports whether the triggers with the given prefix exist and, as far as the
// database can tell, are unchanged since a time given as SQL, in microseconds.
func (f *Fences) triggersIntact(ctx context.Context, prefix, since string) (intact bool, err error) {
	query := strings.NewReplacer("{{id}}", prefix, "{{since}}", since).Replace(f.dialect.templates["triggers-intact"])
	err = f.db.QueryRowContext(ctx, query).Scan(&intact)
	return intact, err
}

func (f *Fences) ledgerTriggersIntact(ctx context.Context) (bool, error) {
	return f.triggersIntact(ctx, "piton_record_mark", "(SELECT at_us FROM piton_ledger ORDER BY id LIMIT 1)")
}
