// `Date` on the game's clock. The local time is UTC, so that every host computes the same.

const { host, isFirst, isLenient } = require("./environment.js");
const { define } = require("./values.js");

const SystemDate = Date;
const { parse } = SystemDate;
/** @type {any} */
const dates = SystemDate.prototype;
const { getTimezoneOffset } = dates;

/** @param {any[]} values those of the constructor */
function timeOf(values) {
  if (values.length > 1) return SystemDate.UTC(values[0], ...values.slice(1));
  if (values.length === 0) return host("now");
  return typeof values[0] === "string" ? Date.parse(values[0]) : values[0];
}

/** The engine would read a text without a zone in that of the host. @param {unknown} value */
function parseAsUtc(value) {
  const text = `${value}`.trim().replace(/\s*\(.*\)$/, "").replace(/^[\d+-]+t[\d:.+-]+z?$/i, (iso) => iso.toUpperCase());
  const hasZone = /^(\d{4}|[+-]\d{6})(-\d\d){0,2}$|\dZ$|\b(Z|GMT|UTC?|[ECMP][SD]T)\b|:\d\d(\.\d+)? ?([AP]M )?[+-]\d/i.test(text);
  if (hasZone) return parse(text);
  return parse(/\dT\d/i.test(text) ? `${text}Z` : `${text} GMT`);
}

/** @param {string} text */
function parseAsFirstEdition(text) {
  const time = parse(text);
  const hasZone = /^[\d-]+$|\dZ$|GMT|UTC|:\d\d(\.\d+)? ?[+-]\d/i.test(text);
  return hasZone ? time : time - 60_000 * getTimezoneOffset.call(new SystemDate(time));
}

globalThis.Date = new Proxy(SystemDate, {
  apply: () => new SystemDate(host("now")).toString(),
  construct: (target, values, type) => Reflect.construct(target, [timeOf(values)], type),
});
SystemDate.now = () => host("now");
SystemDate.parse = isFirst ? parseAsFirstEdition : parseAsUtc;

for (const part of ["FullYear", "Month", "Date", "Day", "Hours", "Minutes", "Seconds", "Milliseconds"]) {
  for (const verb of ["get", "set"]) dates[verb + part] = dates[`${verb}UTC${part}`];
}
Object.assign(dates, {
  constructor: Date,
  getTimezoneOffset: () => 0,
  /** @this {Date} */
  getYear() {
    return this.getUTCFullYear() - 1900;
  },
  /** @this {Date} @param {number} year */
  setYear(year) {
    return this.setUTCFullYear(year >= 0 && year < 100 ? year + 1900 : year);
  },
});

/** Each form of a date, as a replacement of its parts in UTC, and as the slice that lenient code gets. */
const FORMS = [
  { part: "", parts: "$1 $3 $2 $4 $5$6", slice: [0] },
  { part: "Date", parts: "$1 $3 $2 $4", slice: [0, 16] },
  { part: "Time", parts: "$5$6", slice: [17] },
];
for (const { part, parts, slice } of FORMS) {
  /** @this {Date} */
  function format() {
    if (isLenient) return this.toUTCString().slice(...slice);
    return this.toUTCString().replace("GMT", "GMT+0000 (Coordinated Universal Time)").replace(/(\w+), (\d+) (\w+) (\S+) (\S+)(.*)/, parts);
  }
  define(dates, `to${part}String`, format);
  if (isLenient) define(dates, `toLocale${part}String`, format);
}
