-- Consumer groups: each group of a source gets every frame of it, and hands it to
-- one of its consumers. This file queues frames, deliver.lua delivers them, and
-- member.lua maintains groups. Libraries 6 to 12 work on the same keys.
-- S is a source, G a group, C a consumer.
--
--    framedb:mark             the last mark that was given
--    framedb:groups:<S>       hash: the groups of S with their keep_last; the one
--                             without a name is the history, which has no consumer
--    framedb:waiting:<G>:<S>  list: entries of frames that wait, the next one first
--    framedb:ready:<G>:<C>    sorted set: sources of C that have waiting frames, by
--                             whose turn it is; without C, those without an owner
--    framedb:held:<C>         hash: the entries that C was given, by their marks
--    framedb:group:<G>        hash: keep, spread, born, generation (of consumers and
--                             sources), x (when it was found to have restarted), and
--                             for each source the letters of field, followed by its name
--    framedb:pending:<G>:<S>  sorted set: the other pending frames, by delivery time
--    framedb:moved:<G>        hash: sources that moved here, and when; they are held
--                             back until their former cluster has been drained
--    framedb:sources:<G>      set: the sources of G
--    framedb:members:<G>      hash: the consumers of G, each with its description
--    framedb:consumers        sorted set: "<G> <C>" by when the consumer expires
--    framedb:ends             sorted set: all groups by when they end; inf is never
--    framedb:ended            sorted set: the groups that ended, by when
--    framedb:vacated          sorted set: the groups that ended without a source, by when, until
--                             a plan brings them back. Their absence is not a loss of data
--    framedb:positions:<G>    hash: for each source that G has left, how many of its
--                             frames G had received or reported; expires
--    framedb:earlier:<S>      the frames of S that framedb:announced has forgotten; exists
--                             as long as a position in S may
--    framedb:failed           list: {group, frame, mark, at} of frames that ended
--                             after max_deliveries, the newest 10,000
--    framedb:events           list: the newest 100 events, as JSON
--    framedb:histories        hash: the sources that have a history, with its length
--    framedb:announced        hash: frames announced by writers (w<S>) and agents (a<S>)
--
-- An entry is "<mark> <deliveries> <dropped> <time> <frame> <sizes> <rest>". Marks are
-- unique and increasing. The mark is also stored as the expiry time of the frame's count,
-- far in the future, so overwriting the frame clears it. As a result, a frame is announced
-- once, and an entry never releases a newer frame with the same key. <deliveries> has a
-- leading zero for each delivery that does not count towards the limit.
--
-- Channel framedb:ready:<G>:<C> signals that frames are waiting for C. Channel
-- framedb:announced names the frames that their writers announce.

-- callbacks has the functions that Redis calls. They are not locals, because Lua allows only 200 of those.
local callbacks = {}

-- field names the letters that begin a source's fields in the hash of a group.
local field = {
  owner = 'o', next_owner = 'n',
  handover = 'w', -- until when deliveries pause for the next owner
  pending = 'p', pending_since = 't', -- pending frames, and when the oldest was delivered
  first_pending = 'P', -- the mark of that oldest one
  acknowledged = 'a', dropped = 'd', failed = 'f', lost = 'l', redelivered = 'r', without_size = 'z',
  forwarded = 'h', -- the acknowledged frames that were handed on
  newest_forwarded = 'H', out_of_order = 'L', -- see order.lua
  -- dropped + lost - reported frames are missed and not reported, so failed and without_size
  -- lower reported.
  reported = 's',
  skipped_at = 'm', -- when failed, lost or without_size last grew
  reported_at = 'q', -- when drops were last reported
  postponed = 'u', -- a mark, and until when that frame waits
  restart = 'x', -- 1 if a restart has to be reported, or the mark of the frame that reports it
  ends = 'y', -- the origin of runs whose ends may stand in the queue; see run_end.lua
  job = 'J', -- see job.lua
  results = 'R', -- see results.lua
  data_bytes = 'W', -- see awaited.lua
  has_gaps = 'i', -- see gaps.lua
  dropped_before = 'j', -- followed by the mark of a pending frame instead: the gaps that it reports
  credit = 'c', -- followed by a consumer instead; see push.lua
  batch = 'B', -- followed by a consumer instead: the most frames that it has wanted to hold, if more than one
}

local keep_ended, keep_events = 1000, 100
local linger_ms = 600000 -- how long a group lasts without a consumer
-- handover_ms bounds the pause in which a source's owner finishes its pending frames:
-- some programs acknowledge a frame only after they got the next one.
local handover_ms = 5000
local least_mark = 1e15
-- invalid_time replaces a time that is not digits. It is out of range, so the frame counts as
-- lost. Library 6 would fail at the writer's text, and stop halfway through the groups.
local invalid_time = '100000000000000'

local function micros()
  local t = redis.call('TIME')
  return t[1] * 1000000 + t[2]
