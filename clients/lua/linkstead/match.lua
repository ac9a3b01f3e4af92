-- The entry points of authoritative matches: tickets, joins, results and zones.

local Match = require("linkstead.joined_match")
local ZoneClient = require("linkstead.zone_client")
local errors = require("linkstead.errors")
local match_protocols = require("linkstead.match_protocols")

---@class linkstead.MatchType
---@field name string
---@field module integer
---@field input linkstead.MessageType?
---@field reply linkstead.MessageType?
---@field entity linkstead.MessageType?
---@field summary linkstead.MessageType?
---@field rejections table<string, integer>? The `code` of a rejected input, by name.

---@class linkstead.JoinOptions
---@field match_id linkstead.Int64? By default the account's current match.
---@field ticket table? A ticket from `match.ticket`.
---@field cancelled (fun(): boolean)? Ends the wait for a ticket.
---@field join_timeout_ms number? How long a join or rejoin may take; 2 minutes by default.

local match = {}

---Repeats a request while the match is not ready, and after other temporary failures for `timeout_ms`.
---@type fun(client: linkstead.Client, rpc: table, options: linkstead.JoinOptions): table?, linkstead.Error?
local function repeat_request(client, rpc, options)
  local healthy_at = client.loop:now()
  local request = { match_id = options.match_id }
  while not (options.cancelled and options.cancelled()) do
    local reply, err = client:request(rpc, request):await()
    if reply then return reply end
    err = match_protocols.typed(err)
    local is_temporary = err:is("RECOVERING") or err.retry ~= "never" and err.kind ~= "bad_reply"
    if match_protocols.is_any(err, "QUEUED", "STARTING") then
      -- If the wait ends without a match, an older one must not take its place. Only a ticket gets these refusals.
      healthy_at, request.has_waited = client.loop:now(), 1
    elseif not is_temporary or client.loop:now() - healthy_at >= client.settings.timeout_ms then
      return nil, err
    end
    client:sleep(math.max(err.retry_after_ms, 100) + 150 * client.settings.jitter()):await()
  end
  return nil, errors.new("cancelled", "the game cancelled the wait for the match")
end

---Requests a ticket, and waits while the account is queued or the match is starting.
---@type fun(client: linkstead.Client, match_type: linkstead.MatchType, options: linkstead.JoinOptions?): linkstead.Future
function match.ticket(client, match_type, options)
  local rpc = match_protocols.of(match_type.module).ticket
  return client.loop:spawn(function() return repeat_request(client, rpc, options or {}) end)
end

---Makes a join the latest of its match type, and fails the previous one if that is pending. The previous one must
---send nothing more: its ticket may be the newer one, and would close this join's session.
---@type fun(client: linkstead.Client, module: integer): { is_replaced: boolean?, joining: table? }
local function begin_join(client, module)
  local previous = client.latest_joins[module] or {}
  previous.is_replaced = true
  if previous.joining and not previous.joining.first_join.done then previous.joining:finish(nil, Match.REPLACED) end
  client.latest_joins[module] = {}
  return client.latest_joins[module]
end

---Completes with a `linkstead.Match`. A pending join of the same type fails with `replaced`, and a joined match does
---when this join succeeds.
---@type fun(client: linkstead.Client, match_type: linkstead.MatchType, options: linkstead.JoinOptions?): linkstead.Future
function match.join(client, match_type, options)
  options = options or {}
  return client.loop:spawn(function()
    if type(options.join_timeout_ms or 0) ~= "number" then
      return nil, errors.new("bad_options", "failed to join the match: join_timeout_ms must be a number")
    end
    local join = begin_join(client, match_type.module)
    local function cancelled() return join.is_replaced or options.cancelled and options.cancelled() end

    local ticket, err = options.ticket, nil
    if not ticket then
      ticket, err = match.ticket(client, match_type, { match_id = options.match_id, cancelled = cancelled }):await()
    end
    if join.is_replaced then return nil, Match.REPLACED end
    if not ticket then return nil, err end

    join.joining = Match.join(client, match_type, ticket, options)
    return join.joining.first_join:await()
  end)
end

---Enters the zone `name`, and completes with a `linkstead.ZoneClient`. A player who is still in a zone continues there
---instead, and its earlier client ends.
---@param client linkstead.Client
---@param match_type linkstead.MatchType
---@param name string
---@param options linkstead.ZoneOptions?
---@return linkstead.Future
function match.enter_zone(client, match_type, name, options)
  options = options or {}
  if type(options.join_timeout_ms or 0) ~= "number" then
    local err = errors.new("bad_options", "failed to enter the zone: join_timeout_ms must be a number")
    return client.loop:future():settle(nil, err)
  end

  local join = begin_join(client, match_type.module)
  join.joining = ZoneClient.enter(client, match_type, name, options)
  return join.joining.first_join
end

---Requests the result of a match. The error is `NO_RESULT` while it runs.
---@type fun(client: linkstead.Client, match_type: linkstead.MatchType, match_id: linkstead.Int64): linkstead.Future
function match.result(client, match_type, match_id)
  return client.loop:spawn(function()
    local result, err = repeat_request(client, match_protocols.of(match_type.module).result, { match_id = match_id })
    if not result then return nil, err end
    return match_protocols.decode_result(match_type, result)
  end)
end

return match
