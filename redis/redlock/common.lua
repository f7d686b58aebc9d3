-- Prepended to every script. KEYS: lock, token counter, master, ahead.
--
-- master is a hash with the server's state:
--   epoch  present once the server is initialized; changes with every repair
--   clock  a logical clock in ms that never decreases and is at least every token not in ahead
--   used   set once any lease has been granted
-- ahead is a sorted set of the locks whose tokens exceed the wall clock by more than max_lead.

-- wall returns the server's time in ms, which may jump backward.
local function wall()
  local time = redis.call('TIME')
  return tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)
end

local function clock()
  return math.max(wall(), tonumber(redis.call('HGET', KEYS[3], 'clock') or '0'))
end

-- text formats an integer without the exponent that tostring would use.
local function text(number) return string.format('%.0f', number) end

-- save_token raises the lock's counter to token and records it in the clock or in ahead. The
-- counter is kept until the wall clock has passed it, so later tokens are higher.
local function save_token(token, ttl)
  local now = wall()
  local last = math.max(token, tonumber(redis.call('GET', KEYS[2]) or '0'))
  redis.call('SET', KEYS[2], text(last), 'PX', text(math.max(idle, ttl) + math.max(0, last - now)))
  local time = clock()
  if token <= now + max_lead then
    time = math.max(time, token)
  else
    redis.call('ZREMRANGEBYSCORE', KEYS[4], '-inf', text(now))
    redis.call('ZADD', KEYS[4], text(last), KEYS[1])
  end
  redis.call('HSET', KEYS[3], 'clock', text(time))
end

