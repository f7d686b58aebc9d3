-- name: create
CREATE TABLE IF NOT EXISTS piton_marks (
    "lock"    text COLLATE "C" NOT NULL PRIMARY KEY,
    token     bigint NOT NULL CHECK (token > 0),
    holder    text COLLATE "C" NOT NULL,
    sealed_at timestamptz NOT NULL DEFAULT clock_timestamp()
)

-- name: create-commits
CREATE TABLE IF NOT EXISTS piton_commits (
    writer     bytea NOT NULL,
    place      integer NOT NULL,
    operation  bigint NOT NULL,
    written_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (writer, place)
)

-- All roles must use one piton_marks, or they would not see each other's seals. So this fails if
-- the table exists outside the search_path, or twice within it. The advisory lock ("piton" as a
-- number) serializes migrations. After waiting for it, read pg_class: to_regclass may be cached.
-- name: migrate
DO $piton$
DECLARE
    used regclass := to_regclass('piton_marks');
    other text;
    home regnamespace;
BEGIN
    IF current_setting('client_encoding') <> 'UTF8'
        AND NOT (current_setting('client_encoding') = 'SQL_ASCII' AND current_setting('server_encoding') IN ('SQL_ASCII', 'UTF8')) THEN
        RAISE EXCEPTION USING ERRCODE = 'PIT02', MESSAGE = format(
            'client_encoding is %s, which alters lock names, so stale writes would pass; add client_encoding=UTF8 to the connection string',
            current_setting('client_encoding'));
    END IF;
    IF used IS NULL THEN
        PERFORM pg_advisory_xact_lock(482805575534);
        SELECT c.oid INTO used FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
        WHERE c.relname = 'piton_marks' AND n.nspname = ANY (current_schemas(false))
        ORDER BY array_position(current_schemas(false), n.nspname) LIMIT 1;
    END IF;
    SELECT min(format('%I.%I', n.nspname, c.relname)) INTO other
    FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
    WHERE c.relname = 'piton_marks' AND c.relkind IN ('r', 'p', 'v', 'f') AND c.relpersistence <> 't'
        AND c.oid IS DISTINCT FROM used::oid AND (used IS NULL OR n.nspname = ANY (current_schemas(false)));
    IF other IS NULL AND used IS NULL THEN
        {{create}};
    ELSIF used IS NULL THEN
        RAISE EXCEPTION USING ERRCODE = 'PIT02', MESSAGE = format(
            '%s is not on the search_path of user %s (%s); add its schema, or run ALTER TABLE %s SET SCHEMA public',
            other, current_user, current_setting('search_path'), other);
    ELSIF other IS NOT NULL THEN
        RAISE EXCEPTION USING ERRCODE = 'PIT02', MESSAGE = format(
            'search_path %s of user %s has two piton_marks tables, %s and %s; drop one or remove its schema from the search_path',
            current_setting('search_path'), current_user, (SELECT format('%I.%I', n.nspname, c.relname) FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace WHERE c.oid = used), other);
    END IF;
    SELECT relnamespace INTO home FROM pg_class WHERE oid = coalesce(used, to_regclass('piton_marks'));
    IF NOT EXISTS (SELECT FROM pg_class WHERE relname = 'piton_commits' AND relnamespace = home) THEN
        PERFORM pg_advisory_xact_lock(482805575534);
        EXECUTE replace($table${{create-commits}}$table$, 'piton_commits', home::text || '.piton_commits');
    END IF;
END
$piton$

-- name: probe
SELECT "lock", token, holder, sealed_at, writer, place, operation FROM piton_marks, piton_commits WHERE false

-- name: mark
SELECT token, holder FROM piton_marks WHERE "lock" = $1

