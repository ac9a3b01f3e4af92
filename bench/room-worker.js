// Measures what the worker of script rooms spends on each object, without a provider. It prints one JSON object per line.
// Run it as `node bench/room-worker.js`.

import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

import { NO_BYTES } from "../crates/script/worker/codec/decoders.js";
import { Worker } from "../crates/script/worker/worker.js";

const RUNTIME = join(import.meta.dirname, "../crates/script/js");
/** The first round is not measured, since V8 compiles the rules in it. */
const TICKS_PER_ROUND = 2_000;
const SEATS = 4;

const SCHEMA = {
  Field: [{ name: "units", number: 1, type: "message", message: "Unit", isList: true }],
  Unit: [{ name: "x", number: 1, type: "float" }, { name: "y", number: 2, type: "float" }, { name: "health", number: 3, type: "uint32" }],
};

/** Each object moves in each tick, and is shown at its position. @param {number} objects */
const codeOf = (objects) => `require("linkstead").match("Field", { id: 1, state: { name: "Field" }, entity: { name: "Unit" } }, {
  init: () => ({ units: Array.from({ length: ${objects} }, (_, at) => ({ x: at + 0.5, y: 0.5, health: 10 })) }),
  apply(_play, { units }, seat) { units[seat].y += 1; },
  tick(_play, { units }) { for (const unit of units) unit.x = (unit.x + 1.5) % 1000; },
  view({ units }, show) { units.forEach((unit, id) => show.at(id, unit, unit.x, unit.y)); },
});`;

const sources = Object.fromEntries(readdirSync(RUNTIME).map((file) => [`js/${file}`, readFileSync(join(RUNTIME, file), "utf8")]));
const entries = Array.from({ length: SEATS }, (_, seat) => ({ kind: 0, seat, body: NO_BYTES, seenTick: 0n, loggedCode: 0 }));

/** @param {Worker} worker @param {Partial<import("../crates/script/worker/protocol.js").Request>} parts */
async function ask(worker, parts) {
  const reply = await worker.answer({ room: 1, view: true, snapshot: false, export: false, close: false, unload: 0, profile: 0, ...parts });
  const failure = reply.failure ?? reply.snapshotError ?? reply.mistakes?.[0];
  if (failure) throw new Error(failure.text);
}

/** Returns the microseconds of processor time per tick. @param {Worker} worker @param {boolean} snapshot */
async function round(worker, snapshot) {
  const before = process.cpuUsage();
  for (let tick = 0; tick < TICKS_PER_ROUND; tick++) await ask(worker, { tick: { entries, isReplay: false, rounds: false }, snapshot });

  const { user, system } = process.cpuUsage(before);
  return Math.round((user + system) / TICKS_PER_ROUND);
}

for (const objects of [SEATS, 500, 2_000]) {
  const worker = new Worker(sources);
  const load = { version: 1, code: codeOf(objects), sourceMap: "", schema: JSON.stringify(SCHEMA), tables: "{}", isCurrent: true };
  const init = { seed: 1n, setup: NO_BYTES, seats: [] };
  const timing = { tickRate: 20, rewindTicks: 0, startMs: 0 };
  await ask(worker, { load, start: { version: 1, name: "Field", seatCount: SEATS, checks: false, init, snapshot: NO_BYTES, isReloaded: false, ...timing } });

  await round(worker, true);
  console.log(JSON.stringify({ objects, tick_us: await round(worker, false), tick_with_snapshot_us: await round(worker, true) }));
}
