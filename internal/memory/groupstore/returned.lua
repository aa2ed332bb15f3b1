-- Returned frames: why they came back, and who gets them next. Such a frame stays in its place in the queue,
-- and a take may pass over it. This file continues awaited.lua.
-- luacheck: read globals awaited digits linger_ms millis named_by returned_key subscriptions
-- luacheck: globals returned
--
--    framedb:returned:<G>:<mark>  hash: reason (the last one), due (until when this frame alone is held back),
--                                 +C for each consumer of a spread group that has returned it, and since (when
--                                 the wait for another consumer began). It expires

returned.most_passed = 64 -- if more frames of a source are held back, the source pauses
-- patience_ms is how long a frame waits for a consumer that neither asks nor works on another frame.
returned.patience_ms = 10000

-- has_no_order reports whether a group's frames of a source may overtake each other. A stage with spread
-- restores their order.
function returned.has_no_order(g, source, is_spread)
  if awaited.get(g, source, 'unordered') then return true end
  return is_spread and redis.call('HEXISTS', subscriptions(g), 'to ' .. source) == 0
end

-- note records that c has returned a frame. how is as in put_back. It returns true if the delay
-- concerns this frame alone.
function returned.note(g, c, source, mark, how)
  local key, due = returned_key(g, mark), digits(millis() + how.delay)
  local is_spread = redis.call('HGET', 'framedb:group:' .. g, 'spread') == '1'
  local is_alone = how.is_backoff and returned.has_no_order(g, source, is_spread)

  if is_alone then redis.call('HSET', key, 'due', due) end
  if is_spread then redis.call('HSET', key, '+' .. c, 1, 'since', due) end
  if how.reason then redis.call('HSET', key, 'reason', how.reason) end
  redis.call('PEXPIRE', key, digits(linger_ms + how.delay))
  return is_alone
end

-- forget deletes the note of a frame, and returns its reason.
function returned.forget(g, mark)
  local reason = redis.call('HGET', returned_key(g, mark), 'reason')
  redis.call('DEL', returned_key(g, mark))
  return reason or nil
end

-- takers returns the consumers that name a source and are not idle, each with whether it holds a frame.
-- t is as in take.
function returned.takers(t, source)
  t.takers = t.takers or {}
  if t.takers[source] then return t.takers[source] end

  local all, found = redis.call('HGETALL', 'framedb:members:' .. t.g), {}
  for i = 1, #all, 2 do
    local is_taker = named_by(all[i + 1])(source) and not all[i + 1]:find('"idle":true', 1, true)
    if is_taker then found[all[i]] = redis.call('EXISTS', 'framedb:held:' .. all[i]) == 1 end
  end
  t.takers[source] = found
  return found
end

-- awaits_another reports whether a frame waits for a consumer that has not returned it yet.
function returned.awaits_another(t, source, key, since)
  local is_awaited = false
  for c, is_working in pairs(returned.takers(t, source)) do
    if redis.call('HEXISTS', key, '+' .. c) == 0 then
      if is_working and t.now - since > 1000 then
        since = t.now
        redis.call('HSET', key, 'since', digits(since))
      end
      is_awaited = true
    end
  end
  return is_awaited and t.now - since < returned.patience_ms
end

-- is_held_back reports whether the consumer of a take must pass over a returned frame.
function returned.is_held_back(t, source, mark)
  local key = returned_key(t.g, mark)
  local due, since, is_own = unpack(redis.call('HMGET', key, 'due', 'since', '+' .. t.c))
  if due and t.now < tonumber(due) then return true end
  return t.names and is_own and returned.awaits_another(t, source, key, tonumber(since))
end

-- file_of returns the field "file" in the meta of an entry, if it has one.
function returned.file_of(entry)
  local ok, meta = pcall(cjson.decode, entry:match('^%S* %S* %S* %S* %S* %S* %S* (.*)$') or '')
  return ok and type(meta) == 'table' and type(meta.file) == 'string' and meta.file or nil
end
