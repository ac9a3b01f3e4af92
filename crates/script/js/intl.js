// The part of `Intl` that scripts have: dates in a named zone, and decimal numbers. It is loaded at its first use. An
// option or a locale whose true result it cannot give is a RangeError.

const { host } = require("./environment.js");

const MONTHS = "January February March April May June July August September October November December".split(" ");
const WEEKDAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");
/** The offsets in hours of the abbreviations that `en-US` uses. @type {Record<string, number>} */
const US_ZONES = { EST: -5, EDT: -4, CST: -6, CDT: -5, MST: -7, MDT: -6, PST: -8, PDT: -7, AKST: -9, AKDT: -8, HST: -10 };
const DATE = ["year", "month", "day"];
const TIME = ["hour", "minute", "second"];
const ANY = ["weekday", ...DATE, ...TIME];
const DIGITS = ["numeric", "2-digit"];
const NAMES = ["short", "long"];

/** @type {Record<string, { order: string[], separator: string, joiner: string, periods?: string[] }>} */
const LOCALES = {
  "en-US": { order: ["month", "day", "year"], separator: "/", joiner: ", ", periods: ["AM", "PM"] },
  "en-CA": { order: ["year", "month", "day"], separator: "-", joiner: ", ", periods: ["a.m.", "p.m."] },
  "en-GB": { order: ["day", "month", "year"], separator: "/", joiner: ", " },
  "sv-SE": { order: ["year", "month", "day"], separator: "-", joiner: " " },
};

/** @type {(what: string, remedy: string) => RangeError} */
const unsupported = (what, remedy) => new RangeError(`scripts cannot format ${what}; ${remedy}`);

/** @type {(locales: any, known: string[]) => string} */
function localeOf(locales, known) {
  const wanted = String([locales ?? []].flat()[0] ?? "en").toLowerCase();
  const locale = known.find((name) => name.toLowerCase() === (wanted === "en" ? "en-us" : wanted));
  if (!locale) throw unsupported(`for the locale ${wanted}`, `use ${known.join(" or ")}, or format in the client`);
  return locale;
}

/** Returns the options that are set. @type {(options: any, allowed: Record<string, any[] | undefined>) => any} */
function checked(options, allowed) {
  const given = Object.entries(options ?? {}).filter(([, value]) => value !== undefined);
  for (const [name, value] of given) {
    if (!(name in allowed) || allowed[name]?.includes(value) === false) throw unsupported(`with ${name}: ${value}`, "leave it out");
  }
  return Object.fromEntries(given);
}

/** @type {(locales: any, given: any, defaults: string[], required: string[]) => any} */
function dateOptions(locales, given, defaults, required) {
  const locale = localeOf(locales, Object.keys(LOCALES));
  const common = { year: DIGITS, month: DIGITS, day: DIGITS, hour: DIGITS, minute: DIGITS, second: DIGITS };
  const clock = { hour12: LOCALES[locale].periods ? [true, false] : [false], hourCycle: ["h23"], timeZone: undefined };
  const words = { month: [...DIGITS, ...NAMES], weekday: NAMES, era: ["short"], timeZoneName: ["short"] };
  const options = checked(given, { ...common, ...clock, calendar: ["gregory"], numberingSystem: ["latn"], ...(locale === "en-US" && words) });

  if (!required.some((field) => options[field])) for (const field of defaults) options[field] = "numeric";
  const count = DATE.filter((field) => options[field]).length;
  const isAlone = count + Number(Boolean(options.weekday)) === 1 && !options.hour;
  if ((count < 3 && (count || options.weekday) && !isAlone) || (options.era && count < 3)) {
    throw unsupported("this part of a date", "ask for the year, the month and the day, or for one field alone");
  }
  if ((options.second && !options.minute) || (options.minute && !options.hour) || (options.timeZoneName && options.hour && !options.minute)) {
    throw unsupported("this part of a time", "ask for the hour and the minute");
  }
  if (locale !== "en-US" && [["month", "day"], TIME].some((fields) => new Set(fields.flatMap((it) => options[it] ?? [])).size > 1)) {
    throw unsupported(`fields of mixed widths for ${locale}`, 'use "2-digit" for all');
  }

  const timeZone = host("zoned", 0, String(options.timeZone ?? "UTC"))?.name;
  if (!timeZone) throw new RangeError(`Invalid time zone specified: ${options.timeZone}`);
  const hour12 = options.hour12 ?? (!options.hourCycle && Boolean(LOCALES[locale].periods));
  return { ...options, locale, calendar: "gregory", numberingSystem: "latn", timeZone, hour12: options.hour && hour12 };
}

/** @typedef {{ type: string, value: string }} Part */
/** @type {(number: number, isPadded: boolean) => string} */
const digits = (number, isPadded) => String(number).padStart(isPadded ? 2 : 1, "0");
/** @type {(name: string, width: string) => string} */
const word = (name, width) => (width === "short" ? name.slice(0, 3) : name);

/** Joins the lists that have parts. @type {(separator: string, ...lists: Part[][]) => Part[]} */
function joined(separator, ...lists) {
  return lists.filter((list) => list.length).flatMap((list, at) => (at ? [{ type: "literal", value: separator }, ...list] : list));
}

