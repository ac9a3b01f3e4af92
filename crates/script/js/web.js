// The globals of the web that need no I/O. They are loaded at the first use of one.

const { host } = require("./environment.js");
const { kindOf } = require("./values.js");

/** Stands for a `DOMException`. @type {(name: string, message: string) => Error} */
const named = (name, message) => Object.assign(new Error(message), { name });

/** @param {any} source */
function bytesOf(source) {
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
  if (source instanceof ArrayBuffer) return new Uint8Array(source);
  throw new TypeError(`expected bytes, got ${kindOf(source)}`);
}

class TextEncoder {
  encoding = "utf-8";

  encode(text = "") {
    return host("encodeUtf8", `${text}`);
  }
}

class TextDecoder {
  encoding = "utf-8";

  constructor(label = "utf-8", { fatal = false, ignoreBOM = false } = {}) {
    if (!/^\s*utf-?8\s*$/i.test(label)) throw new RangeError(`scripts decode only UTF-8, and not ${label}`);
    this.fatal = Boolean(fatal);
    this.ignoreBOM = Boolean(ignoreBOM);
  }
  decode(source = new Uint8Array(), { stream = false } = {}) {
    if (stream) throw new RangeError("scripts cannot decode a stream; join its parts first");
    const text = host("decodeUtf8", bytesOf(source), this.fatal);
    return text.startsWith("\ufeff") && !this.ignoreBOM ? text.slice(1) : text;
  }
}

/** @param {unknown} text */
function btoa(text) {
  if (/[\u0100-\uffff]/.test(`${text}`)) throw named("InvalidCharacterError", "btoa takes only Latin-1; encode the text as UTF-8 first");
  return /** @type {any} */ (Uint8Array.from(`${text}`, (character) => character.charCodeAt(0))).toBase64();
}

/** @param {unknown} text */
function atob(text) {
  try {
    return Array.from(/** @type {any} */ (Uint8Array).fromBase64(`${text}`), (byte) => String.fromCharCode(byte)).join("");
  } catch (error) {
    throw error instanceof SyntaxError ? named("InvalidCharacterError", "atob needs Base64") : error;
  }
}

/** It does not recurse, since linked objects may be deeper than the stack. @param {unknown} root */
function clone(root) {
  /** @type {Map<any, any>} */
  const copies = new Map();
  const copy = copyOf(root, copies);
  // The loop also visits the entries that it adds.
  for (const [value, empty] of copies) copyMembers(value, empty, copies);
  return copy;
}

/** Returns the copy of a value, which may still lack its members. @type {(value: any, copies: Map<object, any>) => any} */
function copyOf(value, copies) {
  if (typeof value === "function" || typeof value === "symbol") throw named("DataCloneError", `a ${typeof value} cannot be cloned`);
  if (typeof value !== "object" || !value) return value;

  if (!copies.has(value)) copies.set(value, emptyCopy(value, copies));
  return copies.get(value);
}

/** @type {(value: any, copy: any, copies: Map<object, any>) => void} */
function copyMembers(value, copy, copies) {
  if (copy instanceof Map) for (const [key, item] of value) copy.set(copyOf(key, copies), copyOf(item, copies));
  if (copy instanceof Set) for (const item of value) copy.add(copyOf(item, copies));
  if (copy instanceof Error && "cause" in value) copy.cause = copyOf(value.cause, copies);
  if (kindOf(copy) !== "Object" && !Array.isArray(copy)) return;

  // An assignment of `__proto__` would set the prototype.
  for (const key of Object.keys(value)) {
    Object.defineProperty(copy, key, { value: copyOf(value[key], copies), writable: true, enumerable: true, configurable: true });
  }
}

/** Returns a copy without the members. @type {(value: any, copies: Map<object, any>) => any} */
function emptyCopy(value, copies) {
  const kind = kindOf(value);
  const Type = /** @type {any} */ (globalThis)[kind];
  if (ArrayBuffer.isView(value)) return new Type(copyOf(value.buffer, copies), value.byteOffset, /** @type {any} */ (value).length ?? value.byteLength);
  if (["Object", "Map", "Set"].includes(kind)) return new Type();
  if (["Date", "RegExp"].includes(kind)) return new Type(value);
  if (["Boolean", "Number", "String", "BigInt"].includes(kind)) return Object(value.valueOf());
  if (kind === "Array") return new Array(value.length);
  if (kind === "ArrayBuffer") return value.slice(0);
  if (kind !== "Error") throw named("DataCloneError", `a ${kind} cannot be cloned`);

  const Known = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError].find((it) => it.name === value.name) ?? Error;
  return Object.assign(new Known(value.message), { stack: value.stack });
}

/** One that the top level has made is frozen, which does not reach its private fields. @param {object} object */
function checkUnfrozen(object) {
  if (Object.isFrozen(object)) throw new TypeError(`this ${kindOf(object)} is read-only; change a copy`);
}

/** Updates the URL of a list of parameters. @type {WeakMap<URLSearchParams, (query: string) => void>} */
const owners = new WeakMap();
/** @type {(parameters: URLSearchParams, query: string) => void} */
let parseInto;

class URLSearchParams {
  /** @type {string[][]} */
  #pairs = [];

