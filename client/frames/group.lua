-- Consumer groups: each group of a source gets every frame of it, and hands it to
-- one of its consumers. S is a source, G a group, C a consumer.
--
--    framedb:mark             the last mark that was given
--    framedb:groups:<S>       hash: the groups of S with their keep_last; the one
--                             without a name is the history, which has no consumer
--    framedb:waiting:<G>:<S>  list: entries of frames that wait, the next one first
--    framedb:ready:<G>:<C>    sorted set: sources of C that have waiting frames, by
--                             whose turn it is; without C, those without an owner
--    framedb:held:<C>         hash: the entries that C was given, by their marks
--    framedb:group:<G>        hash: keep, spread, born, generation (of consumers and
--                             sources), and for each source a letter and its name:
--                             o owner, n next owner, w until when deliveries pause
--                             for that handover, p pending frames, t when the oldest
--                             of them was delivered; counters: a acknowledged,
--                             d dropped, f failed, l lost, r redelivered, z without
--                             the size asked for; s is d + l as last reported
--    framedb:pending:<G>:<S>  sorted set: the other pending frames, by delivery time
--    framedb:moved:<G>        hash: sources that moved here, and when; they are held
--                             back until their former cluster has been drained
--    framedb:sources:<G>      set: the sources of G
--    framedb:members:<G>      hash: the consumers of G, each with its description
--    framedb:consumers        sorted set: "<G> <C>" by when the consumer expires
--    framedb:ends             sorted set: all groups by when they end; inf is never
--    framedb:ended            sorted set: the groups that ended, by when
--    framedb:failed           list: {group, frame, mark, at} of frames that ended
--                             after max_deliveries, the newest 10,000
--    framedb:events           list: the newest 100 events, as JSON
--    framedb:histories        hash: the sources that have a history, with its length
--    framedb:announced        hash: frames announced by writers (w<S>) and agents (a<S>)
--
-- An entry is "<mark> <deliveries> <dropped> <time> <frame> <sizes> <rest>". Marks are
-- unique and increasing. The mark is also stored as the expiry time of the frame's count,
-- far in the future, so overwriting the frame clears it. As a result, a frame is announced
-- once, and an entry never releases a newer frame with the same key.
--
-- Channel framedb:ready:<G>:<C> signals that frames are waiting for C.

local max_deliveries, keep_failed, keep_ended, keep_events = 3, 10000, 1000, 100
local linger_ms = 600000 -- how long a group lasts without a consumer
-- handover_ms bounds the pause in which a source's owner finishes its pending frames:
-- some programs acknowledge a frame only after they got the next one.
local handover_ms = 5000
local least_mark = 1e15

local function micros()
  local t = redis.call('TIME')
  return t[1] * 1000000 + t[2]
end

local function millis() return math.floor(micros() / 1000) end

-- stamp is millis as digits: some versions of Redis would store the number with an exponent.
local function stamp() return string.format('%.0f', millis()) end

local function source_of(frame) return (frame:match('^[^?]+')) end

-- parse returns the fields of an entry as strings.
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

-- finish releases one group's reference to a frame.
local function finish(mark, frame, sizes)
  if is_marked(frame, mark) and redis.call('DECR', count_prefix .. frame) <= 0 then unlink(frame, sizes) end
end

local function note(g, letter, source)
  if g ~= '' then redis.call('HINCRBY', 'framedb:group:' .. g, letter .. source, 1) end
end

-- reported returns the name of a source's field s, avoiding a collision with "spread".
local function reported(source) return (source == 'pread' and 'S' or 's') .. source end

local function record(event)
  event.at_ms = millis()
  redis.call('RPUSH', 'framedb:events', cjson.encode(event))
  redis.call('LTRIM', 'framedb:events', -keep_events, -1)
end

-- make_ready signals the source's owner that frames are waiting.
local function make_ready(g, source)
  if g == '' then return end
  local to = g .. ':' .. (redis.call('HGET', 'framedb:group:' .. g, 'o' .. source) or '')
  if redis.call('ZADD', 'framedb:ready:' .. to, 'NX', micros(), source) == 1 then
    redis.call('PUBLISH', 'framedb:ready:' .. to, source)
  end
end

-- drop releases the oldest waiting frames until keep are left.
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

