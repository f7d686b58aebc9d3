package sqlfence

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// Status describes an installed fence. Durations are measured by the database's clock.
type Status struct {
	Fence   Fence         // Table is unquoted: schema.table, or table on SQLite
	Since   time.Duration // time since installation
	Missing string        // what is broken, such as a dropped trigger; "" if the fence works
	Passed  int           // number of retained [Record] values for this table
	Ago     time.Duration // age of the newest record; 0 if there is none
}

// Record describes a write that [Enforce] would have rejected. PostgreSQL makes one record per
// transaction, table and kind of statement; MySQL and MariaDB one per statement; SQLite one per row.
// The database retains the newest 4096.
type Record struct {
	Ago   time.Duration // by the database's clock
	Table string        // as in [Status]
	Kind  string        // INSERT, UPDATE, DELETE or TRUNCATE
	Lock  string        // lock of the first offending row; "" if the expression was NULL
	Token piton.Token   // the lock's high-water mark at the time; 0 if there was none
	Age   time.Duration // age of that mark at the time
	Who   string        // the user, address and application, where the database knows them
}

// Status returns the installed fences, if any, sorted by table.
func (f *Fences) Status(ctx context.Context) ([]Status, error) {
	query := `SELECT f.fence, f.lock_expression, f.mode, ` + f.dialect.now + ` - f.since_us,
	(SELECT COUNT(*) FROM piton_refusals r WHERE r.fence = f.fence),
	(SELECT ` + f.dialect.now + ` - MAX(at_us) FROM piton_refusals r WHERE r.fence = f.fence)
FROM piton_fences f ORDER BY f.fence`
	var all []Status
	err := forEachRow(ctx, f.db, query, func(rows *sql.Rows) error {
		var s Status
		var since int64
		var ago sql.NullInt64
		if err := rows.Scan(&s.Fence.Table, &s.Fence.Lock, &s.Fence.Mode, &since, &s.Passed, &ago); err != nil {
			return err
		}
		s.Since = time.Duration(since) * time.Microsecond
		s.Ago = time.Duration(ago.Int64) * time.Microsecond
		all = append(all, s)
		return nil
	})
	if sqlerr.MissingTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("sqlfence: status: %w", err)
	}
	for i := range all {
		if all[i].Missing, err = f.diagnose(ctx, all[i].Fence); err != nil {
			return nil, fmt.Errorf("sqlfence: status: %w", err)
		}
	}
	return all, nil
}

// diagnose returns [Status.Missing] for a fence.
func (f *Fences) diagnose(ctx context.Context, fence Fence) (string, error) {
	d, key := f.dialect, fence.Table
	var enabled int
	if err := f.db.QueryRowContext(ctx, d.fenceQuery("count-triggers", key)).Scan(&enabled); err != nil {
		return "", err
	}
	if enabled < d.triggerCount {
		return fmt.Sprintf("%d of %d triggers are missing or disabled, so writes are not checked",
			d.triggerCount-enabled, d.triggerCount), nil
	}
	replaced, err := queryStrings(ctx, f.db, d.fenceQuery("replaced-table", key))
	if err != nil {
		return "", err
	}
	if len(replaced) > 0 {
		return fmt.Sprintf("the table was replaced and its triggers are on %s, so writes are not checked", replaced[0]), nil
	}
	if problem := f.brokenDependency(ctx, fence); problem != "" || d != postgresDialect {
		return problem, nil
	}
	partitions, err := queryStrings(ctx, f.db, d.fenceQuery("unfenced-partitions", key))
	if err != nil || len(partitions) == 0 {
		return "", err
	}
	return fmt.Sprintf("a trigger is missing or disabled on %s, so TRUNCATE or other writes are not checked; reinstall the fence",
		strings.Join(partitions, ", ")), nil
}

// brokenDependency describes a procedure, user, column or function that the triggers need and that
// no longer exists. It ignores other errors, since the caller may lack access to the table.
func (f *Fences) brokenDependency(ctx context.Context, fence Fence) string {
	if f.dialect == sqliteDialect {
		return "" // SQLite updates triggers on a rename and will not drop a column they use
	}
	schema, table, _ := strings.Cut(fence.Table, ".")
	t, err := f.dialect.findTable(ctx, f.db, doubleQuote(schema)+"."+doubleQuote(table))
	if err != nil {
		return ""
	}
	if f.dialect == mysqlDialect {
		conn, err := f.db.Conn(ctx)
		if err != nil {
			return ""
		}
		code := mysqlTestCall(ctx, conn)
		_ = conn.Close() // not deferred: the pool may have only this connection
		switch code {
		case mysqlUnknownRoutine:
			return "the procedure piton_require is missing (dumped without --routines?), so every write fails"
		case mysqlUnknownDefiner:
			return "the user who installed it was dropped, so every write fails"
		}
	}
	query := fmt.Sprintf("SELECT (%s\n) FROM %s WHERE 1 = 0", fence.Lock, f.dialect.rowSource(t, fence.Lock))
	if _, err := f.db.ExecContext(ctx, query); isUndefinedName(err) {
		return fmt.Sprintf("the lock expression %s is no longer valid, so every write fails: %v", fence.Lock, err)
	}
	return ""
}

// Records returns up to limit records for table, newest first. An empty table means all tables,
// and a limit of 0 means no limit. It returns [ErrNoFence] if the table has no fence.
func (f *Fences) Records(ctx context.Context, table string, limit int) ([]Record, error) {
	clauses := ""
	if table != "" {
		t, err := f.findFence(ctx, table)
		if err != nil {
			return nil, err
		}
		clauses = " WHERE fence = " + quoteString(t.key)
	}
	clauses += " ORDER BY id DESC"
	if limit > 0 {
		clauses += fmt.Sprintf(" LIMIT %d", limit)
	}
	all, err := f.queryRecords(ctx, f.db, clauses)
	if err != nil {
		if sqlerr.MissingTable(err) {
			return nil, nil
		}
		return nil, fmt.Errorf("sqlfence: records: %w", err)
	}
	return all, nil
}

func (f *Fences) queryRecords(ctx context.Context, q querier, clauses string) (all []Record, err error) {
	query := "SELECT " + f.dialect.now + " - at_us, fence, kind, lock_name, token, age_us, who FROM piton_refusals" + clauses
	err = forEachRow(ctx, q, query, func(rows *sql.Rows) error {
		var r Record
		var ago, token, age sql.NullInt64
		var lock []byte
		if err := rows.Scan(&ago, &r.Table, &r.Kind, &lock, &token, &age, &r.Who); err != nil {
			return err
		}
		r.Lock, r.Token = string(lock), piton.Token(token.Int64)
		r.Ago, r.Age = time.Duration(ago.Int64)*time.Microsecond, time.Duration(age.Int64)*time.Microsecond
		all = append(all, r)
		return nil
	})
	return all, err
}
