package httpguard_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/httpguard"
)

func TestFromRequest(t *testing.T) {
	long := strings.Repeat(`"`, 512) // twice as long in the header
	longest := piton.Fence{Lock: long, Token: piton.MaxToken, Holder: strings.Repeat(`\`, 512)}
	for name, c := range map[string]struct {
		header []string
		want   piton.Fence
		status int
	}{
		"a fence":            {[]string{held.String()}, held, 0},
		"the longest":        {[]string{longest.String()}, longest, 0},
		"missing":            {nil, piton.Fence{}, 428},
		"empty":              {[]string{""}, piton.Fence{}, 400},
		"no token":           {[]string{`;lock="a";holder="b"`}, piton.Fence{}, 400},
		"token 0":            {[]string{`0;lock="a";holder="b"`}, piton.Fence{}, 400},
		"token above 2^53":   {[]string{`9007199254740992;lock="a";holder="b"`}, piton.Fence{}, 400},
		"no holder":          {[]string{`1;lock="a"`}, piton.Fence{}, 400},
		"no lock":            {[]string{`1;holder="b"`}, piton.Fence{}, 400},
		"unknown parameter":  {[]string{`1;lock="a";holder="b";c="d"`}, piton.Fence{}, 400},
		"two lines":          {[]string{held.String(), held.String()}, piton.Fence{}, 400},
		"a list":             {[]string{held.String() + ", " + newer.String()}, piton.Fence{}, 400},
		"a lock with NUL":    {[]string{`1;lock=:AA==:;holder="b"`}, piton.Fence{}, 400},
		"a holder with NUL":  {[]string{`1;lock="a";holder=:AA==:`}, piton.Fence{}, 400},
		"a holder not UTF-8": {[]string{`1;lock="a";holder=:/w==:`}, piton.Fence{}, 400},
		"a lock too long":    {[]string{piton.Fence{Lock: long + "x", Token: 1, Holder: "h"}.String()}, piton.Fence{}, 400},
		"a holder too long":  {[]string{piton.Fence{Lock: "a", Token: 1, Holder: long + "x"}.String()}, piton.Fence{}, 400},
		"much too long":      {[]string{held.String() + strings.Repeat(" ", 5000)}, piton.Fence{}, 400},
	} {
		t.Run(name, func(t *testing.T) {
			r := request(t, "GET", "/", nil)
			r.Header[httpguard.Header] = c.header
			f, err := httpguard.FromRequest(r)
			var p *httpguard.Problem
			if errors.As(err, &p) != (c.status != 0) || p != nil && p.Status != c.status || f != c.want {
				t.Errorf("%v, %v; want %v, status %d", f, err, c.want, c.status)
			}
		})
	}
}

func TestHeaderPreservesOddNames(t *testing.T) {
	got := make(chan piton.Fence, 1)
	server := start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, err := httpguard.FromRequest(r)
		if err != nil {
			t.Error(err)
		}
		got <- f
	}))
	c := client(t)
	for _, name := range []string{
		"a", " a", "a ", "  ", "\t", "a\n", "\r\nX-Injected: yes", "\x01", "\x7f", "ä", "日本語", "🧗\u200d♀️", "\u202e", "\u00a0", "\ufeff", "\U0010ffff",
		`"`, `""`, `\`, `\\"`, `;`, `;holder="x"`, `,`, `, 2;lock="b"`, `a/b`, `%00`, `:YQ==:`, `?1`, `{}`, `'; DROP TABLE piton_marks; --`,
		strings.Repeat("x", 512), strings.Repeat("🧗", 128), strings.Repeat(`"`, 512), strings.Repeat("\n", 512),
	} {
		want := piton.Fence{Lock: name, Token: piton.MaxToken, Holder: name + "!"[:min(1, 512-len(name))]}
		if code := status(t, c, request(t, "GET", server.URL, nil, want)); code != 200 {
			t.Fatalf("the lock %q: status %d", name, code)
		}
		if f := <-got; f != want {
			t.Errorf("the lock %q arrived as %v", name, f)
		}
	}
}
