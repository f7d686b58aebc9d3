package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

// ledgered is like fenced, with the ledger on.
func ledgered(t *testing.T, m sqlfence.Mode, test func(t *testing.T, b sqlBackend, dsn string, s *sqlStore, fences *sqlfence.Fences)) {
	t.Helper()
	ledgeredOn(t, guardBackends, m, test)
}

var primaryBackends = slices.DeleteFunc(slices.Clone(guardBackends), sqlBackend.isAlternateDriver)

func ledgeredOn(t *testing.T, backends []sqlBackend, m sqlfence.Mode, test func(t *testing.T, b sqlBackend, dsn string, s *sqlStore, fences *sqlfence.Fences)) {
	t.Helper()
	eachOf(t, backends, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		must(t, fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: lockOfK(s.dialect), Mode: m}))
		must(t, fences.StartLedger(t.Context(), sqlfence.MinLedger))
		test(t, b, dsn, s, fences)
	})
}

// isAlternateDriver reports whether another backend covers the same database and guard.
func (b sqlBackend) isAlternateDriver() bool {
	return b.name == "postgres-pq" || b.name == "mariadb-found-rows" || b.name == "sqlite-mattn"
}

// verdicts returns the proof and its verdicts for tokens, overlap and unfenced writes.
func verdicts(t *testing.T, fences *sqlfence.Fences) (*sqlfence.Proof, string) {
	t.Helper()
	p, err := fences.Verify(t.Context(), 0)
	must(t, err)
	words := make([]string, len(p.Claims))
	for i, c := range p.Claims {
		words[i] = string(c.Verdict)
		if (c.Verdict == sqlfence.Holds) != (c.Count == 0 && len(c.Found) == 0) {
			t.Errorf("%s %s with %d findings", c.Name, c.Verdict, c.Count)
		}
	}
	return p, strings.Join(words, " ")
}

func wantVerdicts(t *testing.T, fences *sqlfence.Fences, want string) *sqlfence.Proof {
	t.Helper()
	p, got := verdicts(t, fences)
	if got != want {
		t.Errorf("verdicts %q; want %q: %+v", got, want, p)
	}
	return p
}

// The ledger stays accurate with several writers per holder, a holder frozen past its lease,
// rollbacks and transactions under several locks.
func TestLongLedgerWithFrozenHolder(t *testing.T) {
	ledgered(t, sqlfence.Enforce, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore, fences *sqlfence.Fences) {
		const holders, writers, writes = 3, 4, 5
		ctx := t.Context()
		frozen := startHolder(t, b, dsn, fence("n:k", 1, "frozen"), "before")
		frozen.freeze()
		other := fence("n:other", 1, "h")
		must(t, s.Seal(ctx, other))
		for i := range holders {
			f := fence("n:k", piton.Token(i+2), fmt.Sprint("h", i))
			must(t, s.Seal(ctx, f))
			var all sync.WaitGroup
			for range writers {
				all.Go(func() {
					for v := range writes {
						err := s.TxAll(ctx, []piton.Fence{f, other}, func(ctx context.Context, tx *sql.Tx) error {
							n := numbers{tx, s.dialect}
							return errors.Join(n.Write(ctx, "k", int64(v)), n.Write(ctx, "other", 1), n.Write(ctx, "k", int64(v)))
						})
						if err != nil {
							t.Error(err)
						}
					}
				})
			}
			all.Wait()
			changed := errors.New("changed my mind")
			if err := s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
				return errors.Join(numbers{tx, s.dialect}.Write(ctx, "k", -1), changed)
			}); !errors.Is(err, changed) {
				t.Error(err)
			}
		}
		frozen.thaw()
		if line := frozen.line(); line != "stale 1 4" {
			t.Errorf("the frozen holder says %q", line)
		}
		p := wantVerdicts(t, fences, "holds holds holds")
		if p.Verdict() != sqlfence.Holds || p.Seals != holders+2 || p.Writes != 2*holders*writers*writes || p.Since <= 0 {
			t.Errorf("%d seals and %d writes since %v; want %d and %d", p.Seals, p.Writes, p.Since, holders+2, 2*holders*writers*writes)
		}
	})
}

