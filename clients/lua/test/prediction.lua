-- The clock estimate, the predictor and the interpolation buffer, in simulated time.

local harness = require("test.harness")
local prediction = require("linkstead.prediction")

local test, equal = harness.test, harness.equal
local Buffer, Predictor, ServerClock = prediction.InterpolationBuffer, prediction.Predictor, prediction.ServerClock

local function state(epoch, tick) return { epoch = epoch, tick = tick, elapsed_ms = 0 } end

test("motion is smooth although states take 50 to 90 ms and every seventh is lost", function()
  local clock, buffer, last = ServerClock.new(20), Buffer.new(), 0
  for now = 100, 4990, 10 do
    local tick = math.floor(now / 50) - 1
    if now % 50 == tick * 3 % 5 * 10 and tick % 7 ~= 0 then
      clock:observe(now, state(1, tick))
      buffer:add(state(1, tick), tick * 50)
    end
    local sample = buffer:sample(clock:tick(now) - 3)
    local shown = sample and sample.from + (sample.to - sample.from) * sample.fraction or 0
    assert(now < 300 or math.abs(shown - last - 10) < 1.01, now)
    last = shown
  end
  equal(math.floor(last + 0.5), 4990 - 50 - 150)
end)

test("the clock follows a server that has paused", function()
  local clock = ServerClock.new(20)
  for tick = 1, 40 do clock:observe(tick * 50 + (tick > 20 and 3000 or 0), state(1, tick)) end
  equal(clock:tick(5000), 40)
end)

-- Returns the clock's tick at the arrival of `last`. The ticks after 30 arrive at the time that `late` returns.
local function tick_after(last, late)
  local function arrival(tick) return tick > 30 and late(tick * 50) or tick * 50 end
  local clock = ServerClock.new(20)
  for tick = 1, last do clock:observe(arrival(tick), state(1, tick)) end
  return clock:tick(arrival(last))
end

test("the clock follows a stall within three states, and an outage at once", function()
  equal(tick_after(33, function(due) return due + 200 end), 33)
  equal(tick_after(31, function(due) return due + 3000 end), 31)
end)

test("a burst of delayed states is no stall", function()
  equal(tick_after(34, function() return 2000 end), 40)
  equal(tick_after(90, function() return 4500 end), 90)
end)

test("a new epoch restarts the clock and the buffer", function()
  local clock, buffer = ServerClock.new(20), Buffer.new()
  for _, newer in ipairs({ state(1, 102), state(2, 100), state(1, 103) }) do
    clock:observe(0, newer)
    buffer:add(newer, newer.epoch)
  end
  equal(clock:tick(0), 100)
  for _, tick in ipairs({ 0, 200, 0 / 0 }) do
    local sample = buffer:sample(tick)
    assert(sample.from == 2 and sample.to == 2 and sample.fraction == 0 and sample.tick == 100 and sample.seen_tick == 100)
  end
end)

test("the input tick ignores one slow reply", function()
  local clock = ServerClock.new(20)
  clock:observe(0, state(1, 100))
  for _, tick in ipairs({ 103, 103, 160 }) do clock:observe_reply(0, tick) end
  equal(clock:input_tick(0), 103)
end)

test("an event-driven clock runs between states", function()
  local clock = ServerClock.new(0)
  clock:observe(500, { epoch = 1, tick = 2, elapsed_ms = 7000 })
  equal(clock:elapsed_ms(30500), 37000)
end)

test("a prediction survives the rejection of b, and a takeover that loses c", function()
  local predictor = Predictor.new("", function(text, key) return text .. key end)
  for index, sequence in ipairs({ 1, 2, 3, 3, 4 }) do predictor:predict(sequence, ("abcxd"):sub(index, index)) end
  equal(predictor.state, "abcd")
  for _, step in ipairs({ { "A", 1, "Abcd" }, { "AC", 3, "ACd" }, { "A", 2, "Acd" }, { "ACD", 4, "ACD" } }) do
    predictor:reconcile(step[1], step[2])
    equal(predictor.state, step[3])
  end
end)

test("the predictor and the buffer drop their oldest entries", function()
  local predictor, buffer = Predictor.new(0, function(sum, step) return sum + step end), Buffer.new()
  for number = 1, 200 do
    predictor:predict(number, 1)
    buffer:add(state(1, number), number)
  end
  predictor:reconcile(0, 0)
  equal(predictor.state, 128)
  equal(buffer:sample(0).from, 200 - 63)
  equal(buffer:sample(150.6).seen_tick, 151)
end)
