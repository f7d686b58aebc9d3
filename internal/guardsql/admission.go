package guardsql

import (
	"context"
	"encoding/hex"
	"hash/fnv"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// Admission returns the PostgreSQL statement that admits a transaction under f. It works whatever
// the session's settings are, and after other admissions. It yields the transaction ID, or fails
// with an error for [ParseRejection].
func Admission(f piton.Fence, t Timeouts) (statement string, args []any) {
	if t == (Timeouts{}) {
		return Postgres["admit-untimed"], admissionArgs(f)
	}
	waitSetting := "lock_timeout"
	if t.Statement > 0 {
		waitSetting = "statement_timeout" // also limits lock waits
	}
	return Postgres["admit"], append(admissionArgs(f), strconv.FormatInt(Millis(t.Idle), 10), waitSetting)
}

// admissionArgs returns parameters $1 to $5 of the admission statements in postgres.sql.
func admissionArgs(f piton.Fence) []any {
	entry := make([]byte, 0, 2*len(f.Lock)+20) // ":HEXLOCK=TOKEN "
	entry = hex.AppendEncode(append(entry, ':'), []byte(f.Lock))
	entry = append(strconv.AppendInt(append(entry, '='), int64(f.Token), 10), ' ')
	return append(make([]any, 0, 8), f.Lock, AdvisoryKey(f.Lock), int64(f.Token), f.Holder, string(entry))
}

// SessionTimeouts are a PostgreSQL session's own timeouts in milliseconds. A value of 0 means
// disabled, and -1 means that the server does not support the setting.
type SessionTimeouts struct {
	LockWait, Idle, Statement, Network int64
}

// timeoutSettings names the PostgreSQL settings in the order of the fields of [Timeouts].
var timeoutSettings = [...]string{
	"lock_timeout", "idle_in_transaction_session_timeout", "statement_timeout", "tcp_user_timeout",
}

// firstAdmissions holds a variant of the "admit-first" statement for each subset of the timeouts.
// Bit i of the index selects timeoutSettings[i].
var firstAdmissions = func() (variants [1 << len(timeoutSettings)]string) {
	for mask := range variants {
		terms := []string{"true"}
		for i, name := range timeoutSettings {
			if mask&(1<<i) != 0 {
				terms = append(terms, "set_config('"+name+"', $6::text, true) IS NOT NULL")
			}
		}
		setTimeouts := strings.Join(terms, " AND ")
		variants[mask] = strings.Replace(Postgres["admit-first"], "{{timeouts}}", setTimeouts, 1)
	}
	return variants
}()

// FirstAdmission is a cheaper [Admission] for the first statement of a transaction. It sets only
// the timeouts that are shorter than the session's own.
func (s SessionTimeouts) FirstAdmission(f piton.Fence, t Timeouts) (statement string, args []any) {
	if t.Statement > 0 {
		// statement_timeout limits later lock waits, and a waiting admission blocks nobody.
		t.LockWait = 0
	}
	mask, timeout := 0, int64(0)
	for i, setting := range [...]struct {
		current int64
		timeout time.Duration
	}{{s.LockWait, t.LockWait}, {s.Idle, t.Idle}, {s.Statement, t.Statement}, {s.Network, t.Network}} {
		if ms := Millis(setting.timeout); ms > 0 && (setting.current == 0 || setting.current > ms) {
			mask |= 1 << i
			timeout = ms
		}
	}
	args = admissionArgs(f)
	if mask != 0 {
		args = append(args, strconv.FormatInt(timeout, 10))
	}
	return firstAdmissions[mask], args
}

// rejectionPattern matches the value quoted in a failed admission, in any server locale.
var rejectionPattern = regexp.MustCompile(`piton: the mark is ([0-9]+) ([0-9a-f]*)`)

// ParseRejection extracts the high-water mark from the error of a rejected admission. The token
// is 0 if the lock was never sealed. For any other error, ok is false.
func ParseRejection(lock string, err error) (mark piton.Fence, ok bool) {
	if sqlerr.State(err) != "22P02" { // invalid text representation
		return piton.Fence{}, false
	}
	found := rejectionPattern.FindStringSubmatch(err.Error())
	if found == nil {
		return piton.Fence{}, false
	}
	token, err := strconv.ParseInt(found[1], 10, 64)
	if err != nil {
		return piton.Fence{}, false
	}
	holder, err := hex.DecodeString(found[2])
	if err != nil {
		return piton.Fence{}, false
	}
	return piton.Fence{Lock: lock, Token: piton.Token(token), Holder: string(holder)}, true
}

// AdvisoryKey returns the advisory lock key that orders the seals and admissions of lock. A hash
// collision only causes extra waiting. The hash must not change between versions.
func AdvisoryKey(lock string) int32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(lock)) // never fails
	return int32(h.Sum32() >> 1) // non-negative: SQL parses the literal -2147483648 as an int8
}

// ScanAdmission reads the result of a PostgreSQL admission: the transaction ID or a rejection.
func (o Op) ScanAdmission(ctx context.Context, row Row) (txID int64, err error) {
	if err = row.Scan(&txID); err == nil {
		return txID, nil
	}
	if mark, rejected := ParseRejection(o.fence.Lock, err); rejected {
		return 0, o.CheckAdmitted(mark)
	}
	return 0, o.Wrap(ctx, err)
}
