-- name: create
CREATE TABLE IF NOT EXISTS piton_marks (
    "lock"    TEXT COLLATE BINARY NOT NULL PRIMARY KEY,
    token     INTEGER NOT NULL CHECK (token > 0),
    holder    TEXT COLLATE BINARY NOT NULL,
    sealed_at TEXT NOT NULL DEFAULT (strftime('%Y-%m-%dT%H:%M:%fZ', 'now'))
) WITHOUT ROWID

-- name: probe
SELECT "lock", token, holder, sealed_at FROM piton_marks WHERE 0

-- name: mark
SELECT token, holder FROM piton_marks WHERE "lock" = ?

-- name: seal
INSERT INTO piton_marks ("lock", token, holder) VALUES (?, ?, ?)
ON CONFLICT ("lock") DO UPDATE SET token = excluded.token, holder = excluded.holder, sealed_at = excluded.sealed_at
WHERE piton_marks.token < excluded.token
RETURNING token, holder

-- A no-op UPDATE takes the database's write lock before it reads, like BEGIN IMMEDIATE. No seal
-- can then come between this check and the caller's writes.
-- name: check
UPDATE piton_marks SET token = token WHERE "lock" = ? RETURNING token, holder

-- name: has-triggers
SELECT EXISTS (SELECT 1 FROM sqlite_master WHERE type = 'table' AND name = 'piton_admitted')

-- Tells sqlfence's triggers which fences are admitted. The rows are deleted before COMMIT.
-- name: admitted
INSERT INTO piton_admitted ("lock", token, holder) VALUES (?, ?, ?)
ON CONFLICT ("lock") DO UPDATE SET token = excluded.token, holder = excluded.holder

-- name: clear-admitted
DELETE FROM piton_admitted

-- Fails for a rejected fence because token 0 violates the CHECK constraint. An INSERT takes the
-- write lock even if it inserts nothing.
-- name: script
INSERT OR ROLLBACK INTO piton_marks ("lock", token, holder)
SELECT CAST(x':lock' AS TEXT), 0, 'stale fence, or never sealed in this database'
WHERE NOT EXISTS (SELECT 1 FROM piton_marks WHERE "lock" = CAST(x':lock' AS TEXT) AND token = :token AND holder = CAST(x':holder' AS TEXT));
