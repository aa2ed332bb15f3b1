package redisstore

import (
	"crypto/sha1"
	"fmt"

	"github.com/redis/go-redis/v9"
)

// sharedScript holds the functions that the scripts share. A value counts as unchanged if its
// size and probe match the metadata. The probe is the SHA-1 of a value up to 1 KiB, or
// else of sixteen evenly spaced 64-byte samples. Redis offers no faster check; reads
// verify every byte.
const sharedScript = `
local function probe(k, n)
  if n <= 1024 then return redis.sha1hex(redis.call('GET', k) or '') end
  local s = {}
  for i = 0, 15 do
    local off = math.floor(i * (n - 64) / 15)
    s[#s + 1] = redis.call('GETRANGE', k, off, off + 63)
  end
  return redis.sha1hex(table.concat(s))
end

-- whether Redis has evicted a part; without such a policy, a missing part is damage
local function evicted(version, parts)
  for i = 0, math.min(parts, 65536) - 1 do
    if redis.call('EXISTS', 'framedb:part:' .. version .. ':' .. i) == 0 then
      return not string.find(redis.call('INFO', 'memory'), 'maxmemory_policy:noeviction', 1, true)
    end
  end
  return false
end

-- what is under a key: absent, whole, foreign, parts, damaged or other
local function look(k, m)
  local t = redis.call('TYPE', k).ok
  if t ~= 'none' and t ~= 'string' then return 'other', {}, -1, '' end
  local h = redis.pcall('HMGET', m, 'version', 'size', 'parts', 'probe', 'sum', 'created', 'was_large')
  local parts = h[1] and tonumber(h[3] or '')
  if not (parts and parts >= 0 and parts <= 65536) then
    if redis.call('EXISTS', m) == 1 then return 'damaged', {h[1]}, -1, '' end
  end
  if t == 'string' then
    local n = redis.call('STRLEN', k)
    local p = probe(k, n)
    if h[1] and h[3] == '0' and tonumber(h[2]) == n and h[4] == p then return 'whole', h, n, p end
    return 'foreign', h, n, p
  end
  if h[1] and parts > 0 and not evicted(h[1], parts) then return 'parts', h, -1, '' end
  return 'absent', h, -1, ''
end

-- the parts of an object stay a while for their readers; the bytes of one that is
-- a single key become a part if there are readers
local function retire(k, state, h, grace)
  if state == 'whole' and redis.call('EXISTS', 'framedb:reading:' .. h[1]) == 1 then
    local part = 'framedb:part:' .. h[1] .. ':0'
    redis.call('RENAME', k, part)
    redis.call('PEXPIRE', part, grace)
  end
  for i = 0, tonumber(h[3] or 0) - 1 do
    redis.call('PEXPIRE', 'framedb:part:' .. h[1] .. ':' .. i, grace)
  end
  local i = 0 -- the number of parts of a damaged object is unknown
  while state == 'damaged' and h[1] and redis.call('PEXPIRE', 'framedb:part:' .. h[1] .. ':' .. i, grace) == 1 do i = i + 1 end
end

-- a condition: '' always, 'absent', 'present', or sums between commas;
-- known is size:probe of a foreign value whose sum the caller has found to match
local function refuses(cond, known, state, h, n, p)
  if cond == '' then return false end
  if cond == 'absent' then return state ~= 'absent' end
  if state == 'absent' then return true end
  if cond == 'present' then return false end
  if state == 'foreign' then return known ~= n .. ':' .. p end
  return not string.find(cond, ',' .. (h[5] or '') .. ',', 1, true)
end

local function now()
  local t = redis.call('TIME')
  return t[1] * 1000 + math.floor(t[2] / 1000)
end
`

// probeOf saves putScript the sixteen calls of its function probe. It returns "" if that needs only one.
func probeOf(value []byte) string {
	const samples, sampleSize = 16, 64
	if len(value) <= samples*sampleSize {
		return ""
	}

	digest := sha1.New()
	for i := range samples {
		off := i * (len(value) - sampleSize) / (samples - 1)
		digest.Write(value[off:][:sampleSize])
	}
	return fmt.Sprintf("%x", digest.Sum(nil))
}

