//go:build linux

package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/lab/folder"
)

// A laboratory that works on servers of the user's notes in a file of its folder what it makes
// there, a word and a value on each line. The next one there removes what a dead one has left.
const notesFile = "servers"

// remembered is how long a proof on the same servers is waited for. Some never come back.
const remembered = 30 * 24 * time.Hour

// What is noted. Of words that come again, the last counts, but for locks.
const (
	notedPrefix      = "prefix"
	notedCoordinator = "coordinator" // its URL, without a password; empty when nothing is left there
	notedStorage     = "storage"
	notedMarks       = "marks" // the table of marks was made
	notedLock        = "lock"
)

func note(path, word, value string) error {
	f, err := os.OpenFile(filepath.Join(path, notesFile), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, word, value)
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return err
}

// begin notes where the laboratory will have tables and keys.
func (l *laboratory) begin(newMarks bool) error {
	places := map[string]string{notedPrefix: l.prefix}
	if !l.Forsaken.Coordinator {
		places[notedCoordinator] = backend.Redact(l.Coordinator)
	}
	if !l.Forsaken.Storage {
		places[notedStorage] = backend.Redact(l.Storage)
	}
	if newMarks {
		places[notedMarks] = "new"
	}
	for word, value := range places {
		if err := note(l.folder.Path, word, value); err != nil {
			return err
		}
	}
	return nil
}

// uses notes a lock that will be used.
func (l *laboratory) uses(lock string) error { return note(l.folder.Path, notedLock, lock) }

// removeLeftovers removes what dead laboratories have left on the servers of l, and folders of
// which nothing is left elsewhere.
func (l *laboratory) removeLeftovers(ctx context.Context) {
	folder.RemoveDead(func(path string) (keep bool) {
		text, err := os.ReadFile(filepath.Join(path, notesFile))
		if err != nil {
			return false // it was a folder for files, no more
		}
		noted, locks := map[string]string{}, []string(nil)
		for line := range strings.Lines(string(text)) {
			word, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
			noted[word] = value
			if word == notedLock {
				locks = append(locks, value)
			}
		}
		for _, word := range []string{notedCoordinator, notedStorage} {
			if noted[word] != "" && l.removeOf(ctx, word, noted, locks) && note(path, word, "") == nil {
				noted[word] = ""
			}
		}
		info, err := os.Stat(path)
		return err == nil && time.Since(info.ModTime()) < remembered && noted[notedCoordinator]+noted[notedStorage] != ""
	})
}

// removeOf removes what a dead laboratory has left on one server, if l is there, too.
func (l *laboratory) removeOf(ctx context.Context, word string, noted map[string]string, locks []string) bool {
	here := map[string]string{notedCoordinator: l.Coordinator, notedStorage: l.Storage}[word]
	if backend.Redact(here) != noted[word] || !strings.HasPrefix(noted[notedPrefix], prefix) {
		return false
	}
	dead := newLaboratory(Config{Coordinator: l.Coordinator, Storage: l.Storage})
	defer dead.nursery.close()
	dead.prefix, dead.locks = noted[notedPrefix], locks
	dead.Forsaken.Coordinator, dead.Forsaken.Storage = word != notedCoordinator, word != notedStorage
	if noted[notedMarks] != "" {
		madeMarks.Store(l.Storage, true)
	}
	err := dead.open(ctx)
	if err == nil {
		err = dead.tidy(ctx)
	}
	return dead.close() == nil && err == nil
}
