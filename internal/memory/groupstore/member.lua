-- Groups and their consumers. This file continues group.lua, which describes the keys.
-- luacheck: read globals field count_prefix digits finish is_marked make_ready micros millis parse record stamp handover_ms keep_ended linger_ms
-- luacheck: read globals forget give has_moved order put_back reported restart returned session_of subscriptions unreported
-- luacheck: globals callbacks
-- luacheck: ignore 212/keys (called by Redis)

-- restart_ms is how long the sources that are added to a restarted group report the restart.
-- Its consumers add them one after the other.
local restart_ms = 60000
local position_ms = 30 * 86400000 -- how long the positions of an ended group are kept

-- announced returns how many frames of a source were announced on this cluster.
local function announced(source)
  local by = redis.call('HMGET', 'framedb:announced', 'w' .. source, 'a' .. source)
  return (by[1] or 0) + (by[2] or 0)
end

-- position_of returns how many frames of a source this cluster has had, as positions count them.
local function position_of(source) return announced(source) + (redis.call('GET', 'framedb:earlier:' .. source) or 0) end

-- begin subscribes a group to a source and queues up to last frames of its history. With
-- last -1, the group expects all frames of the source, so earlier ones count as dropped.
-- A group that had the source before counts the frames since then, and reports a restart.
local function begin(g, source, keep, last)
  local group, position = 'framedb:group:' .. g, redis.call('HGET', 'framedb:positions:' .. g, source)
  local missed = position and position_of(source) - position or last < 0 and announced(source)
  if last < 0 then last = position and 0 or tonumber(keep) end
  redis.call('HSET', 'framedb:groups:' .. source, g, keep)
  redis.call('UNLINK', order.turns(g, source)) -- library 11 leaves them, and the history may be older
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
  if missed then redis.call('HSET', group, field.dropped .. source, digits(math.max(0, missed - n))) end
  if position then redis.call('HDEL', 'framedb:positions:' .. g, source) end
  local restarted = redis.call('HGET', group, field.restart)
  if position or restarted and millis() - restarted < restart_ms then restart(g, source) end
end

-- restart_group makes each source report a restart, unless that was done before.
local function restart_group(g)
  if redis.call('HSETNX', 'framedb:group:' .. g, field.restart, stamp()) == 0 then return end
  for _, source in ipairs(redis.call('SMEMBERS', 'framedb:sources:' .. g)) do restart(g, source) end
end

-- configure stores the settings of a group. Returns an error reply if the group is in use
-- with different settings. A permanent group keeps its own.
local function configure(g, keep, spread)
  local group = 'framedb:group:' .. g
  if redis.call('HEXISTS', group, 'ending') == 1 then return redis.error_reply('ENDING wait') end
  local before = redis.call('HMGET', group, 'keep', 'spread')
  if before[1] == keep and before[2] == spread or redis.call('HEXISTS', subscriptions(g), 'permanent') == 1 then return end
  if before[1] and (redis.call('EXISTS', 'framedb:members:' .. g) == 1 or redis.call('EXISTS', 'framedb:ready:' .. g .. ':') == 1) then
    return redis.error_reply('DIFFERS ' .. before[1] .. ' ' .. before[2] .. ' ' .. keep .. ' ' .. spread)
  end
  redis.call('HSET', group, 'keep', keep, 'spread', spread)
  for _, source in ipairs(redis.call('SMEMBERS', 'framedb:sources:' .. g)) do
    redis.call('HSET', 'framedb:groups:' .. source, g, keep)
  end
end

-- opened_at returns when the session in a consumer's description began, or 0.
local function opened_at(info) return tonumber(info and info:match('"opened_us":(%d+)') or 0) end

-- standing returns 1 if frames wait for c, the number of consumers, 1 if c has the lowest ID, and the
-- group's generation.
local function standing(g, c)
  local spread, generation = unpack(redis.call('HMGET', 'framedb:group:' .. g, 'spread', 'generation'))
  local members, first = redis.call('HKEYS', 'framedb:members:' .. g), 1
  for _, other in ipairs(members) do
    if other < c then first = 0 end
  end
  return redis.call('EXISTS', 'framedb:ready:' .. g .. ':' .. (spread == '1' and '' or c)), #members, first, generation or ''
