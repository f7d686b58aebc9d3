package store

import (
	"context"
	"database/sql"
	"errors"

	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/internal/sys"
)

// ErrRejected means that a write failed the token comparison.
var ErrRejected = errors.New("storage rejected the write")

// Insert creates the entries that lock protects.
func (s *Store) Insert(ctx context.Context, lock string, values []history.Value) error {
	for _, v := range values {
		if err := s.exec(ctx, "insert", lock, v.Key, v.Is); err != nil {
			return err
		}
	}
	return nil
}

// Read returns the entries of lock, sorted by key.
func (s *Store) Read(ctx context.Context, lock string) ([]history.Value, error) {
	rows, err := s.DB.QueryContext(ctx, s.sql["read"], lock)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var values []history.Value
	for rows.Next() {
		var v history.Value
		if err := rows.Scan(&v.Key, &v.Is); err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, rows.Err()
}

// Write applies and journals the write request e. If compare is set, it returns [ErrRejected]
// unless e's token is greater than that of the previous write.
func (s *Store) Write(ctx context.Context, tx *sql.Tx, e history.Event, compare bool) error {
	for _, v := range e.Values {
		update, args := "write", []any{v.Is, e.Lock, v.Key}
		if compare {
			update, args = "write-compare", []any{v.Is, e.Token, e.Lock, v.Key, e.Token}
		}
		res, err := tx.ExecContext(ctx, s.sql[update], args...)
		if err != nil {
			return err
		}
		if changed, err := res.RowsAffected(); err != nil || changed == 0 {
			return errors.Join(ErrRejected, err)
		}
		_, err = tx.ExecContext(ctx, s.sql["journal-write"], e.Call, e.Holder, e.Token, e.Lock, v.Key)
		if err != nil {
			return err
		}
	}
	return nil
}

// JournalLease records the start of a lease, which orders it relative to the writes.
func (s *Store) JournalLease(ctx context.Context, tx *sql.Tx, e history.Event) error {
	_, err := tx.ExecContext(ctx, s.sql["journal-lease"], e.Lock, e.Holder, e.Token)
	return err
}

// History returns the journal of lock followed by a read of its final state. Call it after the
// workers have exited.
func (s *Store) History(ctx context.Context, lock string, clock sys.Clock) (history.History, error) {
	response := history.Event{Process: history.Lab, Kind: history.Done, Call: "final " + lock, Lock: lock}
	request := response
	request.Kind, request.To = history.Read, history.Storage

	// A killed worker's COMMIT may still be in flight. Repeat until the journal is the same
	// before and after the read.
	for previous := -1; ; {
		journal, err := s.journal(ctx, lock)
		if err != nil {
			return nil, err
		}
		if len(journal) == previous {
			return append(journal, request, response), nil
		}
		previous = len(journal)
		request.At = clock.Now()
		if response.Values, err = s.Read(ctx, lock); err != nil {
			return nil, err
		}
		response.At = clock.Now()
	}
}

// journal returns the journal of lock as events. The rows of a multi-key write become one event
// with the sequence number of the last row, at which point the write had locked all its keys.
func (s *Store) journal(ctx context.Context, lock string) (history.History, error) {
	rows, err := s.DB.QueryContext(ctx, s.sql["journal"], lock)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var h history.History
	commits := map[string]int{} // index in h by call ID
	for rows.Next() {
		e := history.Event{Process: history.Storage, Lock: lock}
		var v history.Value
		if err := rows.Scan(&e.Seq, &e.Call, &e.Kind, &e.Holder, &e.Token, &v.Key, &v.Was, &v.Is); err != nil {
			return nil, err
		}
		if i, ok := commits[e.Call]; ok {
			h[i].Seq, h[i].Values = e.Seq, append(h[i].Values, v)
			continue
		}
		if e.Kind == history.Commit {
			commits[e.Call] = len(h)
			e.Values = []history.Value{v}
		}
		h = append(h, e)
	}
	return h, rows.Err()
}
