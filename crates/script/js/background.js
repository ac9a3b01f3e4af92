// The work that no client starts: named services, timers, outboxes and jobs.

const { declare, wrap } = require("./declarations.js");
const { parseJson, toServiceJson } = require("./json.js");
const { readOnly } = require("./read-only.js");
const { checkResult } = require("./running.js");
const { Table } = require("./tables.js");
const { hostOf } = require("./transaction.js");
const { kindOf, only, pairsOf } = require("./values.js");

/** @typedef {InstanceType<typeof import("./transaction.js").Tx>} Tx */
/** @typedef {{ name: string }} MessageType */

/** @param {string} name @param {Record<string, Function>} methods */
function service(name, methods) {
  if (String(name).includes(".")) throw new TypeError(`service ${name}: a text with a dot is no name`);

  for (const [method, run] of pairsOf(methods)) {
    /** @param {unknown} cx @param {string} json */
    const serve = async (cx, json) => toServiceJson(checkResult(await run(cx, parseJson(json))));
    declare("work", { kind: "service", name: `${name}.${method}` }, wrap(`service ${name}.${method}`, run, serve));
  }
}

/** @param {string} name @param {MessageType} message @param {Function} run */
function timer(name, message, run) {
  declare("work", { name, message: message.name }, { [`timer ${name}`]: run });
  return {
    /** @param {Tx} tx @param {unknown} delay */
    after: (tx, delay, value = {}) => hostOf(tx)("schedule", name, tx.now + hostOf(tx)("millis", delay), value),
    /** @param {Tx} tx @param {number} time */
    at(tx, time, value = {}) {
      if (time > 1e9 && time < 1e10) throw new TypeError("a timer's time is in milliseconds, and not in seconds");
      return hostOf(tx)("schedule", name, time, value);
    },
    /** @param {Tx} tx @param {string} id */
    cancel: (tx, id) => hostOf(tx)("cancelTimer", name, id),
  };
}

/** @param {string} name @param {MessageType} message @param {Function} run */
function outbox(name, message, run) {
  /** It reads the key now, so that the action's transactions have it too. @param {{ key: string }} cx @param {unknown} value */
  const deliver = (cx, value) => run(Object.defineProperty(cx, "key", { value: cx.key }), value);
  declare("work", { kind: "outbox", name, message: message.name }, wrap(`outbox ${name}`, run, deliver));
  return { send: (/** @type {Tx} */ tx, value = {}) => hostOf(tx)("sendEntry", name, value) };
}

/** @param {string} name @param {any} options */
function job(name, options) {
  const key = `job ${name}`;
  const { table, state = { name: "" }, batch, each, done } = only(key, options, ["table", "state", "batch", "each", "done"]);
  if (!(table instanceof Table)) throw new TypeError(`${key} needs a \`table\` of records`);
  if ([each, done].some((it) => kindOf(it) === "AsyncFunction")) throw new TypeError(`${key} runs in transactions, which cannot be async`);
  if (done !== undefined && typeof done !== "function") throw new TypeError(`${key}: \`done\` needs a function`);

  /** @param {Tx} tx @param {unknown[]} keys none at the end @param {object} value the state */
  function step(tx, keys, value) {
    if (!keys.length) checkResult(done?.(tx, value));
    return { value, visited: visitBatch(tx, table, keys, (record, recordKey) => each(tx, record, recordKey, value)) };
  }
  declare("work", { kind: "job", name, message: state.name, table: table.name, batch }, wrap(key, each, step));

  return {
    start: (/** @type {Tx} */ tx, value = {}) => hostOf(tx)("startJob", name, value),
    state: (/** @type {Tx} */ tx) => readOnly(hostOf(tx)("jobState", name)),
    cancel: (/** @type {Tx} */ tx) => hostOf(tx)("cancelJob", name),
  };
}

/** @typedef {(record: object, key: unknown) => any} Each */

/**
 * Returns the number of visited keys. They were read before, so a new record, which may be among them, ends the batch.
 * @param {Tx} tx
 * @param {InstanceType<typeof Table>} table
 * @param {unknown[]} keys
 * @param {Each} each
 */
function visitBatch(tx, table, keys, each) {
  const host = hostOf(tx);
  let visited = 0;
  let hasCreated = false;
  tx.beforeWrite = (written, key) => {
    hasCreated ||= written === table.name && !host("has", table.name, key);
  };

  tx.each(keys, (key) => {
    if (hasCreated) return;
    visited += 1;
    visit(tx, table, key, each);
  });
  return visited;
}

/** @param {Tx} tx @param {InstanceType<typeof Table>} table @param {unknown} key @param {Each} each */
function visit(tx, table, key, each) {
  const host = hostOf(tx);
  const id = table.id(key);
  const wasEdited = tx.edits.has(id);
  if (!wasEdited && !host("has", table.name, key)) return;

  const record = table.edit(tx, key);
  try {
    const result = checkResult(each(record, key));
    if (result?.constructor === Object && result !== record) throw new TypeError("`each` has returned an object; change the record in place");
    // A pass that only reads must not rewrite the table.
    if (!wasEdited && tx.edits.get(id)?.value === record && host("isStored", table.name, key, record)) tx.edits.delete(id);
  } catch (error) {
    if (error instanceof Error) error.message += ` (the record ${[key].flat().join(", ")})`;
    throw error;
  }
}

module.exports = { service, timer, outbox, job };
