-- Releases a grant or an attempt. ARGV: holder, token (0 for any), attempt (empty for any).
-- Returns {1} if released, {0} if the lock is free, {0, token, same holder} for another grant.
local lock = redis.call('HMGET', KEYS[1], 'holder', 'token', 'attempt')
if not lock[1] then
  return {0}
end
local token_matches = ARGV[2] == '0' or not lock[2] or ARGV[2] == lock[2]
local attempt_matches = ARGV[3] == '' or ARGV[3] == lock[3]
if lock[1] == ARGV[1] and token_matches and attempt_matches then
  redis.call('DEL', KEYS[1])
  return {1}
end
return {0, lock[2] or '0', lock[1] == ARGV[1] and 1 or 0}
