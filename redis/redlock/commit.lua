-- Phase 2: stores the chosen token. ARGV: holder, attempt, token, TTL in ms, epoch from phase 1.
-- The epoch is empty if this server's vote does not count toward the majority.
-- Returns {1} if stored, {0} if the attempt lost the lock or the epoch changed, {-1} if the server
-- is uninitialized.
local epoch = redis.call('HGET', KEYS[3], 'epoch')
if not epoch then
  return {-1}
end
local lock = redis.call('HMGET', KEYS[1], 'holder', 'attempt')
local epoch_changed = ARGV[5] ~= '' and ARGV[5] ~= epoch
if lock[1] ~= ARGV[1] or lock[2] ~= ARGV[2] or epoch_changed then
  return {0}
end
save_token(tonumber(ARGV[3]), tonumber(ARGV[4]))
redis.call('HSET', KEYS[1], 'token', ARGV[3])
if ARGV[5] ~= '' then
  redis.call('HSET', KEYS[1], 'counted', '1')
  redis.call('HSET', KEYS[3], 'used', '1')
end
return {1}
