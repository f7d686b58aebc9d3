-- Repair step 1: stores the repair's ID, so that step 3 can detect a second data loss.
-- ARGV: repair ID. Returns {1} if the server is initialized, {0} if it needs the repair.
if redis.call('HEXISTS', KEYS[3], 'epoch') == 1 then
  return {1}
end
redis.call('HSET', KEYS[3], 'repair', ARGV[1])
redis.call('PEXPIRE', KEYS[3], 60000) -- a failed repair leaves nothing behind
return {0}
