-- Renews a grant. ARGV: holder, token, TTL in ms.
-- Returns {1} if renewed, {3, server time in ms} if the lock is free, {0, token, same holder} for
-- another grant, {-1} if the lock is free and the server is uninitialized.
local lock = redis.call('HMGET', KEYS[1], 'holder', 'token')
if not lock[1] then
  if redis.call('HEXISTS', KEYS[3], 'epoch') == 0 then
    return {-1}
  end
  return {3, text(wall())}
end
if lock[1] ~= ARGV[1] or lock[2] ~= ARGV[2] then
  return {0, lock[2] or '0', lock[1] == ARGV[1] and 1 or 0}
end
redis.call('PEXPIRE', KEYS[1], ARGV[3])
save_token(tonumber(ARGV[2]), tonumber(ARGV[3]))
return {1}
