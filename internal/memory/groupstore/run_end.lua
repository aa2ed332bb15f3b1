-- The records of runs, and their ends as groups see them. An end stands in a group's queue behind the
-- run's last mark: no consumer gets a later frame before it has had the end. This file continues
-- member.lua, and run.lua has the writer's side.
-- luacheck: read globals field announced count_until first_mark handover_ms job mark_at millis named_by order parse recheck_ms source_of
-- luacheck: globals callbacks spared stands_at_end
-- luacheck: ignore 211/forget_witnesses 212/keys (used by later files, and called by Redis)
--
--    framedb:runs               hash: the JSON of each source's run, until that is over
--    framedb:runs:over          hash: the JSON of each source's last run that is over
--    framedb:runs:earlier:<S>   list: the runs before that one whose ends are still due
--    framedb:awaited            set: "<G> <S>" while G must lose no frame of S, and "<G> <S> failed"
--                               while it may have frames of a failed run
--    framedb:witnesses:<S>:<R>  set: each C that gets the end of run R, and +C once it has passed it
--
-- A run has the fields id, created and beat (when its writer first and last called), and frames
-- (as the writer counts them). From its beginning on it has first (the frames announced before), before (the last mark then),
-- awaited (by group: base, see finish_group; since when it is alone, without a consumer; and how many
-- frames are spared after a failure) and finished (by group: its error or ''). When no frame follows,
-- it has last (a mark) and stored (the frames announced during the run). error concerns all groups,
-- and missed an awaited one. A run that can be resumed has job, and answered once its writer knows its end.
--
-- A *leg* is the part of a run on one source: the run itself, or one of its stages. Those have the
-- fields from first to error, and source, parent and stage. A parent comes before its stages. After the
-- run, an open leg has alone: since when its stage has no consumer.
--
-- Channel framedb:run:<G> names each source whose run has begun, or has ended for G.

local keep_runs = 32 -- of one source
-- stage_absence_ms is how long the readers of a stage without a consumer wait for the end of a run that is over.
local stage_absence_ms = 10000

