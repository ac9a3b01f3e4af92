-- The client against a simulated gateway.

local fixed = require("linkstead.fixed")
local frame = require("linkstead.frame")
local harness = require("test.harness")
local linkstead = require("linkstead")
local protobuf = require("linkstead.protobuf")
local protocols = require("linkstead.protocols")

local test, equal, ECHO, PUSH = harness.test, harness.equal, harness.ECHO, harness.PUSH

local function reliable(number, text)
  return { number = number, type_id = frame.key(PUSH), body = protobuf.encode(harness.NOTE, { text = text }) }
end

local function header(id, length)
  return fixed.word(id.module) .. fixed.word(id.protocol) .. fixed.word(length)
end

test("invalid options are errors", function()
  for _, options in ipairs({ {}, { account = "a" }, { account = "a", address = "a:1", timeout_ms = 0 }, { typo = 1 } }) do
    equal(select(2, linkstead.connect(options)).kind, "bad_options")
  end
end)

test("a guest needs a storage", function()
  equal(select(2, linkstead.connect({ address = "a:1", guest = true })).kind, "bad_options")
end)

test("a client resumes unless it does not reconnect", function()
  local resolve = require("linkstead.options")
  equal(resolve({ address = "a:1", account = "a" }).resume, true)
  equal(resolve({ address = "a:1", account = "a", reconnect = false }).resume, false)
end)

test("the default transport dials a tcp:// address", function()
  local listener = assert(require("socket").bind("127.0.0.1", 0))
  listener:settimeout(10)
  local client = assert(linkstead.connect({ account = "a", address = "tcp://127.0.0.1:" .. select(2, listener:getsockname()) }))
  for _ = 1, 4 do client:poll() end
  assert(listener:accept(), client.cause):close()
  client:close()
  listener:close()
end)

test("other schemes need the game's own transport", function()
  for _, address in ipairs({ "quic://a:1", "ws://a:1", "wss://a:1" }) do
    local _, err = linkstead.connect({ account = "a", address = { "a:1", address } })
    equal(err.kind, "bad_options")
    assert(err.message:find("set the option transport"), err.message)
    assert(linkstead.connect({ account = "a", address = address, transport = { clock = os.clock, connect = error } }))
  end
end)

test("only a close before any frame hints at the port", function()
  local client, world = harness.dial()
  for index = 1, 2 do
    -- A TLS alert, which is shorter than a frame's header.
    world[index].incoming, world[index].ended = harness.unhex("15030300020232"), true
    world.run(1000)
  end
  assert(client.cause.message:find("check the port"), client.cause.message)
  client, world = harness.open({ reconnect = false })
  world[1].ended = true
  world.run()
  equal(client.cause.message:find("check the port"), nil)
end)

