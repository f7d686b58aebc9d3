-- The entries that workers read and write, and the journal of accepted writes. {} is the table
-- prefix. Question marks become $n on PostgreSQL.

-- name: create-entries
CREATE TABLE {}_entries (
    lock_name  VARCHAR(64) NOT NULL,
    id         VARCHAR(64) NOT NULL,
    state      VARCHAR(1000) NOT NULL,
    previous   VARCHAR(1000) NOT NULL,
    last_token BIGINT NOT NULL,
    PRIMARY KEY (lock_name, id)
)

-- name: create-journal-sqlite
CREATE TABLE {}_journal (
    seq       INTEGER PRIMARY KEY AUTOINCREMENT,
    lock_name VARCHAR(64) NOT NULL,
    op        VARCHAR(64) NOT NULL,
    kind      VARCHAR(16) NOT NULL,
    holder    VARCHAR(64) NOT NULL,
    token     BIGINT NOT NULL,
    entry     VARCHAR(64) NOT NULL,
    was       VARCHAR(1000) NOT NULL,
    becomes   VARCHAR(1000) NOT NULL
)

-- name: create-journal-postgres
CREATE TABLE {}_journal (
    seq       BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    lock_name VARCHAR(64) NOT NULL,
    op        VARCHAR(64) NOT NULL,
    kind      VARCHAR(16) NOT NULL,
    holder    VARCHAR(64) NOT NULL,
    token     BIGINT NOT NULL,
    entry     VARCHAR(64) NOT NULL,
    was       VARCHAR(1000) NOT NULL,
    becomes   VARCHAR(1000) NOT NULL
)

-- name: create-journal-mysql
CREATE TABLE {}_journal (
    seq       BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    lock_name VARCHAR(64) NOT NULL,
    op        VARCHAR(64) NOT NULL,
    kind      VARCHAR(16) NOT NULL,
    holder    VARCHAR(64) NOT NULL,
    token     BIGINT NOT NULL,
    entry     VARCHAR(64) NOT NULL,
    was       VARCHAR(1000) NOT NULL,
    becomes   VARCHAR(1000) NOT NULL
) ENGINE = InnoDB

-- name: drop-entries
DROP TABLE IF EXISTS {}_entries

-- name: drop-journal
DROP TABLE IF EXISTS {}_journal

-- name: insert
INSERT INTO {}_entries (lock_name, id, state, previous, last_token) VALUES (?, ?, ?, '', 0)

-- name: read
SELECT id, state FROM {}_entries WHERE lock_name = ? ORDER BY id

-- previous is assigned first because MySQL assigns from left to right.
-- name: write
UPDATE {}_entries SET previous = state, state = ? WHERE lock_name = ? AND id = ?

-- The textbook fencing check.
-- name: write-compare
UPDATE {}_entries SET previous = state, state = ?, last_token = ? WHERE lock_name = ? AND id = ? AND last_token < ?

-- name: journal-write
INSERT INTO {}_journal (lock_name, op, kind, holder, token, entry, was, becomes)
SELECT lock_name, ?, 'commit', ?, ?, id, previous, state FROM {}_entries WHERE lock_name = ? AND id = ?

-- name: journal-lease
INSERT INTO {}_journal (lock_name, op, kind, holder, token, entry, was, becomes) VALUES (?, '', 'lease', ?, ?, '', '', '')

-- name: journal
SELECT seq, op, kind, holder, token, entry, was, becomes FROM {}_journal WHERE lock_name = ? ORDER BY seq

-- name: delete-mark
DELETE FROM piton_marks WHERE "lock" = ?

-- name: delete-mark-mysql
DELETE FROM piton_marks WHERE `lock` = ?
