package servertest

import (
	"crypto/rand"
	"strings"
)

// Database is a database that belongs to one test.
type Database struct {
	// Name needs no quoting in SQL.
	Name string

	url, dsn   string
	query      func(statements string) (string, error)
	dump, load func(file string) error
}

// URL returns the postgres:// or mysql:// URL that the piton command accepts.
func (d *Database) URL() string { return d.url }

// DSN returns the data source name for pgx, lib/pq or go-sql-driver/mysql.
func (d *Database) DSN() string { return d.dsn }

// Query runs statements with the server's command-line client and returns one line per row.
// Columns are separated by | on PostgreSQL and by tabs on MariaDB. An error fails the test.
func (d *Database) Query(tb TB, statements string) string {
	tb.Helper()
	rows, err := d.query(statements)
	if err != nil {
		tb.Fatal(err)
	}
	return rows
}

// Run is like Query but returns the error, which includes the client's output.
func (d *Database) Run(statements string) (rows string, err error) { return d.query(statements) }

// newName returns a unique database name.
func newName() string { return "piton_" + strings.ToLower(rand.Text()[:16]) }

// createDatabase creates a database. Only on a shared server is it dropped when the test ends:
// a private server may be paused by then, and is discarded anyway.
func createDatabase(tb TB, server *Server, admin func(string) (string, error), create, drop string) {
	tb.Helper()
	if _, err := admin(create); err != nil {
		tb.Fatalf("%s on %s: %v", server.kind, server.Addr(), err)
	}
	if !server.shared {
		return
	}
	tb.Cleanup(func() {
		if _, err := admin(drop); err != nil {
			tb.Errorf("%s on %s: %v", server.kind, server.Addr(), err)
		}
	})
}
