-- The line channel to the conformance runner. Plain Lua cannot poll stdin, so it is a local socket.

local socket = require("socket")

local lines = {}

local port = assert(os.getenv("CONFORMANCE_PORT"), "CONFORMANCE_PORT is not set")
local channel = assert(socket.connect("127.0.0.1", port))
local partial = ""
channel:setoption("tcp-nodelay", true)

---Sends the words as one line.
---@param ... string|integer
function lines.print(...)
  channel:settimeout(nil)
  channel:send(table.concat({ ... }, " ") .. "\n")
end

---Waits up to 2 ms. Returns a line, nil if there is none yet, or false at the end of the input.
---@return string|false|nil
function lines.read()
  channel:settimeout(0.002)
  local line, problem, rest = channel:receive("*l", partial)
  partial = line and "" or rest
  if not line and problem ~= "timeout" then return false end
  return line
end

return lines
