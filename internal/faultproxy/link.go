package faultproxy

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

const bufferSize = 32 << 10

// link pairs a client connection with its server connection.
type link struct {
	proxy *Proxy
	pipes [2]*pipe      // by Direction
	done  chan struct{} // closed by close

	mu     sync.Mutex
	closed bool
	conns  []*net.TCPConn
}

func newLink(p *Proxy, client *net.TCPConn) *link {
	l := &link{proxy: p, done: make(chan struct{}), conns: []*net.TCPConn{client}}
	for dir := range l.pipes {
		l.pipes[dir] = &pipe{link: l, dir: Direction(dir), wake: make(chan struct{}, 1)}
	}
	return l
}

// run forwards data until both directions have ended or the link is closed.
func (l *link) run() {
	defer l.close()
	var running sync.WaitGroup
	defer running.Wait()
	client := l.conns[0]
	running.Go(func() { l.pipes[ToServer].read(client) })
	server := l.dial()
	if server == nil {
		l.reset()
		return
	}
	running.Go(func() { l.pipes[ToServer].write(server) })
	running.Go(func() { l.pipes[ToClient].read(server) })
	l.pipes[ToClient].write(client)
}

// dial waits until the path to the server is open and connects. It returns nil if that fails
// or the link is closed.
func (l *link) dial() *net.TCPConn {
	for l.proxy.mode(ToServer).blocks() {
		select {
		case <-l.pipes[ToServer].wake:
		case <-l.done:
			return nil
		}
	}
	conn, err := (&net.Dialer{}).DialContext(l.proxy.ctx, "tcp", l.proxy.currentTarget())
	if err != nil {
		return nil
	}
	server := conn.(*net.TCPConn)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed { // reset while dialing
		abort(server)
		return nil
	}
	l.conns = append(l.conns, server)
	return server
}

// reset closes both connections with a TCP RST.
func (l *link) reset() {
	l.mu.Lock()
	for _, conn := range l.conns {
		_ = conn.SetLinger(0) // fails on a connection that has ended already
	}
	l.mu.Unlock()
	l.close()
}

// abort closes conn with a TCP RST.
func abort(conn *net.TCPConn) {
	_ = conn.SetLinger(0) // fails on a connection that has ended already
	_ = conn.Close()
}

func (l *link) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.closed = true
	close(l.done)
	for _, conn := range l.conns {
		_ = conn.Close()
	}
}

// pipe is one direction of a link. One goroutine fills the queue and another drains it as the
// mode allows.
type pipe struct {
	link *link
	dir  Direction
	wake chan struct{} // signals a change of the queue or the mode

	queue []segment // guarded by Proxy.mu
}

// segment is a chunk of data or the end of the stream.
type segment struct {
	data []byte
	due  time.Time // earliest delivery
	end  end
}

type end int

const (
	endNone end = iota
	endFIN
	endRST
)

// blocks reports whether m stops all delivery.
func (m Mode) blocks() bool { return m.kind == hole || m.kind == drop }

func (p *pipe) read(from *net.TCPConn) {
	buffer := make([]byte, bufferSize)
	for {
		n, err := from.Read(buffer)
		if n > 0 && !p.receive(buffer[:n]) {
			return
		}
		if errors.Is(err, io.EOF) {
			p.finish(endFIN)
			return
		}
		if err != nil {
			p.finish(endRST)
			return
		}
	}
}

// receive applies the current mode to data. It returns false if it reset the link.
func (p *pipe) receive(data []byte) bool {
	proxy := p.link.proxy
	proxy.callHook(p.dir, data)
	proxy.mu.Lock()
	defer proxy.mu.Unlock()
	switch mode := proxy.modes[p.dir]; mode.kind {
	case drop:
	case reset:
		p.link.reset()
		return false
	default:
		p.enqueue(segment{data: bytes.Clone(data), due: time.Now().Add(mode.delay)})
	}
	return true
}

// finish queues the end of the stream.
func (p *pipe) finish(end end) {
	p.link.proxy.mu.Lock()
	defer p.link.proxy.mu.Unlock()
	p.enqueue(segment{end: end})
}

// enqueue requires Proxy.mu.
func (p *pipe) enqueue(last segment) {
	p.queue = append(p.queue, last)
	p.wakeUp()
}

// dropQueued discards queued data but keeps the end of the stream. It requires Proxy.mu.
func (p *pipe) dropQueued() {
	for i := range p.queue {
		p.queue[i].data = nil
	}
}

func (p *pipe) wakeUp() {
	select {
	case p.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// write drains the queue into to. After a write error it discards the rest; the sender learns
// of the failure through the opposite pipe.
func (p *pipe) write(to *net.TCPConn) {
	gone := false
	for {
		next, ok := p.next()
		if !ok {
			return
		}
		switch next.end {
		case endNone:
			if !gone && len(next.data) > 0 {
				_, err := to.Write(next.data)
				gone = err != nil
			}
		case endFIN:
			_ = to.CloseWrite() // the peer may have closed already
			return
		case endRST:
			abort(to)
			return
		}
	}
}

// next waits for a deliverable segment. It returns false if the link is closed.
func (p *pipe) next() (segment, bool) {
	for {
		first, wait := p.dequeue()
		if first != nil {
			return *first, true
		}
		timer := time.NewTimer(wait)
		select {
		case <-p.wake:
		case <-timer.C:
		case <-p.link.done:
			timer.Stop()
			return segment{}, false
		}
		timer.Stop()
	}
}

// dequeue removes the first segment if it is due, and otherwise returns how long to wait.
func (p *pipe) dequeue() (first *segment, wait time.Duration) {
	const untilWoken = time.Hour
	p.link.proxy.mu.Lock()
	defer p.link.proxy.mu.Unlock()
	if len(p.queue) == 0 || p.link.proxy.modes[p.dir].blocks() {
		return nil, untilWoken
	}
	if wait = time.Until(p.queue[0].due); wait > 0 {
		return nil, wait
	}
	first = &p.queue[0]
	p.queue = p.queue[1:]
	return first, 0
}
