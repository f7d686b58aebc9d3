//go:build unix

package group

import (
	"bytes"
	"encoding/json"
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// An inbox reads requests from a pipe without blocking. Unlike a reader goroutine, it lets the
// watcher be sure that it has seen every deadline extension sent so far.
type inbox struct {
	fd      int
	buf     [16 << 10]byte
	partial []byte        // an incomplete line
	ready   chan struct{} // receives when there may be data
}

func newInbox(fd int) *inbox {
	b := &inbox{fd: fd, ready: make(chan struct{})}
	_ = unix.SetNonblock(fd, true)
	ready := b.ready
	go func() {
		for {
			// An interrupted poll causes a harmless spurious wakeup.
			_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, -1)
			ready <- struct{}{}
		}
	}()
	return b
}

// read returns the pending requests and reports whether the pipe is still open.
func (b *inbox) read() (requests []request, open bool) {
	for {
		n, err := unix.Read(b.fd, b.buf[:])
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EAGAIN):
			return requests, true
		case err != nil || n == 0:
			return requests, false
		}
		b.partial = append(b.partial, b.buf[:n]...)
		for {
			line, rest, complete := bytes.Cut(b.partial, []byte("\n"))
			if !complete {
				break
			}
			var r request
			if json.Unmarshal(line, &r) != nil {
				return requests, false
			}
			requests, b.partial = append(requests, r), rest
		}
	}
}
