-- The packets that players send each other through a match's host. The outbox sends the pending ones in batches and
-- resends none: the host detects a loss from a batch's sequence. The inbox detects gaps, and holds what the game cannot take yet.

local errors = require("linkstead.errors")
local protobuf = require("linkstead.protobuf")

---@class linkstead.PacketOptions
---@field to "leader"|integer[]|nil By default all other players and the spectators.
---@field unreliable boolean? Lets the packet be lost or overtaken without a gap.

---@class linkstead.Packet
---@field seat integer The sender's seat.
---@field channel integer
---@field data string
---@field is_private boolean Whether the sender has chosen its recipients.
---@field is_reliable boolean

---A place in the order of the packets where reliable ones may be missing.
---@class linkstead.Gap
---@field seat integer? The sender's seat; nil if any sender's packets may be missing.

local PACKET_BYTES_MAX, BATCH_PACKETS_MAX, BATCH_BYTES_MAX = 16 * 1024, 256, 32 * 1024
local QUEUE_BYTES_MAX, HELD_BYTES_MAX = 1024 * 1024, 1024 * 1024
-- The most that a batch's own fields and the head of its payload take, and the most that a packet's key and length take.
local BATCH_HEAD_MAX, PACKET_HEAD_MAX = 64, 6
-- The mean time between writes. A gateway rejects more than 200 frames a second, and a game may poll more often.
local WRITE_INTERVAL_MS = 8
-- The unused time that later writes may spend, so that uneven frames are not delayed.
local WRITE_BURST_MS = 64
-- A gateway takes 256 KiB a second, and counts the frames that it rejects, so a small excess would lose all packets.
local UPLOAD_BYTES_PER_SECOND_MIN, UPLOAD_BURST_MS = 224 * 1024, 3000
-- The bytes of that rate that a packet costs besides its data.
local UPLOAD_OVERHEAD_BYTES = 32
-- What each held packet or gap counts besides its data.
local ENTRY_BYTES = 64
local OUTGOING = protobuf.describe("Packet", "channel:uint32 data:bytes to:uint32[] to_leader:bool unreliable:bool")

---@class linkstead.Outbox
---@field is_batch_due boolean? Makes the next flush send a batch, even an empty one.
---@field seat_bytes_per_second number The seat's rate from the latest join.
---@field throttled integer The number of packets that were dropped for a limit since the last report.
---@field private spent_until number The time up to which the packets have used the upload's rate.
---@field private accepted integer The number of reliable packets that were accepted, including the dropped ones.
---@field private sequence integer The number of reliable packets before the queue.
local Outbox = {}
Outbox.__index = Outbox

---@type fun(client: linkstead.Client, protocol: linkstead.Notify, match_id: linkstead.Int64): linkstead.Outbox
function Outbox.new(client, protocol, match_id)
  return setmetatable({
    client = client, protocol = protocol, match_id = match_id, queue = {}, queue_bytes = 0, accepted = 0, sequence = 0,
    encoded_bytes_max = client.settings.payload_bytes_max - BATCH_HEAD_MAX, next_write_at = -math.huge,
    seat_bytes_per_second = 0, throttled = 0, spent_until = -math.huge,
  }, Outbox)
end

---@type fun(kind: string, cause: string): nil, linkstead.Error
local function refuse(kind, cause)
  return nil, errors.new(kind, "failed to send the packet: " .. cause)
end

---@type fun(channel: integer, data: string, options: linkstead.PacketOptions): string?, linkstead.Error?
local function encode(channel, data, options)
  if channel == nil then return refuse("bad_message", "it has no channel") end
  if type(data) ~= "string" then return refuse("bad_message", "its data must be a string") end
  if #data > PACKET_BYTES_MAX then return refuse("too_large", "its data exceeds 16,384 bytes; send less") end
  if type(options) ~= "table" then return refuse("bad_options", "the options must be a table") end
  -- A misspelled `to` would send a private packet to all.
  for name in pairs(options) do
    if name ~= "to" and name ~= "unreliable" then return refuse("bad_options", "there is no option " .. tostring(name)) end
  end

  local to = options.to
  local seats = type(to) == "table" and next(to) ~= nil and to or nil
  if to ~= nil and to ~= "leader" and not seats then
    return refuse("bad_message", '`to` must be "leader" or a list of at least one seat')
  end

  local packet = { channel = channel, data = data, to = seats, to_leader = to == "leader", unreliable = options.unreliable }
  return protobuf.encode(OUTGOING, packet)
end

