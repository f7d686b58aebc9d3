package httpguard_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/httpguard"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/sqlguard"
)

// A service with one guarded route and an endpoint for seals.
func ExampleHandler() {
	var db *sql.DB // sql.Open("pgx", "postgres://...")
	guard, err := sqlguard.New(db, sqlguard.Postgres)
	if err != nil {
		log.Fatal(err)
	}
	lock := func(r *http.Request) string { return "invoices/" + r.PathValue("id") }
	pay := func(w http.ResponseWriter, r *http.Request, tx *sql.Tx) error {
		const query = "UPDATE invoices SET paid = true WHERE id = $1"
		result, err := tx.ExecContext(r.Context(), query, r.PathValue("id"))
		if err != nil {
			return err // rolls back
		}
		if n, err := result.RowsAffected(); err != nil {
			return err
		} else if n == 0 {
			http.NotFound(w, r) // rolls back, too
			return nil
		}
		w.WriteHeader(http.StatusNoContent) // sent after COMMIT
		return nil
	}
	mux := http.NewServeMux()
	mux.Handle("PUT /fence", httpguard.SealHandler(guard))
	mux.Handle("PUT /invoices/{id}/paid", httpguard.Handler(lock, guard.Tx, pay))
	log.Fatal(http.ListenAndServeTLS(":443", "cert.pem", "key.pem", mux))
}

// The service rejects a client's write after another holder has taken over.
func ExampleTransport() {
	storage := newStore() // in place of a database
	server := httptest.NewServer(service(storage, write))
	defer server.Close()

	guard, err := httpguard.NewGuard(nil, server.URL+"/fence")
	if err != nil {
		log.Fatal(err)
	}
	locker, err := piton.New(memlock.New(), piton.WithGuards(guard))
	if err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: &httpguard.Transport{}}
	put := func(ctx context.Context, body string) error {
		url := server.URL + "/invoices/7"
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if err := httpguard.CheckResponse(resp); err != nil {
			return err
		}
		fmt.Println(resp.StatusCode)
		return nil
	}
	err = locker.Do(context.Background(), "invoices/7", func(ctx context.Context, _ *piton.Lease) error {
		if err := put(ctx, "paid"); err != nil {
			return err
		}
		// Simulate a takeover that this holder has not noticed.
		if err := guard.Seal(ctx, piton.Fence{Lock: "invoices/7", Token: 9, Holder: "another"}); err != nil {
			return err
		}
		return put(ctx, "not paid")
	})
	var stale *piton.StaleError
	switch {
	case errors.As(err, &stale):
		fmt.Println(stale)
	case errors.Is(err, piton.ErrUnknown):
		fmt.Println("check before retrying:", err)
	case err != nil:
		fmt.Println(err)
	}
	fmt.Println(storage.value("v"))
	// Output:
	// 201
	// piton: fence of "invoices/7" is stale: token 1, but the storage has recorded 9
	// paid
}
