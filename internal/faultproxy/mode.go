package faultproxy

import (
	"fmt"
	"strings"
	"time"
)

// Direction is one of the two streams of a connection.
type Direction int

// The two directions.
const (
	ToServer Direction = iota // requests
	ToClient                  // responses
)

// String is "to server" or "to client".
func (d Direction) String() string {
	switch d {
	case ToServer:
		return "to server"
	case ToClient:
		return "to client"
	default:
		return fmt.Sprintf("Direction(%d)", int(d))
	}
}

// Mode determines what happens to the data in one direction. The zero Mode is [Pass].
type Mode struct {
	kind  kind
	delay time.Duration
}

type kind int

const (
	pass kind = iota
	delay
	hole
	drop
	reset
)

var (
	// Pass forwards data unchanged.
	Pass = Mode{}
	// Hole buffers data until the mode changes, even if the sender closes the connection.
	Hole = Mode{kind: hole}
	// Drop discards data, including what is buffered. The connection stays open.
	Drop = Mode{kind: drop}
	// Reset discards the next data and resets its connection at both ends.
	Reset = Mode{kind: reset}
)

// Delay adds d of latency, preserving order and bandwidth. If d <= 0 it returns [Pass].
func Delay(d time.Duration) Mode {
	if d <= 0 {
		return Pass
	}
	return Mode{delay, d}
}

// String returns "pass", "hole", "drop", "reset" or, for example, "delay 20ms".
func (m Mode) String() string {
	switch m.kind {
	case pass:
		return "pass"
	case delay:
		return "delay " + m.delay.String()
	case hole:
		return "hole"
	case drop:
		return "drop"
	default:
		return "reset"
	}
}

// ParseMode is the inverse of [Mode.String].
func ParseMode(text string) (Mode, error) {
	for _, mode := range []Mode{Pass, Hole, Drop, Reset} {
		if text == mode.String() {
			return mode, nil
		}
	}
	if after, ok := strings.CutPrefix(text, "delay "); ok {
		if d, err := time.ParseDuration(after); err == nil && d > 0 {
			return Delay(d), nil
		}
	}
	return Mode{}, fmt.Errorf("fault %q is unknown; want pass, hole, drop, reset or delay with a duration, such as delay 20ms", text)
}
