-- Additional references and leases. A lease holds references and releases them if its
-- consumer stops renewing it.
--
--    framedb:leases      sorted set: lease IDs by expiry time, in
--                        milliseconds by the master's clock
--    framedb:lease:<ID>  hash: references held, by count key
--
-- Both entries are removed with the lease's last reference.

local leases, lease = 'framedb:leases', 'framedb:lease:'

local function now()
  local t = redis.call('TIME')
  return t[1] * 1000 + math.floor(t[2] / 1000)
end

-- living returns the count if it is above zero.
local function living(key)
  local n = redis.call('GET', key)
  if n and (tonumber(n) or 1) > 0 then return n end
end

-- each stores the result of hold(key, by) for each key. On a failure it calls undo for the
-- earlier keys and returns an error reply.
local function each(keys, groups, results, hold, undo)
  for _, g in ipairs(groups) do
    for i = g.first, g.last do
      local good, n = pcall(hold, keys[i], g.by)
      if not good then
        for _, g in ipairs(groups) do
          for j = g.first, math.min(g.last, i - 1) do
            if results[j] ~= -1 then undo(keys[j], g.by) end
          end
        end
        return redis.error_reply('BADCOUNT ' .. keys[i])
      end
      results[i] = n
    end
  end
end

local function add(key, by)
  return living(key) and redis.call('INCRBY', key, by) or -1
end

local function take_off(key, by) redis.call('DECRBY', key, by) end

-- retain adds references to positive counts. KEYS, ARGV and the reply are as for
-- decrement, without sizes. The result for a released frame is -1.
local function retain(keys, args)
  return once(keys, function(keys)
    local results = {}
    local failed = each(keys, parse(args, 1), results, add, take_off)
    return failed or pack(keys, results)
  end)
end

-- take adds references to a lease, creating it if necessary. ARGV: the ID, the TTL in
-- milliseconds, "1" to add references or "0" to claim existing ones, the maximum number of
-- keys, then as for retain. A claim that exceeds the count yields -1.
local function take(keys, args)
  return once(keys, function(keys)
    local id, hash, at = args[1], lease .. args[1], now()
    local ends = redis.call('ZSCORE', leases, id)
    if ends and tonumber(ends) <= at then return redis.error_reply('LAPSED lease has expired') end
    if redis.call('HLEN', hash) + #keys > tonumber(args[4]) then return redis.error_reply('FULL lease holds too many frames') end
    local function claim(key, by)
      local n, held = living(key), redis.call('HGET', hash, key) or 0
      if not n or held + by > n + 0 then return -1 end
      redis.call('HINCRBY', hash, key, by)
      return n + 0
    end
    local function add_and_hold(key, by)
      local n = add(key, by)
      if n ~= -1 then redis.call('HINCRBY', hash, key, by) end
      return n
    end
    local function let_go(key, by)
      if redis.call('HINCRBY', hash, key, -by) == 0 then redis.call('HDEL', hash, key) end
    end
    local function let_go_and_take_off(key, by)
      let_go(key, by)
      take_off(key, by)
    end
    local results, failed = {}, nil
    if args[3] == '1' then
      failed = each(keys, parse(args, 5), results, add_and_hold, let_go_and_take_off)
    else
      failed = each(keys, parse(args, 5), results, claim, let_go)
    end
    if failed then return failed end
    if redis.call('EXISTS', hash) == 1 then redis.call('ZADD', leases, at + args[2], id) end
    return pack(keys, results)
  end)
end

-- renew sets lease ARGV[1] to expire in ARGV[2] milliseconds. Returns 0 if the lease is
-- unknown or has expired.
local function renew(keys, args)
  local ends, at = redis.call('ZSCORE', leases, args[1]), now()
  if not ends or tonumber(ends) <= at then return 0 end
  redis.call('ZADD', leases, at + args[2], args[1])
  return 1
end

-- forget removes a lease if it is empty.
local function forget(id)
  if redis.call('EXISTS', lease .. id) == 0 then redis.call('ZREM', leases, id) end
end

-- put_back releases references of a lease, never more than it holds. ARGV: the ID, then as
-- for decrement. The reply is as for decrement, with -1 for keys that the lease does not
-- hold.
local function put_back(keys, args)
  return once(keys, function(keys)
    local hash, asked, held, groups, at = lease .. args[1], parse(args, 2), {}, {}, {}
    for _, g in ipairs(asked) do
      for i = g.first, g.last do
        local has = tonumber(redis.call('HGET', hash, keys[i]) or 0)
        if has > 0 then
          held[#held + 1], at[#at + 1] = keys[i], i
          local by = string.format('%.0f', math.min(has, tonumber(g.by)))
          groups[#groups + 1] = {first = #held, last = #held, by = by, sizes = g.sizes, all = g.all}
        end
      end
    end
    local results, all = {}, {}
    if not pcall(lower, held, groups, results) then
      raise(held, groups, results)
      return redis.error_reply('BADCOUNT ' .. held[#results + 1])
    end
    local deferred = unlink(held, groups, results)
    for j, g in ipairs(groups) do
      if redis.call('HINCRBY', hash, held[j], '-' .. g.by) == 0 then redis.call('HDEL', hash, held[j]) end
    end
    forget(args[1])
    exact(held, results)
    for i = 1, #keys do all[i] = -1 end
    for j, i in ipairs(at) do all[i] = results[j] end
    for n, j in ipairs(deferred) do deferred[n] = at[j] end
    return cmsgpack.pack(all), deferred
  end)
end

-- give_back releases up to max count keys and removes them from the lease. Returns the ID,
-- those keys, their reply as for decrement, and the number of keys still held.
local function give_back(id, max)
  local hash = lease .. id
  local held, keys, groups, results = redis.call('HRANDFIELD', hash, max, 'WITHVALUES'), {}, {}, {}
  for i = 1, #held, 2 do
    keys[#keys + 1] = held[i]
    groups[#groups + 1] = {first = #keys, last = #keys, by = held[i + 1], sizes = {}, all = true}
  end
  lower_good(keys, groups, results)
  local deferred = unlink(keys, groups, results)
  for _, key in ipairs(keys) do redis.call('HDEL', hash, key) end
  forget(id)
  return {id, keys, reply_of(pack(keys, results), deferred), redis.call('HLEN', hash)}
end

-- release expires lease ARGV[1] and calls give_back for up to ARGV[2] keys. Call it again
-- while keys are still held.
local function release(keys, args)
  redis.call('ZADD', leases, 'XX', 0, args[1])
  return give_back(args[1], args[2])
end

-- lapse calls give_back for up to ARGV[1] keys of one expired lease. Returns nil if no
-- lease has expired.
local function lapse(keys, args)
  local id = redis.call('ZRANGEBYSCORE', leases, '-inf', now(), 'LIMIT', 0, 1)[1]
  return id and give_back(id, args[1])
end

-- list returns the ID, remaining milliseconds and number of keys of up to ARGV[1] leases,
-- sorted by expiry.
local function list(keys, args)
  local all, answer, at = redis.call('ZRANGE', leases, 0, args[1] - 1, 'WITHSCORES'), {}, now()
  for i = 1, #all, 2 do
    answer[#answer + 1] = all[i]
    answer[#answer + 1] = math.max(0, all[i + 1] - at)
    answer[#answer + 1] = redis.call('HLEN', lease .. all[i])
  end
  return answer
end
