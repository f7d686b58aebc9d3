-- Reads a lock. KEYS: lock.
-- Returns {token, holder, owner, ms left, TTL in ms or 0}, or {} if the lock has no token.
local lock = redis.call('HMGET', KEYS[1], 'token', 'holder', 'owner', 'ttl')
if not lock[1] then return {} end
return {lock[1], lock[2] or '', lock[3] or '', redis.call('PTTL', KEYS[1]), tonumber(lock[4] or 0)}
