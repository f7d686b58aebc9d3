package testbed

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/tempdir"
)

// A harness lets a program use package servertest, which expects a test. It collects the cleanup
// functions of all calls.
type harness struct {
	mu       sync.Mutex
	cleanups []func()
}

// A harnessCall is the servertest.TB of one call. As in a test, Fatal ends the goroutine.
type harnessCall struct {
	*harness
	err error
}

var _ servertest.TB = (*harnessCall)(nil)

// do runs f and returns the failures it reported.
func (h *harness) do(f func(servertest.TB)) error {
	a := &harnessCall{harness: h}
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(a)
	}()
	<-done
	return a.err
}

// close runs the cleanup functions in reverse order.
func (h *harness) close() error {
	h.mu.Lock()
	cleanups := h.cleanups
	h.cleanups = nil
	h.mu.Unlock()
	var errs []error
	for _, cleanup := range slices.Backward(cleanups) {
		errs = append(errs, h.do(func(servertest.TB) { cleanup() }))
	}
	return errors.Join(errs...)
}

func (h *harness) Helper()             {}
func (h *harness) Logf(string, ...any) {}

func (h *harness) Cleanup(cleanup func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cleanups = append(h.cleanups, cleanup)
}

func (a *harnessCall) Failed() bool { return a.err != nil }

func (a *harnessCall) TempDir() string {
	f, err := tempdir.New()
	if err != nil {
		a.Fatal(err)
	}
	a.Cleanup(func() { _ = f.Remove() })
	return f.Path
}

func (a *harnessCall) Errorf(format string, args ...any) {
	a.err = errors.Join(a.err, fmt.Errorf(format, args...))
}

func (a *harnessCall) Fatalf(format string, args ...any) {
	a.Errorf(format, args...)
	runtime.Goexit()
}

func (a *harnessCall) Fatal(args ...any) {
	a.Errorf("%s", fmt.Sprint(args...))
	runtime.Goexit()
}

// Skip is called when a server is not installed, which is an error here.
func (a *harnessCall) Skip(args ...any) { a.Fatal(args...) }
