// Reads the delay of a deadline, in the forms that the provider's settings have.

import { Misuse, number } from "./values.js";

const DAY = 86_400_000;
/** The end of the year 9999. */
const MILLIS_MAX = 253_402_300_799_999;

/** @type {[string, number][]} */
const UNITS = [
  ["ns nsec nanos", 1e-6],
  ["us µs usec", 1e-3],
  ["ms msec millis", 1],
  ["s sec secs second seconds", 1_000],
  ["m min mins minute minutes", 60_000],
  ["h hr hrs hour hours", 3_600_000],
  ["d day days", DAY],
  ["w wk wks week weeks", 7 * DAY],
  ["M month months", 2_630_016_000],
  ["y yr yrs year years", 31_557_600_000],
];
const MILLIS_BY_UNIT = new Map(UNITS.flatMap(([names, millis]) => names.split(" ").map((name) => [name, millis])));

/** Reads milliseconds, or a time such as "1m 30s". A negative delay has passed. @param {unknown} delay */
export function millisOf(delay) {
  const millis = typeof delay === "string" ? parse(delay) : Math.ceil(number(delay));
  if (!(millis <= MILLIS_MAX)) throw new Misuse(`${delay} is no delay; use milliseconds, or a time such as "30s"`);
  return Math.max(millis, 0);
}

/** Returns NaN for a text that is no time. @param {string} text */
function parse(text) {
  if (text === "0") return 0;

  let millis = 0;
  let length = 0;
  for (const [term, count, unit] of text.matchAll(/\s*(\d+(?:\.\d+)?)\s*(\p{L}+)\s*/guy)) {
    millis += Number(count) * (MILLIS_BY_UNIT.get(unit) ?? NaN);
    length += term.length;
  }

  // A product such as 4.35 × 1000 may be slightly too small.
  return text && length === text.length ? Math.floor(millis + 1e-7) : NaN;
}
