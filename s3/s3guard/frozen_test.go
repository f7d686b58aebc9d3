package s3guard_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/s3/s3guard"
)

// holder runs in a subprocess. It seals, writes in a transaction, notifies the test and waits for
// its signal to commit.
func holder() int {
	err := func() error {
		f, err := piton.ParseFence(os.Getenv("HOLDER_FENCE"))
		if err != nil {
			return err
		}
		client, _ := connect(os.Getenv("HOLDER_ENDPOINT"))
		guard, err := s3guard.New(client, os.Getenv("HOLDER_BUCKET"), "app")
		if err != nil {
			return err
		}
		ctx := context.Background()
		if err := guard.Seal(ctx, f); err != nil {
			return err
		}
		return guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
			if err := tx.Put(ctx, "balance", text("late")); err != nil {
				return err
			}
			fmt.Println("ready")
			_, err := bufio.NewReader(os.Stdin).ReadString('\n')
			return err
		})
	}()
	var stale *piton.StaleError
	switch {
	case errors.As(err, &stale):
		fmt.Printf("stale %d %d\n", stale.Fence.Token, stale.Mark.Token)
	case err != nil:
		fmt.Printf("failed: %v\n", err)
	default:
		fmt.Println("written")
	}
	return 0
}

// A worker process is frozen within its transaction. Its successor does not wait for
// it, and its late commit changes nothing.
func TestLongFrozenS3Holder(t *testing.T) {
	p := open(t)
	old, young := fence("frozen", 1), fence("frozen", 2)
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), helperVariable+"=1", "HOLDER_ENDPOINT="+p.endpoint, "HOLDER_BUCKET="+p.bucket, "HOLDER_FENCE="+old.String())
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // ends a stopped process too
		_ = cmd.Wait()
	})
	lines := bufio.NewScanner(out)
	line := func() string {
		if !lines.Scan() {
			t.Fatalf("the holder ended without a word: %v", lines.Err())
		}
		return lines.Text()
	}
	if said := line(); said != "ready" {
		t.Fatalf("the holder says %q; want ready", said)
	}
	must(t, process.Pause(cmd.Process.Pid))
	must(t, p.guard.Seal(t.Context(), young), put(t.Context(), p.guard, young, "balance", "right"))
	must(t, process.Resume(cmd.Process.Pid))
	_, err = fmt.Fprintln(in, "go on")
	must(t, err)
	if said := line(); said != "stale 1 2" {
		t.Errorf("the late commit says %q; want stale 1 2", said)
	}
	p.wants(t, "frozen", "balance", "right")
	if left := p.keys(t, "app/data/"); len(left) != 1 {
		t.Errorf("%q is left; want the successor's object alone", left)
	}
}