end

-- group_join creates or renews a consumer and adds sources to its group. ARGV: G, C,
-- keep_last, spread (0 or 1), TTL in milliseconds, last (see begin), description, born
-- (empty for a session's first call), arrival (0 for new, 1 for resumed, 2 for a session that is
-- already running), sources. Returns the fields of Joined in group.go.
function callbacks.group_join(keys, args)
  local g, c, keep, info, known = args[1], args[2], args[3], args[7], args[8]
  local group, before = 'framedb:group:' .. g, redis.call('HGET', 'framedb:members:' .. g, c)
  local yields = known ~= '' or args[9] == '2' and opened_at(before) > opened_at(info)
  if yields and has_moved(before, session_of(info)) then return redis.error_reply('SUPERSEDED by another session') end
  local created = 1 - redis.call('EXISTS', group)
  local refused = configure(g, keep, args[4])
  if refused then return refused end
  redis.call('HSETNX', group, 'born', micros())
  local born, ended = redis.call('HGET', group, 'born'), redis.call('ZREM', 'framedb:ended', g)
  local is_missing = (known ~= '' and known ~= born) or (created == 1 and args[9] == '1')
  if ended == 1 or (is_missing and not redis.call('ZSCORE', 'framedb:vacated', g)) then restart_group(g) end
  local entered = redis.call('HSET', 'framedb:members:' .. g, c, info)
  local changed = info ~= before
  redis.call('ZADD', 'framedb:consumers', millis() + args[5], g .. ' ' .. c)
  redis.call('ZADD', 'framedb:ends', 'inf', g)
  for i = 10, #args do
    if redis.call('SADD', 'framedb:sources:' .. g, args[i]) == 1 then
      begin(g, args[i], redis.call('HGET', group, 'keep'), tonumber(args[6]))
      changed = true
    end
  end
  if changed then redis.call('HINCRBY', group, 'generation', 1) end
  return {born, created, ended, entered, redis.call('EXISTS', 'framedb:moved:' .. g), 1 - redis.call('EXISTS', 'framedb:sources:' .. g),
    standing(g, c)}
end

-- schedule decides when a group ends, unless it has consumers.
local function schedule(g)
  if redis.call('EXISTS', 'framedb:members:' .. g) == 1 then return end
  local at = millis() + linger_ms
  if redis.call('HEXISTS', subscriptions(g), 'permanent') == 1 then at = 'inf' end
  if g:sub(1, 1) == '~' or redis.call('EXISTS', 'framedb:sources:' .. g) == 0 then at = 0 end
  redis.call('ZADD', 'framedb:ends', at, g)
end

-- leave removes a consumer and returns how many frames it held.
local function leave(g, c)
  redis.call('ZREM', 'framedb:consumers', g .. ' ' .. c)
  local info = redis.call('HGET', 'framedb:members:' .. g, c)
  if redis.call('HDEL', 'framedb:members:' .. g, c) == 0 then return 0 end
  local group = 'framedb:group:' .. g
  redis.call('HDEL', group, field.credit .. c, field.batch .. c)
  local fields = redis.call('HGETALL', group)
  for i = 1, #fields, 2 do
    local letter, source = fields[i]:sub(1, 1), fields[i]:sub(2)
    if fields[i + 1] == c and letter == field.next_owner then redis.call('HDEL', group, fields[i], field.handover .. source) end
    if fields[i + 1] == c and letter == field.owner then give(g, source, redis.call('HGET', group, field.next_owner .. source) or '') end
  end
  local n = put_back(g, c, redis.call('HKEYS', 'framedb:held:' .. c))
  redis.call('HINCRBY', group, 'generation', 1)
  if n > 0 and g:sub(1, 1) ~= '~' then
    local ok, who = pcall(cjson.decode, info)
    who = ok and type(who) == 'table' and who or {}
    record({kind = 'consumer_left', group = g, node = who.node, client = who.client, frames = n})
  end
  schedule(g)
  return n
end

