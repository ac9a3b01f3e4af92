-- Protobuf's scalar types. A `uint64` or `fixed64` above 2^63 - 1 is the negative integer with the same bits.

---@class linkstead.Scalar
---@field wire integer
---@field zero any
---@field expects string
---@field encode fun(value: any): string? Returns nil if the value has another type or is out of range.
---@field read fun(reader: linkstead.Reader): any

---@param value integer
---@return string
local function varint(value)
  local out = ""
  while value & ~0x7f ~= 0 do
    out, value = out .. string.char(value & 0x7f | 0x80), value >> 7
  end
  return out .. string.char(value)
end

---@type fun(value: integer): integer
local function signed32(value) return (value & 0xffffffff ~ 0x80000000) - 0x80000000 end
---@type fun(value: integer): string
local function zigzag(value) return varint(value << 1 ~ -(value >> 63)) end
---@type fun(value: integer): integer
local function unzigzag(value) return value >> 1 ~ -(value & 1) end

---Lua 5.3's `utf8.len` accepts surrogates, which the server rejects.
---@type fun(text: string): boolean
local function is_utf8(text) return utf8.len(text) ~= nil and not text:find("\xed[\xa0-\xbf]") end

local I32, U32, I64 = { -0x80000000, 0x7fffffff }, { 0, 0xffffffff }, { math.mininteger, math.maxinteger }

---@type fun(range: integer[], wire: integer, encode: function, read: function): linkstead.Scalar
local function integer(range, wire, encode, read)
  return {
    wire = wire, zero = 0, read = read, expects = ("an integer from %d to %d"):format(range[1], range[2]),
    encode = function(value)
      value = type(value) == "number" and math.tointeger(value)
      return value and value >= range[1] and value <= range[2] and encode(value) or nil
    end,
  }
end

---Returns the wire type, the encoder and the decoder of a format of `string.pack`.
---@type fun(format: string): integer, function, function
local function fixed(format)
  local size = format:packsize()
  return size == 4 and 5 or 1,
    function(value) return format:pack(value) end,
    function(reader) return (format:unpack(reader.bytes, reader:skip(size))) end
end

---@type fun(wire: integer, encode: function, read: function): linkstead.Scalar
local function float(wire, encode, read)
  local function checked(value) return type(value) == "number" and encode(value) or nil end
  return { wire = wire, zero = 0.0, expects = "a number", encode = checked, read = read }
end

---@type table<string, linkstead.Scalar>
local kinds = {
  int32 = integer(I32, 0, varint, function(reader) return signed32(reader:varint()) end),
  uint32 = integer(U32, 0, varint, function(reader) return reader:varint() & 0xffffffff end),
  int64 = integer(I64, 0, varint, function(reader) return reader:varint() end),
  sint32 = integer(I32, 0, zigzag, function(reader) return unzigzag(reader:varint() & 0xffffffff) end),
  sint64 = integer(I64, 0, zigzag, function(reader) return unzigzag(reader:varint()) end),
  fixed32 = integer(U32, fixed("<I4")),
  sfixed32 = integer(I32, fixed("<i4")),
  fixed64 = integer(I64, fixed("<i8")),
  float = float(fixed("<f")),
  double = float(fixed("<d")),
  bool = {
    wire = 0, zero = false, expects = "a boolean",
    encode = function(value) return value == true and "\1" or value == false and "\0" or nil end,
    read = function(reader) return reader:varint() ~= 0 end,
  },
  bytes = {
    wire = 2, zero = "", expects = "a string",
    encode = function(value) return type(value) == "string" and varint(#value) .. value or nil end,
    read = function(reader) return reader:take(reader:varint()) end,
  },
  string = {
    wire = 2, zero = "", expects = "a UTF-8 string",
    encode = function(value) return type(value) == "string" and is_utf8(value) and varint(#value) .. value or nil end,
    read = function(reader)
      local text = reader:take(reader:varint())
      return is_utf8(text) and text or error("a string is not UTF-8", 0)
    end,
  },
}
kinds.enum, kinds.uint64, kinds.sfixed64 = kinds.int32, kinds.int64, kinds.fixed64

return { kinds = kinds, varint = varint }
