-- A LÖVE player of examples/cards: `love clients/lua/conformance/cards URL [KEY=VALUE]…`, with the SDK and the output of
-- `cards types lua` on LUA_PATH. It logs in as a guest, joins or founds a guild, and then chats while it plays duels.
--
-- It prints `account ID`, `guild NAME` and `ready`; `sent TEXT` and `said FROM TEXT`; `duel ID SEAT`, `played CARD`,
-- `saw SEAT CARD` and `ended ID won|lost|drew|aborted`; `reconnected`; and `done` before it exits with 0.

local cards = require("cards")
local linkstead = require("linkstead")
local matches = require("linkstead.match")

local protocols = cards.protocols
local GUILD_CHAT = { kind = cards.enums.KitChatKind.GUILD }
local RETRY_MS, DECK_SIZE = 100, 3

local settings = {
  ca = "", -- The CA file for a `tls://` URL; by default the system's roots.
  name = "love", -- The display name. Its lines are NAME-1, NAME-2 and so on.
  guild = "Lovers",
  members = 1, -- It waits until the guild has this many.
  lines = 3,
  hear = 0, -- It stays until it has heard this many lines, and all of its own.
  duels = 1,
  pause_ms = 0, -- The wait before each line and each card.
  seconds = 120, -- It exits with 1 after this time.
}

---@type linkstead.Client
local client
local has_finished = false

local function report(...)
  io.stdout:write(table.concat({ ... }, " "), "\n")
  io.stdout:flush()
end

local function fail(cause)
  io.stderr:write("failed to play: ", tostring(cause), "\n")
  os.exit(1)
end

local function check(value, err)
  return value or fail(err)
end

local function wait_until(condition)
  while not condition() do client:sleep(10):await() end
end

---Repeats a request after temporary failures, so it must be harmless to run twice.
local function retried(rpc, message)
  while true do
    local reply, err = client:request(rpc, message):await()
    if reply or err.retry == "never" then return reply, err end
    client:sleep(math.max(err.retry_after_ms, RETRY_MS)):await()
  end
end

local function follow(view, arguments)
  local subscription = check(client:subscribe(view, arguments))
  subscription:on("ended", function(err) return has_finished or fail(err) end)
  check(subscription:ready():await())
  return subscription
end

