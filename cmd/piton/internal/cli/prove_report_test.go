//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pitonlock/piton/lab"
)

// A full disk costs the new report, in one line, and not the old one.
func TestAReportOnAFullDisk(t *testing.T) {
	folder := t.TempDir()
	old, begun := filepath.Join(folder, "proof.html"), filepath.Join(folder, "begun")
	if err := os.WriteFile(old, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/dev/full", begun); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(begun, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	p := &page{file, old}
	err = p.write(func(out io.Writer) error { _, err := io.WriteString(out, "new"); return err })
	want := "--report " + old + " could not be written: no space left on device; make room there, or name a file elsewhere"
	if err == nil || err.Error() != want || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v; want %s", err, want)
	}
	if text, err := os.ReadFile(old); err != nil || string(text) != "old" {
		t.Errorf("the old report is %q now: %v", text, err)
	}
	if _, err := os.Lstat(begun); !os.IsNotExist(err) {
		t.Errorf("the new one was left behind: %v", err)
	}
}

// Who pastes the command that is printed learns what is missing in it.
func TestTheReplaySaysThatAPasswordIsMissing(t *testing.T) {
	for url, want := range map[string]string{
		"redis://:s3cret@cache": "--coordinator redis://:xxxxx@cache --rounds 3 # with your password for xxxxx",
		"redis://cache":         "--coordinator redis://cache --rounds 3",
	} {
		c := proveCmd{Coordinator: url, Rounds: 3}
		if got := c.replay(); got != "piton prove "+want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}

// An interruption hides nothing that is left on a server.
func TestAnInterruptedProofSaysWhatIsLeft(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for want, err := range map[string]error{
		"are removed": ctx.Err(),
		"are left, ":  fmt.Errorf("storage: %w", errors.Join(ctx.Err(), lab.LeftError{Err: io.EOF})),
	} {
		if got := new(proveCmd).failed(ctx, err); !strings.Contains(got.Error(), want) {
			t.Errorf("got %v; want %s", got, want)
		}
	}
}
