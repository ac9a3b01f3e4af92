-- Packets of a match, against a simulated host.

local harness = require("test.harness")
local matches = require("linkstead.match")
local protobuf = require("linkstead.protobuf")
local uint64 = require("linkstead.integers").uint64

local test, equal = harness.test, harness.equal
local VOICE = { name = "Voice", module = 20 }
local protocols = require("linkstead.match_protocols").of(VOICE.module)

local Host = {}
Host.__index = Host

-- Returns the host of a client that has sent its join.
local function dial()
  local client, world = harness.open({ keep_alive_ms = 600000, probe_ms = 0 })
  local joining = matches.join(client, VOICE, { ticket = { match_id = 3, token = "t" } })
  local host = setmetatable({ client = client, world = world, socket = world[1], joining = joining, log = {} }, Host)
  host:take_join()
  return host
end

-- Returns the host of a joined client, whose first batch is discarded.
local function join(joined)
  local host = dial()
  host:admit(joined)
  host:sent()
  return host
end

function Host:take_join()
  self.world.run()
  self.request = self.socket:take(protocols.join)
end

function Host:admit(fields)
  local joined = { epoch = 1, session = 8, packet_bytes_per_second = 100 }
  for name, value in pairs(fields or {}) do joined[name] = value end
  self.socket:reply(self.request, assert(protobuf.encode(protocols.join.reply, joined)))
  self.world.run()
  self.match = self.joining.value
end

function Host:send(count, bytes)
  for _ = 1, count do assert(self.match:send_packet(1, ("x"):rep(bytes or 0))) end
end

-- Uses up the burst of nine writes, and leaves a tenth packet pending.
function Host:send_until_held()
  -- The clock adds up fractions of seconds, so each packet gets a microsecond to cover the rounding.
  for index = 0, 9 do
    self:advance(0.001)
    self:send(1)
    equal(self:sent(), index < 9 and index .. "+1" or "")
  end
end

function Host:advance(ms)
  self.world.seconds = self.world.seconds + ms / 1000
end

function Host:push(protocol, message)
  message.match_id, message.epoch = message.match_id or 3, message.epoch or 1
  self.socket:push(protocols[protocol], message)
  self.client:poll()
end

-- Pushes a delivery from seat 4. Its list has packets, or just their channels.
function Host:deliver(protocol, delivery)
  delivery.seat, delivery.tick, delivery.packets = 4, delivery.tick or 1, {}
  for index, packet in ipairs(delivery) do
    delivery.packets[index] = type(packet) == "table" and packet or { channel = packet }
  end
  for index in ipairs(delivery.packets) do delivery[index] = nil end
  self:push(protocol, delivery)
end

-- Records a packet as SEAT:CHANNEL and its data, with ! if it is private and ? if it is unreliable.
function Host:listen()
  local function record(event, format)
    self.match:on(event, function(value) table.insert(self.log, format(value)) end)
  end
  record("state", function(state) return "state" .. state.tick end)
  record("packet", function(it)
    return it.seat .. ":" .. it.channel .. it.data .. (it.is_private and "!" or "") .. (it.is_reliable and "" or "?")
  end)
  record("gap", function(gap) return "gap" .. (gap.seat or "") end)
  record("throttled", function(count) return "throttled" .. count end)
end

-- Polls, and returns the new events as a line and as a list.
function Host:events()
  self.client:poll()
  local log = self.log
  self.log = {}
  return table.concat(log, " "), log
end

