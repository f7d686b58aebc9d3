package s3guard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/pitonlock/piton"
)

const (
	// MaxHolderBytes is the maximum length of a holder ID.
	MaxHolderBytes = 512
	// MaxPrefixBytes is the maximum length of a prefix. S3 limits whole keys to 1024 bytes.
	MaxPrefixBytes = 512
)

// Guard is a [piton.Guard] for the objects under one prefix. It is safe for concurrent use.
type Guard struct {
	// CommitTimeout limits the commit of [Guard.Tx], including retries.
	// Zero means 10 seconds. Set it before first use.
	CommitTimeout time.Duration

	client         *s3.Client
	bucket, prefix string
	checked        atomic.Bool
}

var _ piton.Guard = (*Guard)(nil)

// New returns a guard for the objects under prefix, which may be empty. It sends no request;
// the first write calls [Guard.Check].
func New(client *s3.Client, bucket, prefix string) (*Guard, error) {
	switch {
	case client == nil:
		return nil, errors.New("s3guard: client is nil; create one with s3.NewFromConfig")
	case bucket == "":
		return nil, errors.New("s3guard: bucket name is empty")
	case len(prefix) > MaxPrefixBytes || !utf8.ValidString(prefix) || strings.HasPrefix(prefix, "/"):
		return nil, fmt.Errorf("s3guard: invalid prefix; want at most %d bytes of UTF-8 without a leading slash", MaxPrefixBytes)
	}
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	return &Guard{client: client, bucket: bucket, prefix: prefix}, nil
}

// Mark returns the high-water mark of lock. ok is false if the lock was never sealed.
func (g *Guard) Mark(ctx context.Context, lock string) (mark piton.Fence, ok bool, err error) {
	v, err := g.load(ctx, lock)
	if err != nil {
		return piton.Fence{}, false, g.explain(ctx, fmt.Sprintf("mark of %q", lock), err)
	}
	return v.mark(), v.exists(), nil
}

// Seal raises the high-water mark of f.Lock to f. It returns a [*piton.StaleError] if the mark
// is newer or has the same token with another holder. After any other error, including
// cancellation, the seal may still take effect; Seal is idempotent and safe to retry.
//
// Seal does not wait for the transactions of earlier holders. It makes their commits fail.
func (g *Guard) Seal(ctx context.Context, f piton.Fence) error {
	if err := validate(f); err != nil {
		return err
	}
	action := fmt.Sprintf("seal of %q with token %d", f.Lock, f.Token)
	if err := g.ensureChecked(ctx); err != nil {
		return g.explain(ctx, action, err)
	}
	var delay backoff
	for {
		v, err := g.load(ctx, f.Lock)
		if err != nil {
			return g.explain(ctx, action, err)
		}
		switch mark := v.mark(); {
		case mark == f: // possibly our own PUT, whose response was lost
			return nil
		case mark.Token >= f.Token:
			return &piton.StaleError{Fence: f, Mark: mark}
		}
		next := v.manifest
		next.Token, next.Holder = f.Token, f.Holder
		result, err := g.replace(ctx, v, next)
		switch result {
		case putOK:
			return nil
		case putConflict: // another writer made progress, so retry without delay
			continue
		case putRejected:
			return g.explain(ctx, action, err)
		}
		if delay.wait(ctx) != nil {
			return g.explain(ctx, action, err)
		}
	}
}

// ensureChecked runs Check unless it has already passed.
func (g *Guard) ensureChecked(ctx context.Context) error {
	if g.checked.Load() {
		return nil
	}
	return g.Check(ctx)
}

// validate rejects a fence that a manifest cannot store.
func validate(f piton.Fence) error {
	if err := piton.ValidateLock(f.Lock); err != nil {
		return err
	}
	if f.Token < 1 || f.Token > piton.MaxToken {
		return fmt.Errorf("s3guard: the token %d of lock %q is outside 1..%d", f.Token, f.Lock, piton.MaxToken)
	}
	if f.Holder == "" || len(f.Holder) > MaxHolderBytes || !utf8.ValidString(f.Holder) {
		return fmt.Errorf("s3guard: the holder of lock %q has %d bytes; want 1 to %d of UTF-8", f.Lock, len(f.Holder), MaxHolderBytes)
	}
	return nil
}