test("a token function may complete later", function()
  local complete
  local _, world = harness.dial({ token = function(done) complete = done end })
  equal(#world, 0)
  complete("ticket")
  world.run()
  equal(select(2, world[1]:accept())[2], "ticket")
end)

test("a late reply does not complete a request twice", function()
  local client, world = harness.open({ resume = false })
  local outcomes = {}
  client:request(ECHO, {}, { timeout_ms = 50 }):on_done(function(_, err) table.insert(outcomes, err.kind) end)
  world.run(100)
  world[1]:reply(world[1]:take(ECHO), "")
  client:close()
  world.run()
  equal(table.concat(outcomes), "timeout")
  equal(client:poll(), false)
end)

test("partial writes and reads keep frames whole", function()
  local client, world = harness.open()
  client.settings.poll_bytes_max = 1
  world[1].send_max = 1
  local future = client:request(ECHO, { text = "世界" })
  world.run(400)
  local request = world[1]:take(ECHO)
  world[1]:reply(request, request.body)
  world.run(400)
  equal(future.value.text, "世界")
end)

test("limits reject a request without sending it", function()
  local client = harness.open({ in_flight_max = 1, payload_bytes_max = 20 })
  equal(client:request(ECHO, { text = ("x"):rep(17) }).error.kind, "too_large")
  equal(client:request(ECHO, { text = ("x"):rep(16) }).done, false)
  equal(client:request(ECHO).error.kind, "busy")
end)

test("random frames never raise, and requests complete", function()
  math.randomseed(1)
  local ids = { ECHO, PUSH, protocols.REPORT_ERROR, protocols.RELIABLE, protocols.RESYNC, protocols.QUEUED }
  local malformed = 0
  for _ = 1, 500 do
    local client, world = harness.open({ resume = true, reconnect = false })
    client:on(PUSH, function() end)
    local future, id = client:request(ECHO), ids[math.random(#ids)]
    local noise = ("."):rep(math.random(0, 12)):gsub(".", function() return string.char(math.random(0, 255)) end)
    world[1].incoming = header(id, 1 + #noise) .. string.char(math.random(0, 3)) .. noise
    world[1].ended = true
    world.run()
    assert(future.done and client.state == "closed" and client.cause.kind ~= "broken", tostring(client.cause))
    if client.cause.kind == "bad_bytes" then malformed = malformed + 1 end
  end
  assert(malformed > 100)
end)

test("a failing callback becomes an error event", function()
  local client, world = harness.open()
  client:on(PUSH, function() error("in a handler") end)
  client:spawn(function()
    client:sleep(10):await()
    error("in a coroutine")
  end)
  world[1]:push(PUSH, {})
  world.run(50)
  assert(world.faults[1].message:find("in a handler") and world.faults[2].message:find("in a coroutine"))
  equal(client.state, "open")
end)

test("reliable pushes arrive once and in order across a resume", function()
  local client, world = harness.open({ resume = true })
  local texts = ""
  client:on(PUSH, function(note) texts = texts .. note.text end)
  for _, number in ipairs({ 2, 1, 1, 4 }) do world[1]:push(protocols.RELIABLE, reliable(number, tostring(number))) end
  world.run(1100)
  local _, sync = world[1]:take(protocols.SYNC)
  assert(sync.received == 2 and sync.replay)
  world[1].ended = true
  world.run(300)
  equal(world[2]:accept(true).resume.received, 2)
  for number = 2, 3 do world[2]:push(protocols.RELIABLE, reliable(number, tostring(number))) end
  world.run()
  equal(texts, "1234")
end)

test("a refused resume logs in and names the old session", function()
  local _, world = harness.open({ resume = true })
  world[1].ended = true
  world.run(300)
  world[2]:reply(world[2]:take(protocols.AUTH), "\0", linkstead.codes.RESUME_REFUSED.result)
  world.run()
  local options = world[3]:accept()
  assert(options.follows == 9 and not options.resume)
end)

test("a move waits for replies and holds new requests", function()
  local client, world = harness.open({ resume = true })
  local before = client:request(ECHO)
  world[1]:push(protocols.RECONNECT, { delay_ms = 10 })
  world.run(50)
  local held = client:request(ECHO, { text = "held" })
  assert(world[2].address ~= world[1].address and not world[2]:take(protocols.AUTH))
  world[1]:reply(world[1]:take(ECHO), "")
  world.run()
  world[2]:accept(true)
  world.run()
  world[1]:reply(world[1]:take(protocols.KEEP_ALIVE), "\0")
  world.run()
  world[2]:reply(world[2]:take(ECHO), "")
  world.run()
  assert(before.value and held.value and world[1].closed and client.address == world[2].address)
end)

test("a failed move releases held requests to the old gateway", function()
  local client, world = harness.open({ resume = true })
  world[1]:push(protocols.RECONNECT, {})
  world.run(20)
  client:request(ECHO)
  world[2].ended = true
  world.run()
  assert(world[1]:take(ECHO))
end)

test("a once request is resent unchanged after a resume", function()
  local client, world = harness.open({ resume = true })
  local future = client:request_once(ECHO, { text = "x" })
  world.run()
  local range = protobuf.encode(protocols.RANGE, { first = "9007199254740993", count = 2, protocols = { ECHO.protocol } })
  world[1]:reply(world[1]:take({ module = 1, protocol = protocols.RANGE_PROTOCOL }), range)
  world.run()
  local first = world[1]:take(ECHO)
  equal(protobuf.decode(protocols.NUMBER, first.body).number, linkstead.uint64.parse("9007199254740993"))
  world[1].ended = true
  world.run(300)
  world[2]:accept(true)
  world.run(400)
  local second = world[2]:take(ECHO)
  equal(second.body, first.body)
  world[2]:reply(second, "")
  world.run()
  assert(future.value)
  client:request_once(ECHO)
  world.run()
  world[2]:reply(world[2]:take({ module = 1, protocol = protocols.RANGE_PROTOCOL }), range)
  world.run()
  local numbered = client:number(ECHO)
  world.run()
  equal(numbered.value.number, linkstead.uint64.parse("9007199254740994"))
end)

test("a reply's callback can subscribe to the next push", function()
  local client, world = harness.open()
  local seen = ""
  client:request(ECHO):on_done(function()
    client:on(PUSH, function() error("in a handler") end)
    client:on(PUSH, function(note) seen = seen .. note.text end)
  end)
  client:request(ECHO):on_done(function() seen = seen .. "reply" end)
  world.run()
  world[1]:reply(world[1]:take(ECHO), "")
  world[1]:push(PUSH, { text = "push " })
  world[1]:reply(world[1]:take(ECHO), "")
  world.run()
  equal(seen, "push reply")
  equal(#world.faults, 1)
end)

test("await in a callback does not suspend a coroutine's poll", function()
  local client, world = harness.open()
  client:on(PUSH, function() client:request(ECHO):await() end)
  world[1]:push(PUSH, {})
  local game = coroutine.create(function()
    world.run()
    client:sleep(1):await()
  end)
  assert(coroutine.resume(game))
  assert(world.faults[1].message:find("failed to await"))
  world.run(20)
  equal(coroutine.status(game), "dead")
end)

test("a malformed frame during a resume closes the client", function()
  local client, world = harness.open({ resume = true })
  world[1].ended = true
  world.run(300)
  world[2].incoming = ("\255"):rep(12)
  world.run()
  equal(client.state, "closed")
  equal(client.cause.kind, "bad_bytes")
end)

test("an oversized frame closes the client before its payload is read", function()
  local client, world = harness.open()
  local future = client:request(ECHO)
  world[1].incoming = header(PUSH, 2 * 1024 * 1024 + 1) .. ("x"):rep(1024 * 1024)
  world.run()
  assert(client.cause.kind == "bad_bytes" and future.error.cause == client.cause and world[1].closed)
  assert(#world[1].incoming > (1024 - 64) * 1024)
end)

test("a frame that arrives byte by byte takes about its own size", function()
  local size, inbox = 256 * 1024, frame.inbox()
  inbox:push(header(PUSH, 1 + size) .. string.char(frame.ONE_WAY))
  local function used_bytes()
    -- Lua 5.1 and LuaJIT shrink their scratch buffer by half in each cycle.
    for _ = 1, 8 do collectgarbage() end
    return collectgarbage("count") * 1024
  end
  local before = used_bytes()
  for _ = 1, size do inbox:push("x") end
  assert(used_bytes() - before < 2 * size)
  equal(inbox:next().body, ("x"):rep(size))
end)

test("closing waits until one-way messages have arrived", function()
  local client, world = harness.open({ resume = false })
  assert(client:send({ module = 1, protocol = 4, notify = harness.NOTE }))
  client:close()
  world.run(100)
  assert(not world[1].closed)
  world[1]:reply(world[1]:take(protocols.KEEP_ALIVE), "\0")
  world.run()
  assert(world[1].closed and not client:poll())
end)

test("a saved login survives a crash before its rename", function()
  local path = os.tmpname()
  local storage = require("linkstead.file_storage")(path)
  storage.save("0a")
  assert(os.rename(path, path .. ".new"))
  equal(storage.load(), "0a")
  os.remove(path .. ".new")
end)
