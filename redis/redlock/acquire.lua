-- Phase 1: takes the lock and proposes a token. ARGV: holder, attempt, owner, TTL in ms, floor.
-- Returns one of:
--   {1, token, epoch}           granted
--   {2, token, epoch}           the holder already committed this token, which is above the floor
--   {0, token, owner, ms left}  held by another holder; token is 0 until that one commits
--   {-1}                        the server is uninitialized
--   {4}                         the attempt was seen before: this server has two addresses
local epoch = redis.call('HGET', KEYS[3], 'epoch')
if not epoch then
  return {-1}
end
local lock = redis.call('HMGET', KEYS[1], 'holder', 'token', 'counted', 'owner', 'attempt')
if lock[1] and lock[1] ~= ARGV[1] then
  local left = redis.call('PTTL', KEYS[1])
  if left == -1 then -- an ACL denied the holder's PEXPIRE; do not let the lock last forever
    left = tonumber(ARGV[4])
    redis.call('PEXPIRE', KEYS[1], ARGV[4])
  end
  return {0, lock[2] or '0', lock[4], left}
end
if lock[5] == ARGV[2] then
  return {4}
end
local floor = tonumber(ARGV[5])
if lock[3] and tonumber(lock[2]) > floor then
  redis.call('HSET', KEYS[1], 'attempt', ARGV[2], 'ttl', ARGV[4])
  redis.call('PEXPIRE', KEYS[1], ARGV[4])
  return {2, lock[2], epoch}
end
-- Without a counter, the logical clock is an upper bound on the last token.
local last = redis.call('GET', KEYS[2]) or redis.call('HGET', KEYS[3], 'clock') or '0'
local token = math.max(tonumber(last) + 1, clock(), floor + 1)
if token > max_token then
  return redis.error_reply('PITON no token above the floor is left')
end
save_token(token, tonumber(ARGV[4]))
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'holder', ARGV[1], 'attempt', ARGV[2], 'owner', ARGV[3], 'ttl', ARGV[4])
redis.call('PEXPIRE', KEYS[1], ARGV[4])
return {1, text(token), epoch}
