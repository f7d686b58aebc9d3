package cli

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// The scripts of piton audit run the go command, which needs its caches.
func TestAudit(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "env", "GOCACHE", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	caches := strings.Fields(string(out))
	testscript.Run(t, testscript.Params{
		Dir: filepath.Join("testdata", "audit"),
		Setup: func(env *testscript.Env) error {
			for name, value := range map[string]string{
				"GOCACHE": caches[0], "GOMODCACHE": caches[1], "GOPROXY": "off", "GOWORK": "off", "GOTOOLCHAIN": "local", "GORACE": "atexit_sleep_ms=0",
			} {
				env.Setenv(name, value)
			}
			return nil
		},
		Cmds:                map[string]func(ts *testscript.TestScript, neg bool, args []string){"exits": exits},
		RequireExplicitExec: true,
	})
}
