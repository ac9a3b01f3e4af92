-- Runs the tests that need no server, from clients/lua.

local harness = require("test.harness")

for _, name in ipairs({ "codecs", "client", "match", "network" }) do require("test." .. name) end

harness.test("the rockspec lists every module", function()
  local rock = {}
  assert(loadfile("linkstead-dev-1.rockspec", "t", rock))()
  for path in assert(io.popen("ls linkstead.lua linkstead/*.lua")):lines() do
    harness.equal(rock.build.modules[path:sub(1, -5):gsub("/", ".")], path)
  end
end)

print(("%s: %d passed, %d failed"):format(_VERSION, harness.passed, harness.failed))
os.exit(harness.failed == 0)
