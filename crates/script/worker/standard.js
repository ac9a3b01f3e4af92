// What src/standard.rs computes for js/, so that a room has the standard library of every other script.

import { isUtf8 } from "node:buffer";
import { createHmac, hash } from "node:crypto";

import { Misuse, boolean, bytes, number, text } from "./values.js";

/** @import { Realm } from "./sandbox.js" */

const URL_PARTS = ["href", "origin", "protocol", "username", "password", "host", "hostname", "port", "pathname", "search", "hash"];

/** By the name in a call of the host. @type {Record<string, (realm: Realm, first: unknown, second: unknown, third: unknown) => unknown>} */
export const STANDARD = {
  encodeUtf8: (realm, value) => new realm.Uint8Array(data(text(value))),
  decodeUtf8: (_realm, value, isFatal) => decode(data(value), boolean(isFatal)),
  sha256: (realm, value) => new realm.Uint8Array(hash("sha256", data(value), "buffer")),
  hmacSha256: (realm, key, value) => new realm.Uint8Array(createHmac("sha256", data(key)).update(data(value)).digest()),
  timingSafeEqual: (_realm, one, other) => hash("sha256", data(one)) === hash("sha256", data(other)),
  parseUrl: (_realm, address, base) => partsOf(URL.parse(text(address), base === undefined ? base : text(base))),
  changeUrl: (_realm, address, part, value) => partsOf(Object.assign(new URL(text(address)), { [text(part)]: text(value) })),
  // The caller has removed one question mark, and Node would remove another.
  parseQuery: (realm, query) => realm.Array.from(new URLSearchParams(`?${text(query)}`)),
  formatQuery: (_realm, pairs) => new URLSearchParams(/** @type {string[][]} */ (pairs)).toString(),
  zoned: (_realm, millis, zone) => zoned(number(millis), text(zone)),
};

/** Reads bytes, or a text as UTF-8. @param {unknown} value */
function data(value) {
  return typeof value === "string" ? Buffer.from(value) : Buffer.from(bytes(value));
}

/** @param {Buffer} encoded @param {boolean} isFatal */
function decode(encoded, isFatal) {
  if (isFatal && !isUtf8(encoded)) throw new Misuse("the bytes are not UTF-8");
  return encoded.toString();
}

/** @param {URL | null} url */
function partsOf(url) {
  return url ? Object.fromEntries(URL_PARTS.map((part) => [part, Reflect.get(url, part)])) : undefined;
}

/** Returns the fields of a time in a zone, or nothing if either is invalid. @param {number} millis @param {string} zone */
function zoned(millis, zone) {
  try {
    const local = Temporal.Instant.fromEpochMilliseconds(Math.trunc(millis)).toZonedDateTimeISO(zone);
    const { timeZoneId, year, month, day, hour, minute, second } = local;
    const parts = new Intl.DateTimeFormat("en-US", { timeZone: timeZoneId, timeZoneName: "short" }).formatToParts(millis);
    const abbreviation = parts.find((part) => part.type === "timeZoneName")?.value;
    const offset = local.offsetNanoseconds / 1e9;
    return { name: timeZoneId, offset, abbreviation, year, month, day, hour, minute, second, weekday: local.dayOfWeek % 7 };
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}
