// The tables of records.

const { wait } = require("./actions.js");
const { declare, snakeCase } = require("./declarations.js");
const { isDevelopment } = require("./environment.js");
const { web } = require("./library.js");
const { readOnly } = require("./read-only.js");
const { hostOf } = require("./transaction.js");

/** @typedef {InstanceType<typeof import("./transaction.js").Tx>} Tx */
/** @typedef {{ key: unknown, value: unknown }} Row */

/** @template {Row | undefined} R @param {R} row */
function readOnlyRow(row) {
  readOnly(row?.value);
  return row;
}

/** @param {{ rows: Row[] }} page */
function readOnlyPage(page) {
  page.rows.forEach(readOnlyRow);
  return page;
}

/** Half a character is stored as the replacement character. @param {unknown} part */
function textOf(part) {
  return typeof part === "string" ? part.toWellFormed() : `${part}`;
}

class Table {
  /** @param {string} name */
  constructor(name) {
    this.name = name;
  }

  /** Returns the ID of a record among the edits. @param {unknown} key */
  id(key) {
    if (!Array.isArray(key) || key.length === 1) return `${this.name} ${textOf(Array.isArray(key) ? key[0] : key)}`;
    return `${this.name} ${key.map(textOf).map((part) => `${part.length} ${part}`)}`;
  }

  /** @param {Tx} tx @param {unknown} key */
  get(tx, key) {
    const host = hostOf(tx);
    if (tx.edits.size === 0 && !tx.outer) return readOnly(host("get", this.name, key));

    const id = this.id(key);
    const edited = tx.findEdits(id)?.get(id)?.value;
    if (!edited) return readOnly(host("get", this.name, key));

    // A hook that only reads must not change its caller's record.
    return tx.edits.has(id) || tx.borrowed?.has(id) ? edited : readOnly(web().structuredClone(edited));
  }

  /** @param {Tx} tx @param {unknown[]} keys */
  getMany(tx, keys) {
    hostOf(tx);
    return tx.each(keys, (key) => this.get(tx, key));
  }

  /** @param {Tx} tx @param {unknown} key */
  edit(tx, key) {
    const host = hostOf(tx);
    const id = this.id(key);
    const edits = tx.editsWith(id);
    if (edits) return edits.get(id)?.value;

    tx.beforeWrite?.(this.name, key);
    const value = host("edit", this.name, key);
    tx.edits.set(id, { table: this.name, key: Array.isArray(key) ? [...key] : key, value, place: isDevelopment ? new Error() : undefined });
    return value;
  }

  /** @param {Tx} tx @param {unknown} key @param {unknown} value */
  put(tx, key, value) {
    const host = hostOf(tx);
    tx.beforeWrite?.(this.name, key);
    host("put", this.name, key, value);

    const id = this.id(key);
    const edited = tx.editsWith(id)?.get(id)?.value;
    if (!edited || edited === value) return;

    for (const field of Object.keys(edited)) delete edited[field];
    Object.assign(edited, host("get", this.name, key));
  }

  /** @param {Tx} tx @param {unknown} key */
  remove(tx, key) {
    const wasStored = hostOf(tx)("remove", this.name, key);
    const id = this.id(key);
    return tx.editsWith(id)?.delete(id) ?? wasStored;
  }

  /** @param {Tx} tx @param {string} index @param {unknown} value */
  find(tx, index, value) {
    const host = hostOf(tx);
    tx.flush(this.name);
    return readOnlyRow(host("find", this.name, index, value));
  }

  /** @param {any} where a transaction, or the context of an action @param {string} index */
  query(where, index, range = {}) {
    if (where?.transact) return wait("queryLater", this.name, index, range).then(readOnlyPage);
    return readOnlyPage(hostOf(where)("query", this.name, index, range));
  }

  /** @param {unknown} _cx @returns {Promise<Row[]>} */
  scan(_cx, range = {}) {
    return wait("scan", this.name, range).then((rows) => rows.map(readOnlyRow));
  }

  /** @param {unknown} cx */
  async all(cx) {
    /** @type {Row[]} */
    const rows = [];
    for (let page; (page = await this.scan(cx, { after: rows.at(-1)?.key, count: 1000 })).length; ) rows.push(...page);
    return rows;
  }
}

/** @param {{ name: string }} message */
function tableName(message) {
  return snakeCase(message.name.slice(message.name.lastIndexOf(".") + 1));
}

/** @param {{ name: string }} message @param {{ name?: string, key: unknown }} options */
function table(message, { name = tableName(message), key, ...options }) {
  declare("tables", { ...options, name, message: message.name, key: [key].flat() });
  return new Table(name);
}

module.exports = { Table, table, tableName };
