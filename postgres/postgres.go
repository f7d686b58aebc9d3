// Package postgres registers the postgres and postgresql URL schemes with
// [github.com/pitonlock/piton/backend], for coordinators, guards and storage:
//
//	import _ "github.com/pitonlock/piton/postgres"
//
// A URL has the form postgres://USER:PASSWORD@HOST:5432/DB. It is parsed by pgx, so libpq's
// options, environment variables and password file apply. Connection poolers such as PgBouncer
// are detected automatically. If you already have a pool, use [pgxlock.New] instead.
package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"net/url"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/postgres/pgxlock"
	"github.com/pitonlock/piton/sqlguard"
)

func init() {
	connect.Register(connect.Backend{
		Name:              "PostgreSQL",
		Schemes:           []string{"postgres", "postgresql"},
		Example:           "postgres://HOST/DB",
		OpenCoordinator:   openCoordinator,
		Profile:           connect.Profile{TradeOff: "speed, and fairness between processes"},
		OpenDB:            openDB,
		Dialect:           sqlguard.Postgres,
		BlockedSealAdvice: "find it in pg_stat_activity and end it with pg_terminate_backend",
		Advice:            advice,
		Proxyable:         proxyable,
	})
}

func parseURL(t connect.Target) (*pgxpool.Config, error) {
	cfg, err := pgxpool.ParseConfig(t.URL)
	if err != nil {
		return nil, t.SyntaxError(err, "postgres://USER:PASSWORD@HOST:5432/DB")
	}
	cfg.ConnConfig.ConnectTimeout = cmp.Or(cfg.ConnConfig.ConnectTimeout, 3*time.Second)
	// Lock names are UTF-8 whatever the encoding of the database.
	cfg.ConnConfig.RuntimeParams["client_encoding"] = "UTF8"
	return cfg, nil
}

func openCoordinator(ctx context.Context, t connect.Target) (connect.Conn, error) {
	pool, pooled, err := openPool(ctx, t)
	if err != nil {
		return connect.Conn{}, err
	}
	db := stdlib.OpenDBFromPool(pool)
	closeDB := func() error {
		defer closePool(pool)
		return db.Close()
	}
	conn, err := connect.SQLCoordinator(ctx, t, db, sqlguard.Postgres)
	if err != nil {
		closePool(pool)
		return connect.Conn{}, err
	}
	if pooled { // a pooler drops notifications, so waiters have to poll
		conn.Close = closeDB
		return conn, nil
	}
	listening, err := pgxlock.New(pool)
	if err != nil {
		return connect.Conn{}, errors.Join(err, closeDB())
	}
	conn.Coordinator = listening
	conn.Close = func() error { return errors.Join(listening.Close(), closeDB()) }
	return conn, nil
}

// openPool connects to t and reports whether it is behind a pooler.
func openPool(ctx context.Context, t connect.Target) (pool *pgxpool.Pool, pooled bool, err error) {
	cfg, err := parseURL(t)
	if err != nil {
		return nil, false, err
	}
	if pool, err = pgxpool.NewWithConfig(context.Background(), cfg.Copy()); err != nil {
		return nil, false, err
	}
	db := stdlib.OpenDBFromPool(pool)
	pooled, err = probe(ctx, t, cfg.ConnConfig, db)
	_ = db.Close() // leaves the pool open
	if err != nil {
		closePool(pool)
		return nil, false, err
	}
	if pooled && disableStatementCache(cfg.ConnConfig) {
		closePool(pool)
		pool, err = pgxpool.NewWithConfig(context.Background(), cfg)
	}
	return pool, pooled, err
}

// closePool closes pool, but waits at most a second for an unresponsive server.
func closePool(pool *pgxpool.Pool) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		pool.Close()
	}()
	select {
	case <-closed:
	case <-time.After(time.Second):
	}
}

func openDB(ctx context.Context, t connect.Target) (*sql.DB, error) {
	cfg, err := parseURL(t)
	if err != nil {
		return nil, err
	}
	db := stdlib.OpenDB(*cfg.ConnConfig)
	pooled, err := probe(ctx, t, cfg.ConnConfig, db)
	if err != nil {
		_ = db.Close()
		return nil, err
	}
	if pooled && disableStatementCache(cfg.ConnConfig) {
		_ = db.Close()
		db = stdlib.OpenDB(*cfg.ConnConfig)
	}
	return db, nil
}

func proxyable(t connect.Target) (rawURL, port string, ok bool) {
	u, err := t.Parse()
	if err != nil || u.Query().Get("sslmode") == "verify-full" {
		return "", "", false
	}
	rawURL = t.URL
	// An entry in the password file would not match the address of the proxy.
	if _, hasPassword := u.User.Password(); !hasPassword {
		if cfg, err := pgx.ParseConfig(t.URL); err == nil && cfg.Password != "" {
			rawURL = t.WithUser(url.UserPassword(cfg.User, cfg.Password))
		}
	}
	return rawURL, "5432", true
}
