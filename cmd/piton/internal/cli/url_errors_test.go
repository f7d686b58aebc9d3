//go:build linux

package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
)

// failureCase is an invocation of piton that must fail.
type failureCase struct {
	url  string   // of the coordinator
	code int      // the exit code
	want []string // fragments of the error message
	args []string // defaults to a piton run
}

// Every scheme is tried against every kind of server, an unresponsive port and a closed port.
func TestLongWrongServerIsIdentified(t *testing.T) {
	t.Parallel()
	unresponsive, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unresponsive.Close() })
	// There is no user u anywhere; etcd and Consul demand no password here.
	kinds := map[string]string{
		"Redis": servertest.SharedRedis(t).Addr(), "etcd": servertest.SharedEtcd(t).Addr(), "Consul": servertest.SharedConsul(t).Addr(),
		"PostgreSQL": servertest.SharedPostgres(t).Addr(), "MySQL or MariaDB": servertest.SharedMariaDB(t).Addr(),
	}
	var cases []failureCase
	for form, kind := range map[string]string{
		"redis://u:s3cret@%s": "Redis", "redis+sentinel://u:s3cret@%s/name": "Redis", "redis+cluster://u:s3cret@%s": "Redis",
		"redlock://u:s3cret@%s,localhost:2,localhost:3": "Redis", "etcd://u:s3cret@%s": "etcd", "consul://:s3cret@%s": "Consul",
		"postgres://u:s3cret@%s/db?sslmode=disable": "PostgreSQL", "mysql://u:s3cret@%s/db": "MySQL or MariaDB",
	} {
		for other, addr := range kinds {
			at := fmt.Sprintf(form, addr)
			switch {
			case other != kind:
				cases = append(cases, failureCase{url: at, code: exitUsage, want: []string{addr + " is " + other + ", not " + kind + "; check the host and port, or use "}})
			case kind != "etcd" && kind != "Consul":
				cases = append(cases, failureCase{url: at, code: exitUnavailable, want: []string{"refused the request: ", "; check the user and password"}})
			}
		}
		cases = append(cases,
			failureCase{url: fmt.Sprintf(form, unresponsive.Addr()), code: exitUnavailable, want: []string{"is unreachable", "check for a paused or overloaded server or proxy"}},
			failureCase{url: fmt.Sprintf(form, "127.0.0.1:1"), code: exitUnavailable, want: []string{"is unreachable", "connection refused", "; check the address and that the server is running"}})
	}
	expectOneLineFailures(t, cases)
}

// expectOneLineFailures runs the cases concurrently. None may print more than one line,
// print a password, hang, or run the command.
func expectOneLineFailures(t *testing.T, cases []failureCase) {
	t.Helper()
	slots := make(chan struct{}, 4)
	var running sync.WaitGroup
	for _, u := range cases {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			args := u.args
			if args == nil {
				args = []string{"run", "--no-wait", "a lock", "--", "echo", "it ran"}
			}
			began := time.Now()
			// A leaked child process would hold the pipe open.
			out, err := pitonCommand([]string{tempState(t), "PITON_COORDINATOR=" + u.url}, args...).CombinedOutput()
			name, text := u.url+" "+strings.Join(u.args, " "), string(out)
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != u.code || strings.Count(text, "\n") != 1 || strings.Contains(text, "s3cret") || strings.Contains(text, "it ran") {
				t.Errorf("%s: %v, %q; want exit code %d and one line", name, err, text, u.code)
			}
			for _, fragment := range u.want {
				if !strings.Contains(text, fragment) {
					t.Errorf("%s: %q; want %q", name, text, fragment)
				}
			}
			if took := time.Since(began); took > 2*time.Minute { // a few seconds on an idle machine
				t.Errorf("%s took %v", name, took)
			}
		})
	}
	running.Wait()
}

func usageFailure(url string, want ...string) failureCase {
	return failureCase{url: url, code: exitUsage, want: want}
}

func unavailableFailure(url string, want ...string) failureCase {
	return failureCase{url: url, code: exitUnavailable, want: want}
}

