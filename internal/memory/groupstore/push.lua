-- Push: a consumer that finds no frame leaves a credit, and the next announcement delivers
-- against it. This file continues deliver.lua.
-- luacheck: read globals field deliver digits gaps job parse put_back session_of signal source_of
-- luacheck: globals callbacks spend_credit
-- luacheck: ignore 212/keys (called by Redis)
--
-- The credit of C is the field c<C> in the hash of its group: "<session> <number>", followed
-- by " <mark>" once a frame has been delivered against it. That record replaces a lost
-- message. Libraries 6 and 7 ignore credits, and signal their frames as waiting.
--
-- Channel framedb:push:<session> carries "<number> <restarted> <entry>". If the frame has a
-- dropped_before, that follows <restarted> after a comma.

-- spend_credit delivers a new frame to the owner of its source, if that consumer has a credit
-- and group_take would give it the frame now. It reports whether it did, or else returns the
-- owner if it has looked that up.
function spend_credit(g, source, mark, entry)
  if redis.call('EXISTS', 'framedb:waiting:' .. g .. ':' .. source, 'framedb:moved:' .. g) > 0 then return false end
  local group = 'framedb:group:' .. g
  local c, handover, ends, data_bytes, running, spread = unpack(redis.call('HMGET', group,
    field.owner .. source, field.handover .. source, field.ends .. source, field.data_bytes .. source, field.job .. source, 'spread'))
  if not c or handover or ends or data_bytes or spread == '1' then return false, c or '' end
  if running and not job.admits(g, source, c, running) then return false, c end
  local credit = redis.call('HGET', group, field.credit .. c) or ''
  local session, number = credit:match('^(%w+) (%d+)$')
  if not session or session_of(redis.call('HGET', 'framedb:members:' .. g, c)) ~= session then return false, c end
  local channel = 'framedb:push:' .. session
  if redis.call('PUBSUB', 'NUMSUB', channel)[2] == 0 then return false, c end -- its agent is gone
  local t = {g = g, c = c, now = math.floor(mark / 1000), taken = {}, restarted = {}, before = {}}
  deliver(t, source, entry)
  redis.call('HSET', group, field.credit .. c, credit .. ' ' .. mark)
  local reports = table.concat({#t.restarted, t.before[2]}, ',')
  signal(channel, number .. ' ' .. reports .. ' ' .. t.taken[1])
  return true
end

-- withdraw_credit deletes a session's credit. It returns the mark of the frame that was
-- delivered against it, if the credit has the given number.
local function withdraw_credit(g, c, session, number)
  local group = 'framedb:group:' .. g
  local whose, which, mark = (redis.call('HGET', group, field.credit .. c) or ''):match('^(%w+) (%d+) ?(%d*)$')
  if whose ~= session then return end
  redis.call('HDEL', group, field.credit .. c)
  return which == number and mark ~= '' and mark
end

-- group_await is group_take with credits. ARGV: the number of a credit to withdraw, that of a
-- credit to leave if nothing is delivered (0 for none), and those of group_take. A frame that
-- was delivered against the withdrawn credit is the whole result.
function callbacks.group_await(keys, args)
  local former, number = table.remove(args, 1), table.remove(args, 1)
  local g, c, session = unpack(args, 1, 3)
  local mark = former ~= '0' and withdraw_credit(g, c, session, former)
  local entry = mark and redis.call('HGET', 'framedb:held:' .. c, mark)
  if entry then args[4] = '0' end
  local answer = callbacks.group_take(keys, args)
  if answer.err then return answer end
  if entry then
    local source = source_of((select(5, parse(entry))))
    local before, restarted = gaps.carried(g, source, mark)
    return {{entry}, restarted and {mark} or {}, 0, answer[4], {mark, digits(before)}}
  end
  if number ~= '0' and #answer[1] == 0 then redis.call('HSET', 'framedb:group:' .. g, field.credit .. c, session .. ' ' .. number) end
  return answer
end

-- group_revoke withdraws any credit of a session. ARGV: G, C, the session, and the number of
-- a credit whose frame goes back as unused.
function callbacks.group_revoke(keys, args)
  local mark = withdraw_credit(unpack(args))
  local mine = session_of(redis.call('HGET', 'framedb:members:' .. args[1], args[2])) == args[3]
  return mark and mine and put_back(args[1], args[2], {mark}, true) or 0
end
