-- Templates for dialect.render. Placeholders:
--
--   schema     schema of Piton's tables       id         prefix of the fence's triggers
--   table      the fenced table               alias      its unqualified name
--   key        its key in piton_fences        mode       the mode at installation
--   lock       the lock expression            lock-text  the same as a string literal

-- name: fences
CREATE TABLE IF NOT EXISTS {{schema}}.piton_fences (
    fence           text COLLATE "C" NOT NULL PRIMARY KEY,
    lock_expression text NOT NULL,
    mode            text NOT NULL CHECK (mode IN ('observe', 'warn', 'enforce')),
    since_us        bigint NOT NULL
)

-- Unadmitted writes that were allowed in observe or warn mode.
-- name: refusals
CREATE TABLE IF NOT EXISTS {{schema}}.piton_refusals (
    id        bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    at_us     bigint NOT NULL,
    fence     text NOT NULL,
    kind      text NOT NULL,
    lock_name text,
    token     bigint,
    age_us    bigint,
    who       text NOT NULL
)

-- Checks that the transaction was admitted under a row's lock, and adds the ledger entry.
--
-- The guard sets piton.admitted to the transaction ID followed by " OID:LOCK=TOKEN" for each mark it
-- has locked, where OID identifies piton_marks and LOCK is hex. piton.recorded lists the locks that
-- already have a ledger entry. initial_mode applies if the snapshot predates the fence's row.
-- name: require
CREATE OR REPLACE FUNCTION {{schema}}.piton_require(fence text, kind text, needed text, initial_mode text)
RETURNS void LANGUAGE plpgsql AS $piton$
DECLARE
    admitted text := current_setting('piton.admitted', true);
    recorded text := current_setting('piton.recorded', true);
    entry text := ' ' || '{{schema}}.piton_marks'::regclass::oid || ':' || encode(convert_to(needed, 'UTF8'), 'hex') || '=';
    tx_id text := txid_current()::text;
BEGIN
    IF admitted <> '' AND needed <> '' AND split_part(admitted, ' ', 1) = tx_id AND strpos(admitted, entry) > 0 THEN
        IF recorded IS NULL OR strpos(recorded, tx_id || entry) = 0 THEN
            PERFORM {{schema}}.piton_record_write(fence, needed, split_part(substr(admitted, strpos(admitted, entry) + length(entry)), ' ', 1)::bigint);
            PERFORM set_config('piton.recorded', coalesce(recorded, '') || tx_id || entry, true);
        END IF;
        RETURN;
    END IF;
    PERFORM {{schema}}.piton_refuse(fence, kind, needed, initial_mode);
END
$piton$

-- Rejects or records an unadmitted write, depending on the mode. It runs as the installer, so writers
-- need no privileges on Piton's tables. piton.observed suppresses duplicates within a transaction.
-- name: refuse
CREATE OR REPLACE FUNCTION {{schema}}.piton_refuse(fence text, kind text, needed text, initial_mode text)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $piton$
#variable_conflict use_column
DECLARE
    fence_key text := fence;
    error_text text := format('piton: this %s of %s needs the lock %s, and its transaction is not admitted under it', kind, fence, quote_literal(needed));
    current_mode text;
    seen text := current_setting('piton.observed', true);
    tx_id text := txid_current()::text || ' ';
    entry text := ' ' || kind || ':' || encode(convert_to(fence, 'UTF8'), 'hex') || ' ';
    admitted_in oid := substring(current_setting('piton.admitted', true) FROM ' ([0-9]+):' || encode(convert_to(needed, 'UTF8'), 'hex') || '=')::oid;
    hint text := 'Hold that lock and write inside Guard.Tx, or run the output of piton admit first.';
    newest bigint;
