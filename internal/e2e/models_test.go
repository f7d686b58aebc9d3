package e2e

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pitonlock/piton/internal/servertest"
)

// models lists the expected result for each variant of the models in docs/models. The properties
// hold for Piton's protocols and are violated by the alternatives.
var models = []struct {
	name, file, flags string
	holds             bool
}{
	{"no fencing", "fence", "-DMODE=0", false},
	{"no fencing, no expiry", "fence", "-DMODE=0 -DEXP=0", true},
	{"tokens compared by <=, nothing sealed", "fence", "-DMODE=1", false},
	{"sealed before the read", "fence", "-DMODE=2", true},
	{"sealed before the read, coordinator loses data", "fence", "-DMODE=2 -DREGRESS=1", false},
	{"token and holder compared", "fence", "-DMODE=3 -DREGRESS=1", true},
	{"token and holder, two data losses", "fence", "-DMODE=3 -DREGRESS=2", true},
	{"token and holder, three workers", "fence", "-DMODE=3 -DREGRESS=1 -DNW=3 -DROUNDS=1", true},
	{"repair by the coordinator", "repair", "-DREPAIR=1 -DPROP=1", true},
	{"repair by the holder", "repair", "-DREPAIR=2 -DPROP=1", false},
	{"repair after a data loss", "repair", "-DREPAIR=1 -DREGRESS=1 -DPROP=2", true},
	{"three workers, tokens from a counter alone", "repair", "-DREPAIR=1 -DREGRESS=1 -DPROP=1 -DNW=3 -DROUNDS=1", false},
	{"three workers, tokens from counter and clock", "repair", "-DREPAIR=1 -DREGRESS=1 -DPROP=1 -DNW=3 -DROUNDS=1 -DHLC=1", true},
	{"Redlock, no write-back", "redlock", "-DV=0", false},
	{"Redlock, written back unconditionally", "redlock", "-DV=1", false},
	{"Redlock, written back where the lock is held", "redlock", "-DV=2", true},
	{"Redlock, a server restarts empty", "redlock", "-DV=2 -DCRASH=1 -DSKEWED -DEXP=0", false},
	{"Redlock, empty server repaired with a new epoch", "redlock", "-DV=3 -DCRASH=1 -DSKEWED -DEXP=0", true},
	{"two repairs of a server that crashes again, without ids", "redlock", "-DV=3 -DCRASH=2 -DREPAIRS=2 -DNONCE=0 -DSAME -DSURE -DSKEWED -DEXP=0", false},
	{"rolling restart without restore", "restore", "-DRESTORE=0 -DSPACED", false},
	{"rolling restart with restore", "restore", "-DRESTORE=1 -DSPACED", true},
	{"restore, two servers restart at once", "restore", "-DRESTORE=1 -DONE=1 -DR=1", false},
	{"restore, tokens increase", "restore", "-DRESTORE=1 -DR=1 -DTIME=1", true},
	{"restored entry counts as acknowledged", "restore", "-DRESTORE=1 -DR=1 -DTIME=1 -DCOUNTED=1", false},
	{"restore overwrites another holder", "restore", "-DRESTORE=2 -DR=1", false},
	{"restore before a majority confirms", "restore", "-DRESTORE=3 -DCRASH=0", false},
	{"late restore lasts a full TTL", "restore", "-DRESTORE=4 -DSPACED -DR=3", false},
}

// Spin checks the seal, repair and Redlock protocols exhaustively.
func TestLongModels(t *testing.T) {
	spin, gcc := servertest.Program(t, "spin", "spin"), servertest.Program(t, "gcc", "gcc")
	for _, m := range models {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			model, err := filepath.Abs("../../docs/models/" + m.file + ".pml")
			if err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			run := func(program string, args ...string) string {
				t.Helper()
				cmd := exec.CommandContext(t.Context(), program, args...)
				cmd.Dir = dir
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
				}
				return string(out)
			}
			run(spin, append(strings.Fields(m.flags), "-a", model)...)
			run(gcc, "-O2", "-w", "-DSAFETY", "-DVECTORSZ=4096", "-o", "pan", "pan.c")
			out := run("./pan", "-m200000", "-E")
			verdict := regexp.MustCompile(`errors: (\d+)`).FindStringSubmatch(out)
			switch {
			case verdict == nil, strings.Contains(out, "max search depth too small"), strings.Contains(out, "Search not completed") && m.holds:
				t.Fatalf("no verdict:\n%s", out)
			case (verdict[1] == "0") != m.holds:
				t.Errorf("%s %s: %s; want it to hold: %v", m.file, m.flags, verdict[0], m.holds)
			case !m.holds && !strings.Contains(out, "assertion violated"):
				t.Errorf("violated, but no assertion:\n%s", out)
			}
		})
	}
}
