// Relates a living state to its message. The state is converted only at a room's start and at its abort.

import { SCALARS, fieldsOf } from "./codec/schema.js";
import { Writer } from "./codec/writer.js";
import { Misuse, kindOf } from "./values.js";

/** @import { Field } from "./codec/schema.js" */
/** @typedef {Record<string, unknown>} Message */

const writer = new Writer();

export class StateMessage {
  #version;
  #name;
  #realm;

  /** @param {import("./version.js").Version} version @param {string} name @param {import("./sandbox.js").Realm} realm */
  constructor(version, name, realm) {
    this.#version = version;
    this.#name = name;
    this.#realm = realm;
  }

  /**
   * Gives each absent field its default, and makes each 64-bit number a `bigint`. An object stays the same object unless
   * it is frozen, so one that occurs twice stays shared.
   * @param {unknown} state
   */
  withDefaults(state) {
    return this.#complete(state ?? this.#realm.Object(), this.#name, new Map());
  }

  /** @param {unknown} state */
  encode(state) {
    writer.length = 0;
    this.#version.encoder(this.#name)(writer, state);
    return writer.take();
  }

  /** Leaves out each field whose value does not fit. @param {unknown} state */
  encodeLeniently(state) {
    return this.encode(this.#fitting(state, this.#name, []));
  }

  /** @param {unknown} value @param {string} name @param {Map<unknown, Message>} completed @returns {unknown} */
  #complete(value, name, completed) {
    if (kindOf(value) !== "Object") return value;
    if (completed.has(value)) return completed.get(value);

    /** @type {Message} */
    const message = Object.isExtensible(value) ? value : Object.assign(this.#realm.Object(), value);
    completed.set(value, message);
    for (const field of fieldsOf(this.#version.schema, name)) {
      const given = message[field.name];
      const isAbsent = given === undefined || given === null || (typeof given === "function" && field.name in Object.prototype);
      if (isAbsent && field.hasPresence && given !== null) continue;

      const complete = isAbsent ? this.#defaultOf(field) : this.#completeField(given, field, completed);
      if (!Object.is(complete, given)) message[field.name] = complete;
    }
    return message;
  }

  /** @param {Field} field */
  #defaultOf(field) {
    if (field.isMap) return new this.#realm.Map();
    if (field.isList) return new this.#realm.Array();
    if (field.hasPresence) return undefined;
    return field.type === "bytes" ? new this.#realm.Uint8Array() : SCALARS[field.type].zero;
  }

  /** @param {unknown} value @param {Field} field @param {Map<unknown, Message>} completed */
  #completeField(value, field, completed) {
    if (field.isList && Array.isArray(value)) {
      const items = Object.isExtensible(value) ? value : this.#realm.Array.from(value);
      for (const [at, item] of items.entries()) items[at] = this.#completeOne(item, field, completed);
      return items;
    }
    if (field.isMap && value instanceof this.#realm.Map) {
      const [keyField, valueField] = fieldsOf(this.#version.schema, field.message ?? "");
      const entries = [...value];
      value.clear();
      for (const [key, item] of entries) value.set(this.#completeOne(key, keyField, completed), this.#completeOne(item, valueField, completed));
      return value;
    }
    return field.isMap ? value : this.#completeOne(value, field, completed);
  }

  /** @param {unknown} value @param {Field} field @param {Map<unknown, Message>} completed */
  #completeOne(value, field, completed) {
    if (field.message) return this.#complete(value, field.message, completed);

    const isLong = typeof SCALARS[field.type].zero === "bigint";
    if (isLong && Number.isSafeInteger(value)) return BigInt(Number(value));
    return !isLong && typeof value === "bigint" ? Number(value) : value;
  }

  /** @param {unknown} value @param {string} name @param {unknown[]} outer the messages that contain it @returns {Message} */
  #fitting(value, name, outer) {
    /** @type {Message} */
    const kept = {};
    if (typeof value !== "object" || value === null || outer.includes(value)) return kept;

    const chosen = new Set();
    for (const field of fieldsOf(this.#version.schema, name)) {
      const given = /** @type {Message} */ (value)[field.name];
      if (given === undefined || given === null || chosen.has(field.oneof)) continue;

      const fitting = this.#fittingField(given, field, [...outer, value]);
      if (!this.#fits({ [field.name]: fitting }, name)) continue;
      kept[field.name] = fitting;
      if (field.oneof) chosen.add(field.oneof);
    }
    return kept;
  }

  /** @param {unknown} value @param {Field} field @param {unknown[]} outer */
  #fittingField(value, field, outer) {
    const name = field.isMap ? fieldsOf(this.#version.schema, field.message ?? "")[1].message : field.message;
    if (!name) return value;

    const fit = (/** @type {unknown} */ item) => this.#fitting(item, name, outer);
    if (field.isList) return Array.isArray(value) ? Array.from(value, fit) : value;
    if (field.isMap) return value instanceof this.#realm.Map ? new Map(value.entries().map(([key, item]) => [key, fit(item)])) : value;
    return fit(value);
  }

  /** @param {Message} message @param {string} name */
  #fits(message, name) {
    try {
      writer.length = 0;
      this.#version.encoder(name)(writer, message);
      return true;
    } catch (error) {
      if (error instanceof Misuse) return false;
      throw error;
    }
  }
}
