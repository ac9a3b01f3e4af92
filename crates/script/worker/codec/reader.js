// Reads the wire format of protobuf. The bytes may come from a client, so it checks each length.

import { isUtf8 } from "node:buffer";

import { Misuse } from "../values.js";

export const WIRE = Object.freeze({ varint: 0, fixed64: 1, delimited: 2, groupStart: 3, groupEnd: 4, fixed32: 5 });
/** That of prost. */
const DEPTH_MAX = 100;
const VARINT_BYTES_MAX = 10;

export class Reader {
  #bytes;
  #at = 0;
  #end;
  #depth = 0;
  #refusesNonFinite;

  /** @param {Buffer} bytes */
  constructor(bytes, refusesNonFinite = false) {
    this.#bytes = bytes;
    this.#end = bytes.length;
    this.#refusesNonFinite = refusesNonFinite;
  }

  hasMore() {
    return this.#at < this.#end;
  }

  /** Limits the reader to the value whose length follows. Returns the argument of `leave`. */
  enter() {
    const size = this.#size();
    const outerEnd = this.#end;
    this.#descend();
    this.#end = this.#at + size;
    return outerEnd;
  }

  /** @param {number} outerEnd */
  leave(outerEnd) {
    this.#depth -= 1;
    this.#end = outerEnd;
  }

  /**
   * Returns a reader of the parts of a nested message. Protobuf merges a field that occurs several times.
   * @param {Buffer[]} parts
   */
  nested(parts) {
    const reader = new Reader(parts.length === 1 ? parts[0] : Buffer.concat(parts), this.#refusesNonFinite);
    reader.#depth = this.#depth;
    reader.#descend();
    return reader;
  }

  /** Returns the low 32 bits of a varint. */
  uint32() {
    let value = 0;
    for (let count = 0; count < VARINT_BYTES_MAX; count++) {
      const byte = this.#bytes[this.#advance(1)];
      if (count < 5) value |= (byte & 127) << (7 * count);
      if (byte < 128) return value >>> 0;
    }
    throw new Misuse("a varint is too long");
  }

  int32() {
    return this.uint32() | 0;
  }

  sint32() {
    const value = this.uint32();
    return (value >>> 1) ^ -(value & 1);
  }

  uint64() {
    let value = 0n;
    for (let count = 0; count < VARINT_BYTES_MAX; count++) {
      const byte = this.#bytes[this.#advance(1)];
      value |= BigInt(byte & 127) << BigInt(7 * count);
      if (byte < 128) return BigInt.asUintN(64, value);
    }
    throw new Misuse("a varint is too long");
  }

  int64() {
    return BigInt.asIntN(64, this.uint64());
  }

  sint64() {
    const value = this.uint64();
    return (value >> 1n) ^ -(value & 1n);
  }

  bool() {
    return this.uint64() !== 0n;
  }

  fixed32() {
    return this.#bytes.readUInt32LE(this.#advance(4));
  }

  sfixed32() {
    return this.#bytes.readInt32LE(this.#advance(4));
  }

  fixed64() {
    return this.#bytes.readBigUInt64LE(this.#advance(8));
  }

  sfixed64() {
    return this.#bytes.readBigInt64LE(this.#advance(8));
  }

  float() {
    return this.#checked(this.#bytes.readFloatLE(this.#advance(4)));
  }

  double() {
    return this.#checked(this.#bytes.readDoubleLE(this.#advance(8)));
  }

  /** The result shares the reader's memory. */
  bytes() {
    const start = this.#advance(this.#size());
    return this.#bytes.subarray(start, this.#at);
  }

  string() {
    const bytes = this.bytes();
    if (!isUtf8(bytes)) throw new Misuse("the text is not UTF-8");
    return bytes.toString();
  }

  /** Skips an unknown field. @param {number} key its number and its wire type */
  skip(key) {
    if (key >>> 3 === 0) throw new Misuse("a field has the number 0");

    switch (key & 7) {
      case WIRE.varint:
        return void this.uint32();
      case WIRE.fixed64:
        return void this.#advance(8);
      case WIRE.delimited:
        return void this.#advance(this.#size());
      case WIRE.fixed32:
        return void this.#advance(4);
      case WIRE.groupStart:
        return this.#skipGroup(key - WIRE.groupStart + WIRE.groupEnd);
      default:
        throw new Misuse(`field ${key >>> 3} has the invalid wire type ${key & 7}`);
    }
  }

  /** @param {number} endKey */
  #skipGroup(endKey) {
    this.#descend();
    for (let key = this.uint32(); key !== endKey; key = this.uint32()) this.skip(key);
    this.#depth -= 1;
  }

  #descend() {
    this.#depth += 1;
    if (this.#depth > DEPTH_MAX) throw new Misuse(`it has more than ${DEPTH_MAX} levels`);
  }

  /** @param {number} value */
  #checked(value) {
    if (this.#refusesNonFinite && !Number.isFinite(value)) throw new Misuse(`${value} is not a finite number`);
    return value;
  }

  #size() {
    const size = this.uint32();
    if (size > this.#end - this.#at) throw new Misuse("the bytes end within a field");
    return size;
  }

  /** Returns the position of the consumed bytes. @param {number} count */
  #advance(count) {
    if (count > this.#end - this.#at) throw new Misuse("the bytes end within a field");
    this.#at += count;
    return this.#at - count;
  }
}
