
-- Stages: a consumer acknowledges a frame and hands it on, in one step. This file continues
-- deliver.lua and move.lua.
-- luacheck: read globals ack announce count_prefix digits field is_marked note parse source_of stays
-- luacheck: ignore 211/group_.* 212/keys (called by Redis)
--
--    framedb:names:<ID>  set: the forwarded frames that share the local pixels whose descriptor
--                        has that ID. The agent that keeps the pixels renews its expiry

local names_ms, sizes_ms = 3600000, 7 * 24 * 3600000

-- record_sizes adds to the known sizes of a source, as writers do; see package framewrite.
local function record_sizes(source, sizes)
  local known = 'framedb:sizes:' .. source
  for size in sizes:gmatch('[^,]+') do
    if size:find('^%w[%w._-]*$') then redis.call('SADD', known, size) end
  end
  if redis.call('PTTL', known) < sizes_ms / 2 then redis.call('PEXPIRE', known, digits(sizes_ms)) end
end

-- copy_frame gives the data of a frame, or its descriptor, a second name. It returns false if the
-- frame has neither. Both commands keep the expiry time, which records the format.
local function copy_frame(frame, name, sizes)
  local found, is_last = false, redis.call('GET', count_prefix .. frame) == '1'
  redis.call('UNLINK', count_prefix .. name, 'framedb:local:' .. name)
  for size in sizes:gmatch('[^,]+') do
    local from, to = frame .. '__' .. size, name .. '__' .. size
    redis.call('UNLINK', to)
    if redis.call('EXISTS', from) == 1 then
      found = true
      redis.call(is_last and 'RENAME' or 'COPY', from, to)
    end
  end
  local descriptor = not found and redis.call('GET', 'framedb:local:' .. frame)
  local id = descriptor and descriptor:match('"id":"(%w+)"')
  if not id then return found end
  redis.call('COPY', 'framedb:local:' .. frame, 'framedb:local:' .. name)
  redis.call('SADD', 'framedb:names:' .. id, name)
  redis.call('PEXPIRE', 'framedb:names:' .. id, names_ms)
  return true
end

-- keep_stay puts the frame that was just forwarded into the stay of the frame with the given mark. If the
-- source has left this cluster and returned since, the target's later stays begin behind the new frame.
local function keep_stay(source, mark, target, is_former)
  local newest = redis.call('LINDEX', 'framedb:stays:' .. source, -1)
  if not newest or (not is_former and mark > tonumber(newest:match('%d+$'))) then return end

  local own, later = 0, math.huge
  for _, it in ipairs(stays(source)) do
    if tonumber(it.mark) < mark then own = it.index else later = math.min(later, it.index) end
  end

  local last, list, has_own = redis.call('GET', 'framedb:mark'), stays(target), false
  for _, it in ipairs(list) do
    if it.index >= later then it.mark = last end
    has_own = has_own or (it.index >= own and it.index < later)
  end
  if not has_own then -- the stage has begun after that stay
    table.insert(list, {index = own, mark = digits(last - 1)})
    table.sort(list, function(a, b) return a.index < b.index end)
  end

  redis.call('DEL', 'framedb:stays:' .. target)
  for _, it in ipairs(list) do redis.call('RPUSH', 'framedb:stays:' .. target, digits(it.index) .. ' ' .. it.mark) end
end

-- group_forward forwards a frame. ARGV: G, C, the mark, the stage's source, the index of the plan
-- that this source needs, the new entry's format and meta, and 1 if the source has left the cluster.
-- Returns 1, 0 if C does not hold the
-- frame or it is lost, or -1 if the plan is missing. No SET writes the new frame, so the cluster's
-- owner gets no notification of it.
local function group_forward(keys, args)
  local g, c, mark, target, index, rest, former = unpack(args)
  local entry = redis.call('HGET', 'framedb:held:' .. c, mark)
  if not entry then return 0 end
  if tonumber(redis.call('GET', 'framedb:applied:' .. target) or 0) < tonumber(index) then return -1 end
  local _, _, _, time, frame, sizes = parse(entry)
  local source = source_of(frame)
  local name = target .. frame:sub(#source + 1)
  if not is_marked(frame, mark) or not copy_frame(frame, name, sizes) then
    ack(g, c, field.lost, {mark}, 1)
    return 0
  end

  -- The acknowledgement comes first, so that the gaps which it passes on lie before the new frame.
  ack(g, c, field.acknowledged, {mark}, 1)
  record_sizes(target, sizes)
  redis.call('INCR', count_prefix .. name)
  announce('w', 0, name, time, sizes, rest, true)
  keep_stay(source, tonumber(mark), target, former == '1')
  note(g, field.forwarded, source)
  return 1
end
