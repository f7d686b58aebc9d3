//go:build linux

// Package site is where a trial takes place: a coordinator and a storage, each the user's
// own or started for the trial, a way to them for every worker, and what breaks them.
package site

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/fault"
)

// Config says where.
type Config struct {
	// Coordinator and Storage are URLs, empty for a file of the site's own or, of servers
	// that shall be started, one of [Coordinators] and [Storages].
	Coordinator, Storage string
	Servers              bool // whether they shall be started
	Workers              int
	Plan                 fault.Plan // what will happen here
	Repeated             bool       // and again
}

// Site is one place. Its methods are for one caller at a time, except for the URLs.
type Site struct {
	coordinator, storage *place
	bench                *bench
	closing              chan struct{}
	failover             chan struct{} // closed when the replica that is cut off shall take over
	failed               chan error    // has the outcome
}

// place is the coordinator or the storage.
type place struct {
	raw  string // URL
	own  *servers
	file bool // of the site's own

	// Every worker has a way of its own to each server, and so has the laboratory, as number 0,
	// to those that may be replaced. Where no connection will be broken, and the server is the
	// user's, there are none.
	ways      [][]*faultproxy.Proxy
	elsewhere func([]string) string
	passed    []atomic.Int64 // bytes that came to each worker's ways
}

// OwnServers is called once by a program before its first [Open]. What it returns is called
// after the last [Site.Close], and removes what servers have in common.
func OwnServers() (end func() error) { return servertest.OutsideOfTests("prove") }

// Open starts what has to be started. Its errors are one line each; a *[backend.URLError] is
// a mistake of whoever wrote the configuration.
func Open(ctx context.Context, c Config) (s *Site, err error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	s = &Site{bench: &bench{}, closing: make(chan struct{})}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
			s = nil
		}
	}()
	s.coordinator, err = s.place(ctx, fault.Coordinator, c.Coordinator, c)
	if err == nil {
		s.storage, err = s.place(ctx, fault.Storage, c.Storage, c)
	}
	return s, err
}

func (s *Site) place(ctx context.Context, party fault.Party, where string, c Config) (*place, error) {
	p := &place{raw: where}
	if where == "" || where == sqlite {
		p.file = true
		err := s.bench.do(func(tb servertest.TB) { p.raw = "sqlite://" + filepath.Join(tb.TempDir(), string(party)+".db") })
		return p, err
	}
	if c.Servers {
		var err error
		if p.own, err = s.start(where, party, c.Plan); err != nil {
			return nil, err
		}
		p.raw = p.own.url()
	} else if !slices.ContainsFunc(slices.Concat(c.Plan...), func(f fault.Fault) bool { return f.OnLink() && f.Target == party }) {
		return p, nil // certificates and files of passwords are for the address that the user gave
	}
	addresses, elsewhere, ok := connect.Endpoints(p.raw)
	if !ok {
		return p, nil
	}
	p.elsewhere, p.passed = elsewhere, make([]atomic.Int64, c.Workers+1)
	for worker := range c.Workers + 1 {
		var way []*faultproxy.Proxy
		for _, address := range addresses {
			proxy, err := faultproxy.New(context.WithoutCancel(ctx), address)
			if err != nil {
				return nil, err
			}
			s.bench.Cleanup(proxy.Close)
			proxy.OnData(func(_ faultproxy.Direction, data []byte) { p.passed[worker].Add(int64(len(data))) })
			way = append(way, proxy)
		}
		p.ways = append(p.ways, way)
	}
	return p, nil
}

// url is where a worker finds p.
func (p *place) url(worker int) string {
	if p.ways == nil || worker == 0 && p.own == nil { // the laboratory's errors name the user's address
		return p.raw
	}
	var addresses []string
	for _, proxy := range p.ways[worker] {
		addresses = append(addresses, proxy.Addr())
	}
	return p.elsewhere(addresses)
}

// Coordinator is the URL by which a worker reaches the coordinator; worker 0 is the
// laboratory, which no fault hits.
func (s *Site) Coordinator(worker int) string { return s.coordinator.url(worker) }

// Storage is the same for the storage.
func (s *Site) Storage(worker int) string { return s.storage.url(worker) }

