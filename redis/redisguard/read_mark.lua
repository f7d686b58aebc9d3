-- Reads a mark. KEYS: mark. ARGV: operation field.
-- Returns {token, holder, highest token with incomplete records, 1 if the operation is recorded}.
local found = redis.call('HMGET', KEYS[1], 'token', 'holder', 'forgotten')
found[4] = redis.call('HEXISTS', KEYS[1], ARGV[1])
return found
