
-- The sources of consumer groups: histories and memory. This file continues group.lua, which
-- describes the keys.

-- group_sources returns, for each source in ARGV with a history: its name, the history's length,
-- its newest entry, and how many frames writers and agents announced.
function callbacks.group_sources(keys, args)
  if #args == 0 then return {} end

  local answer = {}
  for i, length in ipairs(redis.call('HMGET', 'framedb:histories', unpack(args))) do
    if length then
      local source = args[i]
      local by = redis.call('HMGET', 'framedb:announced', 'w' .. source, 'a' .. source)
      answer[#answer + 1] = {source, length, redis.call('LINDEX', 'framedb:waiting::' .. source, -1) or '', by[1] or 0, by[2] or 0}
    end
  end
  return answer
end

local function set_history(source, n)
  drop('', source, n)
  redis.call('HSET', 'framedb:groups:' .. source, '', n)
  return redis.call('HSET', 'framedb:histories', source, n)
end

-- group_history sets the length of a source's history. ARGV: S and the length. 0 forgets
-- the source, unless a plan after the optional index in ARGV[3] has it.
function callbacks.group_history(keys, args)
  local source, n = args[1], tonumber(args[2])
  if n > 0 then return set_history(source, n) end
  if args[3] and tonumber(redis.call('GET', 'framedb:applied:' .. source) or 0) > tonumber(args[3]) then return 0 end
  drop('', source, 0)
  forget_runs(source)
  redis.call('HDEL', 'framedb:groups:' .. source, '')
  if redis.call('EXISTS', 'framedb:earlier:' .. source) == 1 then redis.call('INCRBY', 'framedb:earlier:' .. source, digits(announced(source))) end
  redis.call('HDEL', 'framedb:announced', 'w' .. source, 'a' .. source)
  redis.call('DEL', 'framedb:applied:' .. source)
  forget_stays(source)
  return redis.call('HDEL', 'framedb:histories', source)
end

-- weigh estimates the bytes that wait for a group. It leaves out sources with no more than spare frames,
-- and those that a run protects.
local function weigh(g, sources, spare)
  -- Redis serves nobody meanwhile, so long queues are weighed by evenly spaced samples.
  local most_samples = math.ceil(2000 / #sources)
  local it = {group = g, bytes = 0, sources = {}}
  for _, source in ipairs(sources) do
    local list = 'framedb:waiting:' .. g .. ':' .. source
    local n = redis.call('LLEN', list)
    if n > spare and not is_awaited(g, source) then
      local samples, bytes = math.min(n, most_samples), 0
      for i = 1, samples do bytes = bytes + frame_bytes(redis.call('LINDEX', list, math.floor((i - 0.5) * n / samples))) / samples end
      it.bytes, it.sources[#it.sources + 1] = it.bytes + n * bytes, {name = source, bytes = n * bytes, n = n}
    end
  end
  return it
end

-- group_relieve drops up to ARGV[1] frames of the group that holds the most bytes: the
-- oldest tenth of each of its largest sources. Returns G, the largest source, and how many
-- frames; nothing when none waits.
function callbacks.group_relieve(keys, args)
  local most = weigh('', redis.call('HKEYS', 'framedb:histories'), 1)
  for _, g in ipairs(redis.call('ZRANGE', 'framedb:ends', 0, -1)) do
    local it = weigh(g, redis.call('SMEMBERS', 'framedb:sources:' .. g), 0)
    if it.bytes > most.bytes then most = it end
  end
  if most.bytes == 0 then return {} end
  table.sort(most.sources, function(a, b) return a.bytes > b.bytes end)
  local largest, dropped = most.sources[1], 0
  for _, source in ipairs(most.sources) do
    local some = math.min(args[1] - dropped, math.ceil(source.n / 10))
    if some == 0 or source.bytes < largest.bytes / 2 then break end
    drop(most.group, source.name, source.n - some, source.n, true)
    dropped = dropped + some
  end
  return {most.group, largest.name, dropped}
end

-- group_record records the event whose JSON is ARGV[1].
function callbacks.group_record(keys, args)
  record(cjson.decode(args[1]))
  return 1
end
