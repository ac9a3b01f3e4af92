-- Runs the guide's example of packets in a match of the conformance game. The arguments are its file and an address.

local game = require("conformance_game")
local linkstead = require("linkstead")
local socket = require("socket")

local NO_CAPACITY = 9030
local example = assert(loadfile(arg[1]))
local client = assert(linkstead.connect({ address = arg[2], account = "ann" }))

-- A cluster that has just started may not have a healthy host yet.
local function start_match()
  while true do
    local started, err = game.calls.Probe.start(client, { text = "guide", number = 2 }):await()
    if started then return started.number end
    assert(err.game and err.game.code == NO_CAPACITY, err)
    client:sleep(100):await()
  end
end

client:spawn(function()
  assert(client:ready():await())
  example(client, game, start_match())
  client.matches[game.matches.Voice.module]:on("packet", function() client:close() end)
end)

while client:poll() do socket.sleep(0.01) end
