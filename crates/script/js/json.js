// JSON for services, routes and the kit. A value that JSON would change is refused.

const { entriesOf, kindOf } = require("./values.js");

const { rawJSON } = /** @type {JSON & { rawJSON(text: string): unknown }} */ (JSON);

/** @param {unknown} value @param {(number: bigint | number) => unknown} large converts an integer beyond 2^53 */
function toJson(value, large = (number) => (typeof number === "bigint" ? `${number}` : number)) {
  /** @param {string} key @param {any} it */
  function plain(key, it) {
    const kind = kindOf(it);
    if (kind === "BigInt") return Number.isSafeInteger(Number(it)) ? Number(it) : large(BigInt(it));
    if (kind === "Number" && Number.isFinite(Number(it))) return Math.abs(it) > Number.MAX_SAFE_INTEGER ? large(Number(it)) : it;
    if (kind === "Map") return objectOf(it);
    if (kind === "Set" || (ArrayBuffer.isView(it) && kind !== "DataView")) return [...it];
    if (kind === "Array" && it.some((/** @type {unknown} */ item) => typeof item === "function")) throw new TypeError(`${key}: a function has no form in JSON`);
    if (["Object", "Array", "String", "Boolean", "Null", "Undefined"].includes(kind)) return it;
    // A method of a plain object is no data.
    if (kind === "Function" && key) return undefined;
    throw new TypeError(`${key || "the value"}: ${kind === "Number" ? it : `a ${kind}`} has no form in JSON`);
  }

  const json = JSON.stringify(value, plain) ?? "null";
  // Half an emoji is written as an escape, which Rust refuses. Records and replies repair it in the same way.
  return json.includes("\\ud") ? json.replace(/\\(?:ud[89a-f]..|.)/g, (escape) => (escape.length > 2 ? "\uFFFD" : escape)) : json;
}

/** @param {Map<unknown, unknown>} map */
function objectOf(map) {
  const entries = entriesOf(map);
  if (entries.some(([key]) => Object(key) === key || typeof key === "symbol")) throw new TypeError("a key in JSON is a text or a number");

  const object = Object.fromEntries(entries);
  if (Object.keys(object).length < map.size) throw new TypeError("two keys of the Map are the same text in JSON");
  return object;
}

/** Writes such a number with an exponent, so that `parseJson` returns no `bigint` for it. @param {bigint | number} number */
function exact(number) {
  return rawJSON(typeof number === "bigint" ? `${number}` : number.toExponential());
}

/** @param {unknown} value */
function toExactJson(value) {
  return toJson(value, exact);
}

/** A service would round a larger integer. @param {unknown} value */
function toServiceJson(value) {
  return toJson(value, (number) => {
    if (typeof number === "bigint" && (number < -(2n ** 63n) || number >= 2n ** 64n)) throw new TypeError(`${number} has more than 64 bits; pass it as a text`);
    return exact(number);
  });
}

/** Reads an integer beyond 2^53 as a bigint. @param {string} json @returns {any} */
function parseJson(json) {
  /** @type {(key: string, value: unknown, context?: { source?: string }) => unknown} */
  const revive = (_, value, { source = "" } = {}) => (/^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value);
  return /\d{16}/.test(json) ? JSON.parse(json, revive) : JSON.parse(json);
}

module.exports = { toJson, toExactJson, toServiceJson, parseJson };
