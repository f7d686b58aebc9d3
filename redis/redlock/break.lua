-- Force-releases the grant with the given token. ARGV: token.
-- Returns {1} if broken, {0} if the lock is free, {0, token, owner, ms left} for another grant.
local lock = redis.call('HMGET', KEYS[1], 'holder', 'token', 'owner')
if not lock[1] then
  return {0}
end
if lock[2] ~= ARGV[1] then
  return {0, lock[2] or '0', lock[3], redis.call('PTTL', KEYS[1])}
end
redis.call('DEL', KEYS[1])
return {1}