-- groups_of returns a flat list of the names and keep_last values of a source's groups. It
-- includes the history, which keeps one frame by default.
local function groups_of(source)
  local all = redis.call('HGETALL', 'framedb:groups:' .. source)
  for i = 1, #all, 2 do
    if all[i] == '' then return all end
  end
  all[#all + 1], all[#all + 2] = '', '1'
  return all
end

-- present returns the frame's sizes. A list that starts with "?" holds candidates, which
-- it checks. Writers set all keys of a frame atomically.
local function present(frame, sizes)
  if sizes:sub(1, 1) ~= '?' then return sizes end
  local has = {}
  for size in sizes:sub(2):gmatch('[^,]+') do
    if redis.call('EXISTS', frame .. '__' .. size) == 1 then has[#has + 1] = size end
  end
  return table.concat(has, ',')
end

-- announce queues a frame for the groups of its source. The count includes one reference
-- for all groups together, unless it is below least. Returns 1, 0 if there is nothing to
-- announce, or -1 if the count is not an integer.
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

-- group_announce announces frames. ARGV for each frame: name, capture time in milliseconds
-- (0 for now), comma-separated sizes, and opaque text for consumers. Returns the results
-- of announce.
local function group_announce(keys, args)
  local results = {}
  for i = 1, #args, 4 do results[#results + 1] = announce('w', 0, unpack(args, i, i + 3)) end
  return results
end

-- group_adopt is group_announce for agents, with announce's least before each frame.
local function group_adopt(keys, args)
  local results = {}
  for i = 1, #args, 5 do results[#results + 1] = announce('a', tonumber(args[i]), unpack(args, i + 1, i + 4)) end
  return results
end

-- give assigns a source to c, or unassigns it if c is ''.
local function give(g, source, c)
  local group = 'framedb:group:' .. g
  local old = redis.call('HGET', group, 'o' .. source) or ''
  redis.call('HDEL', group, 'n' .. source, 'w' .. source)
  if old == c then return end
  if c == '' then redis.call('HDEL', group, 'o' .. source) else redis.call('HSET', group, 'o' .. source, c) end
  if redis.call('ZREM', 'framedb:ready:' .. g .. ':' .. old, source) == 1 then make_ready(g, source) end
end

-- settle records that a frame is no longer pending, and completes a waiting handover.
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

-- fail releases a frame that was delivered too often and records the failure.
local function fail(g, mark, frame, sizes)
  finish(mark, frame, sizes)
  note(g, 'f', source_of(frame))
  redis.call('RPUSH', 'framedb:failed', cjson.encode({group = g, frame = frame, mark = mark, at = millis()}))
  redis.call('LTRIM', 'framedb:failed', -keep_failed, -1)
  record({kind = 'frame_failed', group = g, frame = frame})
end

-- put_back returns frames of c to the front of the queue, in order. Returns their number.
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

-- begin subscribes a group to a source and queues up to last frames of its history. With
-- last -1, the group expects all frames of the source, so earlier ones count as dropped.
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

-- configure stores the settings of a group. Returns an error reply if the group is in use
-- with different settings.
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

-- group_join creates or renews a consumer and adds sources to its group. ARGV: G, C,
-- keep_last, spread (0 or 1), TTL in milliseconds, last (see begin), description, sources.
-- Returns the fields of Joined in group.go.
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

-- next_entry pops the source's next frame, skipping deleted ones. If that frame was
-- delivered before and redelivered is false, it leaves it queued and returns true.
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

-- deliver gives a frame to c and returns its entry.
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

-- ack releases the frames of c whose marks start at args[first], and adds them to the
-- counter named by letter. Returns their number.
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

-- next_source pops the next source from ready and returns it with its score. Sources that
-- are moving between consumers or clusters go into paused.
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

-- group_take delivers waiting frames, round-robin over the consumer's sources. A
-- redelivered frame comes alone. ARGV: G, C, the number of frames, the most that C may
-- hold, and marks to acknowledge first. Returns the entries.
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

-- group_ack releases frames. ARGV: G, C, the counter's letter, marks. Returns how many of
-- them C held.
local function group_ack(keys, args) return ack(args[1], args[2], args[3], args, 4) end

-- group_nack requeues the frames of C. ARGV: G, C, the marks that C keeps. Returns the
-- number requeued.
local function group_nack(keys, args)
  local marks, keep = {}, {}
  for i = 3, #args do keep[args[i]] = true end
  for _, m in ipairs(redis.call('HKEYS', 'framedb:held:' .. args[2])) do
    if not keep[m] then marks[#marks + 1] = m end
  end
  return put_back(args[1], args[2], marks)
end

-- leave removes a consumer and returns how many frames it held.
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

-- group_leave calls leave. ARGV: G and C.
local function group_leave(keys, args) return leave(args[1], args[2]) end

-- group_expire removes one expired consumer, if any. Returns G, C and the number of frames
-- it held.
local function group_expire()
  local it = redis.call('ZRANGEBYSCORE', 'framedb:consumers', '-inf', millis(), 'LIMIT', 0, 1)[1]
  if not it then return {} end
  local g, c = it:match('^(%S+) (%S+)$')
  return {g, c, leave(g, c)}
end

-- empty releases up to max waiting frames and returns their number.
local function empty(g, source, max)
  local entries = redis.call('LPOP', 'framedb:waiting:' .. g .. ':' .. source, max) or {}
  for _, entry in ipairs(entries) do
    local mark, _, _, _, frame, sizes = parse(entry)
    finish(mark, frame, sizes)
  end
  return #entries
end

-- group_end removes one expired group, if any, releasing up to ARGV[1] frames per call.
-- Returns G, and 1 if more calls are needed or else 0.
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

-- group_assign assigns sources to consumers, each once it has no pending frames. ARGV: G,
-- the expected generation, then pairs of S and C. Returns 0 if the generation has changed.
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

-- Without ARGV, group_list returns each group and the milliseconds until it expires (-1
-- for never). Given G, it returns the group's hash, its consumers, its sources (name,
-- number of waiting frames, first entry, newest history entry) and the sources that moved
-- here.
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
