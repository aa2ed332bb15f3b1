
-- Sources that move between clusters. This file continues group.lua.
-- luacheck: read globals field begin configure digits forget forget_stays gaps linger_ms mark_at millis report_again reported restart
-- luacheck: read globals keep_position position_of schedule stamp subscriptions unreported
-- luacheck: globals callbacks
-- luacheck: ignore 211/begin_stay 212/keys (used by later files, and called by Redis)
--
--    framedb:stays:<S>  list: "<index> <mark>" for each period that S was mapped here: a Raft
--                       index from that period, and the last mark before it. The first stay
--                       also has all earlier frames
--
-- Channel framedb:moved:<G> names each source whose deliveries are held back from now on.

local keep_stays = 64
local arrive_ms = 60000 -- how long a group without a name waits for its consumer after a move

-- stays returns the stays of a source, the oldest first, each as {index, mark}.
local function stays(source)
  local list = redis.call('LRANGE', 'framedb:stays:' .. source, 0, -1)
  for i, text in ipairs(list) do
    local index, mark = text:match('^(%d+) (%d+)$')
    list[i] = {index = tonumber(index), mark = i == 1 and '0' or mark}
  end
  return list
end

local function begin_stay(source, index)
  local key = 'framedb:stays:' .. source
  if index <= tonumber((redis.call('LINDEX', key, -1) or '0'):match('^%d+')) then return end
  if redis.call('RPUSH', key, digits(index) .. ' ' .. (redis.call('GET', 'framedb:mark') or '0')) > keep_stays then redis.call('LPOP', key) end
end

local function hold(g, source)
  if redis.call('HSETNX', 'framedb:moved:' .. g, source, stamp()) == 1 then redis.call('PUBLISH', 'framedb:moved:' .. g, source) end
end

-- is_open reports whether the first waiting frame may be delivered.
local function is_open(g, source)
  return redis.call('HEXISTS', 'framedb:moved:' .. g, source) == 0 or
    mark_at('framedb:waiting:' .. g .. ':' .. source, 0) <= tonumber(redis.call('HGET', subscriptions(g), 'until ' .. source) or -1)
end

-- take_over adds a predecessor's report to that of the next frame. dropped is given as digits.
local function take_over(g, source, dropped, restarted, before)
  report_again(g, source, dropped)
  gaps.put(g, source, 0, before, false)
  if restarted then restart(g, source) end
end

-- backlog returns the JSON of a Backlog; see move.go.
local function backlog(g, source, now)
  local list, all = 'framedb:waiting:' .. g .. ':' .. source, stays(source)
  local pending, since = unpack(redis.call('HMGET', 'framedb:group:' .. g, field.pending .. source, field.pending_since .. source))
  local held, first, stay = redis.call('HGET', 'framedb:moved:' .. g, source), mark_at(list, 0), 0
  for _, it in ipairs(all) do
    if first > tonumber(it.mark) then stay = it.index end
  end
  local dropped, restarted = unreported(g, source)
  local before, restarted_before = gaps.left(g, source)
  restarted = restarted or restarted_before
  local last_stay, passed = #all > 0 and all[#all].index or 0, redis.call('HGET', subscriptions(g), 'passed ' .. source) or 0
  -- Successive reports differ in the stay or in passed. cjson writes only 14 digits, so the ID stays short.
  local id = (dropped > 0 or before > 0 or restarted) and last_stay * 1000 + passed % 1000 or 0
  return cjson.encode({
    source = source, waiting = redis.call('LLEN', list), pending = tonumber(pending or 0), pending_ms = now - (since or now),
    stay = stay, last_stay = last_stay,
    held = held ~= false, held_ms = now - (held or now), open = is_open(g, source),
    unreported = {index = id, dropped = math.max(0, dropped), dropped_before = before, restarted = restarted},
  })
end

