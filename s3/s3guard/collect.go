package s3guard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/pitonlock/piton"
)

// Collect deletes the unreferenced data objects of lock: replaced or deleted objects, and uploads
// that were never committed. It keeps those younger than olderThan by the store's clock, and
// returns the number deleted. Any process may call it without holding the lock.
//
// Collect is safe during transactions, but makes those with uploads run again, and can make
// snapshots fail with [ErrOutdated]. An age such as 24 hours makes both rare.
func (g *Guard) Collect(ctx context.Context, lock string, olderThan time.Duration) (deleted int, err error) {
	action := fmt.Sprintf("collection of %q", lock)
	if err := piton.ValidateLock(lock); err != nil {
		return 0, err
	}
	if olderThan < 0 {
		return 0, fmt.Errorf("s3guard: %s: the age %v is negative", action, olderThan)
	}
	if err := g.ensureChecked(ctx); err != nil {
		return 0, g.explain(ctx, action, err)
	}
	old, err := g.listOld(ctx, lock, olderThan)
	if err != nil {
		return 0, g.explain(ctx, action, err)
	}
	garbage, err := g.markGarbage(ctx, lock, old)
	if err != nil {
		return 0, g.explain(ctx, action, err)
	}
	for _, key := range garbage {
		if err := g.remove(ctx, g.dataPrefix(lock)+key); err != nil {
			return deleted, g.explain(ctx, action, err)
		}
		deleted++
	}
	return deleted, nil
}

// listOld lists all data objects of at least the given age.
func (g *Guard) listOld(ctx context.Context, lock string, age time.Duration) ([]string, error) {
	var old []string
	prefix := g.dataPrefix(lock)
	pages := s3.NewListObjectsV2Paginator(g.client, &s3.ListObjectsV2Input{Bucket: &g.bucket, Prefix: &prefix})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		now, ok := awsmiddleware.GetServerTime(page.ResultMetadata)
		if !ok {
			return nil, errors.New("cannot determine object ages: the response has no Date header")
		}
		for _, o := range page.Contents {
			// Date is truncated to seconds, so a new object can appear to have a negative age.
			if age == 0 || o.LastModified != nil && now.Sub(*o.LastModified) >= age {
				old = append(old, strings.TrimPrefix(aws.ToString(o.Key), prefix))
			}
		}
	}
	return old, nil
}

// markGarbage returns the keys that the manifest does not reference. It first records the
// collection in the manifest, so that no open transaction can commit a reference to them.
func (g *Guard) markGarbage(ctx context.Context, lock string, keys []string) ([]string, error) {
	var delay backoff
	for {
		v, err := g.load(ctx, lock)
		if err != nil {
			return nil, err
		}
		referenced := map[string]bool{}
		for _, o := range v.Objects {
			referenced[o.Key] = true
		}
		var garbage []string
		for _, key := range keys {
			if !referenced[key] {
				garbage = append(garbage, key)
			}
		}
		if len(garbage) == 0 {
			return nil, nil
		}
		if !v.exists() {
			return nil, fmt.Errorf("found %d data objects but no manifest; restore it or delete them by hand", len(garbage))
		}
		next := v.manifest
		next.Collected++
		result, err := g.replace(ctx, v, next)
		switch result {
		case putOK:
			return garbage, nil
		case putRejected:
			return nil, err
		case putConflict:
			continue
		}
		if delay.wait(ctx) != nil {
			return nil, err
		}
	}
}
