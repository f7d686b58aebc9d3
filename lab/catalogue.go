//go:build linux

package lab

import (
	"github.com/pitonlock/piton/lab/fault"
)

// Failure is one way in which locks are known to fail, with the faults that bring it about.
type Failure struct {
	Name     string
	Sentence string // what happens
	Faults   string // as package fault reads them
}

// Failures are those that the laboratory knows. Under each, an unprotected worker writes what
// it should not.
var Failures = []Failure{
	{"pause", "The holder stands still past its lease, between its look at the lock and its write: garbage collection, swap, a frozen container.", "pause worker 1"},
	{"two-pauses", "Two holders, one after the other, stand still, and both wake up while a third one works.", "pause worker 1, pause worker 2"},
	{"cut-off", "The holder is cut off from the coordinator, and works on.", "partition worker 1 from coordinator"},
	{"late-write", "A write is on its way when the connections break, and arrives after the lease.", "hole between worker 1 and storage, partition worker 1 from coordinator"},
	{"silence", "Requests to the coordinator hang, and no renewal fails.", "hole"},
	{"resets", "Every connection to the coordinator is reset as soon as something is sent.", "reset"},
	{"coordinator-crash", "The coordinator is killed while the holder stands still, and comes back with its data.", "pause worker 1, kill coordinator"},
	{"coordinator-stall", "The coordinator stands still, and goes on after the leases are over.", "pause coordinator"},
	{"flush", "Somebody deletes the locks in the coordinator.", "flush"},
	{"twins", "The holder stands still, and the coordinator forgets its lock and its counter: two holders may have one number.", "pause worker 1, flush"},
	{"amnesia", "The coordinator is restarted, and its data are gone.", "restart empty"},
	{"eviction", "The coordinator is a cache that is full, and throws the locks out.", "evict"},
	{"failover", "A replica takes over that lacks the newest locks.", "failover losing writes"},
	{"clock-jump", "The wall clock of the coordinator jumps ahead, and leases end at once.", "skew coordinator +60s"},
	{"storage-crash", "The storage is killed while the holder stands still, and comes back with its data.", "pause worker 1, kill storage"},
}

// plan is constant, and [Failures] are tested.
func (f Failure) plan() fault.Plan {
	p, err := fault.Parse(f.Faults)
	if err != nil {
		panic(err)
	}
	return p
}
