// Package testbed provides the coordinator and storage of a trial and injects server and network
// faults. Each is a server of the user's, a server that the testbed starts, or a temporary file.
package testbed

import (
	"context"
	"errors"
	"net/url"
	"path/filepath"
	"sync/atomic"

	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/fault"
)

// A Testbed is a coordinator and a storage. Prepare, Inject and Close must not run concurrently.
type Testbed struct {
	coordinator, storage *endpoint
	harness              *harness
	closing              chan struct{}
	promote              chan struct{} // closed to finish a prepared failover
	promoted             chan error    // receives the result of that failover
}

// An endpoint is the coordinator or the storage.
type endpoint struct {
	raw        string       // the direct URL
	managed    *serverGroup // nil unless the testbed started the servers
	isTempFile bool

	// proxies is indexed by worker and then by server, so a fault can isolate one worker. Index 0
	// is for the lab itself, which must follow a failover.
	proxies       [][]*faultproxy.Proxy
	withAddresses func([]string) string // rewrites raw to other addresses
	traffic       []atomic.Int64        // bytes seen, by worker
}

// Open validates c and starts the servers and proxies it needs.
func Open(ctx context.Context, c Config) (b *Testbed, err error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	b = &Testbed{harness: &harness{}, closing: make(chan struct{})}
	defer func() {
		if err != nil {
			err = errors.Join(err, b.Close())
			b = nil
		}
	}()
	b.coordinator, err = b.openEndpoint(ctx, fault.Coordinator, c.Coordinator, c)
	if err == nil {
		b.storage, err = b.openEndpoint(ctx, fault.Storage, c.Storage, c)
	}
	return b, err
}

func (b *Testbed) openEndpoint(ctx context.Context, target fault.Target, location string, c Config) (*endpoint, error) {
	p := &endpoint{raw: location}
	if location == "" || location == sqlite {
		p.isTempFile = true
		err := b.harness.do(func(tb servertest.TB) {
			p.raw = FileURL(filepath.Join(tb.TempDir(), string(target)+".db"))
		})
		return p, err
	}
	if c.Servers {
		var err error
		if p.managed, err = b.start(location, target, c.Plan); err != nil {
			return nil, err
		}
		p.raw = p.managed.url()
	} else if !c.hasNetworkFault(target) {
		// Avoid a proxy: certificates and password files are tied to the original address.
		return p, nil
	}
	addresses, withAddresses, ok := connect.Endpoints(p.raw)
	if !ok {
		return p, nil
	}
	p.withAddresses, p.traffic = withAddresses, make([]atomic.Int64, c.Workers+1)
	for worker := range c.Workers + 1 {
		var proxies []*faultproxy.Proxy
		for _, address := range addresses {
			proxy, err := faultproxy.New(context.WithoutCancel(ctx), address)
			if err != nil {
				return nil, err
			}
			b.harness.Cleanup(proxy.Close)
			proxy.OnData(func(_ faultproxy.Direction, data []byte) { p.traffic[worker].Add(int64(len(data))) })
			proxies = append(proxies, proxy)
		}
		p.proxies = append(p.proxies, proxies)
	}
	return p, nil
}

// url returns the URL that worker should connect to.
func (p *endpoint) url(worker int) string {
	// The lab connects directly to a user's server so that its errors show the real address.
	if p.proxies == nil || worker == 0 && p.managed == nil {
		return p.raw
	}
	var addresses []string
	for _, proxy := range p.proxies[worker] {
		addresses = append(addresses, proxy.Addr())
	}
	return p.withAddresses(addresses)
}

// Coordinator returns the coordinator URL for a worker. Worker 0 is the lab itself, which network
// faults never affect.
func (b *Testbed) Coordinator(worker int) string { return b.coordinator.url(worker) }

// Storage is like Coordinator, for the storage.
func (b *Testbed) Storage(worker int) string { return b.storage.url(worker) }

// IsDisposable reports whether Close discards the target with all its data.
func (b *Testbed) IsDisposable(p fault.Target) bool {
	return b.endpointOf(p).managed != nil || b.endpointOf(p).isTempFile
}

func (b *Testbed) endpointOf(p fault.Target) *endpoint {
	if p == fault.Storage {
		return b.storage
	}
	return b.coordinator
}

// Close stops everything that Open started and removes its data.
func (b *Testbed) Close() error {
	select {
	case <-b.closing:
	default:
		close(b.closing)
	}
	if b.promoted != nil {
		<-b.promoted
		b.promoted = nil
	}
	return b.harness.close()
}

// FileURL returns the URL of the SQLite database at path.
func FileURL(path string) string { return (&url.URL{Scheme: "sqlite", Path: path}).String() }