-- group_leave calls leave, unless another agent has described the consumer since; older
-- agents do that without a session. ARGV: G, C, and its session or nothing.
function callbacks.group_leave(keys, args)
  local info = redis.call('HGET', 'framedb:members:' .. args[1], args[2])
  if info and args[3] ~= '' and session_of(info) ~= args[3] then return 0 end
  return leave(args[1], args[2])
end

-- group_expire removes one expired consumer, if any. Returns G, C and the number of frames
-- it held.
function callbacks.group_expire()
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

-- keep_position remembers for begin that a group has missed that many frames until now.
local function keep_position(g, source, missed)
  redis.call('HSET', 'framedb:positions:' .. g, source, digits(position_of(source) - missed))
  redis.call('PEXPIRE', 'framedb:positions:' .. g, digits(position_ms))
  redis.call('SET', 'framedb:earlier:' .. source, redis.call('GET', 'framedb:earlier:' .. source) or 0, 'PX', digits(position_ms))
end

-- end_source stops queuing a source's frames for a group. It keeps the position of a named
-- group for begin, so it must be called before the queue is emptied.
local function end_source(g, source)
  if redis.call('HDEL', 'framedb:groups:' .. source, g) == 1 and g:sub(1, 1) ~= '~' then
    keep_position(g, source, redis.call('LLEN', 'framedb:waiting:' .. g .. ':' .. source) + unreported(g, source))
  end
  forget(g, source)
end

-- forget_stays deletes the stays of a source that has neither groups nor a history.
local function forget_stays(source)
  if redis.call('EXISTS', 'framedb:groups:' .. source) == 0 then redis.call('DEL', 'framedb:stays:' .. source) end
end

-- group_end removes one expired group, if any, releasing up to ARGV[1] frames per call.
-- Returns G, and 1 if more calls are needed or else 0.
function callbacks.group_end(keys, args)
  local g = redis.call('ZRANGEBYSCORE', 'framedb:ends', '-inf', millis(), 'LIMIT', 0, 1)[1]
  if not g then return {} end
  local group, left = 'framedb:group:' .. g, tonumber(args[1])
  local permanent, removed, planned = unpack(redis.call('HMGET', subscriptions(g), 'permanent', 'removed', 'lost'))
  local in_use = redis.call('EXISTS', 'framedb:sources:' .. g) == 1 and not removed
  if permanent and in_use then
    redis.call('ZADD', 'framedb:ends', 'inf', g)
    return {g, 1}
  end
  redis.call('HSET', group, 'ending', 1)
  for _, source in ipairs(redis.call('SMEMBERS', 'framedb:sources:' .. g)) do
    order.flush(g, source)
    end_source(g, source)
    left = left - empty(g, source, left)
    if left <= 0 then return {g, 1} end
    redis.call('SREM', 'framedb:sources:' .. g, source)
    forget_stays(source)
  end
  redis.call('UNLINK', group, subscriptions(g), 'framedb:moved:' .. g, 'framedb:times:' .. g, 'framedb:members:' .. g, 'framedb:ready:' .. g .. ':')
  redis.call('ZREM', 'framedb:ends', g)
  if in_use and g:sub(1, 1) ~= '~' then
    record({kind = 'group_ended', group = g})
    redis.call('ZADD', 'framedb:ended', millis(), g)
    redis.call('ZREMRANGEBYRANK', 'framedb:ended', 0, -keep_ended - 1)
  end

  -- The group's record lists this cluster until the owner has reported the end.
  if in_use or removed then
    redis.call('ZREM', 'framedb:vacated', g)
  elseif planned then
    redis.call('ZADD', 'framedb:vacated', millis(), g)
    redis.call('ZREMRANGEBYRANK', 'framedb:vacated', 0, -keep_ended - 1)
  end
  return {g, 0}
end

-- group_assign assigns sources to consumers, each once it has no pending frames. ARGV: G,
-- the expected generation, then pairs of S and C. Returns 0 if the generation has changed.
function callbacks.group_assign(keys, args)
  local g = args[1]
  local group = 'framedb:group:' .. g
  if redis.call('HGET', group, 'generation') ~= args[2] then return 0 end
  for i = 3, #args, 2 do
    if redis.call('HEXISTS', group, field.pending .. args[i]) == 1 and redis.call('HGET', group, field.owner .. args[i]) ~= args[i + 1] then
      redis.call('HSET', group, field.next_owner .. args[i], args[i + 1], field.handover .. args[i], millis() + handover_ms)
    else
      give(g, args[i], args[i + 1])
    end
  end
  return 1
