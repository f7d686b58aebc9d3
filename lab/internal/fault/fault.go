// Package fault parses, prints and generates fault plans such as
//
//	pause worker 1 for 4s; partition worker 2 from coordinator, flush
//
// Semicolons separate steps, which run in sequence. Commas separate the simultaneous faults of
// one step. docs/lab.md describes the syntax.
package fault

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A Kind is a type of fault. Its value is its keyword in a plan.
type Kind string

// The kinds of fault.
const (
	Pause         Kind = "pause"                  // SIGSTOP
	Kill          Kind = "kill"                   // SIGKILL, then a restart with the same data
	Partition     Kind = "partition"              // no traffic passes in either direction
	Hole          Kind = "hole"                   // requests are held until the fault ends
	DropResponses Kind = "lose answers"           // requests arrive but responses are dropped
	Reset         Kind = "reset"                  // connections are reset on use
	Delay         Kind = "delay"                  // added latency in both directions
	Flush         Kind = "flush"                  // the lock is deleted from the coordinator
	Evict         Kind = "evict"                  // the coordinator evicts keys to free memory
	RestartEmpty  Kind = "restart empty"          // the coordinator restarts without its data
	Failover      Kind = "failover losing writes" // a lagging replica is promoted
	Skew          Kind = "skew"                   // the coordinator's wall clock jumps
)

var kinds = []Kind{
	Pause, Kill, Partition, Hole, DropResponses, Reset, Delay,
	Flush, Evict, RestartEmpty, Failover, Skew,
}

// A Target is the process that a fault affects, or the server end of an affected connection.
type Target string

// The targets.
const (
	Worker      Target = "worker"
	Coordinator Target = "coordinator"
	Storage     Target = "storage"
)

// A Fault is one injected failure.
type Fault struct {
	Kind   Kind
	Target Target
	Worker int           // the affected worker, starting at 1; 0 means all
	By     time.Duration // the amount of a [Delay] or [Skew]
	For    time.Duration // how long the fault lasts; 0 means the default
}

// A Step is a set of simultaneous faults.
type Step []Fault

// A Plan is a sequence of steps.
type Plan []Step

// maxDuration is the largest duration that a plan may contain.
const maxDuration = 24 * time.Hour

// IsNetwork reports whether f affects connections rather than a process.
func (f Fault) IsNetwork() bool {
	switch f.Kind {
	case Partition, Hole, DropResponses, Reset, Delay:
		return true
	}
	return false
}

// HasDuration reports whether f stays active until it is ended.
func (f Fault) HasDuration() bool {
	return f.IsNetwork() || f.Kind == Pause || f.Kind == Kill && f.Target != Worker
}

// LosesData reports whether f can make the coordinator lose acknowledged grants.
func (f Fault) LosesData() bool {
	switch f.Kind {
	case Flush, Evict, RestartEmpty, Failover, Skew:
		return true
	}
	return false
}

// String formats f in the syntax of [Parse].
func (f Fault) String() string {
	text := string(f.Kind)
	switch f.Kind {
	case Pause, Kill:
		text += " " + f.targetName()
	case Partition:
		text += fmt.Sprintf(" worker %d from %s", f.Worker, f.Target)
	case Skew:
		sign := ""
		if f.By > 0 {
			sign = "+"
		}
		text += " " + string(f.Target) + " " + sign + formatDuration(f.By)
	case Delay:
		text += " " + formatDuration(f.By)
	}
	defaultLink := f.Worker == 0 && f.Target == Coordinator
	if f.IsNetwork() && f.Kind != Partition && !defaultLink {
		who := "workers"
		if f.Worker != 0 {
			who = fmt.Sprintf("worker %d", f.Worker)
		}
		text += fmt.Sprintf(" between %s and %s", who, f.Target)
	}
	if f.For > 0 {
		text += " for " + formatDuration(f.For)
	}
	return text
}

func (f Fault) targetName() string {
	if f.Target == Worker {
		return "worker " + strconv.Itoa(f.Worker)
	}
	return string(f.Target)
}

// formatDuration omits trailing zero units: 1m instead of 1m0s.
func formatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// String formats p in the syntax of [Parse].
func (p Plan) String() string {
	var steps []string
	for _, s := range p {
		steps = append(steps, s.String())
	}
	return strings.Join(steps, "; ")
}

// String formats s in the syntax of [Parse].
func (s Step) String() string {
	var faults []string
	for _, f := range s {
		faults = append(faults, f.String())
	}
	return strings.Join(faults, ", ")
}