end

local function millis() return math.floor(micros() / 1000) end

-- digits formats a number: some versions of Redis would store it with an exponent.
local function digits(n) return string.format('%.0f', n) end

local function stamp() return digits(millis()) end

-- subscriptions returns the key of the hash that plan.lua describes.
local function subscriptions(g) return 'framedb:subscriptions:' .. g end

local function source_of(frame) return (frame:match('^[^?]+')) end

-- parse returns the fields of an entry as strings, and then all that follows <dropped>.
-- It does not check what a writer gave: ParseEntry does. For text that is no entry, it
-- returns the fields of a frame that does not exist.
local function parse(entry)
  local mark, deliveries, dropped, tail = entry:match('^(%d+) (%d+) (%d+) (.*)$')
  local time, frame, sizes = (tail or ''):match('^(%S*) (%S+) (%S*)')
  if not time then return '0', '0', '0', '0', '', '', '' end
  return mark, deliveries, dropped, time, frame, sizes, tail
end

local function next_mark()
  local now = micros()
  local mark = digits(now)
  local last = tonumber(redis.call('SET', 'framedb:mark', mark, 'GET') or 0)
  if now > last then return mark end
  redis.call('SET', 'framedb:mark', digits(last + 1))
  return digits(last + 1)
end

local function is_marked(frame, mark)
  return redis.call('PEXPIRETIME', count_prefix .. frame) == tonumber(mark)
end

local function unlink(frame, sizes)
  local keys = {count_prefix .. frame}
  for size in sizes:gmatch('[^,]+') do keys[#keys + 1] = frame .. '__' .. size end
  redis.call('UNLINK', unpack(keys))
end

-- finish releases one group's reference to a frame.
local function finish(mark, frame, sizes)
  if is_marked(frame, mark) and redis.call('DECR', count_prefix .. frame) <= 0 then unlink(frame, sizes) end
end

local function note(g, letter, source)
  if g ~= '' then redis.call('HINCRBY', 'framedb:group:' .. g, letter .. source, 1) end
end

-- reported returns the name of a source's field s, avoiding a collision with "spread".
local function reported(source) return (source == 'pread' and 'S' or field.reported) .. source end

-- report_again leaves n missed frames, given as digits, for the next delivery to report.
local function report_again(g, source, n)
  if n ~= '0' then redis.call('HINCRBY', 'framedb:group:' .. g, reported(source), '-' .. n) end
end

local function record(event)
  event.at_ms = millis()
  redis.call('RPUSH', 'framedb:events', cjson.encode(event))
  redis.call('LTRIM', 'framedb:events', -keep_events, -1)
end

-- make_ready signals the source's owner that frames are waiting. owner and now (in
-- microseconds) are optional.
local function make_ready(g, source, owner, now)
  if g == '' then return end
  local to = g .. ':' .. (owner or redis.call('HGET', 'framedb:group:' .. g, field.owner .. source) or '')
  if redis.call('ZADD', 'framedb:ready:' .. to, 'NX', now or micros(), source) == 1 then
    redis.call('PUBLISH', 'framedb:ready:' .. to, source)
  end
end

-- is_awaited reports whether a run protects a group's frames of a source; see run.lua.
local function is_awaited(g, source) return g ~= '' and redis.call('SISMEMBER', 'framedb:awaited', g .. ' ' .. source) == 1 end

-- mark_at returns the mark of a list's entry as a number; infinity if there is no entry.
local function mark_at(list, index)
  local entry = redis.call('LINDEX', list, index)
  return entry and tonumber((parse(entry))) or math.huge
end

-- count_until returns how many entries of a list have at most the given mark.
local function count_until(list, mark)
  local low, high = 0, redis.call('LLEN', list)
  while low < high do
    local middle = math.floor((low + high) / 2)
    if mark_at(list, middle) <= mark then low = middle + 1 else high = middle end
  end
  return low
end

local spared -- see run_end.lua

-- returned_key returns the key of the hash that returned.lua describes.
local function returned_key(g, mark) return 'framedb:returned:' .. g .. ':' .. mark end

-- drop_entry releases a frame that was taken out of a group's queue, and counts it as dropped.
local function drop_entry(g, source, entry)
  local mark, deliveries, dropped, _, frame, sizes = parse(entry)
  finish(mark, frame, sizes)
  if deliveries ~= '0' then redis.call('DEL', returned_key(g, mark)) end
  note(g, field.dropped, source)
  report_again(g, source, dropped) -- library 6 leaves the report in a returned entry
end

