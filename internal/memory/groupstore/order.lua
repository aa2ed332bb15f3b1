
-- Order: a stage with spread hands a frame on when it has finished the source's older frames. This file
-- continues forward.lua.
-- luacheck: read globals count_until digits field give is_awaited linger_ms mark_at millis note parse source_of stage
-- luacheck: globals callbacks order
-- luacheck: ignore 212/keys (called by Redis)
--
-- A frame that is forwarded before its turn is *parked*. It leaves its consumer but stays pending, so it
-- outlasts the consumer, and moves, drains and runs wait for it as for any pending frame.
--
--    framedb:parked                   set: "<G> <S>" while G has parked frames of S
--    framedb:parked:<G>:<S>           sorted set: their marks, by when they stop waiting
--    framedb:held:<G>:<S>             hash: their entries, as for a consumer
--    framedb:steps:<G>:<S>            hash: their steps, in MessagePack
--    framedb:values:<G>:<mark>:<N>    the data that a step adds
--    framedb:turns:<G>:<S>            list: the oldest unfinished marks in order, and finished ones between them.
--                                     Only next_turn uses it, so other libraries need not know it

order.max_parked = 16 -- of one source, unless a run awaits the stage
order.few_pending = 16 -- so many marks are sorted anew for each turn

-- holder returns what stands for a consumer's ID in the keys of parked frames.
function order.holder(g, source) return g .. ':' .. source end

function order.turns(g, source) return 'framedb:turns:' .. order.holder(g, source) end

-- parked returns the marks of a source's parked frames, the oldest first.
function order.parked(g, source)
  local marks = redis.call('ZRANGE', 'framedb:parked:' .. order.holder(g, source), 0, -1)
  table.sort(marks, function(a, b) return tonumber(a) < tonumber(b) end)
  return marks
end

-- has_only_parked reports whether no consumer holds a frame of the source.
function order.has_only_parked(g, source)
  local pending = redis.call('HGET', 'framedb:group:' .. g, field.pending .. source)
  return tonumber(pending or 0) == redis.call('ZCARD', 'framedb:parked:' .. order.holder(g, source))
end

function order.is_parked(g, source, mark)
  return redis.call('ZSCORE', 'framedb:parked:' .. order.holder(g, source), mark) ~= false
end

-- has_turn reports whether later frames wait for a mark that is not in the queue. They do not wait for a frame
-- that was overtaken, so a consumer that hangs delays the others only once. t is as in next_turn.
function order.has_turn(t, mark)
  if order.is_parked(t.g, t.source, mark) then return true end
  if tonumber(mark) <= t.newest then return false end

  -- The count decides, because library 9 may have left a first_pending that is finished.
  if mark == t.first then return not order.has_only_parked(t.g, t.source) end
  return redis.call('ZSCORE', 'framedb:pending:' .. t.g .. ':' .. t.source, mark) ~= false
end

