//go:build unix

package tempdir

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestMissingTempDirSuggestsFix(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	if _, err := New(); err == nil || !strings.Contains(err.Error(), "; set TMPDIR to ") {
		t.Errorf("got %v, want advice to set TMPDIR", err)
	}
}
