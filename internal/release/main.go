// Release tags Piton's modules and rehearses their installation. Run it in the repository root:
//
//	go run ./internal/release check        install HEAD from a temporary module proxy
//	go run ./internal/release tag v0.1.0   create the release commit and its tags, locally
//
// See docs/releasing.md for the whole procedure.
package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("release: ")
	switch args := os.Args[1:]; {
	case len(args) == 1 && args[0] == "check":
		if err := inClone(check); err != nil {
			log.Fatal(err)
		}
	case len(args) == 2 && args[0] == "tag":
		if err := inClone(func(clone string) error { return tagAndFetch(clone, args[1]) }); err != nil {
			log.Fatal(err)
		}
	default:
		log.Fatal("usage: release check | release tag vX.Y.Z")
	}
}

// inClone calls fn with a temporary clone of HEAD, so that a failure leaves the checkout untouched.
func inClone(fn func(clone string) error) error {
	clone, err := os.MkdirTemp("", "piton-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(clone)
	if _, err := run(".", "git", "clone", "--quiet", ".", clone); err != nil {
		return err
	}
	return fn(clone)
}

// run runs a program in dir and returns its standard output.
func run(dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
