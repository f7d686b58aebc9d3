package httpguard

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strconv"
)

var (
	// errFailureStatus makes Tx roll back when the handler itself returned nil.
	errFailureStatus = errors.New("httpguard: handler responded with status 400 or above")
	errTooLong       = errors.New("httpguard: response too large; see WithMaxResponse")
)

// responseBuffer is an http.ResponseWriter that holds a response until the transaction ends.
type responseBuffer struct {
	header   http.Header
	status   int // 0 until WriteHeader
	body     bytes.Buffer
	maxBytes int
	tooLong  bool
}

func newResponseBuffer(header http.Header, maxBytes int) *responseBuffer {
	b := &responseBuffer{header: header.Clone(), maxBytes: maxBytes}
	if b.header == nil {
		b.header = http.Header{}
	}
	if b.header.Get("Cache-Control") == "" {
		b.header.Set("Cache-Control", "no-store") // a cached response would bypass the guard
	}
	return b
}

func (b *responseBuffer) Header() http.Header { return b.header }

func (b *responseBuffer) WriteHeader(status int) {
	if status < 100 || status > 999 {
		panic(fmt.Sprintf("invalid WriteHeader code %v", status)) // as net/http
	}
	if b.status == 0 && status >= 200 { // drop 1xx: nothing may be sent before the commit
		b.status = status
	}
}

func (b *responseBuffer) Write(p []byte) (int, error) {
	b.WriteHeader(http.StatusOK)
	if b.status == http.StatusNoContent || b.status == http.StatusNotModified {
		return 0, http.ErrBodyNotAllowed
	}
	if b.tooLong || b.body.Len()+len(p) > b.maxBytes {
		b.tooLong = true
		return 0, errTooLong
	}
	return b.body.Write(p)
}

// rollbackReason returns nil if the response allows the transaction to commit.
func (b *responseBuffer) rollbackReason() error {
	switch {
	case b.tooLong:
		return errTooLong
	case b.status >= 400:
		return errFailureStatus
	}
	return nil
}

// send writes the buffered response to w.
func (b *responseBuffer) send(w http.ResponseWriter) {
	header := w.Header()
	clear(header)
	maps.Copy(header, b.header)
	if b.body.Len() > 0 && header.Get("Content-Length") == "" {
		header.Set("Content-Length", strconv.Itoa(b.body.Len())) // lets clients detect truncation
	}
	b.WriteHeader(http.StatusOK)
	w.WriteHeader(b.status)
	_, _ = w.Write(b.body.Bytes()) // fails only if the client has disconnected
}
