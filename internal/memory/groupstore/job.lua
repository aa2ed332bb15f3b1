-- Jobs: runs that resume one another. The next run sends again what an interrupted one has left, so only the
-- consumers that the writer has seen get a run's frames. This file continues run_end.lua.
-- luacheck: read globals count_until drop_entry field first_mark leg_of order witnesses
-- luacheck: globals job
--
-- While a job's run awaits G on S, the field J<S> in the hash of G is "<the run's source> <its ID>".
-- A run that is over has resumed once its job has started another one.

job.most_discarded = 256 -- in one step

-- admits reports whether a consumer may get the frames of a source. running is the value of field.job.
function job.admits(g, source, c, running)
  local origin, id = running:match('^(%S+) (%S+)$')
  if redis.call('SISMEMBER', witnesses({id = id}, {source = source}), c) == 1 then return true end
  if (redis.call('HGET', 'framedb:runs', origin) or ''):find('"id":"' .. id .. '"', 1, true) then return false end

  redis.call('HDEL', 'framedb:group:' .. g, field.job .. source) -- library 11 has ended the run
  return true
end

-- note_resumed marks the runs that a new run of the job continues.
function job.note_resumed(runs, id)
  for _, run in ipairs(runs) do
    if run.job == id and run.error and not run.resumed then run.resumed, runs.changed = true, true end
  end
end

-- is_interrupted reports whether a job's run has ended before an awaited group could finish a leg.
function job.is_interrupted(g, run, leg) return run.job and run.over and leg.awaited[g] and not leg.finished[g] end

-- is_abandoned reports whether no consumer of the group is to get the rest of an interrupted leg.
function job.is_abandoned(g, run, leg)
  if run.resumed then return true end

  for _, c in ipairs(redis.call('HKEYS', 'framedb:members:' .. g)) do
    if redis.call('SISMEMBER', witnesses(run, leg), c) == 1 then return false end
  end
  return true
end

-- marks_of returns the bounds of a leg's frames in a group's queue: the last mark before them, and their last one.
-- A stage may forward frames of earlier runs after this one has begun.
function job.marks_of(g, runs, run, leg)
  local before = tonumber(leg.before) or run.created * 1000
  for _, other in ipairs(runs) do
    if other == run then break end

    local earlier = leg_of(other, leg.source)
    if earlier and not earlier.finished[g] then before = math.max(before, tonumber(earlier.last) or math.huge) end
  end
  return before, tonumber(leg.last) or math.huge
end

-- excuse keeps the runs after one from answering for n frames of that one.
function job.excuse(g, runs, run, source, n)
  for i = #runs, 1, -1 do
    if runs[i] == run then return end

    local leg = leg_of(runs[i], source)
    local it = leg and leg.awaited[g]
    if it then it.base, it.missed_before = it.base - n, it.missed_before and it.missed_before + n end
  end
end

-- discard drops frames of a leg from the front of a group's queue. It returns true if further ones follow.
function job.discard(g, runs, run, leg)
  local list = 'framedb:waiting:' .. g .. ':' .. leg.source
  local before, last = job.marks_of(g, runs, run, leg)
  local left = first_mark(g, leg.source, before) > before and count_until(list, last) or 0
  if left == 0 then return false end

  local entries = redis.call('LPOP', list, math.min(left, job.most_discarded))
  for _, entry in ipairs(entries) do drop_entry(g, leg.source, entry) end
  job.excuse(g, runs, run, leg.source, #entries)
  runs.changed = true

  order.advance(g, leg.source, 0) -- parked frames may have waited for these
  return left > #entries
end
