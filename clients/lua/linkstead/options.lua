-- Validates the options of `connect` and adds their defaults.

local compat = require("linkstead.compat")
local errors = require("linkstead.errors")
local fixed = require("linkstead.fixed")

---@class linkstead.Options
---@field address string|string[] The gateways, each `host:port`, `tcp://host:port` or `tls://host:port`.
---@field ca_file string? A PEM file with the roots for `tls://`, in place of the system's.
---@field server_name string? The name that the certificate must have; by default the address's host.
---@field first integer? The index of the gateway to try first; by default the account selects it.
---@field account string? May be omitted if the token names the account.
---@field token string|(fun(done: fun(token: string?)): string?)|nil A function is called before each login.
---@field guest boolean? Continues the login in `storage`, or else creates a guest.
---@field credential linkstead.Credential? Logs in with this, and afterwards with the refresh token.
---@field storage linkstead.Storage? Keeps the secrets of `guest` or `credential` between runs.
---@field version string? `a.b.c.d`.
---@field device string?
---@field resume boolean? Resumes the session after a lost connection, and leaves a draining gateway.
---@field queue_notices boolean?
---@field reconnect boolean?
---@field retry_first_login boolean? Repeats a first login that fails for a temporary cause, as a reconnect does.
---@field probe_ms integer? How long a request may meet silence before the connection is probed; 0 disables probes.
---@field tries_max integer? 0 is unlimited. By default a reconnect has no limit, and a first login has 20.
---@field first_wait_ms integer?
---@field wait_max_ms integer?
---@field stable_ms integer? A connection that lasts this long resets the backoff.
---@field connect_timeout_ms integer?
---@field timeout_ms integer?
---@field keep_alive_ms integer?
---@field in_flight_max integer?
---@field out_bytes_max integer?
---@field payload_bytes_max integer?
---@field poll_bytes_max integer? The most that one `poll` reads from a connection.
---@field transport linkstead.Transport?
---@field random (fun(count: integer): string)? Returns cryptographically random bytes.

local DEFAULTS = {
  account = "", token = "", version = "", device = "", resume = true, queue_notices = false, reconnect = true,
  first_wait_ms = 200, wait_max_ms = 10000, stable_ms = 10000, connect_timeout_ms = 10000,
  timeout_ms = 10000, keep_alive_ms = 25000, in_flight_max = 64, out_bytes_max = 1024 * 1024,
  payload_bytes_max = 64 * 1024, poll_bytes_max = 256 * 1024, retry_first_login = false, probe_ms = 1000,
}
local MAY_BE_ZERO = { tries_max = true, stable_ms = true, probe_ms = true }
local OTHER_TYPES = {
  address = "string table", first = "number", token = "string function", transport = "table", random = "function",
  guest = "boolean", credential = "table", storage = "table", ca_file = "string", server_name = "string",
  tries_max = "number",
}

---@type fun(count: integer): string
local function urandom(count)
  local file = assert(io.open("/dev/urandom", "rb"))
  file:setvbuf("no")
  local bytes = file:read(count)
  file:close()
  return bytes
end

local MODULUS, SECOND_MODULUS = 2147483563, 2147483399

---Returns L'Ecuyer's combined generator of integers from 1 to below `MODULUS`; a double holds its products. Before Lua 5.4,
---`math.random` is unseeded, so every client would draw the same jitter.
---@type fun(first: integer, second: integer): fun(): integer
local function generator(first, second)
  first, second = first % (MODULUS - 1) + 1, second % (SECOND_MODULUS - 1) + 1
  return function()
    first, second = first * 40014 % MODULUS, second * 40692 % SECOND_MODULUS
    return (first - second) % (MODULUS - 1) + 1
  end
end

---@type fun(ok: any, problem: string, ...: any)
local function check(ok, problem, ...)
  if not ok then error(problem:format(...), 0) end
end

