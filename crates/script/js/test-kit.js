// Serves the calls of the test kit, which has the same pair of functions for the values that JSON lacks.

const { hostWithHooks, transact } = require("./transaction.js");

/** @type {(key: string, value: any) => any} */
function pack(_key, value) {
  if (typeof value === "bigint") return { $bigint: `${value}` };
  if (typeof value === "number" && !Number.isFinite(value)) return { $number: `${value}` };
  if (value instanceof Uint8Array) return { $bytes: [...value] };
  return value instanceof Map ? { $map: [...value] } : value;
}

/** @type {(key: string, value: any) => any} */
function unpack(_key, value) {
  if (typeof value !== "object" || !value) return value;
  if (value.$bigint) return BigInt(value.$bigint);
  if (value.$number) return Number(value.$number);
  if (value.$map) return new Map(value.$map);
  if (value.$bytes) return new Uint8Array(value.$bytes);
  return "$undefined" in value ? undefined : value;
}

/** @param {unknown} result */
function testResult(result) {
  return JSON.stringify(result === undefined ? [] : [result], pack);
}

/** Makes one call of the host in a transaction. @param {string} call its name and its values */
function testCall(call) {
  const run = (/** @type {unknown} */ tx) => Reflect.apply(hostWithHooks(tx), undefined, JSON.parse(call, unpack));
  return testResult(transact("the test", run, []));
}

module.exports = { testResult, testCall };
