//go:build unix

package group

import (
	"os"
	"os/signal"

	"golang.org/x/sys/unix"
)

// Notify is like signal.Notify but skips signals that are being ignored, as under nohup, so that
// the command still inherits them as ignored.
func Notify(c chan<- os.Signal, sigs ...os.Signal) {
	for _, sig := range sigs {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

// DiscardSignals makes sigs harmless to this process. Unlike with signal.Ignore, the command does
// not inherit that.
func DiscardSignals(sigs ...os.Signal) { Notify(make(chan os.Signal, 1), sigs...) }

// DetachStreams redirects the given file descriptors to /dev/null. That leaves the command with
// the only copy, so the other end of a pipe notices when the command closes it.
func DetachStreams(fds ...int) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer null.Close()
	for _, fd := range fds {
		_ = unix.Dup2(int(null.Fd()), fd)
	}
}
