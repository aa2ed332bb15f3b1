-- Delivery of frames to consumers. This file continues group.lua, which describes the keys.
-- luacheck: read globals field count_until digits drop finish gaps is_marked log_result make_ready mark_at micros millis named_by note parse record report_again reported returned_key source_of stamp subscriptions
-- luacheck: globals callbacks
-- luacheck: ignore 211/unreported 211/forget 212/keys 221/stands_at_end (used by later files, and called by Redis)

local max_deliveries, keep_failed = 3, 10000
-- recheck_ms is how often a consumer with keep_last 1 asks while a returned frame waits.
-- No notification tells it that a newer frame has replaced that one.
local recheck_ms = 50

local order = {} -- see order.lua
local awaited = {} -- see awaited.lua
local job = {} -- see job.lua
local returned = {} -- see returned.lua

-- give assigns a source to c, or unassigns it if c is ''.
local function give(g, source, c)
  local group = 'framedb:group:' .. g
  local old = redis.call('HGET', group, field.owner .. source) or ''
  redis.call('HDEL', group, field.next_owner .. source, field.handover .. source)
  if old == c then return end
  if c == '' then redis.call('HDEL', group, field.owner .. source) else redis.call('HSET', group, field.owner .. source, c) end
  if redis.call('ZREM', 'framedb:ready:' .. g .. ':' .. old, source) == 1 then make_ready(g, source) end
end

-- settle records that a frame is no longer pending, and completes a waiting handover. It returns true
-- if other frames of the source are pending.
local function settle(g, source, mark)
  local group = 'framedb:group:' .. g
  if redis.call('HINCRBY', group, field.pending .. source, -1) > 0 then
    local others = 'framedb:pending:' .. g .. ':' .. source
    if redis.call('ZREM', others, mark) == 0 then -- it was the oldest
      local first, since = unpack(redis.call('ZPOPMIN', others))
      redis.call('HSET', group, field.pending_since .. source, since or stamp(), field.first_pending .. source, first or 0)
    end
    return true
  end
  redis.call('HDEL', group, field.pending .. source, field.pending_since .. source, field.first_pending .. source)
  local new = redis.call('HGET', group, field.next_owner .. source)
  if new then give(g, source, new) end
end

-- restart makes the source's next frame report that the group was lost.
local function restart(g, source) redis.call('HSET', 'framedb:group:' .. g, field.restart .. source, 1) end

-- unreported returns how many missed frames the source's next frame will report, and
-- whether a restart is still to be acknowledged.
local function unreported(g, source)
  local n = redis.call('HMGET', 'framedb:group:' .. g, field.dropped .. source, field.lost .. source, reported(source), field.restart .. source)
  return (n[1] or 0) + (n[2] or 0) - (n[3] or 0), n[4] ~= false
end