// putScript makes an object visible.
//
// KEYS: the value, its metadata, the index, the commit's result, the uploaded parts. ARGV:
// version, size, checksum, block checksums, content type, user metadata, TTL in ms,
// condition, known (see refuses in common), ReadGrace in ms, part size, doneTTL in ms, the
// object's key, slice checksums, their bytes per block, an expiry time in ms that replaces the
// TTL or 0, the probe if the caller knows it, and the bytes if there are no parts.
// It returns {"done", created, modified, expires} on success, and {reason, …} otherwise.
var putScript = redis.NewScript(sharedScript + `
local done = redis.call('GET', KEYS[4])
if done then return cjson.decode(done) end
local state, h, n, p = look(KEYS[1], KEYS[2])
if state == 'other' then return {'other'} end
if refuses(ARGV[8], ARGV[9], state, h, n, p) then return {'refused', state, tostring(n), p} end

local size, parts = tonumber(ARGV[2]), #KEYS - 4
for i = 1, parts do
  local want = math.min(tonumber(ARGV[11]), size - (i - 1) * ARGV[11])
  if redis.call('STRLEN', KEYS[4 + i]) ~= want then return {'lost'} end
end

local at, ttl = now(), tonumber(ARGV[7])
local modified = string.format('%.0f', at)
local created, expires = modified, '0'
if (state == 'whole' or state == 'parts') and h[6] then created = h[6] end
if ARGV[16] ~= '0' then expires = ARGV[16] elseif ttl > 0 then expires = string.format('%.0f', at + ttl) end
local answer = {'done', created, modified, expires}

-- the first write is one that Redis refuses when it is full: nothing else has
-- happened then, and behind it nothing is refused
redis.call('SET', KEYS[4], cjson.encode(answer), 'PX', ARGV[12])
if state ~= 'absent' or h[1] then -- an absent object may have left metadata and parts
  retire(KEYS[1], state, h, ARGV[10])
  if parts > 0 then redis.call('UNLINK', KEYS[1]) end
  redis.call('DEL', KEYS[2])
end
if parts == 0 then
  redis.call('SET', KEYS[1], ARGV[18])
elseif parts == 1 then
  redis.call('RENAME', KEYS[5], KEYS[1])
end
local chunks, prb = tostring(parts), ''
if parts <= 1 then chunks, prb = '0', ARGV[17] ~= '' and ARGV[17] or probe(KEYS[1], size) end
redis.call('HSET', KEYS[2], 'version', ARGV[1], 'size', ARGV[2], 'sum', ARGV[3], 'sums', ARGV[4], 'parts', chunks, 'part', ARGV[11],
  'probe', prb, 'type', ARGV[5], 'user', ARGV[6], 'created', created, 'modified', modified, 'expires', expires)
for from = 0, #ARGV[14] - 1, ARGV[15] do
  redis.call('HSET', KEYS[2], 'slices:' .. from / ARGV[15], string.sub(ARGV[14], from + 1, from + ARGV[15]))
end
redis.pcall('ZADD', KEYS[3], '0', ARGV[13]) -- a damaged index must not stop the commit halfway
if state == 'parts' or state == 'whole' and h[7] then redis.call('HSET', KEYS[2], 'was_large', '1') end
if ttl > 0 then
  redis.call('PEXPIREAT', KEYS[2], expires)
  if parts <= 1 then redis.call('PEXPIREAT', KEYS[1], expires) end
elseif parts == 1 then
  redis.call('PERSIST', KEYS[1])
end
for i = 5, parts > 1 and #KEYS or 0 do
  if ttl > 0 then
    redis.call('PEXPIREAT', KEYS[i], string.format('%.0f', expires + ARGV[10]))
  else
    redis.call('PERSIST', KEYS[i])
  end
end
return answer
`)

// deleteScript removes an object. KEYS: the value, its metadata, the index, the commit's
// result. ARGV: condition, known (see refuses in common), ReadGrace in ms, doneTTL in ms,
// the object's key.
var deleteScript = redis.NewScript(sharedScript + `
if redis.call('GET', KEYS[4]) then return {'done'} end
local state, h, n, p = look(KEYS[1], KEYS[2])
if state == 'other' then return {'other'} end
if refuses(ARGV[1], ARGV[2], state, h, n, p) then return {'refused', state, tostring(n), p} end
if state == 'absent' then
  retire(KEYS[1], state, h, ARGV[3]) -- the parts that an eviction has left
  return {'absent'}
end
retire(KEYS[1], state, h, ARGV[3])
redis.call('UNLINK', KEYS[1], KEYS[2])
redis.pcall('ZREM', KEYS[3], ARGV[5])
redis.call('SET', KEYS[4], '1', 'PX', ARGV[4]) -- never refused behind a write
return {'done'}
`)

// statScript returns a key's state, and the version in its metadata or "".
var statScript = redis.NewScript(sharedScript + `
local state, h = look(KEYS[1], KEYS[2])
return {state, h[1] or ''}
`)

// describeScript reads what a listing needs. A pipeline would let a put come between the metadata and the value.
//
// KEYS: the value and the metadata of each object. ARGV: metaFields. For each object, it returns the
// value's length (or noValue, or noObject) and the fields, which are nil if the metadata is not a hash.
var describeScript = redis.NewScript(sharedScript + `
local noValue, noObject = -1, -2
local position = {}
for i, field in ipairs(ARGV) do position[field] = i end

local all = {}
for i = 1, #KEYS, 2 do
  local h = redis.pcall('HMGET', KEYS[i + 1], unpack(ARGV))
  local length = redis.pcall('STRLEN', KEYS[i])
  if type(length) ~= 'number' then
    length = noObject
  elseif length == 0 and redis.call('EXISTS', KEYS[i]) == 0 then
    local version, parts = h[position.version], tonumber(h[position.parts] or '')
    length = (version and parts and evicted(version, parts)) and noObject or noValue
  end
  all[i], all[i + 1] = length, not h.err and h
end
return all
`)

// These take the place of a length in the answer of describeScript.
const (
	noValue  = -1
	noObject = -2 // the value is not a string, or a part was evicted
)

// tidyScript removes stale metadata and corrects the index. KEYS: the index, then the value
// and the metadata of each object. ARGV: ReadGrace in ms, then the key of each object. It
// returns how many objects had stale metadata.
var tidyScript = redis.NewScript(sharedScript + `
local stale = 0
for i = 2, #ARGV do
  local k, m = KEYS[2 * i - 2], KEYS[2 * i - 1]
  local state, h = look(k, m)
  if h[1] and (state == 'absent' or state == 'foreign') then
    retire(k, state, h, ARGV[1])
    stale = stale + redis.call('UNLINK', m)
  end
  if state == 'absent' or state == 'other' then
    redis.call('ZREM', KEYS[1], ARGV[i])
  else
    redis.pcall('ZADD', KEYS[1], 0, ARGV[i]) -- a full Redis refuses; a later sweep adds it
  end
end
return stale
`)
