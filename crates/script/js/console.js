// The global `console`, whose lines go to the provider's log.

const { host } = require("./environment.js");
const { kindOf } = require("./values.js");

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
const [debug, info, warn, error] = ["debug", "info", "warn", "error"].map(logger);
const ignore = () => {};

Object.assign(globalThis, {
  console: {
    ...{ debug, info, warn, error, log: info },
    // Packages and habits from a browser use these too.
    ...{ table: info, dir: info, trace: info, group: info, groupEnd: ignore, time: ignore, timeEnd: ignore, count: ignore },
    /** @type {(isTrue: unknown, ...values: unknown[]) => void} */
    assert: (isTrue, ...values) => void (isTrue || error("Assertion failed", ...values)),
  },
});

module.exports = { inspect };
