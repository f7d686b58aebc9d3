-- Appended to every fenced script: runs the body and records the operation. Returns one of:
--   {1, reply}           success
--   {2, index, message}  the body failed and may have written
--   {3, index, message}  validation failed and nothing was written
local ok, reply = pcall(piton.body)
if ok and not (type(reply) == 'table' and reply.err) then
  reply = {1, reply}
else
  local message = type(reply) == 'table' and reply.err or tostring(reply)
  reply = {piton.validating and 3 or 2, piton.at or -1, message}
  if piton.validating then
    return reply
  end
end
if piton.operation ~= '' then
  -- The 'place:N' fields form a ring buffer. 'forgotten' is the token of the last evicted entry.
  local place = 'place:' .. redis.call('HINCRBY', piton.mark, 'operations', 1) % piton.remembered
  local old = redis.call('HGET', piton.mark, place)
  if old then
    redis.call('HDEL', piton.mark, old)
    redis.call('HSET', piton.mark, 'forgotten', string.match(old, '%d+'))
  end
  redis.call('HSET', piton.mark, place, piton.operation, piton.operation, cmsgpack.pack(reply))
end
-- This write makes a replica reject even a read-only body. It comes last because Redis stops
-- enforcing maxmemory once a script has written.
if piton.retention == '0' then
  redis.call('PERSIST', piton.mark)
else
  redis.call('PEXPIRE', piton.mark, piton.retention)
end
return reply
