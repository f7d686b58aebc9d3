package s3guard

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/pitonlock/piton"
)

const (
	format      = 1
	keptCommits = 32 // length of a manifest's commit history
	readTries   = 3
)

// manifest holds a lock's high-water mark and its current objects. Every write increases
// Token, Seq or Collected, so an ETag never repeats.
type manifest struct {
	Format    int               `json:"piton"`
	Lock      string            `json:"lock"`
	Token     piton.Token       `json:"token"`
	Holder    string            `json:"holder"`
	Seq       int64             `json:"seq"`               // commits so far
	Collected int64             `json:"collected"`         // collections so far
	Commits   []string          `json:"commits,omitempty"` // recent commit IDs, oldest first
	Objects   map[string]object `json:"objects,omitempty"` // by name
}

// object refers to a data object by the last segment of its key.
type object struct {
	Key string `json:"key"`
}

// version is a manifest together with the ETag it was read with.
type version struct {
	manifest
	etag string // empty if the manifest does not exist
}

func (v version) exists() bool { return v.etag != "" }

func (m manifest) mark() piton.Fence {
	return piton.Fence{Lock: m.Lock, Token: m.Token, Holder: m.Holder}
}

// with returns a copy of m with a commit applied. A nil write deletes the object.
func (m manifest) with(id string, writes map[string]*object) manifest {
	m.Seq++
	m.Commits = append(slices.Clone(m.Commits), id)
	m.Commits = m.Commits[max(0, len(m.Commits)-keptCommits):]
	m.Objects = maps.Clone(m.Objects)
	if m.Objects == nil {
		m.Objects = map[string]object{}
	}
	for name, o := range writes {
		if o == nil {
			delete(m.Objects, name)
		} else {
			m.Objects[name] = *o
		}
	}
	return m
}

// names returns the sorted object names.
func (m manifest) names() []string { return slices.Sorted(maps.Keys(m.Objects)) }

// load reads the manifest of a lock.
func (g *Guard) load(ctx context.Context, lock string) (version, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return version{}, err
	}
	text, etag, err := g.fetch(ctx, g.manifestKey(lock))
	if isNotFound(err) {
		return version{manifest: manifest{Format: format, Lock: lock}}, nil
	}
	if err != nil {
		return version{}, err
	}
	v := version{etag: etag}
	if err := json.Unmarshal(text, &v.manifest); err != nil {
		return version{}, fmt.Errorf("the object %s is not a manifest of this package: %w", g.manifestKey(lock), err)
	}
	if v.Format != format || v.Lock != lock || v.etag == "" || v.Token < 1 {
		return version{}, fmt.Errorf("the object %s is not a manifest of lock %q in format %d: it says lock %q and format %d", g.manifestKey(lock), lock, format, v.Lock, v.Format)
	}
	return v, nil
}

// fetch reads a whole object. It retries truncated bodies, which the SDK does not.
func (g *Guard) fetch(ctx context.Context, key string) (body []byte, etag string, err error) {
	var delay backoff
	for try := 1; ; try++ {
		out, err := g.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &g.bucket, Key: &key})
		if err != nil {
			return nil, "", err
		}
		body, err = io.ReadAll(out.Body)
		_ = out.Body.Close()
		if err == nil {
			return body, aws.ToString(out.ETag), nil
		}
		if try == readTries || delay.wait(ctx) != nil {
			return nil, "", fmt.Errorf("reading %s: %w", key, err)
		}
	}
}

// replace atomically replaces v with next, if v is still current.
func (g *Guard) replace(ctx context.Context, v version, next manifest) (putResult, error) {
	text, err := json.Marshal(next)
	if err != nil {
		return putRejected, err
	}
	_, result, err := g.putIf(ctx, g.manifestKey(v.Lock), v.etag, text)
	return result, err
}

// putIf writes an object if its ETag matches. An empty etag requires that it does not exist.
// SDK retries are off: they would report a successful PUT with a lost response as a conflict.
func (g *Guard) putIf(ctx context.Context, key, etag string, text []byte) (newETag string, _ putResult, _ error) {
	in := &s3.PutObjectInput{Bucket: &g.bucket, Key: &key, Body: bytes.NewReader(text), ContentType: aws.String("application/json")}
	if etag == "" {
		in.IfNoneMatch = aws.String("*")
	} else {
		in.IfMatch = &etag
	}
	out, err := g.client.PutObject(ctx, in, func(o *s3.Options) { o.RetryMaxAttempts = 1 })
	if err != nil {
		return "", classifyPut(err), err
	}
	return aws.ToString(out.ETag), putOK, nil
}
