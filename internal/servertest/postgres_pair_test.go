package servertest

import "testing"

func TestLongStandbyLosesWrites(t *testing.T) {
	t.Parallel()
	pair, name := StartPostgresPair(t)
	on := func(p *Postgres, statement string) string {
		t.Helper()
		out, err := p.query(name, statement)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	on(pair.Primary, "CREATE TABLE t AS SELECT 1 AS n")
	Eventually(t, startTimeout, func() bool {
		return on(pair.Standby, "SELECT count(*) FROM pg_class WHERE relname = 't'") == "1"
	}, "the table on the standby")
	pair.LoseWrites(t, func() { on(pair.Primary, "UPDATE t SET n = 2") })
	if n := on(pair.Standby, "SELECT n FROM t"); n != "1" {
		t.Errorf("the standby has %q; want 1", n)
	}
	on(pair.Standby, "UPDATE t SET n = 3")
	pair.Primary.Restart(t)
	if n := on(pair.Primary, "SELECT n FROM t"); n != "2" {
		t.Errorf("the old primary has %q; want 2", n)
	}
}