// Verify detects each kind of manual tampering.
func TestLongLedgerFindsBrokenHistories(t *testing.T) {
	const entry = "INSERT INTO piton_ledger (at_us, fence, lock_name, token, holder, mark_token, mark_holder, who) SELECT at_us, 'numbers', 'n:k', %s, 'psql' FROM piton_ledger WHERE lock_name IS NULL"
	deleteLastEntry := func(s *sqlStore, t *testing.T) {
		var last int64
		must(t, s.db.QueryRow("SELECT MAX(id) FROM piton_ledger").Scan(&last))
		s.exec(t, fmt.Sprintf("DELETE FROM piton_ledger WHERE id = %d", last))
	}
	for _, c := range []struct {
		name, want, finding string
		do                  func(t *testing.T, s *sqlStore)
	}{
		{"a mark is set back", "violated holds holds", `the mark of "n:k" went from token 7 to 3`, func(t *testing.T, s *sqlStore) {
			s.exec(t, "UPDATE piton_marks SET token = 3")
		}},
		{"a mark gets another holder", "violated holds holds", `"n:k" went from token 7 to that of another holder`, func(t *testing.T, s *sqlStore) {
			s.exec(t, "UPDATE piton_marks SET holder = 'twin'")
		}},
		{"a removed mark comes back lower", "violated holds holds", `"n:k" went from token 7 to 6`, func(t *testing.T, s *sqlStore) {
			s.exec(t, "DELETE FROM piton_marks")
			must(t, s.Seal(t.Context(), fence("n:k", 6, "h")))
		}},
		{"a removed mark comes back higher", "holds holds holds", "", func(t *testing.T, s *sqlStore) {
			s.exec(t, "DELETE FROM piton_marks")
			must(t, s.Seal(t.Context(), fence("n:k", 8, "h")))
		}},
		{"a mark is set back without an entry", "violated holds holds", "from token 7 to 3 without a ledger entry", func(t *testing.T, s *sqlStore) {
			s.exec(t, "UPDATE piton_marks SET token = 3")
			deleteLastEntry(s, t)
		}},
		{"a mark is removed without an entry", "violated holds holds", "with token 7 was deleted", func(t *testing.T, s *sqlStore) {
			s.exec(t, "DELETE FROM piton_marks")
			deleteLastEntry(s, t)
		}},
		{"a mark is raised without an entry", "unknown holds holds", "from token 7 to 9 without a ledger entry", func(t *testing.T, s *sqlStore) {
			must(t, s.Seal(t.Context(), fence("n:k", 9, "h")))
			deleteLastEntry(s, t)
		}},
		{"a write under an old fence", "holds violated holds", `numbers was written under token 5 of "n:k" while the mark was 7`, func(t *testing.T, s *sqlStore) {
			s.exec(t, fmt.Sprintf(entry, "5, 'old', 5, 'old'"))
		}},
		{"a write of a twin", "holds violated holds", `under token 7 of "n:k" while the mark was that of another holder`, func(t *testing.T, s *sqlStore) {
			s.exec(t, fmt.Sprintf(entry, "7, 'twin', 7, 'twin'"))
		}},
		{"a write without a fence", "holds holds violated", `UPDATE of `, func(t *testing.T, s *sqlStore) {
			must(t, s.unfenced(t.Context(), "UPDATE numbers SET v = 8 WHERE k = 'k'"))
		}},
		{"a trigger was disabled", "holds unknown unknown", "numbers: ", func(t *testing.T, s *sqlStore) {
			var name string
			must(t, s.db.QueryRow(map[sqlguard.Dialect]string{
				sqlguard.Postgres: "SELECT tgname FROM pg_trigger WHERE tgname LIKE 'piton_fence%' AND tgname NOT LIKE '%truncate'",
				sqlguard.MySQL:    "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = DATABASE() AND TRIGGER_NAME LIKE 'piton_fence%' LIMIT 1",
				sqlguard.SQLite:   "SELECT name FROM sqlite_master WHERE type = 'trigger' AND name LIKE 'piton_fence%' LIMIT 1",
			}[s.dialect]).Scan(&name))
			if s.dialect == sqlguard.Postgres {
				s.exec(t, "ALTER TABLE numbers DISABLE TRIGGER "+name)
				s.exec(t, "ALTER TABLE numbers ENABLE TRIGGER "+name)
			} else {
				s.exec(t, "DROP TRIGGER "+name)
			}
		}},
		{"privileges are granted", "holds holds holds", "", func(t *testing.T, s *sqlStore) {
			if s.dialect == sqlguard.Postgres {
				s.exec(t, "GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC")
				s.exec(t, "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO CURRENT_USER WITH GRANT OPTION")
			}
		}},
		{"all triggers of a mark are gone", "unknown holds holds", "triggers on piton_marks are missing", func(t *testing.T, s *sqlStore) {
			if s.dialect == sqlguard.Postgres {
				s.exec(t, "ALTER TABLE piton_marks DISABLE TRIGGER piton_record_mark")
				s.exec(t, "ALTER TABLE piton_marks ENABLE TRIGGER piton_record_mark")
			} else {
				s.exec(t, "DROP TRIGGER piton_record_mark_update")
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			ledgeredOn(t, primaryBackends, sqlfence.Observe, func(t *testing.T, b sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
				ctx := t.Context()
				before, f := fence("n:k", 5, "old"), fence("n:k", 7, "h")
				must(t, s.Seal(ctx, before), s.put(ctx, before, "k", 5), s.Seal(ctx, f), s.put(ctx, f, "k", 7))
				wantVerdicts(t, fences, "holds holds holds")
				c.do(t, s)
				p := wantVerdicts(t, fences, c.want)
				if all := fmt.Sprintf("%+v", p.Claims); !strings.Contains(all, c.finding) {
					t.Errorf("missing %q in %s", c.finding, all)
				}
			})
		})
	}
}

// SQL that forges an admission succeeds on PostgreSQL, and the ledger shows it.
func TestLongLedgerShowsAForgedAdmission(t *testing.T) {
	ledgered(t, sqlfence.Enforce, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
		if s.dialect != sqlguard.Postgres {
			return // their triggers recheck the mark
		}
		ctx := t.Context()
		must(t, s.Seal(ctx, fence("n:k", 5, "old")), s.Seal(ctx, fence("n:k", 7, "h")))
		tx, err := s.db.BeginTx(ctx, nil)
		must(t, err)
		_, err = tx.ExecContext(ctx, `SELECT set_config('piton.admitted', txid_current()::text || ' ' || 'piton_marks'::regclass::oid::text || ':' || encode('n:k', 'hex') || '=5 ', true)`)
		must(t, err, numbers{tx, s.dialect}.Write(ctx, "k", 1), tx.Commit())
		p := wantVerdicts(t, fences, "holds violated holds")
		if found := p.Claims[1].Found[0]; len(found.Entries) != 2 || found.Entries[0].Fence.Token != 7 || found.Entries[1].Fence.Token != 5 || found.Entries[1].Who == "" {
			t.Errorf("found %+v; want the seal of 7 and the write under 5", found)
		}
	})
}

