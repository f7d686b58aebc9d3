package httpguard

import (
	"bytes"
	"encoding/json"
	"io"
	"mime"
	"net/http"

	"github.com/pitonlock/piton"
)

// maxProblemBytes limits how much of an error response is parsed. The largest field, a fully
// escaped lock name, takes 3 KiB.
const maxProblemBytes = 16 << 10

// CheckResponse returns a *[Problem] if the request was rejected or rolled back by this package,
// or if its outcome is unknown. Any 5xx response from elsewhere, such as a proxy's 504, counts as
// unknown. For all other responses, including the application's own 4xx, it returns nil.
//
// The whole body remains readable, and the caller must still close it.
func CheckResponse(resp *http.Response) error {
	if resp.StatusCode < 400 {
		return nil
	}
	p := readProblem(resp)
	switch {
	case p == nil && resp.StatusCode < 500:
		return nil
	case p == nil:
		return &Problem{
			Type:   "about:blank",
			Title:  http.StatusText(resp.StatusCode),
			Status: resp.StatusCode,
			Detail: "the request may or may not have been applied",
			cause:  piton.ErrUnknown,
		}
	}
	p.setCause(sentFence(resp.Request))
	return p
}

// setCause chooses the piton error that p wraps. A rejection that is inconsistent with the fence
// that was sent proves nothing, so it counts as unknown.
func (p *Problem) setCause(sent piton.Fence) {
	sameFence := p.Lock == sent.Lock && p.Token == sent.Token
	rejected := sameFence && p.Status == http.StatusPreconditionFailed
	switch {
	case p.Type == TypeStale && rejected && p.Mark >= sent.Token && p.Mark <= piton.MaxToken:
		p.cause = &piton.StaleError{Fence: sent, Mark: piton.Fence{Lock: sent.Lock, Token: p.Mark}}
	case p.Type == TypeNotSealed && rejected:
		p.cause = piton.ErrNotSealed
	case p.Type == TypeUnknown, p.Type == TypeStale, p.Type == TypeNotSealed:
		p.cause = piton.ErrUnknown
	}
}

// readProblem parses resp without consuming its body. It returns nil unless the response is one
// of this package's problem types.
func readProblem(resp *http.Response) *Problem {
	media, _, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if err != nil || media != contentType {
		return nil
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxProblemBytes))
	rest := resp.Body
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(text), rest), rest}
	if len(text) == 0 {
		text = []byte(resp.Header.Get(problemHeader))
	}
	p := new(Problem)
	if err != nil || json.Unmarshal(text, p) != nil || titles[p.Type] == "" {
		return nil
	}
	p.Title, p.Status = titles[p.Type], resp.StatusCode
	return p
}

// sentFence returns the fence that r was sent with, or the zero Fence.
func sentFence(r *http.Request) piton.Fence {
	if r == nil {
		return piton.Fence{}
	}
	f, err := FromRequest(r)
	if err != nil {
		f, _ = piton.FenceFromContext(r.Context())
	}
	return f
}
