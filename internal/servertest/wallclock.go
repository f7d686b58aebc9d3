package servertest

import (
	_ "embed"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"
)

//go:embed testdata/wallclock.c
var wallClockSource []byte

// WallClock controls the wall clock of one server.
type WallClock struct{ file string }

// WallClock restarts the server with a wall clock that the test can set. It works for
// servers that are C programs: Redis, PostgreSQL, MariaDB. Their monotonic clocks stay
// as they are.
func (s *Server) WallClock(tb TB) WallClock {
	tb.Helper()
	gcc := Program(tb, "gcc", "gcc")
	source, library := filepath.Join(s.dir, "wallclock.c"), filepath.Join(s.dir, "wallclock.so")
	c := WallClock{filepath.Join(s.dir, "wallclock")}
	s.must(tb, os.WriteFile(source, wallClockSource, 0o600))
	_, err := runTool(nil, s.dir, gcc, "-O2", "-shared", "-fPIC", "-o", library, source)
	s.must(tb, err)
	s.must(tb, os.WriteFile(c.file, make([]byte, 8), 0o600))
	s.must(tb, errors.Join(chown(s.user, library), chown(s.user, c.file)))
	s.env = append(s.env, "LD_PRELOAD="+library, "WALL_CLOCK="+c.file)
	s.Restart(tb)
	return c
}

// Set sets the clock's offset from real time, which may be negative. It overwrites the file
// in place because the server has it mapped.
func (c WallClock) Set(tb TB, ahead time.Duration) {
	tb.Helper()
	file, err := os.OpenFile(c.file, os.O_WRONLY, 0)
	if err != nil {
		tb.Fatal(err)
	}
	_, err = file.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(ahead)), 0)
	if err := errors.Join(err, file.Close()); err != nil {
		tb.Fatal(err)
	}
}
