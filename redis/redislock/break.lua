-- Force-releases the grant with the given token. ARGV: token.
-- Returns {1} if broken, {0} if the lock is free, {0, token, owner, ms left} for another grant.
local token = redis.call('HGET', KEYS[1], 'token')
if not token then
  return {0}
end
if token ~= ARGV[1] then
  return {0, token, redis.call('HGET', KEYS[1], 'owner'), redis.call('PTTL', KEYS[1])}
end

--#include tokens.lua
--#include queue.lua

redis.call('DEL', KEYS[1])
offer(nil)
return {1}
