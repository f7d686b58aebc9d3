// Package orm runs the same job on a fenced table with GORM, sqlc and database/sql. The queries need
// no changes; they only have to run in the guard's transaction.
package orm
