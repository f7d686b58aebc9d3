package s3guard

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/pitonlock/piton"
)

// MaxNameBytes is the maximum length of an object name. Any non-empty UTF-8 string is valid.
const MaxNameBytes = 1024

// Tx is a transaction. It reads a snapshot taken when it began, plus its own writes.
// It is safe for concurrent use until the function passed to [Guard.Tx] returns.
type Tx struct {
	guard *Guard
	fence piton.Fence
	base  version
	began time.Time
	id    string // identifies the commit and its uploads

	mu       sync.Mutex
	ended    bool
	read     map[string]bool    // names read, whether or not they exist
	readAll  bool               // List was called
	writes   map[string]*object // nil for a deletion
	uploaded []string           // last key segments of everything Put has sent
	outdated bool               // a read failed with ErrOutdated
}

// Tx runs fn in a transaction under the fence f and commits atomically if fn returns nil.
// It returns a [*piton.StaleError] if another holder has sealed the lock before the commit, and
// an error wrapping [piton.ErrNotSealed] if f was never sealed. A read-only transaction is
// checked only at its start.
//
// Concurrent transactions of one holder are serializable. On a conflict Tx calls fn again until
// ctx is done, so any effect of fn outside tx must be idempotent.
//
// The transaction rolls back if fn fails or panics, or if ctx is done before the commit starts.
// The commit itself ignores cancellation, which could only make its outcome unknown. If the
// outcome is still unknown after [Guard.CommitTimeout], Tx returns a [*CommitError].
func (g *Guard) Tx(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx *Tx) error) error {
	if err := validate(f); err != nil {
		return err
	}
	action := fmt.Sprintf("transaction under %q with token %d", f.Lock, f.Token)
	if err := g.ensureChecked(ctx); err != nil {
		return g.explain(ctx, action, err)
	}
	for {
		if err := context.Cause(ctx); err != nil {
			return fmt.Errorf("s3guard: %s: %w", action, err)
		}
		v, err := g.load(ctx, f.Lock)
		if err != nil {
			return g.explain(ctx, action, err)
		}
		if err := admit(v, f); err != nil {
			return err
		}
		tx := &Tx{guard: g, fence: f, base: v, began: time.Now(), id: newID(), read: map[string]bool{}, writes: map[string]*object{}}
		if err := tx.run(ctx, fn); !errors.Is(err, errConflict) {
			return err
		}
	}
}

// errConflict makes Guard.Tx run the function again.
var errConflict = errors.New("s3guard: another transaction changed what was read")

// admit returns nil if f is the high-water mark in v.
func admit(v version, f piton.Fence) error {
	switch mark := v.mark(); {
	case mark == f:
		return nil
	case mark.Token < f.Token:
		return fmt.Errorf("s3guard: transaction under %q: the high-water mark is %d, not %d; attach the guard with WithGuards and acquire the lock again: %w", f.Lock, mark.Token, f.Token, piton.ErrNotSealed)
	default:
		return &piton.StaleError{Fence: f, Mark: mark}
	}
}

func (t *Tx) run(ctx context.Context, fn func(ctx context.Context, tx *Tx) error) (err error) {
	keep := false
	defer func() { // also when fn panics
		if !keep {
			t.end()
			t.deleteUploads(ctx, nil)
		}
	}()
	err = fn(ctx, t)
	outdated := t.end()
	switch {
	case err != nil && outdated:
		return errConflict
	case err != nil && ctx.Err() != nil:
		return t.guard.explain(ctx, fmt.Sprintf("transaction under %q", t.fence.Lock), err)
	case err != nil:
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("s3guard: transaction under %q with token %d: rolled back, because the context ended before the commit: %w", t.fence.Lock, t.fence.Token, context.Cause(ctx))
	}
	err = t.commit(ctx)
	var unknown *CommitError
	keep = err == nil || errors.As(err, &unknown)
	if err == nil {
		t.deleteUploads(ctx, t.writes)
	}
	return err
}

