-- Every operation is a single statement, so a frozen client never holds a row lock.
--
-- clock_timestamp(), unlike now(), is evaluated after any wait for a row lock.
-- rewriteForStrictExpiry matches the comparisons with "ends" literally.
--
-- 9007199254740991 is piton.MaxToken. A name in double braces includes that statement.

-- name: create-locks
CREATE TABLE IF NOT EXISTS piton_locks (
    "lock"  text COLLATE "C" NOT NULL PRIMARY KEY,
    token   bigint NOT NULL,
    holder  text COLLATE "C" NOT NULL,
    owner   text NOT NULL,
    ends    timestamptz NOT NULL,
    ttl_us  bigint NOT NULL,
    version bigint NOT NULL -- grows with each grant and renewal
)

-- name: create-index
CREATE INDEX IF NOT EXISTS piton_locks_ends ON piton_locks (ends)

-- The floor is at least the token of every deleted row. New rows start above it.
-- name: create-floor
CREATE TABLE IF NOT EXISTS piton_floor (
    id      smallint NOT NULL PRIMARY KEY,
    token   bigint NOT NULL
)

-- name: insert-floor
INSERT INTO piton_floor (id, token) VALUES (1, 0) ON CONFLICT (id) DO NOTHING

-- If two roles resolved piton_locks to different schemas, both could hold the same lock. So this
-- neither creates a second table nor accepts one that shadows another. Clients with different
-- encodings would likewise disagree on lock names.
--
-- The advisory lock ("piton" in ASCII) serializes concurrent migrations. After waiting for it the
-- block reads pg_class, because to_regclass would return a cached result.
-- name: migrate
DO $piton$
DECLARE
    tab text;
    used oid;
    other text;
    missing boolean := false;
BEGIN
    IF current_setting('client_encoding') <> 'UTF8'
        AND NOT (current_setting('client_encoding') = 'SQL_ASCII' AND current_setting('server_encoding') IN ('SQL_ASCII', 'UTF8')) THEN
        RAISE EXCEPTION USING ERRCODE = 'PIT02', MESSAGE = format(
            'client_encoding is %s, which alters lock names; add client_encoding=UTF8 to the connection string',
            current_setting('client_encoding'));
    END IF;
    IF to_regclass('piton_locks') IS NULL OR to_regclass('piton_floor') IS NULL THEN
        PERFORM pg_advisory_xact_lock(482805575534);
    END IF;
    FOREACH tab IN ARRAY ARRAY['piton_locks', 'piton_floor'] LOOP
        used := (
            SELECT c.oid FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
            WHERE c.relname = tab AND n.nspname = ANY (current_schemas(false))
            ORDER BY array_position(current_schemas(false), n.nspname) LIMIT 1);
        other := (
            SELECT min(format('%I.%I', n.nspname, c.relname))
            FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
            WHERE c.relname = tab AND c.relkind IN ('r', 'p', 'v', 'f') AND c.relpersistence <> 't'
                AND c.oid IS DISTINCT FROM used AND (used IS NULL OR n.nspname = ANY (current_schemas(false))));
        IF other IS NOT NULL AND used IS NULL THEN
            RAISE EXCEPTION USING ERRCODE = 'PIT02', MESSAGE = format(
                'locks are in %s, outside the search_path of user %s (%s); add that schema, or run ALTER TABLE %s SET SCHEMA public',
                other, current_user, current_setting('search_path'), other);
        ELSIF other IS NOT NULL THEN
            RAISE EXCEPTION USING ERRCODE = 'PIT02', MESSAGE = format(
                'the search_path %s of user %s contains two lock tables, %s and %s; drop one or change the search_path',
                current_setting('search_path'), current_user,
                (SELECT format('%I.%I', n.nspname, c.relname)
                 FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace WHERE c.oid = used), other);
        END IF;
        missing := missing OR used IS NULL;
    END LOOP;
    IF missing THEN
        {{create-locks}};
        {{create-index}};
        {{create-floor}};
    END IF;
    IF NOT EXISTS (SELECT 1 FROM piton_floor WHERE id = 1) THEN
        {{insert-floor}};
    END IF;
END
$piton$

-- name: probe
SELECT l."lock", l.token, l.holder, l.owner, l.ends, l.ttl_us, l.version
FROM piton_locks AS l, piton_floor AS f WHERE f.id = 1 AND false

-- Arguments: lock.
-- name: row
SELECT token, holder, owner, (extract(epoch FROM ends - clock_timestamp()) * 1000000)::bigint, ttl_us, version
FROM piton_locks WHERE "lock" = $1

-- Overrides synchronous_commit=off for one transaction. A grant lost in a crash would be issued
-- again with the same token, and a lost renewal would expire before its holder expects.
-- name: durable-commit
SELECT set_config('synchronous_commit', CASE current_setting('synchronous_commit')
    WHEN 'off' THEN 'on' ELSE current_setting('synchronous_commit') END, true) AS commit

