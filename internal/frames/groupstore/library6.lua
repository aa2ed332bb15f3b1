#!lua name=framedb_groups_6
-- Version 6 of the groups library, without its comments. Do not change it; see library6.go.
-- luacheck: ignore 21. 4.. (as released)
local count_prefix = 'ref__'
local max_deliveries, keep_failed, keep_ended, keep_events = 3, 10000, 1000, 100
local linger_ms = 600000 -- how long a group lasts without a consumer
local handover_ms = 5000
local least_mark = 1e15
local function micros()
  local t = redis.call('TIME')
  return t[1] * 1000000 + t[2]
end
local function millis() return math.floor(micros() / 1000) end
local function stamp() return string.format('%.0f', millis()) end
local function source_of(frame) return (frame:match('^[^?]+')) end
local function parse(entry)
  return entry:match('^(%d+) (%d+) (%d+) (%d+) (%S+) (%S*) (.*)$')
end
local function next_mark()
  local last, mark = redis.call('GET', 'framedb:mark'), micros()
  if last and mark <= last + 0 then mark = last + 1 end
  mark = string.format('%.0f', mark)
  redis.call('SET', 'framedb:mark', mark)
  return mark
end
local function is_marked(frame, mark)
  return redis.call('PEXPIRETIME', count_prefix .. frame) == tonumber(mark)
