-- See postgres.sql for the placeholders and the purpose of each table and query.

-- A transaction that starts with a write waits for other writers. One that reads first fails instead.
-- name: write-lock
UPDATE piton_marks SET token = token WHERE 0

-- name: fences
CREATE TABLE IF NOT EXISTS piton_fences (
    fence           TEXT COLLATE BINARY NOT NULL PRIMARY KEY,
    lock_expression TEXT NOT NULL,
    mode            TEXT NOT NULL CHECK (mode IN ('observe', 'enforce')),
    since_us        INTEGER NOT NULL
) WITHOUT ROWID

-- name: refusals
CREATE TABLE IF NOT EXISTS piton_refusals (
    id        INTEGER PRIMARY KEY AUTOINCREMENT,
    at_us     INTEGER NOT NULL,
    fence     TEXT NOT NULL,
    kind      TEXT NOT NULL,
    lock_name TEXT,
    token     INTEGER,
    age_us    INTEGER,
    who       TEXT NOT NULL
)

-- The fences that the current transaction was admitted under. The guard empties the table before
-- COMMIT, so other connections never see a row.
-- name: admitted
CREATE TABLE IF NOT EXISTS piton_admitted (
    "lock"   TEXT COLLATE BINARY NOT NULL PRIMARY KEY,
    token    INTEGER NOT NULL,
    holder   TEXT COLLATE BINARY NOT NULL,
    recorded INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID

-- name: recording
CREATE TABLE IF NOT EXISTS piton_recording (
    one  INTEGER NOT NULL DEFAULT 1 CHECK (one = 1) PRIMARY KEY,
    keep INTEGER NOT NULL
)

-- name: ledger
CREATE TABLE IF NOT EXISTS piton_ledger (
    id          INTEGER PRIMARY KEY,
    at_us       INTEGER NOT NULL,
    fence       TEXT,
    lock_name   TEXT COLLATE BINARY,
    token       INTEGER,
    holder      TEXT COLLATE BINARY,
    mark_token  INTEGER,
    mark_holder TEXT COLLATE BINARY,
    who         TEXT NOT NULL DEFAULT ''
)

-- name: mark-insert
CREATE TRIGGER piton_record_mark_insert AFTER INSERT ON piton_marks FOR EACH ROW
BEGIN
    INSERT INTO piton_ledger (at_us, lock_name, token, holder)
    SELECT {{now}}, NEW."lock", NEW.token, NEW.holder FROM piton_recording;
END

-- name: mark-update
CREATE TRIGGER piton_record_mark_update AFTER UPDATE ON piton_marks FOR EACH ROW WHEN OLD.token <> NEW.token OR OLD.holder <> NEW.holder
BEGIN
    INSERT INTO piton_ledger (at_us, lock_name, token, holder, mark_token, mark_holder)
    SELECT {{now}}, NEW."lock", NEW.token, NEW.holder, OLD.token, OLD.holder FROM piton_recording;
END

-- name: mark-delete
CREATE TRIGGER piton_record_mark_delete AFTER DELETE ON piton_marks FOR EACH ROW
BEGIN
    INSERT INTO piton_ledger (at_us, lock_name, mark_token, mark_holder)
    SELECT {{now}}, OLD."lock", OLD.token, OLD.holder FROM piton_recording;
END

-- name: prune-trigger
CREATE TRIGGER piton_record_keep AFTER INSERT ON piton_ledger FOR EACH ROW
BEGIN
    DELETE FROM piton_ledger WHERE id <= NEW.id - (SELECT keep FROM piton_recording);
END

-- In order: record an unadmitted write, reject it unless the mode is observe, prune the records, and
-- add one ledger entry per admitted lock. RAISE needs a constant message, so it cannot name the lock.
-- name: trigger
CREATE TRIGGER {{id}}_{{event}} AFTER {{event}} ON {{table}} FOR EACH ROW
BEGIN
    INSERT INTO piton_refusals (at_us, fence, kind, lock_name, token, age_us, who)
    SELECT {{now}}, {{key}}, '{{event}}', needed.name, m.token,
           CAST((julianday('now') - julianday(m.sealed_at)) * 86400000000 AS INTEGER), 'a local process'
    FROM ({{needed}}) AS needed LEFT JOIN piton_marks AS m ON m."lock" = needed.name
    WHERE NOT EXISTS (SELECT 1 FROM piton_admitted AS a
        JOIN piton_marks AS now ON now."lock" = a."lock" AND now.token = a.token AND now.holder = a.holder
        WHERE a."lock" = needed.name);
    SELECT RAISE(ABORT, {{message}})
    FROM ({{needed}}) AS needed
    WHERE NOT EXISTS (SELECT 1 FROM piton_admitted AS a
        JOIN piton_marks AS now ON now."lock" = a."lock" AND now.token = a.token AND now.holder = a.holder
        WHERE a."lock" = needed.name)
    AND NOT EXISTS (SELECT 1 FROM piton_fences WHERE fence = {{key}} AND mode = 'observe');
    DELETE FROM piton_refusals WHERE id <= (SELECT MAX(id) FROM piton_refusals) - 4096;
    INSERT INTO piton_ledger (at_us, fence, lock_name, token, holder, mark_token, mark_holder)
    SELECT {{now}}, {{key}}, a."lock", a.token, a.holder, m.token, m.holder
    FROM piton_recording CROSS JOIN ({{needed}}) AS needed JOIN piton_admitted AS a ON a."lock" = needed.name JOIN piton_marks AS m ON m."lock" = a."lock"
    WHERE a.recorded = 0;
    UPDATE piton_admitted SET recorded = 1 WHERE recorded = 0 AND "lock" IN (SELECT name FROM ({{needed}}) AS needed);
END

-- name: register
INSERT INTO piton_fences (fence, lock_expression, mode, since_us) VALUES ({{key}}, {{lock-text}}, {{mode}}, {{now}})
ON CONFLICT (fence) DO UPDATE SET lock_expression = excluded.lock_expression, mode = excluded.mode, since_us = excluded.since_us

-- name: drop-triggers
DROP TRIGGER IF EXISTS {{id}}_INSERT;
DROP TRIGGER IF EXISTS {{id}}_UPDATE;
DROP TRIGGER IF EXISTS {{id}}_DELETE

-- name: drop-ledger-triggers
DROP TRIGGER IF EXISTS piton_record_mark_insert;
DROP TRIGGER IF EXISTS piton_record_mark_update;
DROP TRIGGER IF EXISTS piton_record_mark_delete;
DROP TRIGGER IF EXISTS piton_record_keep

-- name: drop-shared
DROP TABLE IF EXISTS piton_ledger;
DROP TABLE IF EXISTS piton_recording;
DROP TABLE IF EXISTS piton_refusals;
DROP TABLE IF EXISTS piton_fences;
DROP TABLE IF EXISTS piton_admitted

-- name: ledger-marks
SELECT "lock", token, holder FROM piton_marks WHERE "lock" IN (SELECT lock_name FROM piton_ledger)

-- name: find
SELECT name, type FROM sqlite_master WHERE type IN ('table', 'view') AND lower(name) = lower(?)

-- name: columns
SELECT name FROM pragma_table_xinfo(?) WHERE hidden <> 1 ORDER BY cid

-- name: triggers-intact
SELECT COUNT(*) = 3 FROM sqlite_master WHERE type = 'trigger' AND lower(name) IN ('{{id}}_insert', '{{id}}_update', '{{id}}_delete')

-- name: count-triggers
SELECT COUNT(*) FROM sqlite_master WHERE type = 'trigger' AND name IN ('{{id}}_INSERT', '{{id}}_UPDATE', '{{id}}_DELETE')

-- name: replaced-table
SELECT (SELECT g.tbl_name FROM sqlite_master AS g WHERE g.type = 'trigger' AND g.name = '{{id}}_INSERT')
FROM sqlite_master AS t WHERE t.type = 'table' AND lower(t.name) = lower({{key}})
    AND NOT EXISTS (SELECT 1 FROM sqlite_master AS g WHERE g.type = 'trigger' AND g.name = '{{id}}_INSERT' AND lower(g.tbl_name) = lower(t.name))
