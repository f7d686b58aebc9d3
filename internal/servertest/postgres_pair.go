package servertest

import (
	"path/filepath"
	"strconv"
)

// PostgresPair is a primary and a standby that streams from it asynchronously.
type PostgresPair struct{ Primary, Standby *Postgres }

// StartPostgresPair starts both servers for this test and creates the database name on them.
func StartPostgresPair(tb TB) (pair PostgresPair, name string) {
	tb.Helper()
	primary := StartPostgres(tb)
	name = primary.NewDatabase(tb).Name
	standby, err := primary.standby()
	return PostgresPair{primary, own(tb, standby, err)}, name
}

func (p *Postgres) standby() (*Postgres, error) {
	dir, err := newDir("postgres")
	if err != nil {
		return nil, err
	}
	if err := chown(p.user, dir); err != nil {
		return nil, err
	}
	backup := filepath.Join(filepath.Dir(p.binary), "pg_basebackup")
	source := "host=127.0.0.1 user=postgres port=" + strconv.Itoa(p.port)
	data := filepath.Join(dir, "data")
	if _, err := runTool(p.user, dir, backup, "-D", data, "-d", source, "-R", "-c", "fast", "-X", "stream", "-N"); err != nil {
		return nil, err
	}
	return launchPostgres(p.binary, p.psql, dir, p.user, nil)
}

// DSN returns a data source name that connects to whichever server accepts writes.
func (p PostgresPair) DSN(database string) string {
	return "postgres://postgres@" + p.Primary.Addr() + "," + p.Standby.Addr() + "/" + database + "?sslmode=disable&target_session_attrs=read-write"
}

// LoseWrites disconnects the standby, calls write, kills the primary and promotes the standby.
// Everything that write committed is lost.
func (p PostgresPair) LoseWrites(tb TB, write func()) {
	tb.Helper()
	written := p.Primary.sql(tb, "SELECT pg_current_wal_lsn()")
	Eventually(tb, failoverTimeout, func() bool { // what was written before must be there
		return p.Standby.sql(tb, "SELECT pg_last_wal_replay_lsn() >= '"+written+"'") == "t"
	}, "standby that has all the data")
	p.Standby.Pause(tb)
	p.Primary.sql(tb, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
	write()
	p.Primary.Kill(tb)
	p.Standby.Resume(tb)
	if done := p.Standby.sql(tb, "SELECT pg_promote(true, 30)"); done != "t" {
		tb.Fatalf("the standby was not promoted: %q", done)
	}
}

func (p *Postgres) sql(tb TB, statement string) string {
	tb.Helper()
	out, err := p.query("postgres", statement)
	if err != nil {
		tb.Fatal(err)
	}
	return out
}