---Claims the welcome letter, opens a pack, and returns the names of its cards.
local function collect_deck()
  local inbox, collection = follow(protocols.Mail.inbox), follow(protocols.Cards.collection)
  wait_until(function() return inbox.value.letters[1] end)
  -- A repeated claim is refused, so the coins are the proof.
  retried(protocols.Mail.claim, { id = inbox.value.letters[1].id })
  wait_until(function() return collection.value.coins > 0 end)
  local names = check(client:request_once(protocols.Cards.open_pack):await()).names
  assert(#names == DECK_SIZE, "a pack is not a whole deck")
  return names
end

local function enter_guild()
  local mine = follow(protocols.Guilds.mine)
  while not mine.value.guild do
    local rpc, message = protocols.Guilds.found, { name = settings.guild }
    for _, guild in ipairs(check(retried(protocols.Guilds.search, { prefix = settings.guild })).guilds) do
      if guild.name == settings.guild then rpc, message = protocols.Guilds.join, { id = guild.id } end
    end
    -- Another player may have founded it meanwhile.
    local _, err = retried(rpc, message)
    if err then io.stderr:write("failed to enter the guild: ", tostring(err), "; retrying\n") end
    client:sleep(5 * RETRY_MS):await()
  end
  report("guild", mine.value.guild.name)
  wait_until(function() return mine.value.guild.memberCount >= settings.members end)
end

local function talk()
  for number = 1, settings.lines do
    local text = settings.name .. "-" .. number
    client:sleep(settings.pause_ms):await()
    check(client:request_once(protocols.Chat.send, { conversation = GUILD_CHAT, text = text }):await())
    report("sent", text)
  end
end

---The view has only the latest lines, so the lines themselves are read by their numbers.
local function listen()
  local latest = follow(protocols.Chat.history, { conversation = GUILD_CHAT, count = 1 })
  local heard, own = 0, 0
  while heard < settings.hear or own < settings.lines do
    wait_until(function() return latest.value.lines[1] and latest.value.lines[1].number > heard end)
    for _, line in ipairs(check(retried(protocols.Chat.history, { conversation = GUILD_CHAT, after = heard })).lines) do
      heard, own = line.number, own + (line.account == client.account and 1 or 0)
      report("said", line.name, line.text)
    end
  end
end

---@param match linkstead.Match
local function report_cards(match)
  local shown = { 0, 0 }
  local function show(state)
    for side, it in ipairs(state.entities[match.seat].sides) do
      for index = shown[side] + 1, #it.played do report("saw", side - 1, it.played[index].name) end
      shown[side] = math.max(shown[side], #it.played)
    end
  end
  if match.state then show(match.state) end
  match:on("state", show)
end

---@param match linkstead.Match
local function play_cards(match)
  -- A state that lacks the latest input still shows the player's turn.
  local function own_turn()
    local duel = match.state and match.state.processed >= match.sequence and match.state.entities[match.seat]
    return duel and duel.turn == match.seat and not duel.summary and duel
  end
  while true do
    wait_until(function() return match:ended().done or own_turn() end)
    if match:ended().done then return end
    local name = own_turn().sides[match.seat + 1].hand[1].name
    client:sleep(settings.pause_ms):await()
    local applied, err = match:input({ name = name }):await()
    if not (applied and applied.code == 0 or err and err.applied) then fail(err or "the duel rejected " .. name) end
    report("played", name)
  end
end

local function duel(deck)
  local list, played = follow(protocols.Duels.list), {}
  for _ = 1, settings.duels do
    check(client:request_once(protocols.Duels.enqueue, { queue = "live", deck = { names = deck } }):await())
    local id
    wait_until(function()
      for _, open in ipairs(list.value.duels) do id = id or not played[open.matchId] and open.matchId end
      return id
    end)
    played[id] = true
    local match = check(matches.join(client, cards.matches.Duel, { match_id = id }):await())
    report("duel", linkstead.uint64.tostring(id), match.seat)
    report_cards(match)
    play_cards(match)
    local summary = check(match:ended():await()).summary
    local outcome = not summary and "aborted" or not summary.winner and "drew" or summary.winner == match.seat and "won"
    report("ended", linkstead.uint64.tostring(id), outcome or "lost")
  end
end

local function play()
  check(client:ready():await())
  report("account", client.account)
  check(retried(protocols.Profiles.rename, { name = settings.name }))
  local deck = collect_deck()
  enter_guild()
  report("ready")
  local running = 0
  for _, task in ipairs({ talk, listen, duel }) do
    running = running + 1
    client:spawn(function()
      task(deck)
      running = running - 1
    end)
  end
  wait_until(function() return running == 0 end)
  has_finished = true
  report("done")
  client:close()
end

-- LÖVE's own handler needs a window.
love.errorhandler = fail

function love.load(arguments)
  for index = 2, #arguments do
    local key, value = arguments[index]:match("^(.-)=(.*)$")
    if type(settings[key]) == "number" then value = tonumber(value) end
    if not (settings[key] and value) then fail("the argument " .. arguments[index] .. " is invalid") end
    settings[key] = value
  end
  client = check(linkstead.connect({
    address = arguments[1], ca_file = settings.ca ~= "" and settings.ca or nil, guest = true,
    storage = linkstead.memory_storage(),
    retry_first_login = true,
  }))
  client:on("error", fail)
  client:on("closed", function(cause) return has_finished or fail(cause) end)
  client:on("state", function(event) return event.reconnected and report("reconnected") end)
  client:sleep(settings.seconds * 1000):on_done(function() return client.closing or fail("timed out") end)
  client:spawn(play)
end

function love.update()
  if not client:poll() then love.event.quit() end
  love.timer.sleep(0.005)
end
