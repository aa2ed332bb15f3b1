-- Gaps: what a stage has missed passes on to the groups that read it. This file continues group.lua.
-- luacheck: read globals digits field mark_at subscriptions
-- luacheck: ignore 241/gaps (used by later files)
--
--    framedb:gaps:<G>:<S>  list: "<mark> <dropped> <restarted>", the oldest first. The first frame
--                          behind that mark which G gets reports the gap
--
-- Gaps lie beside the queue and not in its entries, so they outlast a frame that is dropped.

local gaps = {}

function gaps.key(g, source) return 'framedb:gaps:' .. g .. ':' .. source end

-- parse returns the mark of a gap, its count, and whether further frames may be missing.
function gaps.parse(text)
  local mark, dropped, restarted = text:match('^(%d+) (%d+) (%d)$')
  return tonumber(mark), tonumber(dropped), restarted == '1'
end

-- put stores a gap behind a mark, unless it is empty. The mark is 0 or that of the queue's last frame.
function gaps.put(g, source, mark, dropped, restarted)
  if dropped == 0 and not restarted then return end

  local text = table.concat({digits(mark), digits(dropped), restarted and 1 or 0}, ' ')
  redis.call(mark == 0 and 'LPUSH' or 'RPUSH', gaps.key(g, source), text)
  redis.call('HSET', 'framedb:group:' .. g, field.has_gaps .. source, 1)
end

-- take removes the gaps before a mark, and returns their sum.
function gaps.take(g, source, before)
  local key, sum, any_restarted = gaps.key(g, source), 0, false
  while true do
    local text = redis.call('LINDEX', key, 0)
    if not text then break end

    local mark, dropped, restarted = gaps.parse(text)
    if mark >= before then return sum, any_restarted end

    redis.call('LPOP', key)
    sum, any_restarted = sum + dropped, any_restarted or restarted
  end

  redis.call('HDEL', 'framedb:group:' .. g, field.has_gaps .. source)
  return sum, any_restarted
end

-- left returns the sum of the gaps that remain in an empty queue, and no gap for any other queue.
function gaps.left(g, source)
  if redis.call('EXISTS', 'framedb:waiting:' .. g .. ':' .. source) == 1 then return 0, false end

  local sum, any_restarted = 0, false
  for _, text in ipairs(redis.call('LRANGE', gaps.key(g, source), 0, -1)) do
    local _, dropped, restarted = gaps.parse(text)
    sum, any_restarted = sum + dropped, any_restarted or restarted
  end
  return sum, any_restarted
end

-- append adds a gap behind the waiting frames. It merges gaps without a frame between them, so that
-- the list is bounded as the queue is.
function gaps.append(g, source, dropped, restarted)
  local key, queue = gaps.key(g, source), 'framedb:waiting:' .. g .. ':' .. source
  local first = mark_at(queue, 0)
  gaps.put(g, source, 0, gaps.take(g, source, first))

  local last = first < math.huge and mark_at(queue, -1) or 0
  local newest = redis.call('LINDEX', key, -1)
  if newest and gaps.parse(newest) == last then
    local _, earlier, was_restarted = gaps.parse(redis.call('RPOP', key))
    dropped, restarted = dropped + earlier, restarted or was_restarted
  end
  gaps.put(g, source, last, dropped, restarted)
end

-- carried returns the dropped_before of a pending frame, and whether the frame reports a restart.
-- To save a command for each frame, it also returns the subscription's field.results.
function gaps.carried(g, source, mark)
  local before, restart, results = unpack(redis.call('HMGET', 'framedb:group:' .. g,
    field.dropped_before .. mark, field.restart .. source, field.results .. source))
  return tonumber(before or 0), restart == mark, results
end

-- pass_on gives the readers of a stage the reports of a frame that the stage has acknowledged. It does
-- nothing for other groups.
function gaps.pass_on(g, source, dropped, restarted)
  if dropped == 0 and not restarted then return end

  local target = redis.call('HGET', subscriptions(g), 'to ' .. source)
  if not target then return end

  for _, reader in ipairs(redis.call('HKEYS', 'framedb:groups:' .. target)) do
    if reader ~= '' then gaps.append(reader, target, dropped, restarted) end
  end
end

