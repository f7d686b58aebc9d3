package servertest

import "testing"

func TestLongPostgresRestore(t *testing.T) {
	t.Parallel()
	s := StartPostgres(t)
	setBack(t, s.Server, s.NewDatabase(t))
}

func TestLongMariaDBRestore(t *testing.T) {
	s := StartMariaDB(t)
	setBack(t, s.Server, s.NewDatabase(t))
}

func setBack(t *testing.T, server *Server, db *Database) {
	db.Query(t, "CREATE TABLE t (n INT); INSERT INTO t VALUES (1)")
	restore := server.BackUp(t)
	db.Query(t, "UPDATE t SET n = 2")
	load := db.Dump(t)
	for range 2 {
		for want, back := range map[string]func(TB){"1": restore, "2": load} {
			db.Query(t, "UPDATE t SET n = 3")
			back(t)
			if n := db.Query(t, "SELECT n FROM t"); n != want {
				t.Errorf("set back, n is %s; want %s", n, want)
			}
		}
	}
}

func TestLongRedisPairLosesWritesRepeatedly(t *testing.T) {
	t.Parallel()
	p := StartRedisPair(t)
	p.Primary.Command(t, "SET", "n", "kept")
	for range 3 {
		before := p.Primary
		p.LoseWrites(t, func() { p.Primary.Command(t, "SET", "n", "acknowledged") })
		if n := p.Primary.Command(t, "GET", "n"); n != "kept" || p.Primary == before {
			t.Errorf("after the failover n is %v; want the older value", n)
		}
	}
}
