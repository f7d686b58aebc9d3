package consullock

import (
	"fmt"
	"net/url"
	"strings"
)

const (
	lockPrefix   = "piton/lock/"
	holderSuffix = "/holder"
)

// lockDir is the directory of a lock's keys, without a trailing slash.
func lockDir(lock string) string { return lockPrefix + escape(lock) }

func holderKey(lock string) string { return lockDir(lock) + holderSuffix }

func offsetKey(lock string) string { return lockDir(lock) + "/offset" }

func waitKey(lock, holder string) string { return lockDir(lock) + "/wait-" + escape(holder) }

// escape turns a name into a single key segment. Keys appear in URL paths, where servers and
// proxies reinterpret slashes, dots and percent signs, so the escape character is "~".
func escape(name string) string {
	const digits = "0123456789ABCDEF"
	var b strings.Builder
	for i := range len(name) {
		switch c := name[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '_':
			b.WriteByte(c)
		default:
			b.Write([]byte{'~', digits[c>>4], digits[c&15]})
		}
	}
	return b.String()
}

var toPercentEncoding = strings.NewReplacer("~", "%", "%", "%25")

// unescape reverses escape.
func unescape(segment string) (string, error) {
	name, err := url.PathUnescape(toPercentEncoding.Replace(segment))
	if err != nil {
		return "", fmt.Errorf("key segment %.100q was not written by piton", segment)
	}
	return name, nil
}
