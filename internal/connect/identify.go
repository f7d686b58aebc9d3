package connect

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"time"
)

// A Kind is a type of server that can be recognized without linking its client.
type Kind struct {
	name   string
	scheme string // to suggest when it is found unexpectedly
	isSQL  bool
}

// The recognized kinds of server.
var (
	KindRedis    = Kind{name: "Redis", scheme: "redis"}
	KindEtcd     = Kind{name: "etcd", scheme: "etcd"}
	KindConsul   = Kind{name: "Consul", scheme: "consul"}
	KindPostgres = Kind{name: "PostgreSQL", scheme: "postgres", isSQL: true}
	KindMySQL    = Kind{name: "MySQL or MariaDB", scheme: "mysql", isSQL: true}

	kindHTTP  = Kind{name: "an HTTP server"}
	kindTLS   = Kind{name: "a TLS server"}
	kindOther = Kind{name: "an unknown kind of server"}
)

const (
	greetingTimeout = 250 * time.Millisecond // for protocols in which the server speaks first
	responseTimeout = 3 * time.Second
)

var errUnresponsive = errors.New("the server accepts connections but does not respond")

// identify returns the kind of server at addr. It sends no credentials and changes nothing.
func identify(ctx context.Context, addr string) (Kind, error) {
	conn, err := dial(ctx, addr)
	if err != nil {
		return Kind{}, err
	}
	defer conn.Close()
	// Wait for a greeting before sending anything: MySQL blocks hosts after repeated bad handshakes.
	_ = conn.SetReadDeadline(time.Now().Add(greetingTimeout))
	switch greeting, err := readOnce(conn); {
	case isMySQLGreeting(greeting):
		return KindMySQL, nil
	case bytes.HasPrefix(greeting, []byte("-")): // Redis in protected mode or at its client limit
		firstSentence, _, _ := strings.Cut(strings.TrimSpace(string(greeting[1:])), ". ")
		return KindRedis, errors.New(firstSentence)
	case len(greeting) > 0:
		return kindOther, nil
	case errors.Is(err, io.EOF):
		return Kind{}, fmt.Errorf("the server closes connections immediately: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	// Each detector returns the zero Kind unless it recognizes the response.
	detectors := []func(context.Context, string) Kind{detectRedis, detectPostgres, detectHTTP, detectTLS}
	results := make(chan Kind, len(detectors))
	for _, detect := range detectors {
		go func() { results <- detect(ctx, addr) }()
	}
	for range detectors {
		if kind := <-results; kind != (Kind{}) {
			return kind, nil
		}
	}
	return Kind{}, errUnresponsive
}

// isMySQLGreeting reports whether p is a handshake or error packet with sequence number 0.
func isMySQLGreeting(p []byte) bool {
	const handshakeV10, errorPacket = 10, 0xff
	return len(p) > 4 && p[3] == 0 && (p[4] == handshakeV10 || p[4] == errorPacket)
}

var redisReply = regexp.MustCompile(`(?s)^[+-].{2,}\r\n$`)

func detectRedis(ctx context.Context, addr string) Kind {
	switch response := exchange(ctx, addr, "PING\r\n", readOnce); {
	case redisReply.MatchString(response):
		return KindRedis
	case isMySQLGreeting([]byte(response)): // a busy server that missed greetingTimeout
		return KindMySQL
	}
	return Kind{}
}

func detectPostgres(ctx context.Context, addr string) Kind {
	const sslRequest = "\x00\x00\x00\x08\x04\xd2\x16\x2f"
	if response := exchange(ctx, addr, sslRequest, readOnce); response == "S" || response == "N" {
		return KindPostgres
	}
	return Kind{}
}

func detectHTTP(ctx context.Context, addr string) Kind {
	get := func(path string) string {
		return exchange(ctx, addr, "GET "+path+" HTTP/1.0\r\n\r\n", io.ReadAll)
	}
	switch version := get("/version"); {
	case !strings.HasPrefix(version, "HTTP/1."):
		return Kind{}
	case strings.Contains(version, "HTTPS server"):
		return kindTLS
	case strings.Contains(version, `"etcdserver"`):
		return KindEtcd
	}
	switch leader := get("/v1/status/leader"); {
	case strings.Contains(leader, "\r\nX-Consul-"), strings.Contains(leader, "\r\n\r\n\""):
		return KindConsul
	case ctx.Err() != nil: // it may be a slow Consul
		return Kind{}
	}
	return kindHTTP
}

func detectTLS(ctx context.Context, addr string) Kind {
	conn, err := dial(ctx, addr)
	if err != nil {
		return Kind{}
	}
	defer conn.Close()
	// The certificate does not matter, because nothing is sent after the handshake.
	err = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
	if _, isAlert := errors.AsType[tls.AlertError](err); err == nil || isAlert {
		return kindTLS
	}
	return Kind{}
}

// exchange sends request on a new connection and returns what read receives, even after an error.
func exchange(ctx context.Context, addr, request string, read func(io.Reader) ([]byte, error)) string {
	conn, err := dial(ctx, addr)
	if err != nil {
		return ""
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, request); err != nil {
		return ""
	}
	response, _ := read(io.LimitReader(conn, 4096))
	return string(response)
}

func readOnce(r io.Reader) ([]byte, error) {
	buf := make([]byte, 512)
	n, err := r.Read(buf)
	return buf[:n], err
}

// dial returns a connection that is closed when ctx is done.
func dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err == nil {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
	}
	return conn, err
}
