// @ts-check
/** The clock estimate, the predictor and the interpolation buffer, in simulated time. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { InterpolationBuffer, Predictor, ServerClock } from "../prediction.js";

/** @param {bigint} epoch @param {number} tick */
const state = (epoch, tick, elapsedMs = 0) => ({ epoch, tick: BigInt(tick), elapsedMs });

it("motion is smooth although states take 50 to 90 ms and every seventh is lost", () => {
  const clock = new ServerClock(20);
  /** @type {InterpolationBuffer<number>} */
  const buffer = new InterpolationBuffer();
  let last = 0;
  for (let now = 100; now < 5000; now += 10) {
    const tick = Math.floor(now / 50) - 1;
    if (now % 50 === ((tick * 3) % 5) * 10 && tick % 7 !== 0) {
      clock.observe(now, state(1n, tick));
      buffer.add(state(1n, tick), tick * 50);
    }
    const sample = buffer.sample(clock.tick(now) - 3);
    if (!sample) continue;
    const shown = sample.from + (sample.to - sample.from) * sample.fraction;
    assert.ok(now < 300 || Math.abs(shown - last - 10) < 1.01, `${last} to ${shown} at ${now}`);
    last = shown;
  }
  assert.equal(Math.round(last), 4990 - 50 - 150);
});

it("the clock follows a server that has paused", () => {
  const clock = new ServerClock(20);
  for (let tick = 1; tick <= 40; tick++) clock.observe(tick * 50 + (tick > 20 ? 3000 : 0), state(1n, tick));
  assert.equal(clock.tick(5000), 40);
});

/**
 * Returns the clock's tick at the arrival of `last`. The ticks after 30 arrive at the time that `late` returns.
 * @param {number} last @param {(due: number) => number} late
 */
function tickAfter(last, late) {
  const arrival = (/** @type {number} */ tick) => (tick > 30 ? late(tick * 50) : tick * 50);
  const clock = new ServerClock(20);
  for (let tick = 1; tick <= last; tick++) clock.observe(arrival(tick), state(1n, tick));
  return clock.tick(arrival(last));
}

it("the clock follows a stall within three states, and an outage at once", () => {
  assert.deepEqual([tickAfter(33, (due) => due + 200), tickAfter(31, (due) => due + 3000)], [33, 31]);
});

it("a burst of delayed states is no stall", () => {
  assert.deepEqual([tickAfter(34, () => 2000), tickAfter(90, () => 4500)], [40, 90]);
});

it("an event-driven clock is corrected both ways", () => {
  const clock = new ServerClock(0);
  for (const elapsedMs of [60_000, 75_000, 10_000]) {
    clock.observe(0, state(1n, 2, elapsedMs));
    assert.equal(clock.elapsedMs(0), elapsedMs);
  }
});

it("a new epoch restarts the clock and the buffer", () => {
  const clock = new ServerClock(20);
  const buffer = new InterpolationBuffer();
  for (const next of [state(1n, 102), state(2n, 100), state(1n, 103)]) {
    clock.observe(0, next);
    buffer.add(next, next.epoch);
  }
  assert.equal(clock.tick(0), 100);
  for (const tick of [0, 200, NaN]) {
    assert.deepEqual(buffer.sample(tick), { from: 2n, to: 2n, fraction: 0, tick: 100, seenTick: 100n });
  }
});

it("the input tick ignores one slow reply", () => {
  const clock = new ServerClock(20);
  clock.observe(0, state(1n, 100));
  for (const tick of [103n, 103n, 160n]) clock.observeReply(0, tick);
  assert.equal(clock.inputTick(0), 103);
});

it("an event-driven clock runs between states", () => {
  const clock = new ServerClock(0);
  clock.observe(500, state(1n, 2, 7000));
  assert.equal(clock.elapsedMs(30_500), 37_000);
});

it("a prediction survives the rejection of b, and a takeover that loses c", () => {
  const predictor = new Predictor("", (text, /** @type {string} */ key) => text + key);
  [1n, 2n, 3n, 3n, 4n].forEach((sequence, index) => predictor.predict(sequence, "abcxd"[index]));
  assert.equal(predictor.state, "abcd");
  const steps = /** @type {const} */ ([["A", 1n, "Abcd"], ["AC", 3n, "ACd"], ["A", 2n, "Acd"], ["ACD", 4n, "ACD"]]);
  for (const [server, processed, shown] of steps) {
    predictor.reconcile(server, processed);
    assert.equal(predictor.state, shown);
  }
});
