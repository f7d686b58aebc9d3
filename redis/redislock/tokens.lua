-- KEYS: lock, token counter, queue.

-- now is the server's time in ms.
local now = redis.call('TIME')
now = now[1] * 1000 + math.floor(now[2] / 1000)

-- save_token records the last token of a lock. The counter is kept until the clock has passed
-- the token, so a later token taken from the clock is higher.
local function save_token(counter, token, ttl)
  redis.call('SET', counter, token, 'PX', math.max(idle, ttl) + math.max(0, token - now))
end

-- next_token returns the next token above floor, or nil if tokens are exhausted.
local function next_token(floor)
  local token = math.max((redis.call('GET', KEYS[2]) or 0) + 1, now, floor + 1)
  return token <= max_token and token or nil
end
