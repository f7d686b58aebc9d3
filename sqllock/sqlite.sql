-- SQLite has no server clock, so every statement gets two extra arguments after its own: the
-- machine's time in nanoseconds and its boot ID (see machine.Clock). If the statement waits, that
-- time is stale, which is safe: other leases appear to expire later and the caller's earlier.
--
-- A lock is held while it has a holder, boot_id is current and ends_boot_ns is in the future. A free
-- row keeps the last token, and its ends_boot_ns is the time it became free.
--
-- See postgres.sql for the purpose and arguments of each statement.

-- name: create-floor
CREATE TABLE IF NOT EXISTS piton_floor (
    id      INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    version INTEGER NOT NULL,
    token   INTEGER NOT NULL, -- highest token of any deleted row
    locks   INTEGER NOT NULL  -- number of rows in piton_locks
) STRICT

-- name: create-locks
CREATE TABLE IF NOT EXISTS piton_locks (
    lock         TEXT COLLATE BINARY NOT NULL PRIMARY KEY,
    token        INTEGER NOT NULL CHECK (token BETWEEN 1 AND 9007199254740991),
    holder       TEXT COLLATE BINARY NOT NULL, -- '' after a release
    owner        TEXT NOT NULL,
    ttl_ns       INTEGER NOT NULL,
    ends_boot_ns INTEGER NOT NULL,
    boot_id      TEXT NOT NULL
) STRICT, WITHOUT ROWID

-- name: create-index
CREATE INDEX IF NOT EXISTS piton_locks_by_end ON piton_locks (boot_id, ends_boot_ns) WHERE token < 4503599627370496

-- name: create-insert-trigger
CREATE TRIGGER IF NOT EXISTS piton_locks_added AFTER INSERT ON piton_locks
BEGIN UPDATE piton_floor SET locks = locks + 1; END

-- Tokens keep growing even if a row is deleted by hand.
-- name: create-delete-trigger
CREATE TRIGGER IF NOT EXISTS piton_locks_deleted AFTER DELETE ON piton_locks
BEGIN UPDATE piton_floor SET locks = locks - 1, token = max(token, old.token); END

-- Runs last, so that Migrate never mistakes a half-created schema for a complete one.
-- name: insert-floor
INSERT INTO piton_floor (id, version, token, locks) VALUES (1, 1, 0, 0) ON CONFLICT (id) DO NOTHING

-- name: version
SELECT version FROM piton_floor WHERE id = 1

-- name: probe
SELECT l.lock, l.token, l.holder, l.owner, l.ttl_ns, l.ends_boot_ns, l.boot_id
FROM piton_locks AS l, piton_floor AS f WHERE f.id = 1 AND false

-- name: row
SELECT token, holder, owner, CASE boot_id WHEN :3 THEN (ends_boot_ns - :2 + 999) / 1000 ELSE 0 END, ttl_ns / 1000, 0
FROM piton_locks WHERE lock = :1

-- An upsert, so SQLite needs no separate "insert" statement.
-- name: take
INSERT INTO piton_locks (lock, token, holder, owner, ttl_ns, ends_boot_ns, boot_id)
SELECT :1, max(f.token, :5) + 1, :2, :3, :4 * 1000, :6 + :4 * 1000, :7
FROM piton_floor AS f WHERE f.id = 1 AND (max(f.token, :5) < 9007199254740991 OR EXISTS (SELECT 1 FROM piton_locks WHERE lock = :1))
ON CONFLICT (lock) DO UPDATE SET
    token = CASE
        WHEN holder = excluded.holder AND boot_id = excluded.boot_id AND ends_boot_ns > :6 AND token > :5 THEN token
        ELSE max(token, :5) + 1
    END,
    holder = excluded.holder,
    owner = excluded.owner,
    ttl_ns = excluded.ttl_ns,
    ends_boot_ns = excluded.ends_boot_ns,
    boot_id = excluded.boot_id
WHERE (holder = excluded.holder OR holder = '' OR boot_id <> excluded.boot_id OR ends_boot_ns <= :6)
AND (max(token, :5) < 9007199254740991 OR holder = excluded.holder AND boot_id = excluded.boot_id AND ends_boot_ns > :6 AND token > :5)
RETURNING token

-- name: floor
SELECT token FROM piton_floor WHERE id = 1

-- name: renew
UPDATE piton_locks SET ends_boot_ns = :5 + :4 * 1000, ttl_ns = :4 * 1000
WHERE lock = :1 AND token = :2 AND holder = :3 AND boot_id = :6 AND ends_boot_ns > :5

-- name: renew-batch
UPDATE piton_locks SET ends_boot_ns = :2 + g.micros * 1000, ttl_ns = g.micros * 1000
FROM (
    SELECT json_extract(value, '$.name') AS name, json_extract(value, '$.token') AS token,
        json_extract(value, '$.holder') AS holder, json_extract(value, '$.micros') AS micros
    FROM json_each(:1)
) AS g
WHERE lock = g.name AND piton_locks.token = g.token AND piton_locks.holder = g.holder AND boot_id = :3 AND ends_boot_ns > :2
RETURNING lock, token, holder

-- name: release
UPDATE piton_locks SET holder = '', ends_boot_ns = :4
WHERE lock = :1 AND (token = :2 OR :2 = 0) AND holder = :3 AND boot_id = :5

-- name: break
UPDATE piton_locks SET holder = '', ends_boot_ns = :3
WHERE lock = :1 AND token = :2 AND holder <> '' AND boot_id = :4 AND ends_boot_ns > :3

-- name: list
SELECT lock, token, owner, (ends_boot_ns - :3 + 999) / 1000, ttl_ns / 1000
FROM piton_locks
WHERE lock >= :1 AND substr(lock, 1, length(:1)) = :1
AND holder <> '' AND boot_id = :4 AND ends_boot_ns > :3
ORDER BY lock LIMIT :2

-- Deletes rows from other boots and rows that have been free for :1 microseconds. Above 10,000
-- rows, any free row qualifies. Each branch is a range scan of piton_locks_by_end.
-- name: delete-old
DELETE FROM piton_locks WHERE lock IN (
    SELECT lock FROM piton_locks WHERE token < 4503599627370496 AND boot_id < :3
    UNION ALL
    SELECT lock FROM piton_locks WHERE token < 4503599627370496 AND boot_id > :3
    UNION ALL
    SELECT lock FROM piton_locks WHERE token < 4503599627370496 AND boot_id = :3
        AND ends_boot_ns <= :2 - iif((SELECT locks FROM piton_floor) > 10000, 0, :1 * 1000)
    LIMIT 8
)

-- name: path
SELECT file FROM pragma_database_list WHERE name = 'main'
