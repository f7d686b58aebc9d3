//go:build linux

package folder

import (
	"path/filepath"
	"strings"
	"testing"
)

// Who has no temporary folder is told what to do.
func TestNoTemporaryFolder(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	if _, err := New(); err == nil || !strings.Contains(err.Error(), "; set TMPDIR to ") {
		t.Errorf("got %v; want what to set", err)
	}
}
