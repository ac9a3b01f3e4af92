/** JSON that preserves 64-bit integers. An integer that a number would round is a bigint. */

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
/** An array or object up to this length stays on one line. */
const LINE_MAX = 60;

/** Returns 32 random hexadecimal digits. `crypto.randomUUID` is missing on plain HTTP. */
export const randomId = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");

/** @param {string} text @returns {unknown} */
export function parse(text) {
  // This also rejects invalid text, which the substitution below could make valid.
  const rounded = JSON.parse(text);
  if (!/\d{16}/.test(text)) return rounded;
  const marker = randomId();
  const isLarge = (/** @type {string} */ token) => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));
  const marked = text.replace(STRING_OR_NUMBER, (token) => (isLarge(token) ? `"${marker}${token}"` : token));
  return JSON.parse(marked, (_, value) =>
    typeof value === "string" && value.startsWith(marker) ? BigInt(value.slice(marker.length)) : value,
  );
}

/** @param {unknown} value @returns {value is Record<string, unknown>} */
export const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** Returns JSON on one line, or indented if `pretty`. @param {unknown} value @returns {string} */
export function stringify(value, pretty = false) {
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number" && !Number.isFinite(value)) throw new RangeError("a number is too large for JSON");
  if (Array.isArray(value))
    return group(
      "[",
      value.map((item) => stringify(item, pretty)),
      "]",
      pretty,
    );
  if (!isObject(value)) return JSON.stringify(value ?? null);
  const present = Object.entries(value).filter(([, item]) => item !== undefined);
  const members = present.map(([key, item]) => `${JSON.stringify(key)}:${pretty ? " " : ""}${stringify(item, pretty)}`);
  return group("{", members, "}", pretty);
}

/** @param {string} open @param {string[]} items @param {string} close @param {boolean} pretty */
function group(open, items, close, pretty) {
  const line = open + items.join(pretty ? ", " : ",") + close;
  if (!pretty || line.length <= LINE_MAX) return line;
  return `${open}\n  ${items.join(",\n").replaceAll("\n", "\n  ")}\n${close}`;
}

/** Returns a record's key as the record functions accept it. Plain text needs no quotes. @param {unknown} key */
export const keyText = (key) => (typeof key === "string" && /^[^\s"\p{C}]+$/u.test(key) ? key : stringify(key));
