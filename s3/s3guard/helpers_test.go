package s3guard_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/s3/s3guard"
)

// helperVariable makes this binary a worker process instead of a test run.
const helperVariable = "PITON_S3GUARD_HELPER"

func TestMain(m *testing.M) {
	if os.Getenv(helperVariable) != "" {
		os.Exit(holder())
	}
	os.Exit(servertest.Main(m))
}

func must(tb testing.TB, errs ...error) {
	tb.Helper()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
}

// countingTransport counts the requests in flight and the PUTs sent.
type countingTransport struct {
	http.RoundTripper
	open atomic.Int64
	puts atomic.Int64
}

func (c *countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	c.open.Add(1)
	defer c.open.Add(-1)
	if r.Method == http.MethodPut {
		c.puts.Add(1)
	}
	return c.RoundTripper.RoundTrip(r)
}

// connect returns a new client with its own connection pool.
func connect(endpoint string) (*s3.Client, *countingTransport) {
	transport := &countingTransport{RoundTripper: &http.Transport{MaxIdleConnsPerHost: 8, IdleConnTimeout: time.Minute}}
	return s3.New(s3.Options{
		Region:       servertest.S3Region,
		BaseEndpoint: &endpoint,
		UsePathStyle: true,
		HTTPClient:   &http.Client{Transport: transport},
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: servertest.S3AccessKey, SecretAccessKey: servertest.S3SecretKey}, nil
		}),
	}), transport
}

// testBucket is a bucket with a client for inspecting it.
type testBucket struct {
	endpoint, bucket string
	client           *s3.Client
	transport        *countingTransport
	guard            *s3guard.Guard
}

// open creates an empty bucket on the shared server, and a guard for it.
func open(tb testing.TB) *testBucket {
	tb.Helper()
	server := servertest.SharedS3(tb)
	return openBucket(tb, server.Endpoint(), server.NewBucket(tb))
}

// openBucket returns another client of a bucket.
func openBucket(tb testing.TB, endpoint, bucket string) *testBucket {
	tb.Helper()
	client, transport := connect(endpoint)
	tb.Cleanup(transport.RoundTripper.(*http.Transport).CloseIdleConnections)
	guard, err := s3guard.New(client, bucket, "app")
	must(tb, err)
	return &testBucket{endpoint, bucket, client, transport, guard}
}

// keys lists the bucket's keys under prefix.
func (p *testBucket) keys(tb testing.TB, prefix string) []string {
	tb.Helper()
	keys, err := list(tb.Context(), p.client, p.bucket, prefix)
	must(tb, err)
	return keys
}

func list(ctx context.Context, client *s3.Client, bucket, prefix string) ([]string, error) {
	var keys []string
	pages := s3.NewListObjectsV2Paginator(client, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, o := range page.Contents {
			keys = append(keys, *o.Key)
		}
	}
	return keys, nil
}

func fence(lock string, token piton.Token) piton.Fence {
	return piton.Fence{Lock: lock, Token: token, Holder: "holder-" + strconv.Itoa(int(token))}
}

func text(s string) *strings.Reader { return strings.NewReader(s) }

// put writes one object in a transaction.
func put(ctx context.Context, g *s3guard.Guard, f piton.Fence, name, content string) error {
	return g.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		return tx.Put(ctx, name, text(content))
	})
}

// add increments a counter object in a transaction.
func add(ctx context.Context, g *s3guard.Guard, f piton.Fence, name string) error {
	return g.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		n, err := number(tx.Get(ctx, name))
		if err != nil {
			return err
		}
		return tx.Put(ctx, name, text(strconv.Itoa(n+1)))
	})
}

// number parses an object as an integer. A missing object counts as 0.
func number(content []byte, err error) (int, error) {
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(bytes.TrimSpace(content)))
}

func (p *testBucket) wants(tb testing.TB, lock, name, want string) {
	tb.Helper()
	got, err := p.guard.Read(tb.Context(), lock, name)
	if err != nil || string(got) != want {
		tb.Errorf("%q of %q is %q (%v); want %q", name, lock, got, err, want)
	}
}

func wantStale(tb testing.TB, err error, f, mark piton.Fence) {
	tb.Helper()
	var stale *piton.StaleError
	if !errors.As(err, &stale) || stale.Fence != f || stale.Mark != mark {
		tb.Errorf("the answer to %v is %v; want a *piton.StaleError with the mark %v", f, err, mark)
	}
}

// upload writes an object directly, bypassing the guard.
func (p *testBucket) upload(ctx context.Context, key, content string) error {
	_, err := p.client.PutObject(ctx, &s3.PutObjectInput{Bucket: &p.bucket, Key: &key, Body: text(content)})
	return err
}
