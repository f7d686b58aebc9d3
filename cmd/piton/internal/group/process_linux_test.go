//go:build linux && !piton_portable

package group

import "testing"

func TestParseStatWithOddNames(t *testing.T) {
	p, ok := parseStat(12, []byte("12 (a) R 1 (b) S 7 9 9 0"))
	if !ok || p != (process{12, 7, 9}) {
		t.Fatalf("got %+v %v", p, ok)
	}
	if _, ok := parseStat(12, []byte("12 (x) Z 7 9 9 0")); ok {
		t.Fatal("a zombie counts as alive")
	}
}
