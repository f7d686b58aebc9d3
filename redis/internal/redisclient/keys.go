package redisclient

import (
	"context"
	"strings"

	"github.com/pitonlock/piton/redis/internal/script"
)

var (
	escaper     = strings.NewReplacer("%", "%25", "{", "%7B", "}", "%7D")
	unescaper   = strings.NewReplacer("%25", "%", "%7B", "{", "%7D", "}")
	globEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, "]", `\]`)
)

// Escape percent-encodes %, { and } so that a lock name can appear inside a hash tag.
func Escape(lock string) string { return escaper.Replace(lock) }

// Unescape reverses Escape.
func Unescape(escaped string) string { return unescaper.Replace(escaped) }

// Tag returns the hash tag that puts all keys of a lock in one Cluster slot.
func Tag(lock string) string { return "{" + Escape(lock) + "}" }

// Scan returns the keys on one server that have the literal prefix and suffix. A key may appear
// more than once.
func Scan(ctx context.Context, do DoFunc, prefix, suffix string) ([]string, error) {
	pattern := globEscaper.Replace(prefix) + "*" + globEscaper.Replace(suffix)
	var keys []string
	for cursor := "0"; ; {
		reply, err := do(ctx, "SCAN", cursor, "MATCH", pattern, "COUNT", "1000")
		if err != nil {
			return nil, err
		}
		page, _ := reply.([]any)
		if len(page) != 2 {
			return nil, script.UnexpectedReply(reply)
		}
		values, _ := page[1].([]any)
		for _, value := range values {
			if key, ok := value.(string); ok {
				keys = append(keys, key)
			}
		}
		if cursor, _ = page[0].(string); cursor == "0" {
			return keys, nil
		}
	}
}
