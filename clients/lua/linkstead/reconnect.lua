-- Keeps a client connected: dials, resumes and backs off. It runs in a coroutine that each poll resumes.

local Connection = require("linkstead.connection")
local Probe = require("linkstead.probe")
local errors = require("linkstead.errors")
local login = require("linkstead.login")
local move = require("linkstead.move")
local protocols = require("linkstead.protocols")

local LOGOUT_TIMEOUT_MS = 1000
---The limit of `retry_first_login` without the option `tries_max`.
local FIRST_LOGIN_TRIES_MAX = 20
local BY_US = errors.new("by_us", "the game closed the client")

---Sends what is buffered and ends the session. A provider may drop the requests of a closed connection.
---@type fun(client: linkstead.Client, connection: linkstead.Connection)
local function log_out(client, connection)
  if connection.login and not connection.cause then
    -- A push to a closed socket resets the connection, which discards the one-way messages that are still unsent.
    local last = client.session and protocols.LOGOUT or connection.notified and protocols.KEEP_ALIVE
    local done = not last
    connection.paused = false
    if last then connection:request(last, client.session and "" or "\0", LOGOUT_TIMEOUT_MS, function() done = true end) end
    connection:flush()
    client.loop:wait(LOGOUT_TIMEOUT_MS, function() return connection.cause or done and connection.out_bytes == 0 end)
  end
  connection:close(BY_US)
end

---Runs one connection and its successors. Returns the cause of the end, and the time open if the login succeeded.
---@type fun(client: linkstead.Client, was_open: boolean, tries: integer): linkstead.Error, number?
local function run(client, was_open, tries)
  local loop, settings, resumed = client.loop, client.settings, client.session ~= nil
  local token, err = login.token(client)
  if not token or client.closing then return err or BY_US end
  local connection = Connection.dial(client, settings.addresses[client.index])
  loop:wait(math.huge, function() return connection.connected or connection.cause or client.closing end)
  if connection.connected and not connection.cause then connection:log_in(token, client.session, client.follows) end
  loop:wait(math.huge, function() return connection.login or connection.cause or client.closing end)
  if connection.login then login.accept(client, connection.login) end
  if connection.cause or client.closing then
    log_out(client, connection)
    return connection.cause
  end
  local opened_at = loop:now()
  client:adopt(connection, client.index, { reconnected = was_open, resumed = resumed, tries = tries })
  while not (client.connection.cause or client.closing) do
    if client.connection.hint_ms and settings.resume and settings.reconnect then move(client) else coroutine.yield() end
  end
  connection, client.connection = client.connection, nil
  log_out(client, connection)
  return connection.cause, loop:now() - opened_at
end

---Returns whether a resume has failed permanently, but a login may succeed.
---@type fun(cause: linkstead.Error): boolean
local function needs_login(cause)
  if cause.kind == "bad_bytes" then return false end
  return cause:is("SESSION_ENDED") or cause.retry == "never" and not cause:is("SESSION_REPLACED") and not cause:is("KICKED")
end

---Yields until the client closes, and returns the cause.
---@param client linkstead.Client
---@return linkstead.Error
return function(client)
  local settings = client.settings
  local was_open, tries, bound = false, 0, settings.first_wait_ms
  while not client.closing do
    tries = tries + 1
    local cause, open_ms = run(client, was_open, tries)
    while client.session and not open_ms and not client.closing and needs_login(cause) do
      if not client.session:refused() then client.follows, client.session = client.session.id, nil end
      cause, open_ms = run(client, was_open, tries)
    end
    if client.keyring and client.keyring:falls_back(cause) then cause, open_ms = run(client, was_open, tries) end
    if client.closing then break end
    was_open = was_open or open_ms ~= nil
    if cause.retry == "never" or was_open and not settings.reconnect then return cause end
    local has_untried = not was_open and tries < #settings.addresses
    if not (was_open or has_untried or settings.retry_first_login) then return cause end
    -- Only a connection that lasted resets the backoff, so that one that is dropped at once causes no busy loop.
    if open_ms and open_ms >= settings.stable_ms then tries, bound = 0, settings.first_wait_ms end
    if cause == errors.FORCED or cause == Probe.DEAD then tries, bound = 0, settings.first_wait_ms end
    local limit = settings.tries_max or was_open and 0 or FIRST_LOGIN_TRIES_MAX
    if not has_untried and limit > 0 and tries >= limit then return cause end
    client.index = client.index % #settings.addresses + 1
    if not has_untried then
      local wait_ms = math.max(cause.retry_after_ms, tries == 0 and 0 or bound / 2) + settings.jitter() * bound / 2
      if tries > 0 then bound = math.min(bound * 2, math.max(settings.wait_max_ms, settings.first_wait_ms)) end
      local state = was_open and "reconnecting" or "connecting"
      client:change(state, { cause = cause, tries = tries, wait_ms = math.floor(wait_ms) })
      client.loop:wait(wait_ms, function() return client.closing or client.skips_backoff end)
      client.skips_backoff = false
    end
  end
  return BY_US
end
