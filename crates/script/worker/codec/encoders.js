// Generates the encoder of a message. It gives the bytes of src/codec/encode.rs.
// Generated code reads each field by its name, which V8 makes several times faster than a loop over a description.

import { compileFunction } from "node:vm";

import * as values from "../values.js";
import { WIRE } from "./reader.js";
import { SCALARS, fieldsOf, keyOf, literal, reachable, shortName } from "./schema.js";

/** @import { Field, Schema } from "./schema.js" */
/** @import { Writer } from "./writer.js" */
/** Appends a message without its length, or throws a `Misuse` that names the field. @typedef {(writer: Writer, value: unknown) => void} Encoder */

const { Misuse, expected, kindOf } = values;

/** Ends an object that contains itself. prost decodes up to 100 levels, of which a map takes two. */
const DEPTH_MAX = 48;
/** Further names of one message's extra properties are examined each time. */
const CACHED_NAMES_MAX = 256;

/**
 * @param {Schema} schema
 * @param {string} name
 * @param {boolean} isCurrent code of 1859de7 may pass further properties, and its maps are sorted
 * @returns {Encoder}
 */
export function generateEncoder(schema, name, isCurrent = false) {
  if (!name) return isCurrent ? checkEmpty : () => {};

  const names = reachable(schema, name);
  const code = `"use strict";
    ${names.map((message) => new MessageCode(schema, names, message).text(isCurrent)).join("\n")}
    return function encode(writer, message) {
      if (message === undefined || message === null) return;
      try {
        encode0(writer, message, 0);
      } catch (error) {
        throw within(error, ${JSON.stringify(shortName(name))});
      }
    };`;

  const typoChecks = names.map((message) => typoCheckOf(fieldsOf(schema, message), isCurrent));
  const helpers = { ...values, checkObject, tooDeep, writeMap, typoChecks, isCurrent };
  return compileFunction(code, Object.keys(helpers), { filename: `encoder of ${name}` })(...Object.values(helpers));
}

/** The code of the function that encodes one message. */
class MessageCode {
  /**
   * @param {Schema} schema
   * @param {string[]} names the messages that have a function, each with its position in the function's name
   * @param {string} name
   */
  constructor(schema, names, name) {
    this.schema = schema;
    this.names = names;
    this.index = names.indexOf(name);
    this.fields = fieldsOf(schema, name);
    this.oneofs = [...new Set(this.fields.map((field) => field.oneof).filter(Boolean))];
  }

  /** @param {boolean} isCurrent */
  text(isCurrent) {
    // Counting the properties is much cheaper than examining them.
    const mayHaveOthers = isCurrent ? "for (name in message) count--; if (count < 0)" : `if (count < ${this.fields.length})`;
    return `function encode${this.index}(writer, message, depth) {
      if (depth > ${DEPTH_MAX}) throw tooDeep();
      if (typeof message !== "object" || message === null) throw expected("an object", message);

      let name = "", value, count = 0;
      ${this.oneofs.map((_, at) => `let chosen${at} = false;`).join("")}
      try {
        ${this.fields.map((field) => this.field(field)).join("\n")}
      } catch (error) {
        throw within(error, name);
      }
      if (count === 0) checkObject(message);
      ${mayHaveOthers} typoChecks[${this.index}](message);
    }`;
  }

  /** @param {Field} field */
  field(field) {
    const name = JSON.stringify(field.name);
    // A field such as `constructor` may be inherited from `Object`.
    const isOwn = field.name in Object.prototype ? ' && typeof value !== "function"' : "";
    return `value = message[${name}];
      if (value !== undefined && value !== null${isOwn}) {
        ${field.oneof ? this.choice(field.oneof) : ""}
        name = ${name};
        count++;
        ${this.anyValue(field)}
      }`;
  }

  /** @param {string} oneof */
  choice(oneof) {
    const chosen = `chosen${this.oneofs.indexOf(oneof)}`;
    const mistake = JSON.stringify(`two fields of the oneof ${oneof} are set; delete one`);
    return `name = ""; if (${chosen}) throw new Misuse(${mistake}); ${chosen} = true;`;
  }

  /** @param {Field} field */
  anyValue(field) {
    if (field.isMap) {
      const parts = fieldsOf(this.schema, field.message ?? "");
      const writers = parts.map((part) => `(value) => { ${this.unlessDefault(part)} }`);
      return `writeMap(writer, ${keyOf(field)}, map(value), ${writers.join(", ")}, isCurrent);`;
    }
    if (field.isList && field.isPacked) {
      const { check, write } = SCALARS[field.type];
      return `const items = array(value);
        if (items.length > 0) {
          writer.uint32(${keyOf(field, WIRE.delimited)});
          const start = writer.begin();
          for (value of items) writer.${write}(${check});
          writer.end(start);
        }`;
    }
    if (field.isList) return `for (value of array(value)) { ${this.always(field)} }`;
    return field.hasPresence ? this.always(field) : this.unlessDefault(field);
  }