-- runs_of returns the runs of a source, the oldest first. Only the last one may not be over.
local function runs_of(source)
  local runs = redis.call('LRANGE', 'framedb:runs:earlier:' .. source, 0, -1)
  for _, key in ipairs({'framedb:runs:over', 'framedb:runs'}) do runs[#runs + 1] = redis.call('HGET', key, source) or nil end
  for i, text in ipairs(runs) do
    runs[i] = cjson.decode(text)
    runs[i].source = source
  end
  runs.source = source
  return runs
end

local function legs_of(run) return run.awaited and {run, unpack(run.stages or {})} or {} end

local function leg_of(run, source)
  for _, leg in ipairs(legs_of(run)) do
    if leg.source == source then return leg end
  end
end

local function witnesses(run, leg) return 'framedb:witnesses:' .. leg.source .. ':' .. run.id end

local function forget_witnesses(run)
  for _, leg in ipairs(legs_of(run)) do redis.call('UNLINK', witnesses(run, leg)) end
end

local function receivers(source)
  local names = {}
  for _, g in ipairs(redis.call('HKEYS', 'framedb:groups:' .. source)) do
    if g ~= '' then names[#names + 1] = g end
  end
  return names
end

-- consumers_of returns the consumers of a group that name a source. asked is as in named_by.
local function consumers_of(g, source, asked)
  local all, found = redis.call('HGETALL', 'framedb:members:' .. g), {}
  for i = 1, #all, 2 do
    if named_by(all[i + 1], asked)(source) then found[#found + 1] = all[i] end
  end
  return found
end

local function counter(g, letter, source) return tonumber(redis.call('HGET', 'framedb:group:' .. g, letter .. source) or 0) end

local function unacknowledged(g, source)
  return redis.call('LLEN', 'framedb:waiting:' .. g .. ':' .. source) + counter(g, field.pending, source)
end

-- holders returns those who may hold a group's pending frames of a source.
local function holders(g, source)
  local all = redis.call('HKEYS', 'framedb:members:' .. g)
  table.insert(all, order.holder(g, source))
  return all
end

-- has_finished reports whether a group is done with the frames of a leg.
local function has_finished(g, leg)
  if not leg.last or mark_at('framedb:waiting:' .. g .. ':' .. leg.source, 0) <= tonumber(leg.last) then return false end
  if counter(g, field.pending, leg.source) == 0 then return true end

  -- The oldest pending frame nearly always decides, which saves reading the others.
  local all, oldest = holders(g, leg.source), redis.call('HGET', 'framedb:group:' .. g, field.first_pending .. leg.source)
  for _, c in ipairs(oldest and tonumber(oldest) <= tonumber(leg.last) and all or {}) do
    if redis.call('HEXISTS', 'framedb:held:' .. c, oldest) == 1 then return false end
  end

  for _, c in ipairs(all) do
    for _, entry in ipairs(redis.call('HVALS', 'framedb:held:' .. c)) do
      local mark, _, _, _, frame = parse(entry)
      if source_of(frame) == leg.source and tonumber(mark) <= tonumber(leg.last) then return false end
    end
  end
  return true
end

-- takes_part reports whether a group has a leg's end ahead of it, unless it has finished. A group that
-- begins after a run is over has not.
local function takes_part(g, run, leg)
  return redis.call('HEXISTS', 'framedb:groups:' .. leg.source, g) == 1 and
    (not run.over or redis.call('HEXISTS', 'framedb:group:' .. g, field.ends .. leg.source) == 1)
end

-- is_due reports whether a consumer has a leg's end ahead of it.
local function is_due(c, run, leg)
  local is = redis.call('SMISMEMBER', witnesses(run, leg), c, '+' .. c)
  return is[1] > is[2]
end

local function is_due_in(g, run, leg)
  for _, c in ipairs(redis.call('HKEYS', 'framedb:members:' .. g)) do
    if is_due(c, run, leg) then return true end
  end
  return false
end

-- is_needed reports whether a group or a consumer has yet to get the end of a run that is over.
local function is_needed(run)
  for _, leg in ipairs(legs_of(run)) do
    for _, g in ipairs(receivers(leg.source)) do
      if leg.awaited[g] and not leg.finished[g] and takes_part(g, run, leg) or is_due_in(g, run, leg) then return true end
    end
  end
  return false
end

-- store_runs stores the result of runs_of. Those that are over are written only with runs.changed.
local function store_runs(runs)
  local source, earlier, over = runs.source, 'framedb:runs:earlier:' .. runs.source, {}
  if #runs > 0 and not runs[#runs].over then
    redis.call('HSET', 'framedb:runs', source, cjson.encode(runs[#runs]))
  else
    redis.call('HDEL', 'framedb:runs', source)
  end
  if not runs.changed then return end
  for _, run in ipairs(runs) do over[#over + 1] = run.over and run.awaited and run or nil end
  redis.call('DEL', earlier)
  for i, run in ipairs(over) do
    if i == #over then
      redis.call('HSET', 'framedb:runs:over', source, cjson.encode(run))
    elseif i > #over - keep_runs and is_needed(run) then
      redis.call('RPUSH', earlier, cjson.encode(run))
    else
      forget_witnesses(run)
    end
  end
end

-- notify makes a group's consumers witnesses of a leg, and signals them. For a job, see enroll.
local function notify(g, run, leg)
  for _, c in ipairs(run.job and {} or consumers_of(g, leg.source)) do redis.call('SADD', witnesses(run, leg), c) end
  redis.call('PUBLISH', 'framedb:run:' .. g, run.source)
end

local function close_leg(leg, why)
  leg.last, leg.stored, leg.error = redis.call('GET', 'framedb:mark') or '0', announced(leg.source) - leg.first, why
end

-- excuse keeps later runs from answering for frames of an earlier one that a group has missed.
local function excuse(runs, g, source, missed)
  local all = announced(source) - counter(g, field.acknowledged, source) - unacknowledged(g, source)
  for _, run in ipairs(runs) do
    local leg = leg_of(run, source)
    local it = leg and not leg.finished[g] and leg.awaited[g]
    if it then it.base = it.base - math.max(0, math.min(missed, it.base - leg.first + all)) end
  end
end

-- finish_group ends a leg for one group. An awaited group must have acknowledged what it had
-- when the run began, which is in base, and all frames since.
local function finish_group(runs, g, run, leg)
  local missed = leg.awaited[g] and leg.awaited[g].base + leg.stored - counter(g, field.acknowledged, leg.source) or 0
  local why = missed > 0 and string.format('group %s has not acknowledged %d of the frames; framedb group list shows why', g, missed) or nil
  leg.finished[g], run.missed, runs.changed = run.error or leg.error or why or '', run.missed or why, true
  if why then excuse(runs, g, leg.source, missed) end
  if run.over then return redis.call('PUBLISH', 'framedb:run:' .. g, run.source) end
  redis.call('SREM', 'framedb:awaited', g .. ' ' .. leg.source)
  notify(g, run, leg)
end

-- close_stage closes a stage's leg once the stage has finished its parent's.
local function close_stage(runs, run, leg)
  local parent = leg_of(run, leg.parent)
  local why = parent.finished[leg.stage]
  if not why and parent.last and not takes_part(leg.stage, run, parent) then
    why = 'stage ' .. leg.stage .. ' has expired, was removed, or no longer reads ' .. parent.source
  end
  if why then
    close_leg(leg, why ~= '' and why or nil)
    runs.changed = true
    return
  end

  local alone = run.over and #consumers_of(leg.stage, leg.parent) == 0 and (leg.alone or millis()) or nil
  if alone ~= leg.alone then leg.alone, runs.changed = alone, true end
end

-- absent_stage returns the stage without a consumer that keeps a leg open, if there is one.
local function absent_stage(run, leg)
  if leg.last or not leg.parent then return end
  if leg.alone and millis() - leg.alone >= stage_absence_ms then return leg.stage end
  if unacknowledged(leg.stage, leg.parent) == 0 then return absent_stage(run, leg_of(run, leg.parent)) end
end

-- settle_runs ends the legs of runs for the groups that have finished them.
local function settle_runs(runs)
  for _, run in ipairs(runs) do
    for _, leg in ipairs(legs_of(run)) do
      if leg.parent and not leg.last then close_stage(runs, run, leg) end
      for g in pairs(leg.awaited) do
        if job.is_interrupted(g, run, leg) and job.is_abandoned(g, run, leg) then job.discard(g, runs, run, leg) end
      end
      for _, g in ipairs(leg.last and receivers(leg.source) or {}) do
        if not leg.finished[g] and takes_part(g, run, leg) and has_finished(g, leg) then finish_group(runs, g, run, leg) end
      end
    end
  end
end

-- spared returns how many frames at the front of a queue belong to failed runs that have awaited the group.
function spared(g, source)
  local origin, last, most = redis.call('HGET', 'framedb:group:' .. g, field.ends .. source), 0, 0
  for _, run in ipairs(origin and runs_of(origin) or {}) do
    local leg = leg_of(run, source)
    local it = leg and not leg.finished[g] and leg.awaited[g]
    if it and it.spared then last, most = tonumber(leg.last) or math.huge, most + it.spared end
  end
  if most == 0 then redis.call('SREM', 'framedb:awaited', g .. ' ' .. source .. ' failed') end
  return math.min(most, count_until('framedb:waiting:' .. g .. ':' .. source, last))
end

-- awaits_pending reports whether a leg's end waits for the frames that consumers hold. Some programs
-- acknowledge a frame only after they got the next one, so the wait is bounded unless a further run follows
-- for a group that this one has awaited.
local function awaits_pending(t, runs, run, leg)
  if has_finished(t.g, leg) then return false end
  return leg.awaited[t.g] and run ~= runs[#runs] or t.now - counter(t.g, field.pending_since, leg.source) < handover_ms
end

-- withholds_leg discards the frames of an interrupted job that a consumer must not get. It reports whether
-- further ones are left.
local function withholds_leg(t, runs, run, leg)
  if not run.resumed and redis.call('SISMEMBER', witnesses(run, leg), t.c) == 1 then return false end

  t.last = 0 -- they may still lie behind an older frame that is held back
  local is_left = job.discard(t.g, runs, run, leg)
  if runs.changed then store_runs(runs) end
  return is_left
end

-- stands_at_end reports whether the end of a run comes before a consumer's next frame of a source. t is
-- as in take. A consumer that gets a frame of a run which awaited its group also gets the end, except in a job.
function stands_at_end(t, source, origin)
  local g, runs, due = t.g, runs_of(origin), false
  for _, run in ipairs(runs) do
    local leg = run.over and leg_of(run, source)
    if leg and not leg.finished[g] then
      local last = tonumber(leg.last) or math.huge
      if job.is_interrupted(g, run, leg) then
        if withholds_leg(t, runs, run, leg) then
          t.retry = 1
          return true
        end

        -- The leg stays unfinished, because frames that consumers hold may still come back.
        if first_mark(g, source, last) == math.huge then return false end
      end

      local inherits = not run.job and leg.awaited[g] and mark_at('framedb:waiting:' .. g .. ':' .. source, 0) <= last
      if inherits and redis.call('SADD', witnesses(run, leg), t.c) == 1 then redis.call('PUBLISH', 'framedb:run:' .. g, origin) end
      if not leg.last or first_mark(g, source, last) <= last then
        t.last = math.min(t.last, last)
        return false
      end
      if awaits_pending(t, runs, run, leg) then
        t.retry = math.min(t.retry or recheck_ms, recheck_ms)
        return true
      end
      finish_group(runs, g, run, leg)
      settle_runs(runs) -- a stage's leg closes before it forwards a later frame
      store_runs(runs)
    end
    if leg and is_due(t.c, run, leg) then return true end
    due = due or leg and is_due_in(g, run, leg)
  end
  if not due then redis.call('HDEL', 'framedb:group:' .. g, field.ends .. source) end
  return false
end

-- phase_of returns the phase of a leg for a consumer, and the end's error; nothing if the leg does not
-- concern the consumer.
local function phase_of(g, c, run, leg)
  if run.job and redis.call('SISMEMBER', witnesses(run, leg), c) == 0 then return end
  if not leg.finished[g] and (not run.over or not leg.last and leg.awaited[g]) then redis.call('SADD', witnesses(run, leg), c) end
  if redis.call('SISMEMBER', witnesses(run, leg), c) == 0 then return end
  if not leg.finished[g] and not run.over then return 'running' end

  local absent = unacknowledged(g, leg.source) == 0 and absent_stage(run, leg)
  if absent then return 'ended', run.error or 'stage ' .. absent .. ' has unfinished frames and no consumer' end
  if not leg.finished[g] and not has_finished(g, leg) then return 'draining' end
  return 'ended', leg.finished[g] or run.error or leg.error
end

-- group_witness returns for each leg that concerns a consumer: origin, source, ID, phase, error, and 1 if it
-- has passed the end. The older ones of a source come first. ARGV: G, C, and the origins, or none for all.
function callbacks.group_witness(keys, args)
  local g, c, origins, answer = args[1], args[2], {}, {}
  for i = 3, #args do origins[args[i]] = true end
  for _, key in ipairs(#args == 2 and {'framedb:runs:over', 'framedb:runs'} or {}) do
    for _, origin in ipairs(redis.call('HKEYS', key)) do origins[origin] = true end
  end
  local names = named_by(redis.call('HGET', 'framedb:members:' .. g, c))
  for origin in pairs(origins) do
    local runs = runs_of(origin)
    settle_runs(runs)
    if runs.changed then store_runs(runs) end
    for _, run in ipairs(runs) do
      for _, leg in ipairs(legs_of(run)) do
        local phase, why
        if names(leg.source) then phase, why = phase_of(g, c, run, leg) end
        if phase then answer[#answer + 1] = {origin, leg.source, run.id, phase, why or '', is_due(c, run, leg) and 0 or 1} end
      end
    end
  end
  return answer
end

-- group_pass notes that a consumer has had an end. ARGV: C, S and the run's ID.
function callbacks.group_pass(keys, args)
  local key = witnesses({id = args[3]}, {source = args[2]})
  return redis.call('SISMEMBER', key, args[1]) == 1 and redis.call('SADD', key, '+' .. args[1]) or 0
end
