//go:build unix

package cli

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/internal/servertest"
)

// A job runs piton commands with the environment that piton run would give them.
type job struct {
	t     *testing.T
	url   string
	fence piton.Fence
	guard piton.Guard
}

// newJob seals the database at url for the lock l.
func newJob(t *testing.T, url string) *job {
	t.Helper()
	guard, closeGuard, err := backend.OpenGuard(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = closeGuard() })
	j := &job{t, url, piton.Fence{Lock: "l", Token: 5, Holder: "h"}, guard}
	j.seal(j.fence)
	return j
}

func (j *job) seal(f piton.Fence) {
	j.t.Helper()
	if err := j.guard.Seal(j.t.Context(), f); err != nil {
		j.t.Fatal(err)
	}
}

func (j *job) start(args ...string) *program {
	j.t.Helper()
	return start(j.t, []string{"PITON_GUARD=" + j.url, "PITON_FENCE=" + j.fence.String()}, args...)
}

// sql runs piton sql; one of stdout and stderr contains want.
func (j *job) sql(code int, want string, args ...string) {
	j.t.Helper()
	p := j.start(append([]string{"sql"}, args...)...)
	p.wantExit(code)
	got := p.stdout.String() + p.stderr.String()
	if !strings.Contains(got, want) || code == 0 && p.stderr.String() != "" || code != 0 && p.stdout.String() != "" {
		j.t.Errorf("piton sql %q: stdout %q, stderr %q; want %q", args, p.stdout.String(), p.stderr.String(), want)
	}
}

var sqlServers = map[string]func(t *testing.T) (url, one, two string){
	"PostgreSQL": func(t *testing.T) (url, one, two string) {
		return servertest.SharedPostgres(t).NewDatabase(t).URL(), "$1", "$2"
	},
	"MariaDB": func(t *testing.T) (url, one, two string) {
		return servertest.SharedMariaDB(t).NewDatabase(t).URL(), "?", "?"
	},
}

// SQLite and usage errors are covered by testdata/sql.txtar.
func TestSQLOnServers(t *testing.T) {
	t.Parallel()
	servers := maps.Clone(sqlServers)
	servers["PgBouncer"] = func(t *testing.T) (url, one, two string) {
		server := servertest.SharedPostgres(t)
		return servertest.StartPgBouncer(t, server).Through(t, server.NewDatabase(t).URL()), "$1", "$2"
	}
	for name, server := range servers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, one, two := server(t)
			j := newJob(t, url)
			j.sql(0, "", "-c", "CREATE TABLE accounts (id int PRIMARY KEY, owner text, balance numeric(10,2), share double precision, since date, seen timestamp NULL)")
			j.sql(0, "", "-c", "INSERT INTO accounts VALUES (7, 'bob', 1.50, 1000000, '2026-01-02', '2026-01-02 03:04:05')", "-c", "INSERT INTO accounts (id) VALUES (8)")
			j.sql(0, "7\tbob\t1.50\t1000000\t2026-01-02\t2026-01-02 03:04:05\n8\t\\N\t\\N\t\\N\t\\N\t\\N\n", "-c", "SELECT * FROM accounts ORDER BY id")
			j.sql(0, `[{"id":7,"balance":"1.50","share":1000000,"since":"2026-01-02"},{"n":2}]`+"\n", "--json", "-c", "SELECT id, balance, share, since FROM accounts WHERE id = 7; SELECT count(*) AS n FROM accounts")
			j.sql(0, "", "-c", "UPDATE accounts SET owner = "+one+" WHERE id = "+two, "--", "o'b; DROP TABLE accounts", "8")
			j.sql(0, "o'b; DROP TABLE accounts\n", "-c", "SELECT owner FROM accounts WHERE id = "+one, "--", "8")
			j.sql(1, "piton: statement 2 (-c line 3): ", "-c", "UPDATE accounts SET balance = 0;\n\nSELECT balance FROM nowhere")
			j.sql(0, "", "-c", "SELECT * FROM accounts; ALTER TABLE accounts ADD COLUMN more int; SELECT * FROM accounts; SAVEPOINT a; ROLLBACK TO SAVEPOINT a")
			j.sql(64, "COMMIT: all statements run in one transaction", "-c", "UPDATE accounts SET balance = 0; COMMIT; UPDATE accounts SET balance = 0")

			next := piton.Fence{Lock: "l", Token: 6, Holder: "next"}
			j.seal(next)
			j.sql(77, `fence of "l" is stale: token 5, but the storage has recorded 6; nothing was written`, "-c", "UPDATE accounts SET balance = 0")
			j.fence = next
			j.sql(0, "1.50\n", "-c", "SELECT balance FROM accounts WHERE id = 7")
			j.fence.Lock = "another"
			j.sql(64, `has not recorded the fence of "another" with token 6; pass it to piton run as --guard, or restart the job if it lost recent commits`, "-c", "UPDATE accounts SET balance = 0")
		})
	}
}

