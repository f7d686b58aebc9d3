//go:build unix

package group

import (
	"errors"
	"syscall"
	"testing"
)

func TestLookPath(t *testing.T) {
	for _, c := range []struct {
		name, path string
		want       error
	}{
		{"missing", "no-such-command", syscall.ENOENT},
		{"missing file", "/nowhere/x", syscall.ENOENT},
		{"not executable", "/etc/passwd", syscall.EACCES},
		{"directory", "/etc", syscall.EACCES},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got, err := LookPath(c.path, "/usr/bin:/bin"); !errors.Is(err, c.want) {
				t.Fatalf("LookPath = %q, %v; want %v", got, err, c.want)
			}
		})
	}
	if got, err := LookPath("sh", "/nowhere:/bin"); err != nil || got != "/bin/sh" {
		t.Fatalf("LookPath(sh) = %q, %v", got, err)
	}
}