end
local function unlink(frame, sizes)
  local keys = {count_prefix .. frame}
  for size in sizes:gmatch('[^,]+') do keys[#keys + 1] = frame .. '__' .. size end
  redis.call('UNLINK', unpack(keys))
end
local function finish(mark, frame, sizes)
  if is_marked(frame, mark) and redis.call('DECR', count_prefix .. frame) <= 0 then unlink(frame, sizes) end
end
local function note(g, letter, source)
  if g ~= '' then redis.call('HINCRBY', 'framedb:group:' .. g, letter .. source, 1) end
end
local function reported(source) return (source == 'pread' and 'S' or 's') .. source end
local function record(event)
  event.at_ms = millis()
  redis.call('RPUSH', 'framedb:events', cjson.encode(event))
  redis.call('LTRIM', 'framedb:events', -keep_events, -1)
end
local function make_ready(g, source)
  if g == '' then return end
  local to = g .. ':' .. (redis.call('HGET', 'framedb:group:' .. g, 'o' .. source) or '')
  if redis.call('ZADD', 'framedb:ready:' .. to, 'NX', micros(), source) == 1 then
    redis.call('PUBLISH', 'framedb:ready:' .. to, source)
  end
end
local function drop(g, source, keep)
  local list = 'framedb:waiting:' .. g .. ':' .. source
  for _ = keep + 1, redis.call('LLEN', list) do
    local mark, _, _, _, frame, sizes = parse(redis.call('LPOP', list))
    finish(mark, frame, sizes)
    note(g, 'd', source)
  end
end
local function push(g, source, entry, keep)
  local n = redis.call('RPUSH', 'framedb:waiting:' .. g .. ':' .. source, entry)
  if n > tonumber(keep) then drop(g, source, tonumber(keep)) end
  if n == 1 then make_ready(g, source) end
  if n == 1 and g == '' then redis.call('HSETNX', 'framedb:histories', source, keep) end
end
local function groups_of(source)
  local all = redis.call('HGETALL', 'framedb:groups:' .. source)
  for i = 1, #all, 2 do
    if all[i] == '' then return all end
  end
  all[#all + 1], all[#all + 2] = '', '1'
  return all
end
local function present(frame, sizes)
  if sizes:sub(1, 1) ~= '?' then return sizes end
  local has = {}
  for size in sizes:sub(2):gmatch('[^,]+') do
    if redis.call('EXISTS', frame .. '__' .. size) == 1 then has[#has + 1] = size end
  end
  return table.concat(has, ',')
end
local function announce(by, least, frame, time, sizes, rest)
  local count = count_prefix .. frame
  local expires = redis.call('PEXPIRETIME', count)
  if expires == -2 or expires > least_mark then return 0 end
  sizes = present(frame, sizes)
  if sizes == '' then return 0 end
  local source = source_of(frame)
  local groups = groups_of(source)
  local counted = least == 0 or (tonumber(redis.call('GET', count)) or 0) >= least
  local left = redis.pcall('INCRBY', count, #groups / 2 - (counted and 1 or 0))
  if type(left) == 'table' then return -1 end
  if left <= 0 then
    unlink(frame, sizes)
    return 1
  end
  local mark = next_mark()
  redis.call('PEXPIREAT', count, mark)
  if time == '0' then time = string.format('%.0f', math.floor(mark / 1000)) end
  local entry = table.concat({mark, '0', '0', time, frame, sizes, rest}, ' ')
  for i = 1, #groups, 2 do push(groups[i], source, entry, groups[i + 1]) end
  redis.call('HINCRBY', 'framedb:announced', by .. source, 1)
  return 1
end
local function group_announce(keys, args)
  local results = {}
  for i = 1, #args, 4 do results[#results + 1] = announce('w', 0, unpack(args, i, i + 3)) end
  return results
end
local function group_adopt(keys, args)
  local results = {}
  for i = 1, #args, 5 do results[#results + 1] = announce('a', tonumber(args[i]), unpack(args, i + 1, i + 4)) end
  return results
end
local function give(g, source, c)
  local group = 'framedb:group:' .. g
  local old = redis.call('HGET', group, 'o' .. source) or ''
  redis.call('HDEL', group, 'n' .. source, 'w' .. source)
  if old == c then return end
  if c == '' then redis.call('HDEL', group, 'o' .. source) else redis.call('HSET', group, 'o' .. source, c) end
  if redis.call('ZREM', 'framedb:ready:' .. g .. ':' .. old, source) == 1 then make_ready(g, source) end
end
local function settle(g, source, mark)
  local group = 'framedb:group:' .. g
  if redis.call('HINCRBY', group, 'p' .. source, -1) > 0 then
    local others = 'framedb:pending:' .. g .. ':' .. source
    if redis.call('ZREM', others, mark) == 0 then -- it was the oldest
      redis.call('HSET', group, 't' .. source, redis.call('ZPOPMIN', others)[2] or stamp())
    end
    return
  end
  redis.call('HDEL', group, 'p' .. source, 't' .. source)
  local new = redis.call('HGET', group, 'n' .. source)
  if new then give(g, source, new) end
end
local function fail(g, mark, frame, sizes)
  finish(mark, frame, sizes)
  note(g, 'f', source_of(frame))
  redis.call('RPUSH', 'framedb:failed', cjson.encode({group = g, frame = frame, mark = mark, at = millis()}))
  redis.call('LTRIM', 'framedb:failed', -keep_failed, -1)
  record({kind = 'frame_failed', group = g, frame = frame})
end
local function put_back(g, c, marks)
  table.sort(marks, function(a, b) return tonumber(a) > tonumber(b) end)
  local held, keep, sources, n = 'framedb:held:' .. c, tonumber(redis.call('HGET', 'framedb:group:' .. g, 'keep')), {}, 0
  for _, m in ipairs(marks) do
    local entry = redis.call('HGET', held, m)
    if entry then
      local mark, deliveries, _, _, frame, sizes = parse(entry)
      local source = source_of(frame)
      redis.call('HDEL', held, m)
      settle(g, source, mark)
      if tonumber(deliveries) >= max_deliveries then
        fail(g, mark, frame, sizes)
      else
        redis.call('LPUSH', 'framedb:waiting:' .. g .. ':' .. source, entry)
        sources[#sources + 1] = source
      end
      n = n + 1
    end
  end
  for _, source in ipairs(sources) do
    drop(g, source, keep)
    make_ready(g, source)
  end
  return n
end
local function begin(g, source, keep, last)
  local all = last < 0
  if all then last = tonumber(keep) end
  redis.call('HSET', 'framedb:groups:' .. source, g, keep)
  local n = 0
  for _, entry in ipairs(last > 0 and redis.call('LRANGE', 'framedb:waiting::' .. source, -last, -1) or {}) do
    local mark, _, _, _, frame = parse(entry)
    if is_marked(frame, mark) then
      redis.call('INCR', count_prefix .. frame)
      redis.call('RPUSH', 'framedb:waiting:' .. g .. ':' .. source, entry)
      n = n + 1
    end
  end
  if n > 0 then make_ready(g, source) end
  if all then
    local by = redis.call('HMGET', 'framedb:announced', 'w' .. source, 'a' .. source)
    redis.call('HSET', 'framedb:group:' .. g, 'd' .. source, math.max(0, (by[1] or 0) + (by[2] or 0) - n))
  end
end
local function configure(g, keep, spread)
  local group = 'framedb:group:' .. g
  if redis.call('HEXISTS', group, 'ending') == 1 then return redis.error_reply('ENDING wait') end
  local before = redis.call('HMGET', group, 'keep', 'spread')
  if before[1] == keep and before[2] == spread then return end
  if before[1] and (redis.call('EXISTS', 'framedb:members:' .. g) == 1 or redis.call('EXISTS', 'framedb:ready:' .. g .. ':') == 1) then
    return redis.error_reply('DIFFERS ' .. before[1] .. ' ' .. before[2] .. ' ' .. keep .. ' ' .. spread)
  end
  redis.call('HSET', group, 'keep', keep, 'spread', spread)
  for _, source in ipairs(redis.call('SMEMBERS', 'framedb:sources:' .. g)) do
    redis.call('HSET', 'framedb:groups:' .. source, g, keep)
  end
end
local function group_join(keys, args)
  local g, c, keep = args[1], args[2], args[3]
  local group = 'framedb:group:' .. g
  local created = 1 - redis.call('EXISTS', group)
  local refused = configure(g, keep, args[4])
  if refused then return refused end
  redis.call('HSETNX', group, 'born', micros())
  local entered = redis.call('HSET', 'framedb:members:' .. g, c, args[7])
  local changed = entered == 1
  redis.call('ZADD', 'framedb:consumers', millis() + args[5], g .. ' ' .. c)
  redis.call('ZADD', 'framedb:ends', 'inf', g)
  for i = 8, #args do
    if redis.call('SADD', 'framedb:sources:' .. g, args[i]) == 1 then
      begin(g, args[i], keep, tonumber(args[6]))
      changed = true
    end
  end
  if changed then redis.call('HINCRBY', group, 'generation', 1) end
  return {redis.call('HGET', group, 'born'), created, redis.call('ZREM', 'framedb:ended', g), entered,
    redis.call('EXISTS', 'framedb:moved:' .. g), 1 - redis.call('EXISTS', 'framedb:sources:' .. g)}
end
local function next_entry(g, source, redelivered)
  local list = 'framedb:waiting:' .. g .. ':' .. source
  while true do
    local entry = redis.call('LINDEX', list, 0)
    if not entry then return end
    local mark, deliveries, dropped, time, frame, rest = entry:match('^(%d+) (%d+) (%d+) (%d+) (%S+) (.*)$')
    if is_marked(frame, mark) then
      if deliveries ~= '0' and not redelivered then return true end
      redis.call('LPOP', list)
      return mark, tonumber(deliveries), dropped, time .. ' ' .. frame .. ' ' .. rest
    end
    redis.call('LPOP', list)
    note(g, 'l', source)
  end
end
local function deliver(g, c, source, mark, deliveries, dropped, rest)
  local group = 'framedb:group:' .. g
  if deliveries == 0 then
    local n = redis.call('HMGET', group, 'd' .. source, 'l' .. source, reported(source))
    local all = (n[1] or 0) + (n[2] or 0)
    dropped = string.format('%.0f', all - (n[3] or 0))
    if dropped ~= '0' then redis.call('HSET', group, reported(source), all) end
  else
    note(g, 'r', source)
  end
  local entry = mark .. ' ' .. deliveries + 1 .. ' ' .. dropped .. ' ' .. rest
  redis.call('HSET', 'framedb:held:' .. c, mark, entry)
  if redis.call('HINCRBY', group, 'p' .. source, 1) == 1 then
    redis.call('HSET', group, 't' .. source, stamp())
  else
    redis.call('ZADD', 'framedb:pending:' .. g .. ':' .. source, millis(), mark)
  end
  return entry
end
local function ack(g, c, letter, args, first)
  local held, n = 'framedb:held:' .. c, 0
  for i = first, #args do
    local entry = redis.call('HGET', held, args[i])
    if entry then
      local mark, _, dropped, _, frame, sizes = parse(entry)
      redis.call('HDEL', held, args[i])
      finish(mark, frame, sizes)
      note(g, letter, source_of(frame))
      settle(g, source_of(frame), mark)
      if letter ~= 'a' and dropped ~= '0' then -- never delivered to the program, so the next frame reports these drops
        redis.call('HINCRBY', 'framedb:group:' .. g, reported(source_of(frame)), '-' .. dropped)
      end
      n = n + 1
    end
  end
  return n
end
local function next_source(g, ready, paused, moved)
  while true do
    local source, at = unpack(redis.call('ZPOPMIN', ready))
    if not source then return end
    local handover = redis.call('HGET', 'framedb:group:' .. g, 'w' .. source)
    if not (handover and millis() < tonumber(handover) or moved and redis.call('HEXISTS', 'framedb:moved:' .. g, source) == 1) then
      return source, at
    end
    paused[source] = at
  end
end
local function group_take(keys, args)
  local g, c, n = args[1], args[2], tonumber(args[3])
  ack(g, c, 'a', args, 5)
  if redis.call('HEXISTS', 'framedb:members:' .. g, c) == 0 then return redis.error_reply('GONE it expired') end
  if redis.call('HLEN', 'framedb:held:' .. c) + n > tonumber(args[4]) then return redis.error_reply('HOLDS too many') end
  local shared = redis.call('HGET', 'framedb:group:' .. g, 'spread') == '1'
  local ready, taken, turn = 'framedb:ready:' .. g .. ':' .. (shared and '' or c), {}, micros()
  local paused, moved = {}, redis.call('EXISTS', 'framedb:moved:' .. g) == 1
  while #taken < n do
    local source, at = next_source(g, ready, paused, moved)
    if not source then break end
    local mark, deliveries, dropped, rest = next_entry(g, source, #taken == 0)
    if mark == true then
      redis.call('ZADD', ready, at, source)
      break
    end
    if mark then taken[#taken + 1] = deliver(g, c, source, mark, deliveries, dropped, rest) end
    if redis.call('EXISTS', 'framedb:waiting:' .. g .. ':' .. source) == 1 then redis.call('ZADD', ready, turn + #taken, source) end
    if mark and deliveries > 0 then break end
  end
  for source, at in pairs(paused) do redis.call('ZADD', ready, at, source) end
  return taken
end
local function group_ack(keys, args) return ack(args[1], args[2], args[3], args, 4) end
local function group_nack(keys, args)
  local marks, keep = {}, {}
  for i = 3, #args do keep[args[i]] = true end
  for _, m in ipairs(redis.call('HKEYS', 'framedb:held:' .. args[2])) do
    if not keep[m] then marks[#marks + 1] = m end
  end
  return put_back(args[1], args[2], marks)
end
local function leave(g, c)
  redis.call('ZREM', 'framedb:consumers', g .. ' ' .. c)
  local info = redis.call('HGET', 'framedb:members:' .. g, c)
  if redis.call('HDEL', 'framedb:members:' .. g, c) == 0 then return 0 end
  local group = 'framedb:group:' .. g
  local fields = redis.call('HGETALL', group)
  for i = 1, #fields, 2 do
    local letter, source = fields[i]:sub(1, 1), fields[i]:sub(2)
    if fields[i + 1] == c and letter == 'n' then redis.call('HDEL', group, fields[i], 'w' .. source) end
    if fields[i + 1] == c and letter == 'o' then give(g, source, redis.call('HGET', group, 'n' .. source) or '') end
  end
  local n = put_back(g, c, redis.call('HKEYS', 'framedb:held:' .. c))
  redis.call('HINCRBY', group, 'generation', 1)
  if n > 0 and g:sub(1, 1) ~= '~' then
    local ok, who = pcall(cjson.decode, info)
    who = ok and type(who) == 'table' and who or {}
    record({kind = 'consumer_left', group = g, node = who.node, client = who.client, frames = n})
  end
  if redis.call('EXISTS', 'framedb:members:' .. g) == 0 then
    redis.call('ZADD', 'framedb:ends', (g:sub(1, 1) == '~' or redis.call('EXISTS', 'framedb:sources:' .. g) == 0) and 0 or millis() + linger_ms, g)
  end
  return n
end
local function group_leave(keys, args) return leave(args[1], args[2]) end
local function group_expire()
  local it = redis.call('ZRANGEBYSCORE', 'framedb:consumers', '-inf', millis(), 'LIMIT', 0, 1)[1]
  if not it then return {} end
  local g, c = it:match('^(%S+) (%S+)$')
  return {g, c, leave(g, c)}
end
local function empty(g, source, max)
  local entries = redis.call('LPOP', 'framedb:waiting:' .. g .. ':' .. source, max) or {}
  for _, entry in ipairs(entries) do
    local mark, _, _, _, frame, sizes = parse(entry)
    finish(mark, frame, sizes)
  end
  return #entries
end
local function group_end(keys, args)
  local g = redis.call('ZRANGEBYSCORE', 'framedb:ends', '-inf', millis(), 'LIMIT', 0, 1)[1]
  if not g then return {} end
  local group, left = 'framedb:group:' .. g, tonumber(args[1])
  redis.call('HSET', group, 'ending', 1)
  local in_use = redis.call('EXISTS', 'framedb:sources:' .. g) == 1
  for _, source in ipairs(redis.call('SMEMBERS', 'framedb:sources:' .. g)) do
    redis.call('HDEL', 'framedb:groups:' .. source, g)
    left = left - empty(g, source, left)
    if left <= 0 then return {g, 1} end
    redis.call('SREM', 'framedb:sources:' .. g, source)
  end
  redis.call('UNLINK', group, 'framedb:moved:' .. g, 'framedb:members:' .. g, 'framedb:ready:' .. g .. ':')
  redis.call('ZREM', 'framedb:ends', g)
  if in_use and g:sub(1, 1) ~= '~' then
    record({kind = 'group_ended', group = g})
    redis.call('ZADD', 'framedb:ended', millis(), g)
    redis.call('ZREMRANGEBYRANK', 'framedb:ended', 0, -keep_ended - 1)
  end
  return {g, 0}
end
local function group_assign(keys, args)
  local g = args[1]
  local group = 'framedb:group:' .. g
  if redis.call('HGET', group, 'generation') ~= args[2] then return 0 end
  for i = 3, #args, 2 do
    if redis.call('HEXISTS', group, 'p' .. args[i]) == 1 and redis.call('HGET', group, 'o' .. args[i]) ~= args[i + 1] then
      redis.call('HSET', group, 'n' .. args[i], args[i + 1], 'w' .. args[i], millis() + handover_ms)
    else
      give(g, args[i], args[i + 1])
    end
  end
  return 1
end
local function group_list(keys, args)
  if #args == 0 then
    local all, at = redis.call('ZRANGE', 'framedb:ends', 0, -1, 'WITHSCORES'), millis()
    for i = 2, #all, 2 do all[i] = all[i] == 'inf' and -1 or math.max(0, all[i] - at) end
    return all
  end
  local g, sources = args[1], {}
  for _, source in ipairs(redis.call('SMEMBERS', 'framedb:sources:' .. g)) do
    local list = 'framedb:waiting:' .. g .. ':' .. source
    sources[#sources + 1] = source
    sources[#sources + 1] = redis.call('LLEN', list)
    sources[#sources + 1] = redis.call('LINDEX', list, 0) or ''
    sources[#sources + 1] = redis.call('LINDEX', 'framedb:waiting::' .. source, -1) or ''
  end
  return {redis.call('HGETALL', 'framedb:group:' .. g), redis.call('HGETALL', 'framedb:members:' .. g), sources, redis.call('HGETALL', 'framedb:moved:' .. g)}
end
local arrive_ms = 60000 -- how long a group without a name waits for its consumer after a move
local function group_sources()
  local all, answer = redis.call('HGETALL', 'framedb:histories'), {}
  for i = 1, #all, 2 do
    local by = redis.call('HMGET', 'framedb:announced', 'w' .. all[i], 'a' .. all[i])
    answer[#answer + 1] = {all[i], all[i + 1], redis.call('LINDEX', 'framedb:waiting::' .. all[i], -1) or '', by[1] or 0, by[2] or 0}
  end
  return answer
end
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
local function group_export(keys, args)
  local answer = {}
  for _, g in ipairs(redis.call('HKEYS', 'framedb:groups:' .. args[1])) do
    local it = redis.call('HMGET', 'framedb:group:' .. g, 'keep', 'spread', 'ending')
    if it[1] and not it[3] then answer[#answer + 1] = {g, it[1], it[2]} end
  end
  return answer
end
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
local function group_arrive(keys, args)
  local g, source = args[1], args[2]
  redis.call('PUBLISH', 'framedb:ready:' .. g .. ':' .. (redis.call('HGET', 'framedb:group:' .. g, 'o' .. source) or ''), source)
  return redis.call('HDEL', 'framedb:moved:' .. g, source)
end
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
local function group_record(keys, args)
  record(cjson.decode(args[1]))
  return 1
end
redis.register_function{function_name='framedb_group_announce_6', callback=group_announce, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_join_6', callback=group_join, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_adopt_6', callback=group_adopt, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_take_6', callback=group_take, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_ack_6', callback=group_ack, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_nack_6', callback=group_nack, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_leave_6', callback=group_leave, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_expire_6', callback=group_expire, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_end_6', callback=group_end, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_assign_6', callback=group_assign, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_list_6', callback=group_list, flags={'no-writes'}}
redis.register_function{function_name='framedb_group_relieve_6', callback=group_relieve, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_sources_6', callback=group_sources, flags={'no-writes'}}
redis.register_function{function_name='framedb_group_history_6', callback=group_history, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_export_6', callback=group_export, flags={'no-writes'}}
redis.register_function{function_name='framedb_group_import_6', callback=group_import, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_arrive_6', callback=group_arrive, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_retire_6', callback=group_retire, flags={'allow-oom'}}
redis.register_function{function_name='framedb_group_record_6', callback=group_record, flags={'allow-oom'}}
