package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/pitontest"
	"github.com/pitonlock/piton/sqlguard"
)

// A failureRecorder collects failures instead of failing the test.
type failureRecorder struct {
	testing.TB
	failures []string
}

func (l *failureRecorder) Fatalf(format string, args ...any) {
	l.Errorf(format, args...)
	runtime.Goexit()
}

func (l *failureRecorder) Errorf(format string, args ...any) {
	l.failures = append(l.failures, fmt.Sprintf(format, args...))
}

var twoAccounts = pitontest.WithSetup("CREATE TABLE accounts (id VARCHAR(9) PRIMARY KEY, balance BIGINT)", "INSERT INTO accounts VALUES ('a', 100), ('b', 0)")

const (
	balance  = "SELECT balance FROM accounts WHERE id = 'a'"
	set      = "UPDATE accounts SET balance = %d WHERE id = 'a'"
	withdraw = "/* as some\nlibraries */ UPDATE accounts SET balance = balance - 1 WHERE id = 'a'"
	deposit  = "-- name: Deposit :exec\nUPDATE accounts SET balance = balance + 1 WHERE id = 'b'"
)

// Every section but the first has one bug, on the line marked "fault".
var sections = []struct {
	name string
	run  func(env *pitontest.Env, lease *piton.Lease, before int) error
}{
	{"correct", func(env *pitontest.Env, lease *piton.Lease, _ int) error {
		return env.Guard().Tx(lease.Context(), lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			var now int
			if err := tx.QueryRowContext(ctx, balance).Scan(&now); err != nil {
				return err
			}
			if _, err := tx.ExecContext(ctx, fmt.Sprintf(set, now-1)); err != nil {
				return err
			}
			_, err := tx.ExecContext(ctx, deposit)
			return err
		})
	}},
	{"a statement without a fence", func(env *pitontest.Env, lease *piton.Lease, _ int) error {
		var now int
		if err := env.DB().QueryRowContext(lease.Context(), balance).Scan(&now); err != nil {
			return err
		}
		_, err := env.DB().ExecContext(lease.Context(), fmt.Sprintf(set, now-1)) // fault: a statement without a fence
		return err
	}},
	{"a transaction without a fence", func(env *pitontest.Env, lease *piton.Lease, _ int) error {
		tx, err := env.DB().BeginTx(lease.Context(), nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(lease.Context(), withdraw); err != nil { // fault: a transaction without a fence
			return err
		}
		return tx.Commit()
	}},
	{readBefore, func(env *pitontest.Env, lease *piton.Lease, before int) error {
		return env.Guard().Tx(lease.Context(), lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, fmt.Sprintf(set, before-1))
			return err
		})
	}},
	{"two transactions", func(env *pitontest.Env, lease *piton.Lease, _ int) error {
		for _, statement := range []string{withdraw, deposit} {
			err := env.Guard().Tx(lease.Context(), lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, statement) // fault: two transactions
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	}},
	{"a write after the transaction", func(env *pitontest.Env, lease *piton.Lease, _ int) error {
		err := env.Guard().Tx(lease.Context(), lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, withdraw)
			return err
		})
		if err != nil {
			return err
		}
		_, err = env.DB().ExecContext(lease.Context(), deposit) // fault: a write after the transaction
		return err
	}},
}

const readBefore = "a read before the lock"

// faultLine returns the location of a section's bug as Explore prints it, or "" if it has none.
func faultLine(t *testing.T, section string) string {
	t.Helper()
	for _, file := range []string{"explore_test.go", "explore_service_test.go"} {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(source), "\n") {
			if strings.HasSuffix(line, "// fault: "+section) {
				return fmt.Sprintf("%s:%d: ", file, i+1)
			}
		}
	}
	return ""
}

