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

// unusable is a URL that nothing can be done with, or flags for it.
type unusable struct {
	url  string   // of the coordinator
	code int      // with which piton ends
	want []string // in its one line
	args []string // of piton; the usual ones are those of a run
}

// Whatever listens behind a URL, or nothing: one line says what, and what to do.
func TestURLsOfSomethingElse(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	// There is no user u anywhere; etcd and Consul demand no password here.
	kinds := map[string]string{
		"Redis": servertest.SharedRedis(t).Addr(), "etcd": servertest.SharedEtcd(t).Addr(), "Consul": servertest.SharedConsul(t).Addr(),
		"PostgreSQL": servertest.SharedPostgres(t).Addr(), "MySQL or MariaDB": servertest.SharedMariaDB(t).Addr(),
	}
	var all []unusable
	for form, kind := range map[string]string{
		"redis://u:s3cret@%s": "Redis", "redis+sentinel://u:s3cret@%s/name": "Redis", "redis+cluster://u:s3cret@%s": "Redis",
		"redlock://u:s3cret@%s,localhost:2,localhost:3": "Redis", "etcd://u:s3cret@%s": "etcd", "consul://:s3cret@%s": "Consul",
		"postgres://u:s3cret@%s/db?sslmode=disable": "PostgreSQL", "mysql://u:s3cret@%s/db": "MySQL or MariaDB",
	} {
		for other, addr := range kinds {
			at := fmt.Sprintf(form, addr)
			switch {
			case other != kind:
				all = append(all, unusable{url: at, code: exitUsage, want: []string{addr + " is " + other + ", not " + kind + "; check the host and port, or use "}})
			case kind != "etcd" && kind != "Consul":
				all = append(all, unusable{url: at, code: exitUnavailable, want: []string{"refused the request: ", "; check the user and password"}})
			}
		}
		all = append(all,
			unusable{url: fmt.Sprintf(form, silent.Addr()), code: exitUnavailable, want: []string{"is unreachable", "check for a paused or overloaded server or proxy"}},
			unusable{url: fmt.Sprintf(form, "127.0.0.1:1"), code: exitUnavailable, want: []string{"is unreachable", "connection refused", "; check the address and that the server is running"}})
	}
	oneLineEach(t, all)
}

// oneLineEach runs piton for each of them, some at the same time. None may print more
// than one line or a password, take long, or run the command.
func oneLineEach(t *testing.T, all []unusable) {
	t.Helper()
	slots := make(chan struct{}, 8) // they mostly wait
	var running sync.WaitGroup
	for _, u := range all {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			args := u.args
			if args == nil {
				args = []string{"run", "--no-wait", "a lock", "--", "echo", "it ran"}
			}
			began := time.Now()
			// Whatever piton left running would hold the pipe open.
			out, err := pitonCommand([]string{state(t), "PITON_COORDINATOR=" + u.url}, args...).CombinedOutput()
			name, text := u.url+" "+strings.Join(u.args, " "), string(out)
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != u.code || strings.Count(text, "\n") != 1 || strings.Contains(text, "s3cret") || strings.Contains(text, "it ran") {
				t.Errorf("%s: %v, %q; want exit code %d and one line", name, err, text, u.code)
			}
			for _, piece := range u.want {
				if !strings.Contains(text, piece) {
					t.Errorf("%s: %q; want %q", name, text, piece)
				}
			}
			if took := time.Since(began); took > 30*time.Second { // some seconds on an idle machine
				t.Errorf("%s took %v", name, took)
			}
		})
	}
	running.Wait()
}

// usageAt is a mistake in a URL.
func usageAt(url string, want ...string) unusable {
	return unusable{url: url, code: exitUsage, want: want}
}

// refusedAt is a server that says no.
func refusedAt(url string, want ...string) unusable {
	return unusable{url: url, code: exitUnavailable, want: want}
}

