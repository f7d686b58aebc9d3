-- Go substitutes the :name placeholders, with strings in hexadecimal. Bound parameters would cost
-- an extra round trip, and the connection's character set may not cover every lock name.

-- name: create
CREATE TABLE IF NOT EXISTS piton_marks (
    `lock`    VARBINARY(512) NOT NULL PRIMARY KEY,
    token     BIGINT NOT NULL,
    holder    VARBINARY(512) NOT NULL,
    sealed_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6)
) ENGINE = InnoDB

-- name: probe
SELECT `lock`, token, holder, sealed_at FROM piton_marks WHERE 1 = 0

-- Commit receipts; see receipt.go.
-- name: create-commits
CREATE TABLE IF NOT EXISTS piton_commits (
    writer     BINARY(16) NOT NULL,
    place      INT NOT NULL,
    operation  BIGINT NOT NULL,
    written_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6),
    PRIMARY KEY (writer, place)
) ENGINE = InnoDB

-- name: probe-commits
SELECT writer, place, operation, written_at FROM piton_commits WHERE 1 = 0

-- A non-locking read.
-- name: old-commits
SELECT writer, place FROM piton_commits WHERE written_at < CURRENT_TIMESTAMP(6) - INTERVAL 1 DAY LIMIT 1000

-- Deletes by primary key, because a range scan would wait for open transactions.
-- name: sweep-commits
DELETE FROM piton_commits WHERE writer = x':writer' AND place = :place AND written_at < CURRENT_TIMESTAMP(6) - INTERVAL 1 DAY

-- name: open-receipt
INSERT INTO piton_commits (writer, place, operation) VALUES (x':writer', :place, :operation) ON DUPLICATE KEY UPDATE operation = VALUES(operation)

-- Matches no row if the server rolled back the opening write or a fence has become stale.
-- :marked stands for one "and-admitted" clause per fence.
-- name: finish-receipt
UPDATE piton_commits SET operation = operation + 1 WHERE writer = x':writer' AND place = :place AND operation = :operation :marked

-- name: and-admitted
AND EXISTS (SELECT 1 FROM piton_marks WHERE `lock` = x':lock' AND token = :token AND holder = x':holder' LOCK IN SHARE MODE)

-- FOR UPDATE waits until the transaction that wrote the receipt has ended.
-- name: outcome
SELECT operation FROM piton_commits WHERE writer = x':writer' AND place = :place FOR UPDATE

-- name: mark
SELECT token, holder FROM piton_marks WHERE `lock` = x':lock'

-- The affected-row count depends on client flags, so the caller reads the row back instead.
-- The token is assigned last because the other assignments need its old value.
-- name: seal
INSERT INTO piton_marks (`lock`, token, holder, sealed_at) VALUES (x':lock', :token, x':holder', CURRENT_TIMESTAMP(6))
ON DUPLICATE KEY UPDATE
    holder    = IF(token < VALUES(token), VALUES(holder), holder),
    sealed_at = IF(token < VALUES(token), VALUES(sealed_at), sealed_at),
    token     = GREATEST(token, VALUES(token))

-- The outer query reads and share-locks the latest row. The subquery reads the transaction's
-- snapshot, and counts 0 if that snapshot predates the seal.
-- name: check
SELECT m.token, m.holder,
       (SELECT COUNT(*) FROM piton_marks AS s WHERE s.`lock` = m.`lock` AND s.token = m.token AND s.holder = m.holder)
FROM piton_marks AS m
WHERE m.`lock` = x':lock'
LOCK IN SHARE MODE

-- name: version
SELECT VERSION()

-- Saves the session's settings in user variables and prepares it for one guarded transaction.
--
-- sqlfence's triggers read @piton_admitted, a list of |HEXLOCK=TOKEN=HEXHOLDER|. Variables outlive
-- transactions, so @piton_transaction says which one the list belongs to. 'tx' means that it is
-- valid until the guard restores the session.
--
-- The session becomes read-only while its next transaction stays writable, so the server rejects
-- writes after an implicit commit. Autocommit is off so that writes after a deadlock can still be
-- rolled back. The network timeouts cover a client that freezes while sending or reading.
-- name: configure-mariadb
SET @piton_admitted = ':admitted', @piton_transaction = 'tx', @piton_recorded = NULL,
    @piton_wait = @@SESSION.innodb_lock_wait_timeout,
    @piton_idle = @@SESSION.idle_transaction_timeout,
    @piton_statement = @@SESSION.max_statement_time,
    @piton_read = @@SESSION.net_read_timeout, @piton_write = @@SESSION.net_write_timeout,
    @piton_autocommit = @@SESSION.autocommit, @piton_read_only = @@SESSION.tx_read_only,
    SESSION autocommit = 0, SESSION tx_read_only = 1,
    @@tx_read_only = @@SESSION.tx_read_only, @@tx_isolation = 'READ-COMMITTED',
    SESSION innodb_lock_wait_timeout = LEAST(@@SESSION.innodb_lock_wait_timeout, :wait),
    SESSION net_read_timeout = LEAST(@@SESSION.net_read_timeout, :idle),
    SESSION net_write_timeout = LEAST(@@SESSION.net_write_timeout, :idle),
    SESSION idle_transaction_timeout = IF(@@SESSION.idle_transaction_timeout = 0, :idle, LEAST(@@SESSION.idle_transaction_timeout, :idle)),
    SESSION max_statement_time = IF(@@SESSION.max_statement_time = 0 OR :statement = 0, GREATEST(@@SESSION.max_statement_time, :statement), LEAST(@@SESSION.max_statement_time, :statement))

