-- Hides latency from a player: a clock estimate, client-side prediction and an interpolation buffer. They do no I/O
-- and read no clock, so a game feeds them a match's states and replies. Times are milliseconds of a monotonic clock.

---The fastest of this many states sets the clock.
local OFFSETS_MAX = 20
---The median of this many replies sets the lead of inputs.
local LEADS_MAX = 9
local LEAD_SECONDS_MAX = 1
---The clock corrects an error by running this much faster or slower.
local SLEW = 0.1
---It corrects a larger error at once.
local SLEW_MS_MAX = 250
---A real-time state that is this late follows an outage, and restarts the clock.
local OUTAGE_MS = 1000
---States that arrive within this time may be one burst, of which only the last shows the match's time.
local BURST_MS = 75
---A stall shows in at least this many states, which are at least this much slower than the jitter explains.
local STALL_STATES_MIN = 3
local STALL_MS_MIN = 50
---Twice the window of unanswered inputs.
local INPUTS_MAX = 128
local STATES_MAX = 64

---Returns `least` for NaN.
---@type fun(value: number, least: number, most: number): number
local function clamp(value, least, most)
  return value > least and math.min(value, most) or least
end

---@type fun(queue: any[], item: any, count_max: integer)
local function push_bounded(queue, item, count_max)
  queue[#queue + 1] = item
  if #queue > count_max then table.remove(queue, 1) end
end

---@alias linkstead.Arrival { at: number, offset: number } `offset` is the match's time minus the local time.

---Returns the largest offset from the index `first` on.
---@type fun(arrivals: linkstead.Arrival[], first: integer): number
local function fastest(arrivals, first)
  local offset = -math.huge
  for index = first, #arrivals do offset = math.max(offset, arrivals[index].offset) end
  return offset
end

---Returns the number of arrivals that precede a stall of the server, or 0. A stall leaves all later states late,
---whereas the states that a network has held up arrive in a burst that ends on time.
---@type fun(arrivals: linkstead.Arrival[], now_ms: number): integer
local function count_before_stall(arrivals, now_ms)
  local count = #arrivals - STALL_STATES_MIN
  while count > 0 and now_ms - arrivals[count + 1].at < BURST_MS do count = count - 1 end
  if count < STALL_STATES_MIN then return 0 end

  local earlier = {}
  for index = 1, count do earlier[index] = arrivals[index].offset end
  table.sort(earlier)
  local slow = earlier[math.floor(count / 4) + 1]
  local jitter = earlier[count] - slow
  return slow - fastest(arrivals, count + 1) > math.max(jitter, STALL_MS_MIN) and count or 0
end

---An estimate of a match's clock as its states arrive, which is behind the server by the one-way delay. It jumps in a
---new epoch, after a stall of the server, and after an error above 250 ms. All estimates are 0 before the first state.
---@class linkstead.ServerClock
---@field private arrivals linkstead.Arrival[] Those of the recent states.
---@field private restarted_at number When the clock last discarded its earlier arrivals.
---@field private offset number The offset in use at `observed_at`. It approaches `target`.
---@field private leads number[] In ticks.
local ServerClock = {}
ServerClock.__index = ServerClock

---@param tick_rate integer The match's.
---@return linkstead.ServerClock
function ServerClock.new(tick_rate)
  if not (type(tick_rate) == "number" and tick_rate >= 0) then
    error(("failed to create a clock: the tick rate is %s; pass match.tick_rate"):format(tostring(tick_rate)), 2)
  end
  return setmetatable({
    tick_rate = tick_rate, epoch = 0, arrivals = {}, restarted_at = 0, offset = 0, observed_at = 0, target = 0,
    leads = {}, lead = 0,
  }, ServerClock)
end

---Records the arrival of a state.
---@type fun(self, now_ms: number, state: linkstead.MatchState)
function ServerClock:observe(now_ms, state)
  if state.epoch < self.epoch then return end
  local offset = (self.tick_rate > 0 and state.tick * 1000 / self.tick_rate or state.elapsed_ms) - now_ms
  -- An event-driven match sends too few states to wait for a confirmation.
  local late_max = self.tick_rate > 0 and OUTAGE_MS or SLEW_MS_MAX
  if state.epoch > self.epoch or self.target - offset > late_max then self.arrivals = {} end
  self.epoch = state.epoch

  push_bounded(self.arrivals, { at = now_ms, offset = offset }, OFFSETS_MAX)
  local outdated = count_before_stall(self.arrivals, now_ms)
  for _ = 1, outdated do table.remove(self.arrivals, 1) end
  if outdated > 0 or #self.arrivals == 1 then self.restarted_at = now_ms end

  local current = self:offset_at(now_ms)
  self.target = fastest(self.arrivals, 1)
  local jumps = now_ms - self.restarted_at < BURST_MS or math.abs(self.target - current) > SLEW_MS_MAX
  self.offset = jumps and self.target or current
  self.observed_at = now_ms
end

---Records that an input sent at `sent_at_ms` was applied in `tick`.
---@type fun(self, sent_at_ms: number, tick: integer)
function ServerClock:observe_reply(sent_at_ms, tick)
  if not self.arrivals[1] then return end
  push_bounded(self.leads, clamp(tick - self:tick(sent_at_ms), 0, LEAD_SECONDS_MAX * self.tick_rate), LEADS_MAX)
  local sorted = {}
  for index, lead in ipairs(self.leads) do sorted[index] = lead end
  table.sort(sorted)
  self.lead = sorted[math.ceil(#sorted / 2)]
end

---Returns the time since the start of the match.
---@type fun(self, now_ms: number): number
function ServerClock:elapsed_ms(now_ms)
  return self.arrivals[1] and now_ms + self:offset_at(now_ms) or 0
end

---Returns the fractional tick whose state is due now; 0 in an event-driven match.
---@type fun(self, now_ms: number): number
function ServerClock:tick(now_ms)
  return self:elapsed_ms(now_ms) * self.tick_rate / 1000
end

---Returns the tick that will apply an input sent now, at most a second after `tick`.
---@type fun(self, now_ms: number): number
function ServerClock:input_tick(now_ms)
  return self:tick(now_ms) + self.lead
end

---@private
---@type fun(self, now_ms: number): number
function ServerClock:offset_at(now_ms)
  local step_max = SLEW * math.max(now_ms - self.observed_at, 0)
  return self.offset + clamp(self.target - self.offset, -step_max, step_max)
end

---The server's state with the inputs that it does not include yet. Use one per joined match. It keeps the last 128
---inputs even if they are processed, because a new owner may have lost them.
---@class linkstead.Predictor
---@field state any The predicted state.
---@field private inputs { sequence: integer, input: any }[]
local Predictor = {}
Predictor.__index = Predictor

---@param state any
---@param apply fun(state: any, input: any): any Returns a new state. It runs many times per input, so it must be pure.
---@return linkstead.Predictor
function Predictor.new(state, apply)
  return setmetatable({ state = state, apply = apply, inputs = {}, processed = 0 }, Predictor)
end

---Applies an input. Call it with `match.sequence` after every `match:input`: one that was not sent repeats a number,
---and is ignored.
---@type fun(self, sequence: integer, input: any)
function Predictor:predict(sequence, input)
  local newest = self.inputs[#self.inputs]
  if sequence <= (newest and newest.sequence or 0) then return end
  if sequence > self.processed then self.state = self.apply(self.state, input) end
  push_bounded(self.inputs, { sequence = sequence, input = input }, INPUTS_MAX)
end

---Restarts from the server's state, and replays the later inputs.
---@type fun(self, state: any, processed: integer)
function Predictor:reconcile(state, processed)
  self.state, self.processed = state, processed
  for _, sent in ipairs(self.inputs) do
    if sent.sequence > processed then self.state = self.apply(self.state, sent.input) end
  end
end

---The two values around a tick.
---@class linkstead.Sample
---@field from any The value at or before the tick.
---@field to any The next value, or `from` if there is none.
---@field fraction number The position between them, from 0 to 1.
---@field tick number The requested tick, limited to those in the buffer.
---@field seen_tick integer The nearest whole tick, for `match:input`.

---The values of the last 64 states of the newest epoch.
---@class linkstead.InterpolationBuffer
---@field private values { tick: integer, value: any }[]
local InterpolationBuffer = {}
InterpolationBuffer.__index = InterpolationBuffer

---@return linkstead.InterpolationBuffer
function InterpolationBuffer.new()
  return setmetatable({ epoch = 0, values = {} }, InterpolationBuffer)
end

---Adds the value of a state, unless a newer one is there. A new epoch may repeat ticks, so it empties the buffer.
---@type fun(self, state: linkstead.MatchState, value: any)
function InterpolationBuffer:add(state, value)
  if state.epoch > self.epoch then self.values = {} end
  local newest = self.values[#self.values]
  if state.epoch < self.epoch or newest and state.tick <= newest.tick then return end
  self.epoch = state.epoch
  push_bounded(self.values, { tick = state.tick, value = value }, STATES_MAX)
end

---Returns the values around a fractional tick, or nil while the buffer is empty. It does not extrapolate.
---@type fun(self, wanted: number): linkstead.Sample?
function InterpolationBuffer:sample(wanted)
  local values = self.values
  if not values[1] then return nil end
  local tick, index = clamp(wanted, values[1].tick, values[#values].tick), #values
  while values[index].tick > tick do index = index - 1 end
  local from = values[index]
  local to = values[index + 1] or from
  local fraction = (tick - from.tick) / math.max(to.tick - from.tick, 1)
  return { from = from.value, to = to.value, fraction = fraction, tick = tick, seen_tick = math.floor(tick + 0.5) }
end

return { ServerClock = ServerClock, Predictor = Predictor, InterpolationBuffer = InterpolationBuffer }
