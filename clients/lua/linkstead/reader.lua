-- Reads bytes with bounds checks. Malformed input raises a string, which the callers catch with `pcall`.

---@class linkstead.Reader
---@field bytes string
---@field at integer The position of the next byte.
---@field last integer The position of the last byte that may be read.
local Reader = {}
Reader.__index = Reader

local TRUNCATED = "the bytes end too early"

---@param bytes string
---@return linkstead.Reader
function Reader.new(bytes)
  return setmetatable({ bytes = bytes, at = 1, last = #bytes }, Reader)
end

---@return boolean
function Reader:done()
  return self.at > self.last
end

---@return integer
function Reader:byte()
  local at = self.at
  if at > self.last then error(TRUNCATED, 0) end
  self.at = at + 1
  return self.bytes:byte(at)
end

---Advances by `count` bytes and returns the position of the first.
---@param count integer
---@return integer
function Reader:skip(count)
  local at = self.at
  if count < 0 or count > self.last - at + 1 then error(TRUNCATED, 0) end
  self.at = at + count
  return at
end

---@param count integer
---@return string
function Reader:take(count)
  local at = self:skip(count)
  return self.bytes:sub(at, at + count - 1)
end

---Reads a protobuf varint.
---@return integer
function Reader:varint()
  local value = 0
  for shift = 0, 63, 7 do
    local byte = self:byte()
    if shift == 63 and byte > 1 then break end
    value = value | (byte & 0x7f) << shift
    if byte < 0x80 then return value end
  end
  error("a number has more than 64 bits", 0)
end

---Reads a protobuf length, and returns a reader of that many bytes without copying them.
---@return linkstead.Reader
function Reader:nested()
  local at = self:skip(self:varint())
  return setmetatable({ bytes = self.bytes, at = at, last = self.at - 1 }, Reader)
end

return Reader
