package locktest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton"
)

// confusableNames returns names that escaping, collation or truncation could conflate.
func confusableNames(prefix string) []string {
	room := piton.MaxLockBytes - len(prefix)
	names := []string{
		"", " ", "  ", "a", "A", "a ", " a", "aa", "a\t", "a\n", "a\tb", "a\nb", "a\r\nb",
		// Paths and URLs.
		"/", "/..", "a/", "a/b", "a/b/", "/a/b", "a//b", "a/holder", "a.b", "a:b", "a;b", "a,b",
		"%", "%25", "%7B", "%s", "a%", "a%2Fb", "~41",
		// Redis hash tags and patterns.
		"a{b}", "{a}b", "{a}{b}", "a{b}c", "a}{b", "{}", "}", "{", "{%7B}", "}:lock", ":lock",
		"*", "?", "[a]",
		// SQL.
		"'", `"`, "`", `\`, `\\`, "a_b", "a-b", "--", "$1", "?1",
		// Unicode normalization, case folding and invisible characters.
		"\u00e9", "e\u0301", "É", "ß", "ss", "\ufb01", "fi", "İ", "i", "日本", "🧗", "🧗\u200d\u2640\ufe0f",
		"\u200b", "\u00a0", "\u2028", "\ufeff",
		// The length limit.
		strings.Repeat("x", room), strings.Repeat("x", room-1), strings.Repeat("🧗", room/4),
	}
	for i := range names {
		names[i] = prefix + names[i]
	}
	slices.Sort(names)
	return names
}

func namesAreDistinct(s *scenario) {
	c, other := s.newClient(), s.newClient()
	prefix := s.newLockName()
	var grants []piton.Grant
	for _, lock := range confusableNames(prefix) {
		what := fmt.Sprintf("acquire %.80q while similar names are held", lock)
		grants = append(grants, s.acquire(what, c, newRequest(lock, longTTL)))
	}
	for _, g := range grants {
		s.wantHolder(fmt.Sprintf("get %.80q", g.Lock), other, g.Fence)
		s.renew(fmt.Sprintf("renew %.80q", g.Lock), other, g)
	}
	if inspector, ok := other.(piton.Inspector); ok {
		s.release(c, s.acquire("acquire", c, newRequest(prefix+"released", longTTL)))
		for _, suffix := range []string{
			"", "a", "a/", "%", "_", "*", "?", "[", `\`, "'", "{", "}", "\u00e9", "e\u0301",
		} {
			s.checkList(inspector, prefix+suffix, 0, grants)
			s.checkList(inspector, prefix+suffix, 3, grants)
		}
	}
	for _, g := range grants {
		s.wantHolder(fmt.Sprintf("get %.80q after releasing similar names", g.Lock), other, g.Fence)
		s.release(c, g)
	}
}

// checkList compares the result of List with the current grants, which are sorted by name.
func (s *scenario) checkList(inspector piton.Inspector, prefix string, limit int, grants []piton.Grant) {
	var want []piton.Held
	for _, g := range grants {
		if strings.HasPrefix(g.Lock, prefix) && (limit == 0 || len(want) < limit) {
			want = append(want, piton.Held{Lock: g.Lock, Token: g.Token, Owner: ownerOf(g.Holder)})
		}
	}
	what := fmt.Sprintf("list %q with limit %d", prefix, limit)
	got, err := inspector.List(s.ctx, prefix, limit)
	s.must(what, err)
	if len(got) != len(want) {
		s.fatalf("%s: got %d locks, want %d", what, len(got), len(want))
	}
	for i, held := range got {
		held.Remaining, held.HeartbeatAge = 0, 0
		if held != want[i] {
			s.fatalf("%s: entry %d is %+v, want %+v", what, i, held, want[i])
		}
	}
}

func namesAreValidated(s *scenario) {
	c := s.newClient()
	// The shortest name has no room for a prefix, so another run of the suite may hold it.
	shortest := newRequest("\x7f", max(10*time.Second, s.TTL))
	s.release(c, s.acquireWhenFree(c, shortest, time.Time{}))

	tooLong := strings.Repeat("x", piton.MaxLockBytes+1)
	for _, lock := range []string{"", tooLong, "a\x00b", "\xff", "\xed\xa0\x80"} {
		_, err := c.Acquire(s.ctx, newRequest(lock, longTTL))
		s.wantFailure(fmt.Sprintf("invalid name %.20q", lock), err)
	}
}
