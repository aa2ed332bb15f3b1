
-- Frames that a camera does not store: those that no consumer waits for (see internal/demand), and
-- those that it has missed. This file continues member.lua.
-- luacheck: read globals drop field gaps is_awaited position_of session_of
-- luacheck: globals callbacks
-- luacheck: ignore 212/keys (called by Redis)

-- group_skip counts frames as announced, and as dropped for each group. ARGV: S, their number, and
-- the sessions that the camera knew to be busy, between commas. Returns the sessions that may get
-- the next frame. If somebody needs each frame, it still counts these, and returns 0.
function callbacks.group_skip(keys, args)
  local source, n, busy = unpack(args)
  local allowed = redis.call('HGET', 'framedb:histories', source) == '1'

  local groups, keeps = {}, redis.call('HGETALL', 'framedb:groups:' .. source)
  for i = 1, #keeps, 2 do
    local g = keeps[i]
    if g ~= '' then
      if keeps[i + 1] ~= '1' or is_awaited(g, source) or redis.call('HEXISTS', 'framedb:moved:' .. g, source) == 1 then allowed = false end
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
      if allowed and all_busy then drop(g, source, 0) end
      redis.call('HINCRBY', group, field.dropped .. source, n)
    end
  end

  if n ~= '0' then redis.call('HINCRBY', 'framedb:announced', 'a' .. source, n) end
  return allowed and sessions or 0
end

-- group_gap makes the next frame of a source report a gap. ARGV: S, dropped_before, restarted (0 or 1),
-- 1 if another cluster may have had frames of S, and a group to leave out.
function callbacks.group_gap(keys, args)
  local source, dropped, restarted, has_moved, except = unpack(args)
  local has_begun = has_moved == '1' or position_of(source) > 0
  restarted = restarted == '1' and has_begun
  if dropped == '0' and not restarted then return 0 end

  for _, g in ipairs(redis.call('HKEYS', 'framedb:groups:' .. source)) do
    if g ~= '' and g ~= except then gaps.append(g, source, tonumber(dropped), restarted) end
  end
  return 1
end
