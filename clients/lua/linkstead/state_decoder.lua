-- Decodes the entities of a match's states, and keeps the baselines of later deltas.

local apply_delta = require("linkstead.delta")
local protobuf = require("linkstead.protobuf")

local BASELINE_AGE_MAX = 64

---@class linkstead.StateDecoder
---@field private baselines table<integer, table<integer, string>> The encoded entities of this epoch, by tick.
---@field private decoded table<string, table> The newest state's entities by their bytes, for the next state to share.
local StateDecoder = {}
StateDecoder.__index = StateDecoder

---@type fun(entity_type: table): linkstead.StateDecoder
function StateDecoder.new(entity_type)
  return setmetatable({ entity_type = entity_type, baselines = {}, decoded = {} }, StateDecoder)
end

---Returns the entities, or nil if the baseline is missing or the delta is malformed, or nil and an entity's error.
---@type fun(self, push: table): table<integer, table>?, linkstead.Error?
function StateDecoder:decode(push)
  local tick, age = push.tick, push.age
  if push.epoch ~= self.epoch then self.baselines = {} end
  local baseline = age == 0 and {} or self.baselines[tick - age]
  local encoded = baseline and apply_delta(baseline, push.changes)
  if not encoded then return nil end

  local entities, decoded = {}, {}
  for id, bytes in pairs(encoded) do
    local entity, err = self.decoded[bytes], nil
    if not entity then entity, err = protobuf.decode(self.entity_type, bytes) end
    if err then return nil, err end
    entities[id], decoded[bytes] = entity, entity
  end

  -- The server's baseline only moves forwards.
  local oldest = tick - (age > 0 and math.min(age, BASELINE_AGE_MAX) or BASELINE_AGE_MAX)
  for old in pairs(self.baselines) do
    if old < oldest then self.baselines[old] = nil end
  end
  self.baselines[tick], self.decoded, self.epoch = encoded, decoded, push.epoch
  return entities
end

return StateDecoder
