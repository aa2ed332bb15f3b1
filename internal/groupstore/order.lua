
-- Order: a stage with spread hands a frame on when it has finished the source's older frames. This file
-- continues forward.lua.
-- luacheck: read globals count_until digits field give is_awaited mark_at millis note parse source_of stage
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

order.max_parked = 16 -- of one source, unless a run awaits the stage

-- holder returns what stands for a consumer's ID in the keys of parked frames.
function order.holder(g, source) return g .. ':' .. source end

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

-- oldest_unfinished returns the least mark that waits or is pending, other than the parked ones, or infinity.
-- It leaves out frames that were overtaken, so a consumer that hangs delays the others only once.
function order.oldest_unfinished(g, source, parked)
  local count, first, newest = unpack(redis.call('HMGET', 'framedb:group:' .. g,
    field.pending .. source, field.first_pending .. source, field.newest_forwarded .. source))
  newest = tonumber(newest or 0)

  local queue = 'framedb:waiting:' .. g .. ':' .. source
  local oldest = mark_at(queue, 0)
  if oldest < newest then oldest = mark_at(queue, count_until(queue, newest)) end

  -- The count decides, because library 9 may have left a first_pending that is finished.
  if tonumber(count or 0) <= #parked then return oldest end

  local pending, is_parked = redis.call('ZRANGE', 'framedb:pending:' .. g .. ':' .. source, 0, -1), {}
  pending[#pending + 1] = first or nil
  for _, mark in ipairs(parked) do is_parked[mark] = true end
  for _, mark in ipairs(pending) do
    if not is_parked[mark] and tonumber(mark) > newest then oldest = math.min(oldest, tonumber(mark)) end
  end
  return oldest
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

-- unpark hands on the parked frames up to the mark last, and removes them from the list.
function order.unpark(g, source, parked, last)
  local holder = order.holder(g, source)
  while #parked > 0 and tonumber(parked[1]) <= last do
    local mark = table.remove(parked, 1)
    local step = cmsgpack.unpack(redis.call('HGET', 'framedb:steps:' .. holder, mark))
    redis.call('HDEL', 'framedb:steps:' .. holder, mark)
    redis.call('ZREM', 'framedb:parked:' .. holder, mark)
    order.hand_on(g, source, holder, redis.call('HGET', 'framedb:held:' .. holder, mark), step)
  end

  if #parked == 0 then redis.call('SREM', 'framedb:parked', g .. ' ' .. source) end
end

-- last_overdue returns the newest parked mark that exceeds a limit at the given time, or 0.
function order.last_overdue(g, source, parked, at)
  local last = tonumber(parked[#parked - order.max_parked] or 0)
  for _, mark in ipairs(redis.call('ZRANGEBYSCORE', 'framedb:parked:' .. order.holder(g, source), '-inf', at)) do
    last = math.max(last, tonumber(mark))
  end
  return last
end

-- is_blocked reports whether the frame that the last advance has stopped at is still unfinished, in a run. All
-- later frames must then wait, and nobody needs to list them.
function order.is_blocked(g, source, mark)
  local blocker, first, newest, next_owner = unpack(redis.call('HMGET', 'framedb:group:' .. g, field.blocker .. source,
    field.first_pending .. source, field.newest_forwarded .. source, field.next_owner .. source))
  if not blocker or next_owner or tonumber(blocker) >= mark or tonumber(blocker) <= tonumber(newest or 0) then return false end
  if not is_awaited(g, source) or redis.call('ZSCORE', 'framedb:parked:' .. order.holder(g, source), blocker) then return false end

  if first == blocker then return not order.has_only_parked(g, source) end -- see oldest_unfinished on library 9
  return redis.call('ZSCORE', 'framedb:pending:' .. g .. ':' .. source, blocker) ~= false or
    mark_at('framedb:waiting:' .. g .. ':' .. source, 0) == tonumber(blocker)
end

-- advance hands on the parked frames whose turn has come, or whose wait ends within ahead milliseconds.
function order.advance(g, source, ahead)
  if redis.call('EXISTS', 'framedb:parked:' .. order.holder(g, source)) == 0 or order.is_blocked(g, source, math.huge) then return end

  local parked = order.parked(g, source)
  if not is_awaited(g, source) then order.unpark(g, source, parked, order.last_overdue(g, source, parked, millis() + ahead)) end
  local oldest = order.oldest_unfinished(g, source, parked)
  order.unpark(g, source, parked, oldest)
  if #parked > 0 then redis.call('HSET', 'framedb:group:' .. g, field.blocker .. source, digits(oldest)) end

  -- If the stage has given up spread, only the source's next owner can finish the older frames.
  local next_owner = redis.call('HGET', 'framedb:group:' .. g, field.next_owner .. source)
  if next_owner and order.has_only_parked(g, source) then give(g, source, next_owner) end
end

-- advance_all calls advance for a set of sources.
function order.advance_all(g, sources)
  for source in pairs(sources) do order.advance(g, source, 0) end
end

-- flush hands on all parked frames of a source.
function order.flush(g, source) order.unpark(g, source, order.parked(g, source), math.huge) end

-- forward hands a frame on if it is the oldest, and parks it otherwise.
function order.forward(g, c, entry, step, wait)
  local source = source_of((select(5, parse(entry))))
  local mark = tonumber(step.mark)
  if not order.is_blocked(g, source, mark) and mark <= order.oldest_unfinished(g, source, {}) then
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
