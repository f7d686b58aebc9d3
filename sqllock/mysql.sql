-- See postgres.sql for the purpose and arguments of each statement.
--
-- UTC_TIMESTAMP is the statement's start time and ignores time zones. If the statement waits for a
-- row, that time is stale, which is safe: other leases appear to expire later and the caller's
-- earlier. rewriteForStrictExpiry matches the comparisons with "ends" literally.

-- name: create-locks
CREATE TABLE IF NOT EXISTS piton_locks (
    `lock`  VARBINARY(512) NOT NULL PRIMARY KEY,
    token   BIGINT NOT NULL,
    holder  VARBINARY(512) NOT NULL,
    owner   VARBINARY(2048) NOT NULL,
    ends    DATETIME(6) NOT NULL,
    ttl_us  BIGINT NOT NULL,
    version BIGINT NOT NULL,
    INDEX piton_locks_ends (ends)
) ENGINE = InnoDB

-- name: create-floor
CREATE TABLE IF NOT EXISTS piton_floor (
    id      SMALLINT NOT NULL PRIMARY KEY,
    token   BIGINT NOT NULL
) ENGINE = InnoDB

-- name: insert-floor
INSERT IGNORE INTO piton_floor (id, token) VALUES (1, 0)

-- name: probe
SELECT l.`lock`, l.token, l.holder, l.owner, l.ends, l.ttl_us, l.version
FROM piton_locks AS l, piton_floor AS f WHERE f.id = 1 AND 1 = 0

-- name: row
SELECT token, holder, owner, TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), ends), ttl_us, version
FROM piton_locks WHERE `lock` = :1

-- MySQL assigns from left to right, so token must come before holder and ends. There is no
-- RETURNING; LAST_INSERT_ID carries the token back.
-- name: take
UPDATE piton_locks SET
    token = LAST_INSERT_ID(CASE WHEN holder = :2 AND ends > UTC_TIMESTAMP(6) AND token > :5 THEN token ELSE GREATEST(token, :5) + 1 END),
    holder = :2, owner = :3, ends = DATE_ADD(UTC_TIMESTAMP(6), INTERVAL :4 MICROSECOND), ttl_us = :4, version = version + 1
WHERE `lock` = :1 AND (holder = :2 OR holder = '' OR ends <= UTC_TIMESTAMP(6))
AND (GREATEST(token, :5) < 9007199254740991 OR holder = :2 AND ends > UTC_TIMESTAMP(6) AND token > :5)

-- name: floor
SELECT token FROM piton_floor WHERE id = 1

-- name: insert
INSERT IGNORE INTO piton_locks (`lock`, token, holder, owner, ends, ttl_us, version)
SELECT :1, LAST_INSERT_ID(GREATEST(f.token, :5) + 1), :2, :3, DATE_ADD(UTC_TIMESTAMP(6), INTERVAL :4 MICROSECOND), :4, 1
FROM piton_floor AS f WHERE f.id = 1 AND GREATEST(f.token, :5) < 9007199254740991
LOCK IN SHARE MODE

-- name: renew
UPDATE piton_locks SET ends = DATE_ADD(UTC_TIMESTAMP(6), INTERVAL :4 MICROSECOND), ttl_us = :4, version = version + 1
WHERE `lock` = :1 AND token = :2 AND holder = :3 AND ends > UTC_TIMESTAMP(6)

-- name: release
UPDATE piton_locks SET holder = '', ends = UTC_TIMESTAMP(6)
WHERE `lock` = :1 AND (token = :2 OR :2 = 0) AND holder = :3

-- name: break
UPDATE piton_locks SET holder = '', ends = UTC_TIMESTAMP(6)
WHERE `lock` = :1 AND token = :2 AND holder <> '' AND ends > UTC_TIMESTAMP(6)

-- name: list
SELECT `lock`, token, owner, TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), ends), ttl_us
FROM piton_locks
WHERE LEFT(`lock`, LENGTH(:1)) = :1 AND holder <> '' AND ends > UTC_TIMESTAMP(6)
ORDER BY `lock` LIMIT :2

-- name: max-old-token
SELECT COALESCE(MAX(token), 0) FROM (
    SELECT token FROM piton_locks
    WHERE ends < DATE_SUB(UTC_TIMESTAMP(6), INTERVAL :1 MICROSECOND) AND token < 4503599627370496
    ORDER BY ends LIMIT 100
) AS old

-- name: raise-floor
UPDATE piton_floor SET token = :1 WHERE id = 1 AND token < :1

-- name: delete-old
DELETE FROM piton_locks
WHERE ends < DATE_SUB(UTC_TIMESTAMP(6), INTERVAL :1 MICROSECOND) AND token <= (SELECT token FROM piton_floor WHERE id = 1)
ORDER BY ends LIMIT 100

-- renewBatchMySQL replaces %s with a derived table of grants.
-- name: renew-batch
UPDATE piton_locks AS l JOIN (%s) AS g ON l.`lock` = g.name
SET l.ends = DATE_ADD(UTC_TIMESTAMP(6), INTERVAL g.micros MICROSECOND), l.ttl_us = g.micros, l.version = l.version + 1
WHERE l.token = g.token AND l.holder = g.holder AND l.ends > UTC_TIMESTAMP(6)
