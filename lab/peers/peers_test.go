//go:build linux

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
	"github.com/pitonlock/piton/lab/fault"
	"github.com/pitonlock/piton/lab/internal/history"
)

var (
	times = flag.Int("times", 1, "how often each fault comes")
	write = flag.Bool("write", false, "play everything, and write the table into docs/lab.md")
)

const workerVar = "PITON_PEERS_WORKER"

func TestMain(m *testing.M) {
	if os.Getenv(workerVar) != "" {
		if err := lab.Work(os.Stdin, os.Stdout, All...); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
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
	{"the same, with `INCR` as the number", "redis", lab.Compare},
	{"redsync", "redis", Redsync},
	{"bsm/redislock", "redis", Redislock},
	{"**Piton** on Redis", "redis", lab.Sealed},
	{"etcd's `concurrency.Mutex`", "etcd", Etcd},
	{"the same, with the revision as the number", "etcd", EtcdCompare},
	{"**Piton** on etcd", "etcd", lab.Sealed},
	{"Consul's `api.Lock`", "consul", Consul},
	{"the same, with `LockIndex` as the number", "consul", ConsulCompare},
	{"**Piton** on Consul", "consul", lab.Sealed},
}

// A worker that stands still past its lease writes all the same, unless the storage refuses
// it. With -write, the same workers also meet other faults.
func TestPeers(t *testing.T) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cells := make([][]string, len(locks))
	slots := make(chan struct{}, 4)
	var group sync.WaitGroup
	for i, l := range locks {
		cells[i] = make([]string, len(faults))
		for j, text := range faults {
			if !*write && (j > 0 || l.coordinator != "redis") {
				continue // Consul alone takes a minute to let go
			}
			trial := lab.Trial{
				Coordinator: l.coordinator, Storage: "sqlite", Servers: true, Protection: l.protection, Heeds: true,
				Workload: lab.Counter, Workers: 2, Seed: 1, Worker: []string{exe}, WorkerEnv: []string{workerVar + "=1"},
			}
			plan, err := fault.Parse(strings.Repeat(text+";", *times))
			if err != nil {
				t.Fatal(err)
			}
			for _, step := range plan {
				if l.protection == Consul || l.protection == ConsulCompare {
					step[0].For = 40 * time.Second // longer than the lock-delay
				}
			}
			trial.Faults = plan
			if plan[0][0].Kind == fault.Failover {
				trial.TTL = 10 * time.Second // a lease outlasts it, as usual
			}
			if (lab.Campaign{Trial: trial}).Plays(lab.Failure{Faults: text}) != nil {
				cells[i][j] = "does not happen"
				continue
			}
			group.Go(func() {
				slots <- struct{}{}
				defer func() { <-slots }()
				cells[i][j] = play(t, l.name, trial)
			})
		}
	}
	group.Wait()
	report(t, cells)
}

// play returns what a trial came to as a cell of the table.
func play(t *testing.T, name string, trial lab.Trial) string {
	o, err := trial.Play(t.Context())
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return ""
	}
	n := (&history.Play{History: o.History, Findings: o.Findings}).Counts()
	t.Logf("%s, %s: %+v in %v %v", name, trial.Faults, n, o.Took, o.Problems)
	for _, p := range o.Problems {
		t.Errorf("%s: %s", name, p)
	}
	compares := slices.Contains([]lab.Protection{lab.Sealed, lab.Compare, EtcdCompare, ConsulCompare}, trial.Protection)
	paused := trial.Faults[0][0].Kind == fault.Pause
	switch {
	case trial.Protection == lab.Sealed && n.PhantomWrites+n.LostUpdates > 0:
		t.Errorf("%s: %+v; want no harm", name, n)
	case paused && compares && n.RefusedWrites < *times:
		t.Errorf("%s: %+v; want the storage to refuse each late write", name, n)
	case paused && !compares && n.LostUpdates < *times: // whether a lease was the newer one does not always show without numbers
		t.Errorf("%s: %+v; want each late write to do harm, since nobody refuses it", name, n)
	}
	return fmt.Sprintf("%d / %d / %d", n.PhantomWrites, n.LostUpdates, n.RefusedWrites)
}

// report puts the table into the page.
func report(t *testing.T, cells [][]string) {
	table := fmt.Sprintf("| lock | %s |\n|%s\n", strings.Join(faults, " | "), strings.Repeat("---|", len(faults)+1))
	for i, row := range cells {
		table += fmt.Sprintf("| %s | %s |\n", locks[i].name, strings.Join(row, " | "))
	}
	t.Log("\n" + table)
	if *write && !t.Failed() {
		docpage.Keep(t, "../../docs/lab.md", "peers", table, true)
	}
}
