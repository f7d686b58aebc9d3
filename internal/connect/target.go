package connect

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/pitonlock/piton/internal/redact"
)

// A Role is what a URL is used for.
type Role string

// The roles, named as in error messages.
const (
	Coordinator Role = "coordinator"
	Guard       Role = "guard"
	Storage     Role = "storage"
)

// A Target is a URL to open.
type Target struct {
	Role    Role
	URL     string // may contain a password
	Inspect bool   // the caller takes no locks, so opening should create nothing
}

// String returns the role and the redacted URL, which begin every error message.
func (t Target) String() string { return string(t.Role) + " " + redact.URL(t.URL) }

// Scheme returns the scheme of the URL in lowercase.
func (t Target) Scheme() string {
	scheme, _, _ := strings.Cut(t.URL, ":")
	return strings.ToLower(scheme)
}

// HasMultipleHosts reports whether the URL has a comma-separated list of hosts.
func (t Target) HasMultipleHosts() bool {
	_, hosts, _ := cutHosts(t.URL)
	return strings.Contains(hosts, ",")
}

// WithUser returns the URL with its credentials replaced. A nil user removes them.
func (t Target) WithUser(user *url.Userinfo) string {
	_, hosts, tail := cutHosts(t.URL)
	return t.Scheme() + "://" + user.String() + "@" + hosts + tail
}

// Errorf returns a [*URLError] about t, with passwords masked.
func (t Target) Errorf(format string, args ...any) error {
	return &URLError{t.String() + ": " + redact.Text(fmt.Sprintf(format, args...), t.URL)}
}

// SyntaxError turns err into a [*URLError] that shows the expected syntax. It returns nil and
// URLErrors unchanged.
func (t Target) SyntaxError(err error, syntax string) error {
	if err == nil || IsURLError(err) {
		return err
	}
	return t.Errorf("%s; use %s", messageWithoutURL(err), syntax)
}

// Parse parses the URL. Of a list of hosts it keeps only the first.
func (t Target) Parse() (*url.URL, error) {
	head, hosts, tail := cutHosts(t.URL)
	first, _, _ := strings.Cut(hosts, ",")
	return t.parse(head + first + tail)
}

// ParseHosts is like Parse, and also returns every host as host:port.
func (t Target) ParseHosts(defaultPort string) (first *url.URL, addrs []string, err error) {
	head, hosts, tail := cutHosts(t.URL)
	for host := range strings.SplitSeq(hosts, ",") {
		u, err := t.parse(head + host + tail)
		if err != nil {
			return nil, nil, err
		}
		if u.Hostname() == "" {
			return nil, nil, t.Errorf("a host is missing; use %s://HOST:%s", t.Scheme(), defaultPort)
		}
		addr := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort))
		if slices.Contains(addrs, addr) {
			return nil, nil, t.Errorf("%s is listed twice; list each server once", addr)
		}
		addrs = append(addrs, addr)
		first = cmp.Or(first, u)
	}
	return first, addrs, nil
}

// parse parses a URL with a single host. If raw may contain a password it discards the error
// from net/url, which quotes the offending part.
func (t Target) parse(raw string) (*url.URL, error) {
	const escapeAdvice = "percent-encode the password (@ is %40, : %3A, / %2F, # %23, ? %3F, % %25)"
	if isHostPort(raw) {
		return &url.URL{Path: raw}, nil // net/url would read "redis:6379" as having a scheme
	}
	hasAt := strings.Contains(raw, "@")
	u, err := url.Parse(raw)
	switch {
	case err != nil && !hasAt && !redact.HasPassword(raw):
		return nil, t.Errorf("not a valid URL: %s", messageWithoutURL(err))
	case err != nil, isPasswordSplit(u):
		return nil, t.Errorf("not a valid URL; %s", escapeAdvice)
	case u.User == nil && u.Host != "" && hasAt:
		return nil, t.Errorf("the @ comes after the host; %s", escapeAdvice)
	}
	if port := u.Port(); port != "" {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return nil, t.Errorf("invalid port %s; use 1 to 65535", port)
		}
	}
	return u, nil
}

// isPasswordSplit reports whether the password seems to continue past the host, as in
// redis://u:p@ss/word@HOST. Its middle part would be resolved and printed as a host name.
func isPasswordSplit(u *url.URL) bool {
	_, hasPassword := u.User.Password()
	firstKey, _, _ := strings.Cut(u.RawQuery, "=") // option values may contain an @
	return hasPassword && strings.Contains(u.EscapedPath()+firstKey+u.EscapedFragment(), "@")
}

// isHostPort reports whether raw is HOST:PORT, or a list that starts with one.
func isHostPort(raw string) bool {
	first, _, _ := strings.Cut(raw, ",")
	host, port, err := net.SplitHostPort(first)
	if err != nil || host == "" || strings.ContainsAny(host, "/@") {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}

// cutHosts splits raw around its list of hosts.
func cutHosts(raw string) (head, hosts, tail string) {
	start := strings.Index(raw, "://")
	if start < 0 {
		return raw, "", ""
	}
	start += len("://")
	end := len(raw)
	if n := strings.IndexAny(raw[start:], "/?#"); n >= 0 {
		end = start + n
	}
	start += strings.LastIndexByte(raw[start:end], '@') + 1
	return raw[:start], raw[start:end], raw[end:]
}

// ReadOptions stores the query options of u in the given variables. It rejects any other
// option, a path and a fragment.
func ReadOptions(u *url.URL, options map[string]*string) error {
	query := u.Query()
	for name, value := range options {
		if query.Has(name) {
			*value = query.Get(name)
			query.Del(name)
		}
	}
	switch {
	case u.Path != "" && u.Path != "/":
		return fmt.Errorf("unexpected path %s", u.Path)
	case len(query) > 0:
		return fmt.Errorf("unknown options ?%s", query.Encode())
	case u.Fragment != "":
		return errors.New("unexpected #fragment")
	}
	return nil
}
