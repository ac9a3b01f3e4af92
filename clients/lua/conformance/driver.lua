-- Executes the conformance runner's commands with the SDK.

local compat = require("linkstead.compat")
local game = require("conformance_game")
local lines = require("conformance.lines")
local linkstead = require("linkstead")
local matches = require("linkstead.match")
local prediction = require("linkstead.prediction")
local socket = require("socket")

local Probe, messages = game.protocols.Probe, game.messages
---@type linkstead.Client?, linkstead.Match?
local client, match
---@type linkstead.ZoneClient?
local world
---The buffer and the predictor hold the match's sum.
---@type linkstead.ServerClock?, linkstead.InterpolationBuffer?, linkstead.Predictor?
local clock, buffer, predictor
local retry_first_login = false
local login = {}
---@type table<string, linkstead.Subscription>
local subscriptions = {}

---@type fun(bytes: string): string
local function hex(bytes)
  return bytes == "" and "-" or (bytes:gsub(".", function(byte) return ("%02x"):format(byte:byte()) end))
end

---@type fun(text: string): string
local function unhex(text)
  return text == "-" and "" or (text:gsub("..", function(digits) return string.char(tonumber(digits, 16)) end))
end

---@type fun(message_type: linkstead.MessageType, message: table): string
local function encoded(message_type, message)
  return hex(assert(linkstead.encode(message_type, message)))
end

local KINDS = { timeout = "timeout", lost = "lost", closed = "lost", bad_reply = "decode" }

---@type fun(id: string, err: linkstead.Error)
local function print_error(id, err)
  for name, code in pairs(game.errors.Probe) do
    if err:is(code) then return lines.print("error", id, "game", name, 0) end
  end
  if err.kind == "refused" and err.code ~= 0 then return lines.print("error", id, "code", err.name, err.retry_after_ms) end
  lines.print("error", id, KINDS[err.kind] or "other", "-", 0)
end

---@type fun(id: string, format: fun(value: any): string): fun(value: any, err: linkstead.Error?)
local function printer(id, format)
  return function(value, err)
    if err then print_error(id, err) else lines.print("reply", id, format(value)) end
  end
end

---@type table<string, fun(...: string)>
local commands = {}

function commands.credential(file, method, name, secret, code)
  login = { storage = linkstead.file_storage(unhex(file)), guest = method == "-" }
  if login.guest then return end
  login.credential = { method = unhex(method), name = unhex(name), secret = unhex(secret), code = unhex(code) }
end

function commands.is_new(id)
  lines.print("reply", id, tostring(client.is_new_account))
end

function commands.connect(url, account, token, resume, reconnect, keep_alive_ms, ca_file)
  client = assert(linkstead.connect({
    address = url, account = unhex(account), token = unhex(token), resume = resume == "1",
    reconnect = reconnect == "1", keep_alive_ms = tonumber(keep_alive_ms), queue_notices = true,
    retry_first_login = retry_first_login, guest = login.guest, credential = login.credential, storage = login.storage,
    ca_file = ca_file ~= "-" and ca_file or nil,
  }))
  client:on("state", function(event) return event.state == "open" and lines.print("connected") end)
  client:on("queued", function(queued) lines.print("queued", queued.position) end)
  game.calls.Probe.Note(client, function(note) lines.print("push", encoded(messages.Note, note)) end)
  client:on("closed", function(cause)
    if cause.game then return lines.print("closed", "game", cause.name) end
    if cause.kind == "no_token" then return lines.print("closed", "storage", "-") end
    if cause.name ~= "" then return lines.print("closed", "code", cause.name) end
    lines.print("closed", cause.kind == "bad_bytes" and "protocol" or "lost", "-")
  end)
  client:on("error", function(err)
    io.stderr:write(tostring(err), "\n")
    if err.kind == "handler" then os.exit(1) end
  end)
end

function commands.request(id, name, timeout_ms, body)
  local handler = name == "plain_add" and "add" or name
  local rpc, options = Probe[handler], { timeout_ms = tonumber(timeout_ms) }
  local message = assert(linkstead.decode(rpc.request, unhex(body)))
  local future = name == "add" and client:request_once(rpc, message, options)
    or game.calls.Probe[handler](client, message, options)
  future:on_done(printer(id, function(reply) return encoded(rpc.reply, reply) end))
end

function commands.recode(id, body)
  printer(id, function(it) return encoded(messages.Everything, it) end)(linkstead.decode(messages.Everything, unhex(body)))
end

function commands.fields(id, body)
  printer(id, function(it)
    local signed, unsigned = linkstead.int64.tostring, linkstead.uint64.tostring
    return table.concat({
      it.anInt32, signed(it.anInt64), it.aUint32, unsigned(it.aUint64), it.aSint32, signed(it.aSint64),
      unsigned(it.aFixed64), signed(it.anSfixed64), hex(it.text),
    }, " ")
  end)(linkstead.decode(messages.Everything, unhex(body)))
end

