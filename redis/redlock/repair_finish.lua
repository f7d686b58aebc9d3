-- Repair step 3: installs the token bounds. ARGV: repair ID, clock, used, lock, token, ...
-- Returns {1} if the server is now initialized, {0} if it lost its data again or another repair
-- has taken over.
if redis.call('HEXISTS', KEYS[3], 'epoch') == 1 then
  return {1}
end
if redis.call('HGET', KEYS[3], 'repair') ~= ARGV[1] then
  return {0}
end
redis.call('HSET', KEYS[3], 'clock', text(math.max(wall(), tonumber(ARGV[2]))))
if ARGV[3] == '1' then
  redis.call('HSET', KEYS[3], 'used', '1')
end
for i = 4, #ARGV, 2 do
  local counter, token = string.gsub(ARGV[i], ':lock:', ':token:', 1), tonumber(ARGV[i + 1])
  token = math.max(token, tonumber(redis.call('GET', counter) or '0'))
  redis.call('SET', counter, text(token), 'PX', text(idle + math.max(0, token - wall())))
  redis.call('ZADD', KEYS[4], text(token), ARGV[i])
end
redis.call('HSET', KEYS[3], 'epoch', ARGV[1])
redis.call('HDEL', KEYS[3], 'repair')
redis.call('PERSIST', KEYS[3])
return {1}
