package lab

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/lab/internal/baseline"
	"github.com/pitonlock/piton/lab/internal/fault"
	"github.com/pitonlock/piton/lab/internal/store"
	"github.com/pitonlock/piton/lab/internal/tempdir"
	"github.com/pitonlock/piton/lab/internal/testbed"
)

// namePrefix starts the name of every table and lock that the lab creates.
const namePrefix = "piton_lab_"

const (
	requestTimeout = 15 * time.Second // for the lab's own requests, as opposed to a worker's
	maxDowntime    = 5 * time.Second  // how long a user's server may be down, as for a restart
)

// An environment is a testbed with the lab's tables set up on it, ready for trials.
type environment struct {
	*connections
	config Config // with the TTL that the coordinator really grants
	bed    *testbed.Testbed
	prefix string       // namePrefix and a random suffix
	faults atomic.Int64 // source of fault IDs

	dir      *tempdir.Dir // holds the manifest
	mu       sync.Mutex
	manifest manifest
}

func openEnvironment(ctx context.Context, c Config, plan fault.Plan) (*environment, error) {
	bed, err := testbed.Open(ctx, c.testbedFor(plan))
	if err != nil {
		return nil, err
	}
	e := &environment{config: c, bed: bed, prefix: namePrefix + strings.ToLower(rand.Text()[:10])}
	if e.connections, err = openConnections(ctx, bed, e.prefix); err != nil {
		return nil, errors.Join(err, bed.Close())
	}
	if e.dir, err = tempdir.New(); err != nil {
		return nil, errors.Join(err, e.disconnect(), bed.Close())
	}
	e.removeLeftovers(ctx)
	if err := e.setUp(ctx); err != nil {
		return nil, errors.Join(err, e.close(ctx))
	}
	return e, nil
}

func (e *environment) setUp(ctx context.Context) error {
	created, err := e.store.MigrateGuard(ctx)
	if err != nil {
		return connect.MigrationError(e.store.DB, "storage", e.bed.Storage(0), err)
	}
	if err := e.startManifest(created); err != nil {
		return err
	}
	if err := e.store.Create(ctx); err != nil {
		return err
	}
	if err := baseline.Setup(ctx, e.baseline); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if e.config.TTL, err = e.coordinator.ShortestTTL(ctx, e.prefix, e.config.TTL); err != nil {
		return fmt.Errorf("coordinator %s: acquiring a test lock: %w", e.coordinator.Redacted, err)
	}
	return nil
}

// close removes what the environment created, even if ctx is done. If that fails, it leaves the
// manifest for the next run.
func (e *environment) close(ctx context.Context) error {
	err := e.cleanUp(ctx, &e.manifest, e.config)
	releaseDir := e.dir.Remove
	if err != nil {
		releaseDir = e.dir.Abandon
		err = fmt.Errorf("%w (%s*): %w; the next run on this machine removes them", ErrCleanup, e.prefix, err)
	}
	return errors.Join(err, releaseDir(), e.disconnect(), e.bed.Close())
}

// whileReachable runs work, and cancels it if one of the user's servers goes down. It then returns
// an error that names the server.
func (e *environment) whileReachable(ctx context.Context, work func(context.Context) error) error {
	workCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- work(workCtx) }()

	var workErr error
	finished := false
	for lastSeen := time.Now(); ; {
		select {
		case workErr = <-done:
			finished = true // ping once more: an outage may be why it finished
		case <-time.After(time.Second):
		}
		err := e.ping(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
			if finished {
				return workErr
			}
			lastSeen = time.Now()
		case time.Since(lastSeen) > maxDowntime:
			cancel()
			if !finished {
				<-done
			}
			return e.diagnose(ctx, err)
		}
	}
}

// ping checks the user's servers. It skips the lab's own, which faults take down on purpose.
func (e *environment) ping(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if !e.bed.IsDisposable(fault.Storage) {
		err = e.store.DB.PingContext(ctx)
	}
	if err == nil && !e.bed.IsDisposable(fault.Coordinator) {
		_, err = e.ownerOf(ctx, e.prefix)
	}
	return err
}

// diagnose explains a failed ping by connecting again, which gives a more helpful error.
func (e *environment) diagnose(ctx context.Context, pingErr error) error {
	c, err := openConnections(ctx, e.bed, e.prefix)
	if err != nil {
		return err
	}
	return errors.Join(pingErr, c.disconnect())
}

// connections are the lab's own connections to a testbed. Network faults do not affect them.
type connections struct {
	coordinator connect.Conn
	baseline    baseline.Server // on the same server as coordinator
	store       *store.Store
}

func openConnections(ctx context.Context, bed *testbed.Testbed, prefix string) (c *connections, err error) {
	c = new(connections)
	if c.coordinator, err = connect.OpenCoordinator(ctx, bed.Coordinator(0)); err != nil {
		return nil, err
	}
	if c.baseline, err = baseline.Open(ctx, bed.Coordinator(0), prefix); err != nil {
		return nil, errors.Join(err, c.coordinator.Close())
	}
	if c.store, err = store.Open(ctx, bed.Storage(0), prefix); err != nil {
		return nil, errors.Join(err, c.baseline.Close(), c.coordinator.Close())
	}
	return c, nil
}

func (c *connections) disconnect() error {
	return errors.Join(c.store.Close(), c.baseline.Close(), c.coordinator.Close())
}

// ownerOf returns the owner of a Piton lock, or "" if it is free.
func (c *connections) ownerOf(ctx context.Context, lock string) (string, error) {
	inspector, ok := c.coordinator.Coordinator.(piton.Inspector)
	if !ok {
		return "", errors.New("the coordinator does not implement piton.Inspector")
	}
	info, held, err := inspector.Get(ctx, lock)
	if !held {
		return "", err
	}
	return info.Owner, err
}
