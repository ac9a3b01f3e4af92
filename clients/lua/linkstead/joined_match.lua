-- A joined match. After a lost owner or connection it rejoins and resends the unanswered inputs.

local Events = require("linkstead.events")
local StateDecoder = require("linkstead.state_decoder")
local compat = require("linkstead.compat")
local errors = require("linkstead.errors")
local match_protocols = require("linkstead.match_protocols")
local packets = require("linkstead.packets")
local protobuf = require("linkstead.protobuf")
local uint64 = require("linkstead.integers").uint64

---@class linkstead.MatchState
---@field epoch integer
---@field tick integer
---@field predicted boolean
---@field processed integer The sequence number of this player's last input that the state includes.
---@field elapsed_ms integer The clock of an event-driven match when the state was sent; otherwise 0.
---@field entities table<integer, table> Unchanged entities are shared between states; do not modify them.

---@class linkstead.Match
---@field match_id linkstead.Int64
---@field seat integer
---@field spectator boolean
---@field tick_rate integer 0 for an event-driven match.
---@field sequence integer The number of the newest input.
---@field state linkstead.MatchState?
---@field recovering boolean Whether the client is joining again after a failure. Inputs are held meanwhile.
---@field packet_bytes_per_second linkstead.Int64 The bytes times recipients that the seat may send; 0 without packets.
---@field stats { full_states: integer, delta_states: integer, rejoins: integer }
local Match = {}
Match.__index = Match

local INPUT_BYTES_MAX, INPUT_WINDOW = 1024, 64
local RETRY_MS, ACK_DELAY_MS, ATTEMPT_MS, STATE_TIMEOUT_MS, REPLY_TIMEOUT_MS = 100, 250, 1000, 1000, 10000
-- The state timeout of an event-driven match, whose owner drops a connection that is silent for a minute.
local IDLE_TIMEOUT_MS = 20000
Match.JOIN_TIMEOUT_MS = 120000
-- A repeated state is delivered if its time differs this much from the expected one.
local CLOCK_ERROR_MAX_MS = 250
local EVENTS = { state = true, recovering = true, packet = true, gap = true, throttled = true }
local EMPTY, is_any, refused = protobuf.EMPTY, match_protocols.is_any, match_protocols.refused
local LEFT = errors.new("left", "the client has left the match")
Match.REPLACED = errors.new("replaced", "a newer join has replaced this match; use that one")

---Starts to join. The field `first_join` completes with the match once that succeeds.
---@type fun(client: linkstead.Client, match_type: linkstead.MatchType, ticket: table, options: table): linkstead.Match
function Match.join(client, match_type, ticket, options)
  local loop, protocols = client.loop, match_protocols.of(match_type.module)
  local nonce = uint64.join(client.settings.next_integer(), client.settings.next_integer())
  local self = setmetatable({
    client = client, loop = loop, type = match_type, protocols = protocols, match_id = uint64.parse(ticket.match_id),
    join_request = { match_id = ticket.match_id, token = ticket.token, client = nonce, accepts_packets = true },
    join_timeout_ms = options.join_timeout_ms or Match.JOIN_TIMEOUT_MS,
    events = Events.new(loop), first_join = loop:future(),
    outcome = loop:future(), pending = {}, sequence = 0, epoch = 0, requested_epoch = 0, cooldown_until = 0,
    stats = { full_states = 0, delta_states = 0, rejoins = 0 }, packet_bytes_per_second = 0,
  }, Match)
  self.decoder = StateDecoder.new(match_type.entity or EMPTY)
  self.inbox = packets.Inbox.new(self.events)
  self.outbox = packets.Outbox.new(client, protocols.batch, self.match_id)
  local function on_push(push, handler)
    return client:on(push, function(message)
      if message.match_id == self.match_id then handler(message) end
    end)
  end
  self.subscriptions = {
    on_push(protocols.State, function(state) self:on_state(state) end),
    on_push(protocols.Moved, function(moved) self:on_epoch(moved.epoch) end),
    on_push(protocols.Ended, function(result) self:finish(match_protocols.decode_result(match_type, result)) end),
    on_push(protocols.Reliable, function(delivery) self:on_reliable(delivery) end),
    on_push(protocols.Unreliable, function(delivery) self.inbox:add_unreliable(delivery, self.state) end),
    client:on("state", function(event) return event.state == "open" and self:recover(0) end),
    client.events:on("woke", function() self:check_clock() end),
  }
  self:recover(0)
  loop:every_poll(function()
    self:poll()
    return self.outcome.done
  end)
  return self
