-- The pace of a run: which frames are unfinished, and how many frames and bytes may be. This file
-- continues awaited.lua.
-- luacheck: read globals announced awaited counter digits field frame_bytes holders leg_of legs_of parse source_of
-- luacheck: read globals stored_bytes unacknowledged
-- luacheck: ignore 241/pace (used by run.lua)

-- The windows are wire.RunWindow and wire.MaxRunWindow.
local pace = {least_window = 64, most_window = 4096, reshare_ms = 200}

-- unfinished returns the entries that the awaited groups of a leg have not acknowledged, by the names of
-- their frames without the source.
function pace.unfinished(leg)
  local found = {}
  local function add(entries)
    for _, entry in ipairs(entries) do
      local frame = select(5, parse(entry))
      if source_of(frame) == leg.source then found[frame:sub(#leg.source + 1)] = entry end
    end
  end

  for g in pairs(leg.awaited) do
    add(redis.call('LRANGE', 'framedb:waiting:' .. g .. ':' .. leg.source, 0, -1))
    for _, c in ipairs(holders(g, leg.source)) do add(redis.call('HVALS', 'framedb:held:' .. c)) end
  end
  return found
end

-- has_missed reports whether an awaited group has missed a frame whose name is not kept.
function pace.has_missed(run, leg, g)
  local it = leg.awaited[g]
  local missed = announced(leg.source) - counter(g, field.acknowledged, leg.source) - unacknowledged(g, leg.source)
  local named = redis.call('HGET', awaited.key(g, leg.source), 'named')
  if named and it.missed_before then return missed > it.missed_before + named end

  return run.missed ~= nil or missed > leg.first - it.base
end

-- add_progress sets unfinished, given_up and missed in a report. Frames have their names on the run's own source.
function pace.add_progress(report, run)
  local given_up = {}
  report.unfinished, report.missed = {}, announced(run.source) - run.first < run.frames

  for _, leg in ipairs(legs_of(run)) do
    for name in pairs(pace.unfinished(leg)) do report.unfinished[run.source .. name] = true end

    for g in pairs(leg.awaited) do
      report.missed = report.missed or pace.has_missed(run, leg, g)
      local all = redis.call('HGETALL', awaited.given_up(g, leg.source))
      for i = 1, #all, 2 do
        local message = redis.call('HGET', awaited.messages(g, leg.source), all[i]) or nil
        table.insert(given_up, {frame = run.source .. all[i], group = g, reason = all[i + 1], message = message})
      end
    end
  end

  if #given_up > 0 then report.given_up = given_up end
end

-- forget_noted deletes the names of frames that were given up, once the writer has them.
function pace.forget_noted(run, frames)
  for _, leg in ipairs(legs_of(run)) do
    for g in pairs(leg.awaited) do
      for _, frame in ipairs(frames) do
        redis.call('HDEL', awaited.given_up(g, leg.source), frame:sub(#run.source + 1))
        redis.call('HDEL', awaited.messages(g, leg.source), frame:sub(#run.source + 1))
      end
    end
  end
end

-- window returns how many unfinished frames give each consumer the batch that it works on, and its next one.
function pace.window(run)
  local sum = 0
  for _, leg in ipairs(legs_of(run)) do
    local most = 0
    for g in pairs(leg.awaited) do
      local wanted = 0
      for _, c in ipairs(redis.call('HKEYS', 'framedb:members:' .. g)) do wanted = wanted + math.max(1, counter(g, field.batch, c)) end
      most = math.max(most, wanted)
    end
    sum = sum + most
  end
  return math.min(pace.most_window, math.max(pace.least_window, 2 * sum))
end

-- weigh returns the bytes of a run's unfinished frames, and how many of them its stages have added, as
-- named data or as copies.
function pace.weigh(run)
  local total, added, seen = 0, 0, {}
  for _, leg in ipairs(legs_of(run)) do
    for name, entry in pairs(pace.unfinished(leg)) do
      local frame, sizes = select(5, parse(entry))
      local bytes = frame_bytes(entry)
      total = total + bytes
      added = added + (seen[name] and bytes or stored_bytes(frame, sizes:match(',%?.*') or ''))
      seen[name] = true
    end
  end
  return total, added
end

-- give_room divides half of a run's share among its awaited stages, for their named data.
function pace.give_room(run)
  for _, leg in ipairs(run.stages or {}) do
    if leg_of(run, leg.parent).awaited[leg.stage] then
      redis.call('HSET', awaited.key(leg.stage, leg.parent), 'target', leg.source, 'room', digits(run.share / 2 / #run.stages))
    end
  end
end

-- share_memory sets how many bytes a run holds, and its share: how many it may hold. All runs together get
-- half of the memory that nothing else uses. The rest is for the one frame that each may always write,
-- because a program may acknowledge a frame of one run only after it has written to another.
function pace.share_memory(run, backlog)
  if run.beat - (run.shared_at or 0) < pace.reshare_ms then return end

  local info = redis.call('INFO', 'memory')
  local function number(name) return tonumber(info:match('\n' .. name .. ':(%d+)') or 0) end
  local limit, used = number('maxmemory'), number('used_memory') - number('mem_not_counted_for_evict')
  run.shared_at, run.share = run.beat, nil
  if limit == 0 then return end

  -- A group may have a long queue from before the run. The writer waits for that anyway.
  run.bytes, run.added = 0, 0
  if backlog <= 2 * pace.most_window then run.bytes, run.added = pace.weigh(run) end

  local all, count, held, claimed = redis.call('HGETALL', 'framedb:runs'), 1, run.bytes, 0
  for i = 1, #all, 2 do
    if all[i] ~= run.source then -- decoding would take too long with hundreds of runs
      local bytes, share = tonumber(all[i + 1]:match('"bytes":(%d+)') or 0), tonumber(all[i + 1]:match('"share":(%d+)') or 0)
      count, held, claimed = count + 1, held + bytes, claimed + math.max(bytes, share)
    end
  end

  local budget = (limit - math.max(0, used - held)) / 2
  run.share = math.max(1, math.floor(math.min(limit / 4, budget / count, budget - claimed)))
  pace.give_room(run)
end

