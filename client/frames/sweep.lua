-- bury deletes orphaned keys, unless they have changed or become objects since the scan.
--
-- ARGV has one record per orphan. "data" is followed by a data key and its count key.
-- "count" is followed by a count key, its expected value, n, and n data keys that must not
-- exist. "spent" has the same fields, but its data keys are deleted too.
--
-- Returns the numbers of deleted orphans and keys.
local function bury(keys, args)
  local arg, found, gone = 1, 0, 0
  while arg <= #args do
    local kind, key = args[arg], args[arg + 1]
    local dead, also = false, {key}
    if kind == 'data' then
      dead = redis.call('EXISTS', args[arg + 2]) == 0
      arg = arg + 3
    else
      local data, n = {}, tonumber(args[arg + 3])
      for i = 1, n do data[i] = args[arg + 3 + i] end
      dead = redis.call('TYPE', key).ok == 'string' and redis.call('GET', key) == args[arg + 2]
      if kind == 'spent' then
        for _, d in ipairs(data) do also[#also + 1] = d end
      elseif dead and n > 0 then
        dead = redis.call('EXISTS', unpack(data)) == 0
      end
      arg = arg + 4 + n
    end
    dead = dead and redis.call('EXISTS', 'framedb:object:' .. key) == 0
    local n = dead and redis.call('UNLINK', unpack(also)) or 0
    if n > 0 then found, gone = found + 1, gone + n end
  end
  return {found, gone}
end
