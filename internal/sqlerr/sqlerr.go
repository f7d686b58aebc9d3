// Package sqlerr reads the error codes of SQL databases without importing their
// drivers.
package sqlerr

import (
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// MissingTable reports whether err means that a table does not exist.
func MissingTable(err error) bool {
	if err == nil {
		return false
	}
	return State(err) == "42P01" || MySQL(err) == 1146 || strings.Contains(err.Error(), "no such table: ")
}

// Forbidden reports whether err means that a privilege is missing or the database is read-only.
func Forbidden(err error) bool {
	if err == nil {
		return false
	}
	switch MySQL(err) {
	case 1044, 1142, 1143, 1227, 1370, // access denied: database, table, column, global, routine
		1290: // server is read-only
		return true
	}
	switch State(err) {
	case "42501", "25006": // insufficient privilege, read-only transaction
		return true
	}
	return strings.Contains(err.Error(), "attempt to write a readonly database")
}

// Conflict reports whether a statement was rolled back because of a concurrent transaction and
// can be retried.
func Conflict(err error) bool {
	switch MySQL(err) {
	case 1020, 1213: // record has changed, deadlock
		return true
	}
	switch State(err) {
	case "40001", "40P01": // serialization failure, deadlock
		return true
	}
	return false
}

// State returns the SQLSTATE of a PostgreSQL error, or "".
func State(err error) string {
	var e interface{ SQLState() string }
	if errors.As(err, &e) {
		return e.SQLState()
	}
	return ""
}

// SQLite returns the primary result code of a SQLite error, or 0.
func SQLite(err error) int { return SQLiteExtended(err) & 0xff }

// SQLiteExtended returns the extended result code of a SQLite error, or 0. Some drivers report
// only the primary code.
func SQLiteExtended(err error) int {
	var e interface{ Code() int } // modernc.org/sqlite
	if errors.As(err, &e) {
		return e.Code()
	}
	if code := field(err, "Error", "ExtendedCode"); code.IsValid() && code.CanInt() { // mattn/go-sqlite3
		return int(code.Int())
	}
	return 0
}

// MySQL returns the number of a MySQL or MariaDB error, or 0.
func MySQL(err error) uint16 {
	n := field(err, "MySQLError", "Number")
	if n.IsValid() && n.Kind() == reflect.Uint16 {
		return uint16(n.Uint())
	}
	return 0
}

// MySQLState returns the SQLSTATE of a MySQL or MariaDB error, or "".
func MySQLState(err error) string {
	var state []byte
	if f := field(err, "MySQLError", "SQLState"); f.IsValid() && f.Kind() == reflect.Array {
		for i := range f.Len() {
			state = append(state, byte(f.Index(i).Uint()))
		}
	}
	return string(state)
}

// field finds a struct of the given type name in err's tree and returns the named field, or the
// zero Value. Some drivers expose their codes only as fields.
func field(err error, typeName, name string) reflect.Value {
	if v := reflect.Indirect(reflect.ValueOf(err)); v.Kind() == reflect.Struct && v.Type().Name() == typeName {
		if f := v.FieldByName(name); f.IsValid() {
			return f
		}
	}
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		return field(e.Unwrap(), typeName, name)
	case interface{ Unwrap() []error }:
		for _, err := range e.Unwrap() {
			if f := field(err, typeName, name); f.IsValid() {
				return f
			}
		}
	}
	return reflect.Value{}
}

// CheckDriver returns an error if db uses a well-known driver for a dialect other than the given
// one: "postgres", "mysql" or "sqlite". Unknown drivers pass.
func CheckDriver(db *sql.DB, dialect string) error {
	t := reflect.TypeOf(db.Driver())
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	for driver, speaks := range map[string]string{
		"go-sql-driver/mysql": "mysql", "lib/pq": "postgres", "jackc/pgx": "postgres",
		"modernc.org/sqlite": "sqlite", "mattn/go-sqlite3": "sqlite", "ncruces/go-sqlite3": "sqlite",
	} {
		if strings.Contains(t.PkgPath(), driver) && speaks != dialect {
			return fmt.Errorf("the driver %s speaks %s, the dialect given is %s", t.PkgPath(), speaks, dialect)
		}
	}
	return nil
}