-- list_turns returns the unfinished marks in order, up to the first that waits, so that no later delivery belongs
-- between them. It also stores them, unless few are pending.
function order.list_turns(t)
  local pending = redis.call('ZRANGE', 'framedb:pending:' .. t.g .. ':' .. t.source, 0, -1)
  local is_long = #pending > order.few_pending
  pending[#pending + 1] = t.first or nil

  local unfinished, marks = {}, {}
  for _, mark in ipairs(pending) do unfinished[mark] = tonumber(mark) > t.newest or nil end
  for _, mark in ipairs(order.parked(t.g, t.source)) do unfinished[mark] = true end
  for mark in pairs(unfinished) do
    if tonumber(mark) < t.queued then table.insert(marks, tonumber(mark)) end
  end
  table.sort(marks)
  if t.queued < math.huge then table.insert(marks, t.queued) end

  if is_long then
    for _, mark in ipairs(marks) do redis.call('RPUSH', t.turns, digits(mark)) end
    redis.call('PEXPIRE', t.turns, linger_ms)
  end
  return marks
end

-- next_turn returns the least mark that waits, is parked or is pending, or infinity. On average, its work
-- does not depend on the number of those, unless nearly all were overtaken.
function order.next_turn(g, source)
  local first, newest = unpack(redis.call('HMGET', 'framedb:group:' .. g, field.first_pending .. source, field.newest_forwarded .. source))
  local queue = 'framedb:waiting:' .. g .. ':' .. source
  local t = {g = g, source = source, first = first, newest = tonumber(newest or 0), queued = mark_at(queue, 0)}
  t.turns = order.turns(g, source)
  if t.queued < t.newest then t.queued = mark_at(queue, count_until(queue, t.newest)) end

  local stored = redis.call('LINDEX', t.turns, 0)
  while stored do
    if tonumber(stored) >= t.queued then return t.queued end
    if order.has_turn(t, stored) then return tonumber(stored) end

    redis.call('LPOP', t.turns)
    stored = redis.call('LINDEX', t.turns, 0)
  end

  for _, mark in ipairs(order.list_turns(t)) do
    if mark == t.queued or order.has_turn(t, digits(mark)) then return mark end
  end
  return math.huge
end

-- hand_on is stage.hand_on that also counts a frame which comes after a newer one.
function order.hand_on(g, source, c, entry, step)
  if not stage.hand_on(g, c, entry, step) then return end

  local group = 'framedb:group:' .. g
  if tonumber(step.mark) < tonumber(redis.call('HGET', group, field.newest_forwarded .. source) or 0) then
    note(g, field.out_of_order, source)
  else
    redis.call('HSET', group, field.newest_forwarded .. source, step.mark)
  end
end

function order.park(g, source, c, entry, step, wait)
  local values = 'framedb:values:' .. g .. ':' .. step.mark .. ':'
  for i = 1, #step.added do redis.call('RENAME', step.values .. i, values .. i) end
  step.values = values

  local holder = order.holder(g, source)
  redis.call('HDEL', 'framedb:held:' .. c, step.mark)
  redis.call('HSET', 'framedb:held:' .. holder, step.mark, entry)
  redis.call('HSET', 'framedb:steps:' .. holder, step.mark, cmsgpack.pack(step))
  redis.call('ZADD', 'framedb:parked:' .. holder, millis() + wait, step.mark)
  redis.call('SADD', 'framedb:parked', g .. ' ' .. source)
end

-- unpark hands on a parked frame.
function order.unpark(g, source, mark)
  local holder = order.holder(g, source)
  local step = cmsgpack.unpack(redis.call('HGET', 'framedb:steps:' .. holder, mark))
  redis.call('HDEL', 'framedb:steps:' .. holder, mark)
  redis.call('ZREM', 'framedb:parked:' .. holder, mark)
  order.hand_on(g, source, holder, redis.call('HGET', 'framedb:held:' .. holder, mark), step)

  if redis.call('EXISTS', 'framedb:parked:' .. holder) == 0 then redis.call('SREM', 'framedb:parked', g .. ' ' .. source) end
end

-- last_overdue returns the newest parked mark that exceeds a limit at the given time, or 0.
function order.last_overdue(g, source, parked, at)
  local last = tonumber(parked[#parked - order.max_parked] or 0)
  for _, mark in ipairs(redis.call('ZRANGEBYSCORE', 'framedb:parked:' .. order.holder(g, source), '-inf', at)) do
    last = math.max(last, tonumber(mark))
  end
  return last
end

-- advance hands on the parked frames whose turn has come, or whose wait ends within ahead milliseconds.
function order.advance(g, source, ahead)
  if redis.call('EXISTS', 'framedb:parked:' .. order.holder(g, source)) == 0 then return end

  if not is_awaited(g, source) then
    local parked = order.parked(g, source)
    local last = order.last_overdue(g, source, parked, millis() + ahead)
    for _, mark in ipairs(parked) do
      if tonumber(mark) <= last then order.unpark(g, source, mark) end
    end
  end

  local turn = order.next_turn(g, source)
  while turn < math.huge and order.is_parked(g, source, digits(turn)) do
    order.unpark(g, source, digits(turn))
    turn = order.next_turn(g, source)
  end

  -- If the stage has given up spread, only the source's next owner can finish the older frames.
  local next_owner = redis.call('HGET', 'framedb:group:' .. g, field.next_owner .. source)
  if next_owner and order.has_only_parked(g, source) then give(g, source, next_owner) end
end

-- advance_all calls advance for a set of sources.
function order.advance_all(g, sources)
  for source in pairs(sources) do order.advance(g, source, 0) end
end

-- flush hands on all parked frames of a source.
function order.flush(g, source)
  for _, mark in ipairs(order.parked(g, source)) do order.unpark(g, source, mark) end
  redis.call('SREM', 'framedb:parked', g .. ' ' .. source)
  redis.call('UNLINK', order.turns(g, source))
end

-- forward hands a frame on if it is the oldest, and parks it otherwise.
function order.forward(g, c, entry, step, wait)
  local source = source_of((select(5, parse(entry))))
  if tonumber(step.mark) <= order.next_turn(g, source) then
    order.hand_on(g, source, c, entry, step)
  else
    order.park(g, source, c, entry, step, wait)
  end
  order.advance(g, source, 0)
end

-- group_tend_order calls advance for all parked frames. ARGV: ahead.
function callbacks.group_tend_order(keys, args)
  for _, it in ipairs(redis.call('SMEMBERS', 'framedb:parked')) do
    local g, source = it:match('^(%S+) (%S+)$')
    order.advance(g, source, tonumber(args[1]))
  end
  return 1
end
