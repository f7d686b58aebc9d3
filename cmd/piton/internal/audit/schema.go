package audit

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

// A table holds what the table rules need from the schema.
type table struct {
	name        string  // unquoted; qualified except in SQLite
	engine      string  // MySQL only
	token       *column // the token or version column, if any
	expiry      *column // the lock expiry column, if any
	hasKey      bool    // a primary key, or a unique index on all rows
	hasMarks    bool    // the database has a piton_marks table
	fence       *sqlfence.Status
	fenceErr    error    // why the fences could not be listed
	triggersErr error    // why the triggers of the fence could not be verified
	bypasses    []string // ways to remove or avoid the fence
}

type column struct {
	name, sqlType string
	fitsTokens    bool // stores every token and orders them numerically
	nullable      bool
}

// The purpose of a column is guessed from its name.
var (
	tokenName      = regexp.MustCompile(`(?i)fenc(e|ing)(_?token)?$`)
	versionName    = regexp.MustCompile(`(?i)^(lock_?|row_?)?version$`)
	lockExpiryName = regexp.MustCompile(`(?i)^(lock(ed)?|lease)_?(until|expir|end)`)

	// A generic name such as expires_at counts only in a table of locks.
	expiryName    = regexp.MustCompile(`(?i)^(until|expir|valid_until|ends?(_at)?$)`)
	lockTableName = regexp.MustCompile(`(?i)(^|[._])(lock|lease|mutex)(e?s)?($|_)`)
)

var (
	// zonelessType excludes MySQL's TIMESTAMP, which is stored in UTC.
	zonelessType = regexp.MustCompile(`(?i)^(datetime|timestamp.* without time zone)`)
	// tokenType matches exact types with room for the 16 digits of the largest token.
	tokenType = regexp.MustCompile(`^(bigint|numeric$|(numeric|decimal)\((1[6-9]|[2-9][0-9])(,0)?\))`)
)

func loadTables(ctx context.Context, db *sql.DB, dialect sqlguard.Dialect, names []string) (tables []check.Subject[table]) {
	fences, fenceErr := listFences(ctx, db, dialect)
	_, err := db.ExecContext(ctx, "SELECT 1 FROM piton_marks WHERE 1 = 0")
	hasMarks := err == nil || sqlerr.State(err) == "42501" // exists, but is not readable
	for _, name := range names {
		t := table{name: name, hasMarks: hasMarks, fenceErr: fenceErr}
		err := t.load(ctx, db, dialect)
		t.fence = find(fences, func(s sqlfence.Status) bool { return s.Fence.Table == t.name })
		tables = append(tables, check.Subject[table]{Where: "table " + t.name, Value: t, Err: err})
	}
	return tables
}

func listFences(ctx context.Context, db *sql.DB, dialect sqlguard.Dialect) ([]sqlfence.Status, error) {
	fences, err := sqlfence.New(db, dialect)
	if err != nil {
		return nil, err
	}
	statuses, err := fences.Status(ctx)
	switch {
	case sqlerr.Forbidden(err):
		return nil, errors.New("cannot read the fences; GRANT SELECT ON piton_fences, piton_refusals to the user (MySQL: one table at a time)")
	case err != nil:
		return nil, fmt.Errorf("cannot read the fences: %w", connect.RootCause(err))
	}
	return statuses, nil
}

// load reads the definition of the table, and replaces t.name with its canonical name.
func (t *table) load(ctx context.Context, db *sql.DB, dialect sqlguard.Dialect) error {
	read := t.readSQLite
	switch dialect {
	case sqlguard.Postgres:
		read = t.readPostgres
	case sqlguard.MySQL:
		read = t.readMySQL
	}
	columns, err := read(ctx, db, t.name)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return fmt.Errorf("there is no table %s that this user can read", t.name)
	case err != nil:
		return fmt.Errorf("cannot inspect table %s: %w", t.name, err)
	}
	version := find(columns, func(c column) bool { return versionName.MatchString(c.name) })
	if version != nil && strings.HasPrefix(version.sqlType, "int") {
		version.fitsTokens = true // a version counts the writes to one row, so it stays small
	}
	t.token = cmp.Or(find(columns, func(c column) bool { return tokenName.MatchString(c.name) }), version)
	t.expiry = find(columns, func(c column) bool {
		return lockExpiryName.MatchString(c.name) || lockTableName.MatchString(t.name) && expiryName.MatchString(c.name)
	})
	return nil
}

// find returns the first element that matches, or nil.
func find[T any](s []T, match func(T) bool) *T {
	if i := slices.IndexFunc(s, match); i >= 0 {
		return &s[i]
	}
	return nil
}

