package servertest

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
)

// BackUp restarts the server to take a cold copy of its data directory. Each call of restore
// restarts the server from that copy. It does not support Redis.
func (s *Server) BackUp(tb TB) (restore func(tb TB)) {
	tb.Helper()
	data, kept := filepath.Join(s.dir, "data"), filepath.Join(s.dir, "kept")
	s.Stop(tb)
	s.must(tb, copyTree(data, kept, s.user))
	s.Restart(tb)
	return func(tb TB) {
		tb.Helper()
		s.Stop(tb)
		s.must(tb, errors.Join(os.RemoveAll(data), copyTree(kept, data, s.user)))
		s.Restart(tb)
	}
}

// RestartEmpty kills a Redis, etcd or Consul server and restarts it without its data.
func (s *Server) RestartEmpty(tb TB) {
	tb.Helper()
	s.Kill(tb)
	for _, data := range []string{"data", "appendonlydir"} {
		s.must(tb, os.RemoveAll(filepath.Join(s.dir, data)))
	}
	s.Restart(tb)
}

// Dump runs pg_dump or mariadb-dump. Calling load replaces the tables with those in the dump.
func (d *Database) Dump(tb TB) (load func(tb TB)) {
	tb.Helper()
	file := filepath.Join(tb.TempDir(), d.Name+".sql")
	if err := d.dump(file); err != nil {
		tb.Fatal(err)
	}
	return func(tb TB) {
		tb.Helper()
		if err := d.load(file); err != nil {
			tb.Fatal(err)
		}
	}
}

func (p *Postgres) dump(database, file string) error {
	_, err := runTool(nil, "/", filepath.Join(filepath.Dir(p.psql), "pg_dump"), "--clean", "--if-exists", "--file="+file, p.url(database))
	return err
}

func (p *Postgres) load(database, file string) error {
	_, err := runTool(nil, "/", p.psql, "--no-psqlrc", "--quiet", "--single-transaction", "--set=ON_ERROR_STOP=1", "--file="+file, p.url(database))
	return err
}

func (m *MariaDB) dump(database, file string) error {
	program, err := find("mariadb-dump", "mariadb-client")
	if err != nil {
		return err
	}
	_, err = runTool(nil, "/", program, "--no-defaults", "--protocol=tcp", "--host=127.0.0.1",
		"--port="+strconv.Itoa(m.port), "--user=root", "--result-file="+file, database)
	return err
}

func (m *MariaDB) load(database, file string) error {
	_, err := m.query(database, "source "+file)
	return err
}
