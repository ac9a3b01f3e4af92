// Makes the change of a copy, which would not be stored, a `TypeError`.

const { host, isCurrent } = require("./environment.js");

/** Bytes cannot be frozen, so each is kept with a copy until the next check. @type {[Uint8Array, Uint8Array][]} */
let watched = [];

/** Returns properties that hide an object's methods, since freezing does not stop those. @param {string[]} names @param {string} mistake */
function refusing(names, mistake) {
  const value = () => {
    throw new TypeError(mistake);
  };
  return Object.fromEntries(names.map((name) => [name, { value }]));
}

const MAP_CHANGES = ["set", "delete", "clear", "getOrInsert", "getOrInsertComputed"];
const READ_ONLY_MAP = refusing(MAP_CHANGES, "this Map is read-only; change a record through `edit`");

/** Freezes a message. Code of 1859de7 may change such a copy, and then put it. @template T @param {T} value */
function readOnly(value) {
  if (isCurrent && typeof value === "object" && value) freeze(value);
  return value;
}

/** @param {any} value */
function freeze(value) {
  if (value instanceof Uint8Array) return void (value.length > 0 && watched.push([value, value.slice()]));
  if (Object.isFrozen(value)) return;

  const members = value instanceof Map ? Object.defineProperties(value, READ_ONLY_MAP).values() : Object.values(value);
  Object.freeze(value);
  for (const member of members) if (typeof member === "object" && member) freeze(member);
}

/** Throws if read-only bytes have changed since the last call. */
function checkBytes() {
  if (watched.length === 0) return;

  const hasChanged = watched.some(([bytes, copy]) => !host("areEqual", bytes, copy));
  forgetBytes();
  if (hasChanged) throw new TypeError("the bytes of a read-only record were changed; change a record through `edit`, or change a copy");
}

function forgetBytes() {
  if (watched.length > 0) watched = [];
}

module.exports = { MAP_CHANGES, refusing, readOnly, checkBytes, forgetBytes };