// A period that the ledger does not cover is unknown.
func TestLongLedgerReportsMissingCoverage(t *testing.T) {
	ledgered(t, sqlfence.Enforce, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
		p, err := fences.Verify(t.Context(), time.Hour)
		must(t, err)
		if p.Verdict() != sqlfence.Unknown || !strings.Contains(fmt.Sprint(p), "goes back") {
			t.Errorf("an hour, on a ledger that has just begun: %+v", p)
		}
		must(t, fences.StopLedger(t.Context()))
		if _, err := fences.Verify(t.Context(), 0); !errors.Is(err, sqlfence.ErrNoLedger) {
			t.Errorf("without a ledger: %v", err)
		}
		f := fence("n:k", 1, "h")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "k", 1))
		must(t, fences.StartLedger(t.Context(), sqlfence.MinLedger), s.put(t.Context(), f, "k", 2))
		if p := wantVerdicts(t, fences, "holds holds holds"); p.Seals != 0 || p.Writes != 1 {
			t.Errorf("started late, it has %d seals and %d writes; want 0 and 1", p.Seals, p.Writes)
		}
		// Uninstalling the last fence keeps the ledger.
		must(t, fences.Uninstall(t.Context(), "numbers"), s.Seal(t.Context(), fence("n:k", 2, "h")))
		if p := wantVerdicts(t, fences, "holds unknown unknown"); p.Seals != 1 || p.Writes != 1 {
			t.Errorf("without a fence, it has %d seals and %d writes; want 1 and 1", p.Seals, p.Writes)
		}
		must(t, fences.StopLedger(t.Context()))
		if left := s.catalog(t); strings.Contains(left, "piton_ledger") || strings.Contains(left, "piton_fences") {
			t.Errorf("without a fence and a ledger the schema has %s", left)
		}
		if err := fences.StartLedger(t.Context(), sqlfence.MinLedger); err == nil || !strings.Contains(err.Error(), "install one first") {
			t.Errorf("a ledger without a fence: %v", err)
		}
	})
}

