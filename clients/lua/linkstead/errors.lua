-- The one error type, for failed requests and for the causes of closed connections.

local codes = require("linkstead.codes")
local fixed = require("linkstead.fixed")
local int64 = require("linkstead.integers").int64
local tagged = require("linkstead.tagged")

---@class linkstead.GameCode
---@field module integer
---@field code integer
---@field name string?
---@field text string?

---@class linkstead.Error
---@field kind string See docs/guides/lua.md.
---@field message string
---@field retry linkstead.Retry
---@field retry_after_ms integer
---@field code integer The framework's number, or a kick's own code; 0 is none.
---@field name string The name of the framework's, the game's or the match's code; may be empty.
---@field game linkstead.GameCode? Set if the game refused the request.
---@field reason string? The server's own text, such as an operator's reason for a kick.
---@field ban linkstead.Ban? Set if the account is banned.
---@field cause linkstead.Error?
---@field applied boolean? For `ended`, whether the match applied the input.
local Error = { retry_after_ms = 0, code = 0, name = "" }
Error.__index = Error

---@return string
function Error:__tostring()
  return self.kind .. ": " .. self.message
end

---Returns whether this is a generated game code, or the framework's or a match's code of this name.
---@param code linkstead.GameCode|string
---@return boolean
function Error:is(code)
  if type(code) == "string" then return self.name == code and not self.game end
  return self.game ~= nil and self.game.module == code.module and self.game.code == code.code
end

local errors = {}

local RETRY_FIELD, NAME_FIELD, RETRY_MAX_MS = 2, 4095, 60000
-- The kit's RATE_LIMITED, the only code of a game after which a retry helps.
local KIT_RATE_LIMITED = { module = 11200, code = 1120002 }

---@type fun(kind: string, message: string, retry: linkstead.Retry?, fields: table?): linkstead.Error
function errors.new(kind, message, retry, fields)
  local err = fields or {}
  err.kind, err.message, err.retry = kind, message, retry or "never"
  return setmetatable(err, Error)
end

---The end of a connection after `Client:reconnect`.
errors.FORCED = errors.new("broken", "the game requested a new connection", "now")

---Returns an error for a message that was not sent and may be retried soon.
---@type fun(kind: string, cause: string): linkstead.Error
function errors.unsent(kind, cause)
  return errors.new(kind, "failed to send: " .. cause .. "; retry later", "after", { retry_after_ms = 200 })
end

---@type fun(kind: string, row: linkstead.Code): linkstead.Error
function errors.of_code(kind, row)
  local fields = { code = row.number, name = row.name, retry_after_ms = row.retry_after_ms }
  return errors.new(kind, ("%s (%d): %s"):format(row.name, row.number, row.text), row.retry, fields)
end

---Converts an error response.
---@type fun(result: linkstead.Int64, body: string): linkstead.Error
function errors.refusal(result, body)
  local ok, fields = pcall(tagged.decode, body)
  if not ok then fields = {} end
  return errors.of_result(result, fields[NAME_FIELD], fields[RETRY_FIELD])
end

---Converts a result code. An invalid name or delay is ignored.
---@type fun(result: linkstead.Int64, name: any, delay_ms: any): linkstead.Error
function errors.of_result(result, name, delay_ms)
  local module, code = int64.split(result)
  if fixed.signed(module) > 0 then
    if type(name) ~= "string" or #name > 64 or name:find("[^A-Za-z0-9_]") then name = "" end
    local game = { module = module, code = fixed.signed(code) }
    local message = ("module %d returned its code %d %s"):format(game.module, game.code, name)
    local err = errors.new("refused", (message:gsub(" $", "")), "never", { game = game, name = name })
    if err:is(KIT_RATE_LIMITED) then err.retry, err.retry_after_ms = "after", 1000 end
    return err
  end
  local row = codes.by_result[result]
  if not row then return errors.new("refused", "the server returned the unknown code " .. int64.tostring(result)) end
  local err = errors.of_code("refused", row)
  if row.retry == "after" and type(delay_ms) == "number" and delay_ms > 0 then
    err.retry_after_ms = math.min(delay_ms, RETRY_MAX_MS)
  end
  return err
end

---Converts the ReportError that preceded the end of a connection.
---@param report linkstead.Report
---@return linkstead.Error
function errors.reported(report)
  local row = codes.by_name[report.name]
  local reason = report.text ~= "" and report.text ~= report.name and report.text or nil
  if row then
    local err = errors.of_code("reported", row)
    err.reason = reason
    err.ban = report.ban
    if reason then err.message = ("%s (%s)"):format(err.message, reason) end
    return err
  end
  local message = ("the server closed the connection with code %d: %s"):format(report.code, report.text)
  return errors.new("reported", message, "never", { code = report.code, reason = reason })
end

return errors