// On MariaDB, TRUNCATE or CALL may commit and let a newer holder in. The next write must fail.
func TestSQLRechecksFenceAfterImplicitCommit(t *testing.T) {
	t.Parallel()
	j := newJob(t, servertest.SharedMariaDB(t).NewDatabase(t).URL())
	j.sql(0, "", "-c", "CREATE TABLE a (v int); INSERT INTO a VALUES (1); CREATE TABLE scratch (v int); INSERT INTO a VALUES (1)")
	j.sql(0, "", "-c", "CREATE PROCEDURE overtake() BEGIN COMMIT; UPDATE piton_marks SET token = 6, holder = 'next'; COMMIT; END")
	j.sql(77, "recorded 6; nothing was written, except what statement 2 (-c line 1) may have committed",
		"-c", "UPDATE a SET v = 2; CALL overtake(); UPDATE a SET v = 3; TRUNCATE scratch")
	j.fence = piton.Fence{Lock: "l", Token: 6, Holder: "next"}
	j.sql(0, "2\n2\n", "-c", "SELECT v FROM a")
}

// With piton and its watcher frozen too, only the database can stop the stale script.
func TestLongFrozenScriptIsRejected(t *testing.T) {
	t.Parallel()
	url := servertest.SharedPostgres(t).NewDatabase(t).URL()
	env := []string{"PITON_COORDINATOR=" + servertest.StartRedis(t).URL(), "PITON=" + os.Args[0], "PITON_GUARD=" + url, "DIR=" + t.TempDir()}
	run := func(script string, ttl ...string) *program {
		return start(t, env, "run", "--ttl", append(ttl, "30s")[0], "l", "--", "sh", "-c", `cd "$DIR"; `+script)
	}
	run(`"$PITON" sql -c "CREATE TABLE a (v int); INSERT INTO a VALUES (1)"`).wantExit(0)
	first := run(`echo $$ $PPID ready; while [ ! -e go ]; do sleep 0.1; done; "$PITON" sql -c "UPDATE a SET v = 100"; echo code $?; exec sleep 600`, "10s")
	first.waitOutput(&first.stdout, "ready")
	var script, watcher int
	if _, err := fmt.Sscan(first.stdout.String(), &script, &watcher); err != nil {
		t.Fatal(err)
	}
	suspend(t, first)
	for _, pid := range []int{watcher, script} {
		if err := process.Pause(pid); err != nil {
			t.Fatal(err)
		}
	}
	run(`"$PITON" sql -c "UPDATE a SET v = v + 1"; touch go`).wantExit(0)
	_ = syscall.Kill(script, syscall.SIGCONT)
	first.waitOutput(&first.stdout, "code 77")
	_ = syscall.Kill(watcher, syscall.SIGCONT)
	resume(t, first)
	first.wantExit(exitLost)
	second := run(`"$PITON" sql -c "SELECT v FROM a"`)
	second.wantExit(0)
	if got := second.stdout.String(); got != "2\n" {
		t.Errorf("the value is %q; want what the second holder has written", got)
	}
}

// The command inherits a password from the environment, but not one from the command line.
func TestGuardPasswordInheritance(t *testing.T) {
	t.Parallel()
	url := strings.Replace(servertest.SharedPostgres(t).NewDatabase(t).URL(), "@", ":s3cret@", 1)
	script := []string{"l", "--", "sh", "-c", `"$PITON" sql -c "SELECT current_user"; code=$?; env | grep -c s3cret; exit $code`}
	env := []string{tempState(t), "PITON=" + os.Args[0]}
	p := start(t, env, append([]string{"run", "--guard", url}, script...)...)
	p.wantExit(exitUsage)
	if out := p.stdout.String() + p.stderr.String(); !strings.HasPrefix(out, "0\n") || !strings.Contains(out, "set PITON_GUARD instead if the URL has a password") {
		t.Errorf("on the command line: %q", out)
	}
	p = start(t, append(env, "PITON_GUARD="+url), append([]string{"run"}, script...)...)
	p.wantExit(0)
	if out := p.stdout.String() + p.stderr.String(); out != "postgres\n1\n" {
		t.Errorf("in the variable: %q", out)
	}
}