-- $1 lock, $2 token, $3 holder, $4 lock timeout (ms), $5 idle timeout (ms), $6 advisory key.
--
-- The CTE lowers the timeouts before any wait. It also overrides synchronous_commit=off, because
-- a seal lost in a crash would let the old holder back in. The EXISTS test lets a repeated or
-- stale seal return without waiting. See "admit" for the advisory lock.
-- name: seal
WITH bound AS (
    SELECT set_config('lock_timeout', coalesce(least(nullif((extract(epoch FROM current_setting('lock_timeout')::interval) * 1000)::bigint, 0), nullif($4::bigint, 0)), 0)::text, true),
           set_config('idle_in_transaction_session_timeout', coalesce(least(nullif((extract(epoch FROM current_setting('idle_in_transaction_session_timeout')::interval) * 1000)::bigint, 0), nullif($5::bigint, 0)), 0)::text, true),
           set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'off' THEN 'on' ELSE current_setting('synchronous_commit') END, true)
)
INSERT INTO piton_marks AS m ("lock", token, holder, sealed_at)
SELECT $1::text, $2::bigint, $3::text, clock_timestamp() FROM bound
WHERE CASE WHEN EXISTS (SELECT 1 FROM piton_marks AS seen WHERE seen."lock" = $1::text AND seen.token >= $2::bigint) THEN false
    ELSE pg_advisory_xact_lock('piton_marks'::regclass::oid::int4, $6::int4) IS NOT NULL END
ON CONFLICT ("lock") DO UPDATE SET token = excluded.token, holder = excluded.holder, sealed_at = excluded.sealed_at
WHERE m.token < excluded.token
RETURNING m.token, m.holder

-- The admission statements below share these parameters: $1 lock, $2 advisory key, $3 token,
-- $4 holder, $5 entry for piton.admitted, $6 timeout (ms), $7 name of the timeout for lock waits.

-- FOR SHARE lets one holder's transactions run concurrently and blocks a newer seal. A rejected
-- fence must also abort the statements pipelined after it. Plain SQL has no RAISE, so the cast to
-- bigint fails instead, and its message carries the high-water mark to ParseRejection.
-- name: lock-mark
coalesce(
    (SELECT CASE WHEN m.token = $3::bigint AND m.holder = $4::text THEN txid_current()::text
            ELSE format('piton: the mark is %s %s', m.token, encode(convert_to(m.holder, 'UTF8'), 'hex')) END
        FROM piton_marks AS m WHERE m."lock" = $1::text FOR SHARE),
    'piton: the mark is 0 ')::bigint

-- Nested CASE expressions force this order:
--
-- 1. Lower the timeouts. tcp_user_timeout covers a client that freezes while reading a large
--    result. It is skipped before PostgreSQL 12 and on systems other than Linux.
-- 2. Take the shared advisory lock. It is only for fairness: shared row locks overtake a waiting
--    UPDATE and could starve a seal, whereas advisory locks are granted in order.
-- 3. Lock and check the high-water mark.
-- 4. Add the fence to piton.admitted for sqlfence's triggers. The value starts with the
--    transaction ID, so it is useless to any other transaction.
-- name: admit
SELECT CASE
    WHEN CASE WHEN nullif(current_setting($7::text), '0')::interval <= ($6::text || 'ms')::interval THEN true
            ELSE set_config($7::text, $6::text, true) IS NOT NULL END
        AND CASE WHEN nullif(current_setting('idle_in_transaction_session_timeout'), '0')::interval <= ($6::text || 'ms')::interval THEN true
            ELSE set_config('idle_in_transaction_session_timeout', $6::text, true) IS NOT NULL END
        AND CASE WHEN coalesce(current_setting('tcp_user_timeout', true)::bigint, 1) BETWEEN 1 AND $6::text::bigint OR strpos(version(), 'linux') = 0 THEN true
            ELSE set_config('tcp_user_timeout', $6::text, true) IS NOT NULL END
    THEN {{admitted}} END

-- "admit" without step 1.
-- name: admit-untimed
SELECT {{admitted}}

-- name: admitted
CASE WHEN pg_advisory_xact_lock_shared('piton_marks'::regclass::oid::int4, $2::int4) IS NOT NULL
    THEN CASE WHEN {{lock-mark}} IS NOT NULL
    THEN CASE WHEN set_config('piton.admitted', CASE WHEN split_part(current_setting('piton.admitted', true), ' ', 1) = txid_current()::text
                THEN current_setting('piton.admitted') ELSE txid_current()::text || ' ' END
            || 'piton_marks'::regclass::oid::text || $5::text, true) IS NOT NULL THEN txid_current() END END END

