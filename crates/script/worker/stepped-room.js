// A room that a game's test steps by hand. It runs the worker in the test's process, with the checks of development.
// crates/server/test-kit/room.ts documents its methods. No provider imports this file.

import { SourceMap } from "node:module";

import { NO_BYTES, bindDecoder } from "./codec/decoders.js";
import { Reader } from "./codec/reader.js";
import { Writer } from "./codec/writer.js";
import { Past } from "./past.js";
import { WINNERS_KEY } from "./play.js";
import { ENTRY } from "./protocol.js";
import { Rules } from "./rules.js";
import { Runtime } from "./sandbox.js";
import { Seats } from "./seats.js";
import { decodeSnapshot, deserialize, encodeSnapshot, serialize } from "./snapshot.js";
import { Version } from "./version.js";
import { Worker } from "./worker.js";

/** @import { Entry, Failure, Load, Reply, Request, Start } from "./protocol.js" */
/** What the server's control returns. @typedef {{ sources: Record<string, string>, load: Load, types: Record<string, { tickRate: number, rewindTicks: number }> }} Code */
/** @typedef {{ account?: string, team?: number, isBot?: boolean, payload?: unknown }} SeatOptions */

const ROOM = 1;

export class SteppedRoom {
  tick = 0;
  /** @type {unknown[]} */
  events = [];
  /** @type {{ summary: unknown, winners: number[] } | undefined} */
  result;
  #worker;
  #version;
  #sourceMap;
  /** @type {Start} */
  #start;
  /** The name of each message, by its role. */
  #messages;
  /** @type {Buffer} */
  #view = NO_BYTES;
  /** @type {import("./protocol.js").Push[]} */
  #pushes = [];

