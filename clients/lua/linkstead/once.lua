-- Numbers the requests of `once` handlers and resends them. The functions that wait run in coroutines.

local errors = require("linkstead.errors")
local protobuf = require("linkstead.protobuf")
local protocols = require("linkstead.protocols")
local uint64 = require("linkstead.integers").uint64

---@class linkstead.Numbered
---@field protocol linkstead.Rpc
---@field account string
---@field number linkstead.Int64
---@field body string

local once = {}

local TIMEOUTS_MAX, EXCEPTIONS_MAX, RETRY_MS = 3, 3, 200

---@type fun(err: linkstead.Error): boolean
local function is_superseded(err)
  return err:is("RESYNC_REQUIRED") or err:is("ID_CONFLICT")
end

---Returns whether a valid request of a `once` handler lacks its ID.
---@type fun(rpc: linkstead.Rpc, message: table?): boolean
function once.is_unnumbered(rpc, message)
  if not rpc.once then return false end
  for _, field in ipairs(rpc.request.fields) do
    if field.tag == rpc.once then return uint64.parse(message and message[field.name] or 0) == 0 end
  end
  return false
end

---Returns the range of IDs of a module. Concurrent callers share one request.
---@type fun(client: linkstead.Client, ranges: table, module: integer, timeout_ms: number): table?, linkstead.Error?
local function range_of(client, ranges, module, timeout_ms)
  local id = { module = module, protocol = protocols.RANGE_PROTOCOL, reply = protocols.RANGE }
  local pending = ranges[module] or client:call(id, "", timeout_ms)
  ranges[module] = pending
  local range, err = pending:await()
  if range and range.first == 0 and range.count == 0 then
    range, err = nil, errors.new("bad_reply", "the provider issued an empty range of request IDs")
  end
  if (err or range.count == 0) and ranges[module] == pending then ranges[module] = nil end
  if err and err:is("UNKNOWN_PROTOCOL") then return { protocols = {} } end
  return range, err
end

---@type fun(client: linkstead.Client, rpc: linkstead.Rpc, body: string, timeout_ms: number): table?, linkstead.Error?
function once.number(client, rpc, body, timeout_ms)
  -- Concurrent callers may use a range up before this one's turn.
  for _ = 1, client.settings.in_flight_max + 1 do
    local range, err = range_of(client, client.connection and client.connection.ranges or {}, rpc.module, timeout_ms)
    if not range then return nil, err end
    local listed = false
    for _, protocol in ipairs(range.protocols) do listed = listed or protocol == rpc.protocol end
    if not listed then
      return nil, errors.new("bad_message", "failed to number " .. rpc.name .. ": it has no `once` handler; use request")
    end
    if range.count ~= 0 then
      local number = range.first
      range.first, range.count = uint64.add(number, 1), uint64.add(range.count, -1)
      body = body .. protobuf.encode(protocols.NUMBER, { number = number })
      return { protocol = rpc, account = client.account, number = number, body = body }
    end
  end
  return nil, errors.unsent("busy", "no request ID is available")
end

---@type fun(client: linkstead.Client, numbered: linkstead.Numbered, timeout_ms: number): table?, linkstead.Error?
function once.send(client, numbered, timeout_ms)
  if client.state ~= "connecting" and numbered.account ~= client.account then
    return nil, errors.new("bad_message", "failed to send: the request was numbered for " .. numbered.account)
  end
  local reply, err = client:call(numbered.protocol, numbered.body, timeout_ms):await()
  if err and is_superseded(err) and client.connection then client.connection.ranges[numbered.protocol.module] = nil end
  return reply, err
end

---@type fun(client: linkstead.Client, rpc: linkstead.Rpc, body: string, timeout_ms: number): table?, linkstead.Error?
function once.request(client, rpc, body, timeout_ms)
  local deadline, exceptions = client.loop:now() + TIMEOUTS_MAX * timeout_ms, 0
  local numbered, unknown
  while true do
    local reply, err
    if not numbered then numbered, err = once.number(client, rpc, body, timeout_ms) end
    if numbered then reply, err = once.send(client, numbered, timeout_ms) end
    if reply or err.game or err.kind == "bad_reply" then return reply, err end
    if is_superseded(err) and not unknown then
      -- The request has never run, so it may get another number.
      numbered = nil
    elseif err.retry == "never" then
      return nil, unknown or err
    elseif err.retry == "unknown" and numbered then
      unknown = err
    end
    if err:is("EXCEPTION") then exceptions = exceptions + 1 end
    local wait_ms = (err.retry_after_ms > 0 and err.retry_after_ms or RETRY_MS) * (1 + client.settings.jitter() / 2)
    if client.loop:now() + wait_ms >= deadline or exceptions >= EXCEPTIONS_MAX then return nil, unknown or err end
    client:sleep(wait_ms):await()
  end
end

return once