---Validates and counts a packet, and queues it unless it must be dropped.
---@type fun(self, now: number, channel: integer, data: string, options: table, can_send: boolean): boolean?, linkstead.Error?
function Outbox:add(now, channel, data, options, can_send)
  local encoded, err = encode(channel, data, options)
  if not encoded then return nil, err end
  local size = #encoded + PACKET_HEAD_MAX
  if size > self.encoded_bytes_max then return refuse("too_large", "with its recipients, it exceeds payload_bytes_max") end

  if not options.unreliable then self.accepted = self.accepted + 1 end
  -- After one drop, all packets until the next flush are dropped, since a batch cannot express a hole.
  self.is_dropping = self.is_dropping or not can_send or self.queue_bytes + size > QUEUE_BYTES_MAX
    or self.spent_until >= now + UPLOAD_BURST_MS
  if self.is_dropping and can_send then self.throttled = self.throttled + 1 end
  if self.is_dropping then return true end

  local rate = math.max(UPLOAD_BYTES_PER_SECOND_MIN, self.seat_bytes_per_second / 4)
  self.spent_until = math.max(self.spent_until, now) + (#data + UPLOAD_OVERHEAD_BYTES) * 1000 / rate
  table.insert(self.queue, { encoded = encoded, data_bytes = #data, is_reliable = not options.unreliable })
  self.queue_bytes = self.queue_bytes + size
  return true
end

---Makes the next batch answer a status.
---@param time linkstead.Int64
function Outbox:answer(time)
  self.echo, self.is_batch_due = time, true
end

---Flushes, unless the packets must wait for the next write.
---@type fun(self, now: number, session: linkstead.Int64, can_send: boolean)
function Outbox:poll(now, session, can_send)
  if not can_send or self.is_batch_due or now >= self.next_write_at then self:flush(now, session, can_send) end
end

---Empties the queue, by sending or by dropping it.
---@type fun(self, now: number, session: linkstead.Int64, can_send: boolean)
function Outbox:flush(now, session, can_send)
  if can_send and self.queue[1] then
    -- An early write, as before an input, counts too, but many of them must not delay later packets for long.
    self.next_write_at = math.min(math.max(self.next_write_at, now - WRITE_BURST_MS), now) + WRITE_INTERVAL_MS
  end

  local first = can_send and 1 or nil
  while first and self.queue[first] do first = self:send_batch(session, first) end

  -- The next batch reports a loss. An empty one for that purpose could double the rate of frames.
  self.sequence, self.is_dropping = self.accepted, false
  if self.queue[1] then self.queue, self.queue_bytes = {}, 0 end
  if first and self.is_batch_due then self:send_batch(session, 1) end
end

---Sends one batch from this index of the queue. Returns the next index, or nil if the connection has refused the batch.
---@private
---@type fun(self, session: linkstead.Int64, first: integer): integer?
function Outbox:send_batch(session, first)
  local batch = { match_id = self.match_id, session = session, sequence = self.sequence, echo = self.echo, packets = {} }
  local data_bytes, encoded_bytes = 0, 0
  for index = first, math.min(#self.queue, first + BATCH_PACKETS_MAX - 1) do
    local packet = self.queue[index]
    data_bytes = data_bytes + packet.data_bytes
    encoded_bytes = encoded_bytes + #packet.encoded + PACKET_HEAD_MAX
    if data_bytes > BATCH_BYTES_MAX or encoded_bytes > self.encoded_bytes_max then break end

    table.insert(batch.packets, packet.encoded)
    if packet.is_reliable then self.sequence = self.sequence + 1 end
  end

  self.is_batch_due = not self.client:send(self.protocol, batch)
  if self.is_batch_due then return nil end
  self.echo = nil
  return first + #batch.packets
end

---@class linkstead.Inbox
---@field private epoch integer With `number`, the position at which the next reliable delivery is expected.
---@field private number integer
---@field private held { tick: integer, event: "packet"|"gap", item: table, size: integer }[] From `first` to `last`.
local Inbox = {}
Inbox.__index = Inbox

---@type fun(events: linkstead.Events): linkstead.Inbox
function Inbox.new(events)
  return setmetatable({ events = events, epoch = 1, number = 0, held = {}, first = 1, last = 0, held_bytes = 0 }, Inbox)
end

---@type fun(delivery: table, packet: table, is_reliable: boolean): linkstead.Packet
local function received(delivery, packet, is_reliable)
  return {
    seat = delivery.seat, channel = packet.channel, data = packet.data,
    is_private = packet.is_private, is_reliable = is_reliable,
  }
end

---Returns false if the delivery is from an earlier owner, and was ignored.
---@type fun(self, delivery: table): boolean
function Inbox:add_reliable(delivery)
  if delivery.epoch < self.epoch then return false end

  if delivery.epoch ~= self.epoch or delivery.number ~= self.number then self:hold(delivery.tick, "gap", {}) end
  self.epoch, self.number = delivery.epoch, delivery.number + #delivery.packets
  for _, packet in ipairs(delivery.packets) do
    if packet.is_gap then
      self:hold(delivery.tick, "gap", { seat = delivery.seat })
    else
      self:hold(delivery.tick, "packet", received(delivery, packet, true))
    end
  end
  return true
end

---Drops the packets if they would have to wait for a state, or would overtake reliable ones.
---@type fun(self, delivery: table, state: linkstead.MatchState?)
function Inbox:add_unreliable(delivery, state)
  if delivery.epoch < self.epoch or not state or state.tick < delivery.tick then return end

  -- The game may have added its handler since the last poll.
  self:release(state)
  -- No unreliable packet is ever behind a reliable one, so the last entry decides.
  local last = self.held[self.last]
  if last and last.item.is_reliable ~= false then return end

  for _, packet in ipairs(delivery.packets) do self:hold(delivery.tick, "packet", received(delivery, packet, false)) end
  self:release(state)
end

---Emits the packets and gaps that this state allows, if the game has a handler of packets.
---@param state linkstead.MatchState?
function Inbox:release(state)
  if not state or not self.events:has("packet") then return end

  while self.first <= self.last and self.held[self.first].tick <= state.tick do
    local entry = self.held[self.first]
    self.held[self.first] = nil
    self.first, self.held_bytes = self.first + 1, self.held_bytes - entry.size
    self.events:emit(entry.event, entry.item)
  end
end

---@private
---@type fun(self, tick: integer, event: "packet"|"gap", item: table)
function Inbox:hold(tick, event, item)
  local size = ENTRY_BYTES + #(item.data or "")
  if self.held_bytes + size > HELD_BYTES_MAX then
    self.held, self.first, self.last, self.held_bytes = {}, 1, 0, 0
    return self:hold(tick, "gap", {})
  end

  self.last, self.held_bytes = self.last + 1, self.held_bytes + size
  self.held[self.last] = { tick = tick, event = event, item = item, size = size }
end

return { Outbox = Outbox, Inbox = Inbox }
