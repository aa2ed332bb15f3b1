-- Runs: finite sequences of frames that some groups must get completely. This file has the writer's
-- side, and continues run_pace.lua. run_end.lua describes the keys.
-- luacheck: read globals field announced close_leg consumers_of counter drop forget_witnesses leg_of legs_of linger_ms millis notify
-- luacheck: read globals awaited job pace receivers runs_of settle_runs store_runs subscriptions unacknowledged witnesses
-- luacheck: globals callbacks
-- luacheck: ignore 211/forget_runs 212/keys (used by later files, and called by Redis)
--
-- A run that is not over also has the fields agent (which has passed on the last heartbeat), watched (equal
-- to beat until that agent reports the writer's silence), chain and chained (how many stages it has seen
-- while it waits, and since when), those of share_memory, window and widest (the largest window so far),
-- and unordered and name_failures from its first update. With name_failures, a run that is over has given_up,
-- and accounted if the awaited groups have acknowledged all other frames.

-- A run fails after heartbeat_ms without a heartbeat, or after unheard_ms if its agent is silent too.
-- That is longer than writers look for an agent.
local heartbeat_ms, unheard_ms = 10000, 70000
-- most_foreign bounds the frames of other writers during a run. Nothing pauses or drops those.
local most_foreign = 256

local function has_consumer(g, source)
  local spread, owner = unpack(redis.call('HMGET', 'framedb:group:' .. g, 'spread', field.owner .. source))
  return owner ~= false or spread == '1' and #consumers_of(g, source) > 0
end

-- backlog_of returns how many frames of a run its awaited groups have not acknowledged.
local function backlog_of(run)
  local sum = 0
  for _, leg in ipairs(legs_of(run)) do
    local most = 0
    for g in pairs(leg.awaited) do most = math.max(most, leg.finished[g] and 0 or unacknowledged(g, leg.source)) end
    sum = sum + most
  end
  return sum
end

local function begin_leg(run, leg, groups)
  leg.first, leg.awaited, leg.finished = announced(leg.source), {}, {}
  leg.before = redis.call('GET', 'framedb:mark') or '0'
  for _, g in ipairs(groups or {}) do
    local base = counter(g, field.acknowledged, leg.source) + unacknowledged(g, leg.source)
    leg.awaited[g] = {base = base, missed_before = leg.first - base}
    awaited.begin(g, leg.source, run)
  end
  for _, g in ipairs(receivers(leg.source)) do notify(g, run, leg) end
end

