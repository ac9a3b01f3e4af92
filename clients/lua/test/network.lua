-- The timing of probes, hosts with a silent address, and the end of a ban.

local ban_in = require("linkstead.ban")
local harness = require("test.harness")
local protocols = require("linkstead.protocols")
local socket = require("socket")
local transport = require("linkstead.luasocket")

local test, equal = harness.test, harness.equal

-- Returns a request whose connection has stayed silent while a test connection has responded.
local function overtaken()
  local client, world = harness.open()
  local future = client:request(harness.ECHO, {})
  world.run(2200)
  equal(world[2].address, world[1].address)
  world[2]:reply(world[2]:take(protocols.KEEP_ALIVE), "\0")
  world.run()
  equal(world[2].closed, true)
  return future, world
end

test("a dead connection is replaced within three seconds", function()
  local future, world = overtaken()
  world.run(800)
  equal(future.error.cause.kind, "silent")
  assert(world[3]:take(protocols.AUTH))
end)

test("a stall after a passed test keeps the connection", function()
  local future, world = overtaken()
  world.seconds = world.seconds + 5
  world.run()
  world[1]:reply(world[1]:take(harness.ECHO), "")
  world.run(5000)
  assert(future.value, future.error)
  equal(#world, 2)
end)

test("a large request gets time to leave", function()
  local client, world = harness.open()
  client:request(harness.ECHO, { text = ("x"):rep(16 * 1024) })
  world.run(5900)
  equal(#world, 1)
  world.run(500)
  equal(#world, 2)
end)

test("silent and refusing addresses do not hide a later one", function()
  local working = assert(socket.bind("127.0.0.1", 0))
  local port = select(2, working:getsockname())
  -- A listener with a full backlog drops further connections silently.
  local silent = assert(socket.bind("127.0.0.2", port, 0))
  local backlog = assert(socket.connect("127.0.0.2", port))
  local resolve = socket.dns.getaddrinfo
  socket.dns.getaddrinfo = function() return { resolve("127.0.0.2")[1], resolve("127.0.0.3")[1], resolve("127.0.0.1")[1] } end
  local stream = transport.connect("play.test:" .. port)
  socket.dns.getaddrinfo = resolve
  local deadline = socket.gettime() + 30
  while stream:connected() == false and socket.gettime() < deadline do socket.sleep(0.01) end
  equal(stream:connected(), true)
  equal(stream.tcp:getpeername(), "127.0.0.1")
  for _, open in ipairs({ stream, backlog, silent, working }) do open:close() end
end)

-- xLua has this version, and Defold has it as a global that `require` does not find.
test("LuaSocket 3.0-rc1 connects without tcp4", function()
  local old = { tcp = socket.tcp4, tcp6 = socket.tcp6, dns = socket.dns, gettime = socket.gettime }
  package.loaded.socket, package.preload.socket = nil, function() error("no such module") end
  rawset(_G, "socket", old)
  local ok, old_transport = pcall(dofile, "linkstead/luasocket.lua")
  package.loaded.socket, package.preload.socket = socket, nil
  rawset(_G, "socket", nil)
  assert(ok, old_transport)
  local listener = assert(socket.bind("127.0.0.1", 0))
  local stream = old_transport.connect("127.0.0.1:" .. select(2, listener:getsockname()))
  while stream:connected() == false do socket.sleep(0.001) end
  equal(stream:send("x"), 1)
  equal(assert(listener:accept()):receive(1), "x")
  stream:close()
  listener:close()
end)

test("bans match the vectors", function()
  local count = 0
  for line in io.lines("../../crates/wire/src/vectors.txt") do
    local ends_at, reason, bytes = line:match("^ban (%S+) (%S+) %S+ = (%x+)$")
    if ends_at then
      local client, world = harness.open()
      world[1].incoming, world[1].ended = harness.unhex(bytes), true
      world.run()
      equal(client.cause.ban.reason, reason)
      equal(client.cause.ban.ends_at, ends_at ~= "-1" and tonumber(ends_at) or nil)
      count = count + 1
    end
  end
  assert(count > 1)
end)

test("only valid fields make a ban", function()
  local report = { name = "KICKED", text = "banned: text" }
  equal(ban_in(report, { [14] = -1, [15] = "fields" }).reason, "fields")
  equal(ban_in(report, { [14] = 5 }).reason, "")
  for _, ends_at in ipairs({ -2, 253402300800, "5" }) do
    equal(ban_in(report, { [14] = ends_at, [15] = "fields" }), nil)
  end
  equal(ban_in(report, {}), nil)
  equal(ban_in(report, nil), nil)
end)
