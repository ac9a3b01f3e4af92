-- The protocols and error codes that all match types share.

local errors = require("linkstead.errors")
local protobuf = require("linkstead.protobuf")

local describe = protobuf.describe
local match_protocols = {}

local REFUSALS = {
  [9001] = "NO_MATCH", [9002] = "QUEUED", [9003] = "STARTING", [9004] = "RECOVERING", [9005] = "ENDED",
  [9006] = "NO_RESULT", [9010] = "JOIN_TICKET_INVALID", [9011] = "JOIN_TICKET_EXPIRED",
  [9012] = "JOIN_TICKET_REPLAYED", [9013] = "MATCH_FULL", [9020] = "NOT_JOINED", [9021] = "SESSION_CLOSED",
  [9022] = "INPUT_QUEUE_FULL", [9023] = "INPUT_OUT_OF_ORDER", [9024] = "INPUT_CONFLICT", [9025] = "INPUT_TOO_OLD",
  [9026] = "INPUT_INVALID", [9030] = "NO_CAPACITY", [9031] = "REQUEST_CONFLICT", [9032] = "REQUEST_INVALID",
  [9033] = "PLAYER_BUSY", [9034] = "ENTRY_REFUSED", [9035] = "NO_LOBBY",
}

local ID = describe("MatchId", "match_id:uint64")
local RESULT = describe("MatchResult",
  "match_id:uint64 generation:uint64 epoch:counter tick:counter aborted:string summary:bytes players:message[]",
  describe("Participant", "seat:uint32 account:string session:uint64 processed:counter"))
local DELIVERY = describe("Delivery",
  "match_id:uint64 epoch:counter tick:counter seat:uint32 number:counter packets:message[] time:uint64 throttled:counter",
  describe("Incoming", "channel:uint32 data:bytes is_private:bool is_gap:bool"))
local PROTOCOLS = {
  ticket = {
    protocol = 1,
    request = describe("TicketRequest", "match_id:uint64 has_waited:uint64"),
    reply = describe("Ticket", "match_id:uint64 token:bytes"),
  },
  join = {
    protocol = 2,
    request = describe("Join", "match_id:uint64 token:bytes client:fixed64 accepts_packets:bool"),
    reply = describe("Joined",
      "epoch:counter seat:uint32 spectator:bool session:uint64 processed:counter tick:counter tick_rate:uint32"
        .. " packet_bytes_per_second:uint64"),
  },
  input = {
    protocol = 3,
    request = describe("Input",
      "match_id:uint64 session:uint64 sequence:counter body:bytes epoch:counter acknowledged:uint64 seen_tick:uint64"),
    reply = describe("Applied", "tick:counter code:sint32 reply:bytes predicted:bool"),
  },
  ack = { protocol = 4, notify = describe("Ack", "match_id:uint64 epoch:counter tick:counter") },
  leave = { protocol = 5, request = describe("Leave", "match_id:uint64 session:uint64") },
  result = { protocol = 6, request = ID, reply = RESULT },
  enter = {
    protocol = 7,
    request = describe("Enter", "zone:string resume:bool client:fixed64 after:uint64 series:fixed64 order:uint64"),
    reply = describe("ZoneTicket", "match_id:uint64 token:bytes zone:string session:uint64 reason:string"),
  },
  exit = { protocol = 8, request = describe("Exit", "client:fixed64") },
  -- Each packet is encoded when the game sends it.
  batch = {
    protocol = 9,
    notify = describe("Batch", "match_id:uint64 session:uint64 sequence:counter echo:uint64 packets:bytes[]"),
  },
  State = {
    protocol = 101,
    push = describe("State",
      "match_id:uint64 epoch:counter tick:counter age:counter predicted:bool changes:bytes processed:counter"
        .. " elapsed_ms:counter"),
  },
  Moved = { protocol = 102, push = describe("Moved", "match_id:uint64 epoch:counter") },
  Ended = { protocol = 103, push = RESULT },
  Reliable = { protocol = 104, push = DELIVERY },
  Unreliable = { protocol = 105, push = DELIVERY },
}

---Returns the protocols of the match type with this module ID.
---@type fun(module: integer): table<string, table>
function match_protocols.of(module)
  local bound = {}
  for name, protocol in pairs(PROTOCOLS) do
    bound[name] = setmetatable({ name = "Match." .. name, module = module }, { __index = protocol })
  end
  return bound
end

---Decodes the summary of a MatchResult; an aborted match has none.
---@type fun(match_type: linkstead.MatchType, encoded: table): table?, linkstead.Error?
function match_protocols.decode_result(match_type, encoded)
  local result, err = {}, nil
  for name, value in pairs(encoded) do result[name] = value end
  result.summary = nil
  if encoded.aborted == "" then result.summary, err = protobuf.decode(match_type.summary or protobuf.EMPTY, encoded.summary) end
  return not err and result or nil, err
end

---@type fun(name: string): linkstead.Error
function match_protocols.refused(name)
  return errors.new("refused", "the match refused the request with " .. name, "never", { name = name, match = true })
end

---Converts a game code of the match framework to its named error.
---@type fun(err: linkstead.Error): linkstead.Error
function match_protocols.typed(err)
  local name = err.game and REFUSALS[err.game.code]
  return name and match_protocols.refused(name) or err
end

---@type fun(err: linkstead.Error, ...: string): boolean
function match_protocols.is_any(err, ...)
  for _, name in ipairs({ ... }) do
    if err:is(name) then return true end
  end
  return false
end

return match_protocols