/** @type {(options: any, local: any) => Part[]} */
function dateParts(options, local) {
  const { order, separator } = LOCALES[options.locale];
  const isPadded = options.locale !== "en-US" && Boolean(options.year && options.day);
  const year = local.year > 0 ? local.year : 1 - local.year;
  /** @type {Record<string, string>} */
  const values = {
    year: options.year === "2-digit" ? digits(year % 100, true) : String(year),
    month: NAMES.includes(options.month) ? word(MONTHS[local.month - 1], options.month) : digits(local.month, isPadded || options.month === "2-digit"),
    day: digits(local.day, isPadded || options.day === "2-digit"),
    weekday: word(WEEKDAYS[local.weekday], options.weekday),
    era: local.year > 0 ? "AD" : "BC",
  };

  const field = (/** @type {string} */ type) => (options[type] ? [{ type, value: values[type] }] : []);
  const date = NAMES.includes(options.month)
    ? joined(", ", joined(" ", field("month"), field("day")), field("year"))
    : joined(separator, ...order.map(field));
  return joined(", ", field("weekday"), joined(" ", date, field("era")));
}

/** @type {(options: any, local: any) => Part[]} */
function timeParts(options, local) {
  const { locale, hour12 } = options;
  const hour = digits(hour12 ? local.hour % 12 || 12 : local.hour, options.hour === "2-digit" || !hour12);
  const field = (/** @type {string} */ type) => (options[type] ? [{ type, value: type === "hour" ? hour : digits(local[type], true) }] : []);

  const period = hour12 ? [{ type: "dayPeriod", value: LOCALES[locale].periods?.[Number(local.hour > 11)] ?? "" }] : [];
  return joined(" ", joined(":", field("hour"), field("minute"), field("second")), period);
}

/** @param {any} local */
function zoneName({ name, offset, abbreviation }) {
  if (name === "UTC") return name;
  if (US_ZONES[abbreviation] * 3600 === offset) return abbreviation;

  const minutes = Math.trunc(Math.abs(offset) / 60);
  const rest = minutes % 60 ? `:${digits(minutes % 60, true)}` : "";
  return offset ? `GMT${offset < 0 ? "-" : "+"}${Math.trunc(minutes / 60)}${rest}` : "GMT";
}

/** @type {(options: any, date: any) => Part[]} */
function partsOf(options, date) {
  const local = host("zoned", date === undefined ? Date.now() : Number(date), options.timeZone);
  if (!local) throw new RangeError("Invalid time value");

  const time = timeParts(options, local);
  const zone = options.timeZoneName ? [{ type: "timeZoneName", value: zoneName(local) }] : [];
  return joined(options.month === "long" ? " at " : LOCALES[options.locale].joiner, dateParts(options, local), joined(" ", time, zone));
}

const text = (/** @type {Part[]} */ parts) => parts.map((part) => part.value).join("");

/** Like the standard's constructors, it works with and without `new`. @type {(locales?: any, given?: any) => object} */
function DateTimeFormat(locales, given) {
  const options = dateOptions(locales, given, DATE, ANY);
  return Object.assign(Object.create(DateTimeFormat.prototype), {
    format: (/** @type {any} */ date) => text(partsOf(options, date)),
    formatToParts: (/** @type {any} */ date) => partsOf(options, date),
    resolvedOptions: () => ({ ...options }),
  });
}

/** Rounds the shortest decimal form of a number, with a half away from zero. @type {(value: any, places: number) => string[]} */
function rounded(value, places) {
  const [, whole, fraction = "", exponent = "0"] = /(\d+)(?:\.(\d+))?(?:e(.+))?/.exec(String(value)) ?? [];
  const shift = places + Number(exponent) - fraction.length;
  const scale = 10n ** BigInt(Math.abs(shift));
  const units = shift < 0 ? (BigInt(whole + fraction) + scale / 2n) / scale : BigInt(whole + fraction) * scale;

  const all = String(units).padStart(places + 1, "0");
  return [all.slice(0, all.length - places), all.slice(all.length - places)];
}

/** @type {(locales?: any, given?: any) => { format: (value: any) => string }} */
function NumberFormat(locales, given) {
  const locale = localeOf(locales, ["en-US", "en-GB", "en-CA"]);
  const places = Array.from({ length: 21 }, (_, count) => count);
  const options = checked(given, { style: ["decimal"], useGrouping: [true, false], minimumFractionDigits: places, maximumFractionDigits: places });
  const { useGrouping = true, minimumFractionDigits: min = 0, maximumFractionDigits: max = Math.max(min, 3) } = options;
  if (min > max) throw new RangeError("maximumFractionDigits value is out of range.");

  const format = (/** @type {any} */ any) => {
    const value = typeof any === "bigint" ? any : Number(any);
    const sign = value < 0 || Object.is(value, -0) ? "-" : "";
    if (typeof value === "number" && !Number.isFinite(value)) return Number.isNaN(value) ? "NaN" : `${sign}∞`;

    const [whole, fraction] = rounded(value, max);
    const shown = fraction.replace(/0+$/, "").padEnd(min, "0");
    return sign + (useGrouping ? whole.replace(/\B(?=(\d{3})+$)/g, ",") : whole) + (shown && `.${shown}`);
  };
  return Object.assign(Object.create(NumberFormat.prototype), { format, resolvedOptions: () => ({ ...options, locale, numberingSystem: "latn" }) });
}

function Collator() {
  throw new RangeError("scripts cannot sort by a locale; compare with < and >, after `toLowerCase` if need be");
}

/** @type {(defaults: string[], required: string[]) => (date: Date, locales: any, options: any) => string} */
const ofDate = (defaults, required) => (date, locales, options) =>
  Number.isNaN(date.getTime()) ? "Invalid Date" : text(partsOf(dateOptions(locales, options, defaults, required), date));

module.exports = {
  Intl: { DateTimeFormat, NumberFormat, Collator },
  toLocaleString: ofDate([...DATE, ...TIME], ANY),
  toLocaleDateString: ofDate(DATE, ["weekday", ...DATE]),
  toLocaleTimeString: ofDate(TIME, TIME),
  localeOf,
};
