-- The framework's own protocols and messages; see docs/reference/wire.md.

local describe = require("linkstead.protobuf").describe

---@class linkstead.Rpc: linkstead.TypeId
---@field name string
---@field request linkstead.MessageType
---@field reply linkstead.MessageType?
---@field once integer? The tag of the request's ID field, if its handler has `once`.

---@class linkstead.Notify: linkstead.TypeId
---@field name string
---@field notify linkstead.MessageType

---@class linkstead.Push: linkstead.TypeId
---@field name string
---@field push linkstead.MessageType

local SESSIONS = 11100
local RESUME = describe("Resume", "session:fixed64 secrets:bytes[] next_secret:bytes received:counter")

return {
  HANDSHAKE_DONE = { module = 0, protocol = 1896283174 },
  KEEP_ALIVE = { module = 0, protocol = -183352608 },
  AUTH = { module = 10000, protocol = -997899722 },
  REPORT_ERROR = { module = 11011, protocol = 918874807 },
  LOGIN_OPTIONS = describe("LoginOptions",
    "resumable:bool queue_notices:bool device:string resume:message reconnect_hints:bool follows:fixed64", RESUME),
  LOGIN_RESULT = describe("LoginResult",
    "session:fixed64 secret:bytes resumed:bool protection_ms:uint32 secret_life_ms:uint32 account:string"),
  SYNC = {
    module = SESSIONS, protocol = 1, request = describe("Sync", "received:counter replay:bool next_secret:bytes"),
  },
  LOGOUT = { module = SESSIONS, protocol = 2 },
  RELIABLE = {
    module = SESSIONS, protocol = 3, push = describe("Reliable", "number:counter type_id:fixed64 body:bytes"),
  },
  RESYNC = { module = SESSIONS, protocol = 4, push = describe("Resync", "dropped:counter") },
  QUEUED = { module = SESSIONS, protocol = 5, push = describe("Queued", "position:uint32 estimated_wait_ms:uint32") },
  RECONNECT = { module = SESSIONS, protocol = 6, push = describe("Reconnect", "delay_ms:uint32") },
  ISSUED = {
    module = SESSIONS, protocol = 7, push = describe("Issued", "device_secret:string refresh_token:string is_new:bool"),
  },
  RANGE_PROTOCOL = -2147483647,
  RANGE = describe("Range", "first:uint64 count:uint64 protocols:int32[]"),
  NUMBER = { name = "Number", fields = { { tag = 19999, name = "number", kind = "uint64" } } },
}
