package store

// Register the SQL URL schemes.
import (
	_ "github.com/pitonlock/piton/mysql"
	_ "github.com/pitonlock/piton/postgres"
	_ "github.com/pitonlock/piton/sqlite"
)
