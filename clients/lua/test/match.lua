-- A match against a simulated owner.

local harness = require("test.harness")
local matches = require("linkstead.match")
local protobuf = require("linkstead.protobuf")

local test, equal = harness.test, harness.equal
local DUEL = { name = "Duel", module = 20, input = harness.NOTE, entity = harness.NOTE }
local protocols = require("linkstead.match_protocols").of(DUEL.module)

local function respond(world, rpc, reply)
  world.run()
  local request, message = world[1]:take(rpc)
  world[1]:reply(request, assert(protobuf.encode(rpc.reply or protobuf.EMPTY, reply)))
  world.run()
  return message
end

local function join()
  local client, world = harness.open()
  local joining = matches.join(client, DUEL)
  respond(world, protocols.ticket, { match_id = 3, token = "t" })
  local request = respond(world, protocols.join, { epoch = 1, session = 8, tick_rate = 20 })
  return joining.value, world, request
end

test("a new owner gets the same join and the unanswered input", function()
  local match, world, first = join()
  local input = match:input({ text = "fire" })
  world[1]:push(protocols.Moved, { match_id = 3, epoch = 2 })
  equal(respond(world, protocols.join, { epoch = 2, session = 8, tick_rate = 20 }).client, first.client)
  equal(respond(world, protocols.input, { tick = 7 }).sequence, 1)
  equal(input.value.tick, 7)
  local left = match:leave()
  respond(world, protocols.leave, {})
  equal(left.value, true)
end)

test("a missing baseline causes a rejoin", function()
  local match, world = join()
  world[1]:push(protocols.State, { match_id = 3, epoch = 1, tick = 1, changes = "\5\3\10\1a" })
  world[1]:push(protocols.State, { match_id = 3, epoch = 1, tick = 3, age = 1 })
  world.run()
  assert(match.state.tick == 1 and match.state.entities[1].text == "a")
  assert(world[1]:take(protocols.ack) and world[1]:take(protocols.join))
end)

test("the result decides which inputs were applied", function()
  local match, world = join()
  local first, second = match:input(), match:input()
  world[1]:push(protocols.Ended, { match_id = 3, players = { { session = 8, processed = 1 } } })
  world.run()
  assert(first.error.applied == true and second.error.applied == false and match:ended().value)
end)

test("a join fails if its cancelled function raises", function()
  local client, world = harness.open()
  local joining = matches.join(client, DUEL, { cancelled = function() error("in the game") end })
  world.run()
  equal(joining.error.kind, "handler")
  equal(#world.faults, 1)
end)

test("an invalid join timeout does not raise from poll", function()
  local client, world = harness.open()
  local joining = matches.join(client, DUEL, { ticket = { match_id = 3, token = "t" }, join_timeout_ms = "5" })
  world.run()
  equal(joining.error.kind, "bad_options")
end)
