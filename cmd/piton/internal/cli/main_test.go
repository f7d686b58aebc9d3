package cli

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab"
	"github.com/rogpeppe/go-internal/testscript"
)

// The test binary also acts as piton: in scripts, as a watcher, and when PITON_TEST_MAIN is set.
func TestMain(m *testing.M) {
	runWatcherIfRequested()
	lab.WorkerMain()
	if os.Getenv("PITON_TEST_MAIN") != "" {
		Main("")
	}
	if filepath.Base(os.Args[0]) != "piton" {
		// Under nohup or in a background job, children would inherit these signals as ignored.
		// Handling them resets that.
		for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
			if signal.Ignored(sig) {
				signal.Notify(make(chan os.Signal, 1), sig)
			}
		}
	}
	testscript.Main(servers{m}, map[string]func(){"piton": func() { Main("v1.2.3") }})
}

// servers runs the tests and then stops the servers that they shared.
type servers struct{ *testing.M }

func (s servers) Run() int { return servertest.Main(s.M) }

func TestScripts(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(env *testscript.Env) error {
			env.Setenv("XDG_STATE_HOME", filepath.Join(env.WorkDir, "state"))
			env.Setenv("GORACE", "atexit_sleep_ms=0")
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits": exits,
			"usage": usage,
		},
		RequireExplicitExec: true,
	})
}

// exits CODE COMMAND... runs a command and expects the given exit code.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	err = ts.Exec(args[1], args[2:]...)
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// usage REGEXP ARG... runs piton and expects exit code 64 and one matching line on stderr.
func usage(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 {
		ts.Fatalf("usage: usage REGEXP ARG...")
	}
	exits(ts, false, append([]string{"64", "piton"}, args[1:]...))
	stderr, stdout := ts.ReadFile("stderr"), ts.ReadFile("stdout")
	if stdout != "" {
		ts.Fatalf("stdout is not empty: %q", stdout)
	}
	if strings.Count(stderr, "\n") != 1 || !strings.HasPrefix(stderr, "piton: ") {
		ts.Fatalf("stderr is not one line of piton: %q", stderr)
	}
	if !regexp.MustCompile(args[0]).MatchString(stderr) {
		ts.Fatalf("stderr %q does not match %q", stderr, args[0])
	}
	if strings.Contains(stderr, "s3cret") {
		ts.Fatalf("stderr shows a password: %q", stderr)
	}
}
