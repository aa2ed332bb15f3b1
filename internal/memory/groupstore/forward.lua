
-- Stages: a consumer acknowledges a frame and hands it on, in one step. This file continues
-- deliver.lua and move.lua.
-- luacheck: read globals ack announce awaited count_prefix digits field is_marked note order parse receivers source_of stays
-- luacheck: globals callbacks
-- luacheck: ignore 212/keys (called by Redis)
--
--    framedb:names:<ID>    set: the forwarded frames that share the local pixels whose descriptor
--                          has that ID. The agent that keeps the pixels renews its expiry
--    framedb:incoming:<N>  the Nth value of a call's named data. It exists only within that transaction
--
-- Named data follows the sizes in an entry, as "?<name>:<format>", and has a key as a size has. So
-- every library releases and weighs it with the pixels. Last comes "?@<ID>" if the pixels are local,
-- so that the next consumer's agent need not read the descriptor. It has no key.
--
-- A *step* has what a consumer has said about a frame: mark, target, rest, former, removed and added, as
-- in group_forward. values is the prefix of the keys that hold the added data.

local stage = {names_ms = 3600000, sizes_ms = 7 * 24 * 3600000}

-- record_sizes adds to the known sizes of a source, as writers do; see package framewrite.
function stage.record_sizes(source, sizes)
  local known = 'framedb:sizes:' .. source
  for size in sizes:gmatch('[^,]+') do
    if size:find('^%w[%w._-]*$') then redis.call('SADD', known, size) end
  end
  if redis.call('PTTL', known) < stage.sizes_ms / 2 then redis.call('PEXPIRE', known, digits(stage.sizes_ms)) end
end

-- copy_keys gives the keys of a frame a second name, with the command COPY or RENAME. It reports whether
-- any exists. Both commands keep the expiry time, which records the format.
function stage.copy_keys(command, frame, name, sizes)
  local found = false
  for size in sizes:gmatch('[^,]+') do
    local from, to = frame .. '__' .. size, name .. '__' .. size
    if redis.call('EXISTS', from) == 0 then
      redis.call('UNLINK', to)
    else
      found = true
      if command == 'COPY' then redis.call('COPY', from, to, 'REPLACE') else redis.call('RENAME', from, to) end
    end
  end
  return found
end

-- copy_pixels gives the sizes of a frame, or its descriptor, a second name. It returns false if the
-- frame has neither, and else the end of the new entry's sizes.
function stage.copy_pixels(command, frame, name, sizes)
  redis.call('UNLINK', count_prefix .. name, 'framedb:local:' .. name)
  if stage.copy_keys(command, frame, name, sizes) then return '' end

  local descriptor = redis.call('GET', 'framedb:local:' .. frame)
  local id = descriptor and descriptor:match('"id":"(%w+)"')
  if not id then return false end

  redis.call('COPY', 'framedb:local:' .. frame, 'framedb:local:' .. name)
  redis.call('SADD', 'framedb:names:' .. id, name)
  redis.call('PEXPIRE', 'framedb:names:' .. id, stage.names_ms)
  return ',?@' .. id
end

-- carry gives the new frame the named data that the step keeps or adds. It returns their list, in which
-- a comma precedes each, as in named.
function stage.carry(command, frame, name, named, step)
  local list = named:gsub(',%?([^:,]*)[^,]*', function(old)
    if step.removed:find(',' .. old .. ',', 1, true) then return '' end
  end)
  stage.copy_keys(command, frame, name, list)

  for i, suffix in ipairs(step.added) do
    redis.call('RENAME', step.values .. i, name .. '__' .. suffix)
    list = list .. ',' .. suffix
  end
  return list
end

