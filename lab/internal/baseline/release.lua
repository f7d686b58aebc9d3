-- KEYS: lock. ARGV: owner. Deletes the lock only if owner holds it.
if redis.call('GET', KEYS[1]) == ARGV[1] then
  return redis.call('DEL', KEYS[1])
end
return 0
