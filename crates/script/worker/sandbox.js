// The context of V8 in which one room runs. It has globals of its own, so that none passes data to another room, and
// nothing of Node. The module "linkstead" in it is the JavaScript that QuickJS runs too.

import { Script, constants, createContext } from "node:vm";

import { bindDecoder } from "./codec/decoders.js";
import { Freezer } from "./freezer.js";
import { STANDARD } from "./standard.js";
import { Misuse } from "./values.js";

/** The built-in classes of a room, as they were before its code ran. @typedef {Pick<typeof globalThis, typeof CLASSES[number]>} Realm */
/** Serves a call of js/calls.d.ts. @typedef {(name: string, first: unknown, second: unknown, third: unknown) => unknown} Host */

/**
 * The options of a match type, as js/match-types.js lists them.
 * @typedef {{ name: string, messages: Record<string, string>, functions: string[], durationMax?: string }} Declaration
 */

/**
 * The exports of js/entries.js that a room uses.
 * @typedef {object} Entries
 * @property {{ matches: Declaration[], modules: { pushes: string[] }[] }} declared
 * @property {Map<string, Function>} functions
 * @property {object} playContext
 * @property {(bundle: unknown) => void} load
 * @property {(type: string, rule: string, state: unknown, first?: unknown, second?: unknown) => unknown} play
 * @property {(thrown: unknown) => boolean} isGameError
 * @property {(thrown: unknown) => string} describeThrown
 * @property {() => void} notePromise
 * @property {(value: unknown) => unknown} clone
 * @property {{ areOmitted: boolean }} stacks
 */

const CLASSES = /** @type {const} */ (["Object", "Array", "Map", "Set", "Uint8Array", "TypeError"]);

/** The compiled files of js/. */
export class Runtime {
  #sources;
  /** @type {Map<string, Script>} */
  #scripts = new Map();

  /** @param {Record<string, string>} sources by their paths in the crate */
  constructor(sources) {
    this.#sources = sources;
  }

  /** Loads it into a context. @param {object} context @param {object} environment that of js/environment.d.ts @returns {Entries} */
  start(context, environment) {
    /** @param {string} file */
    const parse = (file) => new Script(`(function (require, module) {"use strict";${this.#sources[`js/${file}`]}\n})`, { filename: `linkstead/${file}` });
    const compile = (/** @type {string} */ file) => this.#scripts.getOrInsertComputed(file, parse).runInContext(context);

    /** @type {{ exports?: Function }} */
    const boot = {};
    compile("boot.js")(undefined, boot);
    return boot.exports?.(compile, environment);
  }
}

export class Sandbox {
  // Without the constant, each use of a global would call into Node.
  #context = createContext(constants.DONT_CONTEXTIFY);
  realm = /** @type {Realm} */ (Object.fromEntries(CLASSES.map((name) => [name, this.#context[name]])));
  freezer = new Freezer(this.realm.Object);
  /** The number of promises that rules have made, and whose work has yet to run. */
  promises = 0;
  #version;

  /**
   * @param {Runtime} runtime
   * @param {import("./version.js").Version} version
   * @param {Host} roomHost
   */
  constructor(runtime, version, roomHost) {
    this.#version = version;
    const context = this.#context;

    /** @type {Host} */
    const host = (name, first, second, third) => {
      try {
        return Object.hasOwn(STANDARD, name) ? STANDARD[name](this.realm, first, second, third) : roomHost(name, first, second, third);
      } catch (error) {
        throw error instanceof Misuse ? new this.realm.TypeError(error.message) : error;
      }
    };

    // They would show the host's clock or its garbage collection, or run a room's code outside its requests.
    for (const name of ["Temporal", "WeakRef", "FinalizationRegistry"]) Reflect.deleteProperty(context, name);
    context.performance = Object.assign(this.realm.Object(), { now: () => host("elapsed", undefined, undefined, undefined) });

    // A room has its top level to itself, and its state has no read-only copies.
    this.entries = runtime.start(context, { host, kitNames: [], shallow: (/** @type {Function} */ work) => work() });
  }

  /** Runs the top level of the game's files. */
  loadBundle() {
    this.entries.load(this.#version.bundle.runInContext(this.#context));
  }

  /** @param {string} message @returns {import("./codec/decoders.js").Decoder<unknown>} */
  decoder(message) {
    const create = this.#version.decoderScript(message).runInContext(this.#context);
    return bindDecoder(create, (bytes) => new this.realm.Uint8Array(bytes), this.#version.isCurrent);
  }

  /** Returns a copy whose objects have this room's prototypes. @param {unknown} value @returns {unknown} */
  adopt(value) {
    return this.entries.clone(value);
  }
}