-- name: restore-mariadb
SET @piton_admitted = NULL, @piton_transaction = NULL,
    SESSION innodb_lock_wait_timeout = @piton_wait,
    SESSION net_read_timeout = @piton_read, SESSION net_write_timeout = @piton_write,
    SESSION idle_transaction_timeout = @piton_idle,
    SESSION max_statement_time = @piton_statement,
    SESSION autocommit = @piton_autocommit, SESSION tx_read_only = @piton_read_only

-- The same for MySQL, which has no timeout for write statements or idle transactions. wait_timeout
-- closes the idle connection instead. The casts are needed because LEAST returns a DECIMAL.
-- name: configure-mysql
SET @piton_admitted = ':admitted', @piton_transaction = 'tx', @piton_recorded = NULL,
    @piton_wait = @@SESSION.innodb_lock_wait_timeout,
    @piton_idle = @@SESSION.wait_timeout,
    @piton_read = @@SESSION.net_read_timeout, @piton_write = @@SESSION.net_write_timeout,
    @piton_autocommit = @@SESSION.autocommit, @piton_read_only = @@SESSION.transaction_read_only,
    SESSION autocommit = 0, SESSION transaction_read_only = 1,
    @@transaction_read_only = @@SESSION.transaction_read_only, @@transaction_isolation = 'READ-COMMITTED',
    SESSION innodb_lock_wait_timeout = CAST(LEAST(@@SESSION.innodb_lock_wait_timeout, :wait) AS SIGNED),
    SESSION net_read_timeout = CAST(LEAST(@@SESSION.net_read_timeout, :idle) AS SIGNED),
    SESSION net_write_timeout = CAST(LEAST(@@SESSION.net_write_timeout, :idle) AS SIGNED),
    SESSION wait_timeout = CAST(LEAST(@@SESSION.wait_timeout, :idle) AS SIGNED)

-- name: restore-mysql
SET @piton_admitted = NULL, @piton_transaction = NULL,
    SESSION innodb_lock_wait_timeout = @piton_wait,
    SESSION net_read_timeout = @piton_read, SESSION net_write_timeout = @piton_write,
    SESSION wait_timeout = @piton_idle,
    SESSION autocommit = @piton_autocommit, SESSION transaction_read_only = @piton_read_only

-- These two affect future transactions only.
-- name: read-write
SET SESSION TRANSACTION READ WRITE

-- name: read-only
SET SESSION TRANSACTION READ ONLY

-- There is no IF statement outside of stored programs, so a rejected fence evaluates a scalar
-- subquery with two rows, which fails.
-- name: script
SET @piton_token = NULL;
SELECT token INTO @piton_token FROM piton_marks WHERE `lock` = x':lock' AND token = :token AND holder = x':holder' LOCK IN SHARE MODE;
SELECT IF(@piton_token IS NULL, (SELECT 'stale fence' UNION SELECT 'stale fence, or never sealed in this database'), 'admitted') AS piton;
SET @piton_shown = IF(VERSION() LIKE '%MariaDB%' OR EXISTS (SELECT 1 FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'piton_transaction'),
    ':admission', 'DO 0');
PREPARE piton FROM @piton_shown;
EXECUTE piton;
DEALLOCATE PREPARE piton;

-- An expression whose value differs between any two transactions of a session. On MariaDB it
-- counts the session's statements, except for the kinds that cannot end a transaction. On MySQL
-- it reads a view that sqlfence installs.
-- name: transaction
(/*M!100000 SELECT CAST(SUM(VARIABLE_VALUE) AS CHAR) FROM information_schema.SESSION_STATUS
    WHERE LEFT(UPPER(VARIABLE_NAME), 4) = 'COM_' AND UPPER(VARIABLE_NAME) NOT IN (
        'COM_SELECT', 'COM_INSERT', 'COM_INSERT_SELECT', 'COM_UPDATE', 'COM_UPDATE_MULTI', 'COM_DELETE',
        'COM_DELETE_MULTI', 'COM_REPLACE', 'COM_REPLACE_SELECT', 'COM_SET_OPTION', 'COM_CALL_PROCEDURE', 'COM_DO',
        'COM_STMT_PREPARE', 'COM_STMT_EXECUTE', 'COM_STMT_CLOSE', 'COM_STMT_FETCH', 'COM_STMT_RESET',
        'COM_STMT_REPREPARE', 'COM_STMT_SEND_LONG_DATA', 'COM_PREPARE_SQL', 'COM_EXECUTE_SQL', 'COM_DEALLOC_SQL',
        'COM_EXECUTE_IMMEDIATE', 'COM_SAVEPOINT', 'COM_RELEASE_SAVEPOINT', 'COM_ROLLBACK_TO_SAVEPOINT', 'COM_SIGNAL',
        'COM_RESIGNAL', 'COM_GET_DIAGNOSTICS', 'COM_ADMIN_COMMANDS', 'COM_EMPTY_QUERY', 'COM_CHANGE_DB',
        'COM_SHOW_VARIABLES', 'COM_SHOW_WARNINGS', 'COM_SHOW_STATUS', 'COM_SHOW_FIELDS', 'COM_SHOW_TABLES') */
    /*!50700 SELECT CAST(id AS CHAR) FROM piton_transaction */)

-- Adds a fence to @piton_admitted, first clearing what an earlier transaction left there.
-- SET evaluates all right-hand sides before it assigns.
-- name: admitted
SET @piton_admitted = CONCAT(IF(@piton_transaction = 'tx' OR @piton_transaction = :transaction, COALESCE(@piton_admitted, '|'), '|'), ':admitted'),
    @piton_recorded = IF(@piton_transaction = 'tx' OR @piton_transaction = :transaction, @piton_recorded, NULL),
    @piton_transaction = IF(@piton_transaction = 'tx', 'tx', :transaction)
