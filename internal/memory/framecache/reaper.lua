-- Returns the state of each local frame, numbered as in reaper.go. ARGV: the lifetime of a set of
-- names in milliseconds, and for each frame its name, descriptor, mark, and the key of the set of
-- the names under which stages have forwarded it.

local announced, unannounced, deleted, replaced, absent, forwarded = 0, 1, 2, 3, 4, 5
local names_ms = tonumber(ARGV[1])

-- state_of returns the state of one name, and deletes the descriptor of a deleted frame. Unless the
-- frame has the given mark, it looks for data keys that have overwritten it.
local function state_of(name, descriptor, known_mark)
  local found = redis.pcall('GET', 'framedb:local:' .. name)
  if found ~= descriptor then return found and replaced or absent end
  local mark = redis.call('PEXPIRETIME', 'ref__' .. name)
  local state = mark > 1e15 and announced or mark ~= -2 and unannounced or deleted
  if state ~= deleted and mark ~= known_mark then
    for size in pairs(cjson.decode(descriptor).sizes) do
      if redis.call('EXISTS', name .. '__' .. size) == 1 then state = deleted end
    end
  end
  if state == deleted then redis.call('UNLINK', 'framedb:local:' .. name) end
  return state
end

local states = {}
for i = 2, #ARGV, 4 do
  local descriptor, names = ARGV[i + 1], ARGV[i + 3]
  local state, others = state_of(ARGV[i], descriptor, tonumber(ARGV[i + 2])), redis.call('SMEMBERS', names)
  for _, name in ipairs(others) do
    if state_of(name, descriptor) >= deleted then redis.call('SREM', names, name) end
  end
  if #others > 0 then
    local left = redis.call('PTTL', names)
    if left >= 0 and left < names_ms / 2 then redis.call('PEXPIRE', names, ARGV[1]) end
    if state >= deleted then state = left == -2 and deleted or forwarded end
  end
  states[#states + 1] = state
end
return states
