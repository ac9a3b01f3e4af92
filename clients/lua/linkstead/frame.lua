-- Encodes frames, and reassembles them from a byte stream.

local Reader = require("linkstead.reader")
local tagged = require("linkstead.tagged")

---@class linkstead.TypeId
---@field module integer
---@field protocol integer

---@class linkstead.Frame: linkstead.TypeId
---@field family integer
---@field code integer
---@field session integer
---@field body string

local frame = { RESPONSE = 0, REQUEST = 1, ONE_WAY = 2, HEADER_BYTES = 12 }

local HAS_CODE = 0x20
local PAYLOAD_BYTES_MAX = 2 * 1024 * 1024

---Returns both IDs as one integer, as the wire's `type_id` has them.
---@param id linkstead.TypeId
---@return integer
function frame.key(id)
  return id.module << 32 | id.protocol & 0xffffffff
end

---@type fun(id: linkstead.TypeId, family: integer, session: integer, body: string, code: integer?): string
function frame.encode(id, family, session, body, code)
  local head = code and string.char(family | HAS_CODE) .. tagged.long(code) or string.char(family)
  if family ~= frame.ONE_WAY then head = head .. tagged.long(session) end
  return string.pack("<i4i4I4", id.module, id.protocol, #head + #body) .. head .. body
end

---@class linkstead.Inbox
---@field private buffer string
---@field private at integer
---@field private pieces string[] Joined only when a frame is complete, so that a slow sender costs linear time.
---@field size integer The number of unread bytes.
---@field private needed integer
local Inbox = {}
Inbox.__index = Inbox

---@return linkstead.Inbox
function frame.inbox()
  return setmetatable({ buffer = "", at = 1, pieces = {}, size = 0, needed = frame.HEADER_BYTES }, Inbox)
end

---@param piece string
function Inbox:push(piece)
  self.pieces[#self.pieces + 1], self.size = piece, self.size + #piece
end

---Returns the next complete frame. Raises an error if it is malformed or announces too many bytes.
---@return linkstead.Frame?
function Inbox:next()
  if self.size < self.needed then return nil end
  if self.pieces[1] then
    self.buffer, self.at, self.pieces = self.buffer:sub(self.at) .. table.concat(self.pieces), 1, {}
  end
  local module, protocol, length, from = string.unpack("<i4i4I4", self.buffer, self.at)
  if length == 0 or length > PAYLOAD_BYTES_MAX then
    error(("a frame announces %d payload bytes, not 1 to %d"):format(length, PAYLOAD_BYTES_MAX), 0)
  end
  self.needed = frame.HEADER_BYTES + length
  if self.size < self.needed then return nil end
  self.at, self.size, self.needed = from + length, self.size - self.needed, frame.HEADER_BYTES
  local reader = Reader.new(self.buffer)
  reader.at, reader.last = from, from + length - 1
  local first = reader:byte()
  local family = first & ~HAS_CODE
  if family > frame.ONE_WAY then error("a payload has the unknown family " .. first, 0) end
  local code = first & HAS_CODE ~= 0 and tagged.read_long(reader) or 0
  local session = family ~= frame.ONE_WAY and tagged.read_long(reader) or 0
  local body = self.buffer:sub(reader.at, reader.last)
  return { module = module, protocol = protocol, family = family, code = code, session = session, body = body }
end

return frame
