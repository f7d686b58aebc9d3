package sqllock

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// RenewBatch implements [piton.BatchRenewer] with a single statement. Grants that the statement
// does not confirm are retried one by one to find out why.
func (c *Coordinator) RenewBatch(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	results := make([]piton.RenewResult, len(grants))
	if len(grants) == 0 {
		return results
	}
	sent := time.Now()
	renew := c.renewBatchJSON
	if c.dialect == MySQL {
		renew = c.renewBatchMySQL
	}
	renewed, err := renew(ctx, grants)
	for i, g := range grants {
		switch {
		case err != nil:
			results[i].Err = opError("renew", g.Lock, err)
		case renewed[i]:
			results[i].Grant = c.newGrant(g.Fence, g.TTL, sent)
		default:
			results[i].Grant, results[i].Err = c.Renew(ctx, g)
		}
	}
	return results
}

func (c *Coordinator) isRenewable(g piton.Grant) bool {
	return validateGrant(g) == nil && !c.isPastDeadline(g)
}

// jsonUnescaper undoes the only two non-ASCII escapes that encoding/json emits. A SQL_ASCII
// PostgreSQL database rejects them, so one such lock name would fail the whole batch.
var jsonUnescaper = strings.NewReplacer(`\\`, `\\`, `\u2028`, "\u2028", `\u2029`, "\u2029")

// renewBatchJSON reports which grants it renewed, on PostgreSQL and SQLite.
func (c *Coordinator) renewBatchJSON(ctx context.Context, grants []piton.Grant) (renewed []bool, err error) {
	type entry struct {
		Name   string `json:"name"`
		Token  int64  `json:"token"`
		Holder string `json:"holder"`
		Micros int64  `json:"micros"`
	}
	entries := make([]entry, 0, len(grants))
	for _, g := range grants {
		if c.isRenewable(g) {
			entries = append(entries, entry{g.Lock, int64(g.Token), g.Holder, g.TTL.Microseconds()})
		}
	}
	text, err := json.Marshal(entries)
	if err != nil {
		return nil, err
	}
	rows, err := c.query(ctx, "renew-batch", jsonUnescaper.Replace(string(text)))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	found := map[piton.Fence]bool{}
	for rows.Next() {
		var f piton.Fence
		if err := rows.Scan(&f.Lock, &f.Token, &f.Holder); err != nil {
			return nil, err
		}
		found[f] = true
	}
	renewed = make([]bool, len(grants))
	for i, g := range grants {
		renewed[i] = found[g.Fence]
	}
	return renewed, rows.Err()
}

// renewBatchMySQL confirms either all grants or none, because MySQL only returns a row count.
// It sorts the rows so that concurrent batches do not deadlock.
func (c *Coordinator) renewBatchMySQL(ctx context.Context, grants []piton.Grant) (renewed []bool, err error) {
	sorted := slices.Clone(grants)
	slices.SortFunc(sorted, func(a, b piton.Grant) int { return cmp.Compare(a.Lock, b.Lock) })
	sorted = slices.CompactFunc(sorted, func(a, b piton.Grant) bool { return a.Lock == b.Lock })
	rows := make([]string, 0, len(sorted))
	args := make([]any, 0, 4*len(sorted))
	for _, g := range sorted {
		if c.isRenewable(g) {
			rows = append(rows, "SELECT ? AS name, ? AS token, ? AS holder, ? AS micros")
			args = append(args, []byte(g.Lock), int64(g.Token), []byte(g.Holder), g.TTL.Microseconds())
		}
	}
	renewed = make([]bool, len(grants))
	if len(rows) == 0 {
		return renewed, nil
	}
	text := strings.Replace(c.statements["renew-batch"].text, "%s", strings.Join(rows, " UNION ALL "), 1)
	result, err := c.db.ExecContext(ctx, text, args...)
	const safeUpdates = 1175
	if sqlerr.MySQL(err) == safeUpdates { // sql_safe_updates forbids the join
		return renewed, nil
	}
	if err != nil {
		return nil, err
	}
	n, err := result.RowsAffected()
	for i := range renewed {
		renewed[i] = err == nil && int(n) == len(grants)
	}
	return renewed, err
}