end

---Adds a handler, and returns a function that removes it. `recovering` has a boolean, and `throttled` the number of this
---player's packets that the client or the host has dropped. Packets and gaps are held until `packet` has a handler.
---@type fun(self, event: "state"|"recovering"|"packet"|"gap"|"throttled", handler: function): fun()
function Match:on(event, handler)
  if not EVENTS[event] then error("failed to add a handler: unknown event", 2) end
  return self.events:on(event, handler)
end

---Sends an input, which the match applies once. Completes with `{ sequence, tick, predicted, code, reply }`.
---`seen_tick` is the tick on the screen, for lag compensation; by default the newest state's.
---@type fun(self, message: table?, seen_tick: integer?): linkstead.Future
function Match:input(message, seen_tick)
  local future = self.loop:future()
  seen_tick = compat.tointeger(seen_tick or self.state and self.state.tick or 0)
  if not seen_tick or seen_tick < 0 then
    return future:settle(nil, errors.new("bad_options", "failed to send the input: seen_tick must be a whole tick"))
  end
  local body, err = protobuf.encode(self.type.input or EMPTY, message)
  if not body then return future:settle(nil, err) end
  if self.outcome.done or self.leaving then
    return future:settle(nil, self:stopped_error())
  elseif self.spectator then
    return future:settle(nil, errors.new("spectator", "failed to send the input: the client is a spectator"))
  elseif #body > INPUT_BYTES_MAX then
    return future:settle(nil, errors.new("too_large", "failed to send the input: it exceeds 1,024 bytes"))
  elseif self.pending[1] and self.sequence + 1 - self.pending[1].sequence >= INPUT_WINDOW then
    return future:settle(nil, errors.unsent("window_full", "64 inputs are unanswered"))
  end
  self:flush_packets()
  self.sequence = self.sequence + 1
  local input = { sequence = self.sequence, body = body, seen_tick = seen_tick, future = future }
  table.insert(self.pending, input)
  if not self.recovery and not self.resend_at then self:send_input(input) end
  return future
end

---Queues a packet of at most 16 KiB for the next poll that writes; writes are 8 ms apart on average. Returns true, or nil and
---an error. While `recovering`, beyond the upload's rate, or if 1 MiB is queued, the packet is dropped, and the receivers of
---a reliable one get a gap.
---@type fun(self, channel: integer, data: string, options: linkstead.PacketOptions?): boolean?, linkstead.Error?
function Match:send_packet(channel, data, options)
  if self.outcome.done or self.leaving then return nil, self:stopped_error() end
  if self.client.closing then return nil, self.client:closed_error() end
  if self.spectator then return nil, errors.new("spectator", "failed to send the packet: the client is a spectator") end
  if self.packet_bytes_per_second == 0 then
    return nil, errors.new("no_packets", "failed to send the packet: this match has no packets")
  end

  return self.outbox:add(self.loop:now(), channel, data, options or {}, not self.recovering)
end

---Completes with the match's result, or with the error that stopped this client.
---@return linkstead.Future
function Match:ended()
  return self.outcome
end

---Leaves once every input is answered. Completes with true, also if the match ends first.
---@return linkstead.Future
function Match:leave()
  local future = self.loop:future()
  self:flush_packets()
  self.leaving = true
  self.outcome:on_done(function(result, err)
    if result or err == LEFT then future:settle(true) else future:settle(nil, err) end
  end)
  return future
end