---@type fun(settings: table): linkstead.Transport
local function choose_transport(settings)
  local uses_tls = false
  -- A game's own transport defines its own addresses.
  for _, address in ipairs(settings.transport and {} or settings.addresses) do
    local scheme = address:match("^(.-)://") or "tcp"
    check(scheme == "tcp" or scheme == "tls", "%s is not supported; use tcp:// or tls://, or set the option transport", address)
    uses_tls = uses_tls or scheme == "tls"
  end
  if uses_tls then return require("linkstead.luasec")(settings) end
  -- Ignoring them would send in plaintext what the game means to encrypt.
  check(not (settings.ca_file or settings.server_name), "ca_file and server_name need a tls:// address and the default transport")
  return settings.transport or require("linkstead.luasocket")
end

---@type fun(given: linkstead.Options): table
local function resolve(given)
  check(type(given) == "table", "the options must be a table")
  local settings = setmetatable({}, { __index = DEFAULTS })
  for key, value in pairs(given) do
    check(OTHER_TYPES[key] or DEFAULTS[key] ~= nil, "there is no option %s", tostring(key))
    check((OTHER_TYPES[key] or type(DEFAULTS[key])):find(type(value)), "%s must not be a %s", key, type(value))
    local least = MAY_BE_ZERO[key] and 0 or 1
    check(type(value) ~= "number" or compat.tointeger(value) and value >= least,
      "%s must be an integer from %d", key, least)
    settings[key] = value
  end
  if given.resume == nil then settings.resume = settings.reconnect end
  local account, version = settings.account, settings.version
  local has_credential = given.guest or given.credential
  check(not has_credential or account == "" and settings.token == "", "guest and credential replace account and token")
  check(not (given.guest and given.credential), "guest and credential exclude each other")
  check(given.storage or not given.guest,
    "a guest needs a storage, or the player loses the account; use file_storage, or memory_storage for a bot")
  check(not given.storage or has_credential and given.storage.load and given.storage.save,
    "storage needs the functions load and save, and the option guest or credential")
  check((has_credential or account ~= "" or settings.token ~= "") and #account <= 128 and compat.is_utf8(account)
    and not account:find("[^ -~\128-\255]"), "account must have 1 to 128 bytes of UTF-8 without control characters")
  check(version == "" or version:find("^%d+%.%d+%.%d+%.%d+$"), "version %s is not of the form a.b.c.d", version)
  check(#settings.device <= 64 and compat.is_utf8(settings.device), "device must have at most 64 bytes of UTF-8")
  settings.addresses = type(given.address) == "table" and { compat.unpack(given.address) } or { given.address }
  check(#settings.addresses > 0, "address names no gateway")
  for _, address in ipairs(settings.addresses) do check(type(address) == "string", "an address must be a string") end
  local hash = 0
  for index = 1, #account do hash = (hash * 31 + account:byte(index)) % 1000003 end
  settings.first = settings.first or hash % #settings.addresses + 1
  check(settings.addresses[settings.first], "first is not an index of address")
  settings.transport = choose_transport(settings)
  check(type(settings.transport.connect) == "function" and type(settings.transport.clock) == "function",
    "transport needs the functions connect and clock")
  settings.random = settings.random or urandom
  local ok, sample = pcall(settings.random, 32)
  ok = ok and type(sample) == "string" and #sample == 32
  check(ok or not (settings.resume or given.random),
    "there is no source of random bytes; set the option random, or turn resume off")
  local seed = hash + math.floor(settings.transport.clock() * 1e6)
  settings.next_integer = generator(ok and fixed.read_word(sample, 1) or seed, ok and fixed.read_word(sample, 5) or seed)
  settings.jitter = function() return settings.next_integer() / MODULUS end
  if has_credential and not given.first then settings.first = settings.next_integer() % #settings.addresses + 1 end
  return settings
end

---@param given linkstead.Options
---@return table? settings
---@return linkstead.Error? err
return function(given)
  local ok, result = pcall(resolve, given)
  if ok then return result end
  return nil, errors.new("bad_options", "failed to create the client: " .. tostring(result))
end
