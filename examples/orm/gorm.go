package orm

import (
	"context"
	"database/sql"

	"gorm.io/gorm"
)

// Invoice is a row of the table invoices.
type Invoice struct {
	ID        int64
	AccountID int64
	Cents     int64
	Paid      bool
}

// PayWithGORM marks an invoice as paid. It is ordinary GORM code, unaware of Piton.
func PayWithGORM(db *gorm.DB, id int64) error {
	return db.Transaction(func(db *gorm.DB) error {
		var invoice Invoice
		if err := db.First(&invoice, id).Error; err != nil {
			return err
		}
		invoice.Paid = true
		return db.Save(&invoice).Error
	})
}

// WithTx returns a GORM session that runs in tx, such as the transaction of Guard.Tx. Transactions
// started on the session become savepoints.
func WithTx(ctx context.Context, db *gorm.DB, tx *sql.Tx) *gorm.DB {
	db = db.Session(&gorm.Session{Context: ctx, NewDB: true})
	db.Statement.ConnPool = tx
	return db
}
