// One room: its living state, and the order of the calls in a tick. It knows nothing of clients and commits.

import { setImmediate } from "node:timers/promises";

import { Dice } from "./dice.js";
import { findDifference, findLoss } from "./plain-data.js";
import { ENTRY, REFUSAL } from "./protocol.js";
import { Failed, Rules } from "./rules.js";
import { decodeSnapshot, deserialize, encodeSnapshot, serialize } from "./snapshot.js";
import { StateMessage } from "./state-message.js";
import { Undo } from "./undo.js";
import { Misuse } from "./values.js";
import { View } from "./view.js";

/** @import { Entry, Init, Outcome, Result, Seat, Start, Stored, Tick } from "./protocol.js" */

/** The name of an entry is what `seatChanged` gets. */
const CHANGES = new Map(Object.entries(ENTRY).map(([name, kind]) => [Number(kind), name]));
const USE_SAVE = "keep plain data in the state, or give the type `save` and `restore`";

export class Room {
  /** @type {unknown} */
  #state;
  #start;
  #rules;
  #play;
  #undo;
  #message;
  #view;
  /** The view of the current state, once it is needed. @type {Buffer | undefined} */
  #shown;
  /** Whether it has begun under 1859de7, or under code that 1859de7 has built. */
  #rounds = false;

  /**
   * Creates or restores a room.
   * @param {import("./sandbox.js").Runtime} runtime
   * @param {import("./version.js").Version} version
   * @param {Start} start
   */
  static async open(runtime, version, start) {
    const rules = new Rules(runtime, version, start);
    await rules.load(start.name);

    const room = new Room(rules, start);
    try {
      if (start.init) room.#init(start.init);
      else if (start.legacy) room.#restore({ ...start.legacy, rounds: true }, rules.decode("state", start.legacy.state));
      else room.#restoreSnapshot(decodeSnapshot(start.snapshot));
    } catch (error) {
      throw rules.failed(start.init ? "init" : "restore", error);
    }
    return room;
  }

  /** @param {Rules} rules @param {Start} start */
  constructor(rules, start) {
    const { version, sandbox, declaration, play } = rules;
    this.#start = start;
    this.#rules = rules;
    this.#play = play;
    this.#undo = new Undo(sandbox.realm);
    this.#message = new StateMessage(version, declaration.messages.state, sandbox.realm);

    const report = (/** @type {Misuse} */ mistake) => rules.reports.addMistake(rules.describe("view", mistake));
    this.#view = new View(version.encoder(declaration.messages.entity), play.seats, version.isCurrent, report);
  }

  get reports() {
    return this.#rules.reports;
  }

