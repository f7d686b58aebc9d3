package s3guard

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// maxSegment limits an encoded name. File-backed stores allow 255 bytes per path segment.
const maxSegment = 200

// encode turns a name into a unique, URL-safe key segment of at most limit bytes.
// Bytes other than letters, digits, "-" and "_" become a dot and two hex digits. A result that
// is too long is truncated and ends in ".." and the name's SHA-256.
func encode(name string, limit int) string {
	var b strings.Builder
	for i := range len(name) {
		switch c := name[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '_':
			b.WriteByte(c)
		default:
			fmt.Fprintf(&b, ".%02X", c)
		}
	}
	if b.Len() <= limit {
		return b.String()
	}
	sum := sha256.Sum256([]byte(name))
	return b.String()[:limit-2-2*sha256.Size] + ".." + hex.EncodeToString(sum[:])
}

func (g *Guard) manifestKey(lock string) string {
	return g.prefix + "manifest/" + encode(lock, maxSegment)
}

// dataPrefix returns the key prefix of a lock's data objects.
func (g *Guard) dataPrefix(lock string) string {
	return g.prefix + "data/" + encode(lock, maxSegment) + "/"
}