function commands.rows(id)
  client:spawn(function()
    local GameData, words = game.protocols.GameData, {}
    local version = assert(client:request(GameData.current, {}):await())
    for page = 0, version.pages - 1 do
      for _, item in ipairs(assert(client:request(GameData.fetch, { hash = version.hash, page = page }):await()).items) do
        words[#words + 1] = linkstead.uint64.tostring(item.id) .. ":" .. hex(item.name) .. ":" .. table.concat(item.levels, ",")
      end
    end
    lines.print("reply", id, table.concat(words, " "))
  end)
end

---@param state linkstead.MatchState
local function print_state(state)
  local sum = tonumber(linkstead.uint64.tostring(state.entities[1].value))
  clock:observe(1000 * socket.gettime(), state)
  buffer:add(state, sum)
  predictor:reconcile(sum, state.processed)
  local words = {}
  for id in pairs(state.entities) do words[#words + 1] = id end
  table.sort(words)
  for index, id in ipairs(words) do words[index] = id .. ":" .. encoded(messages.Piece, state.entities[id]) end
  lines.print("state", compat.unpack(words))
end

---@param joined linkstead.Match
local function play(joined)
  match = joined
  clock = prediction.ServerClock.new(match.tick_rate)
  buffer = prediction.InterpolationBuffer.new()
  predictor = prediction.Predictor.new(0, function(sum, amount) return sum + amount end)
  if match.state then print_state(match.state) end
  match:on("state", print_state)
  match:on("packet", function(it)
    lines.print("packet", it.seat, it.channel, it.is_private and 1 or 0, it.is_reliable and 1 or 0, hex(it.data))
  end)
  match:on("gap", function(gap) lines.print("gap", gap.seat or "-") end)
  match:on("throttled", function(count) lines.print("throttled", count) end)
end

---@type fun(id: string, match_type: linkstead.MatchType, match_id: integer?)
local function join(id, match_type, match_id)
  matches.join(client, match_type, { match_id = match_id }):on_done(function(joined, err)
    if err then return print_error(id, err) end
    lines.print("reply", id, "-")
    play(joined)
    match:ended():on_done(function(result)
      if result then lines.print("ended", encoded(messages.Amount, result.summary)) end
    end)
  end)
end

function commands.join(id) join(id, game.matches.Tally) end

function commands.join_turns(id, match_id) join(id, game.matches.Turns, tonumber(match_id)) end

function commands.join_packets(id, match_id) join(id, game.matches.Voice, tonumber(match_id)) end

function commands.packet(id, to, reliable, channel, data, count)
  local seats = {}
  for seat in to:gmatch("%d+") do seats[#seats + 1] = tonumber(seat) end
  local options = { to = to == "leader" and to or to ~= "all" and seats or nil, unreliable = reliable == "0" }
  local bytes = unhex(data)
  for _ = 1, tonumber(count or 1) do
    if not match:send_packet(tonumber(channel), bytes, options) then return lines.print("error", id, "other", "-", 0) end
  end
  lines.print("reply", id, "-")
end

---@param visit linkstead.Visit
local function begin_visit(visit)
  lines.print("visit", hex(visit.zone), hex(visit.reason))
  play(visit)
end

---@param cause linkstead.Error
local function print_zone_end(cause)
  lines.print("zone_ended", cause.name ~= "" and cause.name or cause.kind:upper(), hex(cause.reason or ""))
end

---@type fun(name: string, resume: boolean)
local function enter(name, resume)
  matches.enter_zone(client, game.matches.Room, unhex(name), { resume = resume }):on_done(function(entered, err)
    if err then return print_zone_end(err) end
    world = entered
    begin_visit(world.visit)
    world:on("visit", begin_visit)
    world:ended():on_done(print_zone_end)
  end)
end

function commands.enter(name) enter(name, false) end

function commands.resume(name) enter(name, true) end

function commands.leave(id) world:leave():on_done(printer(id, function() return "-" end)) end

---@type fun(applied: table): string
local function describe_input(applied)
  if applied.code == game.matches.Tally.rejections.NOT_ALLOWED then return "rejected NOT_ALLOWED" end
  return encoded(messages.Amount, applied.reply)
end

function commands.input(id, body)
  match:input(assert(linkstead.decode(messages.Amount, unhex(body)))):on_done(printer(id, describe_input))
end

function commands.predict(id, amount, seen_tick)
  match:input({ value = tonumber(amount) }, tonumber(seen_tick)):on_done(printer(id, describe_input))
  predictor:predict(match.sequence, tonumber(amount))
end

function commands.predicted(id) lines.print("reply", id, predictor.state) end

function commands.elapsed(id) lines.print("reply", id, ("%.0f"):format(clock:elapsed_ms(1000 * socket.gettime()))) end

function commands.sample(id, tick)
  local sample = buffer:sample(tonumber(tick))
  lines.print("reply", id, sample.from, sample.to, ("%.0f"):format(100 * sample.fraction))
end

function commands.subscribe(id, name, body)
  local subscription = assert(game.calls.Probe[name](client, assert(linkstead.decode(Probe[name].request, unhex(body)))))
  subscriptions[id] = subscription
  subscription:on("change", function(note) lines.print("value", id, encoded(messages.Note, note)) end)
  subscription:on("ended", function(err) print_error(id, err) end)
end

function commands.current(id, subscription)
  subscriptions[subscription]:ready():on_done(printer(id, function(note) return encoded(messages.Note, note) end))
end

function commands.unsubscribe(id)
  subscriptions[id]:close()
  lines.print("reply", id, "-")
end

function commands.retry_first_login() retry_first_login = true end

function commands.probe() client:probe() end

function commands.reconnect() client:reconnect() end

function commands.account(id) lines.print("reply", id, hex(client.account)) end

function commands.ban(id)
  local ban = client.cause.ban
  lines.print("reply", id, ban and (ban.ends_at or 0) .. " " .. hex(ban.reason) or "-")
end

function commands.close()
  client:close()
  while client:poll() do socket.sleep(0.002) end
end

repeat
  local line = lines.read()
  if line then
    local words = {}
    for word in line:gmatch("%S+") do words[#words + 1] = word end
    commands[words[1]](compat.unpack(words, 2))
  end
  if client then client:poll() end
until line == false