-- forget deletes what the group's hash knows about a source.
local function forget(g, source)
  redis.call('SREM', 'framedb:awaited', g .. ' ' .. source .. ' failed')
  local fields = {reported(source), field.ends .. source, field.has_gaps .. source, field.results .. source}
  for letter in ('honwadflrzmquxPHLWJ'):gmatch('.') do fields[#fields + 1] = letter .. source end
  redis.call('HDEL', 'framedb:group:' .. g, unpack(fields))
  redis.call('DEL', gaps.key(g, source), order.turns(g, source))
end

-- skip counts a frame that the group gives up, as failed, lost or without its size.
local function skip(g, letter, source, frame, reason)
  note(g, letter, source)
  awaited.give_up(g, letter, source, frame, reason)
  if letter ~= field.lost then report_again(g, source, '1') end
  redis.call('HSET', 'framedb:group:' .. g, field.skipped_at .. source, stamp())
end

-- withdraw passes the reports of a frame that was not acknowledged to the next delivery.
local function withdraw(g, source, mark, dropped)
  report_again(g, source, dropped)

  local before, restarted = gaps.carried(g, source, mark)
  if restarted then restart(g, source) end
  if before > 0 then redis.call('HDEL', 'framedb:group:' .. g, field.dropped_before .. mark) end
  gaps.put(g, source, 0, before, false)
end

-- counted returns how many of an entry's deliveries count towards the limit, and the
-- leading zeros that stand for the others.
local function counted(deliveries)
  local zeros = deliveries:match('^(0*)%d')
  return deliveries - #zeros, zeros
end

-- fail releases a frame that was delivered too often and records the failure. Without a reason,
-- that of an earlier return counts.
local function fail(g, entry, reason)
  local mark, _, _, _, frame, sizes = parse(entry)
  local earlier = returned.forget(g, mark)
  reason = reason or earlier

  finish(mark, frame, sizes)
  skip(g, field.failed, source_of(frame), frame, reason)
  redis.call('RPUSH', 'framedb:failed', cjson.encode({group = g, frame = frame, mark = mark, at = millis()}))
  redis.call('LTRIM', 'framedb:failed', -keep_failed, -1)
  record({kind = 'frame_failed', group = g, frame = frame, file = returned.file_of(entry), reason = reason})
end

-- requeue inserts an entry into a queue, behind older frames that were returned before it.
local function requeue(list, mark, entry)
  mark = tonumber(mark)
  if mark_at(list, 0) > mark then return redis.call('LPUSH', list, entry) end
  redis.call('LINSERT', list, 'AFTER', redis.call('LINDEX', list, count_until(list, mark) - 1), entry)
end

-- postpone pauses a source for delay milliseconds while the frame, or an older one, is
-- first in its queue. It never shortens a pause.
local function postpone(g, source, mark, delay)
  local group, now = 'framedb:group:' .. g, millis()
  local last, due = (redis.call('HGET', group, field.postponed .. source) or '0 0'):match('^(%d+) (%d+)$')
  if tonumber(due) <= now then last = 0 end
  redis.call('HSET', group, field.postponed .. source, string.format('%.0f %.0f', math.max(last, mark), math.max(due, now + delay)))
end

-- put_back returns frames of c to the queue and returns their number. If unused is set,
-- their delivery does not count. Otherwise the optional table how applies: delay (in milliseconds),
-- is_backoff (the program has not chosen the delay) and reason.
local function put_back(g, c, marks, unused, how)
  how = how or {delay = 0}
  table.sort(marks, function(a, b) return tonumber(a) > tonumber(b) end)
  local held, keep, sources, n = 'framedb:held:' .. c, tonumber(redis.call('HGET', 'framedb:group:' .. g, 'keep')), {}, 0
  local busy = {}
  for _, m in ipairs(marks) do
    local entry = redis.call('HGET', held, m)
    if entry then
      local mark, deliveries, dropped, _, frame, _, tail = parse(entry)
      local source = source_of(frame)
      redis.call('HDEL', held, m)
      busy[source] = settle(g, source, mark)
      withdraw(g, source, mark, dropped)
      if unused then deliveries = '0' .. deliveries end
      if counted(deliveries) >= max_deliveries then
        fail(g, entry, how.reason)
      else
        requeue('framedb:waiting:' .. g .. ':' .. source, mark, mark .. ' ' .. deliveries .. ' 0 ' .. tail)
        if not unused then
          local is_alone = returned.note(g, c, source, mark, how)
          if how.delay > 0 and not is_alone then postpone(g, source, mark, how.delay) end
        end
        sources[#sources + 1] = source
      end
      n = n + 1
    end
  end
  for _, source in ipairs(sources) do
    drop(g, source, keep)
    make_ready(g, source)
  end
  order.advance_all(g, busy)
  return n
end

-- ack releases the frames of c whose marks start at args[first], and adds them to the
-- counter named by letter. Returns their number, and the set of their sources that have further pending frames.
-- forwarded is the format and the meta of a frame that a stage hands on.
local function ack(g, c, letter, args, first, forwarded)
  local group, held, n, busy = 'framedb:group:' .. g, 'framedb:held:' .. c, 0, {}
  for i = first, #args do
    local entry = redis.call('HGET', held, args[i])
    if entry then
      local mark, deliveries, dropped, time, frame, sizes = parse(entry)
      local source = source_of(frame)
      redis.call('HDEL', held, args[i])
      if deliveries ~= '1' then redis.call('DEL', returned_key(g, mark)) end
      finish(mark, frame, sizes)
      busy[source] = settle(g, source, mark)
      if letter == field.acknowledged then
        note(g, letter, source)
        local before, restarted, results = gaps.carried(g, source, mark)
        if results then log_result(results, mark, time, restarted, forwarded) end
        if restarted then redis.call('HDEL', group, field.restart .. source) end
        if before > 0 then redis.call('HDEL', group, field.dropped_before .. mark) end
        gaps.pass_on(g, source, dropped + before, restarted)
      else
        skip(g, letter, source, frame)
        withdraw(g, source, mark, dropped)
      end
      n = n + 1
    end
  end
  return n, busy
end

-- session_of returns the session in a consumer's description, if there is one.
local function session_of(info) return info and info:match('"session":"(%w+)"') end

-- has_moved reports whether the consumer with this description has a newer session.
local function has_moved(info, session) return (session_of(info) or session) ~= session end

-- The functions below share the state of one group_take in a table: g, c, now (ms), ready
-- (a key), names (see named_by; only if the group's consumers share ready), live (keep_last is 1),
-- moved (sources may be held back), last (the last mark of the current source that may overtake a returned
-- frame), and the results:
-- taken (entries), restarted (marks), before (marks, each followed by its dropped_before), retry (ms),
-- drained (ready was emptied), and aside (sources to put back into ready, with their scores).

-- first_mark returns the mark of a source's next frame, or infinity. It skips the frames up to the mark last
-- that are gone, so that next_entry cannot pass that limit.
local function first_mark(g, source, last)
  local list = 'framedb:waiting:' .. g .. ':' .. source
  while true do
    local entry = redis.call('LINDEX', list, 0)
    if not entry then return math.huge end
    local mark, _, dropped, _, frame = parse(entry)
    if tonumber(mark) > last or is_marked(frame, mark) then return tonumber(mark) end
    redis.call('LPOP', list)
    skip(g, field.lost, source, frame)
    report_again(g, source, dropped)
  end
end

-- is_held reports whether a source's next frame waits for frames on another cluster; see move.lua.
local function is_held(g, source)
  if redis.call('HEXISTS', 'framedb:moved:' .. g, source) == 0 then return false end
  local last = tonumber(redis.call('HGET', subscriptions(g), 'until ' .. source) or -1)
  local first = first_mark(g, source, last)
  return first > last and first < math.huge
end

local stands_at_end -- see run_end.lua

-- is_paused reports whether a source delivers nothing for now: it is moving between
-- consumers or clusters, a job's writer has not seen the consumer, the end of a run comes first, a run has no room
-- for the stage's data, or its first frame was returned with a delay.
local function is_paused(t, source)
  local group = 'framedb:group:' .. t.g
  local handover, pause, origin, data_bytes, running = unpack(redis.call('HMGET', group,
    field.handover .. source, field.postponed .. source, field.ends .. source, field.data_bytes .. source, field.job .. source))
  t.last = t.moved and 0 or math.huge
  if handover and t.now < tonumber(handover) then
    t.retry = math.min(t.retry or math.huge, handover - t.now)
    return true
  end
  if running and not job.admits(t.g, source, t.c, running) then
    t.retry = math.min(t.retry or recheck_ms, recheck_ms)
    return true
  end
  if t.moved and is_held(t.g, source) or origin and stands_at_end(t, source, origin) then return true end
  if data_bytes and awaited.lacks_room(t.g, source, data_bytes) then
    t.retry = math.min(t.retry or recheck_ms, recheck_ms)
    return true
  end
  if not pause then return false end
  local last, due = pause:match('^(%d+) (%d+)$')
  local left = due - t.now
  if left <= 0 then redis.call('HDEL', group, field.postponed .. source) end
  if left <= 0 or mark_at('framedb:waiting:' .. t.g .. ':' .. source, 0) > tonumber(last) then return false end
  t.retry = math.min(t.retry or left, t.live and recheck_ms or left, left)
  return true
end

-- next_source pops the consumer's next source from ready that is neither paused nor in full, and
-- returns it with its score.
local function next_source(t, full)
  while true do
    local source, at = unpack(redis.call('ZPOPMIN', t.ready))
    if not source or not (full[source] or t.names and not t.names(source) or is_paused(t, source)) then return source, at end
    t.aside[source] = at
  end
end

-- behind_returned removes and returns the first entry of a source that is not held back. No notification
-- announces a frame that arrives behind such entries, so the consumer asks again, the later the more there are.
local function behind_returned(t, source)
  local list, passed = 'framedb:waiting:' .. t.g .. ':' .. source, 1
  while passed < returned.most_passed do
    local entry = redis.call('LINDEX', list, passed)
    if not entry then break end

    local mark, deliveries = parse(entry)
    if tonumber(mark) > t.last then break end
    if counted(deliveries) == 0 or not returned.is_held_back(t, source, mark) then
      redis.call('LREM', list, 1, entry)
      return entry
    end
    passed = passed + 1
  end
  t.retry = math.min(t.retry or math.huge, 5 + passed)
end

-- next_entry removes the source's next entry, and skips those whose frames are gone. It also returns
-- whether the frame may be at fault, and whether only frames that are held back remain.
local function next_entry(t, source)
  local list = 'framedb:waiting:' .. t.g .. ':' .. source
  while true do
    local entry = redis.call('LPOP', list)
    if not entry then return end

    local mark, deliveries, dropped, _, frame = parse(entry)
    if counted(deliveries) > 0 and returned.is_held_back(t, source, mark) then
      redis.call('LPUSH', list, entry)
      entry = behind_returned(t, source)
      if not entry then return nil, false, true end
      mark, deliveries, dropped, _, frame = parse(entry)
    end

    if is_marked(frame, mark) then return entry, counted(deliveries) > 0 end
    skip(t.g, field.lost, source, frame)
    report_again(t.g, source, dropped)
  end
end

-- deliver gives a frame to the consumer, with the reports that no pending frame carries.
local function deliver(t, source, entry)
  local group = 'framedb:group:' .. t.g
  local mark, deliveries, dropped, _, _, _, tail = parse(entry)
  local n = redis.call('HMGET', group, field.dropped .. source, field.lost .. source, reported(source), field.restart .. source, field.has_gaps .. source)
  local all, now = (n[1] or 0) + (n[2] or 0), string.format('%.0f', t.now)
  local missed = math.max(0, all - (n[3] or 0))
  if missed > 0 then redis.call('HSET', group, reported(source), all, field.reported_at .. source, now) end
  if deliveries ~= '0' then note(t.g, field.redelivered, source) end
  entry = string.format('%s %s%d %.0f ', mark, select(2, counted(deliveries)), deliveries + 1, dropped + missed) .. tail
  redis.call('HSET', 'framedb:held:' .. t.c, mark, entry)
  local alone = redis.call('HINCRBY', group, field.pending .. source, 1) == 1
  if alone then
    redis.call('HSET', group, field.pending_since .. source, now, field.first_pending .. source, mark)
  else
    redis.call('ZADD', 'framedb:pending:' .. t.g .. ':' .. source, now, mark)
  end

  local before, restarted = 0, false
  if n[5] then before, restarted = gaps.take(t.g, source, tonumber(mark)) end
  if before > 0 then
    redis.call('HSET', group, field.dropped_before .. mark, digits(before))
    table.insert(t.before, mark)
    table.insert(t.before, digits(before))
  end

  if restarted or n[4] == '1' or (n[4] and alone) then -- library 6 finishes a frame without resetting x
    redis.call('HSET', group, field.restart .. source, mark)
    t.restarted[#t.restarted + 1] = mark
  end
  t.taken[#t.taken + 1] = entry
end

-- take delivers up to n frames, round-robin over the sources. A frame that may be at fault
-- comes alone. With keep_last 1, it takes no second frame of a source, nor one of those
-- that are named in batch.
local function take(t, n, turn, batch)
  local full = {}
  for source in (t.live and batch or ''):gmatch('%S+') do full[source] = true end
  while #t.taken < n do
    local source, at = next_source(t, full)
    t.drained = not source
    if t.drained then return end
    local list = 'framedb:waiting:' .. t.g .. ':' .. source
    local entry, suspect, is_stalled = next_entry(t, source)
    if suspect and #t.taken > 0 then
      requeue(list, (parse(entry)), entry)
      t.aside[source] = at
      return
    end
    if entry then deliver(t, source, entry) end
    full[source] = t.live
    if is_stalled then
      t.aside[source] = at
    elseif redis.call('EXISTS', list) == 1 then
      redis.call('ZADD', t.ready, turn + #t.taken, source)
    end
    if suspect then return end
  end
end

-- group_take delivers waiting frames. ARGV: G, C, its session, the number of frames, the
-- most that C may hold, the sources of the batch so far, and marks to acknowledge first.
-- Returns the entries, the marks of those that report a restart, the milliseconds after which
-- a paused source may have a frame (or 0), 1 if further frames wait, and t.before.
function callbacks.group_take(keys, args)
  local g, c, n = args[1], args[2], tonumber(args[4])
  local _, busy = ack(g, c, field.acknowledged, args, 7)
  order.advance_all(g, busy)
  local info = redis.call('HGET', 'framedb:members:' .. g, c)
  if not info then return redis.error_reply('GONE it expired') end
  if has_moved(info, args[3]) then return redis.error_reply('SUPERSEDED by another session') end
  local held = redis.call('HLEN', 'framedb:held:' .. c)
  if held + n > tonumber(args[5]) then return redis.error_reply('HOLDS too many') end

  local spread, keep, batch = unpack(redis.call('HMGET', 'framedb:group:' .. g, 'spread', 'keep', field.batch .. c))
  local wanted = held + (keep == '1' and math.min(n, 1) or n)
  if wanted > tonumber(batch or 1) then redis.call('HSET', 'framedb:group:' .. g, field.batch .. c, wanted) end

  local turn = micros()
  local t = {
    g = g, c = c, now = math.floor(turn / 1000), ready = 'framedb:ready:' .. g .. ':' .. (spread == '1' and '' or c),
    live = keep == '1', moved = redis.call('EXISTS', 'framedb:moved:' .. g) == 1, taken = {}, restarted = {}, before = {}, aside = {},
    names = spread == '1' and named_by(info),
  }
  take(t, n, turn, args[6])
  for source, at in pairs(t.aside) do redis.call('ZADD', t.ready, at, source) end
  return {t.taken, t.restarted, t.retry or 0, t.drained and not next(t.aside) and 0 or redis.call('EXISTS', t.ready), t.before}
end

-- group_ack releases frames. ARGV: G, C, the counter's letter, marks. Returns how many of
-- them C held.
function callbacks.group_ack(keys, args)
  local n, busy = ack(args[1], args[2], args[3], args, 4)
  order.advance_all(args[1], busy)
  return n
end

-- group_nack calls put_back. ARGV: G, C, its session, unused (0 or 1), the delay, 1 if that is a
-- backoff, the reason, marks.
function callbacks.group_nack(keys, args)
  if has_moved(redis.call('HGET', 'framedb:members:' .. args[1], args[2]), args[3]) then
    return redis.error_reply('SUPERSEDED by another session')
  end
  local marks = {}
  for i = 8, #args do marks[#marks + 1] = args[i] end
  local how = {delay = tonumber(args[5]), is_backoff = args[6] == '1', reason = args[7] ~= '' and args[7] or nil}
  return put_back(args[1], args[2], marks, args[4] == '1', how)
end
