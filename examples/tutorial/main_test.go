package main

import (
	"os"
	"sync"
	"testing"

	"github.com/pitonlock/piton/internal/servertest"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

func TestTwoWorkersLoseNoUpdate(t *testing.T) {
	db := servertest.StartPostgres(t).NewDatabase(t)
	db.Query(t, "CREATE TABLE counter AS SELECT 0 AS n")
	t.Setenv("DATABASE_URL", db.DSN())
	t.Setenv("REDIS_ADDR", servertest.StartRedis(t).Addr())
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			if err := run(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	workers.Wait()
	if n := db.Query(t, "SELECT n FROM counter"); n != "2" {
		t.Errorf("counter = %s; want 2", n)
	}
}
