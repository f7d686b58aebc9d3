-- Renews one or more grants. Per grant, KEYS: lock, token counter; ARGV: holder, token, TTL in ms.
-- Returns per grant {1} if renewed, {0} if the lock is free, {0, token, same holder} for another
-- grant, or {-1, message} if a command failed.
--#include tokens.lua
local function renew(lock, counter, holder, token, ttl)
  local held = redis.call('HMGET', lock, 'holder', 'token')
  if not held[1] then
    return {0}
  end
  if held[1] ~= holder or held[2] ~= token then
    return {0, held[2], held[1] == holder and 1 or 0}
  end
  redis.call('PEXPIRE', lock, ttl)
  -- The counter must outlive the lease. Rewriting it every time would double the cost of a
  -- renewal, so wait until half of its idle time is used up.
  if redis.call('PTTL', counter) < math.max(idle / 2, tonumber(ttl)) then
    save_token(counter, token, tonumber(ttl))
  end
  return {1}
end

local replies = {}
for n = 1, #KEYS / 2 do
  local ok, reply = pcall(renew, KEYS[2 * n - 1], KEYS[2 * n], ARGV[3 * n - 2], ARGV[3 * n - 1], ARGV[3 * n])
  replies[n] = ok and reply or {-1, type(reply) == 'table' and reply.err or reply}
end
return replies
