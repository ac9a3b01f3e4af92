// The stored form of a room: a byte for its format, and a `Stored` whose state is in V8's format. That keeps numbers,
// the order of maps and shared objects exactly, and later versions of Node read it.

import { Deserializer, Serializer } from "node:v8";

import { Writer } from "./codec/writer.js";
import { flatten, unflatten } from "./flat.js";
import { findBare } from "./plain-data.js";
import { decoderOf, encoderOf } from "./protocol.js";
import { removeProxies } from "./undo.js";
import { Misuse } from "./values.js";

/** @import { Stored } from "./protocol.js" */

const FORMAT = 1;
/** Precedes a state that is stored as the list of its objects. V8's format begins with 255. */
const FLAT = 1;
/** Precedes a state that is stored together with its objects that have no prototype, which V8 would give one. */
const WITH_BARE = 2;
/**
 * V8 needs half as much stack again to read nested objects as to write them. These arguments occupy almost half of the
 * stack during a write, so that each snapshot can be read.
 */
const STACK_RESERVE = new Array(55_000).fill(0);

const writer = new Writer();
const encodeStored = encoderOf("Stored");
/** @type {import("./codec/decoders.js").Decoder<Stored>} */
const decodeStored = decoderOf("Stored");

/** @param {Stored} stored */
export function encodeSnapshot(stored) {
  writer.length = 0;
  writer.byte(FORMAT);
  encodeStored(writer, stored);
  return writer.take();
}

/** @param {Buffer} snapshot */
export function decodeSnapshot(snapshot) {
  if (snapshot[0] !== FORMAT) throw new Misuse(`the snapshot has the format ${snapshot[0]}; run the release that has written it`);
  return decodeStored(snapshot.subarray(1));
}

/** @param {unknown} data @param {import("./sandbox.js").Realm} realm */
export function serialize(data, realm) {
  const bare = findBare(data);
  return bare.length === 0 ? writeAnyDepth(data, realm) : Buffer.concat([Buffer.of(WITH_BARE), writeAnyDepth([data, bare], realm)]);
}

/** @param {unknown} data @param {import("./sandbox.js").Realm} realm */
function writeAnyDepth(data, realm) {
  try {
    return write(data);
  } catch {
    // `apply` may have put a proxy into an instance of a class, where its undo does not see it. Or the state is too deep.
    removeProxies([{ data }], realm, true);
    return Buffer.concat([Buffer.of(FLAT), write(flatten(data))]);
  }
}

/** Unlike `v8.serialize`, the plain serializer keeps typed arrays that share a buffer. @param {unknown} data */
function write(data) {
  const serializer = new Serializer();
  serializer.writeHeader();
  Reflect.apply(() => serializer.writeValue(data), undefined, STACK_RESERVE);
  return serializer.releaseBuffer();
}

/** @param {Buffer} bytes @param {(value: unknown) => unknown} adopt copies a value into a room @returns {unknown} */
export function deserialize(bytes, adopt = (value) => value) {
  if (bytes[0] === WITH_BARE) {
    const [data, bare] = /** @type {[unknown, object[]]} */ (deserialize(bytes.subarray(1), adopt));
    for (const object of bare) Object.setPrototypeOf(object, null);
    return data;
  }

  const isFlat = bytes[0] === FLAT;
  const deserializer = new Deserializer(isFlat ? bytes.subarray(1) : bytes);
  deserializer.readHeader();

  const value = adopt(deserializer.readValue());
  return isFlat ? unflatten(/** @type {import("./flat.js").Container[]} */ (value)) : value;
}
