//go:build unix

package machine

import "testing"

func TestSystemClock(t *testing.T) {
	m, err := SystemClock()
	if err != nil || m.BootID == "" || m.Now() <= 0 {
		t.Fatalf("%+v, %v", m, err)
	}
	first := m.Now()
	if next := m.Now(); next < first {
		t.Errorf("%d after %d", next, first)
	}
}
