package guardsql

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton/internal/clock"
)

// A Receipt is what a transaction writes to its row of piton_commits. It is visible exactly
// if the transaction committed, which settles a COMMIT whose response was lost.
// A transaction ID cannot do that: PostgreSQL reuses IDs after a crash or a failover.
type Receipt struct {
	Writer    []byte // random ID of the guard
	Place     int    // one of the writer's rows
	Operation int64  // increases with every transaction that uses the row

	issued time.Duration // by receiptClock
}

// receiptLifetime is half of the day after which Migrate may delete a receipt.
const receiptLifetime = 12 * time.Hour

// receiptClock is shared because any guard may look up another guard's receipt.
var receiptClock = sync.OnceValue(clock.New)

// Expired reports whether r is so old that its absence proves nothing.
func (r *Receipt) Expired() bool { return receiptClock().Now()-r.issued > receiptLifetime }

// Fill substitutes r into a MySQL statement.
func (r *Receipt) Fill(statement string) string {
	return strings.NewReplacer(
		":writer", hex.EncodeToString(r.Writer),
		":place", strconv.Itoa(r.Place),
		":operation", strconv.FormatInt(r.Operation, 10),
	).Replace(statement)
}

// Attach extends a PostgreSQL admission so that it also writes r, in the same round trip.
func (r *Receipt) Attach(admission string, args []any) (string, []any) {
	n := len(args)
	statement := fmt.Sprintf(Postgres["receipt"], n+1, n+2, n+3, strings.TrimPrefix(admission, "SELECT "))
	return statement, append(args, r.Writer, r.Place, r.Operation)
}

// Lookup returns the PostgreSQL query for the outcome of the transaction that wrote r.
// id is the transaction's ID, or 0 if unknown. The query yields two booleans: whether the
// transaction committed, and whether it can no longer do so.
func (r *Receipt) Lookup(id int64) (query string, args []any) {
	if r.Expired() {
		id = 0
	}
	return Postgres["outcome"], []any{r.Writer, r.Place, r.Operation, id}
}

// Receipts reuses the rows of one guard, so that piton_commits needs one per concurrent
// transaction. An interrupted transaction abandons its row until Migrate deletes it.
// The zero value is ready to use.
type Receipts struct {
	mu     sync.Mutex
	writer []byte
	free   []*Receipt
	places int
}

// Get returns a receipt whose row no other transaction uses.
func (p *Receipts) Get() *Receipt {
	p.mu.Lock()
	defer p.mu.Unlock()
	var r *Receipt
	if last := len(p.free) - 1; last >= 0 {
		r, p.free = p.free[last], p.free[:last]
	} else {
		if p.writer == nil {
			p.writer = make([]byte, 16)
			rand.Read(p.writer)
		}
		p.places++
		r = &Receipt{Writer: p.writer, Place: p.places}
	}
	r.Operation += 2 // MySQL writes Operation first and Operation+1 just before COMMIT
	r.issued = receiptClock().Now()
	return r
}

// Put makes r's row available again. The server must have confirmed the end of the
// transaction: otherwise the row may still be locked, or needed as evidence.
func (p *Receipts) Put(r *Receipt) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, r)
}
