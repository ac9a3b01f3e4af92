-- One socket, from its dial to its end. Each of its requests completes exactly once, at the latest when it ends.

local Probe = require("linkstead.probe")
local ban_in = require("linkstead.ban")
local codes = require("linkstead.codes")
local errors = require("linkstead.errors")
local frame = require("linkstead.frame")
local protobuf = require("linkstead.protobuf")
local protocols = require("linkstead.protocols")
local tagged = require("linkstead.tagged")

---@class linkstead.Report
---@field from integer 0 is the gateway, 1 a provider.
---@field code integer
---@field name string Empty unless the code is the framework's.
---@field text string
---@field ban linkstead.Ban? Set if the account is banned.

---@alias linkstead.Replied fun(body: string?, err: linkstead.Error?)

---@class linkstead.Connection
---@field cause linkstead.Error? Set once it has ended.
---@field connected boolean?
---@field login table? The LoginResult, with session 0 if the gateway sent none.
---@field paused boolean? Set at login, so that no frame is handled before the client has adopted the connection.
---@field hint_ms integer? The delay of the gateway's reconnect hint.
---@field ticket_used boolean? Set once the session may have resumed on another connection.
---@field notified boolean? Set once a one-way message was sent.
---@field is_test boolean? Set for a probe's connection, which the game does not see.
---@field probe linkstead.Probe
---@field in_flight integer
---@field ranges table<integer, linkstead.Future> The issued request IDs of this login, by module.
local Connection = {}
Connection.__index = Connection

local key = frame.key
local REPORT_ERROR, QUEUED, RECONNECT = key(protocols.REPORT_ERROR), key(protocols.QUEUED), key(protocols.RECONNECT)
local ISSUED = key(protocols.ISSUED)
local READ_BYTES, QUEUE_WAIT_MAX_MS = 64 * 1024, 60000
---The field of a response to Auth that has the assigned account, in a game without sessions.
local ACCOUNT_FIELD = 4095
local LEFT = errors.new("broken", "the session has left this connection", "now")

---@type fun(client: linkstead.Client, address: string): linkstead.Connection
function Connection.dial(client, address)
  local settings = client.settings
  local self = setmetatable({
    client = client, settings = settings, loop = client.loop, address = address, inbox = frame.inbox(),
    out = {}, out_bytes = 0, waiting = {}, in_flight = 0, last_id = 0, ranges = {},
    login_deadline = client.loop:now() + settings.connect_timeout_ms,
  }, Connection)
  self.probe = Probe.new(self)
  local ok, socket, problem = pcall(settings.transport.connect, address)
  if ok and socket then self.socket = socket else self:broke(ok and problem or socket) end
  if not settings.transport.websocket then self:write(frame.encode(protocols.HANDSHAKE_DONE, frame.ONE_WAY, 0, "\0")) end
  table.insert(client.connections, self)
  return self
end

---Dials the same address for a probe.
---@return linkstead.Connection
function Connection:dial_test()
  local test = Connection.dial(self.client, self.address)
  test.is_test = true
  return test
end

---Calls a method of the replaceable socket, which may raise an error.
---@type fun(self: linkstead.Connection, method: string, argument: any): any, any
function Connection:io(method, argument)
  local ok, result, problem = pcall(self.socket[method], self.socket, argument)
  if ok then return result, problem end
  return nil, result
end

---Ends the connection after its socket has failed or closed.
---@param problem any
function Connection:broke(problem)
  problem = tostring(problem)
  if self.last_report then return self:close(errors.reported(self.last_report)) end
  if not self.connected then
    return self:close(errors.new("unreachable", ("failed to connect to %s: %s"):format(self.address, problem), "now"))
  end
  local kind = problem == "closed" and "by_server" or "broken"
  -- A listener of another transport closes the connection without a frame.
  local hint = self.has_received_frame and "" or "; no frame arrived, so check the port and whether the gateway uses TLS"
  self:close(errors.new(kind, ("lost the connection to %s: %s%s"):format(self.address, problem, hint), "now"))
end

---@param cause linkstead.Error
function Connection:close(cause)
  if self.cause then return end
  if self.replaced and cause.retry ~= "never" then cause = errors.of_code("reported", codes.by_name.SESSION_REPLACED) end
  self.cause = cause
  self.probe:stop()
  if self.socket then self:io("close") end
  self:fail(math.huge, cause)
end

