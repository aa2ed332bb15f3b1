-- The sources that a consumer names. This file continues group.lua.
-- luacheck: ignore 211/named_by (used by later files)

-- matches is wire.SourceID.Matches. It looks for the parts between the stars one after the other,
-- because Lua would try all their combinations.
local function matches(pattern, source)
  if not pattern:find('[*?[]') then return pattern == source end
  local text = pattern:gsub('[%z%%]', '$') -- all three sort before any character of a name
  text = text:gsub('([^[]*)(%[?[^%]]*%]?)', function(plain, class)
    return plain:gsub('[^%w*?]', '%%%0'):gsub('%?', '.'):gsub('%*', '/') .. class
  end)
  local at = 1
  for part in ('^' .. text .. '$'):gmatch('[^/]+') do
    local _, last = source:find(part, at)
    if not last then return false end
    at = last + 1
  end
  return true
end

-- named_by returns a function that reports whether the consumer with this description names a
-- source; see description in actors/groups. One without sources names all. With asked, a source also counts
-- if the consumer asks for it but cannot read it.
local function named_by(info, asked)
  local ok, who = pcall(cjson.decode, info)
  if not ok or type(who) ~= 'table' or type(who.sources) ~= 'table' then who = {sources = {'*'}} end
  return function(source)
    if not asked and type(who.except) == 'table' and who.except[source] then return false end
    for _, pattern in ipairs(who.sources) do
      if matches(pattern, source) then return true end
    end
    return false
  end
end
