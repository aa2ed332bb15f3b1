
-- The sources of consumer groups: histories, moves, and memory. This file continues
-- group.lua, which describes the keys.

local arrive_ms = 60000 -- how long a group without a name waits for its consumer after a move

-- group_sources returns, for each source with a history: its name, the history's length,
-- its newest entry, and how many frames writers and agents announced.
local function group_sources()
  local all, answer = redis.call('HGETALL', 'framedb:histories'), {}
  for i = 1, #all, 2 do
    local by = redis.call('HMGET', 'framedb:announced', 'w' .. all[i], 'a' .. all[i])
    answer[#answer + 1] = {all[i], all[i + 1], redis.call('LINDEX', 'framedb:waiting::' .. all[i], -1) or '', by[1] or 0, by[2] or 0}
  end
  return answer
end

-- group_history sets the length of a source's history. ARGV: S and the length; 0 forgets
-- the source.
local function group_history(keys, args)
  local source, n = args[1], tonumber(args[2])
  drop('', source, n)
  if n > 0 then
    redis.call('HSET', 'framedb:groups:' .. source, '', n)
    return redis.call('HSET', 'framedb:histories', source, n)
  end
  redis.call('HDEL', 'framedb:groups:' .. source, '')
  redis.call('HDEL', 'framedb:announced', 'w' .. source, 'a' .. source)
  return redis.call('HDEL', 'framedb:histories', source)
end

-- group_export returns name, keep_last and spread of each group of source ARGV[1].
local function group_export(keys, args)
  local answer = {}
  for _, g in ipairs(redis.call('HKEYS', 'framedb:groups:' .. args[1])) do
    local it = redis.call('HMGET', 'framedb:group:' .. g, 'keep', 'spread', 'ending')
    if it[1] and not it[3] then answer[#answer + 1] = {g, it[1], it[2]} end
  end
  return answer
end

-- group_import makes a group collect the frames of a source that is about to move here.
-- ARGV: S, G, keep_last, spread.
local function group_import(keys, args)
  local source, g, keep, spread = unpack(args)
  local refused = configure(g, keep, spread)
  if refused then return refused end
  redis.call('ZADD', 'framedb:ends', 'GT', millis() + (g:sub(1, 1) == '~' and arrive_ms or linger_ms), g)
  redis.call('ZREM', 'framedb:ended', g)
  redis.call('SADD', 'framedb:sources:' .. g, source)
  begin(g, source, keep, 0)
  redis.call('HSET', 'framedb:moved:' .. g, source, stamp())
  return redis.call('HINCRBY', 'framedb:group:' .. g, 'generation', 1)
end

-- group_arrive starts the deliveries of a source that moved here. ARGV: G and S.
local function group_arrive(keys, args)
  local g, source = args[1], args[2]
  redis.call('PUBLISH', 'framedb:ready:' .. g .. ':' .. (redis.call('HGET', 'framedb:group:' .. g, 'o' .. source) or ''), source)
  return redis.call('HDEL', 'framedb:moved:' .. g, source)
end

-- group_retire takes a source out of a group, unless frames of it wait or are pending.
-- ARGV: G and S.
local function group_retire(keys, args)
  local g, source = args[1], args[2]
  local group = 'framedb:group:' .. g
  if redis.call('EXISTS', 'framedb:waiting:' .. g .. ':' .. source) == 1 or redis.call('HEXISTS', group, 'p' .. source) == 1 then return 0 end
  if redis.call('SREM', 'framedb:sources:' .. g, source) == 0 then return 0 end
  redis.call('ZREM', 'framedb:ready:' .. g .. ':' .. (redis.call('HGET', group, 'o' .. source) or ''), source)
  for letter in ('onwadflrz'):gmatch('.') do redis.call('HDEL', group, letter .. source) end
  redis.call('HDEL', group, reported(source))
  redis.call('HDEL', 'framedb:groups:' .. source, g)
  redis.call('HDEL', 'framedb:moved:' .. g, source)
  return redis.call('HINCRBY', group, 'generation', 1)
end

-- weigh estimates the bytes that wait for a group, by the first frame of each source. It
-- leaves out sources with no more than spare frames.
local function weigh(g, sources, spare)
  local it = {group = g, bytes = 0, sources = {}}
  for _, source in ipairs(sources) do
    local list = 'framedb:waiting:' .. g .. ':' .. source
    local n = redis.call('LLEN', list)
    if n > spare then
      local _, _, _, _, frame, sizes = parse(redis.call('LINDEX', list, 0))
      local bytes = 100
      for size in sizes:gmatch('[^,]+') do bytes = bytes + redis.call('STRLEN', frame .. '__' .. size) end
      it.bytes, it.sources[#it.sources + 1] = it.bytes + n * bytes, {name = source, bytes = n * bytes, n = n}
    end
  end
  return it
end

-- group_relieve drops up to ARGV[1] frames of the group that holds the most bytes: the
-- oldest tenth of each of its largest sources. Returns G, the largest source, and how many
-- frames; nothing when none waits.
local function group_relieve(keys, args)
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
    drop(most.group, source.name, source.n - some)
    dropped = dropped + some
  end
  return {most.group, largest.name, dropped}
end

-- group_record records the event whose JSON is ARGV[1].
local function group_record(keys, args)
  record(cjson.decode(args[1]))
  return 1
end
