-- The client that a game uses. Methods marked `@package` are for the other files of the SDK.

local Events = require("linkstead.events")
local Keyring = require("linkstead.keyring")
local Loop = require("linkstead.loop")
local Subscription = require("linkstead.subscription")
local errors = require("linkstead.errors")
local frame = require("linkstead.frame")
local once = require("linkstead.once")
local protobuf = require("linkstead.protobuf")
local reconnect = require("linkstead.reconnect")
local tagged = require("linkstead.tagged")

---@alias linkstead.State "connecting"|"open"|"reconnecting"|"closed"
---@alias linkstead.RequestOptions { timeout_ms: number? }

---@class linkstead.Client
---@field state linkstead.State
---@field address string The current gateway.
---@field account string The account that the authenticator assigned; before the first login, that of the options.
---@field is_new_account boolean Whether a login of this client created its account.
---@field keyring linkstead.Keyring?
---@field cause linkstead.Error? Why the client has closed.
---@field settings table
---@field loop linkstead.Loop
---@field events linkstead.Events
---@field connection linkstead.Connection? The logged-in connection.
---@field connections linkstead.Connection[] Every connection that has not ended.
---@field session linkstead.Session?
local Client = {}
Client.__index = Client

local EVENTS = { state = true, closed = true, report = true, error = true, queued = true, resync = true }
---A longer gap between two polls may be a sleep of the device.
local PAUSE_MS = 1000

---@param settings table
---@return linkstead.Client
function Client.new(settings)
  local self = setmetatable({
    settings = settings, state = "connecting", index = settings.first, address = settings.addresses[settings.first],
    connections = {}, push_types = {}, matches = {}, latest_joins = {}, account = settings.account,
    last_subscription = 0, keyring = Keyring.new(settings), is_new_account = false,
  }, Client)
  self.loop = Loop.new(settings.transport.clock, function(problem)
    self:fault(errors.new("handler", "a callback failed: " .. tostring(problem)))
  end)
  self.events = Events.new(self.loop)
  self.supervisor = coroutine.create(reconnect)
  return self
end

---Does all network I/O and runs all callbacks, without blocking. Call it once per frame.
---@return boolean active False once the client has closed and every callback has run.
function Client:poll()
  if self.polling then return true end
  self.polling = true
  self:detect_pause()
  for index = #self.connections, 1, -1 do
    if self.connections[index].cause then table.remove(self.connections, index) end
  end
  for _, connection in ipairs(self.connections) do connection:poll() end
  if self.state ~= "closed" then
    local ok, cause = coroutine.resume(self.supervisor, self)
    if not ok then cause = errors.new("broken", "the client failed: " .. tostring(cause)) end
    if coroutine.status(self.supervisor) == "dead" then self:finish(cause) end
  end
  self:expire_held()
  local busy = self.loop:run()
  if self.session and self.connection and not self.leaving then
    local ok, problem = pcall(self.session.poll, self.session, self.connection)
    if not ok then self.connection:close(errors.new("broken", "failed to renew the session: " .. tostring(problem))) end
  end
  for _, connection in ipairs(self.connections) do connection:flush() end
  self.polling = false
  return busy or self.state ~= "closed"
end

---A game that always polls slowly is not paused.
---@private
function Client:detect_pause()
  local now = self.loop:now()
  local gap_ms = now - (self.polled_at or now)
  if gap_ms > math.max(PAUSE_MS, 2 * (self.gap_ms or 0)) then self.events:emit("woke") end
  self.polled_at, self.gap_ms = now, gap_ms
end

---Completes with true once the client is open, or with a `closed` error.
---@return linkstead.Future
function Client:ready()
  local future = self.loop:future()
  local function check()
    if self.closing then return future:settle(nil, self:closed_error()).done end
    return self.state == "open" and future:settle(true).done
  end
  if not check() then self.loop:every_poll(check) end
  return future
end

---Sends a request. Completes with the reply, or with nil and an error. A request of a `once` handler whose ID is nil
---or 0 is a `request_once`; no other is resent.
---@type fun(self, rpc: linkstead.Rpc, message: table?, options: linkstead.RequestOptions?): linkstead.Future
function Client:request(rpc, message, options)
  local body, timeout_ms, err = self:prepare(rpc, message, options)
  if not body then return self.loop:future():settle(nil, err) end
  if not once.is_unnumbered(rpc, message) then return self:call(rpc, body, timeout_ms) end
  return self.loop:spawn(function() return once.request(self, rpc, body, timeout_ms) end)
end

---Numbers a request of a `once` handler, and resends it after temporary failures for up to three timeouts.
---@type fun(self, rpc: linkstead.Rpc, message: table?, options: linkstead.RequestOptions?): linkstead.Future
function Client:request_once(rpc, message, options)
  local body, timeout_ms, err = self:prepare(rpc, message, options)
  if not body then return self.loop:future():settle(nil, err) end
  return self.loop:spawn(function() return once.request(self, rpc, body, timeout_ms) end)
