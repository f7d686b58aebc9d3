-- See postgres.sql for the placeholders and the purpose of each table and query.
-- Text in /*M!...*/ runs only on MariaDB, and text in /*!50700...*/ only on MySQL.

-- name: fences
CREATE TABLE IF NOT EXISTS {{schema}}.piton_fences (
    fence           VARCHAR(130) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL PRIMARY KEY,
    lock_expression TEXT CHARACTER SET utf8mb4 NOT NULL,
    mode            VARCHAR(16) CHARACTER SET utf8mb4 NOT NULL,
    since_us        BIGINT NOT NULL
) ENGINE = InnoDB

-- name: refusals
CREATE TABLE IF NOT EXISTS {{schema}}.piton_refusals (
    id        BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    at_us     BIGINT NOT NULL,
    fence     VARCHAR(130) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
    kind      VARCHAR(16) CHARACTER SET utf8mb4 NOT NULL,
    lock_name VARBINARY(2048),
    token     BIGINT,
    age_us    BIGINT,
    who       VARCHAR(512) CHARACTER SET utf8mb4 NOT NULL
) ENGINE = InnoDB

-- name: recording
CREATE TABLE IF NOT EXISTS {{schema}}.piton_recording (
    one  BOOLEAN NOT NULL DEFAULT TRUE PRIMARY KEY,
    keep BIGINT NOT NULL
) ENGINE = InnoDB

-- name: ledger
CREATE TABLE IF NOT EXISTS {{schema}}.piton_ledger (
    id          BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    at_us       BIGINT NOT NULL,
    fence       VARCHAR(130) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    lock_name   VARBINARY(512),
    token       BIGINT,
    holder      VARBINARY(512),
    mark_token  BIGINT,
    mark_holder VARBINARY(512),
    who         VARCHAR(512) CHARACTER SET utf8mb4 NOT NULL
) ENGINE = InnoDB

-- MySQL must drop a procedure to replace it. MariaDB replaces it atomically, so it drops a dummy name.
-- name: drop-record
DROP PROCEDURE IF EXISTS {{schema}}./*!50700 piton_record */ /*M!100103 piton_replaced */

-- Appends a ledger entry and leaves its id, or 0, in @piton_entry.
--
-- Each entry prunes a different old one, so writers do not wait for each other. The second id catches
-- an entry that was missed because of a rollback or because it was still uncommitted. MariaDB skips
-- uncommitted entries with SKIP LOCKED (before 10.6 it waits). MySQL ignores that in a trigger, so
-- it uses a plain read. The ids are looked up separately because IN would scan a small table and
-- take gap locks.
-- name: record
CREATE /*M!100103 OR REPLACE */ PROCEDURE {{schema}}.piton_record(IN p_fence VARCHAR(130) CHARACTER SET utf8mb4, IN p_lock VARBINARY(512),
    IN current_token BIGINT, IN current_holder VARBINARY(512), IN token_before BIGINT, IN holder_before VARBINARY(512))
MODIFIES SQL DATA SQL SECURITY DEFINER
BEGIN
    DECLARE capacity, newest, oldest, older BIGINT;
    DECLARE CONTINUE HANDLER FOR 1412 BEGIN END; -- the snapshot predates the table: record nothing
    SELECT MAX(r.keep) INTO capacity FROM {{schema}}.piton_recording AS r;
    SET @piton_entry = 0;
    IF capacity IS NOT NULL THEN
        INSERT INTO {{schema}}.piton_ledger (at_us, fence, lock_name, token, holder, mark_token, mark_holder, who)
        VALUES (FLOOR(UNIX_TIMESTAMP(SYSDATE(6)) * 1000000), p_fence, p_lock, current_token, current_holder, token_before, holder_before, CONCAT(USER(), ' connection ', CONNECTION_ID()));
        SET newest = LAST_INSERT_ID();
        SET @piton_entry = newest;
        IF newest > capacity THEN
            SELECT MAX(l.id) INTO oldest FROM {{schema}}.piton_ledger AS l WHERE l.id = newest - capacity /*M!100000 FOR UPDATE */ /*M!100600 SKIP LOCKED */;
            SELECT MAX(l.id) INTO older FROM {{schema}}.piton_ledger AS l WHERE l.id = newest - 2 * capacity /*M!100000 FOR UPDATE */ /*M!100600 SKIP LOCKED */;
            DELETE FROM {{schema}}.piton_ledger WHERE id IN (oldest, older);
        END IF;
    END IF;
END

-- name: mark-insert
CREATE TRIGGER {{schema}}.piton_record_mark_insert AFTER INSERT ON {{schema}}.piton_marks FOR EACH ROW
CALL {{schema}}.piton_record(NULL, NEW.`lock`, NEW.token, NEW.holder, NULL, NULL)

