-- Chooses the credential of each login, and keeps the secrets that the server issues.

local errors = require("linkstead.errors")
local protobuf = require("linkstead.protobuf")

---@class linkstead.Credential
---@field method string `guest`, `refresh`, `password`, or another method of the game's authenticator.
---@field name string? A login name or an email address.
---@field secret string? A password or a token. Without it, `guest` and `refresh` use the saved one.
---@field code string? A one-time code or a nonce.
---@field device string? A label for the player's list of devices; by default the option `device`.

---@class linkstead.Keyring
---@field given linkstead.Credential? The game's credential, until the server issues a refresh token.
---@field saved table? The storage's content. With `is_guest`, its token and device secret belong to one account.
---@field storage linkstead.Storage?
---@field device string
local Keyring = {}
Keyring.__index = Keyring

local CREDENTIAL =
  protobuf.describe("Credential", "method:string name:string secret:string code:string device:string saved_token:string")
local SAVED = protobuf.describe("Saved", "device_secret:string refresh_token:string is_guest:bool")

---Returns nil for a client that logs in with an account or a token.
---@type fun(settings: table): linkstead.Keyring?
function Keyring.new(settings)
  local given = settings.credential
  if not (given or settings.guest) then return nil end
  local device = given and given.device or settings.device
  return setmetatable({ given = given, storage = settings.storage, device = device }, Keyring)
end

---@type fun(storage: linkstead.Storage?): table
local function load_saved(storage)
  local text = (storage and storage.load() or ""):match("^%s*(%x*)%s*$")
  local bytes = text and #text % 2 == 0 and text:gsub("..", function(digits) return string.char(tonumber(digits, 16)) end)
  return bytes and protobuf.decode(SAVED, bytes) or error("it is damaged; restore or delete it", 0)
end

---Returns the encoded credential for the next login, with the storage's refresh token. Another client may have
---replaced that token, and only the server knows whether it belongs to the same account.
---@type fun(self: linkstead.Keyring): string?, linkstead.Error?
function Keyring:token()
  local ok, stored = pcall(load_saved, self.storage)
  if not ok and not self.saved then return nil, errors.new("no_token", "failed to load the saved login: " .. tostring(stored)) end
  -- The client's own secrets serve if the storage has become unreadable.
  if not ok then stored = load_saved(nil) end
  self.saved = self.saved or stored
  if self.saved.device_secret == "" then self.saved.device_secret = stored.device_secret end

  local credential = self:credential()
  if stored.refresh_token ~= credential.secret then credential.saved_token = stored.refresh_token end
  return protobuf.encode(CREDENTIAL, credential)
end

---@return linkstead.Credential
function Keyring:credential()
  local saved = self.saved
  local credential = { secret = "", device = self.device }
  for key, value in pairs(self.given or { method = saved.refresh_token == "" and "guest" or "refresh" }) do
    credential[key] = value
  end
  if credential.secret == "" then
    credential.secret = ({ guest = saved.device_secret, refresh = saved.refresh_token })[credential.method]
  end
  return credential
end

---@return boolean
function Keyring:refreshes_guest()
  local credential = self:credential()
  return self.saved.is_guest and credential.method == "refresh" and credential.secret == self.saved.refresh_token
end

---Saves the secrets. A device secret is never replaced, since it may be the only way into its account.
---@type fun(self: linkstead.Keyring, issued: table): linkstead.Error?
function Keyring:accept(issued)
  local used = self:credential()
  local saved = self.saved
  if used.method == "guest" then
    local secret = used.secret ~= "" and used.secret or issued.device_secret
    if saved.device_secret == "" then saved.device_secret = secret end
    saved.is_guest = secret ~= "" and secret == saved.device_secret
  else
    saved.is_guest = self:refreshes_guest()
  end
  if issued.refresh_token ~= "" then self.given = nil end
  saved.refresh_token = issued.refresh_token
  if not self.storage then return nil end
  local text = assert(protobuf.encode(SAVED, saved)):gsub(".", function(byte) return ("%02x"):format(byte:byte()) end)
  local ok, problem = pcall(self.storage.save, text)
  return not ok and errors.new("no_token", "failed to save the login: " .. tostring(problem)) or nil
end

---Handles a failed login. Returns whether the next one uses the device secret instead.
---@type fun(self: linkstead.Keyring, cause: linkstead.Error): boolean
function Keyring:falls_back(cause)
  local falls_back = cause.name == "REFRESH_REFUSED" and self:refreshes_guest()
  if falls_back then self.given = { method = "guest" } end
  return falls_back
end

return Keyring