  /**
   * @param {Code} code
   * @param {string} name
   * @param {string} stateMessage
   * @param {{ seats?: SeatOptions[], setup?: unknown, seed?: number }} options
   */
  static async open(code, name, stateMessage, { seats = [{}, {}], setup, seed = 0 }) {
    if (!Object.hasOwn(code.types, name)) throw new TypeError(`${name} is no type of room`);
    const room = new SteppedRoom(code, name, seats.length);
    if (stateMessage !== room.#messages.state) throw new TypeError(`the state of ${name} is ${room.#messages.state}`);

    const described = seats.map(({ isBot = false, team = 0, payload, ...seat }, at) => {
      const account = isBot || "account" in seat ? seat.account : `player${at}`;
      return { account, team, isBot, payload: room.#encode("payload", payload) };
    });
    const init = { seed: BigInt(seed), setup: room.#encode("setup", setup), seats: described };

    // A worker takes a source map as a sign of a debugger, and would skip its checks.
    await room.#ask({ load: { ...code.load, sourceMap: "" }, start: { ...room.#start, init } });
    return room;
  }

  /** @param {Code} code @param {string} name @param {number} seatCount */
  constructor({ sources, load, types }, name, seatCount) {
    this.#worker = new Worker(sources);
    this.#version = new Version({ ...load, sourceMap: "" });
    this.#sourceMap = load.sourceMap;
    this.#start = { ...types[name], version: load.version, name, seatCount, startMs: Date.now(), checks: true, snapshot: NO_BYTES, isReloaded: false };

    const { sandbox } = new Rules(new Runtime(sources), this.#version, this.#start);
    sandbox.loadBundle();
    this.#messages = sandbox.entries.declared.matches.find((it) => it.name === name)?.messages ?? {};
  }

  async step(ticks = 1) {
    for (let count = 0; count < ticks && !this.result; count++) await this.#tick([]);
  }

  /** @param {number} seat @param {unknown} input */
  async input(seat, input) {
    const { results = [] } = await this.#tick([this.#entry(ENTRY.input, seat, this.#encode("input", input))]);
    const [{ code = 0, reply, refusal, error }] = results;
    if (error) throw this.#errorOf(error);
    if (refusal) throw new Error("a deadline has finished the room before the input");
    return { code, reply: reply ? this.#decode("reply", reply) : null };
  }

  /** @param {unknown} message */
  async send(message) {
    await this.#tick([this.#entry(ENTRY.message, 0, this.#encode("message", message))]);
  }

  /** @param {number} seat @param {"connected" | "disconnected" | "left"} change */
  async changeSeat(seat, change) {
    await this.#tick([this.#entry(ENTRY[change], seat, NO_BYTES)]);
  }

  async state() {
    return deserialize((await this.#stored()).state);
  }

  /** The room is restored as after a takeover, so the new state belongs to its own context. @param {unknown} state */
  async setState(state) {
    const snapshot = encodeSnapshot({ ...(await this.#stored()), state: serialize(state, globalThis) });
    await this.#ask({ start: { ...this.#start, snapshot, isReloaded: true } });
  }

  /** @param {unknown} viewer */
  entities(viewer) {
    const visible = new Past(1, [this.#view]).visible(1, new Seats(this.#start.seatCount).viewer(viewer));
    return new Map(visible.entries().map(([id, bytes]) => [id, this.#decode("entity", bytes)]));
  }

  /** @param {{ name: string }} type @param {unknown} viewer */
  pushes({ name }, viewer) {
    const receiver = new Seats(this.#start.seatCount).viewer(viewer);
    const received = this.#pushes.filter((push) => push.name === name && (push.viewers.length === 0 || push.viewers.includes(receiver)));
    return received.map((push) => this.#decodeAs(name, push.body));
  }

  /** @param {number} kind @param {number} seat @param {Buffer} body @returns {Entry} */
  #entry(kind, seat, body) {
    return { kind, seat: new Seats(this.#start.seatCount).seat(seat), body, seenTick: 0n, loggedCode: 0 };
  }

  /** @param {Entry[]} entries */
  async #tick(entries) {
    if (this.result) throw new Error("the room has finished");

    const reply = await this.#ask({ tick: { entries, isReplay: false, rounds: false } });
    this.tick += 1;
    this.#pushes.push(...(reply.pushes ?? []));
    for (const event of reply.events ?? []) this.events.push(this.#decode("event", event));
    if (reply.summary) this.result = { summary: this.#decode("summary", reply.summary), winners: winnersOf(reply.summary) };
    return reply;
  }

  /** The effects of `init` are in no snapshot, so the first tick must have passed. */
  async #stored() {
    if (this.tick === 0) await this.#tick([]);
    return decodeSnapshot((await this.#ask({ snapshot: true })).snapshot ?? NO_BYTES);
  }

  /** @param {Partial<Request>} parts @returns {Promise<Reply>} */
  async #ask(parts) {
    const request = { room: ROOM, view: true, snapshot: false, export: false, close: false, unload: 0, profile: 0, ...parts };
    const reply = await this.#worker.answer(request);
    for (const { rule, text } of reply.lines ?? []) console.log(`${this.#start.name}.${rule}: ${text}`);

    const failure = reply.failure ?? reply.snapshotError ?? reply.mistakes?.[0];
    if (failure) throw this.#errorOf(failure);
    this.#view = reply.view ?? NO_BYTES;
    return reply;
  }

  /** @param {Failure} failure */
  #errorOf({ rule, text, stack = "" }) {
    const [, line, column] = /game\.js:(\d+):(\d+)/.exec(stack) ?? [];
    /** @type {Partial<import("node:module").SourceOrigin>} */
    const origin = line ? new SourceMap(JSON.parse(this.#sourceMap)).findOrigin(Number(line), Number(column)) : {};
    const place = origin.fileName ? ` at ${origin.fileName.replace(/^(\.\.\/)+/, "")}:${origin.lineNumber}:${origin.columnNumber}` : "";
    return new Error(`${this.#start.name}.${rule}: ${text}${place}`);
  }

  /** @param {string} role @param {unknown} value */
  #encode(role, value) {
    const writer = new Writer();
    this.#version.encoder(this.#messages[role])(writer, value);
    return writer.take();
  }

  /** @param {string} role @param {Buffer} bytes */
  #decode(role, bytes) {
    return this.#decodeAs(this.#messages[role], bytes);
  }

  /** The result has the test's own prototypes, so that `assert.deepEqual` can compare it. @param {string} message @param {Buffer} bytes */
  #decodeAs(message, bytes) {
    const create = this.#version.decoderScript(message).runInThisContext();
    return bindDecoder(create, (shared) => new Uint8Array(shared))(bytes);
  }
}

/** @param {Buffer} summary */
function winnersOf(summary) {
  const reader = new Reader(summary);
  while (reader.hasMore()) {
    const key = reader.uint32();
    // A seat is below 128, and so takes one byte.
    if (key === WINNERS_KEY) return [...reader.bytes()];
    reader.skip(key);
  }
  return [];
}
