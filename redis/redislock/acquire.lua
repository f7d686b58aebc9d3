-- Grants the lock, or queues the caller if it has an inbox.
-- ARGV: holder, TTL in ms, and optionally owner, floor, inbox.
-- Returns {1, token} if granted, {0, token, owner, ms left} if another holder has the lock.
--#include tokens.lua
local floor = ARGV[4] or 0
local function grant(token)
  if not token then
    return redis.error_reply('PITON no token above the floor is left')
  end
  save_token(KEYS[2], token, ARGV[2])
  redis.call('HSET', KEYS[1], 'holder', ARGV[1], 'owner', ARGV[3] or '', 'token', token, 'ttl', ARGV[2])
  redis.call('PEXPIRE', KEYS[1], ARGV[2])
  return {1, tonumber(token)}
end
if redis.call('EXISTS', KEYS[1], KEYS[3]) == 0 then -- fast path: no holder and no waiters
  return grant(next_token(floor))
end

--#include queue.lua

local me = ARGV[5] and ARGV[5] .. ARGV[1]
local held = redis.call('HMGET', KEYS[1], 'holder', 'token')
local holder = held[1]
if not holder then
  local first = offer(me)
  holder = first and first ~= me and string.sub(first, 17)
end
if holder and holder ~= ARGV[1] then
  local left = redis.call('PTTL', KEYS[1])
  if left == -1 then -- an ACL denied the holder's PEXPIRE; do not let the lock last forever
    left = tonumber(ARGV[2])
    redis.call('PEXPIRE', KEYS[1], ARGV[2])
  end
  if me then
    if not redis.call('ZSCORE', KEYS[3], me) then
      local last = redis.call('ZREVRANGE', KEYS[3], 0, 0, 'WITHSCORES')[2]
      redis.call('ZADD', KEYS[3], (tonumber(last) or 0) + 1, me)
    end
    redis.call('PEXPIRE', KEYS[3], math.max(left + linger, redis.call('PTTL', KEYS[3])))
  end
  local current = redis.call('HMGET', KEYS[1], 'token', 'owner')
  return {0, current[1], current[2], left}
end
-- A repeated request or a claim keeps its token, unless the floor demands a higher one.
local token = holder and held[2]
if not token or tonumber(token) <= tonumber(floor) then
  token = next_token(floor)
end
return grant(token)