BEGIN
    IF kind = 'TRUNCATE' THEN
        error_text := format('piton: TRUNCATE of %s is not allowed while its fence is enforced', fence);
        hint := 'Use DELETE in an admitted transaction.';
    ELSIF needed IS NULL OR needed = '' THEN
        error_text := format('piton: this %s of %s has a row whose lock is %s', kind, fence, CASE WHEN needed IS NULL THEN 'NULL' ELSE 'empty' END);
        hint := 'Use COALESCE in the lock expression to give every row a lock.';
    ELSIF admitted_in <> '{{schema}}.piton_marks'::regclass THEN
        error_text := format('piton: this %s of %s needs the lock %s in %s, but the transaction was admitted in %s',
            kind, fence, quote_literal(needed), '{{schema}}.piton_marks'::regclass, admitted_in::regclass);
        hint := 'Set this role''s search_path so that it finds the same piton_marks as the fence.';
    END IF;
    SELECT f.mode INTO current_mode FROM {{schema}}.piton_fences AS f WHERE f.fence = fence_key;
    current_mode := coalesce(current_mode, initial_mode, 'enforce');
    IF current_mode = 'enforce' THEN
        RAISE EXCEPTION USING ERRCODE = 'PIT01', MESSAGE = error_text,
            HINT = hint;
    END IF;
    IF seen IS NULL OR left(seen, length(tx_id)) <> tx_id THEN
        seen := tx_id;
    END IF;
    IF strpos(seen, entry) > 0 THEN
        RETURN;
    END IF;
    PERFORM set_config('piton.observed', seen || entry, true);
    INSERT INTO {{schema}}.piton_refusals (at_us, fence, kind, lock_name, token, age_us, who)
    SELECT {{now}}, fence_key, kind, needed, m.token,
           (extract(epoch FROM clock_timestamp() - m.sealed_at) * 1000000)::bigint,
           concat_ws(' ', session_user, coalesce(host(inet_client_addr()), 'local'), current_setting('application_name'))
    FROM (SELECT 1) AS one LEFT JOIN {{schema}}.piton_marks AS m ON m."lock" = needed
    RETURNING id INTO newest;
    DELETE FROM {{schema}}.piton_refusals WHERE id IN (newest - 4096, newest - 8192); -- pruned as in piton_record
    IF current_mode = 'warn' THEN
        RAISE WARNING USING ERRCODE = 'PIT01', MESSAGE = error_text;
    END IF;
END
$piton$

-- Has one row while the ledger is on.
-- name: recording
CREATE TABLE IF NOT EXISTS {{schema}}.piton_recording (
    one  boolean NOT NULL DEFAULT true CHECK (one) PRIMARY KEY,
    keep bigint NOT NULL
)

-- An entry gets its id while its transaction has the mark locked: exclusively for a seal, shared for
-- a write. So the ids of one lock order its seals and writes as they committed.
-- name: ledger
CREATE TABLE IF NOT EXISTS {{schema}}.piton_ledger (
    id          bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    at_us       bigint NOT NULL,
    fence       text,
    lock_name   text COLLATE "C",
    token       bigint,
    holder      text COLLATE "C",
    mark_token  bigint,
    mark_holder text COLLATE "C",
    who         text NOT NULL
)

-- Appends a ledger entry. Each entry prunes a different old one, so writers do not wait for each
-- other. The second id catches an entry whose pruning was rolled back.
-- name: record
CREATE OR REPLACE FUNCTION {{schema}}.piton_record(fence text, lock_name text, token bigint, holder text, mark_token bigint, mark_holder text)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $piton$
#variable_conflict use_column
DECLARE
    capacity bigint := (SELECT max(keep) FROM {{schema}}.piton_recording);
    newest bigint;
BEGIN
    IF capacity IS NULL THEN
        RETURN;
    END IF;
    INSERT INTO {{schema}}.piton_ledger (at_us, fence, lock_name, token, holder, mark_token, mark_holder, who)
    VALUES ({{now}}, $1, $2, $3, $4, $5, $6,
            concat_ws(' ', session_user, coalesce(host(inet_client_addr()), 'local'), nullif(current_setting('application_name'), '')))
    RETURNING id INTO newest;
    IF newest > capacity THEN
        DELETE FROM {{schema}}.piton_ledger WHERE id IN (newest - capacity, newest - 2 * capacity);
    END IF;
END
$piton$

-- Records the presented token and the actual mark. They differ only if the admission was forged.
-- name: record-write
CREATE OR REPLACE FUNCTION {{schema}}.piton_record_write(fence text, needed text, presented bigint)
RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $piton$
    SELECT {{schema}}.piton_record($1, $2, $3, CASE WHEN m.token = $3 THEN m.holder END, m.token, m.holder)
    FROM (SELECT 1) AS one LEFT JOIN {{schema}}.piton_marks AS m ON m."lock" = $2
$piton$

-- name: record-mark
CREATE OR REPLACE FUNCTION {{schema}}.piton_record_mark()
RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $piton$
BEGIN
    IF TG_OP = 'INSERT' THEN
        PERFORM {{schema}}.piton_record(NULL, NEW."lock", NEW.token, NEW.holder, NULL, NULL);
    ELSIF TG_OP = 'DELETE' THEN
        PERFORM {{schema}}.piton_record(NULL, OLD."lock", NULL, NULL, OLD.token, OLD.holder);
    ELSIF (OLD.token, OLD.holder) <> (NEW.token, NEW.holder) THEN
        PERFORM {{schema}}.piton_record(NULL, NEW."lock", NEW.token, NEW.holder, OLD.token, OLD.holder);
    END IF;
    RETURN NULL;
