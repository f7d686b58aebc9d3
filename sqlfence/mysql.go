package sqlfence

import (
	"context"
	"crypto/sha256"
	"database/sql"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/internal/sqlfile"
)

//go:embed mysql.sql
var mysqlSQL string

var mysqlTemplates = sqlfile.Named(mysqlSQL)

// mysqlVersion is stored as a procedure comment to detect routines from another version of Piton.
var mysqlVersion = fmt.Sprintf("%x", sha256.Sum256([]byte(mysqlSQL)))[:12]

var (
	mysqlTables   = []string{"fences", "refusals", "recording", "ledger"}
	mysqlRoutines = []string{"transaction", "drop-record", "record", "drop-require", "require"}
)

var mysqlDialect = &dialect{
	engine:       mysql{},
	templates:    mysqlTemplates,
	modes:        []Mode{Observe, Warn, Enforce},
	now:          "CAST(UNIX_TIMESTAMP(SYSDATE(6)) * 1000000 AS SIGNED)",
	triggerCount: 3,

	createShared: slices.Concat(mysqlTables, mysqlRoutines),
	// Register first, so that Status shows an interrupted installation, and again at the end to
	// record when the fence became complete.
	createFence:          []string{"register", "trigger-insert", "trigger-update", "trigger-delete", "register"},
	dropFence:            []string{"drop-trial-trigger", "drop-triggers"},
	createLedgerTriggers: []string{"mark-insert", "mark-update", "mark-delete"},
	dropLedgerTriggers:   []string{"drop-ledger-triggers"},
}

// mysql creates triggers in their table's database and all other objects in the connection's.
type mysql struct{}

func (mysql) findTable(ctx context.Context, q querier, table string) (target, error) {
	parts, err := splitTableName(table)
	if err != nil {
		return target{}, err
	}
	schema := ""
	if len(parts) == 2 {
		schema = parts[0]
	}
	var t target
	var kind, engine string
	err = q.QueryRowContext(ctx, mysqlTemplates["find"], schema, parts[len(parts)-1]).Scan(&t.schema, &t.table, &kind, &engine)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return target{}, fmt.Errorf("there is no table %s in this database", table)
	case err != nil:
		return target{}, err
	case kind != "BASE TABLE" && kind != "SYSTEM VERSIONED":
		return target{}, fmt.Errorf("%s is a %s; only tables can be fenced", table, strings.ToLower(kind))
	case !strings.EqualFold(engine, "InnoDB"):
		return target{}, fmt.Errorf("%s uses the %s engine; want InnoDB", table, engine)
	}
	t.key, t.quoted = t.schema+"."+t.table, backQuote(t.schema)+"."+backQuote(t.table)
	t.columns, err = queryStrings(ctx, q, mysqlTemplates["columns"], t.schema, t.table)
	return t, err
}

func (mysql) pitonSchema(ctx context.Context, q querier) (string, error) {
	var name sql.NullString
	err := q.QueryRowContext(ctx, "SELECT DATABASE()").Scan(&name)
	if err == nil && name.String == "" {
		err = errors.New("no database selected; add one to the connection string")
	}
	return backQuote(name.String), err
}

func backQuote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func (mysql) rowSource(t target, lock string) string {
	return fmt.Sprintf("(SELECT %s FROM %s) AS %s", t.selectList(backQuote(t.table), lock, backQuote), t.quoted, backQuote(t.table))
}

func (m mysql) probeLock(ctx context.Context, db *sql.DB, t target, lock string) error {
	if strings.Contains(stripQuoted(lock), "||") {
		return errors.New("|| means OR in MySQL; write CONCAT('account:', account_id)")
	}
	rows := m.rowSource(t, lock)
	query := fmt.Sprintf("SELECT CONVERT((%s\n) USING utf8mb4) AS piton_lock FROM %s", lock, rows)
	if err := checkLockValues(ctx, db, lock, query, "LENGTH(piton_lock)"); err != nil {
		return err
	}
	query = fmt.Sprintf("SELECT 1 FROM %s WHERE CHARSET(%[2]s\n) = 'binary'"+
		" AND CONVERT(CONVERT((%[2]s\n) USING utf8mb4) USING binary) <> (%[2]s\n) LIMIT 1", rows, lock)
	if err := failIfAnyRow(ctx, db, query, binaryLockProblem); err != nil {
		return err
	}
	return checkTimeZones(ctx, db, rows, lock)
}

