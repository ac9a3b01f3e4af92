// Relates a living state to its message. The state is converted only at a room's start and at its abort.

import { SCALARS, fieldsOf } from "./codec/schema.js";
import { Writer } from "./codec/writer.js";
import { Misuse, kindOf } from "./values.js";

/** @import { Field } from "./codec/schema.js" */
/** @typedef {Record<string, unknown>} Message */
/** The message for each object that was found. @typedef {Map<unknown, { message: Message, name: string }>} Completed */
/** The types of the messages around the present one. @typedef {{ outer: string[], visits: number, allowsRecursion: boolean, misfit?: string }} Walk */

/** A message repeats each shared object, so a small state may have a huge one. No more than these fit into 512 KiB. */
const VISITS_MAX = 262_144;
/** The encoder accepts this many levels. */
const DEPTH_MAX = 49;
/** The result is one record. */
const BYTES_MAX = 512 * 1024;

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
    /** @type {Completed} */
    const completed = new Map();
    const root = this.#enlist(state ?? this.#realm.Object(), this.#name, completed);

    // The loop also visits the messages that it finds. A recursion would overflow the stack in a graph.
    for (const { message, name } of completed.values()) this.#complete(message, name, completed);
    return root;
  }

  /** @param {unknown} state */
  encode(state) {
    writer.length = 0;
    this.#version.encoder(this.#name)(writer, state);
    return writer.take();
  }

  /**
   * Leaves out each field whose value does not fit. In a state with a cycle or too many levels, it also leaves out each
   * message that is inside another of its type. `loss` describes what the result lacks.
   * @param {unknown} state
   * @returns {{ bytes?: Buffer, loss?: string }}
   */
  encodeLeniently(state) {
    for (const allowsRecursion of [true, false]) {
      try {
        /** @type {Walk} */
        const walk = { outer: [], visits: 0, allowsRecursion };
        const bytes = this.encode(this.#fitting(state, this.#name, walk));
        if (bytes.length > BYTES_MAX) continue;
        return { bytes, loss: allowsRecursion ? walk.misfit : "each message inside another of its type, since it has a cycle or is too large" };
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
      }
    }
    return { loss: "everything, since it exceeds 512 KiB" };
  }

  /** Returns the message that stands for a value. @param {unknown} value @param {string} name @param {Completed} completed */
  #enlist(value, name, completed) {
    if (kindOf(value) !== "Object") return value;

    const find = () => ({ name, message: Object.isExtensible(value) ? value : Object.assign(this.#realm.Object(), value) });
    return completed.getOrInsertComputed(value, find).message;
  }

  /** @param {Message} message @param {string} name @param {Completed} completed */
  #complete(message, name, completed) {
    for (const field of fieldsOf(this.#version.schema, name)) {
      const given = message[field.name];
      const isAbsent = given === undefined || given === null || (typeof given === "function" && field.name in Object.prototype);
      if (isAbsent && field.hasPresence && given !== null) continue;

      const complete = isAbsent ? this.#defaultOf(field) : this.#completeField(given, field, completed);
      if (!Object.is(complete, given)) message[field.name] = complete;
    }
  }

  /** @param {Field} field */
  #defaultOf(field) {
    if (field.isMap) return new this.#realm.Map();
    if (field.isList) return new this.#realm.Array();
    if (field.hasPresence) return undefined;
    return field.type === "bytes" ? new this.#realm.Uint8Array() : SCALARS[field.type].zero;
  }

  /** @param {unknown} value @param {Field} field @param {Completed} completed */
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

  /** @param {unknown} value @param {Field} field @param {Completed} completed */
  #completeOne(value, field, completed) {
    if (field.message) return this.#enlist(value, field.message, completed);

    const isLong = typeof SCALARS[field.type].zero === "bigint";
    if (isLong && Number.isSafeInteger(value)) return BigInt(Number(value));
    return !isLong && typeof value === "bigint" ? Number(value) : value;
  }

  /** @param {unknown} value @param {string} name @param {Walk} walk @returns {Message} */
  #fitting(value, name, walk) {
    if (++walk.visits > VISITS_MAX || walk.outer.length === DEPTH_MAX) throw new RangeError("the message is too large");

    /** @type {Message} */
    const kept = {};
    if (typeof value !== "object" || value === null) return kept;

    walk.outer.push(name);
    const chosen = new Set();
    for (const field of fieldsOf(this.#version.schema, name)) {
      const given = /** @type {Message} */ (value)[field.name];
      if (given === undefined || given === null || chosen.has(field.oneof)) continue;

      const fitting = this.#fittingField(given, field, walk);
      const misfit = this.#misfitOf({ [field.name]: fitting }, name);
      walk.misfit ??= misfit;
      if (misfit) continue;

      kept[field.name] = fitting;
      if (field.oneof) chosen.add(field.oneof);
    }
    walk.outer.pop();
    return kept;
  }

  /** @param {unknown} value @param {Field} field @param {Walk} walk */
  #fittingField(value, field, walk) {
    const name = field.isMap ? fieldsOf(this.#version.schema, field.message ?? "")[1].message : field.message;
    if (!name) return value;
    if (!walk.allowsRecursion && walk.outer.includes(name)) return undefined;

    const fit = (/** @type {unknown} */ item) => this.#fitting(item, name, walk);
    if (field.isList) return Array.isArray(value) ? Array.from(value, fit) : value;
    if (field.isMap) return value instanceof this.#realm.Map ? new Map(value.entries().map(([key, item]) => [key, fit(item)])) : value;
    return fit(value);
  }

  /** @param {Message} message @param {string} name */
  #misfitOf(message, name) {
    try {
      writer.length = 0;
      this.#version.encoder(name)(writer, message);
      return undefined;
    } catch (error) {
      if (error instanceof Misuse) return error.message;
      throw error;
    }
  }
}
