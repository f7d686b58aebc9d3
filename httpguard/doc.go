// Package httpguard lets an HTTP service reject requests from stale lock holders.
//
// The client sends its fence in a header:
//
//	Fencing-Token: 42;lock="invoices/7";holder="8d3f..."
//
// The service checks the fence in the same database transaction that handles the request, using
// a guard such as sqlguard:
//
//	mux.Handle("PUT /fence", httpguard.SealHandler(guard))
//	mux.Handle("PUT /invoices/{id}", httpguard.Handler(lockName, guard.Tx, updateInvoice))
//
// On the client, [Guard] seals the service when a lock is acquired, [Transport] adds the header,
// and [CheckResponse] turns a rejection into an error:
//
//	guard, err := httpguard.NewGuard(nil, "https://billing.example/fence")
//	locker, err := piton.New(coordinator, piton.WithGuards(guard))
//	client := &http.Client{Transport: &httpguard.Transport{}}
//
// Once a seal has succeeded, no request with an older fence commits on any route wrapped in
// [Handler]. Stale reads are rejected too, because they could feed a later write.
//
// A fence is not authentication. Anyone who can reach [SealHandler] can lock out every holder, so
// authenticate that route like the others, and use TLS.
package httpguard
