//go:build linux

package lab

import (
	"time"

	"github.com/pitonlock/piton/lab/internal/history"
)

// orders is the first line that a worker reads: everything that it needs. It
// goes through the pipe, not through arguments or environment, because the URLs
// may hold passwords.
type orders struct {
	Coordinator string
	Storage     string
	Prefix      string // of the laboratory's tables
	Protection  Protection
	Lock        string
	Worker      int
	Life        int // tells the processes of one worker apart
	TTL         time.Duration

	Workload Workload
	Amount   int           // what it adds, where the workload does
	Seed     uint64        // of what is random in the workload
	Clock    history.Clock // of what it records
}

// The steps of a worker, one per line; each is answered by one [event].
const (
	stepAcquire = "acquire"
	stepRead    = "read"
	stepCheck   = "check"
	stepWrite   = "write"
	stepRelease = "release"
)

// event is what a worker reports, one per line.
type event struct {
	Step    string // the step that it answers, or one of the reports below
	Held    bool   `json:",omitempty"` // the answer to check
	Refused string `json:",omitempty"` // why the storage did not accept the write
	Error   string `json:",omitempty"` // the step could not be done

	Saw *history.Event `json:",omitempty"` // with reportSaw
}

// The reports that answer no step.
const (
	reportReady = "ready" // connected, waiting for the first step
	reportSaw   = "saw"   // something for the history
)
