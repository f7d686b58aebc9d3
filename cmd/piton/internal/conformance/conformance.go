// Package conformance prepares a live coordinator for the locktest suite, without disturbing its
// other users, and explains failures to an operator.
package conformance

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"sync"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/locktest"
)

// preferredTTL keeps the tests that wait for a lease to expire short.
const preferredTTL = 300 * time.Millisecond

// A Session is one run of the suite.
type Session struct {
	Prefix string // random prefix of the session's lock names

	url     string
	backend connect.Conn
	clients sync.Map // piton.Coordinator to the connect.Conn that it belongs to
}

// NewSession returns a session on b, which was opened from url. Call Cleanup when done.
func NewSession(b connect.Conn, url string) *Session {
	var id [8]byte
	rand.Read(id[:])
	return &Session{Prefix: "piton-check-" + hex.EncodeToString(id[:]) + "/", url: url, backend: b}
}

// Harness returns the harness for the suite. It acquires a lock to find the shortest usable TTL.
func (s *Session) Harness(ctx context.Context) (locktest.Harness, error) {
	ctx, cancel := context.WithTimeout(ctx, connect.Timeout)
	defer cancel()
	ttl, err := s.backend.ShortestTTL(ctx, s.Prefix+"ttl", preferredTTL)
	return locktest.Harness{
		Prefix:      s.Prefix,
		TTL:         ttl,
		ExpiryDelay: s.backend.ExpiryLag,
		DoubleTTL:   s.backend.DoubleTTL,
		Leftovers:   s.backend.CountLeftovers,
		New:         s.openClient,
		Close:       s.closeClient,
		Wipe:        s.wipe,
	}, err
}

func (s *Session) openClient(ctx context.Context) (piton.Coordinator, error) {
	client, err := connect.OpenCoordinator(ctx, s.url)
	if err != nil {
		return nil, err
	}
	s.clients.Store(client.Coordinator, client)
	return client.Coordinator, nil
}

func (s *Session) closeClient(c piton.Coordinator) error {
	if client, ok := s.clients.LoadAndDelete(c); ok {
		return client.(connect.Conn).Close()
	}
	return nil
}

// wipe deletes the data of the session's locks, and of no others.
func (s *Session) wipe(ctx context.Context) error { return s.backend.Purge(ctx, s.Prefix) }

// Cleanup deletes the session's locks and any tables created for it. It has its own timeout so
// that it also works after an interrupt.
func (s *Session) Cleanup() error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*connect.Timeout)
	defer cancel()
	if err := s.wipe(ctx); err != nil {
		return err
	}
	return s.backend.DropCreatedTables(ctx)
}