// The ledger's size is bounded, and the remaining entries can still be verified.
func TestLongLedgerPrunesOldEntries(t *testing.T) {
	ledgeredOn(t, primaryBackends, sqlfence.Enforce, func(t *testing.T, b sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
		ctx := t.Context()
		f := fence("n:k", 1, "h")
		must(t, s.Seal(ctx, f))
		for i := range sqlfence.MinLedger + 20 {
			must(t, s.put(ctx, f, "k", int64(i)))
		}
		var n int
		must(t, s.db.QueryRow("SELECT COUNT(*) FROM piton_ledger").Scan(&n))
		if n != sqlfence.MinLedger {
			t.Errorf("%d entries; want %d", n, sqlfence.MinLedger)
		}
		if p := wantVerdicts(t, fences, "holds holds holds"); p.Seals != 0 || p.Writes != n {
			t.Errorf("%d seals, %d writes; want 0 and %d", p.Seals, p.Writes, n)
		}
		must(t, fences.StartLedger(ctx, 2*sqlfence.MinLedger))
		if p := wantVerdicts(t, fences, "holds holds holds"); p.Writes != n*9/10 {
			t.Errorf("%d writes after it was told to keep more; want %d", p.Writes, n*9/10)
		}
		s.exec(t, "UPDATE piton_marks SET token = token + 2")
		s.exec(t, "UPDATE piton_marks SET token = token - 1")
		wantVerdicts(t, fences, "violated holds holds")
	})
}

// MySQL lists the triggers of all databases together, and the ledger's have the same names in each.
func TestLongLedgersInTwoDatabasesOfOneServer(t *testing.T) {
	b := sqlBackends[2] // MariaDB
	for range 2 {
		s := b.open(t, b.dsn(t))
		s.exec(t, "CREATE TABLE numbers (k varchar(9) PRIMARY KEY, v bigint NOT NULL)")
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err, fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: "k", Mode: sqlfence.Enforce}))
		must(t, fences.StartLedger(t.Context(), sqlfence.MinLedger), s.Seal(t.Context(), fence("k", 1, "h")))
		if p := wantVerdicts(t, fences, "holds holds holds"); p.Seals != 1 {
			t.Errorf("%d seals recorded; want 1", p.Seals)
		}
	}
}

