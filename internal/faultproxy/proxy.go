// Package faultproxy is a loopback TCP proxy that injects network faults, separately for each
// direction. It needs no privileges.
//
//	proxy := faultproxy.Start(t, server.Addr())
//	client := dial(proxy.Addr())
//	proxy.Set(faultproxy.ToClient, faultproxy.Drop) // requests arrive, responses are lost
//
// [Proxy.OnData] sets a fault at an exact message:
//
//	proxy.OnData(func(dir faultproxy.Direction, data []byte) {
//		if dir == faultproxy.ToServer && bytes.Contains(data, []byte("COMMIT")) {
//			proxy.Set(faultproxy.ToClient, faultproxy.Reset)
//		}
//	})
//
// While ToServer is [Hole] or [Drop], new connections and closes reach the server only after
// the mode changes, so clients see a timeout rather than a refusal.
package faultproxy

import (
	"context"
	"fmt"
	"net"
	"sync"
)

// Proxy forwards connections to a target. It is safe for concurrent use.
type Proxy struct {
	listener net.Listener
	ctx      context.Context // cancels dials when the proxy closes
	cancel   context.CancelFunc
	unwatch  func() bool // detaches from the caller's context
	running  sync.WaitGroup

	mu     sync.Mutex // also guards the queues of all links
	target string
	closed bool
	modes  [2]Mode // by Direction
	links  map[*link]struct{}

	hookMu sync.Mutex // acquired before mu
	hook   func(Direction, []byte)
}

// New starts a proxy to the target, a host:port, in mode [Pass]. It runs until
// [Proxy.Close] or the end of the context.
func New(ctx context.Context, target string) (*Proxy, error) {
	if _, _, err := net.SplitHostPort(target); err != nil {
		return nil, fmt.Errorf("proxy target %q: %w; want host:port", target, err)
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("proxy to %s: %w", target, err)
	}
	p := &Proxy{target: target, listener: listener, links: map[*link]struct{}{}}
	p.ctx, p.cancel = context.WithCancel(ctx)
	p.running.Go(p.accept)
	p.unwatch = context.AfterFunc(ctx, p.shut)
	return p, nil
}

// TB is the part of testing.TB that Start needs.
type TB interface {
	Helper()
	Context() context.Context
	Cleanup(f func())
	Fatalf(format string, args ...any)
}

// Start starts a proxy to the target that is closed when the test ends.
func Start(tb TB, target string) *Proxy {
	tb.Helper()
	// The test's context would end before its other cleanups have used the proxy.
	p, err := New(context.WithoutCancel(tb.Context()), target)
	if err != nil {
		tb.Fatalf("%v", err)
	}
	tb.Cleanup(p.Close)
	return p
}

// Addr is the proxy's host:port.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Set sets the mode of one direction for current and future connections. Data that is already
// delayed keeps its schedule unless the new mode is [Hole] or [Drop].
func (p *Proxy) Set(dir Direction, mode Mode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.modes[dir] = mode
	for l := range p.links {
		if mode.kind == drop {
			l.pipes[dir].dropQueued()
		}
		l.pipes[dir].wakeUp()
	}
}

// Follow sends new connections to another host:port. Existing ones are unaffected.
func (p *Proxy) Follow(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

func (p *Proxy) currentTarget() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.target
}

// Cut drops everything in both directions.
func (p *Proxy) Cut() {
	p.Set(ToServer, Drop)
	p.Set(ToClient, Drop)
}

// Heal sets both directions to [Pass], which delivers buffered data.
func (p *Proxy) Heal() {
	p.Set(ToServer, Pass)
	p.Set(ToClient, Pass)
}

// ResetAll resets all current connections and discards their buffers. The modes are unchanged.
func (p *Proxy) ResetAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.reset()
	}
}

// OnData sets a hook that sees data before the mode applies, so it can inject a fault at a
// specific message. Calls are serialized. data is the result of one read, not necessarily one
// message, and is valid only during the call. f must not call OnData or Close; nil removes it.
func (p *Proxy) OnData(f func(dir Direction, data []byte)) {
	p.hookMu.Lock()
	defer p.hookMu.Unlock()
	p.hook = f
}

// Close resets all connections and waits for the proxy's goroutines to exit.
func (p *Proxy) Close() {
	p.unwatch()
	p.shut()
	p.running.Wait()
}

// shut closes all sockets, which ends all goroutines.
func (p *Proxy) shut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	p.closed = true
	p.cancel()
	_ = p.listener.Close()
	for l := range p.links {
		l.reset()
	}
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return // closed
		}
		l := newLink(p, client.(*net.TCPConn))
		if !p.add(l) {
			l.reset()
			return
		}
	}
}

// add registers and starts a connection, unless the proxy is closed.
func (p *Proxy) add(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.links[l] = struct{}{}
	p.running.Go(func() {
		l.run()
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.links, l)
	})
	return true
}

func (p *Proxy) mode(dir Direction) Mode {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.modes[dir]
}

func (p *Proxy) callHook(dir Direction, data []byte) {
	p.hookMu.Lock()
	defer p.hookMu.Unlock()
	if p.hook != nil {
		p.hook(dir, data)
	}
}
