package connect

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/memlock"
)

func init() {
	Register(Backend{
		Name:    "memory",
		Schemes: []string{"memory"},
		Example: "memory:",
		Profile: Profile{Local: true},
		OpenCoordinator: func(context.Context, Target) (Conn, error) {
			return Conn{Coordinator: memlock.New()}, nil
		},
	})
}

// A Conn is an open coordinator. [OpenCoordinator] sets Redacted and Profile, and replaces the
// functions that a backend leaves nil with no-ops.
type Conn struct {
	Coordinator piton.Coordinator
	Close       func() error // call once
	Redacted    string       // the URL without its password
	Warnings    []string     // settings under which the server may lose locks
	KnownBugs   []string     // bugs in the server's version that can end a lease early
	Profile

	// The remaining functions clean up after tools that take test locks. A prefix of lock names
	// may contain only letters, digits, dashes, slashes and underscores.

	// CountLeftovers counts the records of free locks that will never expire.
	CountLeftovers func(ctx context.Context, prefix string) (int, error)
	// Purge deletes all records of the locks, even if they are held.
	Purge func(ctx context.Context, prefix string) error
	// DropCreatedTables drops the tables that opening this Conn created, unless they contain
	// locks. Call it after Purge.
	DropCreatedTables func(ctx context.Context) error
}

// OpenCoordinator connects to the coordinator at url, or to [DefaultCoordinator] if url is empty.
// Package backend describes the errors.
func OpenCoordinator(ctx context.Context, url string) (Conn, error) {
	return openCancelable(ctx, Target{Role: Coordinator, URL: url})
}

// InspectCoordinator is like [OpenCoordinator], but returns a [*URLError] instead of creating
// lock tables on a database server.
func InspectCoordinator(ctx context.Context, url string) (Conn, error) {
	return openCancelable(ctx, Target{Role: Coordinator, URL: url, Inspect: true})
}

// openCancelable returns as soon as ctx is canceled, because some clients honor only deadlines.
func openCancelable(ctx context.Context, t Target) (Conn, error) {
	var conn Conn
	done := make(chan error, 1)
	go func() {
		var err error
		conn, err = openCoordinator(ctx, t)
		done <- err
	}()
	select {
	case err := <-done:
		return conn, err
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err := <-done // the client's error is more specific
		return conn, err
	}
	go func() {
		if <-done == nil {
			_ = conn.Close()
		}
	}()
	return Conn{}, fmt.Errorf("%s: %w: %w", t, piton.ErrUnavailable, context.Cause(ctx))
}

func openCoordinator(ctx context.Context, t Target) (conn Conn, err error) {
	if t.URL == "" {
		if t.URL, err = DefaultCoordinator(); err != nil {
			return Conn{}, err
		}
	}
	b, err := Lookup(t)
	if err != nil {
		return Conn{}, err
	}
	if conn, err = b.OpenCoordinator(ctx, t); err != nil {
		return Conn{}, redact.Error(err, t.URL)
	}
	conn.Redacted, conn.Profile = redact.URL(t.URL), b.Profile
	if conn.Close == nil {
		conn.Close = func() error { return nil }
	}
	if conn.CountLeftovers == nil {
		conn.CountLeftovers = func(context.Context, string) (int, error) { return 0, nil }
	}
	if conn.Purge == nil {
		conn.Purge = func(context.Context, string) error { return nil }
	}
	if conn.DropCreatedTables == nil {
		conn.DropCreatedTables = func(context.Context) error { return nil }
	}
	return conn, nil
}

// DefaultCoordinator returns the URL of the CLI's per-user SQLite file, under $XDG_STATE_HOME or
// ~/.local/state. It creates the directory.
func DefaultCoordinator() (string, error) {
	const advice = "pass --coordinator sqlite:///path/locks.db"
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) { // the XDG specification says to ignore a relative path
		home, err := os.UserHomeDir()
		if err != nil {
			return "", &URLError{"neither XDG_STATE_HOME nor HOME is set; set one, or " + advice}
		}
		state = filepath.Join(home, ".local", "state")
	}
	dir := filepath.Join(state, "piton")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", &URLError{fmt.Sprintf("cannot create the embedded coordinator: %v; %s", err, advice)}
	}
	return (&url.URL{Scheme: "sqlite", Path: filepath.Join(dir, "locks.db")}).String(), nil
}

// ShortestTTL returns the shortest TTL of at least ttl that the coordinator grants. It finds out
// by acquiring and releasing the named lock.
func (c Conn) ShortestTTL(ctx context.Context, lock string, ttl time.Duration) (time.Duration, error) {
	req := piton.Request{Lock: lock, Holder: rand.Text(), Owner: "piton", TTL: ttl}
	for {
		grant, err := c.Coordinator.Acquire(ctx, req)
		if err == nil {
			return max(ttl, grant.TTL), c.Coordinator.Release(ctx, grant)
		}
		if _, rejected := TTLProblem(err); !rejected || req.TTL >= time.Minute {
			return 0, err
		}
		req.TTL = (req.TTL + time.Second).Truncate(time.Second)
	}
}
