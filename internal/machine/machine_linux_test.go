//go:build linux && !piton_portable

package machine

import "testing"

func TestTimeNamespaceOffset(t *testing.T) {
	for _, test := range []struct {
		file string
		want int64
		fail bool
	}{
		{"monotonic           0         0\nboottime            0         0\n", 0, false},
		{"monotonic 5 0\nboottime -7 250000000\n", -6_750_000_000, false},
		{"1 0 0\n7 86400 1\n", 86_400_000_000_001, false},
		{"", 0, true},
		{"boottime x 0\n", 0, true},
	} {
		got, err := parseOffset([]byte(test.file))
		if got != test.want || (err != nil) != test.fail {
			t.Errorf("%q: %d, %v", test.file, got, err)
		}
	}
}
