package raftkv

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClaimTimer(t *testing.T) {
	a, b := &Waiter[int]{Revision: 1}, &Waiter[int]{Revision: 2}
	synctest.Test(t, func(t *testing.T) {
		var timer ClaimTimer[int]
		for _, step := range []struct {
			name  string
			state State[int]
			want  time.Duration
		}{
			{"lock freed", State[int]{First: a}, 0},
			{"still unclaimed", State[int]{First: a}, time.Second},
			{"new first waiter", State[int]{First: b}, 0},
			{"lock taken", State[int]{First: b, Held: &Record[int]{}}, 0},
			{"lock freed again", State[int]{First: b}, 0},
			{"empty queue", State[int]{}, 0},
		} {
			if got := timer.Observe(step.state); got != step.want {
				t.Errorf("%s: unclaimed for %v, want %v", step.name, got, step.want)
			}
			time.Sleep(time.Second)
		}
	})
}