end

-- piece_of returns those of the given sources that a group reads. It also returns, as HGETALL does,
-- their fields with the group's settings, and when they moved here.
local function piece_of(g, wanted)
  local sources, moved = {}, {}
  local is_read = redis.call('SMISMEMBER', 'framedb:sources:' .. g, unpack(wanted))
  local moved_at = redis.call('HMGET', 'framedb:moved:' .. g, unpack(wanted))

  for i, source in ipairs(wanted) do
    if is_read[i] == 1 then sources[#sources + 1] = source end
    if moved_at[i] then
      moved[#moved + 1] = source
      moved[#moved + 1] = moved_at[i]
    end
  end

  local names, found = {'keep', 'spread', 'generation'}, {}
  for _, source in ipairs(sources) do
    for _, letter in pairs(field) do
      names[#names + 1] = letter == field.reported and reported(source) or letter .. source
    end
  end

  for i, value in ipairs(redis.call('HMGET', 'framedb:group:' .. g, unpack(names))) do
    if value then
      found[#found + 1] = names[i]
      found[#found + 1] = value
    end
  end
  return sources, found, moved
end

-- Without ARGV, group_list returns each group and the milliseconds until it expires (-1
-- for never). Given G, it returns the group's hash, its consumers, its sources (name,
-- number of waiting frames, first entry, newest history entry), the sources that moved here,
-- and 1 if it is permanent. If ARGV[2] is "owners", it leaves out what is in the queues. Any
-- further arguments are the sources to which the answer is limited.
function callbacks.group_list(keys, args)
  if #args == 0 then
    local all, at = redis.call('ZRANGE', 'framedb:ends', 0, -1, 'WITHSCORES'), millis()
    for i = 2, #all, 2 do all[i] = all[i] == 'inf' and -1 or math.max(0, all[i] - at) end
    return all
  end
  local g, queues, sources = args[1], args[2] ~= 'owners', {}
  local names, fields, moved
  if #args > 2 then
    names, fields, moved = piece_of(g, {unpack(args, 3)})
  else
    names = redis.call('SMEMBERS', 'framedb:sources:' .. g)
    fields, moved = redis.call('HGETALL', 'framedb:group:' .. g), redis.call('HGETALL', 'framedb:moved:' .. g)
  end

  for _, source in ipairs(names) do
    local list = 'framedb:waiting:' .. g .. ':' .. source
    sources[#sources + 1] = source
    sources[#sources + 1] = queues and redis.call('LLEN', list) or 0
    sources[#sources + 1] = queues and redis.call('LINDEX', list, 0) or ''
    sources[#sources + 1] = queues and redis.call('LINDEX', 'framedb:waiting::' .. source, -1) or ''
  end
  return {fields, redis.call('HGETALL', 'framedb:members:' .. g), sources,
    moved, redis.call('HEXISTS', subscriptions(g), 'permanent')}
end

-- group_oldest returns the oldest pending frame of each source that has one: the source, the consumer, the
-- frame and its file. ARGV: G, sources.
function callbacks.group_oldest(keys, args)
  local g, answer = args[1], {}
  local consumers = redis.call('HKEYS', 'framedb:members:' .. g)

  for i = 2, #args do
    local mark, owner = unpack(redis.call('HMGET', 'framedb:group:' .. g, field.first_pending .. args[i], field.owner .. args[i]))
    local is_with_owner = mark and owner and redis.call('HEXISTS', 'framedb:held:' .. owner, mark) == 1
    for _, c in ipairs(is_with_owner and {owner} or consumers) do
      local entry = mark and redis.call('HGET', 'framedb:held:' .. c, mark)
      if entry then
        for _, value in ipairs({args[i], c, (select(5, parse(entry))), returned.file_of(entry) or ''}) do table.insert(answer, value) end
        break
      end
    end
  end
  return answer
end
