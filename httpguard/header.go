package httpguard

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/pitonlock/piton"
)

// Header is the request header that carries a fence, in the format of [piton.Fence.String].
// [SealHandler] echoes it in a successful response.
const Header = "Fencing-Token"

const (
	// maxHolderBytes is the longest holder ID that the SQL guards can store.
	maxHolderBytes = 512
	// maxHeaderBytes fits any valid fence: a quoted lock or holder takes at most 1026 bytes.
	maxHeaderBytes = 2200
)

// FromRequest parses the fence in r's header without checking it against any storage. The error
// is a *[Problem] that can be served as the response: status 428 if the header is missing, and
// 400 if it is malformed or repeated.
func FromRequest(r *http.Request) (piton.Fence, error) {
	values := r.Header.Values(Header)
	switch {
	case len(values) == 0:
		return piton.Fence{}, &Problem{
			Type:   TypeRequired,
			Status: http.StatusPreconditionRequired,
			Detail: "The " + Header + " header is missing.",
		}
	case len(values) > 1:
		return piton.Fence{}, malformed(fmt.Sprintf("appears %d times", len(values)), nil)
	case len(values[0]) > maxHeaderBytes:
		return piton.Fence{}, malformed(fmt.Sprintf("exceeds %d bytes", maxHeaderBytes), nil)
	}
	f, err := piton.ParseFence(values[0])
	if err == nil {
		err = validate(f)
	}
	if err != nil {
		return piton.Fence{}, malformed(`is not TOKEN;lock="NAME";holder="ID"`, err)
	}
	return f, nil
}

func malformed(reason string, err error) *Problem {
	detail := "The " + Header + " header " + reason + "."
	return &Problem{Type: TypeMalformed, Status: http.StatusBadRequest, Detail: detail, cause: err}
}

// validate rejects a fence that a storage could not record.
func validate(f piton.Fence) error {
	if err := piton.ValidateLock(f.Lock); err != nil {
		return err
	}
	if f.Token < 1 || f.Token > piton.MaxToken {
		return fmt.Errorf("httpguard: the token %d of lock %q is outside 1..%d", f.Token, f.Lock, piton.MaxToken)
	}
	isText := utf8.ValidString(f.Holder) && !strings.ContainsRune(f.Holder, 0)
	if f.Holder == "" || len(f.Holder) > maxHolderBytes || !isText {
		return errors.New("httpguard: the holder is not 1 to 512 bytes of UTF-8 without NUL")
	}
	return nil
}
