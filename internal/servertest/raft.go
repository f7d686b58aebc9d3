package servertest

import (
	"errors"
	"net/http"
	"sync"
	"time"
)

// raftMember is a member of an etcd or Consul cluster.
type raftMember interface {
	ownable
	start(free func() (int, error)) error
	// status returns the member's own ID and the ID of the leader it follows.
	status() (id, leader string, err error)
}

// statusClient gives up quickly because a member may be paused.
var statusClient = http.Client{Timeout: 300 * time.Millisecond, Transport: &http.Transport{DisableKeepAlives: true}}

// startMembers starts the members concurrently, since none is ready without a quorum.
func startMembers[M raftMember](tb TB, members []M) {
	tb.Helper()
	errs := make([]error, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() { errs[i] = m.start(freePort) })
	}
	wg.Wait()
	for i, m := range members {
		if errs[i] == nil {
			m.discardAfter(tb)
		}
	}
	check(tb, errors.Join(errs...))
}

func awaitLeader[M raftMember](tb TB, members []M) (leader M) {
	tb.Helper()
	Eventually(tb, startTimeout, func() bool {
		responsive, votes := map[string]M{}, map[string]int{}
		for _, m := range members {
			if id, vote, err := m.status(); err == nil {
				responsive[id] = m
				votes[vote]++
			}
		}
		for id, m := range responsive {
			if votes[id] > len(members)/2 {
				leader = m
				return true
			}
		}
		return false
	}, "a majority to agree on a leader")
	return leader
}
