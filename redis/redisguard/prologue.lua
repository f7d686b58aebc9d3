--[[ Prepended to every fenced script. It pops its own arguments off KEYS and ARGV, and returns
     {0, token, holder} unless the fence equals the mark. This file is joined into one line to
     preserve the body's line numbers, so it may use only block comments. ]]
piton.mark = table.remove(KEYS)
piton.operation = table.remove(ARGV) --[[ empty if the operation has no ID ]]
piton.retention = table.remove(ARGV)
piton.holder = table.remove(ARGV)
piton.token = table.remove(ARGV)
do
  local found = redis.call('HMGET', piton.mark, 'token', 'holder', piton.operation)
  if found[1] ~= piton.token or found[2] ~= piton.holder then
    return {0, found[1], found[2]}
  end
  if piton.operation ~= '' and found[3] then
    return cmsgpack.unpack(found[3])
  end
end
piton.body = function(...)
