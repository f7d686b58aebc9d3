package lab

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/lab/internal/baseline"
	"github.com/pitonlock/piton/lab/internal/fault"
	"github.com/pitonlock/piton/lab/internal/tempdir"
)

// ErrCleanup means that [Run] left tables or keys on a server. The next run on the same machine
// with the same URLs removes them.
var ErrCleanup = errors.New("cannot remove the lab's tables and keys")

const (
	manifestFile = "manifest.json"
	// manifestLifetime is how long an abandoned manifest waits for another run on its servers.
	manifestLifetime = 30 * 24 * time.Hour
)

// A manifest lists what an environment has created on the user's servers. It is saved ahead of
// each change, so that the next run can clean up if this process is killed.
type manifest struct {
	Prefix               string
	Coordinator, Storage string // redacted URLs; empty if there is nothing to remove
	CreatedGuard         bool   // the guard's tables did not exist before
	Locks                int    // locks 1 to Locks have been used
}

// createdGuards is the set of storage URLs whose guard tables the lab created. Concurrent
// environments share those tables, and the last to close drops them.
var createdGuards sync.Map

// lock returns the name of lock n. The suffix keeps one name from being a prefix of another.
func (m *manifest) lock(n int) string { return fmt.Sprintf("%s_%d_lock", m.Prefix, n) }

func (m *manifest) save(dir string) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, manifestFile)
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func (e *environment) startManifest(createdGuard bool) error {
	e.manifest = manifest{Prefix: e.prefix, CreatedGuard: createdGuard}
	if !e.bed.IsDisposable(fault.Coordinator) {
		e.manifest.Coordinator = backend.Redact(e.config.Coordinator)
	}
	if !e.bed.IsDisposable(fault.Storage) {
		e.manifest.Storage = backend.Redact(e.config.Storage)
	}
	return e.manifest.save(e.dir.Path)
}

// newLock adds a lock to the manifest and returns its number and name.
func (e *environment) newLock() (n int, name string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.manifest.Locks++
	return e.manifest.Locks, e.manifest.lock(e.manifest.Locks), e.manifest.save(e.dir.Path)
}

// cleanUp removes what m lists from those servers that c is connected to, even if ctx is done.
// It clears the URL of each server that is now clean. c must have been opened with m's prefix.
func (c *connections) cleanUp(ctx context.Context, m *manifest, config Config) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	var locks []string
	for n := 1; n <= m.Locks; n++ {
		locks = append(locks, m.lock(n))
	}
	var storageErr, coordinatorErr error
	if isSameServer(m.Storage, config.Storage) {
		if storageErr = c.cleanStorage(ctx, m, locks); storageErr == nil {
			m.Storage = ""
		}
	}
	if isSameServer(m.Coordinator, config.Coordinator) {
		coordinatorErr = cmp.Or(c.coordinator.Purge(ctx, m.Prefix), baseline.Teardown(ctx, c.baseline, locks))
		if coordinatorErr == nil {
			m.Coordinator = ""
		}
	}
	return cmp.Or(storageErr, coordinatorErr)
}

func isSameServer(redacted, url string) bool { return url != "" && redacted == backend.Redact(url) }

func (c *connections) cleanStorage(ctx context.Context, m *manifest, locks []string) error {
	if m.CreatedGuard {
		createdGuards.Store(m.Storage, true)
	}
	err := c.store.Drop(ctx, locks)
	if _, created := createdGuards.Load(m.Storage); created {
		err = cmp.Or(err, c.store.DropGuardIfUnused(ctx))
	}
	return err
}

// removeLeftovers cleans up after dead runs that used the same servers as e. It is best effort:
// whatever fails stays in its manifest for the next run.
func (e *environment) removeLeftovers(ctx context.Context) {
	tempdir.RemoveAbandoned(func(dir string) (keep bool) {
		var m manifest
		data, err := os.ReadFile(filepath.Join(dir, manifestFile))
		if err != nil || json.Unmarshal(data, &m) != nil || !validPrefix.MatchString(m.Prefix) {
			return false
		}
		if isSameServer(m.Coordinator, e.config.Coordinator) || isSameServer(m.Storage, e.config.Storage) {
			if c, err := openConnections(ctx, e.bed, m.Prefix); err == nil {
				_ = c.cleanUp(ctx, &m, e.config)
				_ = c.disconnect()
				_ = m.save(dir)
			}
		}
		info, err := os.Stat(dir)
		isRecent := err == nil && time.Since(info.ModTime()) < manifestLifetime
		return isRecent && (m.Coordinator != "" || m.Storage != "")
	})
}

// validPrefix matters because a manifest comes from a shared directory and its prefix goes into
// SQL statements.
var validPrefix = regexp.MustCompile(`^` + namePrefix + `[a-z0-9]{10}$`)
