// Reads the plain values that a rule passes, with the checks and the texts of src/values.rs. Nothing is converted
// silently.

/** A bad value from a rule, or bad bytes from a client. A rule gets it as a `TypeError`. */
export class Misuse extends Error {}

/** The least and the greatest value of each type of integer. */
const RANGES = {
  i32: [-(2n ** 31n), 2n ** 31n - 1n],
  u32: [0n, 2n ** 32n - 1n],
  i64: [-(2n ** 63n), 2n ** 63n - 1n],
  u64: [0n, 2n ** 64n - 1n],
};

/**
 * Returns the name of a value's built-in class. Unlike `instanceof`, it works for the values of every room.
 * @param {unknown} value
 */
export function kindOf(value) {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/**
 * Adds the name of the field or the argument that has the bad value.
 * @param {unknown} error
 * @param {string} name
 */
export function within(error, name) {
  if (error instanceof Misuse && name) error.message = `${name}: ${error.message}`;
  return error;
}

/** @param {string} what @param {unknown} value */
export function expected(what, value) {
  /** @type {string} */
  let kind = typeof value;
  if (kind === "number") kind = "a number";
  if (value === null) kind = "null";
  if (Array.isArray(value)) kind = "array";
  return new Misuse(`expected ${what}, got ${kind}`);
}

/**
 * Reads a `bigint` or a safe integer.
 * @param {unknown} value
 * @param {keyof typeof RANGES} type
 */
export function integer(value, type) {
  if (typeof value !== "number" && typeof value !== "bigint") throw expected("an integer", value);
  if (Number.isFinite(value) && Math.abs(Number(value)) > Number.MAX_SAFE_INTEGER) {
    throw new Misuse(`${value} may be inexact; use a bigint`);
  }

  const [min, max] = RANGES[type];
  const isInteger = typeof value === "bigint" || Number.isInteger(value);
  if (!isInteger || value < min || value > max) throw new Misuse(`${value} is no integer in the range of ${type}`);
  return BigInt(value);
}

/** @param {unknown} value */
export function int32(value) {
  return typeof value === "number" && (value | 0) === value ? value | 0 : Number(integer(value, "i32"));
}

/** @param {unknown} value */
export function uint32(value) {
  return typeof value === "number" && value >>> 0 === value ? value >>> 0 : Number(integer(value, "u32"));
}

/** @param {unknown} value */
export function number(value) {
  if (typeof value !== "number") throw expected("a number", value);
  return value;
}

/**
 * Reads a number, and rounds it to 32 bits.
 * @param {unknown} value
 */
export function float(value) {
  const short = Math.fround(number(value));
  if (Math.abs(short) === Infinity && short !== value) throw new Misuse("the number is too large for a float; use a double");
  return short;
}

/** @param {unknown} value */
export function boolean(value) {
  if (typeof value !== "boolean") throw expected("a boolean", value);
  return value;
}

/** @param {unknown} value */
export function text(value) {
  if (typeof value !== "string") throw expected("a string", value);
  return value;
}

/** @param {unknown} value */
export function bytes(value) {
  if (!ArrayBuffer.isView(value) || kindOf(value) !== "Uint8Array") throw expected("a Uint8Array", value);
  return /** @type {Uint8Array} */ (value);
}

/** @param {unknown} value @returns {unknown[]} */
export function array(value) {
  if (!Array.isArray(value)) throw expected("an array", value);
  return value;
}

/** @param {unknown} value */
export function map(value) {
  if (kindOf(value) !== "Map") throw expected("a Map", value);

  const entries = /** @type {Map<unknown, unknown>} */ (value);
  const [property] = Object.keys(entries);
  if (property !== undefined) throw new Misuse(`the Map has the property ${property}, which is no entry; use \`set\``);
  return entries;
}
