//go:build unix

package group

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The watcher's file descriptors for its two pipes. Each carries one JSON object per line.
const (
	requestsFD = 3
	reportsFD  = 4
)

// A request is a message from the caller to the watcher. The first has Start and Deadline set.
type request struct {
	Start     *commandSpec   `json:",omitempty"`
	Deadline  time.Duration  `json:",omitempty"` // an uptime
	Signal    syscall.Signal `json:",omitempty"`
	Terminate bool           `json:",omitempty"`
	Resume    bool           `json:",omitempty"`
}

// commandSpec is the wire form of a Command. Path and Args are bytes because JSON strings cannot
// carry invalid UTF-8, which file names may contain.
type commandSpec struct {
	Path          []byte
	Args          [][]byte
	Foreground    bool // give the terminal to the command
	Grace, Margin time.Duration
}

// A report is a message from the watcher to the caller. One without Started is the last.
type report struct {
	Started int           `json:",omitempty"` // pid and process group of the command
	Errno   syscall.Errno `json:",omitempty"` // why the command could not be executed
	Status  syscall.WaitStatus
	Overdue bool
}

// uptime reads a system-wide monotonic clock. Deadlines are sent in this form because the
// monotonic reading of a time.Time has no meaning in another process.
func uptime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(uptimeClock, &ts); err != nil {
		panic(err) // every supported kernel has this clock
	}
	return time.Duration(ts.Nano())
}

// toUptime converts t. It reads uptime first, so that a pause between the two clock readings
// makes the result early rather than late.
func toUptime(t time.Time) time.Duration {
	now := uptime()
	return now + time.Until(t)
}
