package pitontest

import (
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/pitonlock/piton/internal/sqlerr"
)

// sqliteBusy is SQLite's code for "database is locked".
const sqliteBusy = 5

// A Session reports the requests on one connection to [Explore]. [Env.DB] and [Env.Transport]
// create their own sessions. To support another client, call [Session.Before] and [Session.After]
// around each request, as package pgxtest does. A Session is not safe for concurrent use.
type Session struct {
	holder       *holder
	disconnect   func()
	isSQLite     bool
	disconnected bool
	inTx         bool
	uncommitted  []call   // writes in the open transaction
	site         callSite // of the latest request
	skipped      bool     // the latest request returned driver.ErrSkip
}

// Session returns a new session for this holder. Explore calls disconnect, if it is not nil, when
// the holder is frozen in a transaction that blocks the other holder. It should close the
// connection, as a server-side timeout would.
func (e *Env) Session(disconnect func()) *Session {
	s := &Session{holder: e.holder, disconnect: disconnect}
	e.holder.mu.Lock()
	defer e.holder.mu.Unlock()
	e.holder.sessions = append(e.holder.sessions, s)
	return s
}

// Before must be called with the text of each request before it is sent. It blocks while the
// holder is frozen. If it returns [driver.ErrBadConn], the session has been disconnected: do not
// send the request or call After.
func (s *Session) Before(request string) error {
	if !s.skipped {
		s.site = findCallSite()
		s.holder.beginCall(newCall(request, s.site))
	}
	s.skipped = false
	s.holder.mu.Lock()
	defer s.holder.mu.Unlock()
	if s.disconnected {
		return driver.ErrBadConn
	}
	s.holder.inCall = true
	return nil
}

// wasSkipped reports whether err is driver.ErrSkip. If so, database/sql resends the request as a
// prepared statement, and the next Before must not count it again.
func (s *Session) wasSkipped(err error) bool {
	s.skipped = errors.Is(err, driver.ErrSkip)
	if s.skipped {
		s.holder.endCall()
	}
	return s.skipped
}

// After must be called with the result of each request, including BEGIN, COMMIT and ROLLBACK, and
// once per statement for a batch. Pass the number of rows written, or 1 for a write whose row
// count is unknown.
func (s *Session) After(request string, written int64, err error) {
	h := s.holder
	h.endCall()
	h.mu.Lock()
	defer h.mu.Unlock()
	c := newCall(request, s.site)
	if err != nil && h.firstError == "" {
		h.firstError = fmt.Sprintf("%v: %v", c, err)
		if sqlerr.SQLite(err) == sqliteBusy {
			h.firstError += "; run the statement inside the section's open transaction"
		}
	}
	wrote := err == nil && (c.mayWrite || c.isWrite() && written != 0)
	switch {
	case c.isBegin():
		s.inTx = err == nil
	case c.isCommit():
		if err == nil {
			h.recordWrites(s.uncommitted...)
		}
		s.inTx, s.uncommitted = false, nil
	case c.isRollback():
		s.inTx, s.uncommitted = false, nil
	case wrote && s.inTx:
		s.uncommitted = append(s.uncommitted, c)
	case wrote:
		h.recordWrites(c)
	}
}