// sql_safe_updates rejects statements without a key condition.
func TestLongLedgerIsSwitchedUnderSafeUpdates(t *testing.T) {
	for _, b := range withDialects(sqlBackends, sqlguard.MySQL) {
		s := b.open(t, b.dsn(t)+"&sql_safe_updates=1")
		must(t, s.Migrate(t.Context()))
		s.exec(t, "CREATE TABLE numbers (k varchar(600) PRIMARY KEY, v bigint NOT NULL)")
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err, fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: lockOfK(s.dialect), Mode: sqlfence.Observe}))
		must(t, fences.StartLedger(t.Context(), sqlfence.MinLedger), fences.StartLedger(t.Context(), 2*sqlfence.MinLedger))
		wantVerdicts(t, fences, "holds holds holds")
		must(t, fences.StopLedger(t.Context()))
	}
}

// Pruning skips an uncommitted entry instead of blocking another lock's seal.
func TestLongLedgerPruningSkipsOpenTransactions(t *testing.T) {
	ledgered(t, sqlfence.Enforce, func(t *testing.T, b sqlBackend, _ string, s *sqlStore, _ *sqlfence.Fences) {
		if b.dialect != sqlguard.MySQL || b.isAlternateDriver() {
			return // PostgreSQL does not see such entries, SQLite has one writer
		}
		long := fence("n:k", 1, "long")
		must(t, s.Seal(t.Context(), long))
		must(t, s.Tx(t.Context(), long, func(ctx context.Context, tx *sql.Tx) error {
			must(t, numbers{tx, s.dialect}.Write(ctx, "k", 1))
			var entry int64
			must(t, tx.QueryRowContext(ctx, "SELECT MAX(id) FROM piton_ledger").Scan(&entry))
			s.exec(t, fmt.Sprintf("INSERT INTO piton_ledger (id, at_us, who) VALUES (%d, 0, '')", entry+sqlfence.MinLedger-1))
			ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
			defer cancel()
			return s.Seal(ctx, fence("n:other", 1, "h"))
		}))
	})
}

// A restarted ledger has high IDs and few rows. Pruning it must not take gap locks that block writers.
func TestLongLedgerRestartDoesNotBlockWriters(t *testing.T) {
	ledgered(t, sqlfence.Enforce, func(t *testing.T, b sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
		if b.dialect == sqlguard.SQLite || b.isAlternateDriver() {
			return // SQLite has one writer
		}
		ctx := t.Context()
		s.exec(t, map[sqlguard.Dialect]string{
			sqlguard.Postgres: "SELECT setval(pg_get_serial_sequence('piton_ledger', 'id'), 5000)",
			sqlguard.MySQL:    "ALTER TABLE piton_ledger AUTO_INCREMENT = 5000",
		}[s.dialect])
		must(t, s.Seal(ctx, fence("n:a", 1, "h")), s.Seal(ctx, fence("n:b", 1, "h")))
		must(t, fences.StopLedger(ctx), fences.StartLedger(ctx, sqlfence.MinLedger))
		var all []*sql.Tx
		for _, k := range []string{"a", "b"} {
			tx, err := s.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
			must(t, err, s.Admit(ctx, tx, fence("n:"+k, 1, "h")), numbers{tx, s.dialect}.Write(ctx, k, 1))
			all = append(all, tx)
		}
		must(t, all[0].Commit(), all[1].Commit())
		wantVerdicts(t, fences, "holds holds holds")
	})
}

