-- Restores a lease that a majority has just renewed. The entry gets no 'attempt' or 'counted'
-- field, so an acquisition cannot mistake it for a phase 2 acknowledgment.
-- ARGV: holder, token, owner, deadline on this server's clock, TTL in ms.
-- Returns {1} if restored, {0} if the lock is taken or the deadline has passed, {-1} if the server
-- is uninitialized.
if redis.call('HEXISTS', KEYS[3], 'epoch') == 0 then
  return {-1}
end
local left = math.min(tonumber(ARGV[4]) - wall(), tonumber(ARGV[5]))
if left < 1 or redis.call('EXISTS', KEYS[1]) == 1 then
  return {0}
end
redis.call('HSET', KEYS[1], 'holder', ARGV[1], 'owner', ARGV[3], 'token', ARGV[2], 'ttl', ARGV[5])
redis.call('PEXPIRE', KEYS[1], text(left))
save_token(tonumber(ARGV[2]), tonumber(ARGV[5]))
return {1}
