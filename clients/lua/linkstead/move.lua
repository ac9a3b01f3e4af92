-- Leaves a draining gateway without failing a request.

local Connection = require("linkstead.connection")
local errors = require("linkstead.errors")
local login = require("linkstead.login")
local protocols = require("linkstead.protocols")

local SETTLE_MAX_MS, LOGIN_MAX_MS, DRAIN_MAX_MS = 2000, 5000, 1000
local LEFT = errors.new("by_us", "the client has moved to another connection", "now")

---Yields until a request completes, and returns whether the server responded.
---@type fun(client: linkstead.Client, id: linkstead.TypeId, body: string, timeout_ms: number): boolean
local function round_trip(client, id, body, timeout_ms)
  local result = client.loop:future()
  client.connection:request(id, body, timeout_ms, function(...) result:settle(...) end)
  client.loop:wait(timeout_ms, function() return result.done or client.closing end)
  return result.done and (not result.error or result.error.kind == "refused")
end

---Yields until the server has handled everything that the old connection sent.
---@type fun(client: linkstead.Client): boolean
local function settle(client)
  local old = client.connection
  client.loop:wait(SETTLE_MAX_MS, function() return old.in_flight == 0 or client.closing end)
  if old.in_flight > 0 or old.cause then return false end
  -- A resume would fence the one-way messages that are still in transit.
  return not old.notified or old.login.session == 0 or round_trip(client, protocols.SYNC, "", SETTLE_MAX_MS)
end

---One attempt. If it fails, the old connection gets the held messages.
---@type fun(client: linkstead.Client, index: integer, token: string, tries: integer): boolean
local function attempt(client, index, token, tries)
  local loop, old, resumed = client.loop, client.connection, client.session ~= nil
  local new, moved = Connection.dial(client, client.settings.addresses[index]), false
  loop:wait(math.huge, function() return new.connected or new.cause or old.cause or client.closing end)
  if not (new.cause or old.cause or client.closing) then
    client:hold()
    if settle(client) and not (new.cause or client.closing) then
      old.ticket_used = resumed
      new:log_in(token, client.session)
      loop:wait(LOGIN_MAX_MS, function() return new.login or new.cause end)
      moved = new.login ~= nil and not new.cause
      if moved then login.accept(client, new.login) end
      if not moved and client.session then client.session:stayed() end
    end
  end
  if moved then
    -- One more round trip collects the pushes that are in transit.
    client.leaving = true
    round_trip(client, protocols.KEEP_ALIVE, "\0", DRAIN_MAX_MS)
    client.leaving = false
    old:close(LEFT)
    client:adopt(new, index, { reconnected = true, resumed = resumed, tries = tries })
  else
    if new.cause and client.keyring then client.keyring:falls_back(new.cause) end
    new:close(LEFT)
  end
  client:release()
  return moved
end

---Yields until the client has moved, has lost its connection or is closing.
---@param client linkstead.Client
return function(client)
  local settings, old = client.settings, client.connection
  local index, wait_ms, bound = client.index, old.hint_ms, settings.first_wait_ms
  local function over() return old.cause or client.closing end
  for tries = 1, math.huge do
    if client.loop:wait(wait_ms, over) then return end
    local token = login.token(client)
    if over() then return end
    index = index % #settings.addresses + 1
    -- A single address is a load balancer's.
    if index == client.index then index = index % #settings.addresses + 1 end
    if token and attempt(client, index, token, tries) then return end
    wait_ms, bound = bound * (1 + settings.jitter()) / 2, math.min(bound * 2, settings.wait_max_ms)
  end
end
