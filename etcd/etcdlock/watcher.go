package etcdlock

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	minWatchBackoff = 50 * time.Millisecond
	maxWatchBackoff = 2 * time.Second
	rereadTimeout   = 5 * time.Second
)

// A watcher watches the two keys ahead of one waiter in the sequence "lock, first waiter,
// second waiter, ...". A release therefore wakes only two waiters: the first, which claims the
// lock, and the second, which skips the first if it is frozen.
type watcher struct {
	c       *Coordinator
	sub     *subscription
	watches [2]watch
}

type watch struct {
	key       string
	responses clientv3.WatchChan
	cancel    context.CancelFunc // nil if the slot is unused
}

// watchStatus is what a watch response means for the watcher.
type watchStatus int

const (
	watchIdle      watchStatus = iota // nothing to do
	watchConfirmed                    // the watch has started and missed nothing
	watchStale                        // the state must be read again
	watchBroken                       // for example because the member has lost its leader
)

// run maintains the watches until ctx is canceled or the client is closed.
func (w *watcher) run(ctx context.Context) {
	defer w.setWatches(ctx, nil)
	backoff := minWatchBackoff
	var retry <-chan time.Time
	for {
		status := watchIdle
		select {
		case <-w.sub.updated:
			s, _ := w.sub.snapshot()
			w.setWatches(ctx, w.keysAhead(s))
		case <-w.sub.rewound:
			// The existing watches are waiting for revisions that now lie in the future.
			w.setWatches(ctx, nil)
			signal(w.sub.updated)
		case resp, ok := <-w.watches[0].responses:
			status = w.handle(w.watches[0].key, resp, ok)
		case resp, ok := <-w.watches[1].responses:
			status = w.handle(w.watches[1].key, resp, ok)
		case <-retry:
			status = watchStale
		case <-ctx.Done():
			return
		case <-w.c.client.Ctx().Done():
			return
		}
		if status == watchStale && w.reread(ctx) != nil {
			status = watchBroken
		}
		switch status {
		case watchConfirmed:
			backoff = minWatchBackoff
		case watchBroken:
			w.setWatches(ctx, nil)
			retry = time.After(backoff)
			backoff = min(2*backoff, maxWatchBackoff)
		}
	}
}

// handle processes a response from the watch on key. open is false if its channel was closed.
func (w *watcher) handle(key string, resp clientv3.WatchResponse, open bool) watchStatus {
	s, _ := w.sub.snapshot()
	switch {
	case !open || resp.Err() != nil:
		return watchBroken
	case resp.Created && resp.Header.Revision > s.revision:
		return watchStale // the key may have been deleted before the watch started
	case resp.Created:
		return watchConfirmed
	}
	status := watchIdle
	for _, event := range resp.Events {
		isNewDeletion := event.Type == clientv3.EventTypeDelete && event.Kv.ModRevision > s.revision
		switch {
		case isNewDeletion && key == lockKey(w.sub.lock):
			w.sub.onLockFreed(event.Kv.ModRevision)
		case isNewDeletion:
			status = watchStale // the waiter has moved up
		}
	}
	return status
}

// reread reads the state of a queued waiter and moves the watches accordingly.
func (w *watcher) reread(ctx context.Context) error {
	last, _ := w.sub.snapshot()
	if last.joinRevision == 0 {
		return nil
	}
	readCtx, cancel := context.WithTimeout(ctx, rereadTimeout)
	defer cancel()
	q := query{lock: w.sub.lock, holder: w.sub.holder, isWaiter: true, joinRevision: last.joinRevision}
	s, err := w.c.readState(readCtx, q)
	if err != nil {
		return err
	}
	w.sub.onRead(s)
	w.setWatches(ctx, w.keysAhead(s))
	return nil
}

// keysAhead returns the keys to watch in state s, nearest first.
func (w *watcher) keysAhead(s state) []string {
	if s.joinRevision == 0 || !s.aheadKnown {
		return nil
	}
	keys := append(slices.Clone(s.ahead), lockKey(w.sub.lock))
	return keys[:min(len(keys), len(w.watches))]
}

// setWatches watches exactly the given keys for deletion, reusing watches that already exist.
func (w *watcher) setWatches(ctx context.Context, keys []string) {
	var next [2]watch
	for _, old := range w.watches {
		if i := slices.Index(keys, old.key); i >= 0 {
			next[i] = old
		} else if old.cancel != nil {
			old.cancel()
		}
	}
	for i, key := range keys {
		if next[i].cancel == nil {
			// The watch starts now, not at the revision of the last read, because etcd serves
			// watches that must catch up only every 100 ms. handle covers the gap.
			ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
			responses := w.c.client.Watch(ctx, key, clientv3.WithFilterPut(), clientv3.WithCreatedNotify())
			next[i] = watch{key, responses, cancel}
		}
	}
	w.watches = next
}
