-- Reads a ban from the report that closes a connection.

local UNTIL_FIELD, REASON_FIELD = 14, 15
local PERMANENT = -1
-- The last second of the year 9999.
local UNTIL_MAX = 253402300799

---@class linkstead.Ban
---@field reason string The operator's text for the player.
---@field ends_at integer? Seconds since 1970, as `os.date` takes them; nil if the ban is permanent.

---@param report linkstead.Report
---@param fields table? The report's tagged fields.
---@return linkstead.Ban?
return function(report, fields)
  if report.name ~= "KICKED" or not fields then return nil end

  local ends_at = fields[UNTIL_FIELD]
  local reason = type(fields[REASON_FIELD]) == "string" and fields[REASON_FIELD] or ""
  if ends_at == PERMANENT then return { reason = reason } end
  if type(ends_at) ~= "number" or ends_at < 1 or ends_at > UNTIL_MAX then return nil end

  return { reason = reason, ends_at = ends_at }
end
