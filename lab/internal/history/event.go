package history

import (
	"fmt"
	"strings"
	"time"
)

// An Event is something that one process did or observed.
//
// A call is two events with the same Call and Process: a request and its response. The response
// is missing if the process died or was still waiting.
type Event struct {
	// At is the time since the trial started, on a clock that all processes share. It is read
	// before a request is sent or a lease is checked, and after a response arrives.
	At      time.Duration `json:"at"`
	Process string        `json:"process"`        // "worker 1", [Storage] or [Lab]
	To      string        `json:"to,omitempty"`   // target of a request or fault
	Call    string        `json:"call,omitempty"` // ID shared by the events of a call or fault
	Kind    Kind          `json:"kind"`

	Lock   string `json:"lock,omitempty"`   // empty for a fault that affects every lock
	Holder string `json:"holder,omitempty"` // random ID of one acquisition
	Token  int64  `json:"token,omitempty"`  // 0 if the lock has no tokens

	Values []Value `json:"values,omitempty"` // set on Write, Commit and the response to Read
	Text   string  `json:"text,omitempty"`   // error message, or description of a fault

	// Seq is the position in the storage journal, starting at 1, or 0 for other events.
	// Journal entries need no At.
	Seq int64 `json:"seq,omitempty"`
	// LosesData marks a fault that can make its target lose acknowledged state, such as a flush,
	// a failover or a clock jump.
	LosesData bool `json:"forgets,omitempty"`
}

// String formats e as one line of an event log.
func (e Event) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%12.3f ms  %-11s %-13s", float64(e.At.Microseconds())/1000, e.Process, e.Kind)
	field := func(name string, value any) {
		if value != "" && value != int64(0) {
			fmt.Fprintf(&b, " %s %v,", name, value)
		}
	}
	field("to", e.To)
	field("lock", e.Lock)
	field("token", e.Token)
	field("holder", e.Holder)
	field("call", e.Call)
	field("seq", e.Seq)
	for _, v := range e.Values {
		if v.Was != "" {
			field(v.Key, v.Was+" -> "+v.Is)
		} else {
			field(v.Key, v.Is)
		}
	}
	return strings.TrimRight(strings.TrimSuffix(b.String(), ",")+" "+e.Text, " ")
}

// A Value is the state of one key in storage. The checker compares states as opaque strings.
type Value struct {
	Key string `json:"key"`
	// Was is the state that the worker had read, in a [Write], or the state that storage
	// actually replaced, in a [Commit].
	Was string `json:"was,omitempty"`
	Is  string `json:"is"`
}

// Names of the processes other than workers.
const (
	Coordinator = "coordinator"
	Storage     = "storage"
	Lab         = "lab" // injects faults, and reads the final state after all writes
)

// A Kind is the type of an [Event].
type Kind string

// Requests. They set To and Call.
const (
	Acquire Kind = "acquire" // failed attempts may be omitted
	Renew   Kind = "renew"   // may be omitted
	Release Kind = "release"
	Seal    Kind = "seal"
	Read    Kind = "read"
	Write   Kind = "write" // writes all Values atomically
)

// Responses.
const (
	Grant    Kind = "grant"   // Acquire succeeded; storage is not sealed yet
	Done     Kind = "done"    // any other request succeeded
	Rejected Kind = "refused" // the request did not and will not take effect
	Unknown  Kind = "unknown" // the request may have taken effect, or still may
)

// A worker's view of its lease.
const (
	Lease    Kind = "lease"         // work starts; also journaled, before the first read
	Held     Kind = "believes-held" // the worker checked its lease and found it valid
	Lost     Kind = "lost"          // the worker was notified that it lost the lease
	WorkEnds Kind = "work-ends"     // the work returned
)

// Commit is the journal entry of an accepted write. It has the Call of that [Write].
const Commit Kind = "commit"

// Faults. An instantaneous fault also has both events.
const (
	FaultBegins Kind = "fault-begins"
	FaultEnds   Kind = "fault-ends"
)

// IsRequest reports whether k starts a call.
func (k Kind) IsRequest() bool {
	switch k {
	case Acquire, Renew, Release, Seal, Read, Write:
		return true
	}
	return false
}

func (k Kind) isFault() bool { return k == FaultBegins || k == FaultEnds }

// isWork reports whether k belongs to the critical section.
func (k Kind) isWork() bool { return k == Read || k == Write || k == Held || k == WorkEnds }