func TestSQLRollsBackOnTerm(t *testing.T) {
	t.Parallel()
	d := servertest.SharedPostgres(t).NewDatabase(t)
	j := newJob(t, d.URL())
	j.sql(0, "", "-c", "CREATE TABLE a AS SELECT 1 AS v")
	p := j.start("sql", "-c", "UPDATE a SET v = 2; SELECT pg_sleep(60)")
	servertest.Eventually(t, waitTimeout, func() bool {
		return strings.TrimSpace(d.Query(t, "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(60)' AND datname = current_database()")) == "1"
	}, "the second statement")
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	p.wantExit(143)
	if s := p.stderr.String(); s != "piton: interrupted; rolled back\n" {
		t.Errorf("stderr %q", s)
	}
	j.sql(0, "1\n", "-c", "SELECT v FROM a")
}

// The server aborts the idle transaction, so that the next holder can seal.
func TestLongSQLFrozenClientIsAborted(t *testing.T) {
	t.Parallel()
	for name, server := range sqlServers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, _, _ := server(t)
			j := newJob(t, url)
			j.sql(0, "", "-c", "CREATE TABLE a (v int); INSERT INTO a VALUES (1)")
			proxy := faultproxy.Start(t, address.FindString(url))
			written := make(chan struct{}, 1)
			proxy.OnData(func(dir faultproxy.Direction, data []byte) {
				if dir == faultproxy.ToServer && bytes.Contains(data, []byte("UPDATE a SET v = 2")) {
					proxy.Set(faultproxy.ToClient, faultproxy.Hole)
					written <- struct{}{}
				}
			})
			directURL := j.url
			j.url = address.ReplaceAllString(url, proxy.Addr())
			p := j.start("sql", "-c", "UPDATE a SET v = 2; SELECT v FROM a")
			<-written
			suspend(t, p)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := j.guard.Seal(ctx, piton.Fence{Lock: "l", Token: 6, Holder: "next"}); err != nil {
				t.Errorf("the next holder's seal: %v", err)
			}
			proxy.OnData(nil)
			proxy.Heal()
			resume(t, p)
			p.wantExit(exitUnavailable)
			if got := p.stderr.String(); !strings.HasSuffix(got, "; nothing was written\n") {
				t.Errorf("stderr %q", got)
			}
			j.url, j.fence = directURL, piton.Fence{Lock: "l", Token: 6, Holder: "next"}
			j.sql(0, "1\n", "-c", "SELECT v FROM a")
		})
	}
}

var address = regexp.MustCompile(`127\.0\.0\.1:[0-9]+`)

// The outcome is unknown only if the server stays unreachable.
func TestLongSQLConnectionLostAtCommit(t *testing.T) {
	t.Parallel()
	greetings := map[string]string{"PostgreSQL": "database\x00", "MariaDB": "_password"}
	for name, server := range sqlServers {
		for _, c := range []struct {
			what     string
			dir      faultproxy.Direction
			recovers bool // new connections work
			code     int
			output   string
			value    string
		}{
			{"response", faultproxy.ToClient, true, 0, "2\n", "2\n"},
			{"request", faultproxy.ToServer, true, exitUnavailable, "nothing was written", "1\n"},
			{"everything", faultproxy.ToClient, false, exitUnknown, "may or may not have committed; check before retrying", "2\n"},
		} {
			t.Run(name+" "+c.what, func(t *testing.T) {
				t.Parallel()
				url, _, _ := server(t)
				j := newJob(t, url)
				j.sql(0, "", "-c", "CREATE TABLE a (v int); INSERT INTO a VALUES (1)")
				proxy := faultproxy.Start(t, address.FindString(url))
				proxy.OnData(func(dir faultproxy.Direction, data []byte) {
					switch {
					case dir == faultproxy.ToServer && bytes.Contains(bytes.ToLower(data), []byte("commit\x00")),
						dir == faultproxy.ToServer && bytes.HasSuffix(data, []byte("\x03COMMIT")):
						proxy.Set(c.dir, faultproxy.Reset)
					case c.recovers && bytes.Contains(data, []byte(greetings[name])):
						proxy.Set(c.dir, faultproxy.Pass)
					}
				})
				directURL := j.url
				j.url = address.ReplaceAllString(url, proxy.Addr())
				p := j.start("sql", "-c", "UPDATE a SET v = 2; SELECT v FROM a")
				p.wantExit(c.code)
				if got := p.stdout.String() + p.stderr.String(); !strings.Contains(got, c.output) {
					t.Errorf("stdout %q, stderr %q; want %q", p.stdout.String(), p.stderr.String(), c.output)
				}
				j.url = directURL
				j.sql(0, c.value, "-c", "SELECT v FROM a")
			})
		}
	}
}