  /** @param {import("./protocol.js").Failure} mistake */
  report(mistake) {
    this.reports.addMistake(this.#rules.located(mistake));
  }

  /** Whether the type converts its state for a snapshot. */
  get hasSave() {
    return this.#rules.has("save");
  }

  /** @param {Tick} tick @returns {Outcome} */
  tick({ entries, isReplay, rounds }) {
    const play = this.#play;
    const { effects, past } = play;
    const rewinds = this.#start.rewindTicks > 0;
    this.reports.isReplay = isReplay;

    if (rounds || this.#rounds) this.#round();
    if (rewinds && past.views.length === 0) past.add(this.view());
    this.#shown = undefined;
    play.tick += 1;

    const wasOpen = !effects.summary;
    this.#fireDeadlines();
    const isTooLate = wasOpen && effects.summary !== undefined;

    /** @type {Result[]} */
    const results = [];
    let lateMessages = 0;
    for (const entry of entries) {
      if (entry.kind === ENTRY.message && effects.summary) lateMessages += 1;
      else if (entry.kind === ENTRY.message) this.#receive(entry.body);
      else if (entry.kind !== ENTRY.input) this.#changeSeat(entry);
      else if (isTooLate) results.push({ refusal: REFUSAL.ended });
      else if (isReplay && entry.loggedCode !== 0) results.push({ code: entry.loggedCode });
      else results.push(this.#input(entry, !isReplay));
    }

    this.#run("tick");
    const removed = this.#removePlayers();
    if (rewinds) past.add(this.view());

    const { events, summary, turn, pushes } = effects.take();
    return { results, events, summary, turn, removed, lateMessages, pushes: isReplay ? [] : pushes };
  }

  get hasAsyncWork() {
    return this.#rules.sandbox.promises > 0;
  }

  /** Runs the async work that failed rules have left, and undoes what it changes through the arguments of `apply`. */
  async finishAsyncWork() {
    const dice = new Dice(this.#play.dice);
    this.#rules.sandbox.promises = 0;
    this.#undo.beginAsyncWork();

    await setImmediate();
    this.#undo.reject();
    this.#play.dice = dice;
  }

  view() {
    return (this.#shown ??= this.#view.collect((show) => {
      if (this.#rules.has("view")) this.#rules.read("view", this.#state, show);
      else show(0, this.#state);
    }));
  }

  snapshot() {
    const { dice, tick, effects, past } = this.#play;
    const deadlines = Array.from(effects.deadlines, ([key, dueMs]) => ({ key, dueMs: BigInt(dueMs) }));
    deadlines.sort((one, other) => one.key - other.key);
    return encodeSnapshot({ ...dice, state: this.serializeState(), tick: BigInt(tick), deadlines, views: past.views, rounds: this.#rounds });
  }

  serializeState() {
    const data = this.#saved();
    try {
      return serialize(data, this.#rules.sandbox.realm);
    } catch (error) {
      throw this.#lossIn(data) ?? this.#rules.failed("save", error);
    }
  }

  /** Throws if a snapshot would lose a part of the state. It visits the whole state. */
  checkPlainData() {
    const loss = this.#lossIn(this.#saved());
    if (loss) throw loss;
  }

  /** Returns the state as its message, for `onResult`. */
  export() {
    const { bytes, loss } = this.#message.encodeLeniently(this.#saved());
    this.reports.isReplay = false;
    if (loss) this.reports.addLine("onResult", "warn", `the state of this aborted room's outcome lacks ${loss}`);
    return bytes;
  }

  /** @param {Init} init */
  #init({ seed, setup, seats }) {
    const rules = this.#rules;
    this.#play.dice = new Dice({ seed });
    this.#rounds = !rules.version.isCurrent;

    const described = rules.sandbox.realm.Array.from(seats, (seat) => this.#describeSeat(seat));
    const state = rules.call("init", undefined, rules.decode("setup", setup), described);
    this.#state = this.hasSave ? state : this.#message.withDefaults(state);
    this.#play.effects.commit();
  }

  /** @param {Stored} stored */
  #restoreSnapshot(stored) {
    const data = deserialize(stored.state, (value) => this.#rules.sandbox.adopt(value));
    this.#restore(stored, this.#start.isReloaded || this.hasSave ? this.#message.withDefaults(data) : data);
  }

  /** @param {Stored} stored @param {unknown} data */
  #restore(stored, data) {
    const play = this.#play;
    this.#rounds = stored.rounds === true && !this.#start.isReloaded;
    play.dice = new Dice(stored);
    play.tick = Number(stored.tick);
    play.past.views = stored.views.map((view) => Buffer.from(view));
    for (const { key, dueMs } of stored.deadlines) play.effects.deadlines.set(key, Number(dueMs));

    this.#state = this.hasSave ? this.#rules.read("restore", this.#rules.sandbox.entries.playContext, data) : data;
  }

  #saved() {
    return this.hasSave ? this.#rules.read("save", this.#state) : this.#state;
  }

  /** @param {unknown} data */
  #lossIn(data) {
    const loss = findLoss(data);
    const remedy = this.hasSave ? "`save` must return plain data" : USE_SAVE;
    return loss && new Failed({ rule: this.hasSave ? "save" : "tick", text: `${loss}, which would not survive a crash; ${remedy}` });
  }

  /** A room of 1859de7 kept its state as a message between ticks, and its code may rely on the defaults and the order that result. */
  #round() {
    this.#state = this.#rules.decode("state", this.#message.encode(this.#state));
  }

  #fireDeadlines() {
    const { effects, elapsed } = this.#play;
    while (effects.deadlines.size > 0 && !effects.summary) {
      const key = effects.takeDue(elapsed);
      if (key === undefined) return;
      this.#run("deadline", key);
    }
  }

  /** The sender runs the current code, which may have a rule that this room lacks. @param {Buffer} body */
  #receive(body) {
    if (this.#rules.has("receive")) this.#run("receive", this.#rules.decode("message", body));
    else this.report({ rule: "receive", text: "a message is dropped, since the room has begun under code without this rule" });
  }

  /** @param {Entry} entry */
  #changeSeat({ kind, seat, filled }) {
    if (filled) this.#run("seatFilled", seat, this.#describeSeat(filled));
    this.#run("seatChanged", seat, CHANGES.get(kind));
  }

  /** Returns the seats whose players have left. */
  #removePlayers() {
    const { removals } = this.#play.effects;
    /** @type {number[]} */
    const removed = [];
    for (let seat = removals.shift(); seat !== undefined; seat = removals.shift()) {
      if (removed.includes(seat)) continue;
      removed.push(seat);
      this.#run("seatChanged", seat, "left");
    }
    return removed;
  }