END
$piton$

-- name: drop-ledger-triggers
DROP FUNCTION IF EXISTS {{schema}}.piton_record_mark() CASCADE

-- name: trigger-mark
CREATE TRIGGER piton_record_mark AFTER INSERT OR UPDATE OR DELETE ON {{schema}}.piton_marks
FOR EACH ROW EXECUTE PROCEDURE {{schema}}.piton_record_mark()

-- An AFTER trigger sees the final row, including changes by other triggers. use_column keeps
-- variables from shadowing columns in the lock expression.
-- name: function
CREATE OR REPLACE FUNCTION {{schema}}.{{id}}()
RETURNS trigger LANGUAGE plpgsql {{security}} AS $piton$
#variable_conflict use_column
DECLARE
    piton_before text;
    piton_after text;
BEGIN
    IF TG_OP <> 'INSERT' THEN
        SELECT ({{lock}}
        )::text INTO piton_before FROM (SELECT OLD.*) AS {{alias}};
        PERFORM {{schema}}.piton_require(TG_ARGV[0], TG_OP, piton_before, TG_ARGV[1]);
    END IF;
    IF TG_OP <> 'DELETE' THEN
        SELECT ({{lock}}
        )::text INTO piton_after FROM (SELECT NEW.*) AS {{alias}};
        IF TG_OP = 'INSERT' OR piton_after IS DISTINCT FROM piton_before THEN
            PERFORM {{schema}}.piton_require(TG_ARGV[0], TG_OP, piton_after, TG_ARGV[1]);
        END IF;
    END IF;
    RETURN NULL;
END
$piton$

-- name: trigger
CREATE TRIGGER {{id}} AFTER INSERT OR UPDATE OR DELETE ON {{table}}
FOR EACH ROW EXECUTE PROCEDURE {{schema}}.{{id}}({{key}}, {{mode}})

-- TRUNCATE fires no row triggers, so it can never be admitted. A detached partition keeps this
-- trigger but loses the row trigger, and is no longer fenced.
-- name: function-truncate
CREATE OR REPLACE FUNCTION {{schema}}.piton_fence_truncate()
RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $piton$
BEGIN
    IF EXISTS (SELECT 1 FROM pg_catalog.pg_trigger WHERE tgrelid = TG_RELID AND tgname || '_truncate' = TG_NAME) THEN
        PERFORM {{schema}}.piton_refuse(TG_ARGV[0], TG_OP, 'of every row', TG_ARGV[1]);
    END IF;
    RETURN NULL;
END
$piton$

-- Partitions inherit the row trigger but not the TRUNCATE trigger, so add it to each.
-- name: trigger-truncate
DO $piton$
DECLARE
    part regclass;
BEGIN
    FOR part IN SELECT t.tgrelid FROM pg_trigger AS t JOIN pg_class AS c ON c.oid = t.tgrelid WHERE t.tgname = '{{id}}' AND c.relkind <> 'f' LOOP
        EXECUTE format('CREATE TRIGGER %I BEFORE TRUNCATE ON %s FOR EACH STATEMENT EXECUTE PROCEDURE {{schema}}.piton_fence_truncate(%L, %L)', '{{id}}_truncate', part, {{key}}, {{mode}});
    END LOOP;
END
$piton$

-- name: register
INSERT INTO {{schema}}.piton_fences (fence, lock_expression, mode, since_us)
VALUES ({{key}}, {{lock-text}}, {{mode}}, {{now}})
ON CONFLICT (fence) DO UPDATE SET lock_expression = excluded.lock_expression, mode = excluded.mode, since_us = excluded.since_us

-- CASCADE drops the row triggers even if the table was renamed.
-- name: drop-triggers
DROP FUNCTION IF EXISTS {{schema}}.{{id}}() CASCADE

-- name: drop-truncate-triggers
DO $piton$
DECLARE
    part regclass;
BEGIN
    FOR part IN SELECT tgrelid FROM pg_trigger WHERE tgname = '{{id}}_truncate' AND tgfoid = to_regproc('{{schema}}.piton_fence_truncate') LOOP
        EXECUTE format('DROP TRIGGER %I ON %s', '{{id}}_truncate', part);
    END LOOP;
END
$piton$