// Redis of another kind than the URL says, that takes no writes, or refuses the user.
func TestRedisThatCannotBeUsed(t *testing.T) {
	s, c, own := servertest.StartRedisSentinel(t), servertest.StartRedisCluster(t), servertest.StartRedis(t)
	own.Command(t, "ACL", "SETUSER", "elsewhere", "on", ">s3cret", "~other:*", "&*", "+@all")
	own.Command(t, "ACL", "SETUSER", "mute", "on", ">s3cret", "~*", "-@all")
	own.Command(t, "ACL", "SETUSER", "reader", "on", ">s3cret", "~piton:*", "+ping", "+info", "+hello", "+client", "+eval", "+evalsha", "+script", "+hmget", "+pttl", "+time")
	sentinel := "redis+sentinel://" + s.Sentinels[0].Addr()
	masters := []*servertest.Redis{servertest.StartRedis(t), servertest.StartRedis(t)}
	withReplica := fmt.Sprintf("redlock://%s,%s,%s", masters[0].Addr(), s.Replica.Addr(), masters[1].Addr())
	two, locked := "redlock://"+masters[0].Addr()+","+masters[1].Addr(), servertest.StartRedis(t)
	locked.Command(t, "CONFIG", "SET", "requirepass", "s3cret")
	three := "redlock://" + strings.Join(c.Addrs()[:3], ",") // any Redis will do
	oneLineEach(t, []unusable{
		usageAt("redis+cluster://"+own.Addr(), "is not a Cluster node; use redis://"),
		usageAt("redis://"+c.Addrs()[0], "is a Cluster node; use redis+cluster://"),
		usageAt("redis://"+s.Replica.Addr(), "is a replica; use its primary"),
		usageAt("redis://"+s.Sentinels[0].Addr(), "is a Sentinel; use redis+sentinel://"),
		usageAt("redis+sentinel://"+own.Addr()+"/name", "is not a Sentinel; use redis://"),
		usageAt(sentinel, "the name of the primary is missing; use redis+sentinel://"),
		usageAt(sentinel+"/nobody", "does not know a primary of that name; use redis+sentinel://"),
		usageAt("redis+cluster://"+c.Addrs()[0]+"/3", "a Cluster has no database 3; use redis+cluster://"),
		usageAt("redis+cluster://a,a", "a:6379 is listed twice"),
		usageAt("redis://a:1,b", "takes one host; for several use redis+cluster://"),
		usageAt("redis+sentinel://a,,b/name", "a host is missing"),
		usageAt("rediss://"+own.Addr(), "does not use TLS; use redis://"),
		refusedAt("redis://u:s3cret@"+own.Addr(), "refused the request: ", "; check the user and password"),
		refusedAt("redis://mute:s3cret@"+own.Addr(), "'ping' command; the user needs the keys and channels piton:*"),
		refusedAt("redis://elsewhere:s3cret@"+own.Addr(), "NOPERM", "apply the ACL rule in docs/backends/redis.md"),
		refusedAt("redis://reader:s3cret@"+own.Addr(), "the user lacks a privilege; apply the ACL rule in docs/backends/redis.md"),
		{code: exitUnavailable, want: []string{"the user lacks a privilege"}, args: []string{"check", "redis://reader:s3cret@" + own.Addr()}},
		refusedAt("redis://"+own.Addr()+"/99", "refused the request: ERR DB index is out of range; correct the database number"),
		usageAt(withReplica, "server 2 of 3 ("+s.Replica.Addr()+") is a replica; use independent servers"),
		usageAt(three, "server 1 of 3 ("+c.Addrs()[0]+") is a Cluster node; use independent servers, or redis+cluster://"),
		usageAt(two+","+strings.Replace(masters[0].Addr(), "127.0.0.1", "localhost", 1), "server 1 of 3 ("+masters[0].Addr()+") and server 3 of 3 (localhost:", ") are the same server; list each server once"),
		usageAt(two+","+servertest.SharedEtcd(t).Addr(), " is etcd, not Redis; check the host and port, or use etcd://"),
		refusedAt(two+",127.0.0.1:1", "all servers must be reachable on first use: server 3 of 3 (127.0.0.1:1): ", "connection refused"),
		refusedAt(two+","+locked.Addr(), "refused the request: server 3 of 3 ("+locked.Addr()+"): NOAUTH Authentication required; check the user and password"),
		usageAt("redlock://a,b", "needs at least 3 servers, got 2"),
		usageAt("redlock://a,b,c,d", "4 servers tolerate no more failures than 3"),
		usageAt("redlock://a,b,a", "a:6379 is listed twice"),
		usageAt("redlock://a,b,", "a host is missing"),
		usageAt("redlock://a,b,c?x=1", "use redlock://USER:PASSWORD@HOST:6379,HOST:6379"),
		usageAt("redlock://a,b,c?db=x", "use redlock://"),
		usageAt(three+"/x", "use redlock://USER:PASSWORD@HOST:6379,HOST:6379"),
		refusedAt("redlock://u:s3cret@"+strings.TrimPrefix(three, "redlock://"), "WRONGPASS", "; check the user and password"),
		{url: own.URL(), code: exitUsage, want: []string{"TTL 1ms is too short; want at least 20ms"}, args: []string{"run", "--ttl", "1ms", "a lock", "--", "echo", "it ran"}},
	})
	if keys, _ := own.Command(t, "KEYS", "*").([]any); len(keys) > 0 {
		t.Errorf("left: %q", keys)
	}
}

