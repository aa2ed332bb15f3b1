
-- How long frames take. This file continues group.lua.
-- luacheck: read globals digits millis
-- luacheck: globals callbacks
-- luacheck: ignore 212/keys (called by Redis)
--
--    framedb:times:<G>  list: "<from> <until> <JSON>" for each report of a consumer in the last
--                       minute, the oldest first; see times.go

local times_ms = 60000

local function is_recent(report, now) return now - report:match('^%d+ (%d+)') < times_ms end

-- group_note_times adds a report. ARGV: G, the milliseconds that it covers, and its JSON.
function callbacks.group_note_times(keys, args)
  if redis.call('EXISTS', 'framedb:group:' .. args[1]) == 0 then return 0 end
  local list, now = 'framedb:times:' .. args[1], millis()
  redis.call('RPUSH', list, digits(now - math.min(args[2], times_ms)) .. ' ' .. digits(now) .. ' ' .. args[3])
  while not is_recent(redis.call('LINDEX', list, 0), now) do redis.call('LPOP', list) end
  return redis.call('PEXPIRE', list, times_ms)
end

-- group_times returns the recent reports of group ARGV[1].
function callbacks.group_times(keys, args)
  local answer, now = {}, millis()
  for _, report in ipairs(redis.call('LRANGE', 'framedb:times:' .. args[1], 0, -1)) do
    if is_recent(report, now) then answer[#answer + 1] = report end
  end
  return answer
end