-- name: mark-update
CREATE TRIGGER {{schema}}.piton_record_mark_update AFTER UPDATE ON {{schema}}.piton_marks FOR EACH ROW
IF OLD.token <> NEW.token OR OLD.holder <> NEW.holder THEN
    CALL {{schema}}.piton_record(NULL, NEW.`lock`, NEW.token, NEW.holder, OLD.token, OLD.holder);
END IF

-- name: mark-delete
CREATE TRIGGER {{schema}}.piton_record_mark_delete AFTER DELETE ON {{schema}}.piton_marks FOR EACH ROW
CALL {{schema}}.piton_record(NULL, OLD.`lock`, NULL, NULL, OLD.token, OLD.holder)

-- Exposes the current transaction's ID to users who cannot read performance_schema.
-- name: transaction
/*!50700 CREATE OR REPLACE SQL SECURITY DEFINER VIEW {{schema}}.piton_transaction AS
SELECT t.EVENT_ID AS id FROM performance_schema.events_transactions_current AS t
WHERE t.STATE = 'ACTIVE' AND t.THREAD_ID = (SELECT p.THREAD_ID FROM performance_schema.threads AS p WHERE p.PROCESSLIST_ID = CONNECTION_ID()) */

-- name: drop-require
DROP PROCEDURE IF EXISTS {{schema}}./*!50700 piton_require */ /*M!100103 piton_replaced */

-- Checks that the transaction was admitted under a row's lock and that the mark still matches.
-- Session variables outlive transactions, so they must be tied to the current one:
--
--   @piton_admitted     set by the guard: |LOCK=TOKEN=HOLDER|..., with lock and holder in hex
--   @piton_transaction  set by the guard: 'tx' while it owns the connection, else a transaction ID
--   @piton_counted      caches the slow transaction ID lookup for one statement, keyed by NOW(6)
--   @piton_recorded     |LOCK=ENTRY|... already in the ledger; rewritten if it was rolled back
--   @piton_observed     suppresses duplicate records within one statement
--
-- initial_mode applies if the snapshot predates the fence's row or its table (error 1412).
--
-- With statement-based logging, MariaDB locks every row that a trigger reads. An observed write must
-- not block a seal, so the mark is not read in that case.
--
-- MariaDB also records in enforce mode. The record is rolled back with the statement, unless a
-- handler swallows the error, in which case the write survives too. MySQL does not record, because
-- the rolled-back insert would keep the end of the table locked until the transaction ends.
-- name: require
CREATE /*M!100103 OR REPLACE */ PROCEDURE {{schema}}.piton_require(IN p_fence VARCHAR(130) CHARACTER SET utf8mb4, IN p_kind VARCHAR(16) CHARACTER SET utf8mb4, IN p_lock VARBINARY(2048),
    IN initial_mode VARCHAR(16) CHARACTER SET utf8mb4)
