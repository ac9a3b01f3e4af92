-- Zeze's varints and tagged fields, which payload headers and the framework's own messages use.

local Reader = require("linkstead.reader")

local tagged = {}

local DEPTH_MAX = 32
local FIXED_SIZES = { [1] = 4, [2] = 8, [8] = 8, [10] = 12, [12] = 16 }

---Encodes a signed varint.
---@param value integer
---@return string
function tagged.long(value)
  local flip = value < 0 and -1 or 0
  local magnitude = value ~ flip
  for size = 1, 8 do
    if magnitude < 1 << (7 * size - 1) then
      local prefix = ((1 << (size - 1)) - 1) << (7 * size)
      return string.pack(">i8", (magnitude | prefix) ~ flip):sub(-size)
    end
  end
  return string.pack(">Bi8", (0x7f ~ flip) & 0xff, (magnitude | math.mininteger) ~ flip)
end

---Encodes an unsigned varint of at most 32 bits.
---@param value integer
---@return string
function tagged.uint(value)
  for size = 1, 4 do
    if value < 1 << (7 * size) then
      return string.pack(">I" .. size, value | ((1 << size) - 2) << (7 * size))
    end
  end
  return string.pack(">BI4", 0xf0, value)
end

---@param reader linkstead.Reader
---@return integer
function tagged.read_long(reader)
  local first = reader:byte()
  local flip = first >= 0x80 and 0xff or 0
  local lead, more = first ~ flip, 0
  while more < 7 and lead & (0x40 >> more) ~= 0 do more = more + 1 end
  local value = lead & (0x3f >> more)
  if more == 7 then
    local second = reader:byte() ~ flip
    value, more = second & 0x7f, second >= 0x80 and 7 or 6
  end
  for _ = 1, more do value = value << 8 | (reader:byte() ~ flip) end
  return flip == 0 and value or ~value
end

---@param reader linkstead.Reader
---@return integer
function tagged.read_uint(reader)
  local first, more = reader:byte(), 0
  while more < 4 and first & (0x80 >> more) ~= 0 do more = more + 1 end
  local value = more == 4 and 0 or first & (0x7f >> more)
  for _ = 1, more do value = value << 8 | reader:byte() end
  return value
end

---Splits a byte into a count or distance, which may continue in a varint, and a kind.
---@type fun(reader: linkstead.Reader, byte: integer): integer, integer
local function split(reader, byte)
  return byte >> 4 == 15 and 15 + tagged.read_uint(reader) or byte >> 4, byte & 15
end

---Returns an integer, a string or a bean's fields; skips the other kinds.
---@type fun(reader: linkstead.Reader, kind: integer, depth: integer): integer|string|table|nil
local function read_value(reader, kind, depth)
  if depth > DEPTH_MAX then error("fields are nested more than " .. DEPTH_MAX .. " deep", 0) end
  if kind == 0 then
    return tagged.read_long(reader)
  elseif kind == 3 then
    return reader:take(tagged.read_uint(reader))
  elseif FIXED_SIZES[kind] then
    reader:skip(FIXED_SIZES[kind])
  elseif kind == 4 then
    local count, element = split(reader, reader:byte())
    for _ = 1, count do read_value(reader, element, depth + 1) end
  elseif kind == 5 then
    local kinds = reader:byte()
    for _ = 1, tagged.read_uint(reader) do
      read_value(reader, kinds >> 4, depth + 1)
      read_value(reader, kinds & 15, depth + 1)
    end
  elseif kind == 6 or kind == 7 then
    if kind == 7 then tagged.read_long(reader) end
    local fields, id = {}, 0
    for byte in reader.byte, reader do
      if byte == 0 then return fields end
      local distance, inner = split(reader, byte)
      id = id + distance
      fields[id] = read_value(reader, inner, depth + 1)
    end
  elseif kind == 9 or kind == 11 then
    for _ = 1, kind == 9 and 2 or 3 do tagged.read_long(reader) end
  else
    error("a field has the unknown kind " .. kind, 0)
  end
end

---Returns the fields by ID. Raises an error if the body is malformed.
---@param body string
---@return table<integer, integer|string|table>
function tagged.decode(body)
  return read_value(Reader.new(body), 6, 0) --[[@as table]]
end

---Encodes at most 14 strings as the fields 1, 2 and so on.
---@param fields string[]
---@return string
function tagged.encode(fields)
  local out, previous = {}, 0
  for id, field in ipairs(fields) do
    if field ~= "" then
      out[#out + 1] = string.char((id - previous) << 4 | 3) .. tagged.uint(#field) .. field
      previous = id
    end
  end
  return table.concat(out) .. "\0"
end

return tagged
