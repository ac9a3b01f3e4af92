-- Reads a ban from the report that closes a connection.

local compat = require("linkstead.compat")

local floor = math.floor

local UNTIL_FIELD, REASON_FIELD = 14, 15
local PERMANENT = -1
-- The last second of the year 9999.
local UNTIL_MAX = 253402300799

---@class linkstead.Ban
---@field reason string The operator's text for the player.
---@field ends_at integer? Seconds since 1970, as `os.date` takes them; nil if the ban is permanent.

---Converts a time in UTC. `os.time` would apply the device's time zone.
---@type fun(text: string): integer
local function unix_seconds(text)
  local numbers = {}
  for digits in text:gmatch("%d+") do numbers[#numbers + 1] = tonumber(digits) end
  local year, month, day, hour, minute, second = compat.unpack(numbers)
  -- A year that begins in March ends with its leap day.
  if month < 3 then year = year - 1 end
  local day_of_year = floor((153 * ((month + 9) % 12) + 2) / 5) + day - 1
  local days = year * 365 + floor(year / 4) - floor(year / 100) + floor(year / 400) + day_of_year - 719468
  return ((days * 24 + hour) * 60 + minute) * 60 + second
end

---@param fields table
---@return linkstead.Ban?
local function from_fields(fields)
  local ends_at = fields[UNTIL_FIELD]
  local reason = type(fields[REASON_FIELD]) == "string" and fields[REASON_FIELD] or ""
  if ends_at == PERMANENT then return { reason = reason } end
  if type(ends_at) ~= "number" or ends_at < 1 or ends_at > UNTIL_MAX then return nil end

  return { reason = reason, ends_at = ends_at }
end

---For servers that send a ban only as text.
---@param text string
---@return linkstead.Ban?
local function from_text(text)
  local time, reason = text:match("^banned until (%d%d%d%d%-%d%d%-%d%dT%d%d:%d%d:%d%dZ): (.*)")
  reason = reason or text:match("^banned: (.*)")
  return reason and { reason = reason, ends_at = time and unix_seconds(time) }
end

---@param report linkstead.Report
---@param fields table? The report's tagged fields.
---@return linkstead.Ban?
return function(report, fields)
  if report.name ~= "KICKED" then return nil end

  return fields and from_fields(fields) or from_text(report.text)
end
