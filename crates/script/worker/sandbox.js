// The context of V8 in which one room runs. It has globals of its own, so that none passes data to another room, and
// nothing of Node. The module "linkstead" in it is the JavaScript that QuickJS runs too.

import { Script, constants, createContext } from "node:vm";

import { bindDecoder } from "./codec/decoders.js";
import { Freezer } from "./freezer.js";
import { STANDARD } from "./standard.js";
import { Misuse } from "./values.js";

/** The built-in classes of a room, as they were before its code ran. @typedef {Pick<typeof globalThis, typeof CLASSES[number]>} Realm */
/** Serves a call of js/runtime.js. @typedef {(name: string, first: unknown, second: unknown, third: unknown) => unknown} Host */

/**
 * The options of a match type, as js/runtime.js lists them.
 * @typedef {{ name: string, messages: Record<string, string>, functions: string[], durationMax?: string }} Declaration
 */

/**
 * The entries of js/runtime.js and js/checks.js that a room uses.
 * @typedef {object} Entries
 * @property {{ matches: Declaration[], modules: { pushes: string[] }[] }} declared
 * @property {Map<string, Function>} functions
 * @property {object} playContext
 * @property {(bundle: unknown) => void} load
 * @property {(type: string, rule: string, state: unknown, first?: unknown, second?: unknown) => unknown} play
 * @property {(thrown: unknown) => boolean} isGameError
 * @property {(thrown: unknown) => string} describeThrown
 * @property {() => void} notePromise
 * @property {boolean} isApplyingInput
 */

const CLASSES = /** @type {const} */ (["Object", "Array", "Map", "Set", "Uint8Array", "TypeError"]);

/** The compiled files of js/. */
export class Runtime {
  #scripts;

  /** @param {Record<string, string>} sources by their paths in the crate */
  constructor(sources) {
    const compile = (/** @type {string} */ file) => {
      const factory = file === "runtime.js" ? "createRuntime" : "create";
      const code = `(() => {"use strict";${sources[`js/${file}`]}\nreturn ${factory}; })()`;
      return /** @type {const} */ ([file, new Script(code, { filename: `linkstead/${file}` })]);
    };
    this.#scripts = new Map(["runtime.js", "work.js", "checks.js", "testing.js", "web.js", "intl.js"].map(compile));
  }

  /** Returns the function that a file defines. @param {string} file @param {object} context @returns {Function} */
  load(file, context) {
    return this.#scripts.get(file)?.runInContext(context);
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
  #load;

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
        return name.startsWith("standard.") ? STANDARD[name](this.realm, first, second, third) : roomHost(name, first, second, third);
      } catch (error) {
        throw error instanceof Misuse ? new this.realm.TypeError(error.message) : error;
      }
    };

    // They would show the host's clock or its garbage collection, or run a room's code outside its requests.
    for (const name of ["Temporal", "WeakRef", "FinalizationRegistry"]) Reflect.deleteProperty(context, name);
    context.performance = Object.assign(this.realm.Object(), { now: () => host("elapsed", undefined, undefined, undefined) });

    const load = (/** @type {string} */ file) => runtime.load(file, context);
    this.#load = load;
    const options = { isDated: true, parseDate: context.Date.parse, load, shallow: (/** @type {Function} */ work) => work() };
    /** @type {Entries} */
    this.entries = load("runtime.js")(host, []);
    load("work.js")(host, this.entries);
    load("checks.js")(host, this.entries, options);
    load("testing.js")(this.entries, options);
  }

  /** Runs the top level of the game's files. */
  loadBundle() {
    this.entries.load(this.#version.bundle.runInContext(this.#context));
  }

  /** @param {string} message @returns {import("./codec/decoders.js").Decoder<unknown>} */
  decoder(message) {
    const create = this.#version.decoderScript(message).runInContext(this.#context);
    return bindDecoder(create, (bytes) => new this.realm.Uint8Array(bytes));
  }

  /** Returns a copy whose objects have this room's prototypes. @param {unknown} value @returns {unknown} */
  adopt(value) {
    return this.#load("web.js")().structuredClone(value);
  }
}
