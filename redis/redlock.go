package redis

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/redis/redlock"
	"github.com/redis/go-redis/v9"
)

// stragglerGrace is how long to wait for the remaining servers once a majority has responded.
const stragglerGrace = 250 * time.Millisecond

var runIDLine = regexp.MustCompile(`(?m)^run_id:\w+`)

// redlockServers has one client for each server of a redlock URL.
type redlockServers []redis.UniversalClient

// openRedlock tolerates an unreachable minority of servers, which it names in the warnings.
func openRedlock(ctx context.Context, t connect.Target) (connect.Conn, error) {
	clients, err := NewRedlockClients(t.URL)
	if err != nil {
		return connect.Conn{}, err
	}
	c, err := redlock.New(clients)
	if err != nil {
		return connect.Conn{}, errors.Join(err, closeAll(clients))
	}
	servers := redlockServers(clients)
	conn := connect.Conn{
		Coordinator:    c,
		Close:          func() error { return errors.Join(c.Close(), closeAll(clients)) },
		CountLeftovers: servers.countLeftovers,
		Purge:          servers.purge,
	}

	// Collect warnings during the probe, so as not to wait twice for a slow server.
	checkCtx, cancel := context.WithTimeout(ctx, connect.Timeout)
	defer cancel()
	warnings := make(chan []string, 1)
	go func() {
		found, _ := c.Check(checkCtx) // best effort: the user may lack the privilege
		warnings <- found
	}()
	if err := probe(ctx, t, func(ctx context.Context) error { return servers.verifyQuorum(ctx, t) }); err != nil {
		cancel()
		return connect.Conn{}, errors.Join(err, conn.Close())
	}
	conn.Warnings = <-warnings
	return conn, nil
}

func (s redlockServers) name(i int) string {
	return fmt.Sprintf("server %d of %d (%s)", i+1, len(s), s[i].(*redis.Client).Options().Addr)
}

type serverStatus struct {
	index       int
	runID       string // identifies the process; empty if INFO is not permitted
	initialized bool   // Redlock has used this server before
	err         error
}

func (s redlockServers) status(ctx context.Context, t connect.Target, i int) serverStatus {
	status := serverStatus{index: i, err: verifyTopology(ctx, t, s[i], s.name(i))}
	if status.err == nil {
		status.runID = runIDLine.FindString(s[i].Info(ctx, "server").Val())
		status.initialized, status.err = s[i].HExists(ctx, "piton:redlock:master", "epoch").Result()
	}
	if status.err != nil && !connect.IsURLError(status.err) {
		status.err = fmt.Errorf("%s: %w", s.name(i), status.err)
	}
	return status
}

// verifyQuorum checks that enough distinct servers are usable: all of them on first use, and a
// majority afterwards.
func (s redlockServers) verifyQuorum(ctx context.Context, t connect.Target) error {
	statuses := make(chan serverStatus, len(s))
	for i := range s {
		go func() { statuses <- s.status(ctx, t, i) }()
	}
	var (
		errs             = make([]error, len(s))
		indexByRunID     = map[string]int{}
		majority         = len(s)/2 + 1
		majoritySuffices = t.Inspect
		usable           int
		grace            <-chan time.Time // non-nil once enough servers are usable
	)
	for range s {
		var status serverStatus
		select {
		case <-grace:
			return nil
		case status = <-statuses:
		}
		i := status.index
		if errs[i] = status.err; status.err != nil {
			continue
		}
		if j, seen := indexByRunID[status.runID]; seen && status.runID != "" {
			return t.Errorf("%s and %s are the same server; list each server once", s.name(min(i, j)), s.name(max(i, j)))
		}
		indexByRunID[status.runID] = i
		usable++
		majoritySuffices = majoritySuffices || status.initialized
		if usable >= majority && majoritySuffices && grace == nil {
			grace = time.After(stragglerGrace)
		}
	}
	if usable == len(s) || grace != nil {
		return nil
	}

	// Prefer an error that waiting will not fix.
	if i := slices.IndexFunc(errs, connect.IsURLError); i >= 0 {
		return errs[i]
	}
	if i := slices.IndexFunc(errs, func(err error) bool { return advice(err) != "" }); i >= 0 {
		return errs[i]
	}
	if usable >= majority {
		return fmt.Errorf("all servers must be reachable on first use: %w", errors.Join(errs...))
	}
	return fmt.Errorf("%d of %d servers responded, need %d; %w", usable, len(s), majority, errors.Join(errs...))
}

func closeAll(clients []redis.UniversalClient) error {
	var errs []error
	for _, client := range clients {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}
