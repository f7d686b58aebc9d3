-- Repair step 2, on initialized servers: starts a new epoch, which aborts acquisitions in flight,
-- and reads the token bounds. ARGV: repair ID.
-- Returns {1, clock, used, lock, token, lock, token, ...}, where the pairs are the ahead set,
-- or {0} if the server is uninitialized.
if redis.call('HEXISTS', KEYS[3], 'epoch') == 0 then
  return {0}
end
local time = clock()
redis.call('HSET', KEYS[3], 'epoch', ARGV[1], 'clock', text(time))
redis.call('ZREMRANGEBYSCORE', KEYS[4], '-inf', text(time))
local reply = {1, text(time), redis.call('HGET', KEYS[3], 'used') or '0'}
for _, lock in ipairs(redis.call('ZRANGE', KEYS[4], 0, -1, 'WITHSCORES')) do
  reply[#reply + 1] = lock
end
return reply