---Stops following the match, but keeps the seat for a later join. Unanswered inputs fail, and may have been applied.
function Match:close()
  self:flush_packets()
  self:finish(nil, errors.new("left", "the game closed the match; its seat remains"))
end

---@package
function Match:flush_packets()
  self.outbox:flush(self.loop:now(), self.session, self:can_send_batch())
end

---@private
---@return boolean
function Match:can_send_batch()
  return self.packet_bytes_per_second ~= 0 and not self.recovering and not self.outcome.done
end

---@private
---@return linkstead.Error
function Match:stopped_error()
  local ended = self.outcome.value and errors.new("ended", "the match has ended", "never", { applied = false })
  return ended or self.outcome.error or LEFT
end

---@private
---@type fun(self, rpc: table, message: table, replied: fun(reply: table?, err: linkstead.Error?))
function Match:call(rpc, message, replied)
  local body, invalid = protobuf.encode(rpc.request, message)
  if not body then return self:finish(nil, invalid) end
  self.client:call(rpc, body, REPLY_TIMEOUT_MS, true):on_done(function(reply, err)
    if not self.outcome.done then replied(reply, err and match_protocols.typed(err)) end
  end)
end

---@private
---@return number
function Match:retry_delay()
  return RETRY_MS * (1 + self.client.settings.jitter() / 2)
end

---Makes an event-driven match join again early, and deliver the time that it gets. The client's clock may continue
---during a sleep of the device, so it cannot show that the game's has stopped.
---@private
function Match:check_clock()
  self.checks_clock, self.clock_offset = true, math.huge
end

---@private
function Match:poll()
  local now, recovery = self.loop:now(), self.recovery
  if self.outcome.done then return end
  if self.client.closing then return self:finish(nil, self.client:closed_error()) end
  self.outbox:poll(now, self.session, self:can_send_batch())
  if self.outbox.throttled > 0 then self.events:emit("throttled", self.outbox.throttled) end
  self.outbox.throttled = 0
  self.inbox:release(self.state)
  if recovery then
    if now - recovery.since >= self.join_timeout_ms then
      self:finish(nil, errors.new("unreachable", "failed to join the match: timed out", "now", { cause = recovery.error }))
    elseif now >= recovery.next_at then
      if recovery.routine and recovery.latest then self:recover(0) end
      self:attempt(recovery)
    end
  elseif self.tick_rate == 0 and now - self.active_at >= (self.checks_clock and STATE_TIMEOUT_MS or IDLE_TIMEOUT_MS) then
    self:recover(0, nil, true)
  elseif self.tick_rate > 0 and now - self.active_at >= math.max(STATE_TIMEOUT_MS, 5000 / self.tick_rate) then
    self:recover(0)
  elseif self.resend_at and now >= self.resend_at then
    self:resend()
  elseif self.leaving and not self.leave_request and not self.pending[1] then
    local request = { match_id = self.match_id, session = self.session }
    self.leave_request = request
    self:call(self.protocols.leave, request, function(reply, err)
      if reply then self:finish(nil, LEFT) elseif self.leave_request == request then self:failed(err) end
    end)
  end
end

---Schedules a join, and holds inputs until one succeeds. A `routine` one raises no event unless it fails.
---@private
---@type fun(self, delay_ms: number, err: linkstead.Error?, routine: boolean?)
function Match:recover(delay_ms, err, routine)
  if not self.recovery then
    local answered = self.pending[1] and self.pending[1].sequence - 1 or self.sequence
    self.recovery = { since = self.loop:now(), answered = answered, routine = true }
  end
  if self.recovery.routine and not routine then
    self.recovery.routine, self.recovering = false, true
    self.events:emit("recovering", true)
  end
  self.recovery.next_at, self.recovery.error = self.loop:now() + delay_ms, err or self.recovery.error
  self.resend_at, self.leave_request = nil, nil
end