MODIFIES SQL DATA SQL SECURITY DEFINER COMMENT '{{version}}'
body: BEGIN
    DECLARE newest, admitted, entry, current_token, age, oldest, older BIGINT DEFAULT NULL;
    DECLARE holder_admitted VARBINARY(512);
    DECLARE current_mode VARCHAR(16) CHARACTER SET utf8mb4 DEFAULT NULL;
    DECLARE error_text VARCHAR(400) CHARACTER SET utf8mb4;
    DECLARE statement_time VARBINARY(64) DEFAULT CAST(NOW(6) AS CHAR);
    IF p_lock <> '' /*M!100000 AND @@in_transaction = 1 */ AND INSTR(@piton_admitted, CONCAT('|', HEX(p_lock), '=')) > 0 THEN
        IF @piton_transaction <> 'tx' AND COALESCE(@piton_counted, '') <> CONCAT(statement_time, ' ', @piton_transaction) THEN
            SET @piton_counted = CONCAT(statement_time, ' ', {{transaction}});
        END IF;
        IF @piton_transaction = 'tx' OR @piton_counted = CONCAT(statement_time, ' ', @piton_transaction) THEN
            SELECT MAX(m.token), MAX(m.holder) INTO admitted, holder_admitted FROM {{schema}}.piton_marks AS m
            WHERE m.`lock` = p_lock AND INSTR(@piton_admitted, CONCAT('|', HEX(m.`lock`), '=', m.token, '=', HEX(m.holder), '|')) > 0
            LOCK IN SHARE MODE;
        END IF;
    END IF;
    IF admitted IS NOT NULL THEN
        IF INSTR(@piton_recorded, CONCAT('|', HEX(p_lock), '=')) > 0 THEN
            SET entry = SUBSTRING_INDEX(SUBSTRING_INDEX(@piton_recorded, CONCAT('|', HEX(p_lock), '='), -1), '|', 1);
        END IF;
        IF entry IS NULL OR entry > 0 AND NOT EXISTS (SELECT 1 FROM {{schema}}.piton_ledger AS l WHERE l.id = entry) THEN
            CALL {{schema}}.piton_record(p_fence, p_lock, admitted, holder_admitted, admitted, holder_admitted);
            SET @piton_recorded = CONCAT(COALESCE(@piton_recorded, '|'), HEX(p_lock), '=', @piton_entry, '|');
        END IF;
        LEAVE body;
    END IF;
    SET error_text = CONCAT('piton: ', p_kind, ' of ', p_fence, CASE
        WHEN p_lock IS NULL THEN ': the lock of a row is NULL'
        WHEN p_lock = '' THEN ': the lock of a row is empty'
        ELSE CONCAT(' is not admitted under the lock ', CONVERT(p_lock USING utf8mb4)) END);
    BEGIN
        DECLARE CONTINUE HANDLER FOR 1412 BEGIN END;
        SELECT MAX(f.mode) INTO current_mode FROM {{schema}}.piton_fences AS f WHERE f.fence = p_fence;
        IF (COALESCE(current_mode, initial_mode) <> 'enforce' /*M!100000 OR TRUE */)
            AND COALESCE(@piton_observed, '') <> CONCAT(statement_time, ' ', p_kind, ' ', p_fence) THEN
            SET @piton_observed = CONCAT(statement_time, ' ', p_kind, ' ', p_fence);
            IF TRUE /*M!100000 AND (@@log_bin = 0 OR @@binlog_format = 'ROW') */ THEN
                SELECT MAX(m.token), FLOOR((UNIX_TIMESTAMP(NOW(6)) - UNIX_TIMESTAMP(MAX(m.sealed_at))) * 1000000) INTO current_token, age
                FROM {{schema}}.piton_marks AS m WHERE m.`lock` = p_lock;
            END IF;
            INSERT INTO {{schema}}.piton_refusals (at_us, fence, kind, lock_name, token, age_us, who)
            VALUES (FLOOR(UNIX_TIMESTAMP(NOW(6)) * 1000000), p_fence, p_kind, p_lock, current_token, age, CONCAT(USER(), ' connection ', CONNECTION_ID()));
            SET newest = LAST_INSERT_ID();
            IF newest > 4096 THEN -- pruned as in piton_record
                SELECT MAX(r.id) INTO oldest FROM {{schema}}.piton_refusals AS r WHERE r.id = newest - 4096 /*M!100000 FOR UPDATE */ /*M!100600 SKIP LOCKED */;
                SELECT MAX(r.id) INTO older FROM {{schema}}.piton_refusals AS r WHERE r.id = newest - 8192 /*M!100000 FOR UPDATE */ /*M!100600 SKIP LOCKED */;
                DELETE FROM {{schema}}.piton_refusals WHERE id IN (oldest, older);
            END IF;
        END IF;
    END;
    SET current_mode = COALESCE(current_mode, initial_mode), error_text = LEFT(error_text, 128);
    IF current_mode = 'enforce' THEN
        SIGNAL SQLSTATE 'PIT01' SET MESSAGE_TEXT = error_text;
    ELSEIF current_mode = 'warn' THEN
        SIGNAL SQLSTATE '01000' SET MESSAGE_TEXT = error_text;
    END IF;
END

-- DDL cannot be rolled back. So before creating anything else, test that the user may create triggers
-- on the table and that no long transaction is using it.
-- name: trial-trigger
CREATE TRIGGER {{table-schema}}.{{id}}_try BEFORE DELETE ON {{table}} FOR EACH ROW SET @piton_try = NULL

-- name: drop-trial-trigger
DROP TRIGGER IF EXISTS {{table-schema}}.{{id}}_try

-- name: trigger-insert
CREATE TRIGGER {{table-schema}}.{{id}}_insert AFTER INSERT ON {{table}} FOR EACH ROW
CALL {{schema}}.piton_require({{key}}, 'INSERT', CONVERT((SELECT ({{lock}}
) FROM (SELECT {{new}}) AS {{alias}}) USING utf8mb4), {{mode}})

