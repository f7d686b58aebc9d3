-- The body of Guard.Do. ARGV: for each command, its word count followed by its words.
-- All commands are validated before the first one runs, because Redis cannot roll back.
local commands, declared = {}, {}
local at = 1
while at <= #ARGV do
  local words = tonumber(ARGV[at])
  commands[#commands + 1] = {at + 1, at + words}
  at = at + words + 1
end
for _, key in ipairs(KEYS) do
  declared[key] = true
end

-- validate returns an error message for an invalid command. If the user may not run COMMAND,
-- the error surfaces only when the command runs.
local function validate(first, last)
  if first == last then -- GETKEYS needs an argument, so check the arity instead
    local info = redis.pcall('COMMAND', 'INFO', ARGV[first])
    if info.err then
      return nil
    end
    return not info[1] and 'ERR Invalid command specified'
      or math.abs(info[1][2]) > 1 and 'ERR Invalid number of arguments specified for command'
  end
  local keys = redis.pcall('COMMAND', 'GETKEYS', unpack(ARGV, first, last))
  if keys.err then
    return string.find(keys.err, 'Invalid', 1, true) and keys.err
  end
  for _, key in ipairs(keys) do
    if not declared[key] then
      return 'ERR key ' .. key .. ' is not declared; use KeysAt'
    end
  end
end

piton.validating = true
for i, command in ipairs(commands) do
  piton.at = i - 1
  local message = validate(command[1], command[2])
  if message then
    error(message, 0)
  end
end
piton.validating = false
local replies = {}
for i, command in ipairs(commands) do
  piton.at = i - 1
  replies[i] = redis.call(unpack(ARGV, command[1], command[2]))
end
return replies
