// Calls the functions of one room's match type in its sandbox, and converts their messages and their errors.

import { promiseHooks } from "node:v8";

import { Writer } from "./codec/writer.js";
import { Dice } from "./dice.js";
import { Play } from "./play.js";
import { Reports } from "./reports.js";
import { Sandbox } from "./sandbox.js";
import { Misuse, kindOf } from "./values.js";
import { FILE } from "./version.js";

/** @import { Failure } from "./protocol.js" */

const TEXT_CHARS_MAX = 500;
const STACK_CHARS_MAX = 4_000;

const writer = new Writer();

/** The sandbox whose rule is running. It fails that rule if it starts async work, which no replay could repeat. @type {Sandbox | undefined} */
let running;
promiseHooks.onInit(() => {
  if (!running) return;
  running.promises += 1;
  running.entries.notePromise();
});

/** The room cannot go on. */
export class Failed extends Error {
  /** @param {Failure} failure */
  constructor(failure) {
    super(failure.text);
    this.failure = failure;
  }
}

export class Rules {
  reports = new Reports();
  /** @type {import("./sandbox.js").Declaration} */
  declaration = { name: "", messages: {}, functions: [] };
  /** By the message's role. @type {Map<string, import("./codec/decoders.js").Decoder<unknown>>} */
  #decoders = new Map();
  /** @type {Map<string, Function | undefined>} */
  #functions = new Map();
  /** The first line of each rule that has failed. A player may cause that in each tick. @type {Map<string, string>} */
  #frames = new Map();

  /**
   * @param {import("./sandbox.js").Runtime} runtime
   * @param {import("./version.js").Version} version
   * @param {import("./protocol.js").Start} start
   */
  constructor(runtime, version, start) {
    this.version = version;
    this.play = new Play(start, this);
    this.sandbox = new Sandbox(runtime, version, this.play.call.bind(this.play));
  }

  /** Runs the top level of the files, and then the type's `load`. Their random numbers are the same in every room. @param {string} name */
  async load(name) {
    const { entries } = this.sandbox;
    try {
      // Each room would repeat the lines of the top level.
      this.reports.isReplay = true;
      this.sandbox.loadBundle();
      this.reports.isReplay = false;

      const declaration = entries.declared.matches.find((it) => it.name === name);
      if (!declaration) throw new Misuse(`the code lacks the match ${name}`);
      this.declaration = declaration;
      this.#functions = new Map(declaration.functions.map((rule) => [rule, entries.functions.get(`${name}.${rule}`)]));

      this.play.rule = "load";
      await this.#functions.get("load")?.();
    } catch (error) {
      throw this.failed("load", error);
    }
  }

  /** @param {string} rule */
  has(rule) {
    return this.#functions.has(rule);
  }

  /**
   * Calls a rule that changes the state. The caller commits or discards its effects.
   * @param {string} rule
   * @param {unknown} state
   * @param {unknown} [first]
   * @param {unknown} [second]
   */
  call(rule, state, first, second) {
    this.play.rule = rule;
    this.play.mayCauseEffects = true;
    this.sandbox.entries.stacks.areOmitted = rule === "apply";
    running = this.sandbox;
    try {
      return this.sandbox.entries.play(this.declaration.name, rule, state, first, second);
    } finally {
      running = undefined;
      this.play.mayCauseEffects = false;
    }
  }

  /**
   * Calls `view`, `save` or `restore`. A replay calls them at other times, so they do not use up the room's random numbers.
   * @param {string} rule
   * @param {unknown} first
   * @param {unknown} [second]
   * @returns {unknown}
   */
  read(rule, first, second) {
    const { play } = this;
    const { dice } = play;
    play.rule = rule;
    play.dice = new Dice(dice);
    running = this.sandbox;
    try {
      const { promises } = this.sandbox;
      const result = this.#functions.get(rule)?.(first, second);
      if (this.sandbox.promises > promises) throw new Misuse(`\`${rule}\` cannot be async; wait in \`load\``);
      return result;
    } catch (error) {
      throw this.failed(rule, error);
    } finally {
      running = undefined;
      play.dice = dice;
    }
  }

  /** @param {string} role such as "event" @param {unknown} value */
  encode(role, value) {
    const message = this.declaration.messages[role];
    // `apply` may return anything in a type without replies.
    return this.encodeAs(message, role === "reply" && !message ? undefined : value);
  }

  /** @param {string} message its full name @param {unknown} value */
  encodeAs(message, value) {
    // A getter of the value may encode another.
    const start = writer.length;
    try {
      this.version.encoder(message)(writer, value);
      return writer.take(start);
    } finally {
      writer.length = start;
    }
  }

  /** @param {string} role @param {Buffer} bytes */
  decode(role, bytes, refusesNonFinite = false) {
    let decode = this.#decoders.get(role);
    if (!decode) this.#decoders.set(role, (decode = this.sandbox.decoder(this.declaration.messages[role])));
    return decode(bytes, refusesNonFinite);
  }

  /** @param {string} rule @param {unknown} thrown @returns {Failure} */
  describe(rule, thrown) {
    // An error of the worker is no `Error` in the sandbox.
    const ownText = thrown instanceof Misuse ? thrown.message : undefined;
    const text = thrown instanceof Error ? (ownText ?? String(thrown)) : this.sandbox.entries.describeThrown(thrown);

    // The stack begins with the message, which may have a player's text.
    const stack = kindOf(thrown) === "Error" ? String(/** @type {Error} */ (thrown).stack) : "";
    const frames = stack.slice(stack.search(/(\n {4}at .*)*$/));
    return this.located({ rule, text: text.slice(0, TEXT_CHARS_MAX), stack: frames.slice(1, STACK_CHARS_MAX) });
  }

  /** A failure that arises after its rule has returned gets the rule's first line. @param {Failure} failure @returns {Failure} */
  located(failure) {
    const { rule, stack } = failure;
    const declared = this.#functions.get(rule);
    if (!declared || stack?.includes(FILE)) return failure;
    return { ...failure, stack: this.#frames.getOrInsertComputed(rule, () => this.version.frameOf(declared)) };
  }

  /** @param {string} rule @param {unknown} thrown */
  failed(rule, thrown) {
    return thrown instanceof Failed ? thrown : new Failed(this.describe(rule, thrown));
  }
}
