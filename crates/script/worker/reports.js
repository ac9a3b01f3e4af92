// What a room has for the provider's log: its console's lines, its mistakes, and the errors that it has handled.

/** @import { Failure, Line, Reply } from "./protocol.js" */

/** Further lines and handled errors of one request are dropped. */
const LINES_MAX = 100;
const LINE_CHARS_MAX = 4_000;
/** Further kinds of mistake in one room are not reported. */
const MISTAKES_MAX = 100;

export class Reports {
  /** @type {Line[]} */
  #lines = [];
  /** @type {Failure[]} */
  #mistakes = [];
  /** @type {Failure[]} */
  #handled = [];
  /** @type {Set<string>} */
  #reportedKinds = new Set();
  /** The first run of a replayed tick has logged its lines. */
  isReplay = false;

  /** @param {string} rule @param {string} level @param {string} text */
  addLine(rule, level, text) {
    if (!this.isReplay && this.#lines.length < LINES_MAX) this.#lines.push({ rule, level, text: text.slice(0, LINE_CHARS_MAX) });
  }

  /** @param {Failure} failure */
  addHandled(failure) {
    if (!this.isReplay && this.#handled.length < LINES_MAX) this.#handled.push(failure);
  }

  /** A mistake usually recurs in every tick, with other numbers. Only its first time is reported. @param {Failure} failure */
  addMistake(failure) {
    const kind = failure.text.replace(/-?\d[\d.e+-]*/g, "");
    if (this.#reportedKinds.has(kind) || this.#reportedKinds.size === MISTAKES_MAX) return;

    this.#reportedKinds.add(kind);
    this.#mistakes.push(failure);
  }

  /** @param {Reply} reply */
  moveTo(reply) {
    if (this.#lines.length > 0) reply.lines = this.#lines.splice(0);
    if (this.#mistakes.length > 0) reply.mistakes = this.#mistakes.splice(0);
    if (this.#handled.length > 0) reply.handled = this.#handled.splice(0);
  }
}
