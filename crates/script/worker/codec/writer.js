// Writes the wire format of protobuf into one growing buffer. The callers check the values.

import { Misuse } from "../values.js";

/** One object may occur many times in a message, so the heap's limit does not bound its encoding. */
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
const INITIAL_BYTES = 16 * 1024;
const VARINT_BYTES_MAX = 10;

export class Writer {
  buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  #view = new DataView(this.buffer.buffer);
  /** Setting it to an earlier value discards the later bytes. */
  length = 0;

  /** Removes the bytes from `start` on, and returns them. */
  take(start = 0) {
    const bytes = Buffer.allocUnsafe(this.length - start);
    this.buffer.copy(bytes, 0, start, this.length);
    this.length = start;
    return bytes;
  }

  /** @param {number} value */
  byte(value) {
    const at = this.#advance(1);
    this.buffer[at] = value;
  }

  /** @param {number} value */
  uint32(value) {
    this.#reserve(VARINT_BYTES_MAX);
    const { buffer } = this;
    let at = this.length;
    for (; value > 127; value >>>= 7) buffer[at++] = value | 128;
    buffer[at] = value;
    this.length = at + 1;
  }

  /** @param {number} value */
  int32(value) {
    if (value < 0) this.int64(BigInt(value));
    else this.uint32(value);
  }

  /** @param {number} value */
  sint32(value) {
    this.uint32(((value << 1) ^ (value >> 31)) >>> 0);
  }

  /** Writes a signed or an unsigned value. @param {bigint} value */
  int64(value) {
    this.#reserve(VARINT_BYTES_MAX);
    let rest = BigInt.asUintN(64, value);
    for (; rest > 127n; rest >>= 7n) this.buffer[this.length++] = Number(rest & 127n) | 128;
    this.buffer[this.length++] = Number(rest);
  }

  /** @param {bigint} value */
  sint64(value) {
    this.int64((value << 1n) ^ (value >> 63n));
  }

  /** @param {boolean} value */
  bool(value) {
    this.uint32(value ? 1 : 0);
  }

  /** Writes a signed or an unsigned value. @param {number} value */
  fixed32(value) {
    const at = this.#advance(4);
    this.#view.setInt32(at, value, true);
  }

  /** Writes a signed or an unsigned value. @param {bigint} value */
  fixed64(value) {
    const at = this.#advance(8);
    this.#view.setBigInt64(at, value, true);
  }

  /** NaN gets the same bits on every processor. @param {number} value */
  float(value) {
    const at = this.#advance(4);
    if (Number.isNaN(value)) this.#view.setUint32(at, 0x7fc0_0000, true);
    else this.#view.setFloat32(at, value, true);
  }

  /** @param {number} value */
  double(value) {
    const at = this.#advance(8);
    if (Number.isNaN(value)) this.#view.setBigUint64(at, 0x7ff8n << 48n, true);
    else this.#view.setFloat64(at, value, true);
  }

  /** Half a character becomes U+FFFD. @param {string} value */
  string(value) {
    const start = this.begin();
    this.#reserve(3 * value.length);
    this.length += this.buffer.write(value, this.length);
    this.end(start);
  }

  /** @param {Uint8Array} value */
  bytes(value) {
    this.uint32(value.length);
    this.raw(value);
  }

  /** Writes bytes without their length. @param {Uint8Array} value */
  raw(value) {
    const at = this.#advance(value.length);
    this.buffer.set(value, at);
  }

  /** Begins a value whose length precedes it. Returns the argument of `end`. */
  begin() {
    return this.#advance(1) + 1;
  }

  /** @param {number} start */
  end(start) {
    const size = this.length - start;
    if (size < 128) {
      this.buffer[start - 1] = size;
      return;
    }
    if (size > MESSAGE_BYTES_MAX) throw new Misuse("the message exceeds 16 MiB");

    // `begin` has left one byte for the length.
    const further = Math.floor((31 - Math.clz32(size)) / 7);
    this.#reserve(VARINT_BYTES_MAX);
    this.buffer.copyWithin(start + further, start, this.length);
    this.length = start - 1;
    this.uint32(size);
    this.length += size;
  }

  /** Returns the position of the added bytes. @param {number} count */
  #advance(count) {
    this.#reserve(count);
    this.length += count;
    return this.length - count;
  }

  /** @param {number} count */
  #reserve(count) {
    if (this.length + count > this.buffer.length) this.#grow(count);
  }

  /** @param {number} count */
  #grow(count) {
    const buffer = Buffer.allocUnsafeSlow(2 * (this.length + count));
    this.buffer.copy(buffer, 0, 0, this.length);
    this.buffer = buffer;
    this.#view = new DataView(buffer.buffer);
  }
}
