//go:build linux

package lab

import (
	"context"
	"database/sql"
	"errors"

	"github.com/pitonlock/piton/lab/internal/history"
)

// open makes the entries of a lock, as w has them at first.
func (s *storage) open(ctx context.Context, lock string, w Workload) error {
	for _, v := range w.begin() {
		if _, err := s.db.ExecContext(ctx, s.sql["open"], lock, v.Key, v.Is); err != nil {
			return err
		}
	}
	return nil
}

// read returns the entries of a lock, by key.
func (s *storage) read(ctx context.Context, lock string) (all []history.Value, err error) {
	rows, err := s.db.QueryContext(ctx, s.sql["read"], lock)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var v history.Value
		if err := rows.Scan(&v.Key, &v.Is); err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, rows.Err()
}

// An op is one write: its call, under whose lease, and the states.
type op struct {
	lock, call, holder string
	token              int64
	values             []history.Value
}

// write carries o out in tx. With compare, it is refused unless its token is the highest.
func (s *storage) write(ctx context.Context, tx *sql.Tx, o op, compare bool) error {
	for _, v := range o.values {
		res, err := s.put(ctx, tx, o, v, compare)
		if err != nil {
			return err
		}
		if changed, err := res.RowsAffected(); err != nil || changed == 0 {
			return errors.Join(errRefused, err)
		}
		if _, err := tx.ExecContext(ctx, s.sql["line-of-write"], o.call, o.holder, o.token, o.lock, v.Key); err != nil {
			return err
		}
	}
	return nil
}

func (s *storage) put(ctx context.Context, tx *sql.Tx, o op, v history.Value, compare bool) (sql.Result, error) {
	if compare {
		return tx.ExecContext(ctx, s.sql["write-compare"], v.Is, o.token, o.lock, v.Key, o.token)
	}
	return tx.ExecContext(ctx, s.sql["write"], v.Is, o.lock, v.Key)
}

// lease notes in tx that a lease was handed out.
func (s *storage) lease(ctx context.Context, tx *sql.Tx, lock, holder string, token int64) error {
	_, err := tx.ExecContext(ctx, s.sql["line-of-lease"], lock, holder, token)
	return err
}

// story is what the storage tells of a lock when nobody writes any more: its journal, and
// the entries as they are in the end.
func (s *storage) story(ctx context.Context, lock string, clock history.Clock) (history.History, error) {
	asked := history.Event{Process: history.Lab, To: history.Storage, Kind: history.Read, Call: "final", Lock: lock}
	answered := history.Event{Process: history.Lab, Kind: history.Done, Call: "final", Lock: lock}
	before, err := s.journal(ctx, lock)
	for err == nil {
		asked.At = clock.Now()
		if answered.Values, err = s.read(ctx, lock); err != nil {
			break
		}
		answered.At = clock.Now()
		var after history.History
		if after, err = s.journal(ctx, lock); len(after) == len(before) {
			break
		}
		before = after // what a killed worker had sent was carried out meanwhile
	}
	return append(before, asked, answered), err
}

// journal has the lines of a lock as events of the storage. Lines of one write are one event
// with the number of the last: the one that was written when all its entries were locked.
func (s *storage) journal(ctx context.Context, lock string) (history.History, error) {
	rows, err := s.db.QueryContext(ctx, s.sql["journal"], lock)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var h history.History
	commits := map[string]int{}
	for rows.Next() {
		line := history.Event{Process: history.Storage, Lock: lock}
		var v history.Value
		if err := rows.Scan(&line.Seq, &line.Call, &line.Kind, &line.Holder, &line.Token, &v.Key, &v.Was, &v.Is); err != nil {
			return nil, err
		}
		if line.Kind != history.Commit {
			h = append(h, line)
			continue
		}
		if i, ok := commits[line.Call]; ok {
			h[i].Seq, h[i].Values = line.Seq, append(h[i].Values, v)
			continue
		}
		commits[line.Call] = len(h)
		line.Values = []history.Value{v}
		h = append(h, line)
	}
	return h, rows.Err()
}