---@private
---@param recovery table
function Match:attempt(recovery)
  local token, wants_result = {}, recovery.wants_result
  recovery.next_at, recovery.latest, self.acknowledges_full = self.loop:now() + ATTEMPT_MS, token, true
  local function replied(reply, err)
    if self.recovery ~= recovery or wants_result ~= recovery.wants_result then return end
    if reply and wants_result then
      self:finish(match_protocols.decode_result(self.type, reply))
    elseif reply and reply.epoch >= self.epoch then
      self:admitted(reply)
    elseif recovery.latest == token then
      self:failed(err or refused("RECOVERING"))
    end
  end
  if wants_result then return self:call(self.protocols.result, { match_id = self.match_id }, replied) end
  self:call(self.protocols.join, self.join_request, replied)
end

---@private
---@param joined table
function Match:admitted(joined)
  if joined.processed < self.recovery.answered then
    local message = "failed to rejoin: the match's new owner lacks answered inputs; join with a new ticket"
    return self:finish(nil, errors.new("inputs_lost", message))
  end
  local routine = self.recovery.routine
  self.seat, self.spectator, self.session, self.tick_rate = joined.seat, joined.spectator, joined.session, joined.tick_rate
  self.epoch, self.requested_epoch, self.recovery, self.active_at = joined.epoch, joined.epoch, nil, self.loop:now()
  -- A full state that preceded this response may also have preceded the join.
  self.acknowledges_full = true
  self.recovering, self.checks_clock = false, false
  self.packet_bytes_per_second, self.outbox.is_batch_due = joined.packet_bytes_per_second, true
  self.outbox.seat_bytes_per_second = tonumber(joined.packet_bytes_per_second)
  self:flush_packets()
  self:resend()
  if routine then return end
  if self.first_join.done then
    self.stats.rejoins = self.stats.rejoins + 1
    return self.events:emit("recovering", false)
  end
  -- The gateway binds a module to one owner, so two matches of a type would take the connection from each other.
  local older = self.client.matches[self.type.module]
  if older then older:finish(nil, Match.REPLACED) end
  self.client.matches[self.type.module] = self
  self.first_join:settle(self)
end

---@private
---@param err linkstead.Error
function Match:failed(err)
  if err:is("SESSION_CLOSED") and self.leaving and not self.pending[1] then return self:finish(nil, LEFT) end
  if err:is("ENDED") and self.session and not (self.recovery and self.recovery.wants_result) then
    self:recover(0, err)
    self.recovery.wants_result = true
    return
  end
  local temporary = is_any(err, "RECOVERING", "NOT_JOINED", "STARTING", "INPUT_QUEUE_FULL", "NO_RESULT")
    or not err.match and err.kind ~= "bad_reply" and (self.session or err.retry ~= "never")
  if not temporary then return self:finish(nil, err) end
  local now, delay_ms = self.loop:now(), self:retry_delay()
  self:recover(not self.recovery and self.cooldown_until <= now and 0 or delay_ms, err)
  self.cooldown_until = now + delay_ms
end

---@private
function Match:resend()
  self.resend_at = nil
  for _, input in ipairs(self.pending) do self:send_input(input) end
end

---@private
---@param input table
function Match:send_input(input)
  local state = self.state or {}
  local request = {
    match_id = self.match_id, session = self.session, sequence = input.sequence, body = input.body,
    epoch = state.epoch, acknowledged = state.tick, seen_tick = input.seen_tick,
  }
  input.latest, self.unacknowledged_since = request, nil
  self:call(self.protocols.input, request, function(applied, err)
    if err and not err:is("INPUT_TOO_OLD") and err.kind ~= "bad_reply" then
      if input.future.done or input.latest ~= request or self.recovery then return end
      if err.kind ~= "busy" and not is_any(err, "INPUT_QUEUE_FULL", "INPUT_OUT_OF_ORDER", "BUSY", "PROVIDER_BUSY") then
        return self:failed(err)
      end
      self.resend_at = self.resend_at or self.loop:now() + self:retry_delay()
      return
    end
    if applied then
      local bytes = applied.reply
      applied.sequence, applied.reply = input.sequence, nil
      if applied.code == 0 then applied.reply, err = protobuf.decode(self.type.reply or EMPTY, bytes) end
    end
    input.future:settle(not err and applied or nil, err)
    for index, other in ipairs(self.pending) do
      if other == input then table.remove(self.pending, index) end
    end
  end)
