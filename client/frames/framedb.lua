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
--
-- If data remains to be deleted, the reply is a pair: that array, and a MessagePack
-- array with the indexes of the affected keys. The caller continues with purge.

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
  for j = from, to do data[#data + 1] = keys[spent[j]]:sub(#count_prefix + 1) .. '__' .. size end
  local there = redis.call('EXISTS', unpack(data))
  if there == 0 then return #data / 4 end
  if there == #data then redis.call('UNLINK', unpack(data)) end
  for j = from, to do
    local gone = there == #data and 1 or redis.call('UNLINK', data[j - from + 1])
    results[spent[j]] = results[spent[j]] - gone
  end
  return there == #data and 0 or #data
end

-- A call tries up to few_sizes unnamed sizes per frame, until missing keys have cost
-- it search_budget commands. A group names at most max_sizes sizes.
local few_sizes, max_sizes, search_budget = 8, 64, 500

-- unnamed_sizes returns the source's known sizes that g does not name, or nil if there
-- are more than few_sizes.
local function unnamed_sizes(search, source, g)
  local known = search.sources[source] or redis.call('SRANDMEMBER', 'framedb:sizes:' .. source, max_sizes + few_sizes + 1)
  search.sources[source] = known
  local named, unnamed = {}, {}
  for _, size in ipairs(g.sizes) do named[size] = true end
  for _, size in ipairs(known) do
    if not named[size] then unnamed[#unnamed + 1] = size end
    if #unnamed > few_sizes then return end
  end
  return unnamed
end

-- drop_known deletes the unnamed sizes of g.spent[from] to g.spent[to]. It returns
-- false if it stopped early because of the cost.
local function drop_known(search, source, keys, g, from, to, results)
  local sizes = unnamed_sizes(search, source, g)
  if not sizes then return false end
  for _, size in ipairs(sizes) do
    if search.budget <= 0 then return false end
    search.budget = search.budget - drop(keys, g.spent, from, to, size, results)
  end
  return true
end

-- unlink deletes the counts that reached zero and their data, up to a hundred frames of
-- one source at a time. It returns the indexes of the frames that it defers to purge.
local function unlink(keys, groups, results)
  local search, deferred = {budget = search_budget, sources = {}}, {}
  for _, g in ipairs(groups) do
    local spent, from = g.spent, 1
    while from <= #spent do
      local source, to = keys[spent[from]]:match('^(.-)%?', #count_prefix + 1), from
      local counts, start = {keys[spent[from]]}, count_prefix .. source .. '?'
      while to < #spent and #counts < 100 and keys[spent[to + 1]]:sub(1, #start) == start do
        to = to + 1
        counts[#counts + 1] = keys[spent[to]]
      end
      redis.call('UNLINK', unpack(counts))
      for _, size in ipairs(g.sizes) do drop(keys, spent, from, to, size, results) end
      if g.all and not drop_known(search, source, keys, g, from, to, results) then
        for j = from, to do deferred[#deferred + 1] = spent[j] end
      end
      from = to + 1
    end
  end
  return deferred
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

-- reply_of builds the reply that the top of this file describes.
local function reply_of(answer, deferred)
  return deferred and #deferred > 0 and {answer, cmsgpack.pack(deferred)} or answer
end

-- deferred_key holds a token's deferred indexes until purge has finished. It is a separate
-- key because older versions of this library read the token's key too.
local function deferred_key(token) return token .. ':deferred' end

-- once returns the reply cached under the token's key, the last of keys. If there is
-- none, it calls work with the count keys and caches the packed results and deferred
-- indexes that it returns. Errors are not cached.
local function once(keys, work)
  local token = table.remove(keys)
  if token == '' then return reply_of(work(keys)) end
  local cached = redis.call('GET', token)
  if cached then
    local deferred = redis.call('GET', deferred_key(token))
    return deferred and {cached, deferred} or cached
  end
  local answer, deferred = work(keys)
  if type(answer) ~= 'string' then return answer end
  local reply = reply_of(answer, deferred)
  redis.call('SET', token, answer, 'PX', remember_ms)
  if reply ~= answer then redis.call('SET', deferred_key(token), reply[2], 'PX', remember_ms) end
  return reply
end

-- purge deletes deferred data keys and returns the updated results. It also updates the
-- cached results, so a retry reports each deleted key once. It skips objects, and frames
-- that were written again.
--
-- KEYS  the token's key, or ""
-- ARGV  the packed results (used if none are cached), "1" in the last step, then for
--       each key: its index in the results, the count key and the data key
local function purge(keys, args)
  local token = keys[1]
  local cached = token ~= '' and redis.call('GET', token)
  local results = cmsgpack.unpack(cached or args[1])
  for arg = 3, #args, 3 do
    local i, count, data = tonumber(args[arg]), args[arg + 1], args[arg + 2]
    if redis.call('EXISTS', count, 'framedb:object:' .. data) == 0 then
      results[i] = results[i] - redis.call('UNLINK', data)
    end
  end
  local answer = cmsgpack.pack(results)
  if cached then
    redis.call('SET', token, answer, 'KEEPTTL')
    if args[2] == '1' then redis.call('UNLINK', deferred_key(token)) end
  end
  return answer
end

local function decrement(keys, args)
  return once(keys, function(keys)
    local groups, results = parse(args, 1), {}
    if not pcall(lower, keys, groups, results) then
      raise(keys, groups, results)
      return redis.error_reply('BADCOUNT ' .. keys[#results + 1])
    end
    local deferred = unlink(keys, groups, results)
    return pack(keys, results), deferred
  end)
end
