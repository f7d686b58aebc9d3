// Package mysql registers the mysql and mariadb URL schemes with
// [github.com/pitonlock/piton/backend], for coordinators, guards and storage:
//
//	import _ "github.com/pitonlock/piton/mysql"
//
// A URL has the form mysql://USER:PASSWORD@HOST:3306/DB. Query options are passed to
// github.com/go-sql-driver/mysql. If you already have a *sql.DB, use
// [github.com/pitonlock/piton/sqllock] and [sqlguard] instead.
package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlguard"
)

const (
	defaultPort = "3306"
	syntax      = "mysql://USER:PASSWORD@HOST:3306/DB"
)

func init() {
	connect.Register(connect.Backend{
		Name:              "MySQL and MariaDB",
		Schemes:           []string{"mysql", "mariadb"},
		Example:           "mysql://HOST/DB",
		OpenCoordinator:   openCoordinator,
		Profile:           connect.Profile{TradeOff: "speed, and fairness between processes"},
		OpenDB:            openDB,
		Dialect:           sqlguard.MySQL,
		BlockedSealAdvice: "find it with SHOW PROCESSLIST and end it with KILL",
		Advice:            advice,
		// The driver reports a busy buffer if the server sent an error before disconnecting.
		ConnectionErrors: []error{mysql.ErrInvalidConn, mysql.ErrBusyBuffer},
		Proxyable: func(t connect.Target) (string, string, bool) {
			u, err := t.Parse()
			return t.URL, defaultPort, err == nil && u.Query().Get("tls") != "true"
		},
	})
}

func parseURL(t connect.Target) (*mysql.Config, error) {
	u, err := t.Parse()
	if err != nil {
		return nil, err
	}
	database := strings.TrimPrefix(u.Path, "/")
	switch {
	case strings.Contains(u.Host, "("):
		return nil, t.Errorf("this is a DSN, not a URL; use %s", syntax)
	case u.Hostname() == "", database == "":
		return nil, t.Errorf("the host or the database is missing; use %s", syntax)
	case t.HasMultipleHosts():
		return nil, t.Errorf("too many hosts; use %s", syntax)
	}
	// The address goes into the DSN because ParseDSN derives the TLS server name from it.
	addr := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort))
	cfg, err := mysql.ParseDSN("tcp(" + addr + ")/?" + u.RawQuery)
	if err != nil {
		return nil, t.Errorf("%v; see the options of github.com/go-sql-driver/mysql", err)
	}
	cfg.DBName, cfg.User = database, u.User.Username()
	cfg.Passwd, _ = u.User.Password()
	cfg.Timeout = cmp.Or(cfg.Timeout, 3*time.Second)
	cfg.Logger = &mysql.NopLogger{}
	if cfg.Params == nil {
		cfg.Params = map[string]string{}
	}
	cfg.Params["autocommit"] = "1" // the server's default may be off
	return cfg, nil
}

func openDB(ctx context.Context, t connect.Target) (*sql.DB, error) {
	cfg, err := parseURL(t)
	if err != nil {
		return nil, err
	}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, t.Errorf("%v", err)
	}
	db := sql.OpenDB(connector)
	server := connect.Server{Kind: connect.KindMySQL, Addrs: []string{cfg.Addr}}
	err = t.Probe(ctx, server, func(ctx context.Context) error {
		err := db.PingContext(ctx)
		if errors.Is(err, mysql.ErrNoTLS) {
			return t.Errorf("the server does not use TLS; set tls=false in the URL")
		}
		return err
	})
	if err != nil {
		_ = db.Close()
		return nil, err
	}
	return db, nil
}

func openCoordinator(ctx context.Context, t connect.Target) (connect.Conn, error) {
	db, err := openDB(ctx, t)
	if err != nil {
		return connect.Conn{}, err
	}
	return connect.SQLCoordinator(ctx, t, db, sqlguard.MySQL)
}

func advice(err error) string {
	switch code := sqlerr.MySQL(err); {
	case code == 1049:
		return connect.AdviceMissingDatabase
	case code == 1044:
		return "grant the user access to the database, or correct the URL"
	case code == 1040:
		return connect.AdviceConnectionLimit
	case connect.Mentions(err, "Access denied", "password"):
		return connect.AdviceCredentials
	}
	return ""
}
