package pitontest

import (
	"fmt"
	"slices"
	"strings"
)

// check fails the test if the frozen holder h did damage. got is the final database state.
func (x *explorer) check(h *holder, got string) {
	x.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.acquired { // without a lock, every write after the freeze is unprotected
		h.staleWrites, h.newLeaseWrites = h.newLeaseWrites, nil
	}
	h.dropUnconfirmedWrites(got != h.stateBefore)

	// afterOne and afterTwo are the states after one and two uninterrupted runs of the section.
	diff := fmt.Sprintf("The storage has\n%sand should have\n%s",
		differingLines(got, x.afterTwo, x.afterOne), differingLines(x.afterTwo, got, x.afterOne))
	earlierReads := slices.DeleteFunc(slices.Clone(h.calls[:h.freezeAt-1]), func(c call) bool {
		return !c.isRead()
	})
	retried := len(h.newLeaseWrites) > 0
	switch {
	case len(h.staleWrites) > 0:
		x.reportOnce(h, h.staleWrites[:1], "stale write",
			"After it resumed, the storage accepted\n"+formatCalls(h.staleWrites)+
				fencingAdvice(h.staleWrites[0]))
	case got == x.afterTwo:
		// Same result as running the section twice in sequence.
	case retried && len(earlierReads) > 0:
		x.reportOnce(h, earlierReads, "stale read",
			"After it resumed, it wrote under a new lease\n"+formatCalls(h.newLeaseWrites)+
				"Make these reads after Acquire returns, and again under each new lease:\n"+
				formatCalls(earlierReads)+diff)
	case retried:
		x.reportOnce(h, h.newLeaseWrites[:1], "ignored rejection",
			"One step was rejected, but the rest ran under a new lease:\n"+formatCalls(h.newLeaseWrites)+
				"Return or start over when a step is rejected. "+diff)
	case h.committedEarly && got != x.afterOne:
		x.reportOnce(h, h.earlyWrites, "partial update",
			"Its remaining writes were rejected, but it had already committed\n"+formatCalls(h.earlyWrites)+
				"Use one transaction, or let the next holder finish the work. "+diff+
				"or, without the first holder,\n"+differingLines(x.afterOne, got, x.afterTwo))
	}
}

// reportOnce fails the test, unless another freeze point has already exposed the same calls.
func (x *explorer) reportOnce(h *holder, culprits []call, title, details string) {
	x.t.Helper()
	var key string
	for _, c := range culprits {
		key += c.key() + "\n"
	}
	if slices.Contains(x.reported, key) {
		return
	}
	x.reported = append(x.reported, key)
	x.t.Errorf("pitontest: %s\nThe holder was frozen before\n\t%v\n"+
		"while its lease expired and another holder ran the same section.\n%s",
		title, h.calls[h.freezeAt-1], details)
}

func fencingAdvice(c call) string {
	if strings.Contains(c.text, " http://") || strings.Contains(c.text, " https://") {
		return "Use httpguard.Transport in the client and httpguard.Handler in the service."
	}
	return "Write inside Guard.Tx, with the lease's fence."
}

// differingLines returns the lines of state that are missing from at least one of the others.
func differingLines(state string, others ...string) string {
	var b strings.Builder
	for line := range strings.Lines(state) {
		lacksLine := func(other string) bool { return !strings.Contains("\n"+other, "\n"+line) }
		if slices.ContainsFunc(others, lacksLine) {
			b.WriteString(line)
		}
	}
	return b.String()
}

func formatCalls(calls []call) string {
	var b strings.Builder
	for _, c := range calls {
		fmt.Fprintf(&b, "\t%v\n", c)
	}
	return b.String()
}