-- drop releases the oldest waiting frames until keep are left, unless a run protects them. Unless it is
-- forced, those of a failed run stay as well. The queue's length is optional.
local function drop(g, source, keep, length, forced)
  local list = 'framedb:waiting:' .. g .. ':' .. source
  local waiting = length or redis.call('LLEN', list)
  if waiting <= keep then return end
  local is = g ~= '' and redis.call('SMISMEMBER', 'framedb:awaited', g .. ' ' .. source, g .. ' ' .. source .. ' failed') or {}
  if is[1] == 1 then return end
  local first = is[2] == 1 and not forced and spared(g, source) or 0
  for _ = first + keep + 1, waiting do
    local entry = first == 0 and redis.call('LPOP', list) or redis.call('LINDEX', list, first)
    if first > 0 then redis.call('LREM', list, 1, entry) end
    drop_entry(g, source, entry)
  end
end

-- stored_bytes returns the bytes of a frame in a list of sizes or named data.
local function stored_bytes(frame, sizes)
  local bytes = 0
  for size in sizes:gmatch('[^,]+') do bytes = bytes + redis.call('STRLEN', frame .. '__' .. size) end
  return bytes
end

-- frame_bytes estimates the memory of an entry and its frame.
local function frame_bytes(entry)
  local _, _, _, _, frame, sizes = parse(entry)
  return 100 + #entry + stored_bytes(frame, sizes)
end

-- signal publishes a message for the subscribers of this server only.
local function signal(channel, message)
  redis.set_repl(redis.REPL_NONE)
  redis.pcall('PUBLISH', channel, message)
  redis.set_repl(redis.REPL_ALL)
end

local spend_credit -- see push.lua

local function push(g, source, mark, entry, keep)
  local spent, owner
  if g ~= '' then spent, owner = spend_credit(g, source, mark, entry) end
  if spent then return end
  local n = redis.call('RPUSH', 'framedb:waiting:' .. g .. ':' .. source, entry)
  if n > tonumber(keep) then drop(g, source, tonumber(keep), n) end
  if n == 1 then make_ready(g, source, owner, mark) end
  if n == 1 and g == '' then redis.call('HSETNX', 'framedb:histories', source, keep) end
end

-- groups_of returns a flat list of the names and keep_last values of a source's groups. It
-- includes the history, which keeps one frame by default.
local function groups_of(source)
  local all = redis.call('HGETALL', 'framedb:groups:' .. source)
  for i = 1, #all, 2 do
    if all[i] == '' then return all end
  end
  all[#all + 1], all[#all + 2] = '', '1'
  return all
end

-- present returns the frame's sizes. A list that starts with "?" holds candidates, which
-- it checks. Writers set all keys of a frame atomically.
local function present(frame, sizes)
  if sizes:sub(1, 1) ~= '?' then return sizes end
  local has = {}
  for size in sizes:sub(2):gmatch('[^,]+') do
    if redis.call('EXISTS', frame .. '__' .. size) == 1 then has[#has + 1] = size end
  end
  return table.concat(has, ',')
end

-- announce queues a frame for the groups of its source. The count includes one reference
-- for all groups together, unless it is below least. Returns 1, 0 if there is nothing to
-- announce, or -1 if the count is not an integer. With quiet, it names the frame on no channel.
local function announce(by, least, frame, time, sizes, rest, quiet)
  local count = count_prefix .. frame
  local expires = redis.call('PEXPIRETIME', count)
  if expires == -2 or expires > least_mark then return 0 end
  sizes = present(frame, sizes)
  if sizes == '' then return 0 end
  local source = source_of(frame)
  local groups = groups_of(source)
  local counted = least == 0 or (tonumber(redis.call('GET', count)) or 0) >= least
  local left = redis.pcall('INCRBY', count, #groups / 2 - (counted and 1 or 0))
  if type(left) == 'table' then return -1 end
  if left <= 0 then
    unlink(frame, sizes)
    return 1
  end
  local mark = next_mark()
  redis.call('PEXPIREAT', count, mark)
  if not time:find('^%d+$') then time = invalid_time end
  if time == '0' then time = string.format('%.0f', math.floor(mark / 1000)) end
  local entry = table.concat({mark, '0', '0', time, frame, sizes, rest}, ' ')
  for i = 1, #groups, 2 do push(groups[i], source, mark, entry, groups[i + 1]) end
  redis.call('HINCRBY', 'framedb:announced', by .. source, 1)
  if by == 'w' and not quiet then signal('framedb:announced', frame) end
  return 1
end

-- group_announce announces frames. ARGV for each frame: name, capture time in milliseconds
-- (0 for now), comma-separated sizes, and opaque text for consumers. Returns the results
-- of announce.
function callbacks.group_announce(keys, args)
  local results = {}
  for i = 1, #args, 4 do results[#results + 1] = announce('w', 0, unpack(args, i, i + 3)) end
  return results
end

-- group_adopt is group_announce for agents, with announce's least before each frame.
function callbacks.group_adopt(keys, args)
  local results = {}
  for i = 1, #args, 5 do results[#results + 1] = announce('a', tonumber(args[i]), unpack(args, i + 1, i + 4)) end
  return results
end
