//go:build linux && !piton_portable

package process

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// A Go program has many threads; the test binary is one.
func TestPauseStopsAllThreads(t *testing.T) {
	if os.Getenv("PITON_PROCESS_HELPER") != "" {
		for range 8 {
			go func() {
				for n := 0; n >= 0; n++ { // busy
				}
			}()
		}
		fmt.Println("ready")
		select {}
	}
	command := exec.Command(os.Args[0], "-test.run=^TestPauseStopsAllThreads$")
	command.Env = append(os.Environ(), "PITON_PROCESS_HELPER=1", "GOMAXPROCS=8")
	output, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait() // it was killed
	})
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		must(t, Pause(command.Process.Pid))
		if seen := states(command.Process.Pid); len(seen) < 3 {
			t.Fatalf("only %d threads", len(seen))
		}
		expectStates(t, command.Process.Pid, true)
		must(t, Resume(command.Process.Pid))
	}
}
