// Generates the decoder of a message. It gives the objects of src/codec/decode.rs.
// The code runs in the context of its room, so that its objects have that room's prototypes.

import { Script } from "node:vm";

import { Misuse, within } from "../values.js";
import { Reader, WIRE } from "./reader.js";
import { SCALARS, fieldsOf, keyOf, literal, reachable, shortName } from "./schema.js";

/** @import { Field, Schema } from "./schema.js" */
/**
 * Throws a `Misuse` that names the field.
 * @template T
 * @typedef {(bytes: Buffer, refusesNonFinite?: boolean) => T} Decoder
 */

export const NO_BYTES = Buffer.alloc(0);

/** Returns a script whose result is an argument of `bindDecoder`. @param {Schema} schema @param {string} name */
export function generateDecoder(schema, name) {
  const names = reachable(schema, name);
  const code = `"use strict";
    (({ Misuse, Reader, NO_BYTES, ordered, toBytes, within }) => {
      ${names.map((message) => messageCode(schema, names, message)).join("\n")}
      return function decode(bytes, refusesNonFinite) {
        try {
          return decode0(new Reader(bytes, refusesNonFinite));
        } catch (error) {
          throw within(error, ${JSON.stringify(shortName(name))});
        }
      };
    })`;
  return new Script(code, { filename: `decoder of ${name}` });
}

/**
 * @template T
 * @param {(helpers: object) => Decoder<T>} create
 * @param {(bytes: Buffer) => Uint8Array} toBytes makes the value of a field of the type `bytes`
 * @param {boolean} keepsOrder otherwise maps are sorted, as code of 1859de7 gets them
 */
export function bindDecoder(create, toBytes, keepsOrder = false) {
  return create({ Misuse, Reader, NO_BYTES, ordered: keepsOrder ? (/** @type {unknown} */ entries) => entries : sortedByKey, toBytes, within });
}

/**
 * Each field has a variable. That of a nested message collects its parts, and that of a map its entries.
 * @param {Schema} schema
 * @param {string[]} names the messages that have a function, each with its position in the function's name
 * @param {string} name
 */
function messageCode(schema, names, name) {
  const fields = fieldsOf(schema, name);
  const numbers = JSON.stringify(fields.map((field) => field.number));
  return `function decode${names.indexOf(name)}(reader) {
    let name = "";
    ${fields.map((field) => `let ${variable(field)} = ${initial(field)};`).join("")}
    try {
      while (reader.hasMore()) {
        name = "";
        const key = reader.uint32();
        switch (key) {
          ${fields.map((field) => cases(field, fields, names)).join("\n")}
          default:
            if (${numbers}.includes(key >>> 3)) throw new Misuse("field " + (key >>> 3) + " has the wrong wire type");
            reader.skip(key);
        }
      }

      const message = {};
      ${fields.map((field) => assignment(field, schema, names)).join("\n")}
      return message;
    } catch (error) {
      throw within(error, name);
    }
  }`;
}

/** @param {Field} field */
function variable(field) {
  return `field${field.number}`;
}

/** @param {Field} field */
function initial(field) {
  if (field.isList || field.isMap) return "[]";
  if (field.hasPresence || field.message) return "undefined";
  return field.type === "bytes" ? "toBytes(NO_BYTES)" : literal(SCALARS[field.type].zero);
}

/** @param {Field} field @param {Field[]} fields @param {string[]} names */
function cases(field, fields, names) {
  const target = variable(field);
  const begin = (/** @type {number} */ key) => `case ${key}: name = ${JSON.stringify(field.name)};`;
  const rivals = fields.filter((other) => field.oneof && other.oneof === field.oneof && other !== field);
  const start = begin(keyOf(field)) + rivals.map((other) => `${variable(other)} = undefined;`).join("");

  if (field.message && !field.isList && !field.isMap) return `${start} (${target} ??= []).push(reader.bytes()); break;`;
  if (field.message) {
    const item = `decode${names.indexOf(field.message)}(reader)`;
    return `${start} { const end = reader.enter(); ${target}.push(${item}); reader.leave(end); } break;`;
  }

  const { read, wire } = SCALARS[field.type];
  const value = field.type === "bytes" ? "toBytes(reader.bytes())" : `reader.${read}()`;
  if (!field.isList) return `${start} ${target} = ${value}; break;`;

  const single = `${start} ${target}.push(${value}); break;`;
  if (wire === WIRE.delimited) return single;

  // Protobuf accepts both forms of a list of numbers.
  return `${single} ${begin(keyOf(field, WIRE.delimited))}
    { const end = reader.enter(); while (reader.hasMore()) ${target}.push(${value}); reader.leave(end); } break;`;
}

/** @param {Field} field @param {Schema} schema @param {string[]} names */
function assignment(field, schema, names) {
  const name = JSON.stringify(field.name);
  const source = variable(field);

  if (field.isMap) {
    const { message } = fieldsOf(schema, field.message ?? "")[1];
    const fallback = message ? `decode${names.indexOf(message)}(new Reader(NO_BYTES))` : "undefined";
    return `message[${name}] = new Map(ordered(${source}).map((entry) => [entry.key, entry.value ?? ${fallback}]));`;
  }
  if (field.isList || (!field.hasPresence && !field.message)) return `message[${name}] = ${source};`;

  const value = field.message ? `decode${names.indexOf(field.message)}(reader.nested(${source}))` : source;
  // An absent `constructor` must not be that of `Object`.
  const otherwise = field.name in Object.prototype ? `else message[${name}] = undefined;` : "";
  return `if (${source} !== undefined) { name = ${name}; message[${name}] = ${value}; } ${otherwise}`;
}

/** Texts are in the order of their UTF-8, as in Rust. @param {{ key: string | number | bigint | boolean }[]} entries */
function sortedByKey(entries) {
  return entries.sort(({ key: one }, { key: other }) => {
    if (typeof one === "string") return Buffer.compare(Buffer.from(one), Buffer.from(String(other)));
    return Number(one > other) - Number(one < other);
  });
}