-- group_backlogs returns the backlogs of the given sources and of all that are held back.
-- ARGV: G, sources.
function callbacks.group_backlogs(keys, args)
  local g, now, sources, answer = args[1], millis(), {}, {}
  for _, source in ipairs(redis.call('HKEYS', 'framedb:moved:' .. g)) do sources[source] = true end
  for i = 2, #args do sources[args[i]] = true end
  for source in pairs(sources) do
    if redis.call('SISMEMBER', 'framedb:sources:' .. g, source) == 1 then answer[#answer + 1] = backlog(g, source, now) end
  end
  return answer
end

-- group_hold holds back all waiting frames of a source. ARGV: G and S.
function callbacks.group_hold(keys, args)
  local g, source = args[1], args[2]
  if redis.call('SISMEMBER', 'framedb:sources:' .. g, source) == 1 then hold(g, source) end
  return redis.call('HDEL', subscriptions(g), 'until ' .. source)
end

-- group_open lets a group have the frames of a source up to a stay. ARGV: G, S, the stay's
-- index, and a report (dropped, restarted, its ID or 0, dropped_before) to take over if that opens the queue.
-- Returns 1 if it does, unless another caller has brought the same report.
function callbacks.group_open(keys, args)
  local g, source, index = args[1], args[2], tonumber(args[3])
  if redis.call('SISMEMBER', 'framedb:sources:' .. g, source) == 0 then return 0 end
  local was_open, last = is_open(g, source), nil
  for _, it in ipairs(stays(source)) do
    if not last and it.index > index then last = it.mark end
  end
  if last then
    hold(g, source)
    redis.call('HSET', subscriptions(g), 'until ' .. source, last)
  else
    redis.call('HDEL', 'framedb:moved:' .. g, source)
    redis.call('HDEL', subscriptions(g), 'until ' .. source)
  end
  if was_open or not is_open(g, source) then return 0 end
  local report = table.concat(args, ' ', 4, args[7] == '0' and 6 or 7) -- library 9 must recognize its own reports
  local is_new = args[6] == '0' or redis.call('HGET', subscriptions(g), 'taken ' .. source) ~= report
  if is_new then take_over(g, source, args[4], args[5] == '1', tonumber(args[7])) end
  if args[6] ~= '0' then redis.call('HSET', subscriptions(g), 'taken ' .. source, report) end
  redis.call('PUBLISH', 'framedb:ready:' .. g .. ':' .. (redis.call('HGET', 'framedb:group:' .. g, field.owner .. source) or ''), source)
  return is_new and 1 or 0
end

-- group_reported clears a report that another subscription has taken over. ARGV: G, S,
-- dropped, restarted, dropped_before.
function callbacks.group_reported(keys, args)
  local g, source = args[1], args[2]
  local dropped, restarted = unreported(g, source)
  local before, restarted_before = gaps.left(g, source)
  restarted = restarted or restarted_before
  if math.max(0, dropped) ~= tonumber(args[3]) or restarted ~= (args[4] == '1') or before < tonumber(args[5]) then return 0 end

  if before > 0 or restarted_before then -- the stage may have added to the gaps since
    gaps.take(g, source, math.huge)
    gaps.put(g, source, 0, before - args[5], false)
  end
  if args[3] ~= '0' then redis.call('HINCRBY', 'framedb:group:' .. g, reported(source), args[3]) end
  if dropped > 0 or before > 0 or restarted then redis.call('HINCRBY', subscriptions(g), 'passed ' .. source, 1) end
  return redis.call('HDEL', 'framedb:group:' .. g, field.restart .. source)
end

-- group_export returns name, keep_last and spread of each group of source ARGV[1].
function callbacks.group_export(keys, args)
  local answer = {}
  for _, g in ipairs(redis.call('HKEYS', 'framedb:groups:' .. args[1])) do
    local it = redis.call('HMGET', 'framedb:group:' .. g, 'keep', 'spread', 'ending')
    if it[1] and not it[3] then answer[#answer + 1] = {g, it[1], it[2]} end
  end
  return answer
end

-- group_import makes a group collect the frames of a source that is about to move here.
-- ARGV: S, G, keep_last, spread.
function callbacks.group_import(keys, args)
  local source, g, keep, spread = unpack(args)
  local refused = configure(g, keep, spread)
  if refused then return refused end
  keep = redis.call('HGET', 'framedb:group:' .. g, 'keep')
  redis.call('ZADD', 'framedb:ends', 'GT', millis() + (g:sub(1, 1) == '~' and arrive_ms or linger_ms), g)
  redis.call('ZREM', 'framedb:ended', g)
  redis.call('HDEL', 'framedb:positions:' .. g, source)
  if redis.call('SADD', 'framedb:sources:' .. g, source) == 1 then begin(g, source, keep, 0) end
  redis.call('HSET', 'framedb:groups:' .. source, g, keep)
  redis.call('HSET', 'framedb:moved:' .. g, source, stamp())
  redis.call('PUBLISH', 'framedb:moved:' .. g, source)
  return redis.call('HINCRBY', 'framedb:group:' .. g, 'generation', 1)
end

-- group_missed returns the groups that have left source ARGV[1], each followed by the number
-- of frames that it has missed.
function callbacks.group_missed(keys, args)
  local source, answer = args[1], {}
  if redis.call('EXISTS', 'framedb:earlier:' .. source) == 0 then return answer end
  for _, g in ipairs(redis.call('ZUNION', 2, 'framedb:ends', 'framedb:ended')) do
    local position = redis.call('HGET', 'framedb:positions:' .. g, source)
    if position then answer[#answer + 1], answer[#answer + 2] = g, position_of(source) - position end
  end
  return answer
end

-- group_position stores the result of group_missed. ARGV: S and that result.
function callbacks.group_position(keys, args)
  for i = 2, #args, 2 do keep_position(args[i], args[1], args[i + 1]) end
  return 1
end

-- planned_at returns the index of the newest plan that has a subscription, or 0.
local function planned_at(g, source) return tonumber(redis.call('HGET', subscriptions(g), 'planned ' .. source) or 0) end

-- unsubscribe deletes a subscription whose queue is empty.
local function unsubscribe(g, source)
  redis.call('ZREM', 'framedb:ready:' .. g .. ':' .. (redis.call('HGET', 'framedb:group:' .. g, field.owner .. source) or ''), source)
  forget(g, source)
  redis.call('SREM', 'framedb:sources:' .. g, source)
  redis.call('HDEL', 'framedb:groups:' .. source, g)
  redis.call('HDEL', 'framedb:moved:' .. g, source)
  redis.call('HDEL', subscriptions(g), 'report ' .. source, 'ends ' .. source, 'until ' .. source, 'planned ' .. source, 'passed ' .. source, 'taken ' .. source, 'to ' .. source)
  redis.call('HINCRBY', 'framedb:group:' .. g, 'generation', 1)
  forget_stays(source)
  if redis.call('EXISTS', 'framedb:sources:' .. g) == 0 then schedule(g) end
end

-- group_retire takes a source out of a group, unless frames of it wait or are pending, or
-- it has a stay or a plan after the index. ARGV: G, S, the index, and 1 if the caller takes over the
-- report. Without that, a report also keeps the source. Returns the report, or nothing if the
-- source stays.
function callbacks.group_retire(keys, args)
  local g, source = args[1], args[2]
  local it = redis.call('SISMEMBER', 'framedb:sources:' .. g, source) == 1 and cjson.decode(backlog(g, source, 0))
  if not it or it.waiting + it.pending > 0 or math.max(it.last_stay, planned_at(g, source)) > tonumber(args[3]) then return {} end
  if args[4] ~= '1' and (it.unreported.dropped + it.unreported.dropped_before > 0 or it.unreported.restarted) then return {} end
  unsubscribe(g, source)
  return {it.unreported.dropped, it.unreported.restarted and 1 or 0, it.unreported.dropped_before}
end
