// What the top level of a game's files declares. Rust reads the lists as its manifest, and calls the functions by their keys.

const { isDeclaring, isFirst } = require("./environment.js");
const { kindOf } = require("./values.js");

/** @type {Record<string, any[]>} */
const declared = { modules: [], tables: [], data: [], work: [], routes: [], hooks: [], matches: [], bots: [], invariants: [], counters: [] };
/** A wrapper has the game's own function as `declared`. @type {Map<string, Function & { declared?: Function }>} */
const functions = new Map();
let isLoading = true;

/** @param {string | undefined} list @param {unknown} declaration @param {Record<string, any>} code its functions by their keys */
function declare(list, declaration, code = {}) {
  if (!isLoading) throw new Error("declare modules, tables and timers at the top level of a file");
  if (list) declared[list].push(declaration);

  for (const [key, run] of Object.entries(code)) {
    if (functions.has(key)) throw new Error(`${key} is declared twice`);
    if (typeof run !== "function") throw new TypeError(`${key} needs a function`);
    functions.set(key, run);
  }
}

function endLoading() {
  isLoading = false;
}

/** Returns the `code` of a declaration whose function runs inside another. @param {string} key @param {unknown} run @param {Function} wrapper */
function wrap(key, run, wrapper) {
  if (typeof run !== "function") throw new TypeError(`${key} needs a function`);
  return { [key]: Object.assign(wrapper, { declared: run }) };
}

/** Adds the checks of its arguments to a function of the API. One VM makes them for all. @param {string} name @param {Function} run */
function checked(name, run) {
  if (!isDeclaring || isFirst) return run;

  return (/** @type {any[]} */ ...values) => {
    for (const value of values) checkOptions(name, value, 0);
    // The body of a generator would never run.
    if ([...values, ...values.flatMap((it) => Object.values(it ?? {}))].some((it) => kindOf(it).endsWith("GeneratorFunction"))) {
      throw new TypeError(`${name}: a generator is never run; remove the * of the function`);
    }
    return run(...values);
  };
}

/** JSON would make a value of another class an empty object. @param {string} name @param {unknown} value @param {number} depth */
function checkOptions(name, value, depth) {
  if (value instanceof Error || typeof value !== "object" || !value || depth > 8) return;
  if (!["Object", "Array"].includes(kindOf(value))) throw new TypeError(`${name}: expected an object or an array, got ${kindOf(value)}`);
  for (const [key, member] of Object.entries(value)) checkOptions(`${name}: ${key}`, member, depth + 1);
}

/** @param {string} name */
function snakeCase(name) {
  return name.replace(/([a-z0-9])([A-Z])/g, "$1_$2").toLowerCase();
}

module.exports = { declared, functions, declare, endLoading, wrap, checked, snakeCase };
