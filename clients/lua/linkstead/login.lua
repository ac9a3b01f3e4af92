-- The steps of a login that the first dial, a reconnect and a move share.

local Session = require("linkstead.session")
local errors = require("linkstead.errors")

local login = {}

---Yields until the game has supplied a token. A resume needs none.
---@type fun(client: linkstead.Client): string?, linkstead.Error?
function login.token(client)
  if client.keyring and not client.session then return client.keyring:token() end
  local source = client.session and "" or client.settings.token
  if type(source) == "string" then return source end
  local result = client.loop:future()
  local function failed(cause)
    result:settle(nil, errors.new("no_token", "failed to get a token: " .. cause, "after", { retry_after_ms = 1000 }))
  end
  local function done(token)
    if type(token) == "string" then return result:settle(token) end
    result:settle(nil, errors.new("no_token", "failed to log in: the token function has no token"))
  end
  client.loop:defer(function()
    local ok, token = pcall(source, done)
    if not ok then failed(tostring(token)) elseif type(token) == "string" then done(token) end
  end)
  client.loop:wait(client.settings.connect_timeout_ms, function() return result.done or client.closing end)
  failed("timed out")
  return result.value, result.error
end

---Applies an accepted Auth.
---@type fun(client: linkstead.Client, result: table)
function login.accept(client, result)
  if not client.session and client.settings.resume and #result.secret == Session.SECRET_BYTES then
    client.session = Session.new(client, result)
  end
  if client.session then client.session:connected(result) end
  client.follows = nil
  client.account = result.account
end

return login
