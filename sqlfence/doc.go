// Package sqlfence installs triggers that make the database itself reject an INSERT, UPDATE or
// DELETE unless the transaction was admitted under the row's lock. This catches writers that bypass
// the guard: forgotten code paths, scripts, other services, a manual UPDATE.
//
//	fences, err := sqlfence.New(db, sqlguard.Postgres)
//	err = fences.Install(ctx, sqlfence.Fence{
//		Table: "invoices",
//		Lock:  "'account:' || account_id", // the name of each row's lock
//		Mode:  sqlfence.Observe,
//	})
//
// Transactions run by sqlguard or pgxguard are admitted automatically. Other programs run the SQL
// from [sqlguard.AdmitScript]. An UPDATE needs the locks of both the old and the new row.
//
// Start in [Observe] mode, find the remaining writers with [Fences.Records], then switch to
// [Enforce] with [Fences.SetMode].
//
// # Ledger
//
// After [Fences.StartLedger], the database also logs every change to a high-water mark and every
// transaction that writes to a fenced table. [Fences.Verify] replays that log to check that only the
// newest holder of each lock wrote.
//
// # Limitations
//
// Fences protect against mistakes, not attackers: a table's owner can drop the triggers, and
// deliberate SQL can forge an admission. Writes that fire no triggers are not checked, such as
// replicated rows, or TRUNCATE and foreign key cascades on MySQL. On SQLite, only Guard.Tx and
// Guard.TxAll can write to a fenced table. The full list is in docs/guides/schema-fences.md.
package sqlfence
