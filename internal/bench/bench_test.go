package bench

import (
	"errors"
	"flag"
	"os"
	"testing"

	"github.com/pitonlock/piton/internal/docpage"
	"github.com/pitonlock/piton/internal/servertest"
)

var (
	rounds = flag.Int("rounds", 1, "how many rounds are measured")
	ops    = flag.Int("ops", 200, "how many operations a variant makes in a round")
	leases = flag.Int("leases", 500, "how many leases are held at the same time")
	write  = flag.Bool("write", false, "write the tables into docs/benchmarks.md")
)

// quick reports whether this is a smoke test rather than a measurement.
func quick() bool { return *rounds == 1 }

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

// report writes a table to the benchmarks page, between the markers with the given name.
func report(t *testing.T, name, text string) {
	t.Helper()
	t.Logf("%s\n%s", name, text)
	if *write {
		docpage.Check(t, "../../docs/benchmarks.md", name, text, true)
	}
}

func must(tb testing.TB, errs ...error) {
	tb.Helper()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
}

// freeLocks measures sequential, uncontended acquire and release. It returns a table with the
// first variant as the baseline.
func freeLocks(t *testing.T, variants []variant) string {
	t.Helper()
	all, err := measure(t.Context(), *rounds, *ops, 1, variants)
	must(t, err)
	var rows [][]string
	for _, v := range variants {
		rows = append(rows, []string{
			v.name,
			ratios(all, v.name, variants[0].name, func(s sample) float64 { return float64(s.median) }),
			ratios(all, v.name, variants[0].name, func(s sample) float64 { return s.mallocs }),
			ratios(all, v.name, variants[0].name, func(s sample) float64 { return s.processCPU }),
		})
	}
	return table("lock and unlock | p50, one at a time | allocations | client's CPU", rows)
}
