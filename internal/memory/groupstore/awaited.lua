-- What a run asks of a group while it awaits the group on a source. This file continues run_end.lua.
-- luacheck: read globals counter digits field is_awaited linger_ms receivers source_of stored_bytes unacknowledged
-- luacheck: globals awaited
--
--    framedb:awaited:<G>:<S>   hash: unordered (1 if a stage need not keep the order), named (how many frames
--                              were given up, if the writer wants their names), target (a stage's source)
--                              and room (the bytes of named data that may be unfinished there)
--    framedb:given-up:<G>:<S>  hash: the reason for each such frame, by its name without the source, until
--                              the writer has noted it
--    framedb:messages:<G>:<S>  hash: likewise, what a consumer has said about the frame. It expires, because
--                              library 11 does not delete it

awaited.reasons = {[field.failed] = 'failed', [field.lost] = 'lost', [field.without_size] = 'without_size'}

function awaited.key(g, source) return 'framedb:awaited:' .. g .. ':' .. source end

function awaited.given_up(g, source) return 'framedb:given-up:' .. g .. ':' .. source end

function awaited.messages(g, source) return 'framedb:messages:' .. g .. ':' .. source end

-- get returns a field of the hash, or false. Library 9 ends a run without deleting the hash.
function awaited.get(g, source, name)
  return is_awaited(g, source) and redis.call('HGET', awaited.key(g, source), name)
end

function awaited.clear(g, source)
  redis.call('SREM', 'framedb:awaited', g .. ' ' .. source)
  redis.call('UNLINK', awaited.key(g, source), awaited.given_up(g, source), awaited.messages(g, source))
  redis.call('HDEL', 'framedb:group:' .. g, field.data_bytes .. source, field.job .. source)
end

function awaited.begin(g, source, run)
  awaited.clear(g, source)
  redis.call('SADD', 'framedb:awaited', g .. ' ' .. source)
  if run.job then redis.call('HSET', 'framedb:group:' .. g, field.job .. source, run.source .. ' ' .. run.id) end
  if run.unordered then redis.call('HSET', awaited.key(g, source), 'unordered', 1) end
  if run.name_failures then redis.call('HSET', awaited.key(g, source), 'named', 0) end
end

-- give_up keeps the name of a frame that the group will not acknowledge. letter is that of its counter.
-- message is optional.
function awaited.give_up(g, letter, source, frame, message)
  if source_of(frame) ~= source or not awaited.get(g, source, 'named') then return end

  redis.call('HINCRBY', awaited.key(g, source), 'named', 1)
  redis.call('HSET', awaited.given_up(g, source), frame:sub(#source + 1), awaited.reasons[letter])
  if not message then return end

  redis.call('HSET', awaited.messages(g, source), frame:sub(#source + 1), message)
  redis.call('PEXPIRE', awaited.messages(g, source), linger_ms)
end

-- weigh_data notes how much named data a stage has handed on with a frame. The estimate rises at once,
-- and falls slowly.
function awaited.weigh_data(g, source, frame, named)
  if not awaited.get(g, source, 'room') then return end

  local estimate = math.max(stored_bytes(frame, named), 0.95 * counter(g, field.data_bytes, source))
  redis.call('HSET', 'framedb:group:' .. g, field.data_bytes .. source, digits(estimate))
end

-- lacks_room reports whether the named data of a stage's next frame would exceed the stage's room. That
-- counts only while a frame waits for a reader, which may acknowledge nothing until it gets a further one.
function awaited.lacks_room(g, source, data_bytes)
  local target, room = unpack(redis.call('HMGET', awaited.key(g, source), 'target', 'room'))
  if not room then return false end

  local coming = counter(g, field.pending, source) + 1
  for _, reader in ipairs(receivers(target)) do
    local is_behind = is_awaited(reader, target) and redis.call('EXISTS', 'framedb:waiting:' .. reader .. ':' .. target) == 1
    if is_behind and (unacknowledged(reader, target) + coming) * data_bytes > tonumber(room) then return true end
  end
  return false
end

