// The messages between the provider and a worker. src/rooms/protocol.rs documents their fields.

import { bindDecoder, generateDecoder } from "./codec/decoders.js";
import { generateEncoder } from "./codec/encoders.js";

/**
 * @typedef {{ room: number, load?: Load, start?: Start, tick?: Tick, view: boolean, snapshot: boolean, export: boolean,
 *   close: boolean, unload: number, profile: number }} Request
 * @typedef {{ version: number, code: string, sourceMap: string, schema: string, tables: string, isCurrent: boolean }} Load
 * @typedef {{ version: number, name: string, tickRate: number, rewindTicks: number, seatCount: number, startMs: number,
 *   checks: boolean, init?: Init, snapshot: Buffer, legacy?: Stored, isReloaded: boolean }} Start
 * @typedef {{ seed: bigint, setup: Buffer, seats: Seat[] }} Init
 * @typedef {{ account?: string, team: number, isBot: boolean, payload: Buffer }} Seat
 * @typedef {{ state: Buffer, seed: bigint, rolls: bigint, cryptoDraws: bigint, tick: bigint,
 *   deadlines: { key: number, dueMs: bigint }[], views: Buffer[], rounds?: boolean }} Stored
 * @typedef {{ entries: Entry[], isReplay: boolean, rounds: boolean }} Tick
 * @typedef {{ kind: number, seat: number, body: Buffer, seenTick: bigint, loggedCode: number, filled?: Seat }} Entry
 */

/**
 * @typedef {{ results: Result[], events: Buffer[], summary?: Buffer, turn?: { seats: number[] }, removed: number[], pushes: Push[],
 *   lateMessages: number }} Outcome
 * @typedef {{ name: string, body: Buffer, viewers: number[] }} Push
 * @typedef {Partial<Outcome> & { failure?: Failure, view?: Buffer, snapshot?: Buffer, snapshotError?: Failure, state?: Buffer,
 *   lines?: Line[], mistakes?: Failure[], micros?: number, rss?: number, profile?: string, handled?: Failure[] }} Reply
 * @typedef {{ code?: number, reply?: Buffer, refusal?: number, error?: Failure }} Result
 * @typedef {{ rule: string, text: string, stack?: string }} Failure
 * @typedef {{ level: string, text: string, rule: string }} Line
 */

export const ENTRY = Object.freeze({ input: 0, connected: 1, disconnected: 2, left: 3, message: 4 });
export const REFUSAL = Object.freeze({ undecodable: 1, thrown: 2, ended: 3 });
export const PROFILE = Object.freeze({ start: 1, stop: 2 });

/** The fields of each message, whose numbers count from 1. A snapshot is a `Stored`, so only add to that one. */
const MESSAGES = {
  Request: "uint32 room, Load load, Start start, Tick tick, bool view, bool snapshot, bool export, bool close, uint32 unload, enum profile",
  Load: "uint32 version, string code, string sourceMap, string schema, string tables, bool isCurrent",
  Start: `uint32 version, string name, uint32 tickRate, uint32 rewindTicks, uint32 seatCount, double startMs, bool checks,
    Init init, bytes snapshot, Stored legacy, bool isReloaded`,
  Init: "fixed64 seed, bytes setup, repeated Seat seats",
  Seat: "optional string account, uint32 team, bool isBot, bytes payload",
  Stored: "bytes state, fixed64 seed, uint64 rolls, uint64 cryptoDraws, uint64 tick, repeated Deadline deadlines, repeated bytes views, bool rounds",
  Deadline: "uint32 key, uint64 dueMs",
  Tick: "repeated Entry entries, bool isReplay, bool rounds",
  Entry: "uint32 kind, uint32 seat, bytes body, uint64 seenTick, sint32 loggedCode, Seat filled",
  Reply: `Failure failure, repeated Result results, repeated bytes events, optional bytes summary, Turn turn, repeated uint32 removed,
    bytes view, bytes snapshot, Failure snapshotError, bytes state, repeated Line lines, repeated Failure mistakes, uint32 micros,
    uint64 rss, string profile, repeated Failure handled, repeated Push pushes, uint32 lateMessages`,
  Push: "string name, bytes body, repeated uint32 viewers",
  Result: "sint32 code, bytes reply, uint32 refusal, Failure error",
  Failure: "string rule, string text, string stack",
  Turn: "repeated uint32 seats",
  Line: "string level, string text, string rule",
};

/** @type {import("./codec/schema.js").Schema} */
const schema = Object.fromEntries(Object.entries(MESSAGES).map(([name, fields]) => [name, fields.split(",").map(describeField)]));

/** @param {string} declaration @param {number} index */
function describeField(declaration, index) {
  const [name, type, label] = declaration.trim().split(" ").reverse();
  const message = type in MESSAGES ? type : null;
  const isList = label === "repeated";
  const hasPresence = label === "optional" || (message !== null && !isList);
  return { name, number: index + 1, type: message ? "message" : type, message, isList, hasPresence };
}

/** @param {keyof typeof MESSAGES} name */
export function encoderOf(name) {
  return generateEncoder(schema, name);
}

/**
 * The fields of the type `bytes` share the memory of the input.
 * @template T
 * @param {keyof typeof MESSAGES} name
 * @returns {import("./codec/decoders.js").Decoder<T>}
 */
export function decoderOf(name) {
  return bindDecoder(generateDecoder(schema, name).runInThisContext(), (bytes) => bytes);
}
