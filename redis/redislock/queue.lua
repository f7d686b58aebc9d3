-- The queue is a sorted set of waiters in arrival order. A member is the waiter's inbox ID
-- (16 characters) followed by its holder ID.

-- notify asks a waiter to retry after delay ms. It returns whether the waiter is subscribed,
-- or nil if this user may not publish.
local function notify(waiter, delay)
  local subscribed = redis.pcall(publish, channel(string.sub(waiter, 1, 16)), delay .. ' ' .. string.sub(waiter, 17))
  if type(subscribed) == 'number' then
    return subscribed > 0
  end
end

-- notify_first notifies the first subscribed waiter and drops disconnected ones ahead of it.
local function notify_first(delay)
  while true do
    local first = redis.call('ZRANGE', KEYS[3], 0, 0)[1]
    if not first or notify(first, delay) ~= false then
      return
    end
    redis.call('ZREM', KEYS[3], first)
  end
end

-- offer reserves the free lock for the first subscribed waiter and returns that waiter. The next
-- one is asked to retry when the reservation expires. If the first waiter is the caller (me), it
-- is only dequeued. offer returns nil if the queue is empty or this user may not publish; in
-- the latter case the caller may take the lock out of turn.
local function offer(me)
  while true do
    local first = redis.call('ZRANGE', KEYS[3], 0, 0)[1]
    local subscribed = first and first ~= me and notify(first, 0)
    if subscribed == nil then
      if first and me then
        redis.call('ZREM', KEYS[3], me)
      end
      return nil
    end
    redis.call('ZREM', KEYS[3], first)
    if first == me then
      return first
    end
    if subscribed then
      local token = next_token(0)
      if not token then
        return nil
      end
      save_token(KEYS[2], token, claim)
      redis.call('HSET', KEYS[1], 'holder', string.sub(first, 17), 'owner', '', 'token', token)
      redis.call('PEXPIRE', KEYS[1], claim)
      notify_first(claim + 1) -- a key still exists during its last millisecond
      return first
    end
  end
end