-- name: drop-shared
DROP FUNCTION IF EXISTS {{schema}}.piton_record_write(text, text, bigint);
DROP FUNCTION IF EXISTS {{schema}}.piton_record(text, text, bigint, text, bigint, text);
DROP TABLE IF EXISTS {{schema}}.piton_ledger;
DROP TABLE IF EXISTS {{schema}}.piton_recording;
DROP FUNCTION IF EXISTS {{schema}}.piton_require(text, text, text, text);
DROP FUNCTION IF EXISTS {{schema}}.piton_refuse(text, text, text, text);
DROP FUNCTION IF EXISTS {{schema}}.piton_fence_truncate();
DROP TABLE IF EXISTS {{schema}}.piton_refusals;
DROP TABLE IF EXISTS {{schema}}.piton_fences

-- Serializes changes to fences, then limits the wait for table locks, which writers queue behind.
-- name: lock-changes
SELECT set_config('lock_timeout', '30s', true), pg_advisory_xact_lock(hashtext('piton_fences')),
    set_config('lock_timeout', '2s', true)

-- name: ledger-marks
SELECT "lock", token, holder FROM piton_marks WHERE "lock" IN (SELECT lock_name FROM piton_ledger)

-- The last column is the current search_path, with temporary tables moved to the end.
-- name: find
SELECT n.nspname, c.relname, c.relkind::text, format('%I.%I', n.nspname, c.relname),
    concat((SELECT string_agg(quote_ident(s) || ', ', '') FROM unnest(current_schemas(false)) AS s WHERE s NOT LIKE 'pg\_temp%'), 'pg_temp')
FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
WHERE c.oid = coalesce(to_regclass($1), to_regclass($2))

-- Returns the lock expression's type if its text form depends on session settings.
-- name: unstable-type
SELECT kind FROM (
    SELECT pg_typeof(({{lock}}))::text
    FROM (SELECT) AS piton_one LEFT JOIN (SELECT * FROM {{table}}) AS {{alias}} ON true LIMIT 1
) AS result (kind)
WHERE kind IN ('bytea', 'date', 'interval', 'money', 'real', 'double precision') OR kind LIKE 'time%'

-- Returns a row if a lock name differs between two sets of session settings. The two time zones
-- never share a day or an hour.
-- name: unstable-value
SELECT 1 FROM (SELECT * FROM {{table}} LIMIT 100) AS {{alias}}
WHERE CASE WHEN concat(set_config('DateStyle', 'ISO, YMD', true), set_config('TimeZone', 'Etc/GMT-13', true),
        set_config('extra_float_digits', '1', true)) <> '' THEN ({{lock}})::text END
    <> CASE WHEN concat(set_config('DateStyle', 'German, DMY', true), set_config('TimeZone', 'Etc/GMT+12', true),
        set_config('extra_float_digits', '-9', true)) <> '' THEN ({{lock}})::text END
LIMIT 1

-- name: marks-schema
SELECT coalesce((SELECT n.nspname FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace WHERE c.oid = to_regclass('piton_marks')), current_schema())

-- name: count-triggers
SELECT COUNT(DISTINCT tgname) FROM pg_trigger WHERE tgname IN ('{{id}}', '{{id}}_truncate') AND NOT tgisinternal AND tgenabled IN ('O', 'A')

-- If an unfenced table has taken the fenced table's name, returns the table that has the triggers.
-- name: replaced-table
SELECT (SELECT min(t.tgrelid::regclass::text) FROM pg_trigger AS t WHERE t.tgname = '{{id}}')
FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
WHERE concat(n.nspname, '.', c.relname) = {{key}} AND c.relkind IN ('r', 'p')
    AND NOT EXISTS (SELECT 1 FROM pg_trigger AS t WHERE t.tgrelid = c.oid AND t.tgname = '{{id}}')

-- Partitions that were added after installation or have a disabled trigger.
-- name: unfenced-partitions
SELECT t.tgrelid::regclass::text FROM pg_trigger AS t JOIN pg_class AS c ON c.oid = t.tgrelid
WHERE t.tgname = '{{id}}' AND c.relkind <> 'f' AND (t.tgenabled NOT IN ('O', 'A')
    OR NOT EXISTS (SELECT 1 FROM pg_trigger AS o WHERE o.tgrelid = t.tgrelid AND o.tgname = '{{id}}_truncate' AND o.tgenabled IN ('O', 'A')))
ORDER BY 1

-- A trigger's rows in pg_trigger and pg_depend are created by one transaction. Disabling it rewrites
-- only the first, so a different xmin reveals that it was disabled at some point.
-- name: triggers-intact
SELECT COUNT(*) > 0 FROM pg_trigger AS t WHERE t.tgname = '{{id}}' AND t.tgenabled IN ('O', 'A')
    AND EXISTS (SELECT 1 FROM pg_depend AS d WHERE d.classid = 'pg_trigger'::regclass AND d.objid = t.oid AND d.xmin = t.xmin)