end

---@private
---@param epoch integer
function Match:on_epoch(epoch)
  if epoch <= self.requested_epoch or epoch < self.epoch then return end
  self.epoch, self.requested_epoch = epoch, epoch
  self:recover(0)
end

---@private
---@param push table
function Match:on_state(push)
  local epoch, tick, age, previous = push.epoch, push.tick, push.age, self.state or {}
  local counter = age == 0 and "full_states" or "delta_states"
  self.stats[counter] = self.stats[counter] + 1
  if epoch < self.epoch or epoch == previous.epoch and tick < previous.tick then return end
  if epoch == previous.epoch and tick == previous.tick then return self:on_repeated(push.elapsed_ms) end
  -- A state may overtake Moved. During a recovery it usually precedes the response to the join.
  if not self.recovery then self:on_epoch(epoch) end
  self.epoch = epoch
  local entities, err = self.decoder:decode(push)
  if err then return self:finish(nil, err) end
  if not entities then return self.recovery or self:recover(0) end
  local now = self.loop:now()
  self.active_at = now
  self.state = {
    epoch = epoch, tick = tick, predicted = push.predicted, entities = entities,
    processed = push.processed, elapsed_ms = push.elapsed_ms,
  }
  self.clock_offset = push.elapsed_ms - now
  self.unacknowledged_since = self.unacknowledged_since or now
  local due = age == 0 and self.acknowledges_full or now - self.unacknowledged_since >= ACK_DELAY_MS
  if due and self.client:send(self.protocols.ack, { match_id = self.match_id, epoch = epoch, tick = tick }) then
    self.unacknowledged_since, self.acknowledges_full = nil, self.acknowledges_full and age ~= 0
  end
  self.events:emit("state", self.state)
  self.inbox:release(self.state)
end

---@private
---@param delivery table
function Match:on_reliable(delivery)
  if not self.inbox:add_reliable(delivery) then return end

  -- The poll that has received a status also sends its answer.
  if delivery.time ~= 0 then self.outbox:answer(delivery.time) end
  self.inbox:release(self.state)
  if delivery.throttled > 0 then self.events:emit("throttled", delivery.throttled) end
end

---Delivers the newest state again if a rejoin shows that its time is off, as after a pause of the match.
---@private
---@param elapsed_ms integer
function Match:on_repeated(elapsed_ms)
  local offset = elapsed_ms - self.loop:now()
  if self.tick_rate ~= 0 or elapsed_ms == 0 or math.abs(offset - self.clock_offset) <= CLOCK_ERROR_MAX_MS then return end
  local state = {}
  for name, value in pairs(self.state) do state[name] = value end
  state.elapsed_ms = elapsed_ms
  self.state, self.clock_offset = state, offset
  self.events:emit("state", state)
end

---Stops this client, and fails the unanswered inputs.
---@package
---@type fun(self, result: table?, err: linkstead.Error?)
function Match:finish(result, err)
  if self.outcome.done then return end
  if result then self.inbox:release(self.state) end
  for _, unsubscribe in ipairs(self.subscriptions) do unsubscribe() end
  local processed
  for _, player in ipairs(result and result.players or {}) do
    -- An aborted match has session 0 for a seat if it stored none of its inputs.
    if player.seat == self.seat and (player.session == self.session or player.session == 0) then
      processed = player.processed
    end
  end
  for _, input in ipairs(self.pending) do
    local fields = processed and { applied = input.sequence <= processed }
    local ended = fields and errors.new("ended", "the match ended before the input's response", "never", fields)
    input.future:settle(nil, err or ended or refused("SESSION_CLOSED"))
  end
  self.pending, self.recovering = {}, false
  self.first_join:settle(nil, err or refused("ENDED"))
  self.outcome:settle(result, err)
end

return Match
