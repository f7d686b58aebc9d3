package sqlite

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/connect"
)

func TestDefaultCoordinator(t *testing.T) {
	state := filepath.Join(t.TempDir(), "a b#c")
	t.Setenv("XDG_STATE_HOME", state)
	b, err := connect.OpenCoordinator(context.Background(), "")
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	t.Setenv("HOME", home)
	for _, none := range []string{"", "relative"} {
		t.Setenv("XDG_STATE_HOME", none)
		got, err := connect.DefaultCoordinator()
		if want := "sqlite://" + home + "/.local/state/piton/locks.db"; err != nil || got != want {
			t.Fatalf("XDG_STATE_HOME=%q: %q, %v; want %q", none, got, err, want)
		}
	}
}

func TestFileNameWithSpecialCharacters(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a b?c#d%e.db")
	raw := "sqlite://" + strings.NewReplacer("%", "%25", " ", "%20", "?", "%3F", "#", "%23").Replace(file)
	db, _, err := backend.OpenStorage(context.Background(), raw)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var name string
	if err := db.QueryRow("SELECT file FROM pragma_database_list WHERE name = 'main'").Scan(&name); err != nil || name != file {
		t.Fatalf("opened %q, %v; want %q", name, err, file)
	}
	if _, err := db.Exec("CREATE TABLE t (x)"); err != nil {
		t.Fatal(err)
	}
	if _, closeGuard, err := backend.OpenGuard(context.Background(), raw); err != nil {
		t.Fatal(err)
	} else if err := closeGuard(); err != nil {
		t.Fatal(err)
	}
}

func TestFullDiskAdvice(t *testing.T) {
	db, _, err := backend.OpenStorage(t.Context(), "sqlite://"+filepath.Join(t.TempDir(), "small.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	db.SetMaxOpenConns(1)
	if _, err := db.Exec("PRAGMA max_page_count = 1"); err != nil {
		t.Fatal(err)
	}
	_, err = db.Exec("CREATE TABLE t (a)")
	if err == nil {
		t.Fatal("a database of one page has room for a table")
	}
	target := connect.Target{Role: connect.Storage, URL: "sqlite:///small.db"}
	got := target.Probe(t.Context(), connect.Server{}, func(context.Context) error { return err })
	if !strings.HasSuffix(got.Error(), "; free some disk space") {
		t.Errorf("got %s", got)
	}
}