  /** @param {Field} field */
  always(field) {
    const key = `writer.uint32(${keyOf(field)});`;
    if (!field.message) return `${key} writer.${SCALARS[field.type].write}(${SCALARS[field.type].check});`;

    return `${key}
      const start = writer.begin();
      encode${this.names.indexOf(field.message)}(writer, value, depth + 1);
      writer.end(start);`;
  }

  /** @param {Field} field */
  unlessDefault(field) {
    if (field.message) {
      return `const before = writer.length; ${this.always(field)} if (writer.length === start) writer.length = before;`;
    }

    const { check, write, zero } = SCALARS[field.type];
    const isSet = zero === undefined ? "value.length > 0" : `!Object.is(value, ${literal(zero)})`;
    return `value = ${check}; if (${isSet}) { writer.uint32(${keyOf(field)}); writer.${write}(value); }`;
  }
}

/** @type {Encoder} */
function checkEmpty(_writer, value) {
  const [name] = typeof value === "object" && value ? Object.keys(value) : [];
  if (name !== undefined) throw new Misuse(`${name.slice(0, 64)} would be lost, since no message is declared for this value`);
}

function tooDeep() {
  return new Misuse(`it has more than ${DEPTH_MAX} levels, or contains itself`);
}

/** A `Map`, a promise or a date has no fields, and so would count as empty. @param {object} message */
function checkObject(message) {
  if (Array.isArray(message)) throw expected("an object", message);
  if (kindOf(message) !== "Object") throw new Misuse(`expected an object, got ${kindOf(message)}`);
}

/**
 * @param {Writer} writer
 * @param {number} fieldKey
 * @param {Map<unknown, unknown>} map
 * @param {(key: unknown) => void} writeKey
 * @param {(value: unknown) => void} writeValue
 * @param {boolean} keepsOrder otherwise the entries are in the order of their encoded keys
 */
function writeMap(writer, fieldKey, map, writeKey, writeValue, keepsOrder) {
  const start = writer.length;
  const entries = [];
  for (const [key, value] of map) {
    writeKey(key);
    const keyBytes = writer.length - start;
    writeValue(value);
    const bytes = writer.take(start);
    entries.push({ key: bytes.subarray(0, keyBytes), bytes });
  }

  const sorted = entries.toSorted((one, other) => one.key.compare(other.key));
  if (sorted.some(({ key }, at) => at > 0 && key.equals(sorted[at - 1].key))) throw new Misuse("a key is there as a number and as a bigint; use only bigint");

  for (const { bytes } of keepsOrder ? entries : sorted) {
    writer.uint32(fieldKey);
    writer.bytes(bytes);
  }
}

/**
 * Returns the check of a message's further properties.
 * @param {Field[]} fields
 * @param {boolean} refusesAll otherwise it refuses only one that resembles an unset field
 */
function typoCheckOf(fields, refusesAll) {
  const names = new Set(fields.map(({ name }) => name));
  /** The field that each property resembles, or "". @type {Map<string, string>} */
  const cache = new Map(fields.map(({ name }) => [name, ""]));

  return (/** @type {Record<string, unknown>} */ message) => {
    for (const name in message) {
      let meant = cache.get(name);
      if (meant === undefined) {
        meant = fields.find((field) => resembles(name, field.name))?.name ?? "";
        if (cache.size < fields.length + CACHED_NAMES_MAX) cache.set(name, meant);
      }
      const isLost = refusesAll && !names.has(name) && message[name] !== undefined;
      if (meant && (isLost || message[meant] === undefined)) throw new Misuse(`${name.slice(0, 64)} is no field; use ${meant}`);
      if (isLost) throw new Misuse(`${name.slice(0, 64)} is no field; pass only the fields of the message`);
    }
  };
}

/**
 * Ignores case and underscores. A longer name may also have one letter more, less, changed or swapped.
 * @param {string} property
 * @param {string} field
 */
function resembles(property, field) {
  const [one, other] = [property, field].map((name) => name.replaceAll("_", "").toLowerCase());
  if (one === other) return true;
  if (property.length <= 3) return false;

  let at = 0;
  while (one[at] === other[at]) at++;
  const endsAlike = (/** @type {number} */ skipped, /** @type {number} */ otherSkipped) => {
    return one.slice(at + skipped) === other.slice(at + otherSkipped);
  };
  const isSwapped = one[at] === other[at + 1] && one[at + 1] === other[at];
  return endsAlike(1, 0) || endsAlike(0, 1) || endsAlike(1, 1) || (isSwapped && endsAlike(2, 2));
}