func (t *table) readPostgres(ctx context.Context, db *sql.DB, name string) (columns []column, err error) {
	var id int64
	var owner, user string
	var ownerCanLogIn, isSuperuser bool
	err = db.QueryRowContext(ctx, `SELECT c.oid::bigint, n.nspname || '.' || c.relname, o.rolname, o.rolcanlogin, u.rolname, u.rolsuper,
			EXISTS (SELECT 1 FROM pg_index WHERE indrelid = c.oid AND indisunique AND indisvalid AND indpred IS NULL)
		FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace JOIN pg_roles AS o ON o.oid = c.relowner, pg_roles AS u
		WHERE c.oid = coalesce(to_regclass(quote_ident($1)), to_regclass($1)) AND c.relkind IN ('r', 'p') AND u.rolname = current_user`,
		name).Scan(&id, &t.name, &owner, &ownerCanLogIn, &user, &isSuperuser, &t.hasKey)
	if err != nil {
		return nil, err
	}
	if isSuperuser {
		t.bypasses = append(t.bypasses, "the user "+user+" is a superuser and may remove the fence")
	}
	if ownerCanLogIn {
		t.bypasses = append(t.bypasses, "the owner "+owner+" may log in and remove the fence")
	}
	return readColumns(ctx, db, `SELECT attname, format_type(coalesce(nullif(typbasetype, 0), atttypid), atttypmod), NOT attnotnull
		FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attnum`, id)
}

func (t *table) readMySQL(ctx context.Context, db *sql.DB, name string) (columns []column, err error) {
	schema, unqualified, isQualified := strings.Cut(strings.ReplaceAll(name, "`", ""), ".")
	if !isQualified {
		schema, unqualified = "", schema
	}
	err = db.QueryRowContext(ctx, `SELECT t.TABLE_SCHEMA, t.TABLE_NAME, COALESCE(t.ENGINE, ''),
			EXISTS (SELECT 1 FROM information_schema.STATISTICS AS s WHERE s.TABLE_SCHEMA = t.TABLE_SCHEMA AND s.TABLE_NAME = t.TABLE_NAME AND s.NON_UNIQUE = 0)
		FROM information_schema.TABLES AS t
		WHERE t.TABLE_SCHEMA = COALESCE(NULLIF(?, ''), DATABASE()) AND t.TABLE_NAME = ? AND t.TABLE_TYPE = 'BASE TABLE'`, schema, unqualified).Scan(&schema, &unqualified, &t.engine, &t.hasKey)
	if err != nil {
		return nil, err
	}
	t.name = schema + "." + unqualified
	// Only the connected user is examined: other users' privileges are hidden from it.
	var user string
	var triggerGrants, dropGrants int
	err = db.QueryRowContext(ctx, `SELECT CURRENT_USER(), COALESCE(SUM(PRIVILEGE_TYPE = 'TRIGGER'), 0), COALESCE(SUM(PRIVILEGE_TYPE = 'DROP'), 0) FROM (
			SELECT GRANTEE, PRIVILEGE_TYPE FROM information_schema.USER_PRIVILEGES
			UNION ALL SELECT GRANTEE, PRIVILEGE_TYPE FROM information_schema.SCHEMA_PRIVILEGES WHERE ? LIKE TABLE_SCHEMA
			UNION ALL SELECT GRANTEE, PRIVILEGE_TYPE FROM information_schema.TABLE_PRIVILEGES WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?
		) AS p WHERE REPLACE(GRANTEE, '''', '') = CURRENT_USER()`, schema, schema, unqualified).Scan(&user, &triggerGrants, &dropGrants)
	if err != nil {
		return nil, err
	}
	if triggerGrants == 0 {
		t.triggersErr = fmt.Errorf("the user %s cannot see triggers; GRANT TRIGGER ON %s to it", user, t.name)
	}
	if dropGrants > 0 {
		t.bypasses = append(t.bypasses, "the user "+user+" may TRUNCATE the table, which fires no trigger")
	}
	return readColumns(ctx, db, `SELECT COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE = 'YES' FROM information_schema.COLUMNS
		WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? ORDER BY ORDINAL_POSITION`, schema, unqualified)
}

func (t *table) readSQLite(ctx context.Context, db *sql.DB, name string) (columns []column, err error) {
	err = db.QueryRowContext(ctx, `SELECT m.name, EXISTS (SELECT 1 FROM pragma_index_list(m.name) WHERE "unique" AND NOT partial)
			OR EXISTS (SELECT 1 FROM pragma_table_info(m.name) WHERE pk)
		FROM sqlite_master AS m WHERE m.type = 'table' AND lower(m.name) = lower(?)`, strings.Trim(name, `"`)).Scan(&t.name, &t.hasKey)
	if err != nil {
		return nil, err
	}
	t.bypasses = []string{"anyone with write access to the file may remove the fence"}
	columns, err = readColumns(ctx, db, `SELECT name, type, NOT "notnull" FROM pragma_table_info(?) ORDER BY cid`, t.name)
	for i := range columns { // all SQLite integers have 64 bits
		columns[i].fitsTokens = strings.Contains(strings.ToUpper(columns[i].sqlType), "INT")
	}
	return columns, err
}

func readColumns(ctx context.Context, db *sql.DB, query string, args ...any) (all []column, err error) {
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var c column
		if err := rows.Scan(&c.name, &c.sqlType, &c.nullable); err != nil {
			return nil, err
		}
		c.fitsTokens = tokenType.MatchString(c.sqlType)
		all = append(all, c)
	}
	return all, errors.Join(rows.Err(), rows.Close())
}
