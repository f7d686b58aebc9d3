package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// mutants are bugs seen in other lock libraries, applied as text patches to the root package and
// to the simulated coordinator and storage. If you edit a patched line, update its mutant.
var mutants = []struct{ name, file, original, mutated string }{
	{"TTL counts from the acquire response", "acquire.go", "return grant, sent, err", "return grant, max(sent, a.clock.Now()), err"},
	{"TTL counts from the renewal response", "heartbeat.go", "s.applyGrant(l, &g, r.sent)", "s.applyGrant(l, &g, s.clock.Now())"},
	{"no drift margin", "options.go", "return ttl/100 + 2*time.Millisecond", "return 0"},
	{"no timer for the lease deadline", "heartbeat.go", "h.wakeAt = time.Duration(l.deadline.Load())", "h.wakeAt = 1 << 62"},
	{"guards are not sealed", "acquire.go", "err := a.seal(ctx, lease); err != nil", "err := error(nil); err != nil"},
	{"retries use a new holder ID", "acquire.go", "sent := a.clock.Now()", "r.Holder = newHolderID(); sent := a.clock.Now()"},
	{"cleanup releases a lost lease", "cleanup.go", "lease.releaseStarted.Load()", "lease.ctx.Err() != nil"},
	{"release before the work returns", "locker.go", "return work(workCtx, lease)", "_ = lease.Release(context.WithoutCancel(ctx)); return work(workCtx, lease)"},
	{"Err checks only the deadline", "lease.go", "if l.ctx.Err() != nil {", "if l.timeLeft() <= 0 {"},
	{"no token repair", "seal.go", "Floor: ", "Floor: 0 * "},
	{"release skips the owner check", "internal/sim/coordinator.go", "if err := checkOwner(g, cur, held); err != nil {\n\t\treturn err\n\t}", ""},
	{"renewal revives an expired grant", "internal/sim/coordinator.go", "s.current(g.Lock)\n\tif err := checkOwner", "s.grants[g.Lock]\n\tif err := checkOwner"},
	{"tokens restart when the lock is free", "internal/sim/coordinator.go", "before := s.last[lock]", "before := piton.Token(0)"},
	{"storage compares only the token", "internal/sim/storage.go", "return mark == f", "return mark.Token == f.Token"},
	{"seal lowers the high-water mark", "internal/sim/storage.go", "f.Token > mark.Token ||", "f.Token > 0 ||"},
	{"sealed storage admits any fence", "internal/sim/storage.go", "case sameFence(mark, f):", "case mark.Token > 0:"},
}

var (
	simViolation = regexp.MustCompile(`(\w+) violated after`)
	simPlanCount = regexp.MustCompile(`\d+ plans`)
)

// The first 5000 simulations detect every mutant.
func TestLongSimulationsDetectMutants(t *testing.T) {
	root, err := filepath.Abs("../..")
	must(t, err)
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			path := filepath.Join(root, m.file)
			text, err := os.ReadFile(path)
			must(t, err)
			if n := strings.Count(string(text), m.original); n != 1 {
				t.Fatalf("%s has %q %d times; want it once", m.file, m.original, n)
			}
			mutated, overlay := filepath.Join(t.TempDir(), "wrong.go"), filepath.Join(t.TempDir(), "overlay.json")
			must(t, os.WriteFile(mutated, []byte(strings.Replace(string(text), m.original, m.mutated, 1)), 0o600))
			list, err := json.Marshal(map[string]any{"Replace": map[string]string{path: mutated}})
			must(t, err, os.WriteFile(overlay, list, 0o600))
			command := exec.CommandContext(t.Context(), "go", "test", "-overlay", overlay, "-vet", "off", "-count", "1", "-run", "TestSimulations$", "./internal/sim", "-seeds", "5000")
			command.Dir = root
			out, err := command.CombinedOutput()
			violation := simViolation.FindSubmatch(out)
			if err == nil || violation == nil {
				t.Fatalf("mutant not detected: %v\n%s", err, out)
			}
			t.Logf("%s violated within %s", violation[1], simPlanCount.Find(out))
		})
	}
}
