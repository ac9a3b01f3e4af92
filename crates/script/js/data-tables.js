// The designers' tables, and the checks of their rows.

const { declare, functions } = require("./declarations.js");
const { host } = require("./environment.js");
const { readOnly } = require("./read-only.js");
const { runAtOnce } = require("./running.js");
const { tableName } = require("./tables.js");
const { hostOf } = require("./transaction.js");

/** @param {{ name: string }} message @param {{ name?: string, key: unknown, check?: Function }} options */
function data(message, { name = tableName(message), key, check, ...options }) {
  const hasCheck = check !== undefined;
  declare("data", { ...options, name, message: message.name, key: [key].flat(), hasCheck }, hasCheck ? { [`check ${name}`]: check } : {});
  return {
    // The rules of a match need no transaction, and may make their copy of a row a part of the state.
    /** @param {any} where @param {unknown} wanted */
    get: (where, wanted) => (where?.readsData ? host("row", name, [wanted].flat()) : readOnly(hostOf(where)("row", name, [wanted].flat()))),
    /** @param {any} where @param {unknown} first */
    rows: (where, first = []) => (where?.readsData ? host("rows", name, [first].flat()) : hostOf(where)("rows", name, [first].flat()).map(readOnly)),
  };
}

/** Runs a table's `check` on one of its rows. @param {string} name @param {object} row */
function checkRow(name, row) {
  /** @type {{ column: string, text: string, isWarning: boolean }[]} */
  const findings = [];
  /** @type {(isWarning: boolean) => (holds: unknown, column: unknown, text: unknown) => void} */
  const reporter = (isWarning) => (holds, column, text) => {
    if (!holds) findings.push({ column: `${column}`.toWellFormed(), text: `${text}`.toWellFormed(), isWarning });
  };

  const key = `check ${name}`;
  const check = { readsData: true, require: reporter(false), warnUnless: reporter(true) };
  const result = runAtOnce(key, /** @type {Function} */ (functions.get(key)), [readOnly(row), check]);
  if (result === false || typeof result === "string") throw new TypeError("`check` has returned its verdict; report it with `check.require`");
  return findings;
}

module.exports = { data, checkRow };
