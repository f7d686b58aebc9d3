package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/pitonlock/piton/lab"
)

func TestProveKeepsOldReportWhenDiskIsFull(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "proof.html")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := replaceProof(path, func(w io.Writer) error {
		fmt.Fprint(w, "partial")
		return &fs.PathError{Op: "write", Path: "temporary", Err: syscall.ENOSPC}
	})
	want := "cannot write --report " + path + ": no space left on device; free some space or choose another path"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "old" {
		t.Errorf("the old report is now %q, %v", text, err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("got files %v, %v; want only the old report", files, err)
	}
}

func TestProveReplayRedactsPassword(t *testing.T) {
	for url, want := range map[string]string{
		"redis://:s3cret@cache": "--coordinator redis://:xxxxx@cache --rounds 3 # replace xxxxx with your password",
		"redis://cache":         "--coordinator redis://cache --rounds 3",
	} {
		c := lab.Config{Coordinator: url, Scenarios: lab.ScriptedScenarios, Rounds: 3}
		if got := replayCommand(c, "", ""); got != "piton prove "+want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestProveInterruptReportsLeftovers(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for want, err := range map[string]error{
		"were removed": ctx.Err(),
		"remain":       errors.Join(ctx.Err(), lab.ErrCleanup),
	} {
		if got := proofExit(ctx, false, err); !strings.Contains(got.Error(), want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
}