-- Polls, and returns the new frames but the acknowledgements: a batch as SEQUENCE+PACKETS@ECHO, any other as #PROTOCOL.
function Host:sent()
  self.client:poll()
  local words = {}
  for sent in self.socket.inbox.next, self.socket.inbox do
    if sent.module == VOICE.module and sent.protocol == 9 then
      local batch = protobuf.decode(protocols.batch.notify, sent.body)
      local echo = batch.echo ~= 0 and "@" .. uint64.tostring(batch.echo) or ""
      table.insert(words, batch.sequence .. "+" .. #batch.packets .. echo)
    elseif sent.module == VOICE.module and sent.protocol ~= protocols.ack.protocol then
      table.insert(words, "#" .. sent.protocol)
    end
  end
  return table.concat(words, " ")
end

local function seats(count)
  local list = {}
  for index = 1, count do list[index] = 0 end
  return list
end

local function refusal(host, ...)
  local sent, err = host.match:send_packet(...)
  return not sent and err.kind
end

test("a join accepts packets, and a batch follows if the match has them", function()
  local host, plain = dial(), dial()
  equal(host.request.body:sub(-2), "\32\1")
  host:admit({ packet_bytes_per_second = "18446744073709551615" })
  equal(host:sent(), "0+0")
  equal(host:sent(), "")

  plain:admit({ packet_bytes_per_second = 0 })
  equal(plain:sent(), "")
end)

test("a frame's packets leave in one batch", function()
  local host = join()
  host.match:send_packet(7, "\1\0\255")
  host.match:send_packet(0, "\2", { to = "leader", unreliable = true })
  host.match:send_packet(4294967295, "", { to = { 0, 2 } })
  host.match:send_packet(0, "")
  host.client:poll()
  local expected = "08031008 2a07080712030100ff 2a0712010220012801 2a0a08ffffffff0f18001802 2a00"
  equal(host.socket:take(protocols.batch).body, harness.unhex(expected))

  host:send(1)
  equal(host:sent(), "3+1")
end)

test("batches keep their limits", function()
  local host = join()
  host:send(257)
  equal(host:sent(), "0+256 256+1")

  host:send(2, 16384)
  host:send(1, 1)
  equal(host:sent(), "257+2 259+1")

  for _ = 1, 2 do host.match:send_packet(1, "", { to = seats(20000) }) end
  equal(host:sent(), "260+1 261+1")
end)

test("packets precede an input, a leave and a close", function()
  for method, expected in pairs({ input = "9+1 #3", leave = "9+1 #5", close = "9+1" }) do
    local host = join()
    host:send_until_held()
    host.match[method](host.match)
    equal(host:sent(), expected)
  end

  local host = join()
  host:send_until_held()
  host.client:close()
  equal(refusal(host, 1, ""), "closed")
  equal(host:sent(), "9+1")
end)

test("writes of packets are paced without a loss", function()
  local host = join()
  host:send_until_held()

  -- One second of a game that sends in each of its 500 frames.
  for frame = 1, 500 do
    host:advance(2)
    host:send(1)
    equal(host:sent(), frame % 4 ~= 0 and "" or frame == 4 and "9+5" or frame + 6 .. "+4")
  end
end)

test("a later poll writes held packets", function()
  local host = join()
  host:send_until_held()
  host:advance(7)
  equal(host:sent(), "")

  host:advance(1)
  equal(host:sent(), "9+1")
end)

test("pacing delays no answer to a status, and no batch after a join", function()
  local host = join()
  host.world.run(20100)
  host:take_join()
  host:send_until_held()
  host:deliver("Reliable", { time = 5 })
  equal(host:sent(), "9+1@5")

  host:send(1)
  equal(host:sent(), "")
  host:admit()
  equal(host:sent(), "10+1")
end)

test("early writes of packets delay the next by one interval", function()
  local host = join()
  for _ = 1, 30 do
    host:send(1)
    host.match:input()
  end
  host:sent()
  host:send(1)
  equal(host:sent(), "")

  host:advance(8.001)
  equal(host:sent(), "30+1")
end)

test("a recovery drops packets but counts the reliable ones", function()
  local host = join()
  host:send(1)
  host:push("Moved", { epoch = 2 })
  host:take_join()
  host:send(2)
  host.match:send_packet(1, "", { unreliable = true })
  host:admit({ epoch = 2 })
  equal(host:sent(), "3+0")
end)

test("a routine rejoin keeps sending packets", function()
  local host = join()
  host.world.run(20100)
  host:send(1)
  equal(host:sent(), "#2 0+1")
end)

test("a failed write of packets is reported and not repeated", function()
  local host = join()
  host.client.settings.out_bytes_max, host.socket.send_max = 1, 0
  host.client:request(harness.ECHO)
  host:send(2)
  host:deliver("Reliable", { time = 5 })
  host.socket.send_max = nil
  equal(host:sent(), "")
  equal(host:sent(), "2+0@5")
end)

test("a full queue drops the rest of the frame's packets", function()
  local host = join({ packet_bytes_per_second = 2 * 1024 * 1024 })
  host:send(70, 16384)
  host:send(1)
  equal(host:sent():match("60.*"), "60+2 62+1")

  host:send(1)
  equal(host:sent(), "71+1")
end)

test("packets beyond the upload's rate are throttled", function()
  local host = join()
  host:listen()
  host:send(50, 16384)
  equal(#host.log, 0)
  equal(host:sent():match("%S+$"), "40+2")
  equal(host:events(), "throttled8")

  host:send(1)
  host.match:send_packet(1, "", { unreliable = true })
  equal(host:sent(), "")
  equal(host:events(), "throttled2")

  -- The rate allows the last packet again, but it must not close the hole in the pending batch.
  host:advance(1000)
  host:send(15, 16384)
  host:advance(100)
  host:send(1)
  equal(host:sent(), "51+2 53+2 55+2 57+2 59+2 61+2 63+2")
  equal(host:events(), "throttled2")
end)

test("an invalid packet is refused and not counted", function()
  local host = join()
  equal(refusal(host, 1, ("x"):rep(16385)), "too_large")
  equal(refusal(host, 1, "", { to = seats(40000) }), "too_large")
  equal(refusal(host, nil, ""), "bad_message")
  equal(refusal(host, 1, 5), "bad_message")
  for _, number in ipairs({ -1, 0.5, 4294967296, "1", 0 / 0 }) do
    equal(refusal(host, number, ""), "bad_message")
    equal(refusal(host, 1, "", { to = { number } }), "bad_message")
  end
  for _, to in ipairs({ {}, 1, "all", false, { [2] = 1 } }) do equal(refusal(host, 1, "", { to = to }), "bad_message") end
  for _, options in ipairs({ "leader", { 1 }, { too = { 1 } } }) do equal(refusal(host, 1, "", options), "bad_options") end

  host:send(1)
  equal(host:sent(), "0+1")
end)

test("only a seated player can send packets", function()
  equal(refusal(join({ packet_bytes_per_second = 0 }), 1, ""), "no_packets")
  equal(refusal(join({ spectator = true }), 1, ""), "spectator")

  local leaving, ended = join(), join()
  leaving.match:leave()
  ended:push("Ended", {})
  equal(refusal(leaving, 1, ""), "left")
  equal(refusal(ended, 1, ""), "ended")
end)

test("gaps are reported in order with the packets", function()
  local host = join()
  host:listen()
  host:push("State", { tick = 1 })
  host:deliver("Reliable", { 1, { is_gap = true }, { channel = 2, data = "hi", is_private = true } })
  host:deliver("Unreliable", { 3, number = 50 })
  host:deliver("Reliable", { 4, number = 3 })
  equal(host:events(), "state1 4:1 gap4 4:2hi! 4:3? 4:4")

  host:deliver("Reliable", { 5, number = 5 })
  host:deliver("Reliable", { 6, number = 6, epoch = 2 })
  host:deliver("Reliable", { 7, number = 7, time = 5 })
  host:deliver("Unreliable", { 8 })
  host:deliver("Reliable", { 9, match_id = 4, epoch = 2 })
  equal(host:events(), "gap 4:5 gap 4:6")
  equal(host:sent(), "")
end)

test("packets wait for their state", function()
  local host = join()
  host:listen()
  host:deliver("Unreliable", { 9, tick = 0 })
  host:deliver("Reliable", { 1, tick = 0 })
  host:deliver("Reliable", { 2, tick = 3, number = 1 })
  equal(host:events(), "")

  host:push("State", { tick = 2 })
  host:deliver("Unreliable", { 9, tick = 2 })
  equal(host:events(), "state2 4:1")

  host:push("State", { tick = 3 })
  host:deliver("Unreliable", { 9, tick = 4 })
  host:deliver("Unreliable", { 3, tick = 3 })
  host:push("State", { tick = 4 })
  equal(host:events(), "state3 4:2 4:3? state4")
end)

test("early packets wait for the join and the handler", function()
  local host = dial()
  host:push("State", { tick = 1 })
  host:deliver("Reliable", { 1, time = 5 })
  equal(host:sent(), "")
  host:admit()
  equal(host:sent(), "0+0@5")

  host:listen()
  equal(host:events(), "4:1")
end)

test("unread packets beyond 1 MiB become one gap", function()
  -- 64 of these packets count exactly 1 MiB, so one more is too many even without data.
  local large = { data = ("x"):rep(16320) }
  for count, expected in pairs({ [64] = 64, [65] = 1, [66] = 2 }) do
    local host = join()
    host:push("State", { tick = 1 })
    for number = 0, count - 1 do host:deliver("Reliable", { number < 64 and large or 1, number = number }) end
    host:deliver("Reliable", { number = count, time = 5 })
    equal(host:sent(), "0+0@5")
    equal(#host.world.faults, 0)

    host:listen()
    local _, events = host:events()
    equal(#events, expected)
    equal(events[1] == "gap", count > 64)
  end
end)

test("a status is answered once, in the poll that receives it", function()
  local host = join({ spectator = true })
  host:listen()
  host:deliver("Reliable", { time = "18446744073709551615", throttled = 3 })
  equal(host.socket:take(protocols.batch).body, harness.unhex("08031008 20ffffffffffffffffff01"))
  equal(host:events(), "throttled3")

  host:push("Moved", { epoch = 2 })
  host:take_join()
  host:admit({ epoch = 2 })
  equal(host:sent(), "0+0")
end)
