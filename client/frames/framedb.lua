-- Lowers the reference counts of a batch atomically, once per token.
--
-- KEYS        the count keys, ref__P__n, group by group, without duplicates
-- KEYS, last  the token's key; "" disables deduplication
-- ARGV        for each group: how many keys, by how much, how many sizes, sizes;
--             "*" stands for all known sizes of the key's source
--
-- Returns a MessagePack array with a number for each count key, in order:
--    n > 0    the remaining count; a string from 2^53 on, to avoid rounding
--    -1       there was no count; nothing was created
--    -2 - d   the count reached zero or below and was deleted with d data keys
-- A count that is not an integer returns BADCOUNT and its key, and changes nothing.

local remember_ms = 600000

-- parse returns the groups that start at args[arg], each with its first and last index in
-- keys.
local function parse(args, arg)
  local groups, key = {}, 1
  while arg <= #args do
    local g = {first = key, last = key + tonumber(args[arg]) - 1, by = args[arg + 1], sizes = {}}
    local sizes = tonumber(args[arg + 2])
    for i = arg + 3, arg + 2 + sizes do
      if args[i] == '*' then g.all = true else g.sizes[#g.sizes + 1] = args[i] end
    end
    groups[#groups + 1] = g
    key, arg = g.last + 1, arg + 3 + sizes
  end
  return groups
end

-- raise undoes the decrements that have a result.
local function raise(keys, groups, results)
  for _, g in ipairs(groups) do
    for i = g.first, math.min(g.last, #results) do
      if results[i] ~= -1 then redis.call('INCRBY', keys[i], g.by) end
    end
  end
end

-- lower decrements the counts, stores the new values in results, and lists the indexes
-- that reached zero in each group's spent. It raises an error at a count that is not an
-- integer; checking each reply's type instead would cost 7 %. DECR is 3 % faster than
-- DECRBY.
--
-- A result of -by means that the count was zero, or was missing and has just been created.
-- DBSIZE tells which. It includes expired keys until they are accessed, so EXISTS touches
-- all counts first, which takes a sixth of the time.
local function lower(keys, groups, results)
  local call = redis.call
  for _, g in ipairs(groups) do
    for i = g.first, g.last, 1000 do call('EXISTS', unpack(keys, i, math.min(g.last, i + 999))) end
  end
  local size = call('DBSIZE')
  for _, g in ipairs(groups) do
    local by, below, one, spent = g.by, -tonumber(g.by), g.by == '1', {}
    g.spent = spent
    for i = g.first, g.last do
      local n = one and call('DECR', keys[i]) or call('DECRBY', keys[i], by)
      if n > 0 then
        results[i] = n
      elseif n == below and call('DBSIZE') > size then
        call('UNLINK', keys[i])
        results[i] = -1
      else
        results[i] = -2
        spent[#spent + 1] = i
      end
    end
  end
end

-- lower_good is like lower, but treats counts that are not integers as missing. It returns
-- the first such key.
local function lower_good(keys, groups, results)
  local bad
  for _, g in ipairs(groups) do
    g.spent = {}
    for i = g.first, g.last do
      local one = {first = i, last = i, by = g.by}
      if pcall(lower, keys, {one}, results) then
        g.spent[#g.spent + 1] = one.spent[1]
      else
        results[i], bad = -1, bad or keys[i]
      end
    end
  end
  return bad
end

-- drop deletes one size of the frames spent[from] to spent[to] and updates results. If all
-- or none have the size, it needs no command per frame. It returns the extra cost that
-- missing keys caused, in commands; a bulk lookup counts as a quarter.
local function drop(keys, spent, from, to, size, results)
  local data = {}
  for j = from, to do data[#data + 1] = keys[spent[j]]:sub(6) .. '__' .. size end
  local there = redis.call('EXISTS', unpack(data))
  if there == 0 then return end
  if there == #data then redis.call('UNLINK', unpack(data)) end
  for j = from, to do
    local gone = there == #data and 1 or redis.call('UNLINK', data[j - from + 1])
    results[spent[j]] = results[spent[j]] - gone
  end
end

-- A source with up to few_sizes sizes has each of them tried for each frame. For
-- other sources a call tries search_keys keys, plus few_sizes for each frame.
local few_sizes, search_keys = 8, 2000

-- known_of returns what this call knows about the sizes of a source.
local function known_of(search, source)
  local known = search.sources[source]
  if not known then
    known = {key = 'framedb:sizes:' .. source, last = {}}
    known.sizes = redis.call('SRANDMEMBER', known.key, few_sizes + 1)
    search.sources[source] = known
  end
  return known
end

-- sizes_of_frame returns the sizes of a frame whose source has many: those that its
-- writer recorded, or else those that a search finds. When the search budget is
-- spent, it returns the last result; the sweep removes any other data.
local function sizes_of_frame(search, known, frame)
  local record = 'framedb:framesizes:' .. frame
  local sizes = redis.call('SMEMBERS', record)
  if #sizes > 0 then
    redis.call('UNLINK', record)
    return sizes
  end
  search.budget = search.budget + few_sizes
  if search.budget <= 0 then return known.last end
  known.all = known.all or redis.call('SRANDMEMBER', known.key, search_keys)
  for from = 1, #known.all, 16 do
    local data = {}
    for i = from, math.min(from + 15, #known.all) do data[#data + 1] = frame .. '__' .. known.all[i] end
    if redis.call('EXISTS', unpack(data)) > 0 then
      for i, key in ipairs(data) do
        if redis.call('EXISTS', key) == 1 then sizes[#sizes + 1] = known.all[from + i - 1] end
      end
    end
  end
  search.budget = search.budget - #known.all + #sizes
  if #sizes > 0 then known.last = sizes end
  return sizes
end

-- drop_known unlinks the sizes of g.spent[from] to g.spent[to] that g does not name.
local function drop_known(search, source, keys, g, from, to, results)
  local known, named = known_of(search, source), {}
  if #known.sizes <= few_sizes then
    for _, size in ipairs(g.sizes) do named[size] = true end
    for _, size in ipairs(known.sizes) do
      if not named[size] then drop(keys, g.spent, from, to, size, results) end
    end
    return
  end
  for j = from, to do
    local i = g.spent[j]
    local frame = keys[i]:sub(6)
    for _, size in ipairs(sizes_of_frame(search, known, frame)) do
      results[i] = results[i] - redis.call('UNLINK', frame .. '__' .. size)
    end
  end
end

-- unlink removes the counts that came to zero, with the data of their sizes: up
-- to a hundred frames of one source at once.
local function unlink(keys, groups, results)
  local search = {budget = search_keys, sources = {}}
  for _, g in ipairs(groups) do
    local spent, from = g.spent, 1
    while from <= #spent do
      local source, to = keys[spent[from]]:match('^ref__(.-)%?'), from
      local counts, start = {keys[spent[from]]}, 'ref__' .. source .. '?'
      while to < #spent and #counts < 100 and keys[spent[to + 1]]:sub(1, #start) == start do
        to = to + 1
        counts[#counts + 1] = keys[spent[to]]
      end
      redis.call('UNLINK', unpack(counts))
      for _, size in ipairs(g.sizes) do drop(keys, spent, from, to, size, results) end
      if g.all then drop_known(search, source, keys, g, from, to, results) end
      from = to + 1
    end
  end
end

-- exact replaces counts that Lua's numbers would round with their text.
local function exact(keys, results)
  for i, n in ipairs(results) do
    if n >= 2^53 then results[i] = redis.call('GET', keys[i]) end
  end
end

-- pack encodes the results. Numbers of 2^53 and above start with byte 202 or 207.
-- Searching for these bytes is free, while comparing each count costs 1.5 %.
local function pack(keys, results)
  local answer = cmsgpack.pack(results)
  if answer:find('\202', 1, true) or answer:find('\207', 1, true) then
    exact(keys, results)
    answer = cmsgpack.pack(results)
  end
  return answer
end

-- once gives the answer that the token's key, the last one, has; else it asks
-- for one, with the count keys alone, and remembers it. An error is not kept.
local function once(keys, work)
  local token = table.remove(keys)
  if token ~= '' then
    local before = redis.call('GET', token)
    if before then return before end
  end
  local answer = work(keys)
  if token ~= '' and type(answer) == 'string' then redis.call('SET', token, answer, 'PX', remember_ms) end
  return answer
end

local function decrement(keys, args)
  return once(keys, function(keys)
    local groups, results = parse(args, 1), {}
    if not pcall(lower, keys, groups, results) then
      raise(keys, groups, results)
      return redis.error_reply('BADCOUNT ' .. keys[#results + 1])
    end
    unlink(keys, groups, results)
    return pack(keys, results)
  end)
end
