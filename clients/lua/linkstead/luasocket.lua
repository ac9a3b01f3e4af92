-- The default transport: non-blocking TCP from LuaSocket. Resolving a host name blocks; an IP address does not.

local socket = require("socket")

---A byte stream. No method may block.
---@class linkstead.Socket
---@field connected fun(self): boolean?, string? False while connecting; nil and the cause after a failure.
---@field send fun(self, bytes: string): integer?, string? The number of bytes taken, or nil and the cause.
---@field receive fun(self, max: integer): string?, string? Maybe empty; nil and `closed` or the cause at the end.
---@field close fun(self)

---@class linkstead.Transport
---@field connect fun(address: string): linkstead.Socket?, string?
---@field clock fun(): number Returns seconds.
---@field websocket boolean? Set if the stream is a WebSocket's, which has no handshake frames.

local Tcp = {}
Tcp.__index = Tcp

---@return boolean?, string?
function Tcp:connected()
  -- Repeating `connect` returns the outcome. `select` fails for descriptors above 1023.
  local ok, problem = self.tcp:connect(self.ip, self.port)
  if ok or problem == "already connected" then
    self.tcp:setoption("tcp-nodelay", true)
    return true
  end
  if problem == "timeout" or problem:find("in progress") then return false end
  self.tcp:close()
  return self:dial_next(problem)
end

---Switches to the host's next IP address.
---@param problem string The cause to return if there is none.
---@return boolean?, string?
function Tcp:dial_next(problem)
  local candidate = table.remove(self.candidates, 1)
  if not candidate then return nil, problem end
  local tcp, failure = (candidate.family == "inet6" and socket.tcp6 or socket.tcp4)()
  if not tcp then return self:dial_next(failure) end
  tcp:settimeout(0)
  self.tcp, self.ip = tcp, candidate.addr
  return false
end

---@type fun(self, bytes: string): integer?, string?
function Tcp:send(bytes)
  local sent, problem, partial = self.tcp:send(bytes)
  if not sent and problem ~= "timeout" then return nil, problem end
  return math.tointeger(sent or partial)
end

---@type fun(self, max: integer): string?, string?
function Tcp:receive(max)
  local bytes, problem, partial = self.tcp:receive(max)
  bytes = bytes or partial or ""
  if bytes == "" and problem ~= "timeout" then return nil, problem end
  return bytes
end

function Tcp:close()
  self.tcp:close()
end

---@type linkstead.Transport
return {
  clock = socket.gettime,
  connect = function(address)
    local host, port = address:gsub("^tcp://", ""):match("^%[?(.-)%]?:(%d+)$")
    if not host or tonumber(port) > 65535 then return nil, "the address is not of the form host:port" end
    local candidates, problem = socket.dns.getaddrinfo(host)
    local stream = setmetatable({ candidates = candidates or {}, port = port }, Tcp)
    local pending, failure = stream:dial_next(problem or "the host has no address")
    if pending == nil then return nil, failure end
    return stream
  end,
}