end

---Numbers a request of a `once` handler without sending it. Completes with a `linkstead.Numbered`.
---@type fun(self, rpc: linkstead.Rpc, message: table?, options: linkstead.RequestOptions?): linkstead.Future
function Client:number(rpc, message, options)
  local body, timeout_ms, err = self:prepare(rpc, message, options)
  if not body then return self.loop:future():settle(nil, err) end
  return self.loop:spawn(function() return once.number(self, rpc, body, timeout_ms) end)
end

---Sends a numbered request once. If it has run before, the reply is the stored one.
---@type fun(self, numbered: linkstead.Numbered, options: linkstead.RequestOptions?): linkstead.Future
function Client:request_numbered(numbered, options)
  local body, timeout_ms, err = self:prepare(numbered.protocol, nil, options)
  if not body then return self.loop:future():settle(nil, err) end
  return self.loop:spawn(function() return once.send(self, numbered, timeout_ms) end)
end

---Subscribes to a view once the client is open. Returns the subscription, or nil and an error.
---@type fun(self, view: linkstead.View, arguments: table?): linkstead.Subscription?, linkstead.Error?
function Client:subscribe(view, arguments)
  return Subscription.new(self, view, arguments)
end

---Queues a one-way message. Returns true, or nil and an error.
---@type fun(self, protocol: linkstead.Notify, message: table?): boolean?, linkstead.Error?
function Client:send(protocol, message)
  if type(protocol) ~= "table" or not protocol.notify then
    return nil, errors.new("bad_message", "failed to send: the protocol is not a one-way message; use request")
  end
  local body, err = protobuf.encode(protocol.notify, message)
  err = err or self:admit(#body + 1, false)
  if err then return nil, err end
  if self.held then self:add_held({ id = protocol, body = body }) else self.connection:notify(protocol, body) end
  return true
end

---Calls `handler` for each push of a protocol or each event. Returns a function that removes the handler.
---@param what linkstead.Push|"state"|"closed"|"report"|"error"|"queued"|"resync"
---@param handler fun(event: any)
---@return fun()
function Client:on(what, handler)
  if type(handler) ~= "function" or not (EVENTS[what] or type(what) == "table" and what.push) then
    error("failed to add a handler: expected a push or an event's name, and a function", 2)
  end
  if EVENTS[what] then return self.events:on(what, handler) end
  self.push_types[frame.key(what)] = what.push
  return self.events:on(frame.key(what), handler)
end

---Runs `work` in a coroutine, in which it may `await`. An error that it raises becomes an `error` event.
---@param work fun()
function Client:spawn(work)
  self.loop:spawn(work)
end

---Completes after `ms`, or when the client closes.
---@param ms number
---@return linkstead.Future
function Client:sleep(ms)
  return self.loop:sleep(ms, function() return self.closing end)
end

---Checks the connection, and replaces it if it stays silent while a new one works. Between connections, ends the
---backoff. Call it when the platform reports a change of networks, or the device wakes: a turn-based match also checks
---its clock.
function Client:probe()
  self.events:emit("woke")
  if self.connection then self.connection.probe:start() else self.skips_backoff = true end
end

---Replaces the connection without a check, or ends the backoff. Requests in flight are `lost`.
---@return boolean accepted False if the client is closed or has `reconnect = false`.
function Client:reconnect()
  if self.closing or not self.settings.reconnect then return false end
  if self.connection then self.connection:close(errors.FORCED) else self.skips_backoff = true end
  return true
end

---Logs out and closes. Keep polling until `poll` returns false, which takes one round trip.
function Client:close()
  for _, match in pairs(self.matches) do match:flush_packets() end
  self.closing = true
end

---@package
---@type fun(self, rpc: linkstead.Rpc, message: table?, options: table?): string?, number, linkstead.Error?
function Client:prepare(rpc, message, options)
  local timeout_ms = options and options.timeout_ms or self.settings.timeout_ms
  if type(rpc) ~= "table" or not rpc.request then
    return nil, 0, errors.new("bad_message", "failed to send: the protocol is not a request; use send or on")
  elseif type(timeout_ms) ~= "number" or timeout_ms ~= timeout_ms or timeout_ms < 1 then
    return nil, 0, errors.new("bad_message", "failed to send: timeout_ms must be a number from 1")
  end
  local body, err = protobuf.encode(rpc.request, message)
  return body, timeout_ms, err
end

---@package
---@return linkstead.Error
function Client:closed_error()
  local cause = self.cause or errors.new("by_us", "the game closed the client")
  local fields = { cause = cause, code = cause.code, name = cause.name, game = cause.game }
  return errors.new("closed", "the client is closed: " .. cause.message, "never", fields)
end

---Returns the error that prevents sending a payload of this size now, if there is one.
---@package
---@type fun(self, size: integer, counted: boolean): linkstead.Error?
function Client:admit(size, counted)
  local settings, queue = self.settings, self.held or self.connection
  if self.closing then return self:closed_error() end
  if size > settings.payload_bytes_max then
    local message = "failed to send: the payload has %d bytes, and the limit is %d; send less"
    return errors.new("too_large", message:format(size, settings.payload_bytes_max))
  elseif not queue or queue.cause then
    return errors.unsent("not_connected", "there is no connection")
  elseif counted and queue.in_flight >= settings.in_flight_max then
    return errors.unsent("busy", queue.in_flight .. " requests are in flight")
  elseif queue.out_bytes > 0 and queue.out_bytes + frame.HEADER_BYTES + size > settings.out_bytes_max then
    return errors.unsent("busy", "the send buffer is full")
  end
end

---Sends an encoded request. A `detached` one is not subject to `in_flight_max` and does not delay a move.
---@package
---@type fun(self, rpc: table, body: string, timeout_ms: number, detached: boolean?): linkstead.Future
function Client:call(rpc, body, timeout_ms, detached)
  local future = self.loop:future()
  local head_bytes = 1 + #tagged.long(self.connection and self.connection.last_id + 1 or 0)
  local refusal = self:admit(head_bytes + #body, not detached)
  if refusal then return future:settle(nil, refusal) end
  local function replied(reply, err)
    if reply then future:settle(protobuf.decode(rpc.reply or protobuf.EMPTY, rpc.reply and reply or "")) end
    future:settle(nil, err)
  end
  if self.held then
    local deadline = self.loop:now() + timeout_ms
    self:add_held({ id = rpc, body = body, replied = replied, deadline = deadline, counted = not detached })
  else
    self.connection:request(rpc, body, timeout_ms, replied, not detached)
  end
  return future
end

---Holds new messages during a move.
---@package
function Client:hold()
  self.held = { in_flight = 0, out_bytes = 0 }
end

---@private
---@param message table
function Client:add_held(message)
  local held = self.held
  held[#held + 1], held.out_bytes = message, held.out_bytes + frame.HEADER_BYTES + #message.body
  if message.counted then held.in_flight = held.in_flight + 1 end
end

---@private
function Client:expire_held()
  for _, message in ipairs(self.held or {}) do
    if message.replied and not message.expired and message.deadline <= self.loop:now() then
      message.expired = true
      message.replied(nil, errors.unsent("not_connected", "the client is moving to another gateway"))
    end
  end
end

---Sends the held messages.
---@package
function Client:release()
  self:expire_held()
  local held = self.held or {}
  self.held = nil
  for _, message in ipairs(held) do
    if not message.replied then
      self.connection:notify(message.id, message.body)
    elseif not message.expired then
      local remaining_ms = message.deadline - self.loop:now()
      self.connection:request(message.id, message.body, remaining_ms, message.replied, message.counted)
    end
  end
end

---Makes a logged-in connection the current one.
---@package
---@type fun(self, connection: linkstead.Connection, index: integer, event: table)
function Client:adopt(connection, index, event)
  self.connection, self.index, connection.paused = connection, index, false
  self.skips_backoff = false
  self:change("open", event)
end

---@package
---@type fun(self, state: linkstead.State, event: table)
function Client:change(state, event)
  self.state, self.address = state, self.settings.addresses[self.index]
  event.state, event.address = state, self.address
  self.events:emit("state", event)
end

---@private
---@param cause linkstead.Error
function Client:finish(cause)
  self.closing, self.cause = true, cause
  for _, connection in ipairs(self.connections) do connection:close(cause) end
  self:release()
  self.connection = nil
  self:change("closed", { cause = cause })
  self.events:emit("closed", cause)
end

---Looks the handlers up late, so that the callback of an earlier reply can still subscribe.
---@package
---@type fun(self, id: linkstead.Int64, body: string)
function Client:deliver(id, body)
  if self.closing then return end
  self.loop:defer(function()
    if not self.events:has(id) then return end
    local message, err = protobuf.decode(self.push_types[id], body)
    if message then self.events:emit_now(id, message) else self:fault(errors.new("bad_push", err.message)) end
  end)
end

---Reports an error that has no caller. Writes it to stderr if no handler is set, or if the handlers keep failing.
---@package
---@param err linkstead.Error
function Client:fault(err)
  if self.reporting or not self.events:has("error") then return io.stderr:write("linkstead: ", tostring(err), "\n") end
  self.loop:defer(function() self.reporting = true end)
  self.events:emit("error", err)
  self.loop:defer(function() self.reporting = false end)
end

return Client
