-- The log of results: each frame that a recorded stage has finished, until the recorder has it on
-- disk. The log holds no reference to the frame. This file continues group.lua.
-- luacheck: globals callbacks
-- luacheck: ignore 212/keys (called by Redis)
--
--    framedb:results        list: "<mark> <S> <instance> <keep> <time> <after a loss> <meta>", the
--                           oldest first. S is the stage's source. A frame that was not forwarded
--                           has no meta
--    framedb:results:bytes  the length of those entries
--    framedb:results:lost   set: the sources whose last entry found the log full
--
-- A subscription's field.results is "<limit of the log> <S> <instance> <keep>".

-- log_result appends a finished frame. rest is the format and the meta that it was forwarded with.
local function log_result(setting, mark, time, restarted, rest) -- luacheck: ignore 211 (used by deliver.lua)
  local limit, source, destination = setting:match('^(%d+) (%S+) (.*)$')
  if tonumber(redis.call('GET', 'framedb:results:bytes') or 0) >= tonumber(limit) then
    redis.call('SADD', 'framedb:results:lost', source)
    return
  end

  local loss = restarted and 'restart' or '-'
  if redis.call('SREM', 'framedb:results:lost', source) == 1 then loss = 'full' end

  local meta = rest and rest:match('^%S* (.*)$') or ''
  local entry = table.concat({mark, source, destination, time, loss, meta}, ' ')
  redis.call('RPUSH', 'framedb:results', entry)
  redis.call('INCRBY', 'framedb:results:bytes', #entry)
end

-- group_trim_results removes the oldest entries, unless that was done before. ARGV: their number,
-- their length, and the last of them.
function callbacks.group_trim_results(keys, args)
  if redis.call('LINDEX', 'framedb:results', args[1] - 1) ~= args[3] then return 0 end

  redis.call('LTRIM', 'framedb:results', args[1], -1)
  redis.call('DECRBY', 'framedb:results:bytes', args[2])
  if redis.call('EXISTS', 'framedb:results') == 0 then redis.call('DEL', 'framedb:results:bytes') end
  return 1
end