---Fails the requests whose deadline is not after `now`, oldest first.
---@type fun(self: linkstead.Connection, now: number, cause: linkstead.Error?)
function Connection:fail(now, cause)
  local ids = {}
  for id, call in pairs(self.waiting) do
    if call.deadline <= now then ids[#ids + 1] = id end
  end
  table.sort(ids)
  if ids[1] and not cause then self.probe:start() end
  for _, id in ipairs(ids) do
    self:complete(id, nil, Connection.unanswered(cause))
  end
end

---@param cause linkstead.Error? The end of the connection; nil for a timeout.
---@return linkstead.Error
function Connection.unanswered(cause)
  if not cause then return errors.new("timeout", "the request timed out; its outcome is unknown", "unknown") end
  local message = "the connection ended before the response; the outcome is unknown: " .. cause.message
  return errors.new("lost", message, "unknown", { cause = cause, code = cause.code, name = cause.name })
end

---@type fun(self: linkstead.Connection, id: integer, body: string?, err: linkstead.Error?)
function Connection:complete(id, body, err)
  local call = self.waiting[id]
  if not call then return end
  self.waiting[id] = nil
  if call.counted then self.in_flight = self.in_flight - 1 end
  call.replied(body, err)
end

---@param bytes string
function Connection:write(bytes)
  self.out[#self.out + 1], self.out_bytes, self.has_sent = bytes, self.out_bytes + #bytes, true
  self.probe.sent_bytes = self.probe.sent_bytes + #bytes
end

---Sends a request. Only a `counted` one is subject to `in_flight_max` and delays a move.
---@param id linkstead.TypeId
---@param body string
---@param timeout_ms number
---@param replied linkstead.Replied
---@param counted boolean?
function Connection:request(id, body, timeout_ms, replied, counted)
  if self.cause then return replied(nil, errors.unsent("not_connected", "there is no connection")) end
  self.last_id = self.last_id + 1
  local deadline = self.loop:now() + timeout_ms
  self.waiting[self.last_id] = { key = key(id), deadline = deadline, replied = replied, counted = counted }
  if counted then self.in_flight = self.in_flight + 1 end
  self:write(frame.encode(id, frame.REQUEST, self.last_id, body))
  self.probe:start()
end

function Connection:send_keep_alive()
  self.last_id = self.last_id + 1
  self:write(frame.encode(protocols.KEEP_ALIVE, frame.REQUEST, self.last_id, "\0"))
end

---@type fun(self: linkstead.Connection, id: linkstead.TypeId, body: string)
function Connection:notify(id, body)
  self.notified = true
  self:write(frame.encode(id, frame.ONE_WAY, 0, body))
end

---Logs in, or resumes `session`. `follows` is a session that could not be resumed.
---@type fun(self: linkstead.Connection, token: string, session: linkstead.Session?, follows: integer?)
function Connection:log_in(token, session, follows)
  local settings = self.settings
  local options = assert(protobuf.encode(protocols.LOGIN_OPTIONS, {
    resumable = settings.resume, queue_notices = settings.resume or settings.queue_notices, device = settings.device,
    resume = session and session:ticket(), reconnect_hints = settings.resume and settings.reconnect, follows = follows,
  }))
  local account = session and session.account ~= "" and session.account or settings.account
  local auth = tagged.encode({ account, token, settings.version, "", options })
  self:request(protocols.AUTH, auth, math.huge, function(body, err)
    if err then return self:close(err) end
    -- A gateway without sessions may respond with any body.
    local ok, fields = pcall(tagged.decode, body)
    local result = ok and type(fields[1]) == "string" and protobuf.decode(protocols.LOGIN_RESULT, fields[1])
    self.login, self.paused = result or protobuf.decode(protocols.LOGIN_RESULT, ""), true
    local assigned = ok and type(fields[ACCOUNT_FIELD]) == "string" and fields[ACCOUNT_FIELD]
    if self.login.account == "" then self.login.account = assigned or account end
  end)
end

---@param body string
function Connection:on_report(body)
  local fields = tagged.decode(body)
  local function integer(id) return type(fields[id]) == "number" and fields[id] or 0 end
  local report = { from = integer(1), code = integer(2), text = type(fields[3]) == "string" and fields[3] or "" }
  local row = codes.by_number[report.code]
  local name = row and row.name or ""
  -- A provider's code is the game's own, except in an operator's kick and at the end of a session.
  local ends_session = self.login and self.login.session ~= 0 and (name == "SESSION_REPLACED" or name == "SESSION_ENDED")
  report.name = (report.from == 0 or name == "KICKED" or ends_session) and name or ""
  report.ban = ban_in(report, fields)
  if report.name == "SESSION_REPLACED" then
    if self.ticket_used then return self:close(LEFT) end
    self.replaced = true
  end
  self.last_report = report
  if not self.is_test then self.client.events:emit("report", report) end
end

---Saves the secrets at once, since the login may still fail.
---@param issued table
function Connection:on_issued(issued)
  local client = self.client
  if self.login or not client.keyring then return end
  client.is_new_account = client.is_new_account or issued.is_new
  local err = client.keyring:accept(issued)
  if err then self:close(err) end
end

---@param received linkstead.Frame
function Connection:on_response(received)
  local err = received.code ~= 0 and errors.refusal(received.code, received.body) or nil
  if err and err:is("SESSION_REPLACED") then
    if self.ticket_used then err = errors.unsent("not_connected", LEFT.message) else self.replaced = true end
  end
  local call = self.waiting[received.session]
  if call and call.key == key(received) then self:complete(received.session, not err and received.body or nil, err) end
end

---@type fun(push: linkstead.Push, body: string): table
local function decode(push, body)
  local message, err = protobuf.decode(push.push, body)
  return message or error(err.message, 0)
end

---Handles the complete frames. Raises an error at a malformed one.
function Connection:dispatch()
  while not self.cause and not self.paused do
    local received = self.inbox:next()
    if not received then return end
    local id = key(received)
    self.last_report, self.has_received_frame = nil, true
    if received.family == frame.RESPONSE then
      self:on_response(received)
    elseif received.family == frame.REQUEST then
      local code = id ~= key(protocols.KEEP_ALIVE) and codes.by_name.UNKNOWN_PROTOCOL.result or nil
      if self.out_bytes <= self.settings.out_bytes_max then
        self:write(frame.encode(received, frame.RESPONSE, received.session, "\0", code))
      end
    elseif id == REPORT_ERROR then
      self:on_report(received.body)
    elseif id == QUEUED then
      local queued = decode(protocols.QUEUED, received.body)
      local wait_ms = math.min(queued.estimated_wait_ms, QUEUE_WAIT_MAX_MS) + self.settings.connect_timeout_ms
      self.login_deadline = self.loop:now() + wait_ms
      self.client.events:emit("queued", queued)
    elseif id == ISSUED then
      self:on_issued(decode(protocols.ISSUED, received.body))
    elseif id == RECONNECT then
      self.hint_ms = decode(protocols.RECONNECT, received.body).delay_ms
    elseif received.module ~= 0 and self.login then
      local session = self.client.session
      if not (session and session:receive(id, received.body)) then self.client:deliver(id, received.body) end
    end
  end
end

---Counts intervals instead of time, so that a suspended game first gets a chance to receive.
---@param now number
function Connection:keep_alive(now)
  self.check_at = self.check_at or now + self.settings.keep_alive_ms
  if now < self.check_at then return end
  if self.probing and not self.has_received then
    return self:close(errors.new("silent", "the server did not respond to a keep-alive", "now"))
  end
  self.probing = not (self.has_received and self.has_sent)
  if self.probing then self:send_keep_alive() end
  self.check_at, self.has_received, self.has_sent = now + self.settings.keep_alive_ms, false, false
end

---Reads and handles at most `poll_bytes_max` bytes.
function Connection:read()
  local budget = self.settings.poll_bytes_max
  while true do
    local ok, malformed = pcall(self.dispatch, self)
    if not ok then self:close(errors.new("bad_bytes", "failed to read a frame: " .. tostring(malformed))) end
    if self.cause or self.paused or budget <= 0 then return end
    local bytes, problem = self:io("receive", math.min(budget, READ_BYTES))
    if type(bytes) ~= "string" then return self:broke(problem) end
    if bytes == "" then return self.send_failure and self:broke(self.send_failure) end
    budget, self.has_received = budget - #bytes, true
    self.probe:stop()
    self.inbox:push(bytes)
  end
end

---Advances the dial, reads, and checks the deadlines.
function Connection:poll()
  if not self.connected and not self.cause then
    local connected, problem = self:io("connected")
    if connected == nil then return self:broke(problem) end
    self.connected = connected
  end
  if self.connected then self:read() end
  if self.cause then return end
  local now = self.loop:now()
  if not self.login and now >= self.login_deadline then
    return self:close(errors.new("connect_timeout", "the login at " .. self.address .. " timed out", "now"))
  end
  if next(self.waiting) then self:fail(now) end
  if self.connected then self:keep_alive(now) end
  self.probe:poll(now)
end

---Writes as much as the socket takes.
function Connection:flush()
  if self.cause or not self.connected or self.out_bytes == 0 or self.send_failure then return end
  local bytes = table.concat(self.out)
  local sent, problem = self:io("send", bytes)
  if sent then
    self.out, self.out_bytes = { bytes:sub(sent + 1) }, #bytes - sent
  else
    -- The server's last report may still be unread.
    self.send_failure = problem or "failed to send"
  end
end

return Connection
