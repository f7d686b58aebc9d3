-- Releases a grant and offers the lock to the first waiter. ARGV: holder, token, inbox.
-- Token 0 matches any grant of the holder and also removes it from the queue.
-- Returns {1} if released, {0} if the lock is free, {0, token, same holder} for another grant.
local held = redis.call('HMGET', KEYS[1], 'holder', 'token')
local holder, token = held[1], held[2]
local mine = holder == ARGV[1] and (ARGV[2] == '0' or ARGV[2] == token)
if mine then
  redis.call('DEL', KEYS[1])
  if redis.call('EXISTS', KEYS[3]) == 0 then
    return {1}
  end
end

--#include tokens.lua
--#include queue.lua

if mine then
  offer(nil)
  return {1}
end
if ARGV[2] == '0' and redis.call('EXISTS', KEYS[3]) == 1 then
  local me = ARGV[3] .. ARGV[1]
  local first = redis.call('ZRANGE', KEYS[3], 0, 0)[1]
  redis.call('ZREM', KEYS[3], me)
  if first == me then
    -- This waiter may have been watching a reservation expire. Pass that duty on.
    notify_first(math.max(redis.call('PTTL', KEYS[1]) + 1, 0))
  end
end
if not holder then
  return {0}
end
return {0, token, holder == ARGV[1] and 1 or 0}