func TestLongRedisURLErrors(t *testing.T) {
	t.Parallel()
	s, c, standalone := servertest.StartRedisSentinel(t), servertest.StartRedisCluster(t), servertest.StartRedis(t)
	standalone.Command(t, "ACL", "SETUSER", "elsewhere", "on", ">s3cret", "~other:*", "&*", "+@all")
	standalone.Command(t, "ACL", "SETUSER", "mute", "on", ">s3cret", "~*", "-@all")
	standalone.Command(t, "ACL", "SETUSER", "reader", "on", ">s3cret", "~piton:*", "+ping", "+info", "+hello", "+client", "+eval", "+evalsha", "+script", "+hmget", "+pttl", "+time")
	sentinel := "redis+sentinel://" + s.Sentinels[0].Addr()
	masters := []*servertest.Redis{servertest.StartRedis(t), servertest.StartRedis(t)}
	withReplica := fmt.Sprintf("redlock://%s,%s,%s", masters[0].Addr(), s.Replica.Addr(), masters[1].Addr())
	two, locked := "redlock://"+masters[0].Addr()+","+masters[1].Addr(), servertest.StartRedis(t)
	locked.Command(t, "CONFIG", "SET", "requirepass", "s3cret")
	three := "redlock://" + strings.Join(c.Addrs()[:3], ",") // any Redis will do
	expectOneLineFailures(t, []failureCase{
		usageFailure("redis+cluster://"+standalone.Addr(), "is not a Cluster node; use redis://"),
		usageFailure("redis://"+c.Addrs()[0], "is a Cluster node; use redis+cluster://"),
		usageFailure("redis://"+s.Replica.Addr(), "is a replica; use its primary"),
		usageFailure("redis://"+s.Sentinels[0].Addr(), "is a Sentinel; use redis+sentinel://"),
		usageFailure("redis+sentinel://"+standalone.Addr()+"/name", "is not a Sentinel; use redis://"),
		usageFailure(sentinel, "the name of the primary is missing; use redis+sentinel://"),
		usageFailure(sentinel+"/nobody", "does not know a primary of that name; use redis+sentinel://"),
		usageFailure("redis+cluster://"+c.Addrs()[0]+"/3", "a Cluster has no database 3; use redis+cluster://"),
		usageFailure("redis+cluster://a,a", "a:6379 is listed twice"),
		usageFailure("redis://a:1,b", "takes one host; for several use redis+cluster://"),
		usageFailure("redis+sentinel://a,,b/name", "a host is missing"),
		usageFailure("rediss://"+standalone.Addr(), "does not use TLS; use redis://"),
		unavailableFailure("redis://u:s3cret@"+standalone.Addr(), "refused the request: ", "; check the user and password"),
		unavailableFailure("redis://mute:s3cret@"+standalone.Addr(), "'ping' command; the user needs the keys and channels piton:*"),
		unavailableFailure("redis://elsewhere:s3cret@"+standalone.Addr(), "NOPERM", "apply the ACL rule in docs/backends/redis.md"),
		unavailableFailure("redis://reader:s3cret@"+standalone.Addr(), "the user lacks a privilege; apply the ACL rule in docs/backends/redis.md"),
		{code: exitUnavailable, want: []string{"the user lacks a privilege"}, args: []string{"check", "redis://reader:s3cret@" + standalone.Addr()}},
		unavailableFailure("redis://"+standalone.Addr()+"/99", "refused the request: ERR DB index is out of range; correct the database number"),
		usageFailure(withReplica, "server 2 of 3 ("+s.Replica.Addr()+") is a replica; use independent servers"),
		usageFailure(three, "server 1 of 3 ("+c.Addrs()[0]+") is a Cluster node; use independent servers, or redis+cluster://"),
		usageFailure(two+","+strings.Replace(masters[0].Addr(), "127.0.0.1", "localhost", 1), "server 1 of 3 ("+masters[0].Addr()+") and server 3 of 3 (localhost:", ") are the same server; list each server once"),
		usageFailure(two+","+servertest.SharedEtcd(t).Addr(), " is etcd, not Redis; check the host and port, or use etcd://"),
		unavailableFailure(two+",127.0.0.1:1", "all servers must be reachable on first use: server 3 of 3 (127.0.0.1:1): ", "connection refused"),
		unavailableFailure(two+","+locked.Addr(), "refused the request: server 3 of 3 ("+locked.Addr()+"): NOAUTH Authentication required; check the user and password"),
		usageFailure("redlock://a,b", "needs at least 3 servers, got 2"),
		usageFailure("redlock://a,b,c,d", "4 servers tolerate no more failures than 3"),
		usageFailure("redlock://a,b,a", "a:6379 is listed twice"),
		usageFailure("redlock://a,b,", "a host is missing"),
		usageFailure("redlock://a,b,c?x=1", "use redlock://USER:PASSWORD@HOST:6379,HOST:6379"),
		usageFailure("redlock://a,b,c?db=x", "use redlock://"),
		usageFailure(three+"/x", "use redlock://USER:PASSWORD@HOST:6379,HOST:6379"),
		unavailableFailure("redlock://u:s3cret@"+strings.TrimPrefix(three, "redlock://"), "WRONGPASS", "; check the user and password"),
		{url: standalone.URL(), code: exitUsage, want: []string{"TTL 1ms is too short; want at least 20ms"}, args: []string{"run", "--ttl", "1ms", "a lock", "--", "echo", "it ran"}},
	})
	if keys, _ := standalone.Command(t, "KEYS", "*").([]any); len(keys) > 0 {
		t.Errorf("left: %q", keys)
	}
}

