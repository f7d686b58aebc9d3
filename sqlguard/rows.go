package sqlguard

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// ErrNoRow is returned by [Rows] if no row has the given key. It says nothing about the fence.
var ErrNoRow = errors.New("sqlguard: no row has this key")

// Columns describes a table guarded by [Rows]. Give names unquoted, as the database stores them,
// using only letters, digits and underscores. [Columns.Migrate] adds the token and holder columns.
type Columns struct {
	Table  string // "accounts" or "schema.accounts"
	Key    string // a unique column
	Token  string // 64-bit integer, initially NULL or 0; the default is "last_fencing_token"
	Holder string // optional text column
}

// Rows fences individual rows by storing the newest token in each row, without piton_marks. All
// writers of a row must use the same lock. Acquiring the lock does not seal the row, so use
// [Rows.Read] to read values that a write depends on.
//
// Without a holder column, only tokens are compared. If a coordinator loses its data and grants a
// token twice, both holders can then write.
type Rows struct {
	dialect Dialect
	columns Columns // quoted
}

var identifier = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,62}$`)

// NewRows returns a guard for the rows of c.Table. It fails if d or a name in c is invalid.
func NewRows(d Dialect, c Columns) (*Rows, error) {
	if err := d.validate(); err != nil {
		return nil, err
	}
	if c.Token == "" {
		c.Token = "last_fencing_token"
	}
	r := &Rows{dialect: d}
	var err error
	schema, table, qualified := strings.Cut(c.Table, ".")
	if !qualified {
		schema, table = "", schema
	} else if schema, err = quote(d, "schema", schema); err != nil {
		return nil, err
	}
	if r.columns.Table, err = quote(d, "table", table); err != nil {
		return nil, err
	}
	if qualified {
		r.columns.Table = schema + "." + r.columns.Table
	}
	if r.columns.Key, err = quote(d, "key column", c.Key); err != nil {
		return nil, err
	}
	if r.columns.Token, err = quote(d, "token column", c.Token); err != nil {
		return nil, err
	}
	if c.Holder != "" {
		if r.columns.Holder, err = quote(d, "holder column", c.Holder); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func quote(d Dialect, what, name string) (string, error) {
	if !identifier.MatchString(name) {
		return "", fmt.Errorf("sqlguard: the %s %q is not a plain SQL name; "+
			"want up to 63 letters, digits or underscores, not starting with a digit", what, name)
	}
	if d == MySQL {
		return "`" + name + "`", nil
	}
	return `"` + name + `"`, nil
}

// Read records f in the row with the given key and scans the named columns into dest. Unless tx
// rolls back, no earlier holder can change the row afterwards. The errors are as for [Rows.Update].
func (r *Rows) Read(ctx context.Context, tx *sql.Tx, f piton.Fence, key any, columns []string, dest ...any) error {
	if len(columns) == 0 || len(columns) != len(dest) {
		return fmt.Errorf("sqlguard: read: %d columns for %d destinations", len(columns), len(dest))
	}
	quoted := make([]string, len(columns))
	for i, c := range columns {
		var err error
		if quoted[i], err = quote(r.dialect, "column", c); err != nil {
			return err
		}
	}
	if err := r.Update(ctx, tx, f, key, ""); err != nil {
		return err
	}
	// The update has locked the row, so it cannot change before this read.
	err := tx.QueryRowContext(ctx, r.selectByKey(quoted...), key).Scan(dest...)
	if errors.Is(err, sql.ErrNoRows) {
		return fmt.Errorf("%w: %s in %s", ErrNoRow, r.columns.Key, r.columns.Table)
	}
	return err
}

// Querier is implemented by *sql.DB, *sql.Conn and *sql.Tx.
type Querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Update checks f, changes the row with the given key and records f in it, all in one statement.
// The set argument is a list of SQL assignments with placeholders for args, such as
// "balance = balance + $1". It must not contain untrusted input. An empty set only records f.
//
// Update returns [ErrNoRow] if there is no such row, and a *[piton.StaleError] if the row has a
// newer token, or the same token from another holder.
//
// Outside a transaction, a lost connection or a canceled ctx yields an error wrapping
// [piton.ErrUnknown]: read the row to see whether it changed. So do client-side errors that cannot
// be told apart from these, such as an unsupported argument type.
func (r *Rows) Update(ctx context.Context, db Querier, f piton.Fence, key any, set string, args ...any) error {
	if tx, ok := db.(*sql.Tx); db == nil || ok && tx == nil {
		return errors.New("sqlguard: update: the transaction is nil")
	}
	if err := pkg.Validate(f); err != nil {
		return err
	}
	if found, err := r.tryUpdate(ctx, db, f, key, set, args); found || err != nil {
		return err
	}
	// No row matched. Find out why.
	mark, err := r.checkRow(ctx, db, f, key)
	switch {
	case err != nil:
		return err
	case mark.Token < f.Token:
		return fmt.Errorf("%w in %s: it was inserted concurrently, or a trigger suppressed the update",
			ErrNoRow, r.columns.Table)
	case r.dialect == MySQL:
		return nil // the update changed nothing, and a trigger hid the match
	}
	// The row already has f. Either a trigger suppressed a no-op update, or the same holder has
	// just inserted the row, in which case the update must still be applied.
	if found, err := r.tryUpdate(ctx, db, f, key, set, args); found || err != nil {
		return err
	}
	_, err = r.checkRow(ctx, db, f, key)
	return err
}

// wrapIfUnknown adds [piton.ErrUnknown] to err if the update may have committed.
func wrapIfUnknown(db Querier, err error) error {
	var netErr *net.OpError
	_, inTx := db.(*sql.Tx)
	fromServer := sqlerr.State(err) != "" || sqlerr.MySQL(err) != 0 || sqlerr.SQLite(err) != 0
	rejected := fromServer && !guardsql.InDoubt(err)
	neverSent := errors.As(err, &netErr) && netErr.Op == "dial"
	if inTx || rejected || neverSent {
		return err
	}
	return fmt.Errorf("%w; check the row before retrying: %w", piton.ErrUnknown, err)
}

// tryUpdate runs the conditional UPDATE and reports whether it matched a row.
func (r *Rows) tryUpdate(
	ctx context.Context, db Querier, f piton.Fence, key any, set string, args []any,
) (found bool, err error) {
	stored, err := r.execUpdate(ctx, db, f, key, set, args)
	switch {
	case err != nil:
		return false, fmt.Errorf("sqlguard: update of %s under token %d: %w",
			r.columns.Table, f.Token, wrapIfUnknown(db, err))
	case stored != 0 && stored != int64(f.Token):
		return false, fmt.Errorf("sqlguard: column %s of %s stored %d for token %d; use a 64-bit integer",
			r.columns.Token, r.columns.Table, stored, f.Token)
	}
	return stored != 0, nil
}

// execUpdate returns the token as the row stored it, or 0 if no row matched.
func (r *Rows) execUpdate(
	ctx context.Context, db Querier, f piton.Fence, key any, set string, args []any,
) (stored int64, err error) {
	query, all := r.buildUpdate(f, key, set, args)
	if r.dialect == MySQL {
		result, err := db.ExecContext(ctx, query, all...)
		if sqlerr.MySQL(err) == 4140 { // MariaDB's Oracle mode forbids assigning a column twice
			result, err = db.ExecContext(ctx, strings.Replace(query, r.mysqlReturning(), "", 1), all...)
		}
		if err != nil {
			return 0, err
		}
		stored, err := result.LastInsertId() // set even if the update changed nothing
		if err != nil || stored != 0 {
			return stored, err
		}
		changed, err := result.RowsAffected()
		if changed > 0 {
			stored = int64(f.Token) // Oracle mode or a trigger left LAST_INSERT_ID unset
		}
		return stored, err
	}
	err = db.QueryRowContext(ctx, query, all...).Scan(&stored)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, nil
	}
	return stored, err
}

// castInteger converts an expression of any type to a 64-bit integer.
var castInteger = map[Dialect]string{
	Postgres: `CAST(%s AS bigint)`,
	SQLite:   `CAST(%s AS integer)`,
	MySQL:    `CAST(%s AS signed)`,
}

// castBinary makes an expression compare byte by byte, whatever its collation.
var castBinary = map[Dialect]string{
	Postgres: `CAST(%s AS text) COLLATE "C"`,
	SQLite:   `CAST(%s AS text) COLLATE BINARY`,
	MySQL:    `CAST(CONVERT(%s USING utf8mb4) AS BINARY)`,
}

// buildUpdate returns the conditional UPDATE. The caller's arguments come first, so their
// placeholders keep their numbers.
func (r *Rows) buildUpdate(f piton.Fence, key any, set string, args []any) (string, []any) {
	all := append([]any(nil), args...)
	addArg := func(v any) string {
		all = append(all, v)
		return r.placeholder(len(all))
	}
	assignments := r.columns.Token + " = " + fmt.Sprintf(castInteger[r.dialect], addArg(int64(f.Token)))
	returning := " RETURNING " + fmt.Sprintf(castInteger[r.dialect], r.columns.Token)
	if r.dialect == MySQL {
		assignments += r.mysqlReturning()
		returning = ""
	}
	if set != "" {
		assignments = set + ", " + assignments
	}
	if r.columns.Holder != "" {
		assignments += ", " + r.columns.Holder + " = " + addArg(f.Holder)
	}
	query := "UPDATE " + r.columns.Table + " SET " + assignments + " WHERE " + r.columns.Key + " = " + addArg(key)
	token := r.token()
	if r.columns.Holder == "" {
		query += " AND " + token + " <= " + addArg(int64(f.Token))
	} else {
		older := token + " < " + addArg(int64(f.Token))
		sameToken := token + " = " + addArg(int64(f.Token))
		cast := castBinary[r.dialect]
		sameHolder := fmt.Sprintf(cast, r.columns.Holder) + " = " + fmt.Sprintf(cast, addArg(f.Holder))
		query += " AND (" + older + " OR " + sameToken + " AND " + sameHolder + ")"
	}
	return query + returning, all
}

// checkRow reads the fence stored in a row. It fails if the row is missing or f is stale.
func (r *Rows) checkRow(ctx context.Context, db Querier, f piton.Fence, key any) (piton.Fence, error) {
	holder := "''"
	if r.columns.Holder != "" {
		holder = "COALESCE(" + r.columns.Holder + ", '')"
	}
	query := r.selectByKey(r.token(), holder)
	mark := piton.Fence{Lock: f.Lock}
	err := db.QueryRowContext(ctx, query, key).Scan(&mark.Token, &mark.Holder)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return mark, fmt.Errorf("%w: %s in %s", ErrNoRow, r.columns.Key, r.columns.Table)
	case err != nil:
		return mark, fmt.Errorf("sqlguard: reading the token in %s: %w", r.columns.Table, err)
	case mark.Token > f.Token,
		mark.Token == f.Token && r.columns.Holder != "" && mark.Holder != f.Holder:
		return mark, &piton.StaleError{Fence: f, Mark: mark}
	}
	return mark, nil
}

// selectByKey returns a query for the current values of one row.
func (r *Rows) selectByKey(expressions ...string) string {
	query := "SELECT " + strings.Join(expressions, ", ") + " FROM " + r.columns.Table +
		" WHERE " + r.columns.Key + " = " + r.placeholder(1)
	if r.dialect == MySQL {
		query += " FOR UPDATE" // under REPEATABLE READ a plain SELECT may see an old snapshot
	}
	return query
}

// mysqlReturning emulates RETURNING. MySQL assigns from left to right, so this second assignment
// passes the stored token to LAST_INSERT_ID.
func (r *Rows) mysqlReturning() string {
	return ", " + r.columns.Token + " = LAST_INSERT_ID(" + r.columns.Token + ")"
}

// token returns an expression for the row's token, with NULL as 0.
func (r *Rows) token() string {
	return fmt.Sprintf(castInteger[r.dialect], "COALESCE("+r.columns.Token+", 0)")
}

func (r *Rows) placeholder(n int) string {
	if r.dialect == Postgres {
		return "$" + strconv.Itoa(n)
	}
	return "?"
}
