
-- Subscriptions: the agents create them from plans, and end those that nobody asks for. This
-- file continues group.lua. An index is a position in the agents' Raft log.
-- luacheck: read globals field begin begin_stay digits drop end_source give hold linger_ms millis restart restart_group schedule
-- luacheck: read globals order planned_at set_history subscriptions take_over unsubscribe
-- luacheck: globals callbacks
-- luacheck: ignore 212/keys (called by Redis)
--
--    framedb:applied            the index up to which the owner has applied its plans
--    framedb:applied:<S>        the index of the last plan for all recorded groups of S
--    framedb:removals           sorted set: the last removed groups, by the index of that; it lasts a minute
--    framedb:subscriptions:<G>  hash: permanent (the index of its settings), lost (the index
--                               at which G was found missing, or 0), removed, and fields
--                               "<word> <S>": report (the index of the last one taken
--                               over), ends (when, if nobody asks for S), until (the last
--                               mark that is delivered while S is held back), planned (the
--                               index of the newest plan that has the subscription), passed (how many
--                               reports went to other clusters), taken (the last one from there),
--                               to (the source to which a stage forwards S). Also revised (the index at which
--                               a consumer last replaced the settings)

-- raise stores index unless the key holds a higher one.
local function raise(key, index)
  if index > tonumber(redis.call('GET', key) or 0) then redis.call('SET', key, digits(index)) end
end

-- impose gives a group its settings, even while it is in use. Settings that a consumer has revised
-- come with the index of that, and yield to later and to permanent ones.
local function impose(g, keep, spread, revised)
  if revised then
    local permanent, last = unpack(redis.call('HMGET', subscriptions(g), 'permanent', 'revised'))
    if permanent or revised < tonumber(last or 0) then return end
    redis.call('HSET', subscriptions(g), 'revised', digits(revised))
  end

  local group = 'framedb:group:' .. g
  local before = redis.call('HMGET', group, 'keep', 'spread')
  if before[1] == keep and before[2] == spread then return end
  redis.call('HSET', group, 'keep', keep, 'spread', spread)
  redis.call('HINCRBY', group, 'generation', 1)
  for _, source in ipairs(redis.call('SMEMBERS', 'framedb:sources:' .. g)) do
    if redis.call('HEXISTS', 'framedb:groups:' .. source, g) == 1 then redis.call('HSET', 'framedb:groups:' .. source, g, keep) end
    drop(g, source, tonumber(keep))
    if spread == '1' then give(g, source, '') end
  end
  if before[2] and before[2] ~= spread then redis.call('PUBLISH', 'framedb:ready:' .. g .. ':', '') end
end

-- prepare creates or updates a group of a plan. Returns what subscribe needs, or nothing
-- if the group is ending.
local function prepare(index, g, it)
  local group, own = 'framedb:group:' .. g, subscriptions(g)
  local keep, ending = unpack(redis.call('HMGET', group, 'keep', 'ending'))
  if ending then return end
  local permanent, lost = unpack(redis.call('HMGET', own, 'permanent', 'lost'))
  if not lost and g:sub(1, 1) ~= '~' then
    local was_vacated = redis.call('ZREM', 'framedb:vacated', g) == 1
    local is_lost = it.existed and not was_vacated
    lost = is_lost and digits(index) or '0'
    redis.call('HSET', own, 'lost', lost)
    if is_lost then restart_group(g) end
  end
  local newer = index > tonumber(permanent or 0)
  if not keep or it.permanent and newer then
    keep = digits(it.keep)
    impose(g, keep, it.spread and '1' or '0')
  end
  if newer and it.permanent then redis.call('HSET', own, 'permanent', digits(index)) end
  if newer and permanent and not it.permanent then redis.call('HDEL', own, 'permanent') end
  if it.revised then
    impose(g, digits(it.keep), it.spread and '1' or '0', it.revised)
    keep = redis.call('HGET', group, 'keep')
  end
  local reschedule = newer and (it.permanent or permanent) or redis.call('EXISTS', 'framedb:sources:' .. g) == 0
  return {keep = keep, lost = tonumber(lost or 0), reschedule = reschedule}
end

local function take_reports(g, source, reports)
  local last = tonumber(redis.call('HGET', subscriptions(g), 'report ' .. source) or 0)
  for _, r in ipairs(reports) do
    if r.index > last then
      take_over(g, source, digits(r.dropped), r.restarted, r.dropped_before or 0)
      redis.call('HSET', subscriptions(g), 'report ' .. source, digits(r.index))
    end
  end
