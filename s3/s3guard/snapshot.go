package s3guard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// ErrOutdated means that [Guard.Collect] has removed an object since the snapshot was taken.
var ErrOutdated = errors.New("the snapshot is outdated")

// Snapshot is a consistent view of a lock's objects. Reading it does not require the lock.
// It is safe for concurrent use.
type Snapshot struct {
	guard *Guard
	v     version
}

// Snapshot returns the objects of lock as of its last commit. It is empty for an unknown lock.
func (g *Guard) Snapshot(ctx context.Context, lock string) (*Snapshot, error) {
	v, err := g.load(ctx, lock)
	if err != nil {
		return nil, g.explain(ctx, fmt.Sprintf("snapshot of %q", lock), err)
	}
	return &Snapshot{g, v}, nil
}

// Read returns the current content of an object, or an error wrapping [fs.ErrNotExist].
// It does not require the lock.
func (g *Guard) Read(ctx context.Context, lock, name string) ([]byte, error) {
	for {
		s, err := g.Snapshot(ctx, lock)
		if err != nil {
			return nil, err
		}
		if content, err := s.Get(ctx, name); !errors.Is(err, ErrOutdated) {
			return content, err
		}
	}
}

// List returns the names of the objects, sorted.
func (s *Snapshot) List() []string { return s.v.names() }

// Get returns the content of an object. The error wraps [fs.ErrNotExist] if the snapshot has no
// such object, and [ErrOutdated] if it has been collected.
func (s *Snapshot) Get(ctx context.Context, name string) ([]byte, error) {
	o, ok := s.v.Objects[name]
	if !ok {
		return nil, notExist(s.v.Lock, name)
	}
	content, _, err := s.guard.fetch(ctx, s.guard.dataPrefix(s.v.Lock)+o.Key)
	return content, s.guard.explainRead(ctx, s.v, name, err)
}

// Open is like Get but streams the content. Reads fail once ctx is done.
// The caller must close the reader.
func (s *Snapshot) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	o, ok := s.v.Objects[name]
	if !ok {
		return nil, notExist(s.v.Lock, name)
	}
	return s.guard.open(ctx, s.v, name, o)
}

func (g *Guard) open(ctx context.Context, v version, name string, o object) (io.ReadCloser, error) {
	key := g.dataPrefix(v.Lock) + o.Key
	out, err := g.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &g.bucket, Key: &key})
	if err != nil {
		return nil, g.explainRead(ctx, v, name, err)
	}
	return out.Body, nil
}

func notExist(lock, name string) error {
	return fmt.Errorf("s3guard: lock %q has no object %q: %w", lock, name, fs.ErrNotExist)
}

// explainRead wraps a read error, distinguishing a collected object from a lost one.
func (g *Guard) explainRead(ctx context.Context, v version, name string, err error) error {
	if err == nil {
		return nil
	}
	action := fmt.Sprintf("reading object %q of %q", name, v.Lock)
	if !isNotFound(err) {
		return g.explain(ctx, action, err)
	}
	now, loadErr := g.load(ctx, v.Lock)
	switch {
	case loadErr != nil:
		return g.explain(ctx, action, loadErr)
	case now.Objects[name] == v.Objects[name]:
		return g.explain(ctx, action, fmt.Errorf("listed in the manifest but missing from the bucket: %w", err))
	}
	return fmt.Errorf("s3guard: %s: %w; take a new one", action, ErrOutdated)
}
