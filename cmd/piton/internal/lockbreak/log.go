package lockbreak

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"
	"time"
)

// A Log is an append-only file with one JSON object per line. The zero Log discards entries.
type Log struct{ file *os.File }

// OpenLog opens or creates a log. An empty path returns the zero Log. Errors wrap [ErrLog].
func OpenLog(path string) (Log, error) {
	if path == "" {
		return Log{}, nil
	}
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
	if err != nil {
		return Log{}, fmt.Errorf("%w: %w", ErrLog, err)
	}
	return Log{file}, nil
}

// Append adds an entry with a single write and syncs it to disk.
func (l Log) Append(entry any) error {
	if l.file == nil {
		return nil
	}
	if err := json.NewEncoder(l.file).Encode(entry); err != nil {
		return err
	}
	err := l.file.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) { // a pipe
		return nil
	}
	return err
}

// Close closes the file.
func (l Log) Close() {
	_ = l.file.Close() // every entry is already synced
}

// A Stamp records who wrote a log entry and when.
type Stamp struct {
	Time     time.Time `json:"time"`
	User     string    `json:"user"`
	SudoUser string    `json:"sudo_user,omitempty"`
}

// NewStamp returns the current time and operating system user.
func NewStamp() Stamp {
	uid := strconv.Itoa(os.Getuid())
	s := Stamp{Time: time.Now().UTC(), User: "uid " + uid, SudoUser: os.Getenv("SUDO_USER")}
	// user.Current would fall back to $USER, which anyone can set.
	if u, err := user.LookupId(uid); err == nil {
		s.User = u.Username
	}
	return s
}
