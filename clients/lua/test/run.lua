-- Runs the tests that need no server, from clients/lua.

local harness = require("test.harness")

for _, name in ipairs({ "codecs", "integers", "client", "match", "packets", "prediction", "network", "tls" }) do
  require("test." .. name)
end

harness.test("the rockspec lists every module", function()
  local file = assert(io.popen("cat linkstead-*.rockspec"))
  local rock = file:read("*a")
  file:close()
  for path in assert(io.popen("ls linkstead.lua linkstead/*.lua")):lines() do
    local name = path:sub(1, -5):gsub("/", ".")
    assert(rock:find(("%s = %q"):format(name:find("%.") and ("[%q]"):format(name) or name, path), 1, true), path)
  end
end)

print(("%s: %d passed, %d failed"):format(rawget(_G, "jit") and "LuaJIT" or _VERSION, harness.passed, harness.failed))
os.exit(harness.failed == 0 and 0 or 1)
