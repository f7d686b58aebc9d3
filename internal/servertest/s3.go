package servertest

import (
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
)

// Credentials for the S3 server, which accepts any region.
const (
	S3AccessKey = "piton"
	S3SecretKey = "piton-secret"
	S3Region    = "us-east-1"
)

// S3 is a running S3 server: versitygw over a directory, in which every bucket is a
// directory and every object a file.
type S3 struct {
	*Server
	buckets atomic.Int64
}

var sharedS3 shared[*S3]

// StartS3 starts an S3 server for this test.
func StartS3(tb TB) *S3 {
	tb.Helper()
	server, err := startS3()
	return own(tb, server, err)
}

// SharedS3 returns the S3 server that all tests of the binary share.
func SharedS3(tb TB) *S3 {
	tb.Helper()
	return sharedS3.get(tb, startS3)
}

// Endpoint is http://127.0.0.1:PORT; buckets are the first part of the path.
func (s *S3) Endpoint() string { return "http://" + s.Addr() }

// NewBucket makes an empty bucket.
func (s *S3) NewBucket(tb TB) string {
	tb.Helper()
	name := fmt.Sprint("bucket-", s.buckets.Add(1))
	s.must(tb, os.Mkdir(filepath.Join(s.root(), name), 0o700))
	return name
}

func (s *S3) root() string { return filepath.Join(s.dir, "buckets") }

func startS3() (*S3, error) {
	binary, err := findVersitygw()
	if err != nil {
		return nil, err
	}
	dir, err := newDir("s3")
	if err != nil {
		return nil, err
	}
	s := &S3{Server: &Server{
		kind: "s3", binary: binary, dir: dir, stopSignal: syscall.SIGTERM, probe: probeS3,
		args: func(port int) []string {
			return []string{
				"--port", "127.0.0.1:" + strconv.Itoa(port), "--access", S3AccessKey, "--secret", S3SecretKey,
				"--region", S3Region, "--keep-alive", "--quiet", "posix", filepath.Join(dir, "buckets"),
			}
		},
	}}
	if err := os.Mkdir(s.root(), 0o700); err != nil {
		return nil, err
	}
	return s, s.start(freePort)
}

// probeS3 sends an unsigned request, which a running server rejects.
func probeS3(conn net.Conn) error {
	_, err := httpGet(conn, "/", http.StatusForbidden)
	return err
}

// The pinned version of versitygw and its checksums.
var (
	//go:embed versitygw.mod
	versitygwMod []byte
	//go:embed versitygw.sum
	versitygwSum []byte
)

// findVersitygw returns the server from PATH or else builds it into the user's cache.
// The build takes a few minutes, once per version of versitygw and of Go.
func findVersitygw() (string, error) {
	if path, err := find("versitygw", ""); err == nil || errors.Is(err, errUnsupported) {
		return path, err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	bin := filepath.Join(cache, "piton", "bin")
	if err := os.MkdirAll(bin, 0o700); err != nil {
		return "", err
	}
	sum := sha256.New()
	for _, part := range [][]byte{versitygwMod, versitygwSum, []byte(runtime.Version())} {
		sum.Write(part)
	}
	binary := filepath.Join(bin, "versitygw-"+hex.EncodeToString(sum.Sum(nil))[:12])
	unlock, err := lockFile(filepath.Join(bin, "versitygw.lock")) // one test run builds, others wait for it
	if err != nil {
		return "", err
	}
	defer unlock()
	if found, err := exec.LookPath(binary); err == nil {
		return found, nil
	}
	return binary, buildVersitygw(binary)
}

func buildVersitygw(binary string) (err error) {
	dir, err := os.MkdirTemp("", "piton-versitygw-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	err = errors.Join(
		os.WriteFile(filepath.Join(dir, "go.mod"), versitygwMod, 0o600),
		os.WriteFile(filepath.Join(dir, "go.sum"), versitygwSum, 0o600),
	)
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "servertest: building the S3 server versitygw, which takes some minutes, once")
	const made = "versitygw"
	build := exec.Command("go", "build", "-mod=readonly", "-ldflags=-s -w", "-o", made, "github.com/versity/versitygw/cmd/versitygw")
	build.Dir = dir
	build.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=")
	if output, err := build.CombinedOutput(); err != nil {
		return &missingError{fmt.Sprintf("versitygw, which %q could not build (%v: %s),", build, err, output), "none"}
	}
	return installAtomically(filepath.Join(dir, made), binary)
}

// installAtomically copies a program so that other processes never see a partial file.
func installAtomically(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	part := to + ".part"
	if err := os.WriteFile(part, content, 0o700); err != nil {
		return err
	}
	return os.Rename(part, to)
}
