// One attempt of a transaction. A hook gets a `Tx` of its own, which also has the edits of its callers.

const { borrow, keepAll, undoRolledBack, undoTo } = require("./borrowed.js");
const { host, kitNames } = require("./environment.js");
const { random } = require("./library.js");
const { checkBytes } = require("./read-only.js");
const { runAtOnce } = require("./running.js");

/** @typedef {{ table: string, key: unknown, value: any, place?: Error }} Edit */
/** @typedef {{ name: string }} MessageType */

/** @type {Tx | undefined} */
let current;
/** @type {Record<string, Record<string, Function>> | undefined} */
let kit;

class Tx {
  /** The records that `edit` has returned. They are written when the function returns. @type {Map<string, Edit>} */
  edits = new Map();
  /** A job notes the records that it creates. @type {((table: string, key: unknown) => void) | undefined} */
  beforeWrite;
  /** That of a hook's caller. @type {Tx | undefined} */
  outer = current;
  /** The IDs of the callers' edits that this hook has used. @type {Set<string> | undefined} */
  borrowed;

  constructor() {
    this.beforeWrite = current?.beforeWrite;
  }

  get random() {
    return random;
  }
  get account() {
    return hostOf(this)("account");
  }
  get now() {
    return hostOf(this)("now");
  }
  get kit() {
    hostOf(this);
    return (kit ??= createKit());
  }

  /** Returns the edits of this function or of a caller that have this one. @param {string} id @returns {Map<string, Edit> | undefined} */
  findEdits(id) {
    return this.edits.has(id) ? this.edits : this.outer?.findEdits(id);
  }

  /** Like `findEdits`, before a change. @param {string} id */
  editsWith(id) {
    const edits = this.findEdits(id);
    if (edits && edits !== this.edits && !this.borrowed?.has(id)) {
      borrow(edits, id, host("watchSavepoint"));
      (this.borrowed ??= new Set()).add(id);
    }
    return edits;
  }

  /** Writes the edits of a table, also those of the callers. @param {string} table */
  flush(table) {
    this.outer?.flush(table);
    for (const edit of this.edits.values()) if (edit.table === table) write(edit);
  }

  /** @param {MessageType} type @param {unknown} message */
  push(type, message) {
    hostOf(this)("push", type.name, message);
  }
  /** @param {string | string[]} accounts @param {MessageType} type @param {unknown} message */
  pushTo(accounts, type, message) {
    hostOf(this)("pushTo", [accounts].flat(), type.name, message);
  }
  /** @param {string} channel @param {MessageType} type @param {unknown} message */
  publish(channel, type, message) {
    hostOf(this)("publish", channel, type.name, message);
  }
  /** @param {MessageType} type @param {unknown} message */
  broadcast(type, message) {
    hostOf(this)("broadcast", type.name, message);
  }
  /** @param {string} account @param {string} channel */
  join(account, channel) {
    hostOf(this)("join", account, channel);
  }
  /** @param {string} account @param {string} channel */
  leave(account, channel) {
    hostOf(this)("leave", account, channel);
  }
  /** @param {string} account */
  isOnline(account) {
    return hostOf(this)("isOnline", account);
  }
  nextId() {
    return hostOf(this)("nextId");
  }
  /** @param {number} time */
  refreshAt(time) {
    hostOf(this)("refreshAt", time);
  }

  /** After a cache miss, the attempt cannot commit. It goes on to find its other misses. @template T, R @param {Iterable<T>} items @param {(item: T) => R} step */
  each(items, step) {
    if (typeof items === "string") throw new TypeError("expected a list, got one text");
    const failures = [];
    const results = [];
    for (const item of items) {
      try {
        results.push(step(item));
      } catch (error) {
        if (!hostOf(this)("hasFailed")) throw error;
        if (failures.length === 0) failures.push(error);
      }
    }

    if (failures.length) throw failures[0];
    return results;
  }
}

/** Returns the host if `tx` is the running transaction. @param {any} tx */
function hostOf(tx) {
  if (tx === current && tx) return host;

  if (tx instanceof Tx) throw new Error("this transaction has ended; do not keep `tx` in a variable");
  if (tx?.transact) throw new TypeError("this needs a transaction; use `await cx.transact((tx) => ...)`");
  throw new TypeError("pass the transaction `tx` as the first argument");
}

/** Returns a like function for a call that may run hooks. @param {unknown} tx @returns {typeof host} */
function hostWithHooks(tx) {
  hostOf(tx);
  return /** @type {typeof host} */ (callWithHooks);
}

/** @param {any} name @param {any[]} values */
function callWithHooks(name, ...values) {
  try {
    return /** @type {Function} */ (host)(name, ...values);
  } finally {
    if (undoRolledBack() > 0 && !current?.outer) keepAll();
  }
}

function createKit() {
  /** @type {Record<string, Record<string, Function>>} */
  const parts = {};
  for (const name of kitNames) {
    const [part, method] = name.split(".");
    (parts[part] ??= {})[method] = (/** @type {unknown[]} */ ...values) => {
      if (!current) throw new Error("the kit needs a transaction");
      return callWithHooks("kit", name, ...values);
    };
  }
  for (const part of Object.values(parts)) Object.freeze(part);
  return Object.freeze(parts);
}

/** @param {Edit} edit */
function write({ table, key, value, place }) {
  try {
    host("put", table, key, value);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    error.message = `the record ${[key].flat().join(", ")} of the table ${table}: ${error.message}`;
    throw Object.assign(error, place && { stack: place.stack });
  }
}

/**
 * Runs a function as a transaction, or as a hook inside the running one.
 * @param {string | undefined} key `undefined` in an action
 * @param {Function} run
 * @param {unknown[]} values
 */
function transact(key, run, values) {
  const tx = new Tx();
  const undoCount = tx.outer ? undoRolledBack() : 0;
  current = tx;
  try {
    const result = runAtOnce(key, run, [tx, ...values]);
    for (const edit of tx.edits.values()) write(edit);
    if (!tx.outer) checkBytes();
    return result;
  } catch (error) {
    undoTo(undoCount);
    throw error;
  } finally {
    current = tx.outer;
  }
}

function isInTransaction() {
  return current !== undefined;
}

module.exports = { Tx, hostOf, hostWithHooks, transact, isInTransaction };
