//go:build unix

package cli

import (
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// A pipeline hides the exit code of piton admit, so its output must stop the client.
func TestAdmitWithoutFence(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		server        func(t *testing.T) (url, one, two string)
		admit, client string
	}{
		"psql":                 {sqlServers["PostgreSQL"], "postgres", `psql -1 -v ON_ERROR_STOP=1 "$URL"`},
		"psql by default":      {sqlServers["PostgreSQL"], "postgres", `psql "$URL"`},
		"mariadb":              {sqlServers["MariaDB"], "mysql", `mariadb -u root -h 127.0.0.1 -P "$PORT" "$DB"`},
		"mariadb with --force": {sqlServers["MariaDB"], "mysql", `mariadb --force -u root -h 127.0.0.1 -P "$PORT" "$DB"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			raw, _, _ := c.server(t)
			j := newJob(t, raw)
			j.sql(0, "", "-c", "CREATE TABLE a (v int)")
			u, err := url.Parse(raw)
			if err != nil {
				t.Fatal(err)
			}
			script := exec.Command("sh", "-c", `{ "$PITON" admit `+c.admit+`; echo "INSERT INTO a VALUES (77);"; } | `+c.client)
			script.Env = append(os.Environ(), "PITON_TEST_MAIN=1", "GORACE=atexit_sleep_ms=0", "PITON="+os.Args[0], "URL="+raw, "PORT="+u.Port(), "DB="+u.Path[1:])
			out, _ := script.CombinedOutput()
			if !strings.Contains(string(out), "piton admit failed: no fence") {
				t.Errorf("the client says %q", out)
			}
			j.sql(0, "0\n", "-c", "SELECT count(*) FROM a")
		})
	}
}
