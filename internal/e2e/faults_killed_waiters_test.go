package e2e

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
)

func init() { helpers["queue-waiter"] = queueWaiter }

// queueWaiter acquires the lock "queue", prints its token and releases it.
func queueWaiter() error {
	c, err := openFor(os.Getenv("WAITER_KIND"), []string{os.Getenv("WAITER_ADDR")})
	if err != nil {
		return err
	}
	l, err := piton.New(c, piton.WithTTL(time.Minute))
	if err != nil {
		return err
	}
	return l.Do(context.Background(), "queue", func(_ context.Context, lease *piton.Lease) error {
		_, err := fmt.Println(int64(lease.Token()))
		return err
	})
}

// queueProcess is a process that waits for the lock "queue".
type queueProcess struct {
	cmd   *exec.Cmd
	lines *bufio.Scanner
}

func startQueueWaiter(t *testing.T, kind, addr string) queueProcess {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), helperVariable+"=queue-waiter", "WAITER_KIND="+kind, "WAITER_ADDR="+addr)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	must(t, err, cmd.Start())
	return queueProcess{cmd, bufio.NewScanner(out)}
}

func (w queueProcess) kill(t *testing.T) {
	t.Helper()
	must(t, w.cmd.Process.Kill())
	_ = w.cmd.Wait() // it was killed
}

// wantServedAfter waits until the process had the lock, with a token above last.
func (w queueProcess) wantServedAfter(t *testing.T, n int, last piton.Token) piton.Token {
	t.Helper()
	if !w.lines.Scan() {
		t.Fatalf("waiter %d exited without output: %v", n, w.cmd.Wait())
	}
	token, err := strconv.ParseInt(w.lines.Text(), 10, 64)
	must(t, err)
	if piton.Token(token) <= last {
		t.Errorf("waiter %d was served with token %d, the one before it with %d", n, token, last)
	}
	return piton.Token(token)
}

// Surviving waiters are served in order. A killed one costs them the claim time, not the rest of
// its session's TTL.
func TestLongKilledWaitersOnConsul(t *testing.T) {
	const waiters = 12
	gone := []int{0, 5, 9}
	addr := servertest.StartConsul(t).Addr()
	consul, err := api.NewClient(&api.Config{Address: addr})
	must(t, err)
	holder := acquire(t, newLocker(t, onConsul(t, addr), piton.WithTTL(time.Minute)), "queue")
	var all []queueProcess
	for n := range waiters {
		all = append(all, startQueueWaiter(t, "consullock", addr))
		servertest.Eventually(t, time.Minute, func() bool {
			queue, _, err := consul.KV().Keys("piton/lock/queue/wait-", "", nil)
			must(t, err)
			return len(queue) == n+1
		}, "a place in the queue")
	}
	for _, n := range gone {
		all[n].kill(t)
	}
	elapsed := startStopwatch(t)
	release(t, holder)
	last := holder.Token()
	for n, w := range all {
		if !slices.Contains(gone, n) {
			last = w.wantServedAfter(t, n, last)
		}
	}
	took := elapsed()
	t.Logf("%d hand-offs in %v", waiters-len(gone), took.Round(time.Millisecond))
	if took > 20*time.Second { // sessions last a minute
		t.Errorf("it took %v", took)
	}
	for n, w := range all {
		if !slices.Contains(gone, n) {
			must(t, w.cmd.Wait())
		}
	}
}

// Of 100 waiting processes, 30 are killed. The others are served in arrival order, with few
// commands each and without waiting for the dead.
func TestLongKilledWaitersOnRedis(t *testing.T) {
	const waiters, killed = 100, 30
	server := servertest.StartRedis(t)
	holder := acquire(t, newLocker(t, onRedis(t, server.Addr()), piton.WithTTL(time.Minute)), "queue")
	var all []queueProcess
	for n := range waiters {
		all = append(all, startQueueWaiter(t, "redislock", server.Addr()))
		servertest.Eventually(t, time.Minute, func() bool {
			return server.Command(t, "ZCARD", "piton:{queue}:queue") == int64(n+1)
		}, "a place in the queue")
	}
	gone := rand.Perm(waiters)[:killed]
	for _, n := range gone {
		all[n].kill(t)
	}
	scripts := scriptsRun(t, server)
	began, elapsed := time.Now(), startStopwatch(t)
	release(t, holder)
	last := holder.Token()
	for n, w := range all {
		if !slices.Contains(gone, n) {
			last = w.wantServedAfter(t, n, last)
		}
	}
	took := elapsed()
	for n, w := range all {
		if !slices.Contains(gone, n) {
			must(t, w.cmd.Wait())
		}
	}
	perHandOff := float64(scriptsRun(t, server)-scripts) / (waiters - killed)
	t.Logf("%d hand-offs in %v, %.1f scripts for each", waiters-killed, took.Round(time.Millisecond), perHandOff)
	polls := float64(time.Since(began) / (5 * time.Second)) // that each waiter makes on its own
	if perHandOff > 4+polls {
		t.Errorf("%.1f scripts per hand-off; want at most %.0f", perHandOff, 4+polls)
	}
	if took > redislock.Claim+10*time.Second { // waiting for each dead one would take 30 s
		t.Errorf("it took %v", took)
	}
}

// scriptsRun is how many scripts the server has run.
func scriptsRun(t *testing.T, server *servertest.Redis) (n int) {
	t.Helper()
	text, _ := server.Command(t, "INFO", "commandstats").(string)
	for _, m := range regexp.MustCompile(`cmdstat_eval(?:sha)?:calls=(\d+)`).FindAllStringSubmatch(text, -1) {
		calls, err := strconv.Atoi(m[1])
		must(t, err)
		n += calls
	}
	return n
}
