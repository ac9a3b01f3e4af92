// Checks the values that a script passes. Most values of a wrong class would otherwise count as empty.

const { isFirst, isLenient } = require("./environment.js");

/** Returns the name of a value's built-in class. @param {unknown} value */
function kindOf(value) {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Throws, except in the rules of a match that has accepted this mistake before. @param {string} mistake */
function refuse(mistake) {
  if (!isLenient) throw new TypeError(mistake);
}

/** @template T @param {string} what @param {T} options @param {string[]} names the properties that it may have */
function only(what, options, names) {
  if (kindOf(options) !== "Object") throw new TypeError(`${what}: expected an object with ${names.join(", ")}`);

  const other = Object.keys(/** @type {object} */ (options)).find((name) => !names.includes(name));
  if (other !== undefined) throw new TypeError(`${what}: ${other} is none of ${names.join(", ")}`);
  return options;
}

/** @param {Map<unknown, unknown>} map */
function entriesOf(map) {
  for (const name of isFirst ? [] : Object.keys(map)) throw new TypeError(`the Map has the property ${name}, which is no entry; use \`set\``);
  return [...map];
}

/** Returns the names and values of a `Map` or an object. @param {any} value @returns {[any, any][]} */
function pairsOf(value) {
  if (value instanceof Map) return entriesOf(value);
  if (kindOf(value) !== "Object") throw new TypeError(`expected an object or a Map, got ${kindOf(value)}`);

  for (let type = Object.getPrototypeOf(value); type && type !== Object.prototype; type = Object.getPrototypeOf(type)) {
    const inherited = Object.entries(Object.getOwnPropertyDescriptors(type)).find(([, it]) => typeof it.value !== "function");
    if (inherited) throw new TypeError(`${inherited[0]} is a getter or inherited; pass a plain object or a Map`);
  }
  return Object.entries(value);
}

/** Sets a property as the built-in ones are. @param {object} target @param {string} name @param {unknown} value */
function define(target, name, value) {
  Object.defineProperty(target, name, { value, writable: true, configurable: true });
}

module.exports = { kindOf, refuse, only, entriesOf, pairsOf, define };