func TestEtcdURLErrors(t *testing.T) {
	e := servertest.StartEtcd(t)
	for _, step := range [][2]string{
		{"user/add", `{"name":"root","password":"s3cret"}`},
		{"user/add", `{"name":"poor","password":"s3cret"}`},
		{"role/add", `{"name":"root"}`},
		{"user/grant", `{"user":"root","role":"root"}`},
		{"enable", `{}`},
	} {
		mustRequest(t, http.MethodPost, e.Endpoint()+"/v3/auth/"+step[0], step[1], "")
	}
	expectOneLineFailures(t, []failureCase{
		unavailableFailure("etcd://"+e.Addr(), "refused the request: ", "user name is empty; check the user and password"),
		unavailableFailure("etcd://root:s3cret-no@"+e.Addr(), "refused the request: ", "; check the user and password"),
		unavailableFailure("etcd://poor:s3cret@"+e.Addr(), "refused the request: ", "permission denied; the user's role needs READWRITE on the prefix piton/"),
		usageFailure("etcds://root:s3cret@"+e.Addr(), "does not use TLS; use etcd://"),
		usageFailure("etcd://"+e.Addr()+"#x", "unexpected #fragment"),
	})
}

func TestConsulURLErrors(t *testing.T) {
	const adminToken, deniedToken = "0b9d4b4e-6d0c-4b0e-8f43-5a8f3d5a1f10", "0b9d4b4e-6d0c-4b0e-8f43-5a8f3d5a1f11"
	c := servertest.StartConsul(t, "-hcl", `session_ttl_min = "10s" acl { enabled = true default_policy = "allow" tokens { master = "`+adminToken+`" } }`)
	mustRequest(t, http.MethodPut, "http://"+c.Addr()+"/v1/acl/policy", `{"Name":"none","Rules":"session_prefix \"\" { policy = \"deny\" }"}`, adminToken)
	mustRequest(t, http.MethodPut, "http://"+c.Addr()+"/v1/acl/token", `{"SecretID":"`+deniedToken+`","Policies":[{"Name":"none"}]}`, adminToken)
	expectOneLineFailures(t, []failureCase{
		usageFailure("consul://a,b", "too many hosts; use one agent"),
		usageFailure("consul://", "a host is missing"),
		usageFailure("consul://user:s3cret@"+c.Addr(), "Consul takes an ACL token, not a user"),
		usageFailure(c.URL()+"/3", "unexpected path /3"),
		usageFailure(c.URL()+"?stale=1", "unknown options ?stale=1"),
		usageFailure(c.URL()+"?cacert=/x", "unknown options ?cacert="),
		usageFailure("consuls://"+c.Addr(), "does not use TLS; use consul://"),
		unavailableFailure(c.URL()+"?datacenter=nowhere", "correct the datacenter in the URL"),
		unavailableFailure("consul://:s3cret@"+c.Addr(), "refused the request: ", "; check the ACL token"),
		unavailableFailure("consul://:"+deniedToken+"@"+c.Addr(), `; the ACL token needs key_prefix "piton/" write, session_prefix "" write and, for the first lock, node "piton-locks" write`),
		{url: c.URL(), code: exitUsage, want: []string{"--ttl 3s is not supported by the coordinator", "session_ttl_min", "; use a longer --ttl"}, args: []string{"run", "--ttl", "3s", "a lock", "--", "echo", "it ran"}},
	})
	if left := mustRequest(t, http.MethodGet, "http://"+c.Addr()+"/v1/session/list", "", adminToken); left != "[]" {
		t.Errorf("left: %s", left)
	}
	start(t, []string{tempState(t)}, "run", "--coordinator", c.URL(), "l", "--", "true").wantExit(0)
}

