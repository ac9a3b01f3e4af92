// What the rules of a room cause besides changing their state. A rejected input's effects are dropped.

import { Misuse } from "./values.js";

/** @typedef {{ kind: "emit" | "finish", bytes: Buffer } | { kind: "startTurn", seats: number[] } | { kind: "removePlayer", seat: number }
 *   | { kind: "setDeadline", key: number, dueMs: number } | { kind: "cancelDeadline", key: number }} Effect */

const DEADLINES_MAX = 1_024;
/** Of one call of a rule. The provider has lower limits for the events of a tick. */
const EFFECTS_MAX = 4_096;

export class Effects {
  /** Those of the current call. @type {Effect[]} */
  #pending = [];
  /** The time of each deadline, by its key. @type {Map<number, number>} */
  deadlines = new Map();
  /** @type {Buffer[]} */
  events = [];
  /** @type {Buffer | undefined} */
  summary;
  /** @type {number[] | undefined} */
  turn;
  /** The seats that have yet to leave. @type {number[]} */
  removals = [];
  /** Those of the tick, and then those of the current call. @type {import("./protocol.js").Push[]} */
  #pushes = [];
  #committedPushes = 0;

  get pushCount() {
    return this.#pushes.length;
  }

  /** @param {import("./protocol.js").Push} push */
  addPush(push) {
    this.#pushes.push(push);
  }

  /** @param {Effect} effect */
  add(effect) {
    if (this.#pending.length === EFFECTS_MAX) throw new Misuse(`one call has at most ${EFFECTS_MAX} effects`);
    this.#pending.push(effect);
  }

  discard() {
    this.#pending.length = 0;
    this.#pushes.length = this.#committedPushes;
  }

  /** Makes the effects of the current call take place. */
  commit() {
    this.#committedPushes = this.#pushes.length;
    if (this.#pending.length > 0) for (const effect of this.#pending.splice(0)) this.#apply(effect);
  }

  /** Removes the earliest deadline that has passed, and returns its key. @param {number} nowMs */
  takeDue(nowMs) {
    let first;
    for (const [key, dueMs] of this.deadlines) {
      if (dueMs > nowMs) continue;
      if (!first || dueMs < first.dueMs || (dueMs === first.dueMs && key < first.key)) first = { key, dueMs };
    }

    if (first) this.deadlines.delete(first.key);
    return first?.key;
  }

  /** Ends a tick. */
  take() {
    if (this.deadlines.size > DEADLINES_MAX) throw new Misuse(`a match has at most ${DEADLINES_MAX} deadlines`);

    const taken = { events: this.events, summary: this.summary, turn: this.turn && { seats: this.turn }, pushes: this.#pushes };
    this.#pushes = [];
    this.#committedPushes = 0;
    this.events = [];
    this.summary = undefined;
    this.turn = undefined;
    return taken;
  }

  /** @param {Effect} effect */
  #apply(effect) {
    switch (effect.kind) {
      case "emit":
        this.events.push(effect.bytes);
        break;
      case "finish":
        this.summary ??= effect.bytes;
        break;
      case "startTurn":
        this.turn = effect.seats;
        break;
      case "removePlayer":
        this.removals.push(effect.seat);
        break;
      case "setDeadline":
        this.deadlines.set(effect.key, effect.dueMs);
        break;
      case "cancelDeadline":
        this.deadlines.delete(effect.key);
    }
  }
}
