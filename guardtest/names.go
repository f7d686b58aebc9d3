package guardtest

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/pitonlock/piton"
)

// confusableNames returns distinct lock names that a storage might fold, trim or fail to escape.
func confusableNames() []string {
	base := randomHex(6)
	all := []string{base}
	for _, odd := range []string{
		"a", "A", "a ", " a", "a  ", "a\t", "a\n", "a/", "/a", "a/b", "ab", "abc", "ä", "Ä", "a\u0308", "ss", "ß",
		"%", "_", "a%", "a_", "*", "?", "{a}", "{", "}", "[a]",
		"'", "''", "\"", "`", "\\", "\\\\", ";", "--", "/*", "$1", "?1", ":a",
		"'; DROP TABLE piton_marks; --", "' OR '1'='1", "NULL", "null", "0", "00", "1e1", "10",
		"🧗", "🧗\u200d♀️", "日本語", "\u202e", "\u00a0", "\ufeff", "\x01", "\x7f", "\U0010ffff", "e\u0301", "é", "İ", "i", "ı",
	} {
		all = append(all, base+odd, odd+base)
	}
	long := base + strings.Repeat("x", piton.MaxLockBytes-len(base)-1)
	return append(all, long, long+"y", long+"Y", long+" ", base+strings.Repeat("🧗", (piton.MaxLockBytes-len(base))/4))
}

func checkOddNames(ctx context.Context, h Harness) error {
	return withStores(ctx, h, 1, func(s []Store) error {
		all := confusableNames()
		marks := make([]piton.Fence, len(all))
		for i, name := range all {
			// Tokens decrease, so a storage that confuses two names rejects the second seal.
			marks[i] = piton.Fence{Lock: name, Token: piton.Token(len(all) - i), Holder: randomHex(16)}
			if err := s[0].Seal(ctx, marks[i]); err != nil {
				return fmt.Errorf("seal of the lock %q: %w", name, err)
			}
		}
		for _, f := range marks {
			if err := wantMark(ctx, s[0], f); err != nil {
				return err
			}
			if err := inTx(ctx, s[0], f, func(Tx) error { return nil }); err != nil {
				return fmt.Errorf("transaction under the lock %q: %w", f.Lock, err)
			}
		}
		for _, bad := range []string{
			"", "a\xff", "\xc3", "a\x00b", "\x00",
			strings.Repeat("x", piton.MaxLockBytes+1),
			strings.Repeat("ü", piton.MaxLockBytes/2+1),
		} {
			f := piton.Fence{Lock: bad, Token: 1, Holder: randomHex(16)}
			if err := s[0].Seal(ctx, f); err == nil || errors.Is(err, piton.ErrStale) {
				return fmt.Errorf("seal of the name %.20q with %d bytes: %v; want a validation error",
					bad, len(bad), err)
			}
			err := tryBegin(ctx, s[0], f)
			if err == nil || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed) {
				return fmt.Errorf("begin under the name %.20q with %d bytes: %v; want a validation error",
					bad, len(bad), err)
			}
		}
		return nil
	})
}
