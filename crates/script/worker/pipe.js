// The frames on the standard pipes: a length in 4 bytes, little-endian, and a body.

import { writeSync } from "node:fs";

const LENGTH_BYTES = 4;
const STDOUT = 1;

/** Splits the bytes of a stream into frames. */
export class Frames {
  /** @type {Buffer[]} */
  #chunks = [];
  #size = 0;

  /** @param {Buffer} chunk */
  add(chunk) {
    this.#chunks.push(chunk);
    this.#size += chunk.length;
  }

  /** Returns the body of the next frame, if all of it has arrived. */
  next() {
    if (this.#size < LENGTH_BYTES) return undefined;
    if (this.#chunks[0].length < LENGTH_BYTES) this.#join();

    const end = LENGTH_BYTES + this.#chunks[0].readUInt32LE();
    if (this.#size < end) return undefined;
    if (this.#chunks[0].length < end) this.#join();

    const [first] = this.#chunks;
    if (first.length === end) this.#chunks.shift();
    else this.#chunks[0] = first.subarray(end);
    this.#size -= end;
    return first.subarray(LENGTH_BYTES, end);
  }

  #join() {
    this.#chunks = [Buffer.concat(this.#chunks)];
  }
}

/**
 * Returns when the frame is in the pipe. The provider blames the oldest unanswered request for a hang, so no reply may
 * wait in a buffer while the next rule runs.
 * @param {import("./codec/writer.js").Writer} writer
 * @param {() => void} writeBody
 */
export function sendFrame(writer, writeBody) {
  writer.length = 0;
  writer.fixed32(0);
  writeBody();
  writer.buffer.writeUInt32LE(writer.length - LENGTH_BYTES);

  // The pipe blocks, since nothing here uses `process.stdout`.
  for (let at = 0; at < writer.length; ) at += writeSync(STDOUT, writer.buffer, at, writer.length - at);
}