// Throwaway reports whether nobody will miss what is left there.
func (s *Site) Throwaway(p fault.Party) bool { return s.of(p).own != nil || s.of(p).file }

func (s *Site) of(p fault.Party) *place {
	if p == fault.Storage {
		return s.storage
	}
	return s.coordinator
}

// Close ends everything that was started here, and removes its data.
func (s *Site) Close() error {
	select {
	case <-s.closing:
	default:
		close(s.closing)
	}
	if s.failed != nil {
		<-s.failed
		s.failed = nil
	}
	return s.bench.close()
}

// systemOf is the system that a URL, or the name of a system, is of.
func systemOf(where string) string {
	scheme, _, _ := strings.Cut(strings.ToLower(where), ":")
	base, _, _ := strings.Cut(scheme, "+")
	switch base {
	case "postgresql":
		return postgres
	case "mariadb":
		return mysql
	case "rediss", "redlocks", "etcds", "consuls":
		return strings.TrimSuffix(base, "s")
	}
	return base
}

// Check is nil when everything of c can be had, and otherwise a *[backend.URLError]. It starts
// nothing and connects to nobody.
func (c Config) Check() error {
	for _, party := range []fault.Party{fault.Coordinator, fault.Storage} {
		known := map[fault.Party][]string{fault.Coordinator: Coordinators, fault.Storage: Storages}[party]
		if where := c.of(party); c.Servers && !slices.Contains(known, where) {
			return &backend.URLError{Problem: fmt.Sprintf("--%s %s: with --servers, write what shall be started: %s", party, backend.Redact(where), strings.Join(known, ", "))}
		}
	}
	for _, f := range slices.Concat(c.Plan...) {
		if err := c.May(f); err != nil {
			return err
		}
	}
	return c.checkReplica()
}

// checkReplica refuses what a replica cannot take over: the clock that was set is the other
// server's, and in PostgreSQL that one is no standby afterwards.
func (c Config) checkReplica() error {
	failovers := 0
	for _, f := range slices.Concat(c.Plan...) {
		if f.Kind == fault.Failover {
			failovers++
		}
	}
	switch {
	case failovers > 0 && needs(c.Plan, fault.Skew, fault.Coordinator):
		return &backend.URLError{Problem: "failover losing writes and skew contradict each other: the replica has a clock of its own; play them apart"}
	case failovers > 1 && systemOf(c.Coordinator) == postgres:
		return &backend.URLError{Problem: "failover losing writes: postgres has one standby; write it once"}
	case failovers > 0 && c.Repeated && systemOf(c.Coordinator) == postgres:
		return &backend.URLError{Problem: "failover losing writes: postgres has one standby, and cannot do it again and again; leave out --duration"}
	}
	return nil
}

func (c Config) of(p fault.Party) string {
	if p == fault.Storage {
		return c.Storage
	}
	return c.Coordinator
}

// May is nil when f can be made there, and says otherwise why not and what to do.
func (c Config) May(f fault.Fault) error {
	where := c.of(f.Target)
	system := systemOf(where)
	no := func(format string, args ...any) error {
		return &backend.URLError{Problem: fmt.Sprintf("fault %q: "+format, append([]any{f.String()}, args...)...)}
	}
	systems, some := only[f.Kind]
	_, _, reachable := connect.Endpoints(where)
	switch {
	case f.Worker > c.Workers:
		return no("there are %d workers; write a number up to that, or --workers %d", c.Workers, f.Worker)
	case f.Target == fault.Worker || f.Kind == fault.Flush:
		return nil
	case system == sqlite || where == "":
		return no("the %s is a file, without a server that could be hit; have one started by --servers --%s %s", f.Target, f.Target, map[fault.Party]string{fault.Coordinator: redis, fault.Storage: postgres}[f.Target])
	case f.OnLink() && !c.Servers && !reachable:
		return no("the way to %s cannot be broken: it is a socket, or its servers tell clients where to go, or are encrypted for a name; --servers starts others", backend.Redact(where))
	case f.OnLink():
		return nil
	case !c.Servers:
		return no("%s is not the laboratory's own, which breaks only workers, their connections and its own keys there; --servers starts others", backend.Redact(where))
	case some && !slices.Contains(systems, system):
		return no("%s does not do that; %s may", system, strings.Join(systems, ", "))
	}
	return nil
}