  /** @param {Seat} seat */
  #describeSeat({ account, team, isBot, payload }) {
    const rules = this.#rules;
    return Object.assign(rules.sandbox.realm.Object(), { account, team, isBot, payload: rules.decode("payload", payload) });
  }

  /**
   * Calls a rule that no player could get an error of. Its changes of the state are not undone, so its effects stay too.
   * @param {string} rule
   * @param {unknown} [first]
   * @param {unknown} [second]
   */
  #run(rule, first, second) {
    const rules = this.#rules;
    if (!rules.has(rule)) return;

    try {
      rules.call(rule, this.#state, first, second);
    } catch (error) {
      if (rule === "onError" || !rules.has("onError")) throw rules.failed(rule, error);
      rules.reports.addHandled(rules.describe(rule, error));
      this.#run("onError", error, rule);
    }
    this.#play.effects.commit();
  }

  /**
   * @param {Entry} entry
   * @param {boolean} isNew false for an input that the log has as accepted. That of 1859de7 may have any number.
   * @returns {Result}
   */
  #input({ seat, body, seenTick }, isNew) {
    let input;
    try {
      input = this.#rules.decode("input", body, isNew);
    } catch (error) {
      if (!(error instanceof Misuse)) throw error;
      return { refusal: REFUSAL.undecodable, error: { rule: "apply", text: error.message } };
    }

    const before = this.#start.checks && this.hasSave && isNew ? this.serializeState() : undefined;
    this.#play.seenTick = Number(seenTick);
    const result = this.#apply(seat, input);
    this.#play.seenTick = 0;

    if (before && !result.reply) this.#checkUndone(before);
    return result;
  }

  /** Only an accepted input has a reply. @param {number} seat @param {unknown} input @returns {Result} */
  #apply(seat, input) {
    const rules = this.#rules;
    const play = this.#play;
    const dice = new Dice(play.dice);
    const { freezer } = rules.sandbox;
    let reply;
    try {
      freezer.begin();
      reply = rules.encode("reply", rules.call("apply", this.#undo.begin(this.#state), seat, input));
      this.#undo.accept();
    } catch (error) {
      if (this.hasAsyncWork) this.#undo.expectAsyncWork();
      this.#undo.reject();
      freezer.end(false);
      play.effects.discard();
      play.dice = dice;

      if (rules.sandbox.entries.isGameError(error)) return { code: /** @type {{ number: number }} */ (error).number };
      return { refusal: REFUSAL.thrown, error: rules.describe("apply", error) };
    }

    freezer.end(true);
    play.effects.commit();
    return { reply };
  }

  /** @param {Buffer} before */
  #checkUndone(before) {
    const path = findDifference(deserialize(before), deserialize(this.serializeState()));
    if (!path) return;

    const text = `a rejected input has changed ${path}, since a change inside an instance of a class is not undone; throw before that change`;
    this.report({ rule: "apply", text });
  }
}