// mustRequest sends an HTTP request and returns the response body.
func mustRequest(t *testing.T, method, url, body, token string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewBufferString(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-Consul-Token", token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s %s %v", method, url, response.Status, text, err)
	}
	return string(text)
}

func TestLongDatabaseURLErrors(t *testing.T) {
	t.Parallel()
	pg := servertest.StartPostgres(t).NewDatabase(t)
	pg.Query(t, `REVOKE CREATE ON SCHEMA public FROM PUBLIC; CREATE ROLE poor LOGIN; CREATE ROLE keeper LOGIN PASSWORD 's3cret';
		CREATE ROLE reader LOGIN SUPERUSER; ALTER ROLE reader SET default_transaction_read_only = on`)
	hba := strings.TrimSpace(pg.Query(t, "SHOW hba_file"))
	pg.Query(t, `COPY (SELECT 'host all keeper 127.0.0.1/32 scram-sha-256' UNION ALL SELECT 'host all all 127.0.0.1/32 trust') TO '`+hba+`'; SELECT pg_reload_conf()`)
	my := servertest.StartMariaDB(t).NewDatabase(t)
	my.Query(t, "CREATE USER poor@'127.0.0.1' IDENTIFIED BY 's3cret'; GRANT SELECT ON "+my.Name+".* TO poor@'127.0.0.1'; CREATE USER nobody@'127.0.0.1';"+
		"CREATE USER reader@'127.0.0.1'; GRANT ALL ON "+my.Name+".* TO reader@'127.0.0.1'")
	const tables = "connect once as a user who can, then grant this user SELECT, INSERT, UPDATE"
	cases := []failureCase{
		unavailableFailure(withCredentials(t, pg.URL(), "keeper", "wr0ng"), "password authentication failed", "; check the user and password"),
		unavailableFailure(strings.Replace(pg.URL(), pg.Name, "nowhere", 1), "; create the database, or correct its name in the URL"),
		unavailableFailure(strings.TrimSuffix(strings.Replace(pg.URL(), pg.Name, "nowhere", 1), "?sslmode=disable"), "; create the database, or correct its name in the URL"),
		unavailableFailure(withCredentials(t, my.URL(), "poor", "s3cret-no"), "Access denied", "; check the user and password"),
		unavailableFailure(withCredentials(t, my.URL(), "nobody", ""), "; grant the user access to the database, or correct the URL"),
		unavailableFailure(strings.Replace(my.URL(), my.Name, "nowhere", 1), "; create the database, or correct its name in the URL"),
	}
	for _, u := range []string{withCredentials(t, pg.URL(), "keeper", "s3cret"), withCredentials(t, my.URL(), "poor", "s3cret")} {
		without, with := "sslmode=disable", "sslmode=require"
		if strings.HasPrefix(u, "mysql") {
			without, with = "tls=false", "tls=true"
		}
		plain, _, _ := strings.Cut(u, "?")
		cases = append(cases, usageFailure(plain+"?"+with, "does not use TLS; set "+without+" in the URL"),
			failureCase{code: exitUsage, want: []string{"guard ", "does not use TLS; set " + without}, args: []string{"run", "--guard", plain + "?" + with, "a lock", "--", "echo", "it ran"}})
	}
	for _, u := range []string{withCredentials(t, pg.URL(), "poor", "s3cret"), withCredentials(t, my.URL(), "poor", "s3cret")} {
		cases = append(cases, unavailableFailure(u, "coordinator ", tables+" and DELETE on piton_locks"),
			failureCase{code: exitUnavailable, want: []string{"guard ", "grant this user SELECT, INSERT and UPDATE on piton_marks"}, args: []string{"run", "--guard", u, "a lock", "--", "echo", "it ran"}},
			failureCase{code: exitUnavailable, want: []string{"storage ", "grant this user SELECT, INSERT and UPDATE on piton_marks"}, args: []string{"prove", "--storage", u}})
	}
	expectOneLineFailures(t, cases)
	cases = nil
	my.Query(t, "SET GLOBAL read_only = 1")
	for _, u := range []string{withCredentials(t, pg.URL(), "reader", "s3cret"), withCredentials(t, my.URL(), "reader", "")} {
		cases = append(cases, usageFailure(u, "coordinator ", " is read-only: ", "; use the primary"),
			failureCase{code: exitUsage, want: []string{"guard ", " is read-only: ", "; use the primary"}, args: []string{"run", "--guard", u, "a lock", "--", "echo", "it ran"}})
	}
	file := filepath.Join(t.TempDir(), "new.db")
	cases = append(cases,
		failureCase{code: exitUnavailable, want: []string{"is not a SQLite database; use another path"}, url: "sqlite://" + hba},
		failureCase{code: exitUnavailable, want: []string{"cannot be opened: ", "; use a SQLite database or a new file"}, args: []string{"run", "--guard", "sqlite://" + hba, "a lock", "--", "echo", "it ran"}},
		failureCase{code: exitUsage, want: []string{"there is no such file; use the path of an existing database"}, args: []string{"run", "--guard", "sqlite://" + file, "a lock", "--", "echo", "it ran"}},
		usageFailure("sqlite://"+filepath.Dir(file), "is a directory; add a file name"),
		failureCase{code: exitUsage, want: []string{"is a directory; add a file name"}, args: []string{"run", "--guard", "sqlite://" + filepath.Dir(file), "a lock", "--", "echo", "it ran"}})
	expectOneLineFailures(t, cases)
	if left := strings.TrimSpace(pg.Query(t, "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'")); left != "0" {
		t.Errorf("%s tables are left in PostgreSQL", left)
	}
	if left := strings.TrimSpace(my.Query(t, "SHOW TABLES")); left != "" {
		t.Errorf("left in MariaDB: %s", left)
	}
	// Repeat with existing tables, as on a standby.
	my.Query(t, "SET GLOBAL read_only = 0")
	start(t, []string{tempState(t)}, "run", "--coordinator", pg.URL(), "a lock", "--", "true").wantExit(0)
	start(t, []string{tempState(t)}, "run", "--coordinator", my.URL(), "a lock", "--", "true").wantExit(0)
	my.Query(t, "SET GLOBAL read_only = 1")
	cases = nil
	for _, u := range []string{withCredentials(t, pg.URL(), "reader", "s3cret"), withCredentials(t, my.URL(), "reader", "")} {
		for _, args := range [][]string{nil, {"check", u}} {
			cases = append(cases, failureCase{url: u, code: exitUsage, want: []string{"coordinator ", " is read-only: E", "; use the primary"}, args: args})
		}
	}
	expectOneLineFailures(t, cases)
}