// reusedPostgres empties one database before each run, which is faster than creating one.
func reusedPostgres() func(testing.TB) (driver, dsn string) {
	var d *servertest.Database
	return func(tb testing.TB) (string, string) {
		if d == nil {
			d = servertest.SharedPostgres(tb).NewDatabase(tb)
		} else {
			d.Query(tb, "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
		}
		return "pgx", d.DSN()
	}
}

// Explore accepts a correct section and names the faulty statement in the others.
func TestExploreFindsBugs(t *testing.T) {
	testExploreFindsBugs(t, map[string]func() []pitontest.Option{
		"SQLite": func() []pitontest.Option { return nil },
	})
}

func TestLongExploreFindsBugsOnServers(t *testing.T) {
	testExploreFindsBugs(t, map[string]func() []pitontest.Option{
		"PostgreSQL": func() []pitontest.Option {
			return []pitontest.Option{pitontest.WithDatabase(sqlguard.Postgres, reusedPostgres())}
		},
		"MariaDB": func() []pitontest.Option {
			return []pitontest.Option{pitontest.WithDatabase(sqlguard.MySQL, func(tb testing.TB) (string, string) { return "mysql", mariadbDSN(tb) })}
		},
	})
}

func testExploreFindsBugs(t *testing.T, databases map[string]func() []pitontest.Option) {
	for storage, options := range databases {
		for _, s := range sections {
			t.Run(storage+"/"+s.name, func(t *testing.T) {
				t.Parallel()
				recorder := &failureRecorder{TB: t}
				pitontest.Explore(recorder, func(env *pitontest.Env) {
					var before int
					if s.name == readBefore {
						_ = env.DB().QueryRowContext(env.Context(), balance).Scan(&before) // fault: a read before the lock
					}
					_ = env.Locker().Do(env.Context(), "accounts", func(_ context.Context, lease *piton.Lease) error {
						return s.run(env, lease, before)
					})
				}, append(options(), twoAccounts)...)
				for _, failure := range recorder.failures {
					t.Log(failure)
				}
				switch fault := faultLine(t, s.name); {
				case fault == "" && len(recorder.failures) > 0:
					t.Error("a correct section was reported")
				case fault != "" && (len(recorder.failures) != 1 || !strings.Contains(recorder.failures[0], fault)):
					t.Errorf("%d reports; want one that names %q", len(recorder.failures), fault)
				}
			})
		}
	}
}

// Drivers report no row count for a stored routine, so its writes must be inferred from the state.
func TestLongExploreDetectsStoredRoutines(t *testing.T) {
	const body = "UPDATE accounts SET balance = balance - n WHERE id = 'a'"
	postgres := func() pitontest.Option { return pitontest.WithDatabase(sqlguard.Postgres, reusedPostgres()) }
	mariadb := func() pitontest.Option {
		return pitontest.WithDatabase(sqlguard.MySQL, func(tb testing.TB) (string, string) { return "mysql", mariadbDSN(tb) })
	}
	for _, tt := range []struct {
		database   func() pitontest.Option
		make, take string
	}{
		{postgres, "CREATE FUNCTION take(n bigint) RETURNS void LANGUAGE sql BEGIN ATOMIC " + body + "; END", "SELECT take(1)"},
		{postgres, "CREATE PROCEDURE take(n bigint) LANGUAGE sql BEGIN ATOMIC " + body + "; END", "CALL take(1)"},
		{mariadb, "CREATE PROCEDURE take(n bigint) " + body, "CALL take(1)"},
	} {
		for name, section := range map[string]func(env *pitontest.Env, lease *piton.Lease){
			"": func(env *pitontest.Env, lease *piton.Lease) {
				_ = env.Guard().Tx(lease.Context(), lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
					var before int
					if err := tx.QueryRowContext(ctx, "SELECT sum(balance) FROM accounts").Scan(&before); err != nil {
						return err
					}
					_, err := tx.ExecContext(ctx, tt.take)
					return err
				})
			},
			"a function without a fence": func(env *pitontest.Env, lease *piton.Lease) {
				_, _ = env.DB().ExecContext(lease.Context(), tt.take) // fault: a function without a fence
			},
		} {
			t.Run(tt.make+"/"+name, func(t *testing.T) {
				recorder := &failureRecorder{TB: t}
				pitontest.Explore(recorder, func(env *pitontest.Env) {
					_ = env.Locker().Do(env.Context(), "accounts", func(_ context.Context, lease *piton.Lease) error {
						section(env, lease)
						return nil
					})
				}, tt.database(), twoAccounts, pitontest.WithSetup(tt.make))
				fault := faultLine(t, name)
				if failures := strings.Join(recorder.failures, "\n"); (fault == "") != (failures == "") || !strings.Contains(failures, fault) {
					t.Errorf("got %q; want one that names %q", failures, fault)
				}
			})
		}
	}
}

// Several freeze points expose this bug. It is reported once, and only the stale read is blamed.
func TestLongExploreReportsBugOnce(t *testing.T) {
	recorder := &failureRecorder{TB: t}
	pitontest.Explore(recorder, func(env *pitontest.Env) {
		before, done := -1, false
		for try := 0; !done && try < 3; try++ {
			done = env.Locker().Do(env.Context(), "accounts", func(ctx context.Context, lease *piton.Lease) error {
				if before < 0 {
					_ = env.DB().QueryRowContext(ctx, balance).Scan(&before) // fault: a read that is kept
				}
				return env.Guard().Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
					_, err := tx.ExecContext(ctx, fmt.Sprintf(set, before-1))
					return err
				})
			}) == nil
		}
	}, twoAccounts)
	want := "again under each new lease:\n\t" + faultLine(t, "a read that is kept") + balance + "\nThe storage has"
	if len(recorder.failures) != 1 || !strings.Contains(recorder.failures[0], want) {
		t.Errorf("got %q; want one that says %q", recorder.failures, want)
	}
}

