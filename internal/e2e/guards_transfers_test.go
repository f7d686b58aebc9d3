package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/internal/servertest"
)

var transfers = flag.Int("transfers", 500, "transfers per database in TestLongTransfers")

// Eight processes move money. Four of them are repeatedly frozen until another has taken over and
// written. The books must balance with a guard and break without one. For a full-size run, use
// -transfers 200000.
func TestLongTransfers(t *testing.T) {
	for _, b := range sqlBackends {
		if b.name != "postgres-pgx" && b.name != "mariadb-found-rows" {
			continue
		}
		t.Run(b.name, func(t *testing.T) {
			t.Parallel() // most of the time is waiting for leases to end
			if d := openBank(t, b, true).run(*transfers); d != (damage{}) {
				t.Errorf("with a guard: %+v; want none", d)
			}
			if d := openBank(t, b, false).run(min(*transfers, 1000)); d.Money == 0 || d.Accounts == 0 || d.Late == 0 {
				t.Errorf("without a guard: %+v; want some of each, or this test shows nothing", d)
			}
		})
	}
}

// bank is a database with accounts, and the processes that work on it.
type bank struct {
	t         *testing.T
	store     *sqlStore
	guarded   bool
	tellers   []*tellerHandle
	events    chan tellerEvent
	freezeDue chan *tellerHandle // tellers that are due to be frozen

	between, anytime int // counts of freezes between read and write, and at a random moment
}

type tellerHandle struct {
	cmd     *exec.Cmd
	stdin   io.WriteCloser
	report  tellerReport // the latest
	waiting bool         // for a permit
	victim  bool         // may be frozen
	chosen  bool         // frozen or about to be
	frozen  bool
	next    *tellerHandle // the teller that took over its branch
}

type tellerEvent struct {
	from   *tellerHandle
	report tellerReport
	err    error
}

func openBank(t *testing.T, b sqlBackend, guarded bool) *bank {
	t.Helper()
	const tellers = 8
	dsn := b.dsn(t)
	r := &bank{t: t, store: b.open(t, dsn), guarded: guarded, events: make(chan tellerEvent), freezeDue: make(chan *tellerHandle, tellers)}
	must(t, r.store.Migrate(t.Context()))
	r.store.exec(t, "CREATE TABLE branches (branch integer PRIMARY KEY, transfers bigint NOT NULL)")
	r.store.exec(t, "CREATE TABLE accounts (branch integer, number integer, balance bigint NOT NULL, PRIMARY KEY (branch, number))")
	r.store.exec(t, "CREATE TABLE journal (branch integer, transfer bigint, token bigint NOT NULL, source integer NOT NULL, target integer NOT NULL, amount bigint NOT NULL, PRIMARY KEY (branch, transfer))")
	for branch := range branches {
		r.store.exec(t, fmt.Sprintf("INSERT INTO branches VALUES (%d, 0)", branch))
		var rows []string
		for number := range accounts {
			rows = append(rows, fmt.Sprintf("(%d, %d, %d)", branch, number, opening))
		}
		r.store.exec(t, "INSERT INTO accounts VALUES "+strings.Join(rows, ", "))
	}
	redis := servertest.StartRedis(t).Addr()
	for range tellers {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), helperVariable+"=teller", "TELLER_BACKEND="+b.name, "TELLER_DSN="+dsn, "TELLER_REDIS="+redis, fmt.Sprint("TELLER_GUARDED=", guarded))
		r.start(cmd)
	}
	return r
}

func (r *bank) start(cmd *exec.Cmd) {
	// If the test dies, the kernel sends SIGHUP to a stopped process in an orphaned group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	must(r.t, err)
	out, err := cmd.StdoutPipe()
	must(r.t, err, cmd.Start())
	w := &tellerHandle{cmd: cmd, stdin: stdin, victim: len(r.tellers)%2 == 0}
	r.tellers = append(r.tellers, w)
	done := make(chan struct{})
	r.t.Cleanup(func() {
		_ = cmd.Process.Kill() // has ended, or is frozen
		<-done
		_ = cmd.Wait()
	})
	ctx := r.t.Context()
	go func() {
		defer close(done)
		for reports := json.NewDecoder(out); ; {
			e := tellerEvent{from: w}
			e.err = reports.Decode(&e.report)
			select {
			case r.events <- e:
			case <-ctx.Done():
				return
			}
			if e.err != nil || e.report.Ended {
				return
			}
		}
	}()
}

const freezes = 4 // at least

