// Completes runtime.js: it finds lost promises and values of a wrong class, and makes the standard library give true
// results that are the same on every host. The rules of code in the first edition run without this file.

/**
 * @param {(name: string, ...values: any[]) => any} host
 * @param {any} entries those of runtime.js, which it changes
 * @param {{ isDated: boolean, isCurrent: boolean, isFresh: boolean, isDeclaring: boolean, parseDate: (text: string) => number, load: (file: string) => Function, shallow: (work: Function) => any }} options
 */
// eslint-disable-next-line @typescript-eslint/no-unused-vars -- Rust calls it.
function create(host, entries, { isDated, isCurrent, isFresh, isDeclaring, parseDate, load, shallow }) {
  /** @param {unknown} value */
  const kindOf = (value) => Object.prototype.toString.call(value).slice(8, -1);

  // Rejected promises, and the place of a failure.

  /** The reasons of the rejected promises that have no handler yet. @type {Map<unknown, unknown>} */
  let rejected = new Map();
  /** The key of the game's function that ran last. */
  let running = "";
  /** The first promise of a function that cannot wait. It is `undefined` outside such a function. @type {Error | null | undefined} */
  let promised;

  /** A bundle of an earlier runtime gets a warning. @param {string} mistake */
  function refuse(mistake, error = new TypeError(mistake)) {
    if (isDated) throw error;
    host("standard.warn", mistake);
  }

  /** @param {unknown} result */
  function checkResult(result) {
    if (result instanceof Error) refuse(`${running} has returned an error; throw it`);
    return result;
  }

  /** @type {(name: string, keyOf: (first: string, second: string) => string) => void} */
  function checkEntry(name, keyOf) {
    const run = entries[name];
    entries[name] = (/** @type {any[]} */ ...values) => {
      // An action may handle its own rejections later.
      const outer = rejected;
      rejected = new Map();
      running = keyOf(values[0], values[1]);
      promised = /** @type {Error | null} */ (null);
      try {
        const result = run(...values);
        for (const reason of rejected.values()) throw reason;
        // An async check that is not awaited counts as true.
        if (promised) refuse(promised.message, promised);
        return checkResult(result);
      } finally {
        rejected = outer;
        promised = undefined;
      }
    };
  }
  // Some other servers take a rule's result as the new state.
  const { play } = entries;
  entries.play = (/** @type {string} */ name, /** @type {string} */ rule, /** @type {any} */ state, /** @type {unknown} */ first, /** @type {unknown} */ second) => {
    const result = play(name, rule, state, first, second);
    if (result === undefined || result === state || rule === "init" || kindOf(result) !== "Object") return result;
    if (rule === "apply" && entries.declared.matches.find((/** @type {any} */ it) => it.name === name).messages.reply) return result;

    const keys = Object.keys(result);
    if (keys.length && keys.every((key) => key in state) && !Object.values(state).includes(result)) {
      refuse(`${name}.${rule} has returned a new state; change the state in place`);
    }
    return result;
  };

  checkEntry("call", (key) => key);
  checkEntry("attempt", () => running);
  checkEntry("play", (name, rule) => `${name}.${rule}`);
  checkEntry("show", (name) => `${name}.view`);

  const { begin } = entries;
  Object.assign(entries, {
    kindOf,
    tracesEdits: isFresh,
    freezesEdits: isDated,
    freezesReads: isCurrent,
    refuse,
    checkResult,
    /** @param {string} mistake */
    warnUnlessDated: (mistake) => isDated || (refuse(mistake), false),
    /** @type {(options: object, names: string[]) => void} */
    checkOptions(options, names) {
      for (const name of Object.keys(options)) if (!names.includes(name)) refuse(`${name} is none of ${names.join(", ")}`);
    },
    notePromise() {
      if (promised === null) promised = new TypeError(`${running} cannot wait, but has called async code; remove \`async\`, or await it in an action`);
    },
    /** Describes a thrown value. @param {unknown} thrown */
    describeThrown(thrown) {
      // A check in each method would slow every call.
      const isInRuntime = thrown instanceof TypeError && /^[^\n]*linkstead\.js/.test(thrown.stack ?? "");
      if (isInRuntime && /^not a function|^cannot read property '(size|has|call|edits|now)' of/.test(thrown.message)) {
        return "TypeError: pass the transaction `tx` as the first argument";
      }
      return (thrown instanceof Error || typeof thrown === "string" ? `${thrown}` : `the script has thrown ${inspect(thrown)}, which is no error`).toWellFormed();
    },
    /** @type {(key: string, value: any) => void} */
    begin: (key, value) => begin((running = key), value),
    /** @type {(promise: unknown, reason: unknown, isHandled: boolean) => unknown} */
    trackRejection: (promise, reason, isHandled) => (isHandled ? rejected.delete(promise) : rejected.set(promise, reason)),
    takeRejections() {
      const reasons = [...rejected.values()];
      rejected.clear();
      return reasons;
    },
    /** Returns the start of a function, by default of the one that ran last, as a frame of a stack trace. */
    lastFrame(key = running) {
      const run = entries.functions.get(key);
      const { fileName, lineNumber, columnNumber } = run?.declared ?? run ?? {};
      return `${fileName}:${lineNumber}:${columnNumber}`;
    },
  });

  // They throw in a turn-based match, so a copy of `play` must not read them.
  for (const name of ["tick", "seenTick"]) Object.defineProperty(entries.playContext, name, { get: () => host(name) });

  // Values of other classes. JSON would make most of them an empty object or null.

  /** @param {Map<unknown, unknown>} map */
  entries.checkMap = (map) => {
    for (const name of Object.keys(map)) throw new TypeError(`the Map has the property ${name}, which is no entry; use \`set\``);
    return map;
  };

  /** @param {any} value @param {(digits: string) => unknown} large converts an integer that a number cannot hold */
  entries.toJson = (value, large = String) => {
    const plain = (/** @type {string} */ key, /** @type {any} */ it) => {
      const kind = kindOf(it);
      if (kind === "BigInt") return Number.isSafeInteger(Number(it)) ? Number(it) : large(`${it}`);
      if (kind === "Map") return Object.fromEntries(entries.checkMap(it));
      if (kind === "Set" || (ArrayBuffer.isView(it) && kind !== "DataView")) return [...it];
      if (["Object", "Array", "String", "Boolean", "Null", "Undefined"].includes(kind) || (kind === "Number" && Number.isFinite(Number(it)))) return it;
      // A method of a plain object is no data.
      if (kind === "Function" && key) return undefined;
      throw new TypeError(`${key || "the value"}: ${kind === "Number" ? it : `a ${kind}`} has no form in JSON`);
    };
    // Half an emoji is written as an escape, which Rust refuses. Records and replies repair it in the same way.
    const repair = (/** @type {string} */ escape) => (escape.length > 2 ? "\uFFFD" : escape);
    return (JSON.stringify(value, plain) ?? "null").replace(/\\(?:ud[89a-f]..|.)/g, repair);
  };

  /** Returns the names and values of a `Map` or an object. @param {any} value */
  entries.pairsOf = (value) => {
    if (value instanceof Map) return [...entries.checkMap(value)];
    if (kindOf(value) !== "Object") throw new TypeError(`expected an object or a Map, got ${kindOf(value)}`);

    for (let type = Object.getPrototypeOf(value); type && type !== Object.prototype; type = Object.getPrototypeOf(type)) {
      const inherited = Object.entries(Object.getOwnPropertyDescriptors(type)).find(([, it]) => typeof it.value !== "function");
      if (inherited) throw new TypeError(`${inherited[0]} is a getter or inherited; pass a plain object or a Map`);
    }
    return Object.entries(value);
  };

  /** @type {(name: string, value: any, depth: number) => void} */
  function checkDeclaration(name, value, depth) {
    if (value instanceof Error || typeof value !== "object" || !value || depth > 8) return;
    if (!["Object", "Array"].includes(kindOf(value))) throw new TypeError(`${name}: expected an object or an array, got ${kindOf(value)}`);
    for (const [key, member] of Object.entries(value)) checkDeclaration(`${name}: ${key}`, member, depth + 1);
  }
  for (const [name, declare] of isDeclaring ? Object.entries(entries.api) : []) {
    if (typeof declare !== "function" || name === "GameError") continue;
    entries.api[name] = (/** @type {any[]} */ ...values) => {
      for (const value of values) checkDeclaration(name, value, 0);
      // The body of a generator would never run.
      if ([...values, ...values.flatMap((it) => Object.values(it ?? {}))].some((it) => kindOf(it).endsWith("GeneratorFunction"))) {
        throw new TypeError(`${name}: a generator is never run; remove the * of the function`);
      }
      return declare(...values);
    };
  }

  if (isDeclaring) {
    // Nothing would show that such a schedule never runs.
    /** @type {Map<unknown, Error>} */
    const schedules = new Map();
    const { api, load: loadBundle } = entries;
    const { every } = api;
    api.every = (/** @type {unknown} */ schedule, /** @type {unknown} */ run) => {
      schedules.set(run, new TypeError("a schedule runs only as a member of a module; move `every` into one"));
      return every(schedule, run);
    };
    entries.load = (/** @type {Function} */ bundle) => {
      loadBundle(bundle);
      for (const run of entries.functions.values()) schedules.delete(run);
      for (const error of schedules.values()) refuse(error.message, error);
    };
  }

  // The log.

  /** Like JSON, but it shows every value, and never throws. @param {unknown} root */
  function inspect(root) {
    let room = 2_000;

    /** @type {(value: any, outer: unknown[]) => string} */
    function show(value, outer) {
      if (typeof value === "function") return `[Function ${value.name}]`;
      if (typeof value === "string" || value instanceof Error || value instanceof RegExp) return outer.length ? JSON.stringify(`${value}`) : `${value}`;
      if (typeof value !== "object" || !value) return String(value);
      if (outer.includes(value)) return "[Circular]";
      if (outer.length > 16) return "…";
      if (typeof value.toJSON === "function") return show(value.toJSON(), [...outer, value]);

      const isList = Array.isArray(value) || value instanceof Set || ArrayBuffer.isView(value);
      if (!isList && !["Object", "Map"].includes(kindOf(value))) return `[${kindOf(value)}]`;

      const members = [];
      const inner = [...outer, value];
      for (const member of isList || value instanceof Map ? /** @type {any} */ (value) : Object.entries(value)) {
        if (room-- <= 0) break;
        members.push(isList ? show(member, inner) : `${show(member[0], inner)}:${show(member[1], inner)}`);
      }
      const text = members.join(",") + (room < 0 ? "…" : "");
      return isList ? `[${text}]` : `{${text}}`;
    }

    try {
      return show(root, []);
    } catch (error) {
      return `[failed to show a value: ${error instanceof Error ? error.message : kindOf(error)}]`;
    }
  }
  /** Fills the placeholders of a first text, such as `%s`, and appends the other values. @param {unknown[]} values */
  function format([first, ...rest]) {
    const fill = (/** @type {string} */ mark) => (mark === "%%" ? "%" : rest.length ? inspect(rest.shift()) : mark);
    const start = typeof first === "string" && rest.length ? first.replace(/%[sdifoOj%]/g, fill) : inspect(first);
    return [start, ...rest.map(inspect)].join(" ");
  }
  /** @type {(level: string) => (...values: unknown[]) => void} */
  const logger = (level) => (...values) => host("log", level, values.length ? format(values) : "");
  Object.assign(console, { debug: logger("debug"), log: logger("info"), info: logger("info"), warn: logger("warn"), error: logger("error") });
  // Packages and habits from a browser use these too.
  Object.assign(console, { table: logger("info"), dir: logger("info"), trace: logger("info"), group: logger("info") });
  for (const name of ["groupEnd", "time", "timeEnd", "count"]) Object.assign(console, { [name]() {} });
  console.assert = (isTrue, ...values) => void (isTrue || console.error("Assertion failed", ...values));

  // The standard library.

  /** @type {Record<string, any>} */
  const loaded = {};
  /** @param {string} file */
  const library = (file) => (loaded[file] ??= load(file)(host));
  /** @type {(target: object, name: string, value: unknown) => unknown} */
  const define = (target, name, value) => Object.defineProperty(target, name, { value, writable: true, configurable: true });

  // Earlier code may take an `Intl` for a complete one.
  for (const name of [...(isDated ? ["Intl"] : []), "TextEncoder", "TextDecoder", "URL", "URLSearchParams", "atob", "btoa", "crypto", "structuredClone"]) {
    Object.defineProperty(globalThis, name, {
      get: () => library(name === "Intl" ? "intl.js" : "web.js")[name],
      set(value) {
        define(globalThis, name, value);
      },
      configurable: true,
    });
  }

  /** @type {(bytes: any, encoding: string) => string | Uint8Array} */
  function encoded(bytes, encoding) {
    if (encoding === "bytes") return bytes;
    if (encoding === "hex") return bytes.toHex();
    if (encoding !== "base64" && encoding !== "base64url") throw new TypeError("the encoding is hex, base64, base64url or bytes");
    return bytes.toBase64({ alphabet: encoding, omitPadding: encoding === "base64url" });
  }
  Object.assign(entries.api, {
    sha256: (/** @type {unknown} */ data, encoding = "hex") => encoded(host("standard.sha256", data), encoding),
    hmacSha256: (/** @type {unknown} */ key, /** @type {unknown} */ data, encoding = "hex") => encoded(host("standard.hmacSha256", key, data), encoding),
    timingSafeEqual: (/** @type {unknown} */ one, /** @type {unknown} */ other) => host("standard.timingSafeEqual", one, other),
  });

  // Its search for cycles takes the square of the depth, and the engine cannot interrupt it.
  const { stringify } = JSON;
  define(JSON, "stringify", (/** @type {any} */ value, /** @type {any} */ replacer, /** @type {any} */ space) => shallow(() => stringify(value, replacer, space)));

  // The bundler turns `**` into this call, also for a bigint.
  const { pow } = Math;
  define(Math, "pow", (/** @type {any} */ base, /** @type {any} */ power) => (typeof base === "bigint" ? base ** power : pow(base, power)));

  // The engine would read these in the host's time zone.
  /** @type {any} */
  const dates = Date.prototype;
  Date.parse = (value) => {
    const text = `${value}`.trim().replace(/\s*\(.*\)$/, "").replace(/^[\d+-]+t[\d:.+-]+z?$/i, (iso) => iso.toUpperCase());
    const hasZone = /^(\d{4}|[+-]\d{6})(-\d\d){0,2}$|\dZ$|\b(Z|GMT|UTC?|[ECMP][SD]T)\b|:\d\d(\.\d+)? ?([AP]M )?[+-]\d/i.test(text);
    return parseDate(hasZone ? text : /\dT\d/i.test(text) ? `${text}Z` : `${text} GMT`);
  };
  Object.assign(dates, {
    getMilliseconds: dates.getUTCMilliseconds,
    setMilliseconds: dates.setUTCMilliseconds,
    /** @this {Date} */
    getYear() {
      return this.getUTCFullYear() - 1900;
    },
    /** @this {Date} @param {number} year */
    setYear(year) {
      return this.setUTCFullYear(year >= 0 && year < 100 ? year + 1900 : year);
    },
  });

  /** A bundle of an earlier runtime keeps the former result. @type {(type: any, name: string, run: (self: any, ...values: any[]) => unknown) => void} */
  function localize({ prototype }, name, run) {
    const former = prototype[name];
    let hasWarned = false;
    define(prototype, name, /** @this {any} @param {any[]} values */ function (...values) {
      if (isDated) return run(this, ...values);

      if (!hasWarned) refuse(`${name} ignores the locale and the options`);
      hasWarned = true;
      return former.apply(this, values);
    });
  }
  for (const name of ["toLocaleString", "toLocaleDateString", "toLocaleTimeString"]) {
    localize(Date, name, (...values) => library("intl.js")[name](...values));
  }
  for (const type of [Number, BigInt]) {
    localize(type, "toLocaleString", (number, ...values) => library("intl.js").Intl.NumberFormat(...values).format(number));
  }
  for (const type of [Array, Object.getPrototypeOf(Uint8Array)]) {
    localize(type, "toLocaleString", (items, ...values) => Array.from(items, (/** @type {any} */ item) => item?.toLocaleString(...values) ?? "").join(","));
  }
  for (const name of ["LowerCase", "UpperCase"]) {
    localize(String, `toLocale${name}`, (text, locales) => library("intl.js").localeOf(locales, ["en-US", "en-GB", "en-CA"]) && /** @type {any} */ (`${text}`)[`to${name}`]());
  }
  localize(String, "localeCompare", () => library("intl.js").Intl.Collator());

  for (const [part, form] of isDated ? [["", "$1 $3 $2 $4 $5$6"], ["Date", "$1 $3 $2 $4"], ["Time", "$5$6"]] : []) {
    define(dates, `to${part}String`, /** @this {Date} */ function () {
      return this.toUTCString().replace("GMT", "GMT+0000 (Coordinated Universal Time)").replace(/(\w+), (\d+) (\w+) (\S+) (\S+)(.*)/, form);
    });
  }
}
