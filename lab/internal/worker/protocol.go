// Package worker implements the lab's worker processes ([Main]) and controls them ([Process]).
//
// The lab sends a worker its [Config] and then one [Step] at a time, as JSON on standard input.
// This lets the lab place a fault exactly between two steps. The worker sends its replies and its
// history events on standard output.
package worker

import (
	"errors"
	"fmt"
	"time"

	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/internal/store"
	"github.com/pitonlock/piton/lab/internal/sys"
)

// envVar marks a process as a worker.
const envVar = "PITON_PROOF_WORKER"

// Config configures a worker. It travels through a pipe because the URLs may contain passwords.
type Config struct {
	Coordinator, Storage string // URLs
	Prefix               string // of table names
	Lock                 string
	TTL                  time.Duration
	Protection           Protection
	Workload             Workload
	Seed                 uint64
	Clock                sys.Clock

	Number      int // starting at 1
	Incarnation int // distinguishes processes that have the same Number
}

// Name returns the name of worker n in a history.
func Name(n int) string { return fmt.Sprintf("worker %d", n) }

// Owner returns the name under which worker n holds Piton locks.
func Owner(n int) string { return "piton prove, " + Name(n) }

// A Step is a command to a worker.
type Step string

// The steps of a critical section, in order.
const (
	Acquire Step = "acquire"
	Read    Step = "read"
	Check   Step = "check" // check locally that the lease is still valid
	Write   Step = "write" // write without checking again
	Release Step = "release"
)

// stepConnect is the implicit first step, which the Config triggers.
const stepConnect Step = "connect"

// Expected failures of a step.
var (
	ErrNotHeld  = errors.New("the lease had already expired")
	ErrRejected = store.ErrRejected
	ErrExited   = errors.New("the process exited")
)

// A message is a history event or, if Event is nil, the reply to a step.
type message struct {
	Event *history.Event `json:",omitempty"`
	Step  Step           `json:",omitempty"`
	Error string         `json:",omitempty"`
}

// err decodes the error of a reply, restoring the sentinel errors.
func (m message) err() error {
	switch m.Error {
	case "":
		return nil
	case ErrNotHeld.Error():
		return ErrNotHeld
	case ErrRejected.Error():
		return ErrRejected
	}
	return errors.New(m.Error)
}
