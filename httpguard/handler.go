package httpguard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/pitonlock/piton"
)

// Tx runs fn in a transaction admitted under f, and commits if fn returns nil. The Tx methods of
// sqlguard (T is *sql.Tx) and pgxguard (T is pgx.Tx) have this type.
//
// A Tx must return nil only after a commit, a *[piton.StaleError] or [piton.ErrNotSealed] if f is
// rejected, and an error wrapping [piton.ErrUnknown] if the transaction may have committed. Any
// other error means that it did not commit. If fn panics, Tx must roll back and let the panic
// continue. It may call fn again after a rollback.
type Tx[T any] func(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx T) error) error

// Option configures [Handler] and [SealHandler].
type Option func(*settings)

type settings struct {
	maxRequest  int64
	maxResponse int
	timeout     time.Duration
	logger      *slog.Logger
}

// WithMaxRequest limits the buffered request body to n bytes. A larger request gets status 413.
// The default is 1 MiB.
func WithMaxRequest(n int64) Option { return func(s *settings) { s.maxRequest = n } }

// WithMaxResponse limits the buffered response body to n bytes. If a handler writes more, the
// transaction rolls back and the client gets status 500. The default is 1 MiB.
func WithMaxResponse(n int) Option { return func(s *settings) { s.maxResponse = n } }

// WithTimeout limits each transaction or seal to d. The default is 30 s. A hung handler delays the
// next holder by up to d, so keep it below the lease TTL. It does not interrupt a COMMIT.
func WithTimeout(d time.Duration) Option { return func(s *settings) { s.timeout = d } }

// WithLogger logs the errors behind 5xx responses, which clients do not see. By default nothing
// is logged.
func WithLogger(l *slog.Logger) Option { return func(s *settings) { s.logger = l } }

func newSettings(opts []Option) *settings {
	s := &settings{
		maxRequest:  1 << 20,
		maxResponse: 1 << 20,
		timeout:     30 * time.Second,
		logger:      slog.New(slog.DiscardHandler),
	}
	for _, o := range opts {
		o(s)
	}
	return s
}

// Handler runs handle in a transaction admitted under the request's fence. Every request,
// whatever its method, must carry a fence for the lock named by lock(r). If lock returns "", the
// request is rejected.
//
// The handle function should run its statements with r.Context() and return their errors. Its
// response is buffered, so streaming, hijacking and 1xx responses are not supported.
//
//   - If it returns nil with a status below 400, the response is sent after a successful commit.
//   - If it returns nil with a status of 400 or above, the response is sent after a rollback.
//   - If it returns an error, the transaction rolls back and the client gets a [Problem] without
//     the error's text: status 412 for a rejected fence, otherwise 500 or 503.
//   - If it panics, the transaction rolls back and the panic reaches net/http.
//
// A timeout or a client disconnect rolls back unless COMMIT has already been sent.
//
// Package pgxguard checks the fence with the first statement, so handle also starts for a stale
// holder. Run a statement before causing side effects or writing a sensitive error response.
func Handler[T any](
	lock func(r *http.Request) string,
	tx Tx[T],
	handle func(w http.ResponseWriter, r *http.Request, tx T) error,
	opts ...Option,
) http.Handler {
	s := newSettings(opts)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, body, problem := s.readRequest(w, r, lock)
		if problem != nil {
			problem.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), s.timeout)
		defer cancel()
		var resp *responseBuffer
		var handlerErr error
		err := tx(ctx, f, func(ctx context.Context, tx T) error {
			resp = newResponseBuffer(w.Header(), s.maxResponse)
			txRequest := r.WithContext(ctx)
			txRequest.Body = io.NopCloser(bytes.NewReader(body))
			handlerErr = handle(resp, txRequest, tx)
			if handlerErr == nil {
				handlerErr = resp.rollbackReason()
			}
			return handlerErr
		})
		committed := err == nil && resp != nil && handlerErr == nil
		rolledBackForStatus := errors.Is(handlerErr, errFailureStatus) &&
			errors.Is(err, errFailureStatus) && !errors.Is(err, piton.ErrUnknown)
		if committed || rolledBackForStatus {
			resp.send(w)
			return
		}
		s.txProblem(ctx, r, f, err, handlerErr).ServeHTTP(w, r)
	})
}

// readRequest validates the fence header and reads the body. This happens before the transaction
// begins so that a client that stalls mid-upload holds no database locks.
func (s *settings) readRequest(
	w http.ResponseWriter, r *http.Request, lock func(r *http.Request) string,
) (piton.Fence, []byte, *Problem) {
	f, err := FromRequest(r)
	var problem *Problem
	if errors.As(err, &problem) {
		return f, nil, problem
	}
	if want := lock(r); f.Lock != want {
		return f, nil, &Problem{
			Type: TypeWrongLock, Status: http.StatusForbidden, Lock: want, Token: f.Token,
			Detail: fmt.Sprintf("The fence is for lock %q; want %q.", f.Lock, want),
		}
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, s.maxRequest))
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return f, nil, newProblem(TypeRolledBack, http.StatusRequestEntityTooLarge,
			fmt.Sprintf("The body is longer than %d bytes.", tooLarge.Limit), f)
	case err != nil:
		return f, nil, newProblem(TypeRolledBack, http.StatusBadRequest, "Cannot read the body.", f)
	}
	return f, body, nil
}

// txProblem returns the response for a transaction that failed with err, and logs server errors.
// A nil err means that a faulty Tx skipped the handler or dropped its error.
func (s *settings) txProblem(ctx context.Context, r *http.Request, f piton.Fence, err, handlerErr error) *Problem {
	if err == nil {
		err = fmt.Errorf("httpguard: Tx returned nil but the handler did not succeed (%v): %w",
			handlerErr, piton.ErrUnknown)
	}
	var p *Problem
	switch {
	case errors.Is(err, piton.ErrUnknown):
		p = newProblem(TypeUnknown, http.StatusInternalServerError,
			"The transaction may have committed; check before retrying.", f)
	case rejectionProblem(f, err) != nil:
		return rejectionProblem(f, err)
	case handlerErr != nil && ctx.Err() == nil:
		p = newProblem(TypeRolledBack, http.StatusInternalServerError, "The handler failed.", f)
	default:
		p = newProblem(TypeRolledBack, http.StatusServiceUnavailable, "The storage failed or timed out.", f)
	}
	s.logger.ErrorContext(r.Context(), "guarded request failed", "method", r.Method, "path", r.URL.Path,
		"status", p.Status, "lock", f.Lock, "token", int64(f.Token), "problem", titles[p.Type], "err", err)
	return p
}
