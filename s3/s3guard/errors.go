package s3guard

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"
	"github.com/pitonlock/piton/internal/ctxutil"
)

// putResult classifies the response to a conditional PUT.
type putResult int

const (
	putOK        putResult = iota
	putConflict            // 412 or 404: the condition is false
	putRetryable           // not applied, for example 409; worth retrying
	putRejected            // not applied; retrying will not help
	putUnknown             // may have been applied, or may still arrive
)

func classifyPut(err error) putResult {
	status := statusOf(err)
	switch {
	case status == http.StatusPreconditionFailed, isNotFound(err):
		return putConflict
	case status == http.StatusConflict:
		return putRetryable
	case status >= 400 && status < 500:
		if retry.IsErrorRetryables(retry.DefaultRetryables).IsErrorRetryable(err).Bool() {
			return putRetryable
		}
		return putRejected
	}
	return putUnknown
}

// statusOf returns the HTTP status of err, or 0 if there was no response.
func statusOf(err error) int {
	var response *awshttp.ResponseError
	if errors.As(err, &response) {
		return response.HTTPStatusCode()
	}
	return 0
}

func codeOf(err error) string {
	var api smithy.APIError
	if errors.As(err, &api) {
		return api.ErrorCode()
	}
	return ""
}

// isNotFound reports whether the bucket exists but the object does not.
func isNotFound(err error) bool {
	return statusOf(err) == http.StatusNotFound && codeOf(err) != "NoSuchBucket"
}

// explain wraps err with the action, the cancellation cause and advice on common setup errors.
func (g *Guard) explain(ctx context.Context, action string, err error) error {
	err = ctxutil.WithCause(ctx, err)
	switch {
	case codeOf(err) == "NoSuchBucket":
		return fmt.Errorf("s3guard: %s: %s has no bucket %q: %w", action, g.store(), g.bucket, err)
	case codeOf(err) == "AccessDenied":
		return fmt.Errorf("s3guard: %s: access to bucket %q denied; grant s3:ListBucket, and s3:GetObject, s3:PutObject and s3:DeleteObject on %s*: %w", action, g.bucket, g.prefix, err)
	}
	return fmt.Errorf("s3guard: %s: %w", action, err)
}

// store describes the endpoint for error messages.
func (g *Guard) store() string {
	o := g.client.Options()
	if o.BaseEndpoint != nil {
		return "the store at " + *o.BaseEndpoint
	}
	return "the S3 store of region " + o.Region
}

// backoff is an exponential delay with jitter, capped at one second.
type backoff struct{ last time.Duration }

func (b *backoff) wait(ctx context.Context) error {
	b.last = min(max(10*time.Millisecond, 2*b.last), time.Second)
	return ctxutil.Sleep(ctx, b.last/2+rand.N(b.last/2))
}