-- Takes an existing row that is free or already belongs to the holder. The holder keeps its token
-- unless the requested floor requires a higher one.
-- Arguments: lock, holder, owner, TTL in microseconds, requested floor.
-- name: take
WITH durable AS ({{durable-commit}})
UPDATE piton_locks AS l SET
    token = CASE WHEN l.holder = $2 AND l.ends > clock_timestamp() AND l.token > $5::bigint THEN l.token ELSE greatest(l.token, $5::bigint) + 1 END,
    holder = $2, owner = $3, ends = clock_timestamp() + $4::bigint * interval '1 microsecond', ttl_us = $4, version = l.version + 1
FROM durable
WHERE l."lock" = $1 AND durable.commit IS NOT NULL
AND (l.holder = $2 OR l.holder = '' OR l.ends <= clock_timestamp())
AND (greatest(l.token, $5::bigint) < 9007199254740991 OR l.holder = $2 AND l.ends > clock_timestamp() AND l.token > $5::bigint)
RETURNING l.token

-- name: floor
SELECT token FROM piton_floor WHERE id = 1

-- Creates the row of a new lock. The shared lock stops cleanup from raising the floor meanwhile.
-- Arguments: as for "take".
-- name: insert
WITH durable AS ({{durable-commit}}), lowest AS (
    SELECT token FROM piton_floor WHERE id = 1 FOR SHARE
)
INSERT INTO piton_locks ("lock", token, holder, owner, ends, ttl_us, version)
SELECT $1, greatest(lowest.token, $5::bigint) + 1, $2, $3, clock_timestamp() + $4::bigint * interval '1 microsecond', $4, 1
FROM lowest, durable
WHERE durable.commit IS NOT NULL AND greatest(lowest.token, $5::bigint) < 9007199254740991
ON CONFLICT ("lock") DO NOTHING
RETURNING token

-- Arguments: lock, token, holder, TTL in microseconds.
-- name: renew
WITH durable AS ({{durable-commit}})
UPDATE piton_locks AS l SET ends = clock_timestamp() + $4::bigint * interval '1 microsecond', ttl_us = $4, version = l.version + 1
FROM durable
WHERE l."lock" = $1 AND l.token = $2 AND l.holder = $3 AND l.ends > clock_timestamp() AND durable.commit IS NOT NULL

-- Returns the grants it renewed. The argument is JSON because drivers encode arrays differently.
-- name: renew-batch
WITH durable AS ({{durable-commit}})
UPDATE piton_locks AS l SET ends = clock_timestamp() + g.micros * interval '1 microsecond', ttl_us = g.micros, version = l.version + 1
FROM durable, json_to_recordset($1::json) AS g(name text, token bigint, holder text, micros bigint)
WHERE durable.commit IS NOT NULL AND l."lock" = g.name AND l.token = g.token AND l.holder = g.holder AND l.ends > clock_timestamp()
RETURNING l."lock", l.token, l.holder

-- Also clears an expired lease, which would otherwise revive if the clock were set back.
-- Arguments: lock, token (0 matches any), holder.
-- name: release
WITH freed AS (
    UPDATE piton_locks SET holder = '', ends = clock_timestamp()
    WHERE "lock" = $1 AND (token = $2::bigint OR $2::bigint = 0) AND holder = $3
    RETURNING "lock"
)
SELECT pg_notify('piton_end', "lock") FROM freed

-- Arguments: lock, token.
-- name: break
WITH freed AS (
    UPDATE piton_locks SET holder = '', ends = clock_timestamp()
    WHERE "lock" = $1 AND token = $2 AND holder <> '' AND ends > clock_timestamp()
    RETURNING "lock"
)
SELECT pg_notify('piton_end', "lock") FROM freed

-- Arguments: prefix, limit.
-- name: list
SELECT "lock", token, owner, (extract(epoch FROM ends - clock_timestamp()) * 1000000)::bigint, ttl_us
FROM piton_locks
WHERE left("lock", length($1::text)) = $1::text AND holder <> '' AND ends > clock_timestamp()
ORDER BY "lock" LIMIT $2

-- Cleanup runs the next three statements in order. It needs no transaction, because it only deletes
-- rows at or below the floor. Rows with a token of 2^52 or more are kept: a floor that high would
-- use up the tokens of every lock.
-- Arguments: retention in microseconds.
-- name: max-old-token
SELECT coalesce(max(token), 0) FROM (
    SELECT token FROM piton_locks
    WHERE ends < clock_timestamp() - $1::bigint * interval '1 microsecond' AND token < 4503599627370496
    ORDER BY ends LIMIT 100
) AS old

-- name: raise-floor
UPDATE piton_floor SET token = $1 WHERE id = 1 AND token < $1

-- name: delete-old
DELETE FROM piton_locks
WHERE ends < clock_timestamp() - $1::bigint * interval '1 microsecond' AND "lock" IN (
    SELECT "lock" FROM piton_locks
    WHERE ends < clock_timestamp() - $1::bigint * interval '1 microsecond' AND token <= (SELECT token FROM piton_floor WHERE id = 1)
    ORDER BY ends LIMIT 100
)