func TestEtcdThatCannotBeUsed(t *testing.T) {
	e := servertest.StartEtcd(t)
	for _, step := range [][2]string{
		{"user/add", `{"name":"root","password":"s3cret"}`},
		{"user/add", `{"name":"poor","password":"s3cret"}`},
		{"role/add", `{"name":"root"}`},
		{"user/grant", `{"user":"root","role":"root"}`},
		{"enable", `{}`},
	} {
		send(t, http.MethodPost, e.Endpoint()+"/v3/auth/"+step[0], step[1], "")
	}
	oneLineEach(t, []unusable{
		refusedAt("etcd://"+e.Addr(), "refused the request: ", "user name is empty; check the user and password"),
		refusedAt("etcd://root:s3cret-no@"+e.Addr(), "refused the request: ", "; check the user and password"),
		refusedAt("etcd://poor:s3cret@"+e.Addr(), "refused the request: ", "permission denied; the user's role needs READWRITE on the prefix piton/"),
		usageAt("etcds://root:s3cret@"+e.Addr(), "does not use TLS; use etcd://"),
		usageAt("etcd://"+e.Addr()+"#x", "unexpected #fragment"),
	})
}

func TestConsulThatCannotBeUsed(t *testing.T) {
	const manager, poor = "0b9d4b4e-6d0c-4b0e-8f43-5a8f3d5a1f10", "0b9d4b4e-6d0c-4b0e-8f43-5a8f3d5a1f11"
	c := servertest.StartConsul(t, "-hcl", `session_ttl_min = "10s" acl { enabled = true default_policy = "allow" tokens { master = "`+manager+`" } }`)
	send(t, http.MethodPut, "http://"+c.Addr()+"/v1/acl/policy", `{"Name":"none","Rules":"session_prefix \"\" { policy = \"deny\" }"}`, manager)
	send(t, http.MethodPut, "http://"+c.Addr()+"/v1/acl/token", `{"SecretID":"`+poor+`","Policies":[{"Name":"none"}]}`, manager)
	oneLineEach(t, []unusable{
		usageAt("consul://a,b", "too many hosts; use one agent"),
		usageAt("consul://", "a host is missing"),
		usageAt("consul://user:s3cret@"+c.Addr(), "Consul takes an ACL token, not a user"),
		usageAt(c.URL()+"/3", "unexpected path /3"),
		usageAt(c.URL()+"?stale=1", "unknown options ?stale=1"),
		usageAt(c.URL()+"?cacert=/x", "unknown options ?cacert="),
		usageAt("consuls://"+c.Addr(), "does not use TLS; use consul://"),
		refusedAt(c.URL()+"?datacenter=nowhere", "correct the datacenter in the URL"),
		refusedAt("consul://:s3cret@"+c.Addr(), "refused the request: ", "; check the ACL token"),
		refusedAt("consul://:"+poor+"@"+c.Addr(), `; the ACL token needs key_prefix "piton/" write, session_prefix "" write and, for the first lock, node "piton-locks" write`),
		{url: c.URL(), code: exitUsage, want: []string{"--ttl 3s is not supported by the coordinator", "session_ttl_min", "; use a longer --ttl"}, args: []string{"run", "--ttl", "3s", "a lock", "--", "echo", "it ran"}},
	})
	if left := send(t, http.MethodGet, "http://"+c.Addr()+"/v1/session/list", "", manager); left != "[]" {
		t.Errorf("left: %s", left)
	}
	start(t, []string{state(t)}, "run", "--coordinator", c.URL(), "l", "--", "true").exits(0)
}

