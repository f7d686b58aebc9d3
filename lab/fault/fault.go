// Package fault is the language in which the laboratory's faults are written.
//
//	pause worker 1 for 4s; partition worker 2 from coordinator, flush
//
// A [Plan] is steps with semicolons between them, one after another. A [Step] is
// faults with commas between them, which are there at the same time. What is
// printed is what is parsed:
//
//	pause worker 1, pause coordinator, pause storage     stands still (SIGSTOP)
//	kill worker 1, kill coordinator, kill storage        SIGKILL; comes back with its data
//	partition worker 1 from coordinator                  nothing gets through, in either direction
//	hole                                                 requests are held back, and arrive late
//	lose answers                                         requests arrive, answers do not
//	reset                                                connections are reset when something is sent
//	delay 200ms                                          everything arrives late, in both directions
//	flush                                                the coordinator forgets the locks
//	evict                                                it throws them out, since its memory is full
//	restart empty                                        it comes back without its data
//	failover losing writes                               a replica takes over that lacks the locks
//	skew coordinator +60s                                its wall clock is set
//
// Hole, lose answers, reset and delay are between all workers and the coordinator;
// "between worker 2 and storage" after them names others. What lasts may have "for
// 4s" at its end; without it, it lasts as long as three leases.
package fault

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Kind is what happens.
type Kind string

// The kinds, as they are written.
const (
	Pause        Kind = "pause"
	Kill         Kind = "kill"
	Partition    Kind = "partition"
	Hole         Kind = "hole"
	LoseAnswers  Kind = "lose answers"
	Reset        Kind = "reset"
	Delay        Kind = "delay"
	Flush        Kind = "flush"
	Evict        Kind = "evict"
	RestartEmpty Kind = "restart empty"
	Failover     Kind = "failover losing writes"
	Skew         Kind = "skew"
)

// kinds are in the order in which they are listed for people.
var kinds = []Kind{Pause, Kill, Partition, Hole, LoseAnswers, Reset, Delay, Flush, Evict, RestartEmpty, Failover, Skew}

// Party is whom a fault hits, or the other end of a connection.
type Party string

// The parties.
const (
	Worker      Party = "worker"
	Coordinator Party = "coordinator"
	Storage     Party = "storage"
)

// Fault is one fault. The zero value is none.
type Fault struct {
	Kind Kind
	// Target is who stands still or dies, whose clock is set, or what the workers are
	// cut off from. It is the coordinator where the words name nobody.
	Target Party
	// Worker is the number of the worker that is hit or cut off, from 1; 0 for all.
	Worker int
	By     time.Duration // of [Delay] and [Skew]
	For    time.Duration // 0: as long as three leases
}

// Step is faults that are there at the same time.
type Step []Fault

// Plan is steps that come one after another.
type Plan []Step

// Longest bounds what is written as a duration.
const Longest = 24 * time.Hour

// OnLink reports whether f breaks connections.
func (f Fault) OnLink() bool {
	switch f.Kind {
	case Partition, Hole, LoseAnswers, Reset, Delay:
		return true
	}
	return false
}

// Lasts reports whether f has a beginning and an end, rather than one moment.
func (f Fault) Lasts() bool {
	return f.OnLink() || f.Kind == Pause || f.Kind == Kill && f.Target != Worker
}

// Forgets reports whether the coordinator may no longer know, after f, what it had
// acknowledged.
func (f Fault) Forgets() bool {
	switch f.Kind {
	case Flush, Evict, RestartEmpty, Failover, Skew:
		return true
	}
	return false
}

// String is the text of which [Parse] makes f again.
func (f Fault) String() string {
	text := string(f.Kind)
	switch f.Kind {
	case Pause, Kill:
		text += " " + f.hit()
	case Partition:
		text += fmt.Sprintf(" worker %d from %s", f.Worker, f.Target)
	case Skew:
		sign := ""
		if f.By > 0 {
			sign = "+"
		}
		text += " " + string(f.Target) + " " + sign + short(f.By)
	case Delay:
		text += " " + short(f.By)
	}
	if f.OnLink() && f.Kind != Partition && (f.Worker != 0 || f.Target != Coordinator) {
		who := "workers"
		if f.Worker != 0 {
			who = fmt.Sprintf("worker %d", f.Worker)
		}
		text += fmt.Sprintf(" between %s and %s", who, f.Target)
	}
	if f.For > 0 {
		text += " for " + short(f.For)
	}
	return text
}

func (f Fault) hit() string {
	if f.Target == Worker {
		return "worker " + strconv.Itoa(f.Worker)
	}
	return string(f.Target)
}

// short leaves out the zeros of 1m0s.
func short(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// String is the text of which [Parse] makes p again.
func (p Plan) String() string {
	var steps []string
	for _, s := range p {
		steps = append(steps, s.String())
	}
	return strings.Join(steps, "; ")
}

// String is s as a part of a plan.
func (s Step) String() string {
	var faults []string
	for _, f := range s {
		faults = append(faults, f.String())
	}
	return strings.Join(faults, ", ")
}
