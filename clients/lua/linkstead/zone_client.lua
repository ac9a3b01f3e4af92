-- Follows a player from zone to zone. Inputs, states and rejoins belong to the match of each visit.

local Events = require("linkstead.events")
local Match = require("linkstead.joined_match")
local errors = require("linkstead.errors")
local match_protocols = require("linkstead.match_protocols")
local uint64 = require("linkstead.integers").uint64

---One stay in a zone, with its own seat, inputs and states.
---@class linkstead.Visit: linkstead.Match
---@field zone string A name such as `town`, or `town#2` for a copy.
---@field reason string Why the player is not where it was sent; otherwise empty.

---@class linkstead.ZoneOptions
---@field resume boolean? First tries the zone in which the player logged out.
---@field join_timeout_ms number? How long an entry, a crossing or a rejoin may take; 2 minutes by default.

---@class linkstead.ZoneClient
---@field visit linkstead.Visit The newest visit. During a crossing, that is the one which has ended.
local ZoneClient = {}
ZoneClient.__index = ZoneClient

-- A request is repeated after this long without a reply. The server holds one for up to 2 s.
local ATTEMPT_MS = 4000
local RETRY_MS = 100
local LEFT = errors.new("left", "the client has left the zone")
-- The place of each client's latest entry. By it the server lets the last call win, whichever request commits last.
local last_entries = setmetatable({}, { __mode = "k" })

---Starts to enter. The field `first_join` completes with the zone client once that succeeds.
---@param client linkstead.Client
---@param match_type linkstead.MatchType
---@param name string
---@param options linkstead.ZoneOptions
---@return linkstead.ZoneClient
function ZoneClient.enter(client, match_type, name, options)
  local loop = client.loop
  local nonce = uint64.join(client.settings.next_integer(), client.settings.next_integer())
  local last = last_entries[client] or { series = nonce, order = 0 }
  last.order = last.order + 1
  last_entries[client] = last

  local self = setmetatable({
    client = client, loop = loop, type = match_type, protocols = match_protocols.of(match_type.module),
    request = { zone = name, resume = options.resume, client = nonce, after = 0, series = last.series, order = last.order },
    join_timeout_ms = options.join_timeout_ms or Match.JOIN_TIMEOUT_MS,
    events = Events.new(loop), first_join = loop:future(), outcome = loop:future(),
  }, ZoneClient)
  loop:spawn(function() return nil, self:follow() end):on_done(function(_, err) self:finish(nil, err) end)
  return self
end

---Adds a handler of each visit after the first, which may already have a state. Returns a function that removes it.
---@type fun(self, event: "visit", handler: fun(visit: linkstead.Visit)): fun()
function ZoneClient:on(event, handler)
  if event ~= "visit" then error("failed to add a handler: unknown event", 2) end
  return self.events:on(event, handler)
end

---Completes with the cause of the end as its value: `no_zone` if the server has logged the player out, `left`,
---`SESSION_CLOSED` after another login, or the error that ended a visit.
---@return linkstead.Future
function ZoneClient:ended()
  return self.outcome
end

---Ends this client and logs the player out, also during a crossing. Completes with true once the payload is saved.
---@return linkstead.Future
function ZoneClient:leave()
  self:finish(nil, LEFT)
  return self.loop:spawn(function()
    local reply, err = self:repeat_request(self.protocols.exit, { client = self.request.client })
    self:close()
    return reply and true, err
  end)
end

---Disconnects and stops following the player, who keeps the seat for the zone's grace period.
function ZoneClient:close()
  self:finish(nil, LEFT)
  self.visit:close()
end

---@private
---@return linkstead.Error cause
function ZoneClient:follow()
  while true do
    local visit, err = self:next_visit()
    if not visit or self.outcome.done then return err or LEFT end

    self.visit = visit
    self.events:emit("visit", visit)
    self.first_join:settle(self)

    local result, cause = visit:ended():await()
    if not result then return cause end
  end
end

---@private
---@type fun(self): linkstead.Visit?, linkstead.Error?
function ZoneClient:next_visit()
  local since = self.loop:now()
  while true do
    local sent_at = self.loop:now()
    local ticket, refusal = self:repeat_request(self.protocols.enter, self.request)
    if not ticket or self.outcome.done then return nil, refusal end
    if ticket.match_id == 0 then
      local message = "the player is in no zone: " .. (ticket.reason == "" and "logged out" or ticket.reason)
      return nil, errors.new("no_zone", message, "never", { reason = ticket.reason })
    end

    self.latest = Match.join(self.client, self.type, ticket, { join_timeout_ms = self.join_timeout_ms })
    self.latest.zone = ticket.zone
    self.latest.reason = ticket.reason
    local visit, err = self.latest.first_join:await()
    if err and err:is("JOIN_TICKET_EXPIRED") then
      err = self:back_off(since, sent_at, err)
      if err then return nil, err end
    else
      self.request.after = ticket.session
      if visit or not err:is("ENDED") then return visit, err end
    end
  end
end

---@private
---@type fun(self, rpc: table, request: table): table?, linkstead.Error?
function ZoneClient:repeat_request(rpc, request)
  local since = self.loop:now()
  local options = { timeout_ms = math.min(ATTEMPT_MS, self.join_timeout_ms) }
  while rpc == self.protocols.exit or not self.outcome.done do
    local sent_at = self.loop:now()
    local reply, err = self.client:request(rpc, request, options):await()
    if reply then return reply end

    -- A restarted gateway may not know the module yet.
    local is_temporary = self.visit and err.kind == "refused" and not err.game
      or err.retry ~= "never" and err.kind ~= "bad_reply"
    err = match_protocols.typed(err)
    if is_temporary or err:is("RECOVERING") then err = self:back_off(since, sent_at, err) end
    if err then return nil, err end
  end
  return nil, LEFT
end

---Spaces the attempts, or returns an error after the join timeout. A request that the server has held is repeated at once.
---@private
---@type fun(self, since: number, sent_at: number, cause: linkstead.Error): linkstead.Error?
function ZoneClient:back_off(since, sent_at, cause)
  if self.loop:now() - since >= self.join_timeout_ms then
    return errors.new("unreachable", "failed to reach the zone: timed out", "now", { cause = cause })
  end
  self.client:sleep(sent_at + RETRY_MS * (1 + self.client.settings.jitter() / 2) - self.loop:now()):await()
end

---Stops following; the first end stays. It has the parameters of `Match:finish`, since a later join ends either.
---@package
---@type fun(self, result: nil, err: linkstead.Error)
function ZoneClient:finish(_, err)
  if self.latest ~= self.visit then self.latest:close() end
  self.first_join:settle(nil, err)
  self.outcome:settle(err)
end

return ZoneClient