-- name: trigger-update
CREATE TRIGGER {{table-schema}}.{{id}}_update AFTER UPDATE ON {{table}} FOR EACH ROW
BEGIN
    DECLARE piton_before, piton_after VARBINARY(2048);
    SELECT CONVERT(({{lock}}
    ) USING utf8mb4) INTO piton_before FROM (SELECT {{old}}) AS {{alias}};
    SELECT CONVERT(({{lock}}
    ) USING utf8mb4) INTO piton_after FROM (SELECT {{new}}) AS {{alias}};
    CALL {{schema}}.piton_require({{key}}, 'UPDATE', piton_before, {{mode}});
    IF NOT piton_before <=> piton_after THEN
        CALL {{schema}}.piton_require({{key}}, 'UPDATE', piton_after, {{mode}});
    END IF;
END

-- name: trigger-delete
CREATE TRIGGER {{table-schema}}.{{id}}_delete AFTER DELETE ON {{table}} FOR EACH ROW
CALL {{schema}}.piton_require({{key}}, 'DELETE', CONVERT((SELECT ({{lock}}
) FROM (SELECT {{old}}) AS {{alias}}) USING utf8mb4), {{mode}})

-- name: register
INSERT INTO {{schema}}.piton_fences (fence, lock_expression, mode, since_us)
VALUES ({{key}}, {{lock-text}}, {{mode}}, FLOOR(UNIX_TIMESTAMP(SYSDATE(6)) * 1000000))
ON DUPLICATE KEY UPDATE lock_expression = VALUES(lock_expression), mode = VALUES(mode), since_us = VALUES(since_us)

-- name: drop-triggers
DROP TRIGGER IF EXISTS {{table-schema}}.{{id}}_insert;
DROP TRIGGER IF EXISTS {{table-schema}}.{{id}}_update;
DROP TRIGGER IF EXISTS {{table-schema}}.{{id}}_delete

-- name: routines-current
SELECT COUNT(*) FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE() AND ROUTINE_NAME = 'piton_require' AND ROUTINE_COMMENT = '{{version}}'

-- name: drop-ledger-triggers
DROP TRIGGER IF EXISTS {{schema}}.piton_record_mark_insert;
DROP TRIGGER IF EXISTS {{schema}}.piton_record_mark_update;
DROP TRIGGER IF EXISTS {{schema}}.piton_record_mark_delete

-- name: drop-shared
DROP PROCEDURE IF EXISTS {{schema}}.piton_require;
DROP VIEW IF EXISTS {{schema}}.piton_transaction;
DROP PROCEDURE IF EXISTS {{schema}}.piton_record;
DROP TABLE IF EXISTS {{schema}}.piton_ledger;
DROP TABLE IF EXISTS {{schema}}.piton_recording;
DROP TABLE IF EXISTS {{schema}}.piton_refusals;
DROP TABLE IF EXISTS {{schema}}.piton_fences

-- name: ledger-marks
SELECT `lock`, token, holder FROM piton_marks WHERE `lock` IN (SELECT lock_name FROM piton_ledger)

-- name: find
SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE, COALESCE(ENGINE, '')
FROM information_schema.TABLES WHERE TABLE_SCHEMA = COALESCE(NULLIF(?, ''), DATABASE()) AND TABLE_NAME = ?

-- name: columns
SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? ORDER BY ORDINAL_POSITION

-- The ledger's triggers have the same names in every database, so count only this one's.
-- name: triggers-intact
SELECT COUNT(*) = 3 FROM information_schema.TRIGGERS
WHERE TRIGGER_NAME IN ('{{id}}_insert', '{{id}}_update', '{{id}}_delete') AND COALESCE(UNIX_TIMESTAMP(CREATED) < {{since}} / 1000000 + 1, TRUE)
    AND (EVENT_OBJECT_TABLE <> 'piton_marks' OR TRIGGER_SCHEMA = DATABASE())

-- name: count-triggers
SELECT COUNT(*) FROM information_schema.TRIGGERS WHERE TRIGGER_NAME IN ('{{id}}_insert', '{{id}}_update', '{{id}}_delete')

-- name: replaced-table
SELECT (SELECT MIN(CONCAT(g.EVENT_OBJECT_SCHEMA, '.', g.EVENT_OBJECT_TABLE)) FROM information_schema.TRIGGERS AS g WHERE g.TRIGGER_NAME = '{{id}}_insert')
FROM information_schema.TABLES AS t WHERE t.TABLE_SCHEMA = {{key-schema}} AND t.TABLE_NAME = {{key-table}} AND t.TABLE_TYPE <> 'VIEW'
    AND NOT EXISTS (SELECT 1 FROM information_schema.TRIGGERS AS g
        WHERE g.TRIGGER_NAME = '{{id}}_insert' AND g.EVENT_OBJECT_SCHEMA = {{key-schema}} AND g.EVENT_OBJECT_TABLE = {{key-table}})
