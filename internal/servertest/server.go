package servertest

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/pitonlock/piton/internal/process"
)

const (
	startTimeout = time.Minute // generous: shared machines stall
	exitTimeout  = time.Minute
	portTries    = 5
	logLines     = 20

	// Above well-known services and below the ephemeral range, so that an outgoing connection
	// cannot take the port of a server that is about to restart.
	lowestPort  = 15_000
	highestPort = 32_000
)

// Server is a server process of any kind. Its methods fail the test on an error.
type Server struct {
	kind       string
	binary     string
	port       int
	dir        string // holds the data and the log
	args       func(port int) []string
	env        []string // in addition to environment()
	user       *account // nil for the current user
	probe      func(net.Conn) error
	stopSignal syscall.Signal // requests a graceful shutdown
	shared     bool

	pid         int
	exited      chan struct{} // closed when the process has exited
	startupTime time.Duration
}

// Addr returns the server's host:port, which Restart preserves.
func (s *Server) Addr() string { return "127.0.0.1:" + strconv.Itoa(s.port) }

// Pid returns the current process ID.
func (s *Server) Pid() int { return s.pid }

// Ready returns how long the last start took.
func (s *Server) Ready() time.Duration { return s.startupTime }

// Pause stops the server and its children with SIGSTOP. Connections to a paused server
// succeed but get no response.
func (s *Server) Pause(tb TB) {
	tb.Helper()
	s.must(tb, process.PauseTree(s.pid))
}

// Resume undoes Pause.
func (s *Server) Resume(tb TB) {
	tb.Helper()
	s.must(tb, process.ResumeTree(s.pid))
}

// Kill sends SIGKILL to the server and its children, if they still run, and waits for them.
func (s *Server) Kill(tb TB) {
	tb.Helper()
	s.must(tb, s.kill())
}

// Stop shuts the server down gracefully, if it still runs. It must not be paused.
func (s *Server) Stop(tb TB) {
	tb.Helper()
	s.must(tb, s.stop(s.stopSignal))
}

// Restart stops the server if necessary, starts it with the same port and data, and waits
// until it is ready.
func (s *Server) Restart(tb TB) {
	tb.Helper()
	s.must(tb, s.stop(s.stopSignal))
	s.must(tb, s.launch())
	tb.Logf("%s on %s is ready again after %v", s.kind, s.Addr(), s.startupTime.Round(time.Millisecond))
}

func (s *Server) must(tb TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatalf("%s on %s: %v", s.kind, s.Addr(), err)
	}
}

// share makes the server outlive its test.
func (s *Server) share() { s.shared = true }

// discardAfter discards the server when the test ends, and prints its log if the test failed.
func (s *Server) discardAfter(tb TB) {
	tb.Helper()
	tb.Logf("%s on %s is ready after %v", s.kind, s.Addr(), s.startupTime.Round(time.Millisecond))
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Logf("log of %s on %s:\n%s", s.kind, s.Addr(), s.logTail())
		}
		if err := s.discard(); err != nil {
			tb.Errorf("%s on %s: %v", s.kind, s.Addr(), err)
		}
	})
}

// start launches the server on a free port, and retries if another process takes that first.
func (s *Server) start(free func() (int, error)) error {
	for try := 1; ; try++ {
		port, err := free()
		if err != nil {
			return err
		}
		s.port = port
		err = s.launch()
		if err == nil {
			return nil
		}
		if try == portTries || !portTaken(err) {
			return err
		}
	}
}

// portTaken reports whether a server failed to start because its port was in use.
func portTaken(err error) bool {
	return err != nil && strings.Contains(strings.ToLower(err.Error()), "address already in use")
}

