//go:build linux

package servertest

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/process"
)

// TestHelper is not a test. It is the subprocess of the tests below.
func TestHelper(t *testing.T) {
	switch os.Getenv(helperVariable) {
	case "servers":
		servers := []*Server{StartRedis(t).Server, StartEtcd(t).Server, StartPostgres(t).Server, StartMariaDB(t).Server}
		for _, s := range servers {
			children, err := process.Descendants(s.Pid())
			if err != nil {
				t.Fatal(err)
			}
			fmt.Println("server", s.dir, s.Pid(), strings.Trim(fmt.Sprint(children), "[]"))
		}
		fmt.Println("ready")
		select {} // until killed
	case "directories":
		for range 500 {
			_, err := newDir("short")
			if err := errors.Join(err, endRun()); err != nil {
				t.Fatal(err)
			}
		}
	case "template":
		dir, err := newDir("slow")
		if err != nil {
			t.Fatal(err)
		}
		fmt.Println(filepath.Dir(dir))
		_, err = template("slow", "/bin/cat", nil, func(string) (string, []string) { return "/bin/sh", []string{"-c", "/bin/sleep 100 & wait"} })
		t.Fatal(err) // the process should be killed before this
	case "missing":
		_, err := find("no-such-server", "no-such-package")
		check(t, err)
	}
}

func helper(t *testing.T, name string, environment ...string) *exec.Cmd {
	t.Helper()
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestHelper$", "-test.v")
	command.Env = append(append(os.Environ(), helperVariable+"="+name, "GORACE=atexit_sleep_ms=0"), environment...)
	return command
}

// requireAll skips the test when one of the servers is missing.
func requireAll(t *testing.T) {
	t.Helper()
	for program, debian := range map[string]string{
		"redis-server": "redis-server", "etcd": "etcd-server", "postgres": "postgresql", "mariadbd": "mariadb-server",
	} {
		_, err := find(program, debian)
		check(t, err)
	}
}

// startRun starts another test run with a server of each kind and returns the
// run's directory and all processes of the servers.
func startRun(t *testing.T) (command *exec.Cmd, dir string, pids []int) {
	t.Helper()
	requireAll(t)
	command = helper(t, "servers")
	output, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	command.Stderr = os.Stderr
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait() // it was killed
	})
	var message []string
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if lines.Text() == "ready" {
			return command, dir, pids
		}
		message = append(message, lines.Text())
		fields := strings.Fields(lines.Text())
		if len(fields) < 3 || fields[0] != "server" {
			continue
		}
		dir = filepath.Dir(fields[1])
		for _, field := range fields[2:] {
			pid, err := strconv.Atoi(field)
			if err != nil {
				t.Fatal(err)
			}
			pids = append(pids, pid)
		}
	}
	t.Fatalf("the other run has not become ready:\n%s", strings.Join(message, "\n"))
	return nil, "", nil
}

func living(pids []int) (alive []int) {
	for _, pid := range pids {
		if process.Alive(pid) {
			alive = append(alive, pid)
		}
	}
	return alive
}

func TestLongKilledRunLeavesNoServer(t *testing.T) {
	SharedRedis(t) // creates this run's directory and cleans up after earlier runs
	command, dir, pids := startRun(t)
	if len(pids) < 6 || len(living(pids)) != len(pids) {
		t.Fatalf("processes of the servers: %v, of which live %v; want one and one, and several of PostgreSQL", pids, living(pids))
	}
	if err := sweep(run.base); err != nil {
		t.Fatal(err)
	}
	if len(living(pids)) != len(pids) {
		t.Fatal("sweeping has killed the servers of a living run")
	}
	before := memoryOf(t, dir)
	if !strings.Contains(memory(t), before) {
		t.Fatalf("PostgreSQL's shared memory %q is not in the system's list:\n%s", before, memory(t))
	}
	if err := command.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = command.Wait() // it was killed
	Eventually(t, 5*time.Second, func() bool { return len(living(pids)) == 0 }, "end of all servers")
	sweptAway(t, dir, pids)
	if strings.Contains(memory(t), before) {
		t.Errorf("the killed PostgreSQL's shared memory %q is still there", before)
	}
}

// memory lists the system's shared memory segments, with whitespace collapsed.
func memory(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("/proc/sysvipc/shm")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(string(text)), " ")
}

// memoryOf returns the key and ID of the shared memory segment of the PostgreSQL server in dir.
func memoryOf(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*/data/postmaster.pid"))
	if err != nil || len(files) != 1 {
		t.Fatalf("PostgreSQL's pid files: %v, %v; want one", files, err)
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(strings.Split(string(text), "\n")[6]), " ")
}

// Linux sends the parent-death signal when the thread that started a process exits.
func TestServerOutlivesTheStartingThread(t *testing.T) {
	type startupTime struct {
		server *Redis
		err    error
		thread int
	}
	result := make(chan startupTime)
	go func() {
		runtime.LockOSThread() // and never unlock: the thread ends with this goroutine
		server, err := startRedis()
		result <- startupTime{server, err, syscall.Gettid()}
	}()
	got := <-result
	server := own(t, got.server, got.err)
	Eventually(t, 5*time.Second, func() bool {
		_, err := os.Stat(fmt.Sprintf("/proc/self/task/%d", got.thread))
		return errors.Is(err, os.ErrNotExist)
	}, "end of the thread")
	expectRedis(t, server, "PING", "+PONG")
}

