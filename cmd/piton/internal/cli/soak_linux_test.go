package cli

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
)

var soakTime = flag.Duration("soak", time.Second, "how long TestSoak begins trials of random faults; with CI set at least 2m")

// startSoak begins a soak in a folder of its own. end waits for it, and returns all that it said.
func startSoak(t *testing.T, folder string, args ...string) (end func() (said string, code int)) {
	t.Helper()
	servertest.Program(t, "redis-server", "redis-server")
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), exe, append([]string{"prove", "--soak"}, args...)...)
	cmd.Dir, cmd.Env = folder, append(os.Environ(), "PITON_TEST_MAIN=1", "GORACE=atexit_sleep_ms=0")
	var out buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return func() (string, int) {
		_ = cmd.Wait() // the exit code is looked at
		t.Logf("%s", out.String())
		return out.String(), cmd.ProcessState.ExitCode()
	}
}

// Nothing that happens to servers, workers and connections harms what Piton guards.
func TestSoak(t *testing.T) {
	long := *soakTime
	if os.Getenv("CI") != "" {
		long = max(long, 2*time.Minute)
	}
	folder, err := os.MkdirTemp("", "piton-soak-")
	if err != nil {
		t.Fatal(err)
	}
	end := startSoak(t, folder, long.String(), "--seed", "1")
	t.Parallel() // it plays meanwhile
	said, code := end()
	if code != 0 || !regexp.MustCompile(`[1-9]\d* writes, of which 0 were late`).MatchString(said) {
		t.Fatalf("the exit code is %d; want 0, and writes. What happened stays in %s", code, folder)
	}
	if err := os.RemoveAll(folder); err != nil {
		t.Error(err)
	}
}

// Where there is harm, a soak tells how to see it again, and keeps the page.
func TestASoakFindsHarm(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	said, code := startSoak(t, folder, "1ms", "--seed", "7", "--coordinator", "redis", "--storage", "sqlite", "--protection", "none")()
	if code != 1 || !strings.Contains(said, "NoLostUpdate is violated: ") || !strings.Contains(said, "again: piton prove --servers --coordinator redis --storage sqlite --faults '") {
		t.Errorf("the exit code is %d; want 1, and a command", code)
	}
	pages, err := filepath.Glob(filepath.Join(folder, "piton-soak-*.html"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("there is no page: %v", err)
	}
	if page, err := os.ReadFile(pages[0]); err != nil || !strings.Contains(string(page), "NoLostUpdate") {
		t.Errorf("a page of %d bytes does not name the law: %v", len(page), err)
	}
}