// send sends a request that has to succeed, and returns the answer.
func send(t *testing.T, method, url, body, token string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewBufferString(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-Consul-Token", token)
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s %s %v", method, url, answer.Status, text, err)
	}
	return string(text)
}

func TestDatabasesThatCannotBeUsed(t *testing.T) {
	pg := servertest.StartPostgres(t).NewDatabase(t)
	pg.Query(t, `REVOKE CREATE ON SCHEMA public FROM PUBLIC; CREATE ROLE poor LOGIN; CREATE ROLE keeper LOGIN PASSWORD 's3cret';
		CREATE ROLE reader LOGIN SUPERUSER; ALTER ROLE reader SET default_transaction_read_only = on`)
	hba := strings.TrimSpace(pg.Query(t, "SHOW hba_file"))
	pg.Query(t, `COPY (SELECT 'host all keeper 127.0.0.1/32 scram-sha-256' UNION ALL SELECT 'host all all 127.0.0.1/32 trust') TO '`+hba+`'; SELECT pg_reload_conf()`)
	my := servertest.StartMariaDB(t).NewDatabase(t)
	my.Query(t, "CREATE USER poor@'127.0.0.1' IDENTIFIED BY 's3cret'; GRANT SELECT ON "+my.Name+".* TO poor@'127.0.0.1'; CREATE USER nobody@'127.0.0.1';"+
		"CREATE USER reader@'127.0.0.1'; GRANT ALL ON "+my.Name+".* TO reader@'127.0.0.1'")
	const tables = "connect once as a user who can, then grant this user SELECT, INSERT, UPDATE"
	all := []unusable{
		refusedAt(as(t, pg.URL(), "keeper", "wr0ng"), "password authentication failed", "; check the user and password"),
		refusedAt(strings.Replace(pg.URL(), pg.Name, "nowhere", 1), "; create the database, or correct its name in the URL"),
		refusedAt(strings.TrimSuffix(strings.Replace(pg.URL(), pg.Name, "nowhere", 1), "?sslmode=disable"), "; create the database, or correct its name in the URL"),
		refusedAt(as(t, my.URL(), "poor", "s3cret-no"), "Access denied", "; check the user and password"),
		refusedAt(as(t, my.URL(), "nobody", ""), "; grant the user access to the database, or correct the URL"),
		refusedAt(strings.Replace(my.URL(), my.Name, "nowhere", 1), "; create the database, or correct its name in the URL"),
	}
	for _, u := range []string{as(t, pg.URL(), "keeper", "s3cret"), as(t, my.URL(), "poor", "s3cret")} {
		without, with := "sslmode=disable", "sslmode=require"
		if strings.HasPrefix(u, "mysql") {
			without, with = "tls=false", "tls=true"
		}
		plain, _, _ := strings.Cut(u, "?")
		all = append(all, usageAt(plain+"?"+with, "does not use TLS; set "+without+" in the URL"),
			unusable{code: exitUsage, want: []string{"guard ", "does not use TLS; set " + without}, args: []string{"run", "--guard", plain + "?" + with, "a lock", "--", "echo", "it ran"}})
	}
	for _, u := range []string{as(t, pg.URL(), "poor", "s3cret"), as(t, my.URL(), "poor", "s3cret")} {
		all = append(all, refusedAt(u, "coordinator ", tables+" and DELETE on piton_locks"),
			unusable{code: exitUnavailable, want: []string{"guard ", "grant this user SELECT, INSERT and UPDATE on piton_marks"}, args: []string{"run", "--guard", u, "a lock", "--", "echo", "it ran"}},
			unusable{code: exitUnavailable, want: []string{"storage ", "grant this user SELECT, INSERT and UPDATE on piton_marks"}, args: []string{"prove", "--storage", u}})
	}
	oneLineEach(t, all)
	all = nil
	my.Query(t, "SET GLOBAL read_only = 1")
	for _, u := range []string{as(t, pg.URL(), "reader", "s3cret"), as(t, my.URL(), "reader", "")} {
		all = append(all, usageAt(u, "coordinator ", " is read-only: ", "; use the primary"),
			unusable{code: exitUsage, want: []string{"guard ", " is read-only: ", "; use the primary"}, args: []string{"run", "--guard", u, "a lock", "--", "echo", "it ran"}})
	}
	file := filepath.Join(t.TempDir(), "new.db")
	all = append(all,
		unusable{code: exitUnavailable, want: []string{"is not a SQLite database; give the path of a new file"}, url: "sqlite://" + hba},
		unusable{code: exitUnavailable, want: []string{"cannot be opened: ", "; use a SQLite database or a new file"}, args: []string{"run", "--guard", "sqlite://" + hba, "a lock", "--", "echo", "it ran"}},
		unusable{code: exitUsage, want: []string{"there is no such file; use the path of an existing database"}, args: []string{"run", "--guard", "sqlite://" + file, "a lock", "--", "echo", "it ran"}},
		usageAt("sqlite://"+filepath.Dir(file), "is a directory; add a file name"),
		unusable{code: exitUsage, want: []string{"is a directory; add a file name"}, args: []string{"run", "--guard", "sqlite://" + filepath.Dir(file), "a lock", "--", "echo", "it ran"}})
	oneLineEach(t, all)
	if left := strings.TrimSpace(pg.Query(t, "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'")); left != "0" {
		t.Errorf("%s tables are left in PostgreSQL", left)
	}
	if left := strings.TrimSpace(my.Query(t, "SHOW TABLES")); left != "" {
		t.Errorf("left in MariaDB: %s", left)
	}
	// The same where the tables are there, as on a standby.
	my.Query(t, "SET GLOBAL read_only = 0")
	start(t, []string{state(t)}, "run", "--coordinator", pg.URL(), "a lock", "--", "true").exits(0)
	start(t, []string{state(t)}, "run", "--coordinator", my.URL(), "a lock", "--", "true").exits(0)
	my.Query(t, "SET GLOBAL read_only = 1")
	all = nil
	for _, u := range []string{as(t, pg.URL(), "reader", "s3cret"), as(t, my.URL(), "reader", "")} {
		for _, args := range [][]string{nil, {"check", u}} {
			all = append(all, unusable{url: u, code: exitUsage, want: []string{"coordinator ", " is read-only: E", "; use the primary"}, args: args})
		}
	}
	oneLineEach(t, all)
}