-- keep_stay puts the frame that was just forwarded into the stay of the frame with the given mark. If the
-- source has left this cluster and returned since, the target's later stays begin behind the new frame.
function stage.keep_stay(source, mark, target, is_former)
  local newest = redis.call('LINDEX', 'framedb:stays:' .. source, -1)
  if not newest or (not is_former and mark > tonumber(newest:match('%d+$'))) then return end

  local own, later = 0, math.huge
  for _, it in ipairs(stays(source)) do
    if tonumber(it.mark) < mark then own = it.index else later = math.min(later, it.index) end
  end

  local last, list, has_own, following = redis.call('GET', 'framedb:mark'), stays(target), false, nil
  for _, it in ipairs(list) do
    if it.index >= later then it.mark, following = last, following or it.index end
    has_own = has_own or (it.index >= own and it.index < later)
  end

  -- A stage that has begun after that stay lacks its beginning or its end. The next stage needs both.
  if not has_own then table.insert(list, {index = own, mark = digits(last - 1)}) end
  if later < math.huge and following ~= later then table.insert(list, {index = later, mark = last}) end
  table.sort(list, function(a, b) return a.index < b.index end)

  redis.call('DEL', 'framedb:stays:' .. target)
  for _, it in ipairs(list) do redis.call('RPUSH', 'framedb:stays:' .. target, digits(it.index) .. ' ' .. it.mark) end
end

-- hand_on acknowledges the frame of an entry that c holds, and announces it under its new name. It returns
-- whether the frame still existed, and the second result of ack. No SET writes the new frame, so the
-- cluster's owner gets no notification of it.
function stage.hand_on(g, c, entry, step)
  local mark, _, _, time, frame, all = parse(entry)
  local source = source_of(frame)
  local name = step.target .. frame:sub(#source + 1)
  all = all:gsub(',%?@%w+$', '')
  local sizes = all:match('^(.-),%?') or all

  local command = redis.call('GET', count_prefix .. frame) == '1' and 'RENAME' or 'COPY'
  local pixels = is_marked(frame, mark) and stage.copy_pixels(command, frame, name, sizes)
  if not pixels then
    for i = 1, #step.added do redis.call('UNLINK', step.values .. i) end
    return false, select(2, ack(g, c, field.lost, {mark}, 1))
  end
  local named = stage.carry(command, frame, name, all:sub(#sizes + 1), step)
  if named ~= '' then awaited.weigh_data(g, source, name, named) end

  -- The acknowledgement comes first, so that the gaps which it passes on lie before the new frame.
  local _, busy = ack(g, c, field.acknowledged, {mark}, 1, step.rest)
  stage.record_sizes(step.target, sizes)
  redis.call('INCR', count_prefix .. name)
  announce('w', 0, name, time, sizes .. named .. pixels, step.rest, true)
  stage.keep_stay(source, tonumber(mark), step.target, step.former)
  note(g, field.forwarded, source)
  return true, busy
end

-- overfill stores the values of a step in a full cluster, unless a frame waits for the stage's readers.
-- If they had nothing to finish, a run could wait for memory that only this stage can free.
function stage.overfill(step, values)
  for _, reader in ipairs(receivers(step.target)) do
    if redis.call('EXISTS', 'framedb:waiting:' .. reader .. ':' .. step.target) == 1 then return false end
  end

  for i, value in ipairs(values) do redis.call('SET', step.values .. i, value) end
  return true
end

-- group_forward forwards a frame. ARGV: G, C, the mark, the stage's source, the index of the plan
-- that this source needs, the new entry's format and meta, 1 if the source has left the cluster, the
-- milliseconds that the frame may wait for older ones, the names of the data to remove (between commas),
-- the list of the added data, and its values if the cluster was too full to take them before.
-- Returns 1, 0 if C does not hold the frame, or -1 if the plan is missing.
function callbacks.group_forward(keys, args)
  local g, c, mark, target, index, rest, former, wait, removed, added = unpack(args, 1, 10)
  local entry = redis.call('HGET', 'framedb:held:' .. c, mark)
  if not entry then return 0 end
  if tonumber(redis.call('GET', 'framedb:applied:' .. target) or 0) < tonumber(index) then return -1 end

  local step = {mark = mark, target = target, rest = rest, former = former == '1', removed = removed, added = {}, values = 'framedb:incoming:'}
  for suffix in added:gmatch('[^,]+') do table.insert(step.added, suffix) end
  if #args > 10 and not stage.overfill(step, {unpack(args, 11)}) then return redis.error_reply('OOM no memory is left for the data') end

  local is_pool = wait ~= '0' and redis.call('HGET', 'framedb:group:' .. g, 'spread') == '1'
  if is_pool and not awaited.get(g, source_of((select(5, parse(entry)))), 'unordered') then
    order.forward(g, c, entry, step, tonumber(wait))
  else
    local _, busy = stage.hand_on(g, c, entry, step)
    order.advance_all(g, busy)
  end
  return 1
end
