package history

import "time"

// An Event is one thing that one process of a laboratory did or saw. It is one line of JSON.
//
// What takes time is two events: the call, recorded before anything is sent, and its answer
// with the same Call and Process. A call without an answer is that of a process that died,
// or still waits.
type Event struct {
	// At is the time since the laboratory began, on the one clock of all processes ([Clock]):
	// of a call before it was sent, of an answer after it came, of [Held] before the worker
	// looked. What happened at an earlier At did happen earlier, then.
	At      time.Duration `json:"at"`
	Process string        `json:"process"`        // who did it: "worker 1", [Storage] for its journal, [Lab]
	To      string        `json:"to,omitempty"`   // whom a call asks or a fault hits: [Coordinator], [Storage], "storage 2", "worker 1"
	Call    string        `json:"call,omitempty"` // an id of its own pairs a call, its answer and its line in the journal; a fault's beginning and end
	Kind    Kind          `json:"kind"`

	Lock   string `json:"lock,omitempty"`   // "" with faults that may disturb every lock
	Holder string `json:"holder,omitempty"` // the random id of one acquisition: with all that is done under its lease
	Token  int64  `json:"token,omitempty"`  // 0 where there are none

	Values []Value `json:"values,omitempty"` // with a Read's Done, a Write and a Commit
	Text   string  `json:"text,omitempty"`   // why it was refused, unknown or lost; of a fault the words that make it

	// Seq is the line's number in the storage's journal, from 1, in the order in which the
	// storage took them. 0: not from there. Lines of the journal need no At.
	Seq int64 `json:"seq,omitempty"`
	// Forgets is set with faults after which whom they hit may not know any more what it had
	// acknowledged (a flush, a failover, a clock that is set): the promises of coordinators
	// end there, those of storages not.
	Forgets bool `json:"forgets,omitempty"`
}

// A Value is the state of one entry of the storage: a counter, an account, a list. States
// are compared, never computed with: the same is written the same way.
type Value struct {
	Key string `json:"key"`
	// Was is, with a [Write], the state that the worker had read and computed from; with a
	// [Commit], the one that the storage really replaced.
	Was string `json:"was,omitempty"`
	Is  string `json:"is"`
}

// The processes that every laboratory has. What [Lab] reads, it reads when nobody writes any more. Workers are named as it likes.
const (
	Coordinator = "coordinator"
	Storage     = "storage"
	Lab         = "lab"
)

// A Kind is what an [Event] tells.
type Kind string

// Calls, which have a To and a Call.
const (
	Acquire Kind = "acquire" // one attempt; those that were refused may be left out
	Renew   Kind = "renew"   // may be left out
	Release Kind = "release" // at the coordinator
	Seal    Kind = "seal"
	Read    Kind = "read"
	Write   Kind = "write" // all Values in one step, or none
)

// Answers, each to the Call that they name.
const (
	Grant   Kind = "grant"   // to Acquire, with Holder and Token; storages are not sealed yet
	Done    Kind = "done"    // to any other
	Refused Kind = "refused" // it was not done, and will not be
	Unknown Kind = "unknown" // it may have been done, or be done later
)

// What a worker tells of its lease.
const (
	Lease Kind = "lease"         // it is handed out: the work begins
	Held  Kind = "believes-held" // the worker looked, and trusted it
	Lost  Kind = "lost"          // the worker was told that it is lost
	Ends  Kind = "work-ends"     // the work has returned
)

// Lines of the storage's journal have the Process [Storage] and a Seq. One is written with
// the kind [Lease] after a lease was handed out and before its first read.
const (
	Commit Kind = "commit" // a write that was accepted, in its transaction; Call is that of the Write
)

// Faults, of the process [Lab]. One that takes no time has an end all the same.
const (
	FaultBegins Kind = "fault-begins"
	FaultEnds   Kind = "fault-ends"
)