func TestLockNamesInLatin1Database(t *testing.T) {
	db := servertest.SharedPostgres(t).NewDatabase(t)
	old := db.Name + "_old"
	db.Query(t, "CREATE DATABASE "+old+" TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C'")
	t.Cleanup(func() { db.Query(t, "DROP DATABASE "+old+" WITH (FORCE)") })
	url := strings.Replace(db.URL(), db.Name, old, 1)
	start(t, []string{tempState(t)}, "run", "--coordinator", url, "--guard", url, "münchen", "--", "true").wantExit(0)
}

func withCredentials(t *testing.T, text, user, password string) string {
	t.Helper()
	u, err := url.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	u.User = url.UserPassword(user, password)
	return u.String()
}

// With a mistyped database name, inspection must fail instead of reporting that no lock is held.
func TestInspectionCreatesNoTables(t *testing.T) {
	for name, db := range map[string]*servertest.Database{
		"PostgreSQL": servertest.SharedPostgres(t).NewDatabase(t), "MariaDB": servertest.SharedMariaDB(t).NewDatabase(t),
	} {
		t.Run(name, func(t *testing.T) {
			for _, args := range [][]string{{"locks"}, {"show", "a"}, {"break", "a", "--token", "1"}, {"locks"}} {
				out, err := pitonCommand([]string{tempState(t), "PITON_COORDINATOR=" + db.URL()}, args...).CombinedOutput()
				var exit *exec.ExitError
				if !errors.As(err, &exit) || exit.ExitCode() != exitUsage || !strings.Contains(string(out), "has no table piton_locks") {
					t.Errorf("%q: %v: %s", args, err, out)
				}
			}
			tokenOf(t, db.URL(), "a")
			if out, err := pitonCommand([]string{tempState(t), "PITON_COORDINATOR=" + db.URL()}, "show", "a").CombinedOutput(); err != nil {
				t.Errorf("with tables: %v: %s", err, out)
			}
		})
	}
}
