//go:build unix

package peers

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/docpage"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab"
)

var (
	times = flag.Int("times", 1, "how often to inject each fault")
	write = flag.Bool("write", false, "run all combinations and update the table in docs/lab.md")
)

func TestMain(m *testing.M) {
	lab.WorkerMain(All...)
	os.Exit(servertest.Main(m))
}

// The columns of the table.
var faults = []string{"pause worker 1", "partition worker 1 from coordinator", "failover losing writes"}

// The rows.
var locks = []struct {
	name, coordinator string
	protection        lab.Protection
}{
	{"`SET NX PX` by hand", "redis", lab.None},
	{"the same, with `INCR` as the token", "redis", lab.Compare},
	{"redsync", "redis", Redsync},
	{"bsm/redislock", "redis", Redislock},
	{"**Piton** on Redis", "redis", lab.Sealed},
	{"etcd's `concurrency.Mutex`", "etcd", Etcd},
	{"the same, with the revision as the token", "etcd", EtcdCompare},
	{"**Piton** on etcd", "etcd", lab.Sealed},
	{"Consul's `api.Lock`", "consul", Consul},
	{"the same, with `LockIndex` as the token", "consul", ConsulCompare},
	{"**Piton** on Consul", "consul", lab.Sealed},
}

// A paused worker's stale write succeeds unless storage rejects it.
func TestLongPeers(t *testing.T) {
	cells := make([][]string, len(locks))
	slots := make(chan struct{}, 4)
	var group sync.WaitGroup
	for i, l := range locks {
		cells[i] = make([]string, len(faults))
		for j, text := range faults {
			if !*write && (j > 0 || l.coordinator != "redis") {
				continue // Consul alone would take a minute
			}
			c := lab.Config{
				Coordinator: l.coordinator, Storage: "sqlite", Servers: true,
				Protections: []lab.Protection{l.protection}, Recheck: true,
				Workload: lab.Counter, Workers: 2, Seed: 1,
			}
			if strings.HasPrefix(text, "failover") {
				c.TTL = 10 * time.Second // leases normally outlast a failover
			} else if l.protection == Consul || l.protection == ConsulCompare {
				text += " for 40s" // longer than the lock-delay
			}
			scenario, err := lab.ParseScenario(strings.Repeat(text+";", *times))
			if err != nil {
				t.Fatal(err)
			}
			c.Scenarios = []lab.Scenario{scenario}
			if c.Validate() != nil {
				cells[i][j] = "n/a"
				continue
			}
			group.Go(func() {
				slots <- struct{}{}
				defer func() { <-slots }()
				cells[i][j] = measure(t, l.name, c)
			})
		}
	}
	group.Wait()
	report(t, cells)
}

// measure runs c and returns its table cell.
func measure(t *testing.T, name string, c lab.Config) string {
	report, err := lab.Run(t.Context(), c)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return ""
	}
	r := report.Results[0]
	for _, p := range r.Problems {
		t.Errorf("%s: %s", name, p)
	}
	fenced := slices.Contains([]lab.Protection{lab.Sealed, lab.Compare, EtcdCompare, ConsulCompare}, r.Protection)
	paused := strings.HasPrefix(r.Scenario.Faults(), "pause")
	switch {
	case r.Protection == lab.Sealed && r.PhantomWrites+r.LostUpdates > 0:
		t.Errorf("%s: %+v; want no damage", name, r.Counts)
	case paused && fenced && r.RejectedWrites < *times:
		t.Errorf("%s: %+v; want every stale write rejected", name, r.Counts)
	case paused && !fenced && r.LostUpdates < *times: // without tokens, phantoms can go undetected
		t.Errorf("%s: %+v; want every stale write to lose an update", name, r.Counts)
	}
	return fmt.Sprintf("%d / %d / %d", r.PhantomWrites, r.LostUpdates, r.RejectedWrites)
}

// report puts the table into the page.
func report(t *testing.T, cells [][]string) {
	table := fmt.Sprintf("| lock | %s |\n|%s\n", strings.Join(faults, " | "), strings.Repeat("---|", len(faults)+1))
	for i, row := range cells {
		table += fmt.Sprintf("| %s | %s |\n", locks[i].name, strings.Join(row, " | "))
	}
	t.Log("\n" + table)
	if *write && !t.Failed() {
		docpage.Check(t, "../../docs/lab.md", "peers", table, true)
	}
}