// end rejects further use of t and reports whether a read hit a collected object.
func (t *Tx) end() (outdated bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	return t.outdated
}

// deleteUploads deletes the uploads that are not in kept. Collect removes any that it misses.
func (t *Tx) deleteUploads(ctx context.Context, kept map[string]*object) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	referenced := map[string]bool{}
	for _, o := range kept {
		if o != nil {
			referenced[o.Key] = true
		}
	}
	for _, key := range t.uploaded {
		if !referenced[key] && t.guard.remove(ctx, t.guard.dataPrefix(t.fence.Lock)+key) != nil {
			return
		}
	}
}

const cleanupTimeout = 2 * time.Second

func (g *Guard) remove(ctx context.Context, key string) error {
	_, err := g.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &g.bucket, Key: &key})
	return err
}

// Put creates or replaces an object. The content is uploaded immediately and becomes visible
// when the transaction commits. Canceling ctx aborts the upload.
func (t *Tx) Put(ctx context.Context, name string, content io.ReadSeeker) error {
	if name == "" || len(name) > MaxNameBytes || !utf8.ValidString(name) {
		return fmt.Errorf("s3guard: the name of an object of %q has %d bytes; want 1 to %d of UTF-8", t.fence.Lock, len(name), MaxNameBytes)
	}
	o, err := t.newObject()
	if err != nil {
		return err
	}
	key := t.guard.dataPrefix(t.fence.Lock) + o.Key
	if _, err := t.guard.client.PutObject(ctx, &s3.PutObjectInput{Bucket: &t.guard.bucket, Key: &key, Body: content}); err != nil {
		return t.guard.explain(ctx, fmt.Sprintf("writing object %q of %q", name, t.fence.Lock), err)
	}
	return t.write(name, o)
}

// Delete deletes an object if it exists.
func (t *Tx) Delete(name string) error { return t.write(name, nil) }

// newObject allocates a unique key.
func (t *Tx) newObject() (*object, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return nil, errEnded
	}
	const limit = 100 // keeps the whole segment under 255 bytes
	key := fmt.Sprintf("%d-%s-%s.%d", t.fence.Token, encode(t.fence.Holder, limit), t.id, len(t.uploaded)+1)
	t.uploaded = append(t.uploaded, key)
	return &object{Key: key}, nil
}

var errEnded = errors.New("s3guard: the transaction has ended")

func (t *Tx) write(name string, o *object) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return errEnded
	}
	t.writes[name] = o
	return nil
}

// Get returns the content of an object, or an error that wraps [io/fs.ErrNotExist].
func (t *Tx) Get(ctx context.Context, name string) ([]byte, error) {
	o, err := t.find(name)
	if err != nil {
		return nil, err
	}
	content, _, err := t.guard.fetch(ctx, t.guard.dataPrefix(t.fence.Lock)+o.Key)
	return content, t.noteOutdated(t.guard.explainRead(ctx, t.base, name, err))
}

// Open is like Get but streams the content. The caller must close the reader.
func (t *Tx) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	o, err := t.find(name)
	if err != nil {
		return nil, err
	}
	content, err := t.guard.open(ctx, t.base, name, o)
	return content, t.noteOutdated(err)
}

func (t *Tx) find(name string) (object, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return object{}, errEnded
	}
	if o, ok := t.writes[name]; ok {
		if o == nil {
			return object{}, notExist(t.fence.Lock, name)
		}
		return *o, nil
	}
	t.read[name] = true
	o, ok := t.base.Objects[name]
	if !ok {
		return object{}, notExist(t.fence.Lock, name)
	}
	return o, nil
}

// noteOutdated records whether err requires a retry of the transaction, and returns err.
func (t *Tx) noteOutdated(err error) error {
	if errors.Is(err, ErrOutdated) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.outdated = true
	}
	return err
}

// List returns the names of the objects, sorted.
func (t *Tx) List() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readAll = t.readAll || !t.ended
	return t.base.with(t.id, t.writes).names()
}

func newID() string {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}