// launch starts the process and waits until it is ready.
func (s *Server) launch() error {
	log, err := os.OpenFile(s.logFile(), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the child has its own descriptor
	command := exec.Command(s.binary, s.args(s.port)...)
	command.Dir = s.dir
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = attributes(s.user)
	command.Env = append(environment(), s.env...)
	began := time.Now()
	if err := startFromPinnedThread(command); err != nil {
		return fmt.Errorf("%s: %w", s.kind, err)
	}
	exited := make(chan struct{})
	s.pid, s.exited = command.Process.Pid, exited
	go func() {
		_ = command.Wait() // the log has the reason
		close(exited)
	}()

	ready := poll(startTimeout, func() bool { return s.hasExited() || s.checkReady() == nil })
	if ready && !s.hasExited() {
		s.startupTime = time.Since(began)
		return nil
	}
	state := "ended before it was ready"
	if !s.hasExited() {
		state = fmt.Sprintf("is not ready after %v (%v)", startTimeout, s.checkReady())
	}
	tail := cmp.Or(s.logTail(), "none; is there room in "+s.dir+"?")
	if err := s.kill(); err != nil {
		return err
	}
	return fmt.Errorf("%s (%s %s) %s; end of its log:\n%s",
		s.kind, s.binary, strings.Join(s.args(s.port), " "), state, tail)
}

// checkReady returns nil if the server itself, not another process, responds on its port.
func (s *Server) checkReady() error {
	conn, err := net.DialTimeout("tcp", s.Addr(), time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	if err := checkListener(s.pid, s.port); err != nil {
		return err
	}
	return s.probe(conn)
}

func (s *Server) hasExited() bool {
	select {
	case <-s.exited:
		return true
	default:
		return false
	}
}

// kill kills the process tree. It pauses the parent first so that it cannot fork meanwhile.
func (s *Server) kill() error {
	if s.hasExited() {
		return nil
	}
	pids := []int{s.pid}
	if err := process.Pause(s.pid); err == nil { // otherwise it has just exited
		children, err := process.Descendants(s.pid)
		if err != nil {
			return err
		}
		pids = append(pids, children...)
	}
	return errors.Join(killAll(pids), s.awaitReaped("SIGKILL"))
}

// stop sends signal and waits for the server and its children to exit.
func (s *Server) stop(signal syscall.Signal) error {
	if s.hasExited() {
		return nil
	}
	children, err := process.Descendants(s.pid)
	if err != nil {
		return err
	}
	if err := sendSignal(s.pid, signal); err != nil && process.Alive(s.pid) {
		return fmt.Errorf("process %d: %v: %w", s.pid, signal, err)
	}
	if err := s.awaitReaped(signal.String()); err != nil {
		return err
	}
	return awaitExit(children)
}

// awaitReaped waits until the process has been reaped.
func (s *Server) awaitReaped(cause string) error {
	if !poll(exitTimeout, s.hasExited) {
		return fmt.Errorf("process %d did not end within %v of %s; end of its log:\n%s", s.pid, exitTimeout, cause, s.logTail())
	}
	return nil
}

// discard kills the server and removes its directory.
func (s *Server) discard() error {
	if err := s.kill(); err != nil {
		return err
	}
	// kill misses the orphans of a server that had already exited.
	if err := killAll(processesIn(s.dir)); err != nil {
		return err
	}
	return removeDir(s.dir)
}

func (s *Server) logFile() string { return filepath.Join(s.dir, "log") }

// logTail returns the last lines of the server's log.
func (s *Server) logTail() string {
	text, err := os.ReadFile(s.logFile())
	if err != nil {
		return err.Error()
	}
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	return string(bytes.Join(lines[max(0, len(lines)-logLines):], []byte("\n")))
}

// killAll kills the processes and waits for them to exit.
func killAll(pids []int) error {
	for _, pid := range pids {
		if err := sendSignal(pid, syscall.SIGKILL); err != nil && process.Alive(pid) {
			return fmt.Errorf("process %d: %v: %w", pid, syscall.SIGKILL, err)
		}
	}
	return awaitExit(pids)
}

func awaitExit(pids []int) error {
	for _, pid := range pids {
		if !poll(exitTimeout, func() bool { return !process.Alive(pid) }) {
			return fmt.Errorf("process %d has not ended after %v", pid, exitTimeout)
		}
	}
	return nil
}

// freePort reserves a port that nothing listens on.
func freePort() (int, error) {
	var err error
	for range 100 {
		port := lowestPort + rand.IntN(highestPort-lowestPort)
		if !reservePort(port) {
			continue
		}
		var listener net.Listener
		if listener, err = net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
			return port, listener.Close()
		}
	}
	return 0, fmt.Errorf("no free port from %d to %d: %w", lowestPort, highestPort, err)
}

// FreePort returns a loopback port for a server that the test starts itself.
func FreePort(tb TB) int {
	tb.Helper()
	port, err := freePort()
	check(tb, err)
	return port
}

// environment returns a minimal environment, so that variables such as PGPORT have no effect.
func environment() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "TZ=UTC"}
}

// httpGet requests path over conn and returns the response body.
func httpGet(conn net.Conn, path string, wantStatus int) ([]byte, error) {
	const request = "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
	if _, err := fmt.Fprintf(conn, request, path); err != nil {
		return nil, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != wantStatus {
		return nil, fmt.Errorf("GET %s returned %s; want %d", path, resp.Status, wantStatus)
	}
	return io.ReadAll(resp.Body)
}
