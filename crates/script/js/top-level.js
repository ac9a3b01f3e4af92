// Keeps what the top level of a game's files has made from carrying anything between calls. Objects are frozen. What
// cannot be frozen is put back after each call, and an assigned variable costs the VM.
//
// It reaches neither the variables inside a function, nor private fields. It leaves packages alone, which need their caches.

const { MAP_CHANGES, refusing } = require("./read-only.js");
const { kindOf } = require("./values.js");

/**
 * The game's variables. `differ` compares them with an earlier result of `read`. `literals` are those that begin as `{ … }`.
 * @typedef {{ names: string[], literals: string[], read: () => unknown[], differ: (values: unknown[]) => boolean }} Variables
 */

/** The methods that change an object of each class. @type {Record<string, string[]>} */
const CHANGES = {
  Map: MAP_CHANGES,
  Set: ["add", "delete", "clear"],
  WeakMap: MAP_CHANGES,
  WeakSet: ["add", "delete"],
  Date: Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith("set")),
  Generator: ["next", "return", "throw"],
};

/** @type {(() => void)[]} */
const resets = [];
/** @type {() => string | undefined} */
let findAssigned = () => undefined;

/** @param {Variables} variables @param {number[][]} packageLines the first line of each part that is not the game's, and the line after it */
function seal(variables, packageLines) {
  /** @param {any} run */
  const isForeign = (run) => {
    if (typeof run !== "function" || run.fileName === undefined) return false;
    return run.fileName !== "game.js" || packageLines.some(([first, end]) => run.lineNumber >= first && run.lineNumber < end);
  };

  const values = variables.read();
  const literals = new Set(variables.literals.map((name) => values[variables.names.indexOf(name)]));
  // Packages begin the names of their globals with an underscore.
  const ownGlobals = Object.entries(globalThis).flatMap(([name, value]) => (name.startsWith("_") ? [] : [value]));

  const found = new Set([...values, ...ownGlobals]);
  // The loop also visits the objects that it finds.
  for (const value of found) {
    if (Object(value) !== value) continue;
    for (const member of freeze(value, isForeign, literals.has(value))) if (Object(member) === member) found.add(member);
  }

  const globals = Object.values(globalThis);
  findAssigned = () => {
    const now = Object.values(globalThis);
    if (now.length !== globals.length || now.some((value, at) => value !== globals[at])) return "globalThis";
    if (!variables.differ(values)) return undefined;

    const present = variables.read();
    return variables.names.find((_, at) => !Object.is(present[at], values[at]));
  };
}

/**
 * Returns the members of the object, or none if it is not the game's.
 * @param {any} value
 * @param {(run: unknown) => boolean} isForeign
 * @param {boolean} isLiteral the game has made it, even if it holds a package's function
 * @returns {unknown[]}
 */
function freeze(value, isForeign, isLiteral) {
  const kind = kindOf(value);
  if (kind === "RegExp") return keepPosition(value);
  if (kind === "ArrayBuffer") return keepBytes(value);
  if (ArrayBuffer.isView(value)) return [value.buffer];
  if (kind === "URL" || kind === "URLSearchParams") return [Object.freeze(value).searchParams];
  if (Array.isArray(value)) return /** @type {unknown[]} */ (Object.freeze(value));

  const isBuiltIn = typeof value === "function" ? value.fileName === undefined : !(kind in CHANGES) && kind !== "Object";
  if (isBuiltIn || isForeign(typeof value === "function" ? value : Object.getPrototypeOf(value)?.constructor)) return [];

  const properties = Object.values(Object.getOwnPropertyDescriptors(value)).filter((it) => it.enumerable);
  if (value === globalThis || (!isLiteral && properties.some((it) => isForeign(it.get ?? it.value)))) return [];

  if (kind in CHANGES && Object.isExtensible(value)) {
    const mistake = `this ${kind} of a file's top level is read-only, since calls would share it; keep state in records`;
    Object.defineProperties(value, refusing(CHANGES[kind], mistake));
  }
  Object.freeze(value);

  const members = properties.map((it) => it.value);
  return kind === "Map" || kind === "Set" ? [...members, ...value.keys(), ...value.values()] : members;
}

/** @param {RegExp} expression */
function keepPosition(expression) {
  const { lastIndex } = expression;
  if ((expression.global || expression.sticky) && !Object.isFrozen(expression)) resets.push(() => (expression.lastIndex = lastIndex));
  return [];
}

/** @param {ArrayBuffer} buffer */
function keepBytes(buffer) {
  const bytes = new Uint8Array(buffer);
  const copy = bytes.slice();
  resets.push(() => bytes.set(copy));
  return [];
}

/** Prepares the next call. Returns the name of a variable that the last one has assigned. */
function resetTopLevel() {
  for (const reset of resets) reset();
  return findAssigned();
}

module.exports = { seal, resetTopLevel };