end

-- close stops a subscription from collecting frames, unless a plan after the index has it.
local function close(g, source, index)
  return planned_at(g, source) > index and 0 or redis.call('HDEL', 'framedb:groups:' .. source, g)
end

local function subscribe(source, it, group, plan)
  local g = it.group
  -- A consumer that joins others must not hold back a source again which they have opened.
  local is_watched = it.held and plan.asked and not it.stay and g:sub(1, 1) ~= '~' and planned_at(g, source) >= it.since and
    redis.call('HEXISTS', 'framedb:groups:' .. source, g) == 1 and redis.call('HLEN', 'framedb:members:' .. g) > 1
  if plan.index > planned_at(g, source) then
    redis.call('HSET', subscriptions(g), 'planned ' .. source, digits(plan.index))
    redis.call('HDEL', subscriptions(g), 'to ' .. source)
  end
  if plan.index >= planned_at(g, source) then
    if it.results then
      redis.call('HSET', 'framedb:group:' .. g, field.results .. source, it.results)
    elseif not plan.asked then -- a consumer may have planned without the group's record
      redis.call('HDEL', 'framedb:group:' .. g, field.results .. source)
    end
  end
  if it.to then redis.call('HSET', subscriptions(g), 'to ' .. source, it.to) end
  if it.stay then begin_stay(source, it.stay) end
  if redis.call('SADD', 'framedb:sources:' .. g, source) == 1 then
    local lost = group.lost > 0 and it.since <= group.lost
    begin(g, source, group.keep, lost and -1 or it.last)
    if lost or it.restart then restart(g, source) end
    redis.call('HINCRBY', 'framedb:group:' .. g, 'generation', 1)
  else
    local was_closed = redis.call('HSET', 'framedb:groups:' .. source, g, group.keep) == 1
    if was_closed and it.restart then restart(g, source) end
    if plan.asked then redis.call('HDEL', subscriptions(g), 'ends ' .. source) end
  end
  if it.held and not is_watched then hold(g, source) end
  if it.reports then take_reports(g, source, it.reports) end
end

-- group_subscribe applies the plan whose JSON is ARGV[1]; see planPart in plan.go.
-- Returns the number of groups that it skipped because they are ending, or -1 if the owner's
-- earlier plans are lost.
function callbacks.group_subscribe(keys, args)
  local plan, groups, ending = cjson.decode(args[1]), {}, 0
  if plan.owner and plan.after > tonumber(redis.call('GET', 'framedb:applied') or 0) then return -1 end
  for g, it in pairs(plan.groups or {}) do
    -- An agent may have planned before it learned of the group's removal. A consumer starts the group anew.
    if plan.asked or plan.index >= tonumber(redis.call('ZSCORE', 'framedb:removals', g) or 0) then
      groups[g] = prepare(plan.index, g, it)
      if not groups[g] then ending = ending + 1 end
    end
  end
  for _, s in ipairs(plan.sources or {}) do
    begin_stay(s.source, s.stay)
    if s.history then set_history(s.source, s.history) end
    for _, g in ipairs(s.closed or {}) do close(g, s.source, plan.index) end
    for _, it in ipairs(s.subscriptions or {}) do
      if groups[it.group] then subscribe(s.source, it, groups[it.group], plan) end
    end
    if s.history then raise('framedb:applied:' .. s.source, plan.index) end
  end
  for g, group in pairs(groups) do
    if group.reschedule then schedule(g) end
  end
  if plan.owner then raise('framedb:applied', plan.index) end
  return ending
end

-- group_impose gives a group that exists here the settings of its record. ARGV: G, the
-- index of those settings, keep_last, spread, and "revised" unless the group is permanent.
function callbacks.group_impose(keys, args)
  local g = args[1]
  local keep, ending = unpack(redis.call('HMGET', 'framedb:group:' .. g, 'keep', 'ending'))
  if not keep or ending then return 0 end
  if args[5] then
    impose(g, args[3], args[4], tonumber(args[2]))
    return 1
  end

  if tonumber(args[2]) <= tonumber(redis.call('HGET', subscriptions(g), 'permanent') or 0) then return 0 end
  impose(g, args[3], args[4])
  redis.call('HSET', subscriptions(g), 'permanent', args[2])
  schedule(g)
  return 1
