package guardsql

import (
	"errors"
	"testing"

	"github.com/pitonlock/piton"
)

type stateError struct{ state, text string }

func (e stateError) Error() string    { return e.text }
func (e stateError) SQLState() string { return e.state }

func TestParseRejection(t *testing.T) {
	for text, want := range map[string]piton.Fence{
		`ERROR: invalid input syntax for type bigint: "piton: the mark is 102 c3a922" (SQLSTATE 22P02)`: {Lock: "l", Token: 102, Holder: "é\""},
		`FEHLER: ungültige Eingabesyntax für Typ bigint: »piton: the mark is 0 «`:                       {Lock: "l"},
	} {
		if got, ok := ParseRejection("l", stateError{"22P02", text}); !ok || got != want {
			t.Errorf("%s: %v, %v; want %v", text, got, ok, want)
		}
	}
	for _, err := range []error{
		nil, errors.New("piton: the mark is 1 61"),
		stateError{"22P02", `invalid input syntax for type bigint: "x"`},
		stateError{"22P02", "piton: the mark is 1 6"},
		stateError{"22P02", "piton: the mark is 99999999999999999999 61"},
	} {
		if got, ok := ParseRejection("l", err); ok {
			t.Errorf("%v was parsed as a rejection with mark %v", err, got)
		}
	}
}

// Programs of different versions take the same advisory lock.
func TestAdvisoryKeyIsStable(t *testing.T) {
	for lock, want := range map[string]int32{"a": 1913001110, "invoices/7": 995063703} {
		if got := AdvisoryKey(lock); got != want {
			t.Errorf("the key of %q is %d; want %d", lock, got, want)
		}
	}
}

func TestCheckAdmitted(t *testing.T) {
	f := piton.Fence{Lock: "l", Token: 5, Holder: "a"}
	if err := Package("p").Op("x", f).CheckAdmitted(f); err != nil {
		t.Error(err)
	}
	for _, mark := range []piton.Fence{{Lock: "l"}, {Lock: "l", Token: 4, Holder: "a"}} {
		if err := Package("p").Op("x", f).CheckAdmitted(mark); !errors.Is(err, piton.ErrNotSealed) || errors.Is(err, piton.ErrStale) {
			t.Errorf("mark %v: %v; want ErrNotSealed", mark, err)
		}
	}
	for _, mark := range []piton.Fence{{Lock: "l", Token: 5, Holder: "b"}, {Lock: "l", Token: 6, Holder: "a"}} {
		var stale *piton.StaleError
		if err := Package("p").Op("x", f).CheckAdmitted(mark); !errors.As(err, &stale) || stale.Fence != f || stale.Mark != mark {
			t.Errorf("mark %v: %v; want a StaleError", mark, err)
		}
	}
}

func TestCommitErrorClassification(t *testing.T) {
	for state, want := range map[string][2]bool{ // rejected, in doubt
		"23505": {true, false}, "25P03": {true, false}, "40001": {true, false}, "40003": {false, true},
		"08006": {false, true}, "57P01": {false, false}, "": {false, false},
	} {
		err := stateError{state, "x"}
		if got := [2]bool{IsCommitRejected(err), InDoubt(err)}; got != want {
			t.Errorf("%q: %v; want %v", state, got, want)
		}
	}
}
