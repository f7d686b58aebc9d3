package s3guard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// Check tests whether the store supports atomic conditional writes, using a temporary object.
// If it does not, the error wraps [errors.ErrUnsupported]. Writes call Check until it has passed
// once. The atomicity test is a race, so it can miss a faulty store.
func (g *Guard) Check(ctx context.Context) error {
	p := &probe{Guard: g, ctx: ctx, key: g.prefix + "probe/" + newID()}
	defer p.clean()
	for _, step := range []func() error{p.readMissing, p.create, p.createAgain, p.matchWrong, p.matchRight, p.matchOld, p.race} {
		if err := step(); err != nil {
			return err
		}
	}
	g.checked.Store(true)
	return nil
}

// probe holds the state of one Check. Each step depends on the previous ones.
type probe struct {
	*Guard
	ctx   context.Context
	key   string
	first string // ETag after create
	last  string // ETag after matchRight
}

func (p *probe) put(etag, text string) (string, putResult, error) {
	return p.putIf(p.ctx, p.key, etag, []byte(text))
}

// unsupported names the store, what it does wrong, and what to do.
func (p *probe) unsupported(what string) error {
	return fmt.Errorf("%s (bucket %q) %s; use a store with conditional writes, such as Amazon S3: %w", p.store(), p.bucket, what, errors.ErrUnsupported)
}

// readMissing checks for s3:ListBucket, without which a missing object yields 403, not 404.
func (p *probe) readMissing() error {
	if _, _, err := p.fetch(p.ctx, p.key); err != nil && !isNotFound(err) {
		return fmt.Errorf("checking the store: %w", err)
	}
	return nil
}

func (p *probe) create() (err error) {
	var result putResult
	p.first, result, err = p.put("", "1")
	switch {
	case statusOf(err) == 501:
		return p.unsupported("does not support PUT with If-None-Match")
	case result != putOK:
		return fmt.Errorf("checking the store: %w", err)
	case p.first == "":
		return p.unsupported("returns no ETag")
	}
	return nil
}

// expectRejected checks that a PUT with a false condition fails.
func (p *probe) expectRejected(etag, header string) error {
	_, result, err := p.put(etag, header)
	switch {
	case result == putOK:
		return p.unsupported("ignores " + header + " on PUT")
	case result == putConflict || result == putRetryable:
		return nil
	case statusOf(err) == 501:
		return p.unsupported("does not support PUT with " + header)
	}
	return fmt.Errorf("checking the store: %w", err)
}

func (p *probe) createAgain() error { return p.expectRejected("", "If-None-Match") }

func (p *probe) matchWrong() error {
	return p.expectRejected(`"00000000000000000000000000000000"`, "If-Match")
}

func (p *probe) matchRight() (err error) {
	var result putResult
	p.last, result, err = p.put(p.first, "2")
	switch {
	case result == putConflict, statusOf(err) == 501:
		return p.unsupported(fmt.Sprintf("rejects PUT with If-Match and the current ETag (%v)", err))
	case result != putOK:
		return fmt.Errorf("checking the store: %w", err)
	case p.last == p.first || p.last == "":
		return p.unsupported("keeps the ETag of an object whose content changes")
	}
	content, etag, err := p.fetch(p.ctx, p.key)
	switch {
	case err != nil:
		return fmt.Errorf("checking the store: %w", err)
	case string(content) != "2" || etag != p.last:
		return p.unsupported("returns stale reads")
	}
	return nil
}

func (p *probe) matchOld() error { return p.expectRejected(p.first, "If-Match") }

// race sends concurrent PUTs with the same If-Match. At most one may succeed.
func (p *probe) race() error {
	const writers = 8
	var won atomic.Int32
	var failed [writers]error
	var all sync.WaitGroup
	for i := range writers {
		all.Go(func() {
			_, result, err := p.put(p.last, fmt.Sprint("race ", i))
			switch result {
			case putOK:
				won.Add(1)
			case putConflict, putRetryable:
			default:
				failed[i] = err
			}
		})
	}
	all.Wait()
	switch err := errors.Join(failed[:]...); {
	case won.Load() > 1:
		return p.unsupported(fmt.Sprintf("applied %d of %d concurrent PUTs with the same If-Match", won.Load(), writers))
	case err != nil:
		return fmt.Errorf("checking the store: %w", err)
	}
	return nil
}

func (p *probe) clean() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(p.ctx), cleanupTimeout)
	defer cancel()
	_ = p.remove(ctx, p.key) // a leftover probe object is harmless
}
