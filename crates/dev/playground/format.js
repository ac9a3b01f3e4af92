/** Formats messages and records for display. */

import { TEXT_MAX, code, visible } from "./code.js";
import { button, el } from "./dom.js";
import { fieldsOf } from "./game.js";

/** @import { Field, Game } from "./game.js" */

/** A list or message up to this length stays on one line. */
const LINE_MAX = 36;
/** A message with more lines or characters starts folded. */
const [UNFOLDED_LINES_MAX, UNFOLDED_TEXT_MAX] = [12, 600];

/** @param {string} open @param {string[]} items @param {string} close */
function group(open, items, close) {
  if (items.length === 0) return open + close;
  const line = open === "{" ? `{ ${items.join(", ")} }` : `[${items.join(", ")}]`;
  if (line.length <= LINE_MAX) return line;
  return `${open}\n${items.join(",\n").replace(/^/gm, "  ")}\n${close}`;
}

/** @param {Game} game @param {string} type @param {Record<string, unknown>} message @returns {string} */
export function formatMessage(game, type, message) {
  const present = fieldsOf(game, type).filter((field) => Object.hasOwn(message, field.name));
  const items = present.map((field) => `${field.name}: ${formatValue(game, field, message[field.name])}`);
  return group("{", items, "}");
}

/** @param {Game} game @param {Field} field @param {unknown} value @returns {string} */
function formatValue(game, field, value) {
  if (Array.isArray(value)) return group("[", value.map((item) => formatValue(game, field, item)), "]");
  if (value instanceof Map && field.entry) {
    const parts = field.entry;
    const entries = [...value].map((pair) => parts.map((part, at) => formatValue(game, part, pair[at])).join(": "));
    return group("{", entries, "}");
  }
  if (value instanceof Uint8Array) {
    return `<${Array.from(value.subarray(0, TEXT_MAX), (byte) => byte.toString(16).padStart(2, "0")).join(" ")}>`;
  }
  if (typeof value === "string") return visible(JSON.stringify(value));
  if (field.kind === "message") return formatMessage(game, field.type, Object(value));
  if (field.kind === "enum") return game.enums[field.type]?.find(([, n]) => n === value)?.[0] ?? String(value);
  return String(field.kind === "float" ? shortestFloat(Number(value)) : value);
}

/** Returns 0.1 for the 32-bit float nearest to 0.1, which as a double has 17 digits. @param {number} value */
function shortestFloat(value) {
  for (let digits = 1; digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return value;
}

/** Like {@link code}, but a long text shows only its first lines until the user unfolds it. @param {string} text */
export function folded(text) {
  const block = code(text);
  if (text.length <= UNFOLDED_TEXT_MAX && text.split("\n").length <= UNFOLDED_LINES_MAX) return block;
  const toggle = button("Show all", "Show all", () => {
    const isFolded = block.classList.toggle("folded");
    toggle.textContent = toggle.ariaLabel = toggle.title = isFolded ? "Show all" : "Show less";
  });
  block.classList.add("folded");
  return el("div", {}, block, toggle);
}

/** @param {number} ms */
export const duration = (ms) => (ms < 1000 ? `${ms.toFixed(1)} ms` : `${(ms / 1000).toFixed(2)} s`);

/** @param {number} count @param {string} one @param {string} [many] */
export const counted = (count, one, many = `${one}s`) => `${count} ${count === 1 ? one : many}`;
