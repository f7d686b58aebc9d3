package lab

import (
	"fmt"

	"github.com/pitonlock/piton/internal/check"
)

// A Verdict says whether Piton protected the data.
type Verdict string

// The verdicts.
const (
	Protected Verdict = "protected" // Piton held, and the same faults did damage under None
	Kept      Verdict = "kept"      // Piton held, but None was not run for comparison
	Violated  Verdict = "violated"  // a guarantee was violated under Piton
	Unknown   Verdict = "unknown"   // the run was incomplete or proved nothing
)

// OK reports whether v is [Protected] or [Kept].
func (v Verdict) OK() bool { return v == Protected || v == Kept }

// judge returns the verdict and its reason. A violation under Piton outweighs everything else.
func judge(results []*Result) (Verdict, string) {
	trials := map[Protection]int{}
	for _, r := range results {
		if r.refutesPiton() {
			return Violated, fmt.Sprintf("Piton violated %s in scenario %s", r.violated(), r.Scenario.Name)
		}
		trials[r.Protection] += r.Rounds
	}
	for _, r := range results {
		if why := r.whyInconclusive(); why != "" {
			return Unknown, fmt.Sprintf("%s under %s %s", r.Scenario.Name, r.Protection, why)
		}
	}
	held := "Piton kept every guarantee in " + check.Count(trials[Sealed], "trial")
	switch {
	case trials[Sealed] == 0:
		return Unknown, "Piton was not tested; add sealed to --protection"
	case trials[None] == 0:
		return Kept, held + "; use --protection none,sealed to compare with a plain lock"
	case results[0].Scenario.isScripted():
		return Protected, "Piton rejected every stale write; a plain lock lost data"
	}
	return Protected, held + "; a plain lock did not"
}

// whyInconclusive returns why r cannot support a positive verdict, or "" if it can.
func (r *Result) whyInconclusive() string {
	switch {
	case len(r.Problems) > 0:
		return "is incomplete: " + r.Problems[0]
	case r.Rounds == 0:
		return "did not run"
	case r.Protection == None && r.violated() == "":
		return "did no damage, so there was nothing to protect against"
	case r.Writes == 0:
		return "wrote nothing"
	case !r.Scenario.isScripted():
		return ""
	}
	// A script is exact, so every single round must show the expected effect.
	switch {
	case r.Protection == None && r.corruptedRounds < r.Rounds:
		return fmt.Sprintf("lost data in only %d of %d rounds", r.corruptedRounds, r.Rounds)
	case r.Protection == Sealed && r.rejectingRounds < r.Rounds:
		return fmt.Sprintf("had a write to reject in only %d of %d rounds", r.rejectingRounds, r.Rounds)
	case r.Protection == Sealed && r.holderRejections > 0:
		return fmt.Sprintf("rejected the rightful holder in %d of %d rounds", r.holderRejections, r.Rounds)
	}
	return ""
}
