// The data tables of one version. Its rooms share the rows, so a rule gets copies.

import { Misuse, array, integer, text, within } from "./values.js";

/** @typedef {Record<string, unknown>} Row */
/** The rows are in the order of their keys. The columns in `bigints` are decimal texts. @typedef {{ key: string[], bigints: string[], rows: Row[] }} Described */

export class Tables {
  #tables;

  /** @param {Record<string, Described>} described */
  constructor(described) {
    this.#tables = new Map(Object.entries(described).map(([name, table]) => [name, new Table(table)]));
  }

  /** @param {unknown} name @param {unknown} key @param {import("./sandbox.js").Realm} realm */
  row(name, key, realm) {
    const table = this.#find(name);
    const [row] = table.select(key);
    if (array(key).length < table.columns.length) throw new Misuse("`get` needs the whole key; use `rows`");
    return row && copy(row, realm);
  }

  /** @param {unknown} name @param {unknown} first the first parts of the key @param {import("./sandbox.js").Realm} realm */
  rows(name, first, realm) {
    return realm.Array.from(this.#find(name).select(first), (row) => copy(row, realm));
  }

  /** @param {unknown} name */
  #find(name) {
    const table = this.#tables.get(text(name));
    if (!table) throw new Misuse(`the published version has no data table ${name}`);
    return table;
  }
}

class Table {
  #rows;
  /** The rows by the first parts of their keys, for each number of parts that a rule has used. @type {Map<string, Row[]>[]} */
  #indexes = [];

  /** @param {Described} described */
  constructor({ key, bigints, rows }) {
    this.columns = key;
    this.#rows = rows;

    for (const row of rows) {
      for (const column of bigints.filter((it) => it in row)) {
        const cell = /** @type {string | string[]} */ (row[column]);
        row[column] = Array.isArray(cell) ? cell.map(BigInt) : BigInt(cell);
      }
    }
  }

  /** @param {unknown} first */
  select(first) {
    const parts = array(first);
    try {
      if (parts.length > this.columns.length) throw new Misuse("the key has too many parts");
      parts.forEach((part, at) => this.#check(part, this.columns[at]));
    } catch (error) {
      throw within(error, "the key");
    }

    this.#indexes[parts.length] ??= Map.groupBy(this.#rows, (row) => idOf(this.columns.slice(0, parts.length).map((it) => row[it])));
    return this.#indexes[parts.length].get(idOf(parts)) ?? [];
  }

  /** @param {unknown} part @param {string} column */
  #check(part, column) {
    if (this.#rows.length === 0) return;

    if (typeof this.#rows[0][column] === "string") text(part);
    else if (typeof part !== "bigint" && !Number.isSafeInteger(part)) integer(part, "i64");
  }
}

/** A number and an equal `bigint` are one key. @param {unknown[]} parts */
function idOf(parts) {
  return parts.length === 1 ? String(parts[0]) : JSON.stringify(parts.map(String));
}

/** @param {Row} row @param {import("./sandbox.js").Realm} realm */
function copy(row, realm) {
  /** @type {Row} */
  const result = realm.Object();
  for (const column in row) {
    const cell = row[column];
    result[column] = Array.isArray(cell) ? realm.Array.from(cell) : cell;
  }
  return result;
}
