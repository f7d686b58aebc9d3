-- Serialize migrations: concurrent CREATE TABLE IF NOT EXISTS statements can fail.
SELECT pg_advisory_xact_lock(7013001);

-- The last two columns are the row's high-water mark. The holder is stored because a coordinator
-- that loses its data may issue the same token twice.
CREATE TABLE IF NOT EXISTS account_balances (
    id                  bigint PRIMARY KEY,
    balance             bigint NOT NULL DEFAULT 0,
    last_fencing_token  bigint NOT NULL DEFAULT 0,
    last_fencing_holder text
);
