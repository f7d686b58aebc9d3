package pitontest

import (
	"runtime"
	"testing"
)

func TestLibraryFramesAreSkipped(t *testing.T) {
	for file, want := range map[string]bool{
		"/home/me/shop/orders/store.go":                      true,
		"/home/me/go/pkg/mod/example.org/orm@v1.2.3/exec.go": false,
		"/home/me/shop/vendor/example.org/orm/exec.go":       false,
	} {
		if got := isUserFrame(runtime.Frame{Function: "example.org/orm.Exec", File: file}); got != want {
			t.Errorf("%s: %v; want %v", file, got, want)
		}
	}
}