// checkTimeZones rejects an expression whose values depend on the session's time zone, since
// two sessions would then use different locks for one row.
func checkTimeZones(ctx context.Context, db *sql.DB, rows, lock string) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer discardConn(conn)
	tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	var sums [2]sql.NullInt64
	for i, zone := range []string{"-12:00", "+13:00"} { // never the same day or hour
		if _, err := tx.ExecContext(ctx, "SET SESSION time_zone = '"+zone+"'"); err != nil {
			return err
		}
		query := fmt.Sprintf("SELECT SUM(CRC32(CONVERT((%s\n) USING utf8mb4))) FROM (SELECT 1) AS piton_one LEFT JOIN %s ON TRUE", lock, rows)
		if err := tx.QueryRowContext(ctx, query).Scan(&sums[i]); err != nil {
			return err
		}
	}
	if sums[0] != sums[1] {
		return errors.New("its value depends on the time zone; wrap TIMESTAMP columns in UNIX_TIMESTAMP")
	}
	return nil
}

func (mysql) placeholders(t target, f Fence, _ string) []string {
	schema, table, _ := strings.Cut(t.key, ".") // a dropped table has only its key
	return []string{
		"{{table-schema}}", backQuote(schema),
		"{{alias}}", backQuote(t.table),
		"{{key-schema}}", quoteString(schema),
		"{{key-table}}", quoteString(table),
		"{{new}}", t.selectList("NEW", f.Lock, backQuote),
		"{{old}}", t.selectList("OLD", f.Lock, backQuote),
		"{{version}}", mysqlVersion,
		"{{transaction}}", guardsql.MySQL["transaction"],
	}
}

// mysqlRoutinesAreCurrent reports whether this version's procedures are installed and their definer
// still exists. q must be a single connection.
func mysqlRoutinesAreCurrent(ctx context.Context, q querier) bool {
	var current bool
	err := q.QueryRowContext(ctx, mysqlDialect.fenceQuery("routines-current", "")).Scan(&current)
	return err == nil && current && mysqlTestCall(ctx, q) != mysqlUnknownDefiner
}

// mysqlTestCall calls piton_require as a trigger would, rolls back and returns the error number.
// q must be a single connection.
func mysqlTestCall(ctx context.Context, q querier) uint16 {
	if _, err := q.ExecContext(ctx, "START TRANSACTION"); err != nil {
		return 0
	}
	defer func() { _, _ = q.ExecContext(context.WithoutCancel(ctx), "ROLLBACK") }()
	_, err := q.ExecContext(ctx, "CALL piton_require('', '', NULL, 'enforce')")
	return sqlerr.MySQL(err)
}

// mysqlLockChanges excludes other changes to this database's fences until conn is closed, and limits
// how long conn waits for tables. On a cluster the lock covers only one node.
func mysqlLockChanges(ctx context.Context, conn *sql.Conn) error {
	const getLock = "SELECT GET_LOCK(CONCAT('piton_fences ', LEFT(SHA2(DATABASE(), 256), 40)), 30)"
	var locked sql.NullBool
	err := conn.QueryRowContext(ctx, getLock).Scan(&locked)
	switch code := sqlerr.MySQL(err); {
	case code == mysqlNotSupported, code == mysqlUnknownError:
		// Some clusters reject GET_LOCK; continue without it.
	case err != nil:
		return err
	case !locked.Bool:
		return errors.New("another session has been changing fences for 30s; nothing was changed, try again")
	}
	_, err = conn.ExecContext(ctx, "SET SESSION lock_wait_timeout = 2, SESSION innodb_lock_wait_timeout = 2")
	return err
}
