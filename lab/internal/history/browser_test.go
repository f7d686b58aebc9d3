//go:build unix

package history

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	_ "image/png"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
)

// found is what testdata/browser.js reports.
type found struct {
	Errors      []string
	Width, Wide int
	Unreadable  []string
	Shown       []bool
	Saved       map[string]struct {
		Name string
		Data []byte
	}
}

// The page is opened at desktop width and at phone width.
func TestLongReportInBrowser(t *testing.T) {
	t.Parallel()
	script, err := os.ReadFile("testdata/browser.js")
	if err != nil {
		t.Fatal(err)
	}
	report := strings.Replace(page(t, sample()), "<style>", "<script>"+string(script)+"</script><style>", 1)
	reports := make(chan found, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/":
			fmt.Fprint(w, `<iframe src="/report" width="1500" height="900"></iframe><iframe src="/report" width="390" height="800"></iframe>`)
		case "/report":
			fmt.Fprint(w, report)
		case "/found":
			var f found
			if err := json.NewDecoder(r.Body).Decode(&f); err != nil {
				f.Errors = append(f.Errors, err.Error())
			}
			reports <- f
		default:
			http.NotFound(w, r) // a browser asks for an icon
		}
	}))
	defer server.Close()
	browse(t, server.URL)
	for range 2 {
		select {
		case f := <-reports:
			expectReadable(t, f)
		case <-time.After(5 * time.Minute):
			t.Fatal("the browser reports nothing")
		}
	}
}

func expectReadable(t *testing.T, f found) {
	t.Helper()
	if len(f.Errors) > 0 || len(f.Unreadable) > 0 || f.Wide > f.Width {
		t.Errorf("%d pixels wide: errors %q, scrolls to %d, unreadable:\n%s", f.Width, f.Errors, f.Wide, strings.Join(f.Unreadable, "\n"))
	}
	if len(f.Shown) != 2 || f.Shown[0] || !f.Shown[1] {
		t.Errorf("after the second lock was chosen, these are shown: %v", f.Shown)
	}
	if svg := f.Saved["svg"]; !strings.HasSuffix(svg.Name, ".svg") || !bytes.Contains(svg.Data, []byte("<style")) {
		t.Errorf("saved as %q: %.200s", svg.Name, svg.Data)
	}
	picture, kind, err := image.Decode(bytes.NewReader(f.Saved["png"].Data))
	if err != nil || kind != "png" {
		t.Fatalf("saved as %q: %s %v", f.Saved["png"].Name, kind, err)
	}
	colors := map[color.Color]bool{}
	for x := range picture.Bounds().Dx() {
		colors[picture.At(x, picture.Bounds().Dy()/2)] = true
	}
	if len(colors) < 5 {
		t.Errorf("the saved picture is empty: colors %v", colors)
	}
}

// browse opens url in a browser until the test ends.
func browse(t *testing.T, url string) {
	t.Helper()
	browser := servertest.Program(t, "chromium", "chromium")
	dir, err := os.MkdirTemp("", "piton-browser-")
	if err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--disable-dev-shm-usage", "--remote-debugging-port=0", "--user-data-dir=" + dir,
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox")
	}
	command := exec.CommandContext(t.Context(), browser, append(args, url)...)
	command.Env = append(os.Environ(), "TMPDIR="+dir, "HOME="+dir)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	command.WaitDelay = 20 * time.Second
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Wait() // it was told to end
		servertest.Eventually(t, 20*time.Second, func() bool { return os.RemoveAll(dir) == nil }, "the browser's folder is removed")
	})
}
