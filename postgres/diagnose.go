package postgres

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// probe sends the first request to db, and reports whether it is behind a pooler.
func probe(ctx context.Context, t connect.Target, cfg *pgx.ConnConfig, db *sql.DB) (pooled bool, err error) {
	server := connect.Server{Kind: connect.KindPostgres, Addrs: tcpAddrs(cfg)}
	err = t.Probe(ctx, server, func(ctx context.Context) (err error) {
		pooled, err = isBehindPooler(ctx, db)
		if isRequiredTLSRefused(err) {
			return t.Errorf("the server does not use TLS; set sslmode=disable in the URL")
		}
		if serverErr, ok := errors.AsType[*pgconn.PgError](err); ok {
			return serverErr // without pgx's list of connection attempts
		}
		return err
	})
	return pooled, err
}

// tcpAddrs returns the distinct addresses in cfg, leaving out Unix sockets.
func tcpAddrs(cfg *pgx.ConnConfig) (addrs []string) {
	add := func(host string, port uint16) {
		network, addr := pgconn.NetworkAddress(host, port)
		if network == "tcp" && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	add(cfg.Host, cfg.Port)
	for _, fallback := range cfg.Fallbacks {
		add(fallback.Host, fallback.Port)
	}
	return addrs
}

// isRequiredTLSRefused reports whether connecting failed because the server does not offer TLS.
// If pgx also tried plaintext, as it does by default, the failure has another cause.
func isRequiredTLSRefused(err error) bool {
	connErr, ok := errors.AsType[*pgconn.ConnectError](err)
	if !ok || !connect.Mentions(err, "server refused TLS connection") {
		return false
	}
	isPlaintext := func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil }
	return connErr.Config.TLSConfig != nil && !slices.ContainsFunc(connErr.Config.Fallbacks, isPlaintext)
}

func advice(err error) string {
	switch state := sqlerr.State(err); {
	case state == "3D000":
		return connect.AdviceMissingDatabase
	case strings.HasPrefix(state, "28"), connect.Mentions(err, "password"):
		return connect.AdviceCredentials
	case state == "53100":
		return connect.AdviceDiskFull
	case state == "53300":
		return connect.AdviceConnectionLimit
	}
	return ""
}
