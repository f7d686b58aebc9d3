package sqlguard

import (
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// AdmitScript returns the equivalent of [Guard.Admit] as SQL text, for programs in other
// languages. Run it at the start of a transaction, with a client that stops at the first error:
// psql -v ON_ERROR_STOP=1, sqlite3 -bail, mysql or mariadb. The script fails unless f is the
// high-water mark. On PostgreSQL it also limits idle time in the transaction to 30 s.
func AdmitScript(d Dialect, f piton.Fence) (string, error) {
	if err := d.validate(); err != nil {
		return "", err
	}
	if err := pkg.Validate(f); err != nil {
		return "", err
	}
	script := statements[d]["script"]
	if d == MySQL {
		quoted := strings.ReplaceAll(announceStatement(f), "'", "''")
		script = strings.Replace(script, ":admission", quoted, 1)
	}
	return fillFence(f, script) + "\n", nil
}

// fillFence substitutes f into statement. Strings are hex-encoded, which makes them safe under any
// quoting rules and character set.
func fillFence(f piton.Fence, statement string) string {
	return strings.NewReplacer(
		":lock", hex.EncodeToString([]byte(f.Lock)),
		":holder", hex.EncodeToString([]byte(f.Holder)),
		":token", strconv.FormatInt(int64(f.Token), 10),
		":key", strconv.Itoa(int(guardsql.AdvisoryKey(f.Lock))),
	).Replace(statement)
}
