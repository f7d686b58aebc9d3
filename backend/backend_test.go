package backend_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/memlock"
)

func TestOpenCoordinatorRejectsURL(t *testing.T) {
	for raw, want := range map[string]string{
		"":                             "URL is empty",
		"REDISS+cluster://:s3cret@a,b": `add import _ "github.com/pitonlock/piton/redis"`,
		"mariadb://u:s3cret@h/db":      `add import _ "github.com/pitonlock/piton/mysql"`,
		"zookeeper://u:s3cret@h":       `unknown scheme "zookeeper"`,
		"https://h/seal":               "cannot be used as a coordinator",
		"redis:6379":                   "missing scheme",
	} {
		_, _, err := backend.OpenCoordinator(t.Context(), raw)
		urlErr, ok := errors.AsType[*backend.URLError](err)
		if !ok || !strings.Contains(urlErr.Problem, want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("OpenCoordinator(%q) = %v; want a URLError with %q and no password", raw, err, want)
		}
	}
}

// register adds d under a fresh scheme, because registrations outlive the test.
func register(d backend.Driver) string {
	scheme := "test" + rand.Text()
	backend.Register(scheme, d)
	return scheme
}

func TestRegister(t *testing.T) {
	want := memlock.New()
	scheme := register(backend.Driver{
		OpenCoordinator: func(context.Context, string) (piton.Coordinator, func() error, error) {
			return want, func() error { return io.EOF }, nil
		},
		OpenGuard: func(_ context.Context, url string) (piton.Guard, func() error, error) {
			return nil, nil, fmt.Errorf("dial %s: %w", url, piton.ErrUnavailable)
		},
	})
	// A wrapper would hide the optional interfaces of the coordinator.
	got, closeFunc, err := backend.OpenCoordinator(t.Context(), scheme+"://h")
	if err != nil || got != want || closeFunc() != io.EOF {
		t.Errorf("OpenCoordinator = %T, %v; want the driver's results", got, err)
	}
	_, _, err = backend.OpenGuard(t.Context(), scheme+"://u:s3cret@h")
	if !errors.Is(err, piton.ErrUnavailable) || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("OpenGuard = %v; want the driver's error without the password", err)
	}
	defer func() {
		if recover() == nil {
			t.Error("registering a scheme twice did not panic")
		}
	}()
	backend.Register(scheme, backend.Driver{})
}

func TestCanceledOpenClosesLateConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		connected, closed := make(chan struct{}), false
		scheme := register(backend.Driver{
			OpenCoordinator: func(context.Context, string) (piton.Coordinator, func() error, error) {
				cancel()
				<-connected
				return memlock.New(), func() error { closed = true; return nil }, nil
			},
		})
		if _, _, err := backend.OpenCoordinator(ctx, scheme+":"); !errors.Is(err, context.Canceled) {
			t.Errorf("OpenCoordinator = %v; want context.Canceled", err)
		}
		close(connected)
		synctest.Wait()
		if !closed {
			t.Error("the connection was not closed")
		}
	})
}

func TestEachBackendLinksOnlyItsOwnClient(t *testing.T) {
	clients := map[string]string{
		"redis":    "github.com/redis/",
		"etcd":     "go.etcd.io/",
		"consul":   "github.com/hashicorp/",
		"postgres": "github.com/jackc/",
		"mysql":    "github.com/go-sql-driver/",
		"sqlite":   "modernc.org/",
	}
	for module := range clients {
		deps, err := exec.Command("go", "list", "-deps", ".", "../"+module).CombinedOutput()
		if err != nil {
			t.Fatalf("go list: %v\n%s", err, deps)
		}
		for owner, client := range clients {
			if got, want := strings.Contains(string(deps), "\n"+client), owner == module; got != want {
				t.Errorf("importing %s links %s: %v, want %v", module, client, got, want)
			}
		}
	}
}
