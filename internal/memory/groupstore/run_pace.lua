-- The pace of a run: which frames are unfinished, and how many frames and bytes may be. This file
-- continues awaited.lua.
-- luacheck: read globals announced awaited count_prefix counter digits field frame_bytes holders leg_of legs_of parse source_of
-- luacheck: read globals stored_bytes unacknowledged
-- luacheck: ignore 241/pace (used by run.lua)

-- The windows are wire.RunWindow and wire.MaxRunWindow.
local pace = {least_window = 64, most_window = 4096, reshare_ms = 200, queue_samples = 32, held_samples = 8}

-- places returns the keys that may have a group's unfinished entries of a source; see place in run_progress.go.
function pace.places(g, source)
  local all = {{source = source, key = 'framedb:waiting:' .. g .. ':' .. source, queue = true}}
  for _, c in ipairs(holders(g, source)) do table.insert(all, {source = source, key = 'framedb:held:' .. c}) end
  return all
end

-- add_places sets version and places in a report. Frames become unfinished only by an announcement, so equal
-- counts stand for the same frames.
function pace.add_places(report, run)
  local counts, places = {run.id}, {}
  for _, leg in ipairs(legs_of(run)) do
    local groups = {}
    for g in pairs(leg.awaited) do table.insert(groups, g) end
    table.sort(groups)

    table.insert(counts, announced(leg.source))
    for _, g in ipairs(groups) do
      table.insert(counts, unacknowledged(g, leg.source))
      for _, place in ipairs(pace.places(g, leg.source)) do table.insert(places, place) end
    end
  end

  report.version, report.places = table.concat(counts, ' '), report.backlog > 0 and places or nil
end

-- has_missed reports whether an awaited group has missed a frame whose name is not kept.
function pace.has_missed(run, leg, g)
  local it = leg.awaited[g]
  local missed = announced(leg.source) - counter(g, field.acknowledged, leg.source) - unacknowledged(g, leg.source)
  local named = redis.call('HGET', awaited.key(g, leg.source), 'named')
  if named and it.missed_before then return missed > it.missed_before + named end

  return run.missed ~= nil or missed > leg.first - it.base
end

-- add_progress sets given_up and missed in a report. Frames have their names on the run's own source.
function pace.add_progress(report, run)
  local given_up = {}
  report.missed = announced(run.source) - run.first < run.frames

  for _, leg in ipairs(legs_of(run)) do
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

-- sample returns some entries of a place, and for how many entries each one stands.
function pace.sample(place)
  if not place.queue then
    local found, entries = redis.call('HRANDFIELD', place.key, pace.held_samples, 'WITHVALUES'), {}
    for i = 2, #found, 2 do table.insert(entries, found[i]) end
    return entries, #entries < pace.held_samples and 1 or redis.call('HLEN', place.key) / #entries
  end

  local length, entries = redis.call('LLEN', place.key), {}
  local n = math.min(length, pace.queue_samples)
  for i = 1, n do entries[i] = redis.call('LINDEX', place.key, math.floor((i - 0.5) * length / n)) end
  return entries, length / n
end

-- is_copy reports whether a leg before the given one still has a frame of that name.
function pace.is_copy(run, leg, name)
  for _, earlier in ipairs(legs_of(run)) do
    if earlier == leg then return false end
    if redis.call('EXISTS', count_prefix .. earlier.source .. name) == 1 then return true end
  end
end

-- weigh_group estimates weigh for the unfinished frames of one group.
function pace.weigh_group(run, leg, g)
  local total, added = 0, 0
  for _, place in ipairs(pace.places(g, leg.source)) do
    local entries, factor = pace.sample(place)
    for _, entry in ipairs(entries) do
      local frame, sizes = select(5, parse(entry))
      if source_of(frame) == leg.source then
        local bytes, is_copy = frame_bytes(entry), pace.is_copy(run, leg, frame:sub(#leg.source + 1))
        total = total + factor * bytes
        added = added + factor * (is_copy and bytes or stored_bytes(frame, sizes:match(',%?.*') or ''))
      end
    end
  end
  return total, added
end

-- weigh estimates the bytes of a run's unfinished frames, and how many of them its stages have added, as
-- named data or as copies. The groups of a leg share their frames, so the slowest one counts.
function pace.weigh(run)
  local total, added = 0, 0
  for _, leg in ipairs(legs_of(run)) do
    local most, most_added = 0, 0
    for g in pairs(leg.awaited) do
      local bytes, bytes_added = pace.weigh_group(run, leg, g)
      most, most_added = math.max(most, bytes), math.max(most_added, bytes_added)
    end
    total, added = total + most, added + most_added
  end
  return math.floor(total), math.floor(added)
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

