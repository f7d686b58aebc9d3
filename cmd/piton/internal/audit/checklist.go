package audit

import (
	"strings"
)

// inputs is a set of things that an audit can examine.
type inputs int

const (
	inCode inputs = 1 << iota
	inCoordinator
	inStorage
)

// Checklist lists the items of a report in order, without results.
var Checklist = []Chapter{
	{"A", "Fencing", []Item{
		{ID: "A1", inputs: inCode | inStorage, Title: "Writes under a lock carry a token or version that the storage compares"},
		{ID: "A2", inputs: inCode, Title: "No write relies on an earlier check that the lock is held"},
	}},
	{"B", "Atomic ownership", []Item{
		{ID: "B1", inputs: inCode, Title: "A lock and its TTL are set atomically"},
		{ID: "B2", inputs: inCode, Title: "A release compares the holder and deletes the lock atomically"},
		{ID: "B3", inputs: inCode, Title: "A renewal compares the holder and extends the lock atomically"},
		{ID: "B4", inputs: inCode, Title: "Every acquisition uses a unique value"},
	}},
	{"C", "Clocks", []Item{
		{ID: "C1", inputs: inCode, Title: "No decision compares the clocks of two machines"},
		{ID: "C2", inputs: inCode, Title: "Deadlines are monotonic and count from before the request"},
	}},
	{"D", "Heartbeat and shutdown", []Item{
		{ID: "D1", inputs: inCode, Title: "A lock is renewed several times per TTL"},
		{ID: "D2", inputs: inCode, Title: "The work stops when renewals fail"},
		{ID: "D3", inputs: inCode, Title: "Shutdown stops the heartbeat, waits for the work, and releases"},
		{ID: "D4", inputs: inCode, Title: "A release does not use a canceled context"},
		{ID: "D5", inputs: inCode, Title: "The result of an acquisition is checked"},
	}},
	{"E", "Server configuration", []Item{
		{ID: "E1", inputs: inCode | inCoordinator, Title: "No lock is evicted"},
		{ID: "E2", inputs: inCode | inCoordinator, Title: "Locks and tokens survive a restart"},
		{ID: "E3", inputs: inCoordinator, Title: "Locks survive a failover"},
		{ID: "E4", inputs: inCoordinator | inStorage, Title: "Sessions and transactions expire neither early nor late"},
		{ID: "E5", inputs: inCode | inCoordinator | inStorage, Title: "Session locks do not go through a pooler"},
		{ID: "E6", inputs: inStorage, Title: "Transaction isolation prevents stale reads"},
		{ID: "E7", inputs: inCode | inStorage, Title: "Column types fit every token, holder and timestamp"},
		{ID: "E8", inputs: inStorage, Title: "Writers cannot bypass the check"},
	}},
}

// missingInputs explains why no check ran for i.
func (i Item) missingInputs(s Scope) string {
	var missing []string
	if i.inputs&inCode != 0 && s.Patterns == nil {
		missing = append(missing, "the code")
	}
	if i.inputs&inCoordinator != 0 && s.Coordinator == "" {
		missing = append(missing, "--coordinator URL")
	}
	if i.inputs&inStorage != 0 && s.Storage == "" {
		missing = append(missing, "--storage URL")
	}
	if missing == nil {
		return "no check applies; review it manually"
	}
	return "needs " + strings.Join(missing, " or ")
}
