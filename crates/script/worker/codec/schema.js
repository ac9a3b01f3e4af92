// The description of messages from which encoders and decoders are generated.

import { WIRE } from "./reader.js";

/**
 * @typedef {object} Field
 * @property {string} name in camel case, as a rule writes it
 * @property {number} number
 * @property {string} type a scalar type of protobuf, "enum" or "message"
 * @property {string | null} [message] the full name of its message. That of a map has the fields `key` and `value`.
 * @property {boolean} [isList]
 * @property {boolean} [isPacked]
 * @property {boolean} [isMap]
 * @property {boolean} [hasPresence]
 * @property {string | null} [oneof]
 */

/** The fields of each message by ascending number, by the message's full name. @typedef {Record<string, Field[]>} Schema */

/**
 * @typedef {object} Scalar
 * @property {number} wire
 * @property {string} check the code that checks and converts the variable `value`, with a function of values.js
 * @property {string} write the method of the writer
 * @property {string} read the method of the reader
 * @property {number | bigint | boolean | string} [zero] the default value, unless it is an object
 */

const I64 = 'integer(value, "i64")';
const U64 = 'integer(value, "u64")';

/** @type {Record<string, Scalar>} */
export const SCALARS = {
  double: { wire: WIRE.fixed64, check: "number(value)", write: "double", read: "double", zero: 0 },
  float: { wire: WIRE.fixed32, check: "float(value)", write: "float", read: "float", zero: 0 },
  enum: { wire: WIRE.varint, check: "int32(value)", write: "int32", read: "int32", zero: 0 },
  int32: { wire: WIRE.varint, check: "int32(value)", write: "int32", read: "int32", zero: 0 },
  uint32: { wire: WIRE.varint, check: "uint32(value)", write: "uint32", read: "uint32", zero: 0 },
  sint32: { wire: WIRE.varint, check: "int32(value)", write: "sint32", read: "sint32", zero: 0 },
  fixed32: { wire: WIRE.fixed32, check: "uint32(value)", write: "fixed32", read: "fixed32", zero: 0 },
  sfixed32: { wire: WIRE.fixed32, check: "int32(value)", write: "fixed32", read: "sfixed32", zero: 0 },
  int64: { wire: WIRE.varint, check: I64, write: "int64", read: "int64", zero: 0n },
  uint64: { wire: WIRE.varint, check: U64, write: "int64", read: "uint64", zero: 0n },
  sint64: { wire: WIRE.varint, check: I64, write: "sint64", read: "sint64", zero: 0n },
  fixed64: { wire: WIRE.fixed64, check: U64, write: "fixed64", read: "fixed64", zero: 0n },
  sfixed64: { wire: WIRE.fixed64, check: I64, write: "fixed64", read: "sfixed64", zero: 0n },
  bool: { wire: WIRE.varint, check: "boolean(value)", write: "bool", read: "bool", zero: false },
  string: { wire: WIRE.delimited, check: "text(value)", write: "string", read: "string", zero: "" },
  bytes: { wire: WIRE.delimited, check: "bytes(value)", write: "bytes", read: "bytes" },
};

/** The name "" is the empty message. @param {Schema} schema @param {string} name */
export function fieldsOf(schema, name) {
  return name ? schema[name] : [];
}

/** Returns a message's name without its package. @param {string} name */
export function shortName(name) {
  return name.slice(name.lastIndexOf(".") + 1);
}

/** Lists a message and all those that it may contain. @param {Schema} schema @param {string} name */
export function reachable(schema, name) {
  const names = new Set([name]);
  for (const outer of names) {
    for (const { message } of fieldsOf(schema, outer)) if (message) names.add(message);
  }
  return [...names];
}

/** Returns the number that precedes a field's value. @param {Field} field */
export function keyOf(field, wire = field.message ? WIRE.delimited : SCALARS[field.type].wire) {
  return field.number * 8 + wire;
}

/** Returns the code of a default value. @param {Scalar["zero"]} zero */
export function literal(zero) {
  return typeof zero === "bigint" ? "0n" : JSON.stringify(zero);
}
