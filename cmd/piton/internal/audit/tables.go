package audit

import (
	"context"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/sqlfence"
)

const (
	fenceDocs    = "Piton, Schema fences: https://github.com/pitonlock/piton/blob/main/docs/guides/schema-fences.md"
	postgresDocs = "https://www.postgresql.org/docs/current/"
)

// tableRules are applied to each table that is written under a lock.
var tableRules = []check.Rule[table]{
	{
		ID: "table-fence", Item: "A1", Severity: check.Error,
		Title:  "the table accepts stale writes",
		Impact: "a worker that pauses past its lease can overwrite the next holder's data",
		Interleaving: []string{
			"A  takes the lock, reads a balance of 100, and pauses until its lease expires",
			"B  takes the lock, and writes 70",
			"A  writes 90: nothing rejects it, and B's update is lost",
		},
		Fix:       "piton guard install --storage URL --table {{table}} --lock SQL; or piton guard column --storage URL --table {{table}}, and compare the token in each write",
		Source:    fenceDocs,
		Privilege: "SELECT on piton_fences and piton_refusals; MySQL: TRIGGER on the table",
		Eval:      checkFence,
	},
	{
		ID: "table-engine", Item: "A1", Severity: check.Error,
		Title:  "the table does not support transactions",
		Impact: "without transactions, the token can change between the comparison and the write",
		Interleaving: []string{
			"A  compares its token, which is the newest, and pauses until its lease expires",
			"B  takes the lock, records its newer token, and writes 70",
			"A  writes 90: its comparison is out of date",
		},
		Fix:       "ALTER TABLE {{table}} ENGINE = InnoDB",
		Source:    "MariaDB, Storage Engines: https://mariadb.com/docs/server/server-usage/storage-engines",
		Privilege: "SELECT on the table",
		Eval:      checkEngine,
	},
	{
		ID: "table-key", Item: "A1", Severity: check.Warning,
		Title:     "tokens are stored in rows without a key",
		Impact:    "duplicate rows can have different tokens, so a stale write can match one of them",
		Fix:       "ALTER TABLE {{table}} ADD PRIMARY KEY (the columns that identify a row)",
		Source:    "PostgreSQL, Constraints: " + postgresDocs + "ddl-constraints.html#DDL-CONSTRAINTS-PRIMARY-KEYS",
		Privilege: "SELECT on the table",
		Eval:      checkKey,
	},
	{
		ID: "table-token", Item: "E7", Severity: check.Error,
		Title:     "the token column has the wrong type",
		Impact:    "valid writes can fail, or stale writes succeed",
		Fix:       "change the column to BIGINT NOT NULL DEFAULT 0",
		Source:    fenceDocs,
		Privilege: "SELECT on the table",
		Eval:      checkTokenType,
	},
	{
		ID: "table-token-null", Item: "E7", Severity: check.Warning,
		Title:     "the token column is nullable",
		Impact:    "a row with a NULL token rejects every write or, if the query allows NULL, accepts stale ones",
		Fix:       "replace NULL with 0, and make the column NOT NULL DEFAULT 0",
		Source:    fenceDocs,
		Privilege: "SELECT on the table",
		Eval:      checkTokenNotNull,
	},
	{
		ID: "table-time", Item: "E7", Severity: check.Warning,
		Title:     "lock expiry depends on the session's time zone",
		Impact:    "a session in another time zone sees the lock expire hours early or late",
		Fix:       "use timestamptz (MySQL: TIMESTAMP(6)) or BIGINT Unix milliseconds, and compare with the server's clock",
		Source:    "PostgreSQL, Date/Time Types: " + postgresDocs + "datatype-datetime.html#DATATYPE-TIMEZONES",
		Privilege: "SELECT on the table",
		Eval:      checkExpiryType,
	},
	{
		ID: "table-bypass", Item: "E8", Severity: check.Note,
		Title:  "writers can bypass the fence",
		Impact: "stale writes can bypass the check",
		Fix:    "install a fence (piton guard install), and run workers as a non-owner with only SELECT, INSERT, UPDATE and DELETE",
		Source: fenceDocs,
		Eval:   checkBypass,
	},
}

