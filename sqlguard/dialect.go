package sqlguard

import (
	"fmt"

	"github.com/pitonlock/piton/internal/guardsql"
)

// Dialect identifies a kind of database.
type Dialect int

// The supported dialects. The zero value is invalid.
const (
	Postgres Dialect = iota + 1 // PostgreSQL 10 or newer
	MySQL                       // MySQL 5.7 or newer, MariaDB 10.3 or newer, InnoDB tables
	SQLite                      // SQLite 3.35 or newer
)

// String returns "postgres", "mysql" or "sqlite".
func (d Dialect) String() string {
	switch d {
	case Postgres:
		return "postgres"
	case MySQL:
		return "mysql"
	case SQLite:
		return "sqlite"
	}
	return fmt.Sprintf("Dialect(%d)", int(d))
}

func (d Dialect) validate() error {
	if _, ok := statements[d]; !ok {
		return fmt.Errorf("sqlguard: unknown dialect %v; "+
			"want sqlguard.Postgres, sqlguard.MySQL or sqlguard.SQLite", d)
	}
	return nil
}

var statements = map[Dialect]map[string]string{
	Postgres: guardsql.Postgres,
	MySQL:    guardsql.MySQL,
	SQLite:   guardsql.SQLite,
}
