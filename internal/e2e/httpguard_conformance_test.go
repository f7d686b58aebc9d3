package e2e

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/guardtest"
	"github.com/pitonlock/piton/httpguard"
)

func TestHTTPGuardConformance(t *testing.T) { runHTTPConformance(t, guardBackends[:1]) }

func TestLongHTTPGuardConformance(t *testing.T) { runHTTPConformance(t, guardBackends[1:]) }

func runHTTPConformance(t *testing.T, backends []sqlBackend) {
	eachInParallel(t, backends, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		h := b.harness(dsn, s)
		h.Open = func(context.Context) (guardtest.Store, error) { return startNumberService(s) }
		h.InUse = func(guardtest.Store) int { return s.db.Stats().InUse }
		h.OneWriter = false // no transaction is open between two requests
		guardtest.Run(t, h)
	})
}

// startNumberService serves the numbers table over HTTP and returns a client.
func startNumberService(s *sqlStore) (*httpStore, error) {
	lock := func(r *http.Request) string { return r.URL.Query().Get("lock") }
	mux := http.NewServeMux()
	mux.Handle("/fence", httpguard.SealHandler(s))
	mux.Handle("GET /numbers", httpguard.Handler(lock, s.Tx, func(w http.ResponseWriter, r *http.Request, tx *sql.Tx) error {
		v, err := numbers{tx, s.dialect}.Read(r.Context(), r.URL.Query().Get("key"))
		if err != nil {
			return err
		}
		return json.NewEncoder(w).Encode(v)
	}))
	mux.Handle("PUT /numbers", httpguard.Handler(lock, s.Tx, func(w http.ResponseWriter, r *http.Request, tx *sql.Tx) error {
		var values map[string]int64
		if err := json.NewDecoder(r.Body).Decode(&values); err != nil {
			return err
		}
		for key, value := range values {
			if err := (numbers{tx, s.dialect}).Write(r.Context(), key, value); err != nil {
				return err
			}
		}
		w.WriteHeader(http.StatusNoContent)
		return nil
	}))
	server := httptest.NewServer(mux)
	client := &http.Client{Transport: &httpguard.Transport{Base: server.Client().Transport}}
	guard, err := httpguard.NewGuard(client, server.URL+"/fence")
	if err != nil {
		server.Close()
		return nil, err
	}
	return &httpStore{guard, server, client, s}, nil
}

// httpStore is a client of the service. Its transactions collect writes, and send
// them in one request.
type httpStore struct {
	guard   *httpguard.Guard
	server  *httptest.Server
	client  *http.Client
	storage *sqlStore
}

func (s *httpStore) Close() error {
	s.server.Close()
	return nil
}

func (s *httpStore) Mark(ctx context.Context, lock string) (piton.Fence, bool, error) {
	return s.storage.Mark(ctx, lock)
}

func (s *httpStore) Seal(ctx context.Context, f piton.Fence) error {
	return s.addHolder(ctx, s.guard.Seal(ctx, f))
}

// addHolder fills in the mark's holder, which the service withholds and the suite compares.
func (s *httpStore) addHolder(ctx context.Context, err error) error {
	var stale *piton.StaleError
	if !errors.As(err, &stale) {
		return err
	}
	if stale.Mark.Holder != "" {
		return fmt.Errorf("the service told the mark's holder: %v", stale.Mark)
	}
	mark, _, markErr := s.storage.Mark(ctx, stale.Mark.Lock)
	if markErr != nil {
		return markErr
	}
	if mark.Token == stale.Mark.Token {
		stale.Mark.Holder = mark.Holder
	}
	return err
}

func (s *httpStore) Begin(ctx context.Context, f piton.Fence) (guardtest.Tx, error) {
	tx := &httpTx{s, f, map[string]int64{}, false}
	if err := tx.send(ctx, http.MethodPut, "", map[string]int64{}, nil); err != nil {
		return nil, err
	}
	return tx, nil
}

type httpTx struct {
	*httpStore
	fence  piton.Fence
	writes map[string]int64
	ended  bool
}

func (t *httpTx) send(ctx context.Context, method, key string, values map[string]int64, result *int64) error {
	body, err := json.Marshal(values)
	if err != nil {
		return err
	}
	query := url.Values{"lock": {t.fence.Lock}, "key": {key}}
	req, err := http.NewRequestWithContext(ctx, method, t.server.URL+"/numbers?"+query.Encode(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set(httpguard.Header, t.fence.String())
	resp, err := t.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := httpguard.CheckResponse(resp); err != nil {
		return t.addHolder(ctx, err)
	}
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode > 299:
		return fmt.Errorf("%s: %s", resp.Status, text)
	case result != nil:
		return json.Unmarshal(text, result)
	}
	return nil
}

func (t *httpTx) Read(ctx context.Context, key string) (v int64, err error) {
	return v, t.send(ctx, http.MethodGet, key, nil, &v)
}

func (t *httpTx) Write(_ context.Context, key string, value int64) error {
	t.writes[key] = value
	return nil
}

func (t *httpTx) Commit(ctx context.Context) error {
	if t.ended {
		return errors.New("the transaction has ended")
	}
	t.ended = true
	return t.send(ctx, http.MethodPut, "", t.writes, nil)
}

func (t *httpTx) Rollback(context.Context) error {
	t.ended = true
	return nil
}