// Installing fences and restarting the ledger does not fail concurrent seals and writes.
func TestLongLedgerRestartsUnderLoad(t *testing.T) {
	ledgeredOn(t, primaryBackends, sqlfence.Enforce, func(t *testing.T, b sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
		ctx, stop := context.WithCancel(t.Context())
		s.exec(t, "CREATE TABLE more (k integer)")
		var all sync.WaitGroup
		defer all.Wait()
		defer stop()
		for i := range 3 {
			all.Go(func() {
				key := fmt.Sprint(i)
				for token := piton.Token(1); ctx.Err() == nil; token++ {
					f := fence("n:"+key, token, "h")
					if err := errors.Join(s.Seal(t.Context(), f), s.put(t.Context(), f, key, int64(token)), s.put(t.Context(), f, key, 0)); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		for range 10 {
			must(t, fences.Install(t.Context(), sqlfence.Fence{Table: "more", Lock: "'more'", Mode: sqlfence.Enforce}),
				fences.StopLedger(t.Context()), fences.StartLedger(t.Context(), sqlfence.MinLedger), fences.StartLedger(t.Context(), 2*sqlfence.MinLedger))
			wantVerdicts(t, fences, "holds holds holds")
		}
		stop()
		all.Wait()
		wantVerdicts(t, fences, "holds holds holds")
	})
}

// Holders replace each other rapidly, each with several writers. Entries must still be in order.
func TestLongLedgerIsInCommitOrder(t *testing.T) {
	ledgeredOn(t, primaryBackends, sqlfence.Enforce, func(t *testing.T, b sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
		const seals = 25
		ctx, stop := context.WithCancel(t.Context())
		wrote := make(chan struct{}, 1)
		var newest atomic.Int64
		var all sync.WaitGroup
		newest.Store(1)
		must(t, fences.StartLedger(ctx, sqlfence.MaxLedger), s.Seal(ctx, fence("n:k", 1, "h")))
		for range 4 {
			all.Go(func() {
				for token := newest.Load(); token < seals; token = newest.Load() {
					err := s.put(t.Context(), fence("n:k", piton.Token(token), "h"), "k", token)
					switch {
					case errors.Is(err, piton.ErrStale):
						continue
					case err != nil:
						t.Error(err)
						stop()
						return
					}
					select {
					case wrote <- struct{}{}:
					default:
					}
				}
			})
		}
		for token := piton.Token(2); token <= seals && ctx.Err() == nil; token++ {
			select {
			case <-wrote:
			case <-ctx.Done():
			}
			if err := s.Seal(t.Context(), fence("n:k", token, "h")); err != nil {
				t.Error(err)
			}
			newest.Store(int64(token))
		}
		newest.Store(seals)
		all.Wait()
		stop()
		if p := wantVerdicts(t, fences, "holds holds holds"); p.Seals != seals || p.Writes == 0 {
			t.Errorf("%d seals and %d writes", p.Seals, p.Writes)
		}
	})
}

func TestLongLedgerNeedsNoWriterPrivileges(t *testing.T) {
	ledgered(t, sqlfence.Enforce, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore, fences *sqlfence.Fences) {
		switch {
		case b.isAlternateDriver() || b.dialect == sqlguard.SQLite: // SQLite has no users
			return
		case b.dialect == sqlguard.Postgres:
			s.exec(t, `DO $$ BEGIN CREATE ROLE piton_writer LOGIN; EXCEPTION WHEN duplicate_object OR unique_violation THEN NULL; END $$`)
			s.exec(t, `GRANT SELECT, INSERT, UPDATE ON piton_marks, piton_commits, numbers TO piton_writer`)
		default:
			s.exec(t, `CREATE USER IF NOT EXISTS piton_writer@'127.0.0.1'`)
			for _, table := range []string{"piton_marks", "piton_commits", "numbers"} {
				s.exec(t, `GRANT SELECT, INSERT, UPDATE ON `+table+` TO piton_writer@'127.0.0.1'`)
			}
		}
		writer := b.open(t, withUser(t, dsn, "piton_writer"))
		f := fence("n:k", 1, "h")
		must(t, writer.Seal(t.Context(), f), writer.put(t.Context(), f, "k", 1))
		if p := wantVerdicts(t, fences, "holds holds holds"); p.Seals != 1 || p.Writes != 1 {
			t.Errorf("%d seals and %d writes; want one of each", p.Seals, p.Writes)
		}
		theirs, err := sqlfence.New(writer.db, b.dialect)
		must(t, err)
		if _, err := theirs.Verify(t.Context(), 0); err == nil || !strings.Contains(err.Error(), "may not do this") {
			t.Errorf("verified by somebody who may not read the ledger: %v", err)
		}
	})
}
