-- Raises the mark. KEYS: mark. ARGV: token, holder, retention in ms (0 for no expiry).
-- Returns {1} if the mark now equals the fence, or {0, token, holder} if the fence is stale.
local mark = redis.call('HMGET', KEYS[1], 'token', 'holder')
if not mark[1] then
  -- An earlier mark may have been lost, so the outcome of all older operations is unknown.
  local forgotten = string.format('%.0f', ARGV[1] - 1)
  redis.call('HSET', KEYS[1], 'token', ARGV[1], 'holder', ARGV[2], 'forgotten', forgotten)
elseif tonumber(mark[1]) < tonumber(ARGV[1]) then
  redis.call('HSET', KEYS[1], 'token', ARGV[1], 'holder', ARGV[2])
elseif mark[1] ~= ARGV[1] or mark[2] ~= ARGV[2] then
  return {0, mark[1], mark[2]}
end
if ARGV[3] == '0' then
  redis.call('PERSIST', KEYS[1])
else
  redis.call('PEXPIRE', KEYS[1], ARGV[3])
end
return {1}
