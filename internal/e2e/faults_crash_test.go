package e2e

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/consul/consullock"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/postgres/pgxlock"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/pitonlock/piton/redis/redlock"
	"github.com/redis/go-redis/v9"
)

func init() { helpers["crashing"] = holdUntilKilled }

// openFor opens a coordinator without a testing.TB, for helper processes.
func openFor(kind string, addrs []string) (piton.Coordinator, error) {
	switch kind {
	case "redislock":
		return redislock.New(redis.NewClient(&redis.Options{Addr: addrs[0], ContextTimeoutEnabled: true}))
	case "redlock":
		var clients []redis.UniversalClient
		for _, addr := range addrs {
			clients = append(clients, redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true}))
		}
		return redlock.New(clients)
	case "etcdlock":
		return connectEtcd([]string{"http://" + addrs[0]})
	case "consullock":
		client, err := api.NewClient(&api.Config{Address: addrs[0]})
		if err != nil {
			return nil, err
		}
		return consullock.New(client)
	case "pgxlock":
		pool, err := pgxpool.New(context.Background(), addrs[0])
		if err != nil {
			return nil, err
		}
		return pgxlock.New(pool)
	}
	return sqlBackendNamed(kind).client(addrs[0])
}

// holdUntilKilled acquires each lock named on stdin, prints its token and keeps it.
func holdUntilKilled() error {
	c, err := openFor(os.Getenv("CRASHING_KIND"), strings.Split(os.Getenv("CRASHING_ADDRS"), " "))
	if err != nil {
		return err
	}
	ttl, err := time.ParseDuration(os.Getenv("CRASHING_TTL"))
	if err != nil {
		return err
	}
	l, err := piton.New(c, piton.WithTTL(ttl))
	if err != nil {
		return err
	}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		lease, err := l.Acquire(context.Background(), lines.Text())
		if err != nil {
			return err
		}
		fmt.Println(lease.Token())
	}
	return nil
}

// Holders are killed during and after acquisition. A successor gets the lock within the TTL (twice
// that on Consul) plus one second.
func TestLongTakeoverAfterHolderCrash(t *testing.T) {
	t.Parallel()
	const (
		ttl    = 4 * time.Second
		rounds = 6
	)
	kinds := []struct {
		name      string
		doubleTTL bool
		start     func(t *testing.T) []string
	}{
		{"consullock", true, func(t *testing.T) []string { return []string{servertest.SharedConsul(t).Addr()} }},
		{"postgres-pgx", false, func(t *testing.T) []string { return []string{migrated(t, "postgres-pgx", postgresDSN(t))} }},
		{"mariadb-found-rows", false, func(t *testing.T) []string {
			return []string{migrated(t, "mariadb-found-rows", mariadbDSN(t)+"?clientFoundRows=true")}
		}},
		{"pgxlock", false, func(t *testing.T) []string { return []string{migrated(t, "postgres-pgx", postgresDSN(t))} }},
		{"redlock", false, func(t *testing.T) []string {
			_, addrs := startRedlock(t, 3)
			return addrs
		}},
	}
	var names []string
	for _, kind := range kinds {
		names = append(names, kind.name)
	}
	several(t, names, func(t *testing.T, n int) {
		kind := kinds[n]
		addrs := kind.start(t)
		c, err := openFor(kind.name, addrs)
		must(t, err)
		most := ttl + time.Second
		if kind.doubleTTL {
			most += ttl
		}
		l := newLocker(t, c, piton.WithTTL(time.Minute))
		var all sync.WaitGroup
		for n := range rounds {
			lock := fmt.Sprintf("%s crash %d", t.Name(), n)
			cmd := exec.CommandContext(t.Context(), os.Args[0])
			cmd.Env = append(os.Environ(), helperVariable+"=crashing", "CRASHING_KIND="+kind.name, "CRASHING_ADDRS="+strings.Join(addrs, " "), "CRASHING_TTL="+ttl.String())
			in, err := cmd.StdinPipe()
			must(t, err)
			out, err := cmd.StdoutPipe()
			must(t, err, cmd.Start())
			t.Cleanup(func() { _ = cmd.Process.Kill() })
			lines := bufio.NewScanner(out)
			if !lines.Scan() || lines.Text() != "ready" {
				t.Fatalf("the holder says %q", lines.Text())
			}
			t := labeledTB{t, lock}
			all.Go(func() {
				requested := time.Now()
				mustBeHeld := func() bool { return n%2 == 0 && time.Since(requested) < ttl*9/10 }
				_, err := fmt.Fprintln(in, lock)
				must(t, err)
				switch {
				case n%2 == 0: // kill it while it holds the lock
					if !lines.Scan() {
						t.Fatal("the holder exited without output")
					}
					<-time.After(rand.N(ttl / 2)) // before and after its first renewal
				default: // kill it during acquisition
					<-time.After(rand.N(15 * time.Millisecond))
				}
				must(t, cmd.Process.Kill())
				_ = cmd.Wait() // it was killed
				sinceKill := startStopwatch(t)
				before, held, err := c.(piton.Inspector).Get(t.Context(), lock)
				must(t, err)
				if !held && mustBeHeld() {
					t.Errorf("the lock was free right after its holder was killed")
				}
				next := acquire(t, l, lock)
				if took := sinceKill(); took > most || mustBeHeld() {
					t.Errorf("the successor had the lock %v after the holder was killed; want at most %v", took, most)
				}
				if held && next.Token() <= before.Token {
					t.Errorf("token %d after %d", next.Token(), before.Token)
				}
				release(t, next)
			})
		}
		all.Wait()
	})
}
