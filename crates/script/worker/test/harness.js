// Runs a room in a worker of this process, without a provider.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

import { NO_BYTES, bindDecoder, generateDecoder } from "../codec/decoders.js";
import { generateEncoder } from "../codec/encoders.js";
import { SCALARS } from "../codec/schema.js";
import { Writer } from "../codec/writer.js";
import { Past } from "../past.js";
import { Worker } from "../worker.js";

const CRATE = join(import.meta.dirname, "../..");

/** The files that a provider sends, by their paths in the crate. */
export const sources = Object.fromEntries(
  ["js", "worker", "worker/codec"]
    .flatMap((folder) => readdirSync(join(CRATE, folder)).map((file) => `${folder}/${file}`))
    .filter((path) => path.endsWith(".js"))
    .map((path) => [path, readFileSync(join(CRATE, path), "utf8")]),
);

/** Describes messages such as `{ Ship: "float x, repeated Ship escorts, map<string:uint32> cargo, oneof bool left" }`. */
export function schemaOf(messages) {
  const schema = {};
  const describe = (declaration, index) => {
    const [name, type, label] = declaration.trim().split(" ").reverse();
    const parts = /^map<(\w+):(\w+)>$/.exec(type);
    if (parts) schema[type] = [`${parts[1]} key`, `${parts[2]} value`].map(describe);

    const message = type in SCALARS ? null : type;
    const isList = label === "repeated";
    const isPacked = isList && !message && !["string", "bytes"].includes(type);
    const hasPresence = !isList && !parts && Boolean(label || message);
    const oneof = label === "oneof" ? "choice" : null;
    return { name, number: index + 1, type: message ? "message" : type, message, isList, isPacked, isMap: Boolean(parts), hasPresence, oneof };
  };
  for (const [name, fields] of Object.entries(messages)) schema[name] = fields.split(",").map(describe);
  return schema;
}

export function codecOf(schema, name) {
  const encoder = generateEncoder(schema, name);
  const encode = (value) => {
    const writer = new Writer();
    encoder(writer, value);
    return writer.take();
  };
  return { encode, decode: bindDecoder(generateDecoder(schema, name).runInThisContext(), (bytes) => new Uint8Array(bytes)) };
}

/** Returns a function that draws integers below a bound. */
export function seeded(seed) {
  let state = Math.imul(seed + 1, 0x9e3779b9);
  return (bound) => {
    state = (Math.imul(state, 1664525) + 1013904223) | 0;
    return Math.floor(((state >>> 0) / 2 ** 32) * bound);
  };
}

export const SCHEMA = schemaOf({
  State: "uint32 count, float x, int64 gold, string text, repeated Unit units, Unit target, map<string:uint32> rounds",
  Unit: "float x, uint32 health",
  Note: "string text, double number",
});
const note = codecOf(SCHEMA, "Note");
const unit = codecOf(SCHEMA, "Unit");

/** Returns the `Load` of a type whose rules are this text. `top` precedes it in the bundle. */
export function loadOf(rules, { top = "", tables = {}, schema = SCHEMA, isCurrent = true } = {}) {
  const code = `const { match, errors, data } = require("linkstead"); ${top}
const Errors = errors({ REFUSED: 7 }), Note = { name: "Note" };
match("Game", { id: 1, tickRate: 10, state: { name: "State" }, entity: { name: "Unit" }, input: Note, reply: Note, event: Note, summary: Note, message: Note },
{ init: () => ({}), apply() {}, tick() {}, view() {}, ${rules} });`;
  return { version: 1, code, sourceMap: "", schema: JSON.stringify(schema), tables: JSON.stringify(tables), isCurrent };
}

export function startOf(options = {}) {
  const seats = [0, 1].map((team) => ({ account: `player${team}`, team, isBot: false, payload: NO_BYTES }));
  const init = options.snapshot || options.legacy ? undefined : { seed: 9n, setup: NO_BYTES, seats };
  return { version: 1, name: "Game", tickRate: 10, rewindTicks: 0, seatCount: 2, startMs: 1_000_000, checks: false, init, ...options };
}

/** Returns the entry of a `Note` from seat 0. */
export function input(value = {}, options = {}) {
  return { kind: 0, seat: 0, body: note.encode(value), seenTick: 0n, loggedCode: 0, ...options };
}

export class TestRoom {
  static #lastId = 0;

  /** `options` has those of `loadOf`, and `start` those of the `Start`. */
  static async open(rules, { start = {}, ...options } = {}) {
    const worker = new Worker(sources);
    assert.deepEqual(await worker.answer({ load: loadOf(rules, options) }), {});
    return new TestRoom(worker, start).#start(start);
  }

  constructor(worker, start) {
    this.worker = worker;
    this.options = start;
    this.id = ++TestRoom.#lastId;
  }

  async #start(start) {
    this.started = await this.ask({ start: startOf(start) });
    return this;
  }

  /** Opens another room in the same worker. */
  neighbour() {
    return new TestRoom(this.worker, this.options).#start(this.options);
  }

  /** Returns the room that a takeover would continue with. */
  async restored(options = {}) {
    const { snapshot, snapshotError } = await this.ask({ snapshot: true });
    assert.equal(snapshotError, undefined);
    return new TestRoom(this.worker, this.options).#start({ ...this.options, legacy: undefined, snapshot, ...options });
  }

  ask(request) {
    return this.worker.answer({ room: this.id, ...request });
  }

  tick(entries = [], options = {}) {
    return this.ask({ tick: { entries, isReplay: false, rounds: false, ...options }, view: true });
  }

  /** Sends one input, which must be accepted, and returns the text of its reply. */
  async send(value, options) {
    const { results, failure } = await this.tick([input(value, options)]);
    assert.equal(failure ?? results[0].error ?? results[0].code, undefined);
    return note.decode(results[0].reply).text;
  }
}

/** Returns the units that a viewer sees in a view, by their IDs. */
export function unitsIn(view, viewer = 0) {
  return Object.fromEntries(new Past(1, [view]).visible(1, viewer).entries().map(([id, bytes]) => [id, unit.decode(bytes)]));
}

export function textsOf(notes) {
  return notes.map((bytes) => note.decode(bytes).text);
}