// A stopped child cannot react to its parent's death, so the next run must kill it.
func TestNextRunRemovesPausedLeftovers(t *testing.T) {
	SharedRedis(t)
	command, dir, pids := startRun(t)
	for _, pid := range pids {
		if err := process.Pause(pid); err != nil {
			t.Fatal(err)
		}
	}
	if err := command.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = command.Wait() // it was killed
	sweptAway(t, dir, pids)
}

// The command that builds a server's data template has children that outlive a killed run.
func TestLongNextRunKillsTemplateBuilders(t *testing.T) {
	SharedRedis(t)
	command := helper(t, "template")
	output, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	dir := ""
	for lines := bufio.NewScanner(output); !strings.HasPrefix(dir, run.base) && lines.Scan(); {
		dir = lines.Text()
	}
	var pids []int
	Eventually(t, 5*time.Second, func() bool {
		pids, err = process.Descendants(command.Process.Pid)
		return err == nil && len(pids) == 2
	}, "tool and its child")
	if err := command.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = command.Wait() // it was killed
	sweptAway(t, dir, pids)
}

func sweptAway(t *testing.T, dir string, pids []int) {
	t.Helper()
	if err := sweep(run.base); err != nil {
		t.Fatal(err)
	}
	if alive := living(pids); len(alive) > 0 {
		t.Errorf("processes %v have outlived sweeping", alive)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("directory of the killed run: %v; want none", err)
	}
}

// Test runs may overlap, as they do when go test runs several packages.
func TestLongConcurrentRuns(t *testing.T) {
	var all sync.WaitGroup
	for range 4 {
		command := helper(t, "directories")
		all.Go(func() {
			if output, err := command.CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, output)
			}
		})
	}
	all.Wait()
}

func TestMissingServerSkips(t *testing.T) {
	for _, test := range []struct {
		ci, want string
		passes   bool
	}{
		{"", "--- SKIP: TestHelper", true},
		{"true", "--- FAIL: TestHelper", false},
	} {
		output, err := helper(t, "missing", "CI="+test.ci).CombinedOutput()
		if (err == nil) != test.passes || !strings.Contains(string(output), test.want) ||
			!strings.Contains(string(output), "no-such-server is not installed (Debian package no-such-package)") {
			t.Errorf("CI=%s: %v\n%s", test.ci, err, output)
		}
	}
}

func TestRedisTakesAnotherPort(t *testing.T)    { takesAnotherPort(t, StartRedis(t).Server) }
func TestEtcdTakesAnotherPort(t *testing.T)     { takesAnotherPort(t, StartEtcd(t).Server) }
func TestPostgresTakesAnotherPort(t *testing.T) { takesAnotherPort(t, StartPostgres(t).Server) }
func TestMariaDBTakesAnotherPort(t *testing.T)  { takesAnotherPort(t, StartMariaDB(t).Server) }

func takesAnotherPort(t *testing.T, s *Server) {
	s.Kill(t)
	taken, err := net.Listen("tcp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	tries := []int{s.port}
	err = s.start(func() (int, error) {
		port := tries[len(tries)-1]
		next, err := freePort()
		tries = append(tries, next)
		return port, err
	})
	if err != nil || s.Addr() == taken.Addr().String() || len(tries) != 3 {
		t.Errorf("started on %s with ports %v: %v; want the second port after one failure", s.Addr(), tries, err)
	}
}

func TestReadinessIgnoresOtherListeners(t *testing.T) {
	other, s := StartRedis(t), StartRedis(t)
	s.Kill(t)
	s.port = other.port
	if err := s.launch(); err == nil || !strings.Contains(err.Error(), "Address already in use") {
		t.Errorf("start on another server's port: %v; want an error", err)
	}
}

func TestFailedStartReportsLog(t *testing.T) {
	_, err := startRedis("--maxmemory", "nonsense")
	var missing *missingError
	if errors.As(err, &missing) {
		check(t, err)
	}
	if err == nil || !strings.Contains(err.Error(), "ended before it was ready") || !strings.Contains(err.Error(), "FATAL CONFIG FILE ERROR") {
		t.Errorf("error of a server that cannot start: %v", err)
	}
}

// A server that cannot write leaves an empty log.
func TestFailedStartWithEmptyLog(t *testing.T) {
	s := StartRedis(t)
	s.Kill(t)
	s.binary = "/bin/false"
	if err := s.launch(); err == nil || !strings.Contains(err.Error(), "is there room in "+s.dir) {
		t.Errorf("error of a server that says nothing: %v", err)
	}
}

func TestDirectoryForOtherUsers(t *testing.T) {
	open, err := os.MkdirTemp("/tmp", "piton-servertest-open-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(open) })
	for _, test := range []struct {
		mode   os.FileMode
		inside bool
	}{{0o755, true}, {0o700, false}} {
		if err := os.Chmod(open, test.mode); err != nil {
			t.Fatal(err)
		}
		t.Setenv("TMPDIR", open)
		base, err := baseDir()
		if err != nil || strings.HasPrefix(base, open+"/") != test.inside {
			t.Errorf("temporary directory %v: base directory %s, %v; want it inside: %v", test.mode, base, err, test.inside)
			continue
		}
		if err := checkSearchable(base); err != nil {
			t.Error(err)
		}
	}
}