end

-- group_claim gives C the sources without an owner, if it is the only consumer. ARGV: G, C,
-- sources. Returns 0 if a source is left without an owner and needs one.
function callbacks.group_claim(keys, args)
  local g, c = args[1], args[2]
  local group, members = 'framedb:group:' .. g, 'framedb:members:' .. g
  if redis.call('HGET', group, 'spread') == '1' then return 1 end
  local alone = redis.call('HLEN', members) == 1 and redis.call('HEXISTS', members, c) == 1
  for i = 3, #args do
    if redis.call('HEXISTS', group, field.owner .. args[i]) == 0 and redis.call('SISMEMBER', 'framedb:sources:' .. g, args[i]) == 1 then
      if not alone then return 0 end
      give(g, args[i], c)
    end
  end
  return 1
end

-- group_neglect sets the deadlines of the subscriptions that nobody asks for, clears all
-- others, and ends those that are due. ARGV: G, its generation, the most frames to release,
-- sources. Returns 1 if more calls are needed or else 0, the new generation, and the sources
-- that have ended; nothing if the generation has changed.
function callbacks.group_neglect(keys, args)
  local g, left = args[1], tonumber(args[3])
  local group, own, now, deadlines = 'framedb:group:' .. g, subscriptions(g), millis(), {}
  if redis.call('HGET', group, 'generation') ~= args[2] then return {} end
  local fields, answer = redis.call('HGETALL', own), {0, ''}
  for i = 1, #fields, 2 do
    if fields[i]:sub(1, 5) == 'ends ' then deadlines[fields[i]] = tonumber(fields[i + 1]) end
  end
  for i = 4, #args do
    local source, due = args[i], deadlines['ends ' .. args[i]]
    deadlines['ends ' .. source] = nil
    if not due then
      redis.call('HSET', own, 'ends ' .. source, digits(now + linger_ms))
    elseif due <= now and order.has_only_parked(g, source) then
      order.flush(g, source)
      give(g, source, '')
      redis.call('SREM', 'framedb:awaited', g .. ' ' .. source)
      local waiting = redis.call('LLEN', 'framedb:waiting:' .. g .. ':' .. source)
      drop(g, source, math.max(0, waiting - left), waiting, true)
      if waiting > left then
        answer[1] = 1
      else
        end_source(g, source)
        unsubscribe(g, source)
        answer[#answer + 1] = source
      end
      left = math.max(0, left - waiting)
    end
  end
  for name in pairs(deadlines) do redis.call('HDEL', own, name) end
  answer[2] = redis.call('HGET', group, 'generation')
  return answer
end

-- group_close calls close. ARGV: G, S, the index, and "due" if group_neglect is to end the
-- subscription without a delay.
function callbacks.group_close(keys, args)
  local closed = close(args[1], args[2], tonumber(args[3]))
  if closed == 1 and args[4] then redis.call('HSET', subscriptions(args[1]), 'ends ' .. args[2], 0) end
  return closed
end

-- group_remove makes a group due for group_end, which then keeps nothing of it. It spares a
-- group that was made permanent after the index. ARGV: G and the index. Returns the number of
-- consumers, and does nothing unless that is 0.
function callbacks.group_remove(keys, args)
  local g = args[1]
  local consumers = redis.call('HLEN', 'framedb:members:' .. g)
  if consumers > 0 or tonumber(redis.call('HGET', subscriptions(g), 'permanent') or 0) > tonumber(args[2]) then return consumers end

  redis.call('ZADD', 'framedb:removals', 'GT', args[2], g)
  redis.call('ZREMRANGEBYRANK', 'framedb:removals', 0, -1001)
  redis.call('EXPIRE', 'framedb:removals', 60)

  redis.call('DEL', 'framedb:positions:' .. g)
  redis.call('ZREM', 'framedb:ended', g)
  if redis.call('EXISTS', 'framedb:group:' .. g) == 0 then return 0 end
  for _, source in ipairs(redis.call('SMEMBERS', 'framedb:sources:' .. g)) do redis.call('HDEL', 'framedb:groups:' .. source, g) end
  redis.call('HSET', 'framedb:group:' .. g, 'ending', 1)
  redis.call('HSET', subscriptions(g), 'removed', 1)
  redis.call('ZADD', 'framedb:ends', 0, g)
  return 0
end
