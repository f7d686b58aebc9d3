//go:build unix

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

var soakTime = flag.Duration("soak", time.Second, "duration of TestLongSoak; at least 2m if CI is set")

// startSoak starts a soak in dir. wait returns its combined output and exit code.
func startSoak(t *testing.T, dir string, args ...string) (wait func() (output string, code int)) {
	t.Helper()
	servertest.Program(t, "redis-server", "redis-server")
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), exe, append([]string{"prove", "--soak"}, args...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PITON_TEST_MAIN=1", "GORACE=atexit_sleep_ms=0")
	var out buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return func() (string, int) {
		_ = cmd.Wait() // the caller checks the exit code
		t.Logf("%s", out.String())
		return out.String(), cmd.ProcessState.ExitCode()
	}
}

func TestLongSoak(t *testing.T) {
	duration := *soakTime
	if os.Getenv("CI") != "" {
		duration = max(duration, 2*time.Minute)
	}
	dir, err := os.MkdirTemp("", "piton-soak-")
	if err != nil {
		t.Fatal(err)
	}
	wait := startSoak(t, dir, duration.String(), "--seed", "1")
	t.Parallel() // after the start, so the soak overlaps the serial tests
	output, code := wait()
	if code != 0 || !regexp.MustCompile(`[1-9]\d* writes accepted \(0 phantom\)`).MatchString(output) {
		t.Fatalf("exit code %d, want 0 and some writes; reports are in %s", code, dir)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Error(err)
	}
}

func TestLongSoakReportsViolations(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	output, code := startSoak(t, dir, "1ms", "--seed", "7", "--coordinator", "redis", "--storage", "sqlite", "--protection", "none")()
	if code != 1 || !strings.Contains(output, "NoLostUpdate is violated: ") || !strings.Contains(output, "replay: piton prove --servers --coordinator redis --storage sqlite --faults '") {
		t.Errorf("the exit code is %d; want 1, and a command", code)
	}
	pages, err := filepath.Glob(filepath.Join(dir, "piton-soak-*.html"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("there is no page: %v", err)
	}
	if page, err := os.ReadFile(pages[0]); err != nil || !strings.Contains(string(page), "NoLostUpdate") {
		t.Errorf("a page of %d bytes does not name the guarantee: %v", len(page), err)
	}
}