// run lets the tellers work until n transfers are committed and enough of them were
// frozen, and returns what is wrong with the books then.
func (r *bank) run(n int) damage {
	r.t.Helper()
	began := time.Now()
	for more := true; more || slices.ContainsFunc(r.tellers, func(w *tellerHandle) bool { return w.chosen }); {
		select {
		case e := <-r.events:
			must(r.t, e.err)
			e.from.report = e.report
			more = r.total().Committed < n || r.between+r.anytime < freezes
			r.onReport(e.from, more)
		case w := <-r.freezeDue:
			r.freeze(w)
		}
		if money := r.money(); r.guarded && money != 0 {
			r.t.Fatalf("the sum of all balances has changed by %d", money)
		}
	}
	for _, w := range r.tellers {
		must(r.t, w.stdin.Close())
	}
	for ended := 0; ended < len(r.tellers); {
		e := <-r.events
		must(r.t, e.err)
		e.from.report = e.report
		if e.report.Ended {
			ended++
		}
	}
	return r.audit(time.Since(began))
}

// onReport decides whether to freeze a teller that has read its balances and wants to write.
func (r *bank) onReport(w *tellerHandle, more bool) {
	r.t.Helper()
	w.waiting, w.next = true, nil
	alone := true // freeze one teller per branch at a time, so that its successor gets to write
	for _, other := range r.tellers {
		sameBranch := other.report.Branch == w.report.Branch
		switch {
		case other == w || !other.chosen:
		case other.frozen && other.next == w: // the successor has written and moved on
			r.thaw(other)
		case other.frozen && other.next == nil && sameBranch && other.report.Token < w.report.Token:
			other.next, alone = w, false
		case sameBranch:
			alone = false
		}
	}
	switch {
	case w.frozen: // it reported just before it was frozen
	case !more || !alone || w.chosen || !w.victim || r.between+r.anytime >= freezes && rand.N(8) > 0:
		r.proceed(w)
	case !r.guarded || r.between <= r.anytime:
		r.between++
		w.chosen = true
		r.freeze(w)
	default:
		r.anytime++
		w.chosen = true
		r.proceed(w)
		time.AfterFunc(rand.N(50*time.Millisecond), func() { r.freezeDue <- w })
	}
}

func (r *bank) proceed(w *tellerHandle) {
	r.t.Helper()
	w.waiting = false
	_, err := io.WriteString(w.stdin, "go on\n")
	must(r.t, err)
}

func (r *bank) freeze(w *tellerHandle) {
	r.t.Helper()
	must(r.t, process.Pause(w.cmd.Process.Pid))
	w.frozen = true
}

func (r *bank) thaw(w *tellerHandle) {
	r.t.Helper()
	must(r.t, process.Resume(w.cmd.Process.Pid))
	w.frozen, w.chosen = false, false
	if w.waiting {
		r.proceed(w)
	}
}

func (r *bank) total() (sum tellerReport) {
	for _, w := range r.tellers {
		sum.Committed += w.report.Committed
		sum.Rejected += w.report.Rejected
		sum.Unknown += w.report.Unknown
	}
	return sum
}

// damage is what is wrong with the books.
type damage struct {
	Money    int64 // by how much the sum of all balances has changed
	Accounts int64 // whose balance is not what the journal says: an update was lost
	Late     int64 // how often a transfer was committed right after one with a newer token
}

func (r *bank) money() int64 {
	r.t.Helper()
	return r.number("SELECT SUM(balance) FROM accounts") - branches*accounts*opening
}

func (r *bank) number(query string) (n int64) {
	r.t.Helper()
	must(r.t, r.store.db.QueryRowContext(r.t.Context(), query).Scan(&n))
	return n
}

func (r *bank) audit(took time.Duration) damage {
	r.t.Helper()
	d := damage{
		Money: r.money(),
		Accounts: r.number(fmt.Sprintf(`SELECT COUNT(*) FROM accounts AS a LEFT JOIN (
			SELECT branch, number, SUM(amount) AS moved FROM (
				SELECT branch, source AS number, -amount AS amount FROM journal UNION ALL SELECT branch, target, amount FROM journal
			) AS sides GROUP BY branch, number
		) AS j ON j.branch = a.branch AND j.number = a.number WHERE a.balance <> %d + COALESCE(j.moved, 0)`, opening)),
		Late: r.number(`SELECT COUNT(*) FROM (
			SELECT token, LAG(token) OVER (PARTITION BY branch ORDER BY transfer) AS earlier FROM journal
		) AS j WHERE token < earlier`),
	}
	lines, sum := int(r.number("SELECT COUNT(*) FROM journal")), r.total()
	if lines < sum.Committed || lines > sum.Committed+sum.Unknown {
		r.t.Errorf("%d transfers in the journal; the tellers say %d, and perhaps %d more", lines, sum.Committed, sum.Unknown)
	}
	if r.guarded && sum.Rejected < r.between {
		r.t.Errorf("%d rejections after %d tellers slept between reading and writing", sum.Rejected, r.between)
	}
	r.t.Logf("guarded: %v; %d transfers in %v; frozen %d times between reading and writing and %d times at any moment; %d rejected, %d unknown; %+v",
		r.guarded, lines, took.Round(time.Millisecond), r.between, r.anytime, sum.Rejected, sum.Unknown, d)
	return d
}
