package consullock

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
)

// sessionNode is the catalog node that owns all sessions. Consul destroys a session with its
// node, and removes an agent's node when the agent leaves or is reaped. This node has no agent
// and no health checks, so Consul never removes it.
const sessionNode = "piton-locks"

// TTLError reports a TTL outside the range that Consul accepts.
type TTLError struct {
	TTL time.Duration
	Err error // Consul's error
}

func (e *TTLError) Error() string {
	return fmt.Sprintf("consul rejected a TTL of %v; "+
		"use one between session_ttl_min (10 s by default) and 24 h: %v", e.TTL, e.Err)
}

// Unwrap returns Consul's error.
func (e *TTLError) Unwrap() error { return e.Err }

// session is the Consul session of one acquisition. The zero value means none.
type session struct {
	id    string
	ttl   time.Duration
	index int64 // CreateIndex, or 0 if it was not looked up
}

// sessionName derives a name from the acquisition, so that cleanup can find a session whose ID
// was lost with the response.
func sessionName(lock, holder string) string {
	sum := sha256.Sum256([]byte(holder + "\x00" + lock))
	return "piton " + hex.EncodeToString(sum[:16])
}

// openSession renews the session of r's previous attempt if one is pending, or creates one.
func (c *Coordinator) openSession(ctx context.Context, r piton.Request) (session, error) {
	name := sessionName(r.Lock, r.Holder)
	if id, ok := c.pendingSessions.LoadAndDelete(name); ok {
		sess, err := c.renewSession(ctx, id.(string))
		if err == nil {
			return sess, nil
		}
		if !errors.Is(err, raftkv.ErrLeaseNotFound) {
			c.pendingSessions.Store(name, id)
			return session{}, err
		}
	}
	sess, err := c.createSession(ctx, name, r.TTL)
	if err != nil || r.Floor == 0 {
		return sess, err
	}
	// Knowing a recent index keeps the token close to the floor.
	entry, _, err := c.client.Session().Info(sess.id, consistent(ctx))
	if err != nil {
		return session{}, err
	}
	return parseSession(entry)
}

// createSession uses the raw API because the client's method cannot request a lock delay of 0.
// The default delay of 15 s waits out late writes, which fencing rejects anyway.
func (c *Coordinator) createSession(ctx context.Context, name string, ttl time.Duration) (session, error) {
	request := map[string]any{
		"Name":       name,
		"Node":       sessionNode,
		"TTL":        ttl.String(),
		"Behavior":   api.SessionBehaviorDelete,
		"LockDelay":  "0s",
		"NodeChecks": []string{}, // a failing check would end the session before its TTL
		"Checks":     []string{}, // NodeChecks before Consul 1.7
	}
	var resp struct{ ID string }
	create := func() error {
		_, err := c.client.Raw().Write("/v1/session/create", request, &resp, writeOptions(ctx))
		return err
	}
	err := create()
	if err != nil && strings.Contains(err.Error(), "Missing node registration") {
		if err = c.registerNode(ctx); err == nil {
			err = create()
		}
	}
	switch {
	case err != nil && strings.Contains(err.Error(), "Session TTL"):
		return session{}, &TTLError{ttl, err}
	case err != nil:
		return session{}, err
	case resp.ID == "":
		return session{}, errors.New("consul returned a session without an ID")
	}
	return session{id: resp.ID, ttl: ttl}, nil
}

func (c *Coordinator) registerNode(ctx context.Context) error {
	op := &api.NodeTxnOp{Verb: api.NodeSet, Node: api.Node{Node: sessionNode, Address: "127.0.0.1"}}
	if _, _, err := c.commit(ctx, txn{ops: api.TxnOps{{Node: op}}}); err != nil {
		return fmt.Errorf("cannot register the session node; the ACL token needs node %q write: %w",
			sessionNode, err)
	}
	return nil
}

// renewSession restarts the TTL of a session.
func (c *Coordinator) renewSession(ctx context.Context, id string) (session, error) {
	entry, _, err := c.client.Session().Renew(id, writeOptions(ctx))
	if err != nil {
		return session{}, err
	}
	return parseSession(entry)
}

func parseSession(entry *api.SessionEntry) (session, error) {
	if entry == nil {
		return session{}, raftkv.ErrLeaseNotFound
	}
	ttl, err := time.ParseDuration(entry.TTL)
	if err != nil {
		return session{}, fmt.Errorf("parse TTL of session %s: %w", entry.ID, err)
	}
	return session{entry.ID, ttl, int64(entry.CreateIndex)}, nil
}

// destroySession deletes a session and its keys. Delayed writes that refer to the session then
// fail. An empty or unknown ID is not an error.
func (c *Coordinator) destroySession(ctx context.Context, id string) error {
	if id == "" {
		return nil
	}
	_, err := c.client.Session().Destroy(id, writeOptions(ctx))
	return err
}

// discardSession destroys a session that is no longer needed. If that fails, it expires anyway.
func (c *Coordinator) discardSession(ctx context.Context, sess session) {
	_ = c.destroySession(ctx, sess.id)
}

func (c *Coordinator) destroySessionsNamed(ctx context.Context, name string) error {
	entries, _, err := c.client.Session().List(consistent(ctx))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.Name != name {
			continue
		}
		if err := c.destroySession(ctx, entry.ID); err != nil {
			return err
		}
	}
	return nil
}
