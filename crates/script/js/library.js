// Completes the standard library, and makes its results true and the same on every host. Its larger parts are loaded at
// their first use.

const { host, isFirst, isLenient, shallow } = require("./environment.js");
const { define } = require("./values.js");
require("./dates.js");

const WEB = /** @type {const} */ (["TextEncoder", "TextDecoder", "URL", "URLSearchParams", "atob", "btoa", "crypto", "structuredClone"]);
const intl = () => require("./intl.js");
const web = () => require("./web.js");

const random = Object.freeze({
  /** @param {number} bound */
  below: (bound) => host("below", bound),
  /** @template T @param {T[]} items */
  pick: (items) => items[host("below", items.length, undefined, true)],
});
Math.random = () => host("below", 2 ** 52) / 2 ** 52;

/** @param {string} name @param {() => unknown} get */
function defineLazily(name, get) {
  const set = (/** @type {unknown} */ value) => define(globalThis, name, value);
  Object.defineProperty(globalThis, name, { get, set, configurable: true });
}

// Its search for cycles takes the square of the depth, and the engine cannot interrupt it.
const { stringify } = JSON;
define(JSON, "stringify", (/** @type {any} */ value, /** @type {any} */ replacer, /** @type {any} */ space) => shallow(() => stringify(value, replacer, space)));

if (!isFirst) {
  for (const name of WEB) defineLazily(name, () => web()[name]);

  // The bundler turns `**` into this call, also for a bigint.
  const { pow } = Math;
  define(Math, "pow", (/** @type {any} */ base, /** @type {any} */ power) => (typeof base === "bigint" ? base ** power : pow(base, power)));
}

/** @type {(type: any, name: string, run: (self: any, ...values: any[]) => unknown) => void} */
function localize({ prototype }, name, run) {
  define(prototype, name, /** @this {unknown} @param {unknown[]} values */ function (...values) {
    return run(this, ...values);
  });
}

if (!isLenient) {
  defineLazily("Intl", () => intl().Intl);
  for (const name of /** @type {const} */ (["toLocaleString", "toLocaleDateString", "toLocaleTimeString"])) {
    localize(Date, name, (date, locales, options) => intl()[name](date, locales, options));
  }
  for (const type of [Number, BigInt]) {
    localize(type, "toLocaleString", (number, locales, options) => intl().Intl.NumberFormat(locales, options).format(number));
  }
  for (const type of [Array, Object.getPrototypeOf(Uint8Array)]) {
    localize(type, "toLocaleString", (items, ...values) => Array.from(items, (/** @type {any} */ item) => item?.toLocaleString(...values) ?? "").join(","));
  }
  for (const name of /** @type {const} */ (["LowerCase", "UpperCase"])) {
    localize(String, `toLocale${name}`, (text, locales) => intl().localeOf(locales, ["en-US", "en-GB", "en-CA"]) && `${text}`[`to${name}`]());
  }
  localize(String, "localeCompare", () => intl().Intl.Collator());
}

/** @type {(bytes: any, encoding: string) => string | Uint8Array} */
function encoded(bytes, encoding) {
  if (encoding === "bytes") return bytes;
  if (encoding === "hex") return bytes.toHex();
  if (encoding !== "base64" && encoding !== "base64url") throw new TypeError("the encoding is hex, base64, base64url or bytes");
  return bytes.toBase64({ alphabet: encoding, omitPadding: encoding === "base64url" });
}

const hashes = {
  sha256: (/** @type {unknown} */ data, encoding = "hex") => encoded(host("sha256", data), encoding),
  hmacSha256: (/** @type {unknown} */ key, /** @type {unknown} */ data, encoding = "hex") => encoded(host("hmacSha256", key, data), encoding),
  timingSafeEqual: (/** @type {unknown} */ one, /** @type {unknown} */ other) => host("timingSafeEqual", one, other),
};

module.exports = { random, hashes, web };
