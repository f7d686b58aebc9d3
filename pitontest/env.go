package pitontest

import (
	"context"
	"database/sql"
	"errors"
	"net/http"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/sqlguard"
)

// An Env provides the dependencies of a critical section. Each holder gets its own.
type Env struct {
	ctx    context.Context
	holder *holder
	coord  piton.Coordinator
	locker *piton.Locker
	guard  *sqlguard.Guard
	db     *sql.DB

	returned bool // the section returned normally; read it only after the section has ended
}

func (x *explorer) newEnv(ctx context.Context, source source, locks *memlock.Coordinator, h *holder) (*Env, error) {
	inner, err := openConnector(source.driver, source.dsn)
	if err != nil {
		return nil, err
	}
	e := &Env{ctx: ctx, holder: h, coord: coordinator{locks, h}}
	e.db = sql.OpenDB(connector{inner, e, x.dialect == sqlguard.SQLite})
	if e.guard, err = sqlguard.New(e.db, x.dialect); err != nil {
		return nil, err
	}
	// A resumed process may act before it notices that its lease is gone. With a long TTL no
	// heartbeat runs, so the holder never notices.
	e.locker, err = piton.New(e.coord, piton.WithTTL(longTTL), piton.WithGuards(e.guard))
	return e, err
}

func (e *Env) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), sectionTimeout)
	defer cancel()
	if err := e.locker.Close(ctx); err != nil {
		return err
	}
	if err := e.db.Close(); err != nil || e.returned {
		return err
	}
	return errors.New("the section called t.Fatal, t.FailNow or t.Skip; return on errors instead")
}

// Context returns the test's context.
func (e *Env) Context() context.Context { return e.ctx }

// DB returns the database. Each statement is a point at which the holder can be frozen.
func (e *Env) DB() *sql.DB { return e.db }

// Guard returns a guard for [Env.DB].
func (e *Env) Guard() *sqlguard.Guard { return e.guard }

// Locker returns a Locker that uses an in-memory coordinator and seals [Env.Guard].
func (e *Env) Locker() *piton.Locker { return e.locker }

// Coordinator returns the in-memory coordinator, for sections that create their own
// [piton.Locker]. Give that Locker a TTL of several minutes, so that no heartbeat runs.
func (e *Env) Coordinator() piton.Coordinator { return e.coord }

// Transport wraps base, or [http.DefaultTransport] if base is nil, so that the holder can be frozen
// before each HTTP request. A POST, PUT, PATCH or DELETE with a status below 400 counts as a write.
func (e *Env) Transport(base http.RoundTripper) http.RoundTripper {
	if base == nil {
		base = http.DefaultTransport
	}
	return transport{base, e}
}

type transport struct {
	base http.RoundTripper
	env  *Env
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	s := t.env.Session(nil)
	request := r.Method + " " + r.URL.Redacted()
	if err := s.Before(request); err != nil {
		return nil, err
	}
	response, err := t.base.RoundTrip(r)
	written := int64(0)
	if err == nil && response.StatusCode < http.StatusBadRequest {
		written = 1
	}
	s.After(request, written, err)
	return response, err
}
