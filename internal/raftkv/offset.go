package raftkv

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/pitonlock/piton"
)

// GlobalOffsetKey stores the offset that applies to all locks.
const GlobalOffsetKey = "piton/offset"

// perLockFloor is the lowest floor that raises only its own lock's offset, so that one
// corrupt high-water mark cannot use up the tokens of all locks. Revisions need half a century
// at 10,000 writes per second to get there, and Unix milliseconds need five centuries.
const perLockFloor = piton.Token(1) << 44

// ErrTokensExhausted means that a lock's next token would exceed [piton.MaxToken].
var ErrTokensExhausted = errors.New("no token is left for this lock")

// Offset is a stored number that is added to revisions to form tokens. It only grows, and
// keeps tokens growing when a restored backup sets revisions back.
type Offset struct {
	Key      string
	Amount   int64
	Revision int64 // 0 if the key does not exist
}

// Decode parses the content of the offset's key.
func (o *Offset) Decode(data []byte, revision int64) error {
	amount, err := strconv.ParseInt(string(data), 10, 64)
	if err != nil {
		return ForeignKeyError(o.Key, data)
	}
	o.Amount, o.Revision = amount, revision
	return nil
}

// Offsets are the two offsets that apply to a lock. The larger one counts. A granting
// transaction must check that neither has changed since it was read.
type Offsets struct {
	Global, PerLock Offset
}

// NewOffsets returns zero offsets for a lock whose own offset is stored at perLockKey.
func NewOffsets(perLockKey string) Offsets {
	return Offsets{Global: Offset{Key: GlobalOffsetKey}, PerLock: Offset{Key: perLockKey}}
}

// Next returns the offset that gives any write after revision a token above floor. If storeAt
// is not empty, the granting transaction must also write the offset to that key.
func (o Offsets) Next(floor piton.Token, revision int64) (offset int64, storeAt string, err error) {
	offset = max(o.Global.Amount, o.PerLock.Amount)
	if needed := int64(floor) - revision; needed > offset {
		offset, storeAt = needed, o.Global.Key
		if floor >= perLockFloor {
			storeAt = o.PerLock.Key
		}
	}
	if offset >= int64(piton.MaxToken)-revision {
		return 0, "", fmt.Errorf("%w (revision %d, offset %d)", ErrTokensExhausted, revision, offset)
	}
	return offset, storeAt, nil
}
