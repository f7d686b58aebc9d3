package servertest

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// PgBouncer is a running connection pooler in front of a PostgreSQL server.
type PgBouncer struct{ *Server }

// StartPgBouncer starts a pooler for this test, in transaction mode with two connections per
// database. settings override lines of its configuration, for example "pool_mode = session".
func StartPgBouncer(tb TB, p *Postgres, settings ...string) *PgBouncer {
	tb.Helper()
	server, err := startPgBouncer(p, settings)
	return own(tb, server, err)
}

// Through rewrites dsn to connect through the pooler.
func (b *PgBouncer) Through(tb TB, dsn string) string {
	tb.Helper()
	u, err := url.Parse(dsn)
	if err != nil {
		tb.Fatalf("pgbouncer: %v", err)
	}
	u.Host = b.Addr()
	return u.String()
}

func startPgBouncer(p *Postgres, settings []string) (*PgBouncer, error) {
	binary, err := find("pgbouncer", "pgbouncer")
	if err != nil {
		return nil, err
	}
	user, err := unprivileged("postgres")
	if err != nil {
		return nil, err
	}
	dir, err := newDir("pgbouncer")
	if err != nil {
		return nil, err
	}
	if err := chown(user, dir); err != nil {
		return nil, err
	}
	config := filepath.Join(dir, "pgbouncer.ini")
	server := &Server{
		kind: "pgbouncer", binary: binary, dir: dir, user: user, probe: probePostgres, stopSignal: syscall.SIGINT,
		args: func(port int) []string {
			text := fmt.Sprintf("[databases]\n* = host=127.0.0.1 port=%d user=postgres\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %d\nunix_socket_dir =\n"+
				"auth_type = any\npool_mode = transaction\ndefault_pool_size = 2\nmax_client_conn = 500\nignore_startup_parameters = extra_float_digits\n%s\n", p.port, port, strings.Join(settings, "\n"))
			// If the write fails, the server fails to start and reports the file.
			_ = os.WriteFile(config, []byte(text), 0o644)
			return []string{config}
		},
	}
	if err := server.start(freePort); err != nil {
		return nil, err
	}
	return &PgBouncer{server}, nil
}