-- A faster "admit" for the first statement of a transaction. Setting up expressions dominates the
-- cost of an admission, so FirstAdmission fills in only the timeouts that need lowering.
-- name: admit-first
SELECT CASE WHEN {{timeouts}}
    THEN CASE WHEN pg_advisory_xact_lock_shared('piton_marks'::regclass::oid::int4, $2::int4) IS NOT NULL
    THEN CASE WHEN set_config('piton.admitted', {{lock-mark}} || (' ' || 'piton_marks'::regclass::oid::text) || $5::text, true) IS NOT NULL
    THEN txid_current() END END END

-- In milliseconds; -1 if the server does not support the setting.
-- name: session-timeouts
SELECT (extract(epoch FROM current_setting('lock_timeout')::interval) * 1000)::bigint,
       (extract(epoch FROM current_setting('idle_in_transaction_session_timeout')::interval) * 1000)::bigint,
       (extract(epoch FROM current_setting('statement_timeout')::interval) * 1000)::bigint,
       CASE strpos(version(), 'linux') WHEN 0 THEN -1 ELSE coalesce(current_setting('tcp_user_timeout', true)::bigint, -1) END

-- A format string: three parameter numbers and the expression of an admission.
-- name: receipt
INSERT INTO piton_commits (writer, place, operation) VALUES ($%d::bytea, $%d::integer, $%d::bigint)
ON CONFLICT (writer, place) DO UPDATE SET operation = excluded.operation, written_at = excluded.written_at
RETURNING %s

-- Only the receipt proves a commit. The transaction ID, $4, shows that a missing receipt is
-- final: either the ID had ended in the snapshot that looked for the receipt, or this server has
-- not assigned it yet and so has lost the transaction. A standby may just be behind.
-- txid_current makes the lookup a writer, which must not wait for a synchronous standby.
-- name: outcome
SELECT EXISTS (SELECT FROM piton_commits WHERE writer = $1::bytea AND place = $2::integer AND operation = $3::bigint),
    CASE WHEN $4::bigint = 0 OR current_setting('transaction_read_only')::boolean THEN false
        ELSE txid_visible_in_snapshot($4::bigint, txid_current_snapshot()) OR txid_current() <= $4::bigint END
FROM set_config('synchronous_commit', 'off', true)

-- name: sweep-commits
DO $piton$
BEGIN
    IF has_table_privilege('piton_commits', 'DELETE') AND NOT current_setting('transaction_read_only')::boolean THEN
        DELETE FROM piton_commits WHERE (writer, place) IN (
            SELECT writer, place FROM piton_commits WHERE written_at < now() - interval '1 day'
            LIMIT 100000 FOR UPDATE SKIP LOCKED);
    END IF;
END
$piton$

-- name: script
DO $piton$
BEGIN
    PERFORM set_config('idle_in_transaction_session_timeout', '30s', true)
    WHERE current_setting('idle_in_transaction_session_timeout')::interval NOT BETWEEN interval '1 ms' AND interval '30 s';
    PERFORM pg_advisory_xact_lock_shared('piton_marks'::regclass::oid::int4, :key);
    PERFORM FROM piton_marks
    WHERE "lock" = convert_from(decode(':lock', 'hex'), 'UTF8') AND token = :token AND holder = convert_from(decode(':holder', 'hex'), 'UTF8')
    FOR SHARE;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'piton: the fence with token :token is stale, or was never sealed in this database';
    END IF;
    PERFORM set_config('piton.admitted', CASE WHEN split_part(current_setting('piton.admitted', true), ' ', 1) = txid_current()::text
        THEN current_setting('piton.admitted') ELSE txid_current()::text || ' ' END
        || 'piton_marks'::regclass::oid::text || '::lock=:token ', true);
END
$piton$;