var noTokenColumn = check.Skipf("the table has no token column")

func checkFence(_ context.Context, t table) check.Verdict {
	switch {
	case t.fence == nil && t.token != nil:
		return check.Passf("the table has the column %s, which every write must compare", t.token.name)
	case t.fenceErr != nil:
		return check.Skipf("%v", t.fenceErr)
	case t.fence == nil && t.hasMarks:
		return check.Failf("the table has no fence, so only guarded transactions are checked").WithSeverity(check.Warning)
	case t.fence == nil:
		return check.Failf("the table has neither a fence nor a token or version column")
	case t.triggersErr != nil:
		return check.Skipf("%v", t.triggersErr)
	case t.fence.Missing != "":
		return check.Failf("the fence is incomplete: %s", t.fence.Missing)
	case t.fence.Fence.Mode != sqlfence.Enforce:
		return check.Failf("the fence only records unguarded writes (mode %s)", t.fence.Fence.Mode).WithSeverity(check.Warning)
	}
	return check.Passf("the fence rejects unguarded writes")
}

func checkEngine(_ context.Context, t table) check.Verdict {
	if t.engine == "" {
		return check.Skipf("all tables in this database support transactions")
	}
	return check.Setting("the engine", t.engine, strings.EqualFold(t.engine, "InnoDB"))
}

func checkKey(_ context.Context, t table) check.Verdict {
	switch {
	case t.token == nil:
		return noTokenColumn
	case !t.hasKey:
		return check.Failf("the table has neither a primary key nor a unique index")
	}
	return check.Passf("the table has a key")
}

func checkTokenType(_ context.Context, t table) check.Verdict {
	switch {
	case t.token == nil:
		return noTokenColumn
	case !t.token.fitsTokens:
		return check.Failf("%s is %s, which %s", t.token.name, t.token.sqlType, tokenTypeProblem(t.token.sqlType))
	}
	return check.Passf("%s is %s", t.token.name, t.token.sqlType)
}

// tokenTypeProblem explains why a type is unsuitable for tokens.
func tokenTypeProblem(sqlType string) string {
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(strings.ToLower(sqlType), w) })
	}
	switch {
	case has("int"):
		return "is too small for tokens derived from a millisecond clock"
	case has("real", "double", "float"):
		return "rounds large tokens"
	case has("char", "text", "blob", "binary"):
		return "sorts 9 above 10"
	}
	return "cannot store every token in numeric order"
}

func checkTokenNotNull(_ context.Context, t table) check.Verdict {
	switch {
	case t.token == nil:
		return noTokenColumn
	case t.token.nullable:
		return check.Failf("%s may be NULL", t.token.name)
	}
	return check.Passf("%s is NOT NULL", t.token.name)
}

func checkExpiryType(_ context.Context, t table) check.Verdict {
	switch {
	case t.expiry == nil:
		return check.Skipf("the table has no lock expiry column")
	case zonelessType.MatchString(t.expiry.sqlType):
		return check.Failf("%s is %s, which has no time zone", t.expiry.name, t.expiry.sqlType)
	}
	return check.Passf("%s is %s", t.expiry.name, t.expiry.sqlType)
}

func checkBypass(_ context.Context, t table) check.Verdict {
	switch {
	case t.fence == nil && t.token == nil:
		return check.Skipf("there is no check to bypass")
	case t.fence == nil:
		return check.Failf("nothing forces a statement to compare %s", t.token.name)
	case len(t.bypasses) > 0:
		return check.Failf("%s", strings.Join(t.bypasses, "; "))
	}
	return check.Passf("the owner cannot log in, and this user cannot remove the fence")
}
