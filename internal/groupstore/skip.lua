
-- Frames that a camera does not store, because no consumer waits for them; see internal/demand.
-- This file continues deliver.lua.
-- luacheck: read globals drop field is_awaited session_of
-- luacheck: globals callbacks
-- luacheck: ignore 212/keys (called by Redis)

-- group_skip counts frames as announced, and as dropped for each group. ARGV: S, their number, and
-- the sessions that the camera knew to be busy, between commas. Returns the sessions that may get
-- the next frame. If somebody needs each frame, it changes nothing and returns 0.
function callbacks.group_skip(keys, args)
  local source, n, busy = unpack(args)
  if redis.call('HGET', 'framedb:histories', source) ~= '1' then return 0 end

  local groups, keeps = {}, redis.call('HGETALL', 'framedb:groups:' .. source)
  for i = 1, #keeps, 2 do
    local g = keeps[i]
    if g ~= '' then
      if keeps[i + 1] ~= '1' or is_awaited(g, source) or redis.call('HEXISTS', 'framedb:moved:' .. g, source) == 1 then return 0 end
      table.insert(groups, g)
    end
  end

  local sessions = {}
  for _, g in ipairs(groups) do
    local group, members = 'framedb:group:' .. g, 'framedb:members:' .. g
    local owner = redis.call('HGET', group, field.owner .. source)
    local consumers = owner and redis.call('HMGET', members, owner) or redis.call('HVALS', members)

    local all_busy = #consumers > 0
    for _, info in ipairs(consumers) do
      local session = session_of(info) or '?'
      table.insert(sessions, session)
      all_busy = all_busy and busy:find(',' .. session .. ',', 1, true)
    end

    -- A frame that waits is no longer the newest. It stays for a consumer that may not wait for another.
    if n ~= '0' then
      if all_busy then drop(g, source, 0) end
      redis.call('HINCRBY', group, field.dropped .. source, n)
    end
  end

  if n ~= '0' then redis.call('HINCRBY', 'framedb:announced', 'a' .. source, n) end
  return sessions
end
