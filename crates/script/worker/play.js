// Serves the calls that a room's rules make through `play`, `Date`, `Math.random` and `console`.

import { Writer } from "./codec/writer.js";
import { millisOf } from "./delay.js";
import { Dice } from "./dice.js";
import { Effects } from "./effects.js";
import { Past } from "./past.js";
import { pushOf } from "./pushes.js";
import { Seats } from "./seats.js";
import { Misuse, integer, text, uint32 } from "./values.js";

/** The field of a summary that has the winning seats, as a packed list. Clients skip it. */
export const WINNERS_KEY = 4095 * 8 + 2;
const DELAY_MS_MIN = 10;
/** The duration after which a match without `durationMax` is aborted. */
const DEFAULT_DURATION_MS = 2 * 3_600_000;

const writer = new Writer();

export class Play {
  /** The name of the running rule. */
  rule = "";
  /** False in a function that runs at other times in a replay, such as `view`. */
  mayCauseEffects = false;
  tick = 0;
  /** That of the current input, or 0. */
  seenTick = 0;
  dice = new Dice({ seed: 0n });
  effects = new Effects();
  #start;
  #rules;
  #hasWarned = false;

  /** @param {import("./protocol.js").Start} start @param {import("./rules.js").Rules} rules */
  constructor(start, rules) {
    this.#start = start;
    this.#rules = rules;
    this.seats = new Seats(start.seatCount);
    this.past = new Past(start.rewindTicks, []);
  }

  /** The milliseconds since the start. */
  get elapsed() {
    return Math.floor((this.tick * 1000) / this.#start.tickRate);
  }

  /** @type {import("./sandbox.js").Host} */
  call(name, first, second, third) {
    const { version, reports, sandbox } = this.#rules;
    switch (name) {
      case "below":
        return this.dice.below(boundOf(first, third !== undefined), second !== undefined);
      case "tick":
        return this.tick;
      case "elapsed":
        return this.elapsed;
      case "now":
        return this.#start.startMs + this.elapsed;
      case "log":
        return reports.addLine(this.rule, text(first), text(second));
      case "row":
        return version.tables.row(first, second, sandbox.realm);
      case "rows":
        return version.tables.rows(first, second, sandbox.realm);
      case "pushToViewers":
        return this.#push(first, second, /** @type {unknown[]} */ (third));
      case "seenTick":
      case "entityAt":
      case "entitiesAt":
        return this.#rewind(name, first, second, third);
      default:
        return this.#cause(name, first, second);
    }
  }

  /** @param {string} name @param {unknown} tick @param {unknown} viewer @param {unknown} id */
  #rewind(name, tick, viewer, id) {
    if (this.#start.rewindTicks === 0 || this.tick === 0) throw new Misuse(`\`play.${name}\` needs the option \`rewindMax\`, and a running match`);
    if (name === "seenTick") return this.seenTick || this.tick - 1;

    const age = this.tick - Number(integer(tick, "u64"));
    const visible = this.past.visible(age, this.seats.viewer(viewer), name === "entityAt" ? uint32(id) : undefined);
    const pairs = Array.from(visible, ([found, bytes]) => [found, this.#rules.decode("entity", bytes)]);
    return name === "entityAt" ? pairs[0]?.[1] : pairs;
  }

  /** @param {unknown} name @param {unknown} message @param {unknown[]} rest */
  #push(name, message, rest) {
    if (!this.mayCauseEffects) throw new Misuse("only a rule that changes the state can call `play.push`");

    const push = pushOf(this.#rules, name, message, rest);
    if (push) this.effects.addPush(push);
  }

  /** @param {string} name @param {unknown} first @param {unknown} second */
  #cause(name, first, second) {
    const effect = this.#effectOf(name, first, second);
    if (!this.mayCauseEffects) throw new Misuse(`only a rule that changes the state can call \`play.${name}\``);
    this.effects.add(effect);
  }

  /** @param {string} name @param {unknown} first @param {unknown} second @returns {import("./effects.js").Effect} */
  #effectOf(name, first, second) {
    switch (name) {
      case "setDeadline":
        return { kind: name, key: uint32(first), dueMs: this.elapsed + this.#delayOf(second) };
      case "cancelDeadline":
        return { kind: name, key: uint32(first) };
      case "startTurn":
        return { kind: name, seats: this.seats.seats(first) };
      case "removePlayer":
        return { kind: name, seat: this.seats.seat(first) };
      case "emit":
        this.#warnOfLostEvents();
        return { kind: name, bytes: this.#rules.encode("event", first) };
      case "finish":
        return { kind: name, bytes: withWinners(this.#rules.encode("summary", first), this.seats.seats(second)) };
      default:
        throw new Misuse(`the rules of a match cannot call \`${name}\`; use \`onEvent\``);
    }
  }

  #warnOfLostEvents() {
    if (!this.#start.checks || this.#hasWarned || this.#rules.has("onEvent")) return;

    this.#hasWarned = true;
    this.#rules.reports.addLine(this.rule, "warn", "the events of `play.emit` have no effect, since the type has no `onEvent`");
  }

  /** @param {unknown} delay */
  #delayOf(delay) {
    if (!this.#rules.has("deadline")) throw new Misuse("the match sets a deadline, but has no rule `deadline`");

    // A short test would not show that the deadline never passes.
    const millis = millisOf(delay);
    if (this.#start.checks && millis > DEFAULT_DURATION_MS && !this.#rules.declaration.durationMax) {
      throw new Misuse(`the deadline is ${delay} away, but by default a match is aborted after 2h; raise \`durationMax\``);
    }
    return Math.max(millis, DELAY_MS_MIN);
  }
}

/** @param {unknown} value @param {boolean} isList a list may be empty */
function boundOf(value, isList) {
  if (value === undefined) throw new Misuse("`random.below` needs a number, and `random.pick` an array");

  const bound = Number.isSafeInteger(value) && Number(value) > 0 ? BigInt(Number(value)) : integer(value, "u64");
  if (bound === 0n && !isList) throw new Misuse("no random number is below 0");
  return bound;
}

/** @param {Buffer} summary @param {number[]} winners */
function withWinners(summary, winners) {
  if (winners.length === 0) return summary;

  writer.raw(summary);
  writer.uint32(WINNERS_KEY);
  const start = writer.begin();
  for (const seat of winners) writer.uint32(seat);
  writer.end(start);
  return writer.take();
}
