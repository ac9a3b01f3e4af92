-- Prints the cards of the example's data table, whose fields have large tags. The argument is a gateway's address.

local GameData = require("cards").protocols.GameData
local linkstead = require("linkstead")

local client = assert(linkstead.connect({ address = arg[1], guest = true, storage = linkstead.memory_storage() }))

local function wait(future)
  local outcome
  future:on_done(function(...) outcome = { ... } end)
  while not outcome and client:poll() do require("socket").sleep(0.01) end
  assert(not outcome[2], tostring(outcome[2]))
  return outcome[1]
end

wait(client:ready())
local version = wait(client:request(GameData.current, {}))
for page = 0, version.pages - 1 do
  for _, card in ipairs(wait(client:request(GameData.fetch, { hash = version.hash, page = page })).cards) do print(card.name) end
end