  static {
    parseInto = (parameters, query) => void (parameters.#pairs = host("parseQuery", query.replace(/^\?/, "")));
  }
  /** @param {any} given */
  constructor(given = "") {
    if (typeof given !== "object" || !given) parseInto(this, `${given}`);
    else if (given[Symbol.iterator]) this.#pairs = Array.from(given, (pair) => Array.from(pair, String));
    else this.#pairs = Object.entries(given).map((pair) => pair.map(String));
    if (this.#pairs.some((pair) => pair.length !== 2)) throw new TypeError("each parameter must be a name and a value");
  }

  /** @param {string[][]} pairs */
  #update(pairs) {
    checkUnfrozen(this);
    this.#pairs = pairs;
    owners.get(this)?.(this.toString());
  }
  /** @type {(name: unknown, value?: unknown) => string[][]} */
  #matching(name, value) {
    return this.#pairs.filter((pair) => pair[0] === `${name}` && (value === undefined || pair[1] === `${value}`));
  }

  get size() {
    return this.#pairs.length;
  }
  /** @type {(name: unknown, value: unknown) => void} */
  append(name, value) {
    checkUnfrozen(this);
    this.#pairs.push([`${name}`, `${value}`]);
    this.#update(this.#pairs);
  }
  /** @type {(name: unknown, value?: unknown) => void} */
  delete(name, value) {
    const removed = new Set(this.#matching(name, value));
    this.#update(this.#pairs.filter((pair) => !removed.has(pair)));
  }
  /** @param {unknown} name */
  get(name) {
    return this.getAll(name)[0] ?? null;
  }
  /** @param {unknown} name */
  getAll(name) {
    return this.#matching(name).map((pair) => pair[1]);
  }
  /** @type {(name: unknown, value?: unknown) => boolean} */
  has(name, value) {
    return this.#matching(name, value).length > 0;
  }
  /** @type {(name: unknown, value: unknown) => void} */
  set(name, value) {
    const [first] = this.#matching(name);
    if (!first) return this.append(name, value);

    checkUnfrozen(this);
    first[1] = `${value}`;
    this.#update(this.#pairs.filter((pair) => pair === first || pair[0] !== first[0]));
  }
  sort() {
    this.#update(this.#pairs.toSorted(([one], [other]) => Number(one > other) - Number(one < other)));
  }
  /** @type {(visit: Function, self?: unknown) => void} */
  forEach(visit, self) {
    for (const [name, value] of this) visit.call(self, value, name, this);
  }
  entries() {
    return this.#pairs.map((pair) => [...pair]).values();
  }
  keys() {
    return this.#pairs.map((pair) => pair[0]).values();
  }
  values() {
    return this.#pairs.map((pair) => pair[1]).values();
  }
  [Symbol.iterator]() {
    return this.entries();
  }
  get [Symbol.toStringTag]() {
    return "URLSearchParams";
  }
  /** @returns {string} */
  toString() {
    return host("formatQuery", this.#pairs);
  }
}

class URL {
  /** @type {Record<string, string>} */
  #parts;
  /** @type {URLSearchParams | undefined} */
  #parameters;

  static {
    for (const part of ["href", "protocol", "username", "password", "host", "hostname", "port", "pathname", "search", "hash"]) {
      Object.defineProperty(this.prototype, part, {
        get() {
          return this.#parts[part];
        },
        set(value) {
          checkUnfrozen(this);
          this.#parts = part === "href" ? new URL(value).#parts : host("changeUrl", this.#parts.href, part, `${value}`);
          if (this.#parameters) parseInto(this.#parameters, this.#parts.search);
        },
      });
    }
  }
  /** @type {(text: unknown, base?: unknown) => boolean} */
  static canParse(text, base) {
    return Boolean(host("parseUrl", `${text}`, base === undefined ? base : `${base}`));
  }
  /** @type {(text: unknown, base?: unknown) => URL | null} */
  static parse(text, base) {
    return URL.canParse(text, base) ? new URL(text, base) : null;
  }
  /** @param {unknown} text @param {unknown} [base] */
  constructor(text, base) {
    this.#parts = host("parseUrl", `${text}`, base === undefined ? base : `${base}`);
    if (!this.#parts) throw new TypeError("Invalid URL");
  }

  get origin() {
    return this.#parts.origin;
  }
  get searchParams() {
    if (this.#parameters) return this.#parameters;

    this.#parameters = new URLSearchParams(this.#parts.search);
    owners.set(this.#parameters, (query) => (this.#parts = host("changeUrl", this.#parts.href, "search", query)));
    return this.#parameters;
  }
  get [Symbol.toStringTag]() {
    return "URL";
  }
  toString() {
    return this.#parts.href;
  }
  toJSON() {
    return this.#parts.href;
  }
}

const crypto = {
  /** @param {any} array */
  getRandomValues(array) {
    if (!/(Int|Uint)\d+(Clamped)?Array$/.test(kindOf(array))) throw named("TypeMismatchError", "getRandomValues needs an array of integers");
    if (array.byteLength > 65_536) throw named("QuotaExceededError", "getRandomValues fills at most 65,536 bytes");

    const bytes = bytesOf(array);
    for (let at = 0, word = 0; at < bytes.length; at++, word >>>= 8) {
      if (at % 4 === 0) word = host("below", 2 ** 32, true);
      bytes[at] = word;
    }
    return array;
  },
  randomUUID() {
    const bytes = crypto.getRandomValues(new Uint8Array(16));
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    return bytes.toHex().replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  },
};

module.exports = { TextEncoder, TextDecoder, URL, URLSearchParams, atob, btoa, crypto, structuredClone: (/** @type {any} */ value) => clone(value) };
