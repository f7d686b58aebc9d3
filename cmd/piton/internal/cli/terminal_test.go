//go:build linux

package cli

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// terminal is a pseudo terminal with a shell as its session leader.
type terminal struct {
	t      *testing.T
	master *os.File
	seen   buffer
	shell  *exec.Cmd
}

// openTerminal runs script in a shell on a new terminal; $PITON is the program.
func openTerminal(t *testing.T, script string) *terminal {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	slave, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer slave.Close()
	tt := &terminal{t: t, master: master}
	tt.shell = pitonCommand([]string{tempState(t)})
	tt.shell.Env = append(tt.shell.Env, "PITON="+tt.shell.Path)
	tt.shell.Path, tt.shell.Args = "/bin/sh", []string{"sh", "-c", script}
	tt.shell.Stdin, tt.shell.Stdout, tt.shell.Stderr = slave, slave, slave
	tt.shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 0}
	if err := tt.shell.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		page := make([]byte, 4096)
		for {
			n, err := master.Read(page)
			if err != nil {
				return
			}
			_, _ = tt.seen.Write(page[:n])
		}
	}()
	t.Cleanup(func() {
		_ = tt.shell.Process.Kill()
		_ = tt.shell.Wait()
		_ = master.Close()
	})
	return tt
}

func (tt *terminal) waitOutput(text string) {
	tt.t.Helper()
	eventually(tt.t, waitTimeout, func() error {
		if !strings.Contains(tt.seen.String(), text) {
			return fmt.Errorf("terminal shows %q, not %q", tt.seen.String(), text)
		}
		return nil
	})
}

func (tt *terminal) send(keys string) {
	tt.t.Helper()
	if _, err := tt.master.WriteString(keys); err != nil {
		tt.t.Fatal(err)
	}
}

func TestTerminalBelongsToTheCommand(t *testing.T) {
	t.Parallel()
	tt := openTerminal(t, `
trap : INT
"$PITON" run l -- sh -c 'trap "echo interrupted; exit 3" INT; echo one; read x; echo "<$x>"; while :; do sleep 0.1; done'
echo "code=$?"
read y
echo "back=$y"`)
	tt.waitOutput("one")
	tt.send("hello\n") // only the foreground group may read
	tt.waitOutput("<hello>")
	tt.send("\x03") // Ctrl-C reaches the command, not piton
	tt.waitOutput("interrupted")
	tt.waitOutput("code=3")
	tt.send("again\n") // the shell has its terminal back
	tt.waitOutput("back=again")
}

func TestCommandCannotBeSuspended(t *testing.T) {
	t.Parallel()
	tt := openTerminal(t, `"$PITON" run l -- sh -c 'echo one; read x; echo "<$x>"'; echo "code=$?"`)
	tt.waitOutput("one")
	tt.send("\x1a") // Ctrl-Z
	tt.send("hello\n")
	tt.waitOutput("<hello>")
	tt.waitOutput("code=0")
}

func TestTerminalIsPassedOnDemand(t *testing.T) {
	t.Parallel()
	// The other end of the pipe might be a pager, so the command gets the terminal only on a read.
	tt := openTerminal(t, `"$PITON" run l -- sh -c 'echo one; read x; echo "<$x>"' | cat; read y; echo "back=$y"`)
	tt.waitOutput("one")
	tt.send("hello\n")
	tt.waitOutput("<hello>")
	tt.send("again\n")
	tt.waitOutput("back=again")
}