-- add_stages gives a run the legs that it lacks. A stage that comes later is not awaited, but passes the end on.
local function add_stages(run, stages)
  for _, it in ipairs(stages) do
    if not leg_of(run, it.source) and leg_of(run, it.parent) then
      local leg = {source = it.source, parent = it.parent, stage = it.stage}
      run.stages = run.stages or {}
      run.stages[#run.stages + 1] = leg
      begin_leg(run, leg, it.await)
    end
  end
end

local function close_run(run, why)
  close_leg(run, why)
  local lost = run.frames - run.stored
  run.error = why or lost > 0 and string.format('Redis has lost %d of the frames, as it may in a failover', lost) or nil
end

-- end_run ends a run for its writer. It has failed if a reason is given. The awaited groups keep its
-- frames, except one that is abandoned.
local function end_run(runs, run, why, abandoned)
  run.over, run.error, runs.changed = true, why or run.error, true
  if run.awaited and not run.last then close_run(run, why) end
  if run.awaited and run.name_failures then
    local last = {}
    pace.add_progress(last, run)
    run.given_up, run.accounted = last.given_up, not why and not last.missed
  end

  local backlog = backlog_of(run)
  for _, leg in ipairs(legs_of(run)) do
    for g, it in pairs(leg.awaited) do
      awaited.clear(g, leg.source)
      local keep = not leg.finished[g] and redis.call('HGET', 'framedb:groups:' .. leg.source, g)
      if keep and g == abandoned then
        drop(g, leg.source, tonumber(keep))
      elseif keep then
        it.spared = backlog
        redis.call('SADD', 'framedb:awaited', g .. ' ' .. leg.source .. ' failed')
      end
    end
    for _, g in ipairs(receivers(leg.source)) do
      redis.call('HSET', 'framedb:group:' .. g, field.ends .. leg.source, run.source)
      if not leg.finished[g] then notify(g, run, leg) end
    end
  end
end

local function current_of(runs) return #runs > 0 and not runs[#runs].over and runs[#runs] or nil end

-- forget_runs deletes the runs of a source that has left the cluster.
local function forget_runs(source)
  local runs = runs_of(source)
  if current_of(runs) then end_run(runs, runs[#runs], 'the source has left the cluster') end
  for _, run in ipairs(runs) do forget_witnesses(run) end
  redis.call('DEL', 'framedb:runs:earlier:' .. source)
  redis.call('HDEL', 'framedb:runs', source)
  redis.call('HDEL', 'framedb:runs:over', source)
end

-- obstacle returns why an awaited group cannot finish a run, if it cannot, and whether it is abandoned.
local function obstacle(g, source, it)
  if redis.call('HEXISTS', 'framedb:groups:' .. source, g) == 0 then return 'group ' .. g .. ' has expired, was removed, or no longer reads the source' end
  it.alone = not has_consumer(g, source) and (it.alone or millis()) or nil
  if it.alone and millis() - it.alone >= linger_ms then return 'group ' .. g .. ' has had no consumer for ten minutes', true end
end

-- tend_run ends a run if its awaited groups have finished, or one of them cannot.
local function tend_run(runs, run)
  settle_runs(runs)
  local over = run.last
  for _, leg in ipairs(legs_of(run)) do
    for g, it in pairs(leg.awaited) do
      if not leg.finished[g] then
        local why, abandoned = obstacle(g, leg.source, it)
        if why then return end_run(runs, run, why, abandoned and g) end
        over = false
      end
    end
  end
  if over then end_run(runs, run) end
end

local function expire_run(runs, run)
  local silence = millis() - run.beat
  if run.watched ~= run.beat and silence >= heartbeat_ms then return end_run(runs, run, 'its writer has sent no heartbeat for 10 s') end
  if silence >= unheard_ms then end_run(runs, run, 'neither its writer nor the agent on ' .. run.agent .. ' has answered for 70 s') end
end

-- enroll makes the consumers that are connected now witnesses of a job's run. Only its writer's requests do
-- that, so the programs of a restarted job do not get the end of the run that was interrupted.
local function enroll(run)
  for _, leg in ipairs(run.job and legs_of(run) or {}) do
    for _, g in ipairs(receivers(leg.source)) do
      local added = 0
      for _, c in ipairs(consumers_of(g, leg.source)) do added = added + redis.call('SADD', witnesses(run, leg), c) end
      if added > 0 then redis.call('PUBLISH', 'framedb:run:' .. g, run.source) end
    end
  end
  run.answered = run.over
end

-- skipped_branch returns the error for a source that an awaited stage skips although a consumer asks for it.
local function skipped_branch(run, skips)
  for _, it in ipairs(skips or {}) do
    for _, leg in ipairs(legs_of(run)) do
      if leg.awaited[it.stage] and #consumers_of(it.stage, it.source, true) > 0 then
        return 'the stage ' .. it.stage .. ' skips ' .. it.source .. ', because ' .. it.reason
      end
    end
  end
end

-- advance_run applies a writer's update.
local function advance_run(runs, run, update)
  run.beat, run.frames = millis(), math.max(run.frames, update.frames)
  run.agent, run.watched = update.agent, update.agent and run.beat
  if update.abort then return end_run(runs, run, update.error) end
  if not run.awaited and update.begin then begin_leg(run, run, update.await) end
  local stages = update.stages or {}
  if run.awaited then add_stages(run, stages) end
  if not run.awaited and run.chain ~= #stages then run.chain, run.chained = #stages, run.beat end
  if not run.awaited and run.beat - run.created >= linger_ms then return end_run(runs, run, 'no consumer has come for ten minutes') end

  local skipped = skipped_branch(run, update.skips)
  if skipped then return end_run(runs, run, skipped) end

  run.window = update.window or pace.window(run)
  run.widest = math.max(run.widest or pace.least_window, run.window)
  if update.noted then pace.forget_noted(run, update.noted) end

  if run.awaited and not run.last then
    -- The writer's count lacks the frames that are on their way, and a wider window has more of them.
    local most = run.frames + most_foreign + run.widest - pace.least_window
    if announced(run.source) - run.first > most then return end_run(runs, run, 'another program writes to the source') end
    if update.close then close_run(run, update.error) end
  end
  if run.awaited then pace.share_memory(run, backlog_of(run)) end
  tend_run(runs, run)
end

-- candidates returns the groups of a source for a run that waits. former is the run before it, if any.
local function candidates(source, run, former)
  local resumed = run.job and former and former.job == run.job and former.error and leg_of(former, source)
  local groups = {}
  for _, g in ipairs(receivers(source)) do
    -- Consumers that were killed with their agent take a while to expire. A job with little left to do
    -- would end before their successors have connected.
    local is_dead = run.job and redis.call('PUBSUB', 'NUMSUB', 'framedb:run:' .. g)[2] == 0
    groups[g] = {
      consumed = has_consumer(g, source) and not is_dead,
      permanent = redis.call('HEXISTS', subscriptions(g), 'permanent') == 1,
      interrupted = resumed and resumed.awaited[g] ~= nil,
    }
  end
  return groups
end

-- run_report returns the JSON of a RunReport; see run.go.
local function run_report(run, stages, progress, former)
  if not run.awaited and not run.over then
    local behind = {}
    for _, it in ipairs(stages or {}) do behind[it.source] = candidates(it.source, run, former) end
    return cjson.encode({groups = candidates(run.source, run, former), stages = behind, chain_age = run.beat - run.chained})
  end
  local groups = {}
  for _, leg in ipairs(legs_of(run)) do
    for g in pairs(leg.awaited) do
      local it = groups[g] or {consumed = true, unacknowledged = 0}
      if not leg.finished[g] then
        it.consumed, it.unacknowledged = it.consumed and has_consumer(g, leg.source), it.unacknowledged + unacknowledged(g, leg.source)
      end
      groups[g] = it
    end
  end

  local report = {
    begun = run.awaited ~= nil, over = run.over, failed = run.over and run.error ~= nil, error = run.error or run.missed, groups = groups,
    backlog = backlog_of(run), window = run.window, share = run.share and math.max(1, run.share - (run.added or 0)),
    announced = run.first and announced(run.source) - run.first,
  }
  if run.over then
    report.given_up, report.missed = run.given_up, not run.accounted
  elseif progress then
    pace.add_progress(report, run)
    pace.add_places(report, run)
  end
  return cjson.encode(report)
end

-- group_run creates or updates a run. ARGV: S and the JSON of a RunUpdate; see run.go.
function callbacks.group_run(keys, args)
  local runs, update = runs_of(args[1]), cjson.decode(args[2])
  for _, run in ipairs(runs) do
    if run.over and run.id == update.id then
      if run.job and not run.answered and run == runs[#runs] then -- it has ended between two requests
        enroll(run)
        runs.changed = true
        store_runs(runs)
      end
      return run_report(run)
    end
  end

  local run = current_of(runs)
  if not run or run.id ~= update.id then
    if update.resumed or update.abort then
      return run_report({over = true, error = 'Redis has lost the run: the cluster was emptied, or the source was mapped anew'})
    end
    if run and update.job and run.job == update.job then
      end_run(runs, run, 'its job was started again')
      if not run.awaited then table.remove(runs) end
    elseif run then
      run.watched = nil -- the writer's successor need not wait for an agent that was killed with it
      expire_run(runs, run)
      if not run.over then return redis.error_reply('RUNNING already') end
    end
    if update.job then job.note_resumed(runs, update.job) end
    run = {id = update.id, source = runs.source, created = millis(), frames = 0}
    run.job, run.unordered, run.name_failures = update.job, update.unordered, update.name_failures
    runs[#runs + 1] = run
  end

  advance_run(runs, run, update)
  enroll(run)
  store_runs(runs)
  return run_report(run, update.stages, update.progress, runs[#runs - 1])
end

-- group_run_listed is for a Redis that is too full to queue a transaction. It returns the result of group_run, and
-- then the entries of each place. ARGV: those of group_run, then LRANGE or HVALS and the key of each place.
function callbacks.group_run_listed(keys, args)
  local report = callbacks.group_run(keys, args)
  if type(report) == 'table' then return report end

  local results = {report}
  for i = 3, #args, 2 do
    table.insert(results, args[i] == 'LRANGE' and redis.call('LRANGE', args[i + 1], 0, -1) or redis.call('HVALS', args[i + 1]))
  end
  return results
end

-- group_tend_runs calls tend_run for all runs. If ARGV[1] is 1, it fails those whose writers are
-- silent.
function callbacks.group_tend_runs(keys, args)
  local sources = redis.call('HKEYS', 'framedb:runs')
  for _, source in ipairs(sources) do
    local runs = runs_of(source)
    if args[1] == '1' then expire_run(runs, runs[#runs]) end
    if current_of(runs) then tend_run(runs, runs[#runs]) end
    store_runs(runs)
  end
  return #sources
end

-- group_silence notes that an agent has listened in vain for the writers that used it last. ARGV: the
-- agent, and the sources, or none for all.
function callbacks.group_silence(keys, args)
  for _, source in ipairs(#args > 1 and {unpack(args, 2)} or redis.call('HKEYS', 'framedb:runs')) do
    local runs = runs_of(source)
    local run = current_of(runs)
    if run and run.agent == args[1] then
      run.watched = nil
      store_runs(runs)
    end
  end
  return 1
end

-- group_run_backlog returns backlog_of for the run of source ARGV[1], or -1 if it has none.
function callbacks.group_run_backlog(keys, args)
  local run = current_of(runs_of(args[1]))
  return run and backlog_of(run) or -1
end