func TestLongExploreReportsIgnoredRejection(t *testing.T) {
	recorder := &failureRecorder{TB: t}
	pitontest.Explore(recorder, func(env *pitontest.Env) {
		for _, statement := range []string{withdraw, deposit} {
			_ = env.Locker().Do(env.Context(), statement, func(ctx context.Context, lease *piton.Lease) error {
				return env.Guard().Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
					_, err := tx.ExecContext(ctx, statement)
					return err
				})
			})
		}
	}, twoAccounts)
	if failures := strings.Join(recorder.failures, "\n"); !strings.Contains(failures, "ignored rejection") || strings.Contains(failures, "stale read") {
		t.Errorf("got %q", recorder.failures)
	}
}

func TestLongExploreAllowsWritesBeforeLock(t *testing.T) {
	pitontest.Explore(t, func(env *pitontest.Env) {
		_, _ = env.DB().ExecContext(env.Context(), deposit) // counts attempts
		_ = env.Locker().Do(env.Context(), "accounts", func(ctx context.Context, lease *piton.Lease) error {
			return env.Guard().Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, withdraw)
				return err
			})
		})
	}, twoAccounts, pitontest.WithState(balance))
}

func TestLongExploreSuggestsHTTPGuard(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer service.Close()
	recorder := &failureRecorder{TB: t}
	pitontest.Explore(recorder, func(env *pitontest.Env) {
		client := &http.Client{Transport: env.Transport(nil)}
		_ = env.Locker().Do(env.Context(), "accounts", func(context.Context, *piton.Lease) error {
			resp, err := client.Post(service.URL, "text/plain", nil)
			if err != nil {
				return err
			}
			return resp.Body.Close()
		})
	})
	if len(recorder.failures) != 1 || !strings.Contains(recorder.failures[0], "httpguard.Handler in the service") {
		t.Errorf("got %q; want one that names httpguard", recorder.failures)
	}
}

// A section of about ten calls is cheap enough for a unit test.
func TestLongExploreIsQuick(t *testing.T) {
	const statements = 6
	before := exploreCPUTime(t)
	pitontest.Explore(t, func(env *pitontest.Env) {
		_ = env.Locker().Do(env.Context(), "accounts", func(ctx context.Context, lease *piton.Lease) error {
			return env.Guard().Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
				for range statements {
					if _, err := tx.ExecContext(ctx, withdraw); err != nil {
						return err
					}
				}
				return nil
			})
		})
	}, twoAccounts)
	if used := exploreCPUTime(t) - before; used > 2*time.Second {
		t.Errorf("used %v of CPU time; want at most 2s", used)
	}
}

// exploreCPUTime returns the CPU time of the process. Unlike elapsed time, it does not grow with
// the load on the machine. Tests that use it must not be parallel.
func exploreCPUTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func TestLongExploreRejectsInvalidSections(t *testing.T) {
	write := func(statement string) func(env *pitontest.Env) {
		return func(env *pitontest.Env) { _, _ = env.DB().Exec(statement) }
	}
	for want, section := range map[string]func(env *pitontest.Env){
		"made no storage calls":      func(*pitontest.Env) {},
		"no such table":              write("UPDATE acounts SET balance = 0"),
		"wrote nothing":              write("UPDATE accounts SET balance = 0 WHERE id = 'c'"),
		"not deterministic":          write("UPDATE accounts SET balance = random()"),
		"the section called t.Fatal": func(*pitontest.Env) { runtime.Goexit() },
		"section's open transaction": func(env *pitontest.Env) {
			tx, err := env.DB().Begin()
			if err != nil {
				return
			}
			defer tx.Rollback()
			_, _ = tx.Exec(withdraw)
			if other, err := env.DB().Conn(env.Context()); err == nil {
				defer other.Close()
				_, _ = other.ExecContext(env.Context(), "PRAGMA busy_timeout = 0")
				_, _ = other.ExecContext(env.Context(), deposit)
			}
		},
	} {
		recorder := &failureRecorder{TB: t}
		done := make(chan struct{})
		go func() {
			defer close(done)
			pitontest.Explore(recorder, section, twoAccounts)
		}()
		<-done
		if len(recorder.failures) != 1 || !strings.Contains(recorder.failures[0], want) {
			t.Errorf("got %q; want one that says %q", recorder.failures, want)
		}
	}
}
