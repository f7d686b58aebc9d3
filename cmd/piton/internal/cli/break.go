package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
)

type breakCmd struct {
	connection
	Lock  string `arg:"" help:"Name of the lock."`
	Token *int64 `env:"PITON_BREAK_TOKEN" placeholder:"N" help:"Token of the lease to break, as piton show prints it; needed. A lease with another token is left alone."`
	Log   string `env:"PITON_BREAK_LOG" placeholder:"FILE" help:"Append to this file who tried to break what, and what came of it. When that cannot be written nothing is broken."`
	JSON  bool   `env:"PITON_JSON" help:"Print a JSON object."`
}

func (breakCmd) Help() string {
	return `Examples:

    piton show deploy
    piton break deploy --token 1764582000123

The holder learns it at its next renewal, at most a third of its TTL later; until then its work goes
on, and only guarded storage refuses what it writes once the next holder has come.

The log has one JSON object a line, with time, user, coordinator, lock, token, outcome, and as present
who had the lock. The outcome is first "asked", and then "broken", "held" (by another token), "free" or
"unknown"; it is "no-token" alone when none was given.

Exit codes: 0 the lease is broken, or the lock was free already; 75 the lock is held under another
token and nothing was changed; 69 the coordinator does not answer; 64 usage, or the log cannot be written.`
}

// breakJSON is the answer of piton break --json.
type breakJSON struct {
	Lock    string      `json:"lock"`
	Token   piton.Token `json:"token"`
	Outcome string      `json:"outcome"` // broken, free or held
	Present *heldJSON   `json:"present,omitempty"`
}

func (c *breakCmd) Run(ctx context.Context) error {
	if err := checkLock(c.Lock); err != nil {
		return err
	}
	if c.Token != nil && (*c.Token < 1 || piton.Token(*c.Token) > piton.MaxToken) {
		return &exitError{exitUsage, fmt.Sprintf("--token %d is not a token; write the number that piton show %s prints", *c.Token, plain(c.Lock))}
	}
	log, err := openBreakLog(c.Log)
	if err != nil {
		return err
	}
	defer log.close()
	b, err := c.openExisting(ctx)
	if err != nil {
		return err
	}
	defer b.Close()
	coordinator, ok := b.Coordinator.(interface {
		piton.Inspector
		piton.Breaker
	})
	if !ok || b.Local {
		return &exitError{exitUsage, fmt.Sprintf("coordinator %s cannot break the locks of other processes", b.Redacted)}
	}
	ctx, cancel := context.WithTimeout(ctx, backend.ReachTimeout)
	defer cancel()
	present, held, err := coordinator.Get(ctx, c.Lock)
	if err != nil {
		return answerError(b, c.Coordinator, err)
	}
	entry := breakEntry{Coordinator: b.Redacted, breakJSON: breakJSON{Lock: c.Lock, Outcome: "no-token"}}
	if held {
		entry.show(present)
	}
	if c.Token == nil {
		if err := log.write(entry); err != nil {
			return noBreakLog(err)
		}
		return withoutToken(c.Lock, inWords(b, present), held)
	}
	entry.Token, entry.Outcome = piton.Token(*c.Token), "asked"
	if err := log.write(entry); err != nil { // before anything is done, so that nothing is done without a trace
		return noBreakLog(err)
	}
	broken, err := coordinator.Break(ctx, c.Lock, entry.Token)
	var other *piton.HeldError
	switch {
	case errors.As(err, &other):
		if other.Token != present.Token { // it has come since
			present = piton.Held{Lock: c.Lock, Token: other.Token, Owner: other.Owner, Remaining: other.Remaining}
		}
		entry.Outcome = "held"
		entry.show(present)
	case err != nil:
		entry.Outcome = "unknown"
	case broken:
		entry.Outcome = "broken"
	default:
		entry.Outcome, entry.Present = "free", nil
	}
	if problem := log.write(entry); problem != nil {
		say("lock %q: the log has that token %d was to be broken, and not what came of it: %v", c.Lock, entry.Token, problem)
	}
	if entry.Outcome == "unknown" {
		return answerError(b, c.Coordinator, err)
	}
	return c.answer(entry.breakJSON, inWords(b, present))
}

// inWords is a holder for a sentence, which says nothing of an end that may come a TTL later.
func inWords(b backend.Backend, h piton.Held) piton.Held {
	if b.Traits.Twice {
		h.Remaining = 0
	}
	return h
}

// withoutToken refuses, and says what there is to break.
func withoutToken(lock string, present piton.Held, held bool) error {
	now := "is free"
	if held {
		now = "is held " + holder(present.Owner, present.Token, present.Remaining) + lastHeard(present)
	}
	return &exitError{exitUsage, fmt.Sprintf("--token N is missing: the token of the lease to break; lock %q %s; nothing was broken", lock, now)}
}

// answer prints what came of it.
func (c *breakCmd) answer(a breakJSON, present piton.Held) error {
	switch {
	case c.JSON:
		if a.Outcome == "broken" {
			a.Present = nil // no longer
		}
		if err := printJSON(a); err != nil || a.Outcome != "held" {
			return err
		}
		return &exitError{exitHeld, ""}
	case a.Outcome == "held":
		return &exitError{exitHeld, fmt.Sprintf("lock %q is held %s%s, not with token %d; nothing was broken", c.Lock, holder(present.Owner, present.Token, present.Remaining), lastHeard(present), a.Token)}
	case a.Outcome == "broken":
		fmt.Printf("lock %q: the lease with token %d is broken; the lock is free\n", c.Lock, a.Token)
	default:
		fmt.Printf("lock %q is free already; nothing was broken\n", c.Lock)
	}
	return nil
}

// breakEntry is one line of the log: the answer, and who asked.
type breakEntry struct {
	Time        time.Time `json:"time"`
	User        string    `json:"user"` // of the operating system
	SudoUser    string    `json:"sudo_user,omitempty"`
	Coordinator string    `json:"coordinator"`
	breakJSON
}

func (e *breakEntry) show(h piton.Held) {
	present := asJSON(h)
	e.Present = &present
}

// breakLog is the file of --log; nil without one.
type breakLog struct{ file *os.File }

func openBreakLog(path string) (*breakLog, error) {
	if path == "" {
		return nil, nil
	}
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
	if err != nil {
		return nil, noBreakLog(err)
	}
	return &breakLog{file}, nil
}

// noBreakLog is why nothing was broken.
func noBreakLog(err error) error {
	return &exitError{exitUsage, fmt.Sprintf("nothing was broken, because the log cannot be written: %v; correct --log, or make room", err)}
}

func (l *breakLog) close() {
	if l != nil {
		_ = l.file.Close() // each line was synced
	}
}

// write appends e, with time and user, in one piece.
func (l *breakLog) write(e breakEntry) error {
	if l == nil {
		return nil
	}
	e.Time, e.User, e.SudoUser = time.Now().UTC(), "uid "+strconv.Itoa(os.Getuid()), os.Getenv("SUDO_USER")
	// Not user.Current, which believes $USER when nobody has that id.
	if u, err := user.LookupId(strconv.Itoa(os.Getuid())); err == nil {
		e.User = u.Username
	}
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	if _, err = l.file.Write(append(line, '\n')); err == nil {
		err = l.file.Sync()
	}
	if errors.Is(err, syscall.EINVAL) { // a pipe cannot be synced
		return nil
	}
	return err
}