// Names are the same to everybody where the database's encoding is an old one.
func TestADatabaseInAnOldEncoding(t *testing.T) {
	db := servertest.SharedPostgres(t).NewDatabase(t)
	old := db.Name + "_old"
	db.Query(t, "CREATE DATABASE "+old+" TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C'")
	t.Cleanup(func() { db.Query(t, "DROP DATABASE "+old+" WITH (FORCE)") })
	url := strings.Replace(db.URL(), db.Name, old, 1)
	start(t, []string{state(t)}, "run", "--coordinator", url, "--guard", url, "münchen", "--", "true").exits(0)
}

// as is the URL for another user.
func as(t *testing.T, text, user, password string) string {
	t.Helper()
	u, err := url.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	u.User = url.UserPassword(user, password)
	return u.String()
}

// A mistyped name of a database gets no tables, and is not told that no lock is held.
func TestWhoLooksMakesNoTables(t *testing.T) {
	for name, db := range map[string]*servertest.Database{
		"PostgreSQL": servertest.SharedPostgres(t).NewDatabase(t), "MariaDB": servertest.SharedMariaDB(t).NewDatabase(t),
	} {
		t.Run(name, func(t *testing.T) {
			for _, args := range [][]string{{"locks"}, {"show", "a"}, {"break", "a", "--token", "1"}, {"locks"}} {
				out, err := pitonCommand([]string{state(t), "PITON_COORDINATOR=" + db.URL()}, args...).CombinedOutput()
				var exit *exec.ExitError
				if !errors.As(err, &exit) || exit.ExitCode() != exitUsage || !strings.Contains(string(out), "has no table piton_locks") {
					t.Errorf("%q: %v: %s", args, err, out)
				}
			}
			tokenOf(t, db.URL(), "a")
			if out, err := pitonCommand([]string{state(t), "PITON_COORDINATOR=" + db.URL()}, "show", "a").CombinedOutput(); err != nil {
				t.Errorf("with tables: %v: %s", err, out)
			}
		})
	}
}
