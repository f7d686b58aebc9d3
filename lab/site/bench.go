//go:build linux

package site

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/folder"
)

// bench stands in for the test that servertest wants. What was started with it ends with it.
type bench struct {
	mu   sync.Mutex
	ends []func()
}

// attempt is one call of servertest, which may fail as a test fails: by the end of its
// goroutine.
type attempt struct {
	*bench
	failed error
}

var _ servertest.TB = (*attempt)(nil)

// do runs f to its end, or to its first failure.
func (b *bench) do(f func(servertest.TB)) error {
	a := &attempt{bench: b}
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(a)
	}()
	<-done
	return a.failed
}

// close ends everything that was started, the newest first.
func (b *bench) close() error {
	b.mu.Lock()
	ends := b.ends
	b.ends = nil
	b.mu.Unlock()
	var errs []error
	for _, end := range slices.Backward(ends) {
		errs = append(errs, b.do(func(servertest.TB) { end() }))
	}
	return errors.Join(errs...)
}

func (b *bench) Helper()             {}
func (b *bench) Logf(string, ...any) {}

func (b *bench) Cleanup(end func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ends = append(b.ends, end)
}

func (a *attempt) Failed() bool { return a.failed != nil }

func (a *attempt) TempDir() string {
	f, err := folder.New()
	if err != nil {
		a.Fatal(err)
	}
	a.Cleanup(func() { _ = f.Remove() })
	return f.Path
}

func (a *attempt) Errorf(format string, args ...any) {
	a.failed = errors.Join(a.failed, fmt.Errorf(format, args...))
}

func (a *attempt) Fatalf(format string, args ...any) {
	a.Errorf(format, args...)
	runtime.Goexit()
}

func (a *attempt) Fatal(args ...any) {
	a.Errorf("%s", fmt.Sprint(args...))
	runtime.Goexit()
}

// Skip is called when the program of a server is missing.
func (a *attempt) Skip(args ...any) { a.Fatal(args...) }
