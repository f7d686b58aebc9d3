-- The laboratory's part of a database: what the workers read and write, some entries for
-- each lock, and a journal that says what was accepted. {} stands for the prefix of this run
-- of it; a question mark is a parameter and becomes $n on PostgreSQL.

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

-- name: open
INSERT INTO {}_entries (lock_name, id, state, previous, last_token) VALUES (?, ?, ?, '', 0)

-- name: read
SELECT id, state FROM {}_entries WHERE lock_name = ? ORDER BY id

-- The old state is kept first, because MySQL assigns from left to right.
-- name: write
UPDATE {}_entries SET previous = state, state = ? WHERE lock_name = ? AND id = ?

-- The rule as it is usually written.
-- name: write-compare
UPDATE {}_entries SET previous = state, state = ?, last_token = ? WHERE lock_name = ? AND id = ? AND last_token < ?

-- name: line-of-write
INSERT INTO {}_journal (lock_name, op, kind, holder, token, entry, was, becomes)
SELECT lock_name, ?, 'commit', ?, ?, id, previous, state FROM {}_entries WHERE lock_name = ? AND id = ?

-- name: line-of-lease
INSERT INTO {}_journal (lock_name, op, kind, holder, token, entry, was, becomes) VALUES (?, '', 'lease', ?, ?, '', '', '')

-- name: journal
SELECT seq, op, kind, holder, token, entry, was, becomes FROM {}_journal WHERE lock_name = ? ORDER BY seq

-- name: forget-mark
DELETE FROM piton_marks WHERE "lock" = ?

-- name: forget-mark-mysql
DELETE FROM piton_marks WHERE `lock` = ?
