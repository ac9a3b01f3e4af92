import assert from "node:assert/strict";
import { it } from "node:test";

import { Misuse } from "../values.js";
import { codecOf, schemaOf, seeded } from "./harness.js";

// The message of src/codec/tests.rs.
const { encode, decode } = codecOf(schemaOf({
  All: `int32 a, int64 b, uint32 c, uint64 d, sint32 e, sint64 f, fixed32 g, fixed64 h, sfixed32 i, sfixed64 j, float k, double l,
    bool m, string text, bytes rawData, enum colour, optional int64 maybe, repeated sint64 packed, repeated string texts,
    repeated All children, map<string:uint64> byText, map<int64:All> byNumber, oneof uint32 left, oneof string right, All child`,
}), "All");
const EMPTY = decode(Buffer.alloc(0));
const hex = (text) => Buffer.from(text.replaceAll(" ", ""), "hex");

function anyMessage(below, depth = 0) {
  const bits = (count) => BigInt.asUintN(below(count + 1), (BigInt(below(2 ** 32)) << 32n) | BigInt(below(2 ** 32)));
  const signed = (count) => (below(2) ? bits(count - 1) : -bits(count - 1) - 1n);
  const list = (make) => Array.from({ length: below(3) }, make);
  const text = () => "aé😀".repeat(below(2) * below(40));
  const nested = (make) => (depth < 2 ? list(() => make(anyMessage(below, depth + 1))) : []);

  return {
    ...{ a: Number(signed(32)), b: signed(64), c: Number(bits(32)), d: bits(64), e: Number(signed(32)), f: signed(64) },
    ...{ g: Number(bits(32)), h: bits(64), i: Number(signed(32)), j: signed(64) },
    ...{ k: [0, -0, NaN, Math.fround(0.1)][below(4)], l: [0, -0, Infinity, 0.1][below(4)], m: below(2) === 1 },
    ...{ text: text(), rawData: new Uint8Array(below(2) * below(20_000)).fill(7), colour: below(9) - 1 },
    ...[{}, { maybe: 0n }][below(2)],
    ...[{}, { left: 0 }, { right: "" }][below(3)],
    ...{ packed: list(() => signed(64)), texts: list(text), children: nested((child) => child) },
    byText: new Map(list(() => [text(), bits(64)])),
    byNumber: new Map(nested((child) => [signed(64), child])),
  };
}

it("random messages survive a round trip", () => {
  for (let seed = 0; seed < 200; seed++) {
    const message = anyMessage(seeded(seed));
    assert.deepEqual(decode(encode(message)), message, `seed ${seed}`);
  }
});

it("values get the bytes of the protobuf specification", () => {
  const cases = [
    [{ a: 150 }, "08 9601"],
    [{ a: -1 }, "08 ffffffffffffffffff01"],
    [{ c: 2 ** 32 - 1, e: -2 }, "18 ffffffff0f 28 03"],
    [{ f: -(2n ** 63n) }, "30 ffffffffffffffffff01"],
    [{ k: NaN, l: -0 }, "5d 0000c07f 61 0000000000000080"],
    [{ k: 1e-60, text: "", packed: [] }, ""],
    [{ maybe: 0, packed: [1, -1], child: {} }, "8801 00 9201 02 0201 ca01 00"],
    [{ text: "\ud83d" }, "72 03 efbfbd"],
    [{ byText: new Map([["aa", 0], ["b", 1]]) }, "aa01 05 0a0162 1001 aa01 04 0a026161"],
  ];
  for (const [value, bytes] of cases) assert.deepEqual(encode(value), hex(bytes));
});

it("a wrong value is refused with its field", () => {
  const loop = {};
  loop.child = loop;
  const cases = [
    [{ b: 2 ** 53 }, "All: b: 9007199254740992 may be inexact; use a bigint"],
    [{ d: -1n }, "All: d: -1 is no integer in the range of u64"],
    [{ a: 1.5 }, "All: a: 1.5 is no integer in the range of i32"],
    [{ a: "1" }, "All: a: expected an integer, got string"],
    [{ k: 1e39 }, "All: k: the number is too large for a float; use a double"],
    [{ byText: { a: 1 } }, "All: byText: expected a Map, got object"],
    [{ byNumber: new Map([[1, {}], [1n, {}]]) }, "All: byNumber: a key is there as a number and as a bigint; use only bigint"],
    [{ left: 1, right: "" }, "All: two fields of the oneof choice are set; delete one"],
    [{ children: [{ texts: "a" }] }, "All: children: texts: expected an array, got string"],
    [{ child: new Map() }, "All: child: expected an object, got Map"],
    [{ raw_data: 1 }, "All: raw_data is no field; use rawData"],
    [{ cloour: 1 }, "All: cloour is no field; use colour"],
    [loop, /child: it has more than 48 levels/],
  ];
  for (const [value, message] of cases) assert.throws(() => encode(value), { message });
});

it("further properties are ignored", () => {
  assert.deepEqual(encode({ a: 1, velocity: 2, colour: 0, colours: [] }), hex("08 01"));
});

it("decoding skips, merges and sorts as prost does", () => {
  assert.deepEqual(decode(hex("f801 05 fb01 0801 fc01 08 02")), { ...EMPTY, a: 2 });
  assert.deepEqual(decode(hex("ca01 02 0801 ca01 02 1802")).child, { ...EMPTY, a: 1, c: 2 });
  assert.deepEqual(decode(hex("9001 02 9201 01 01")).packed, [1n, -1n]);
  assert.deepEqual(decode(hex("b801 01 c201 00")), { ...EMPTY, right: "" });
  assert.deepEqual([...decode(hex("b201 02 0802 b201 02 0801")).byNumber], [[1n, EMPTY], [2n, EMPTY]]);
});

it("a number that is not finite can be refused", () => {
  assert.throws(() => decode(encode({ children: [{ k: NaN }] }), true), { message: "All: children: k: NaN is not a finite number" });
  assert.throws(() => decode(encode({ child: { l: -Infinity } }), true), { message: "All: child: l: -Infinity is not a finite number" });
});

it("damaged bytes cause no other error than a misuse", () => {
  for (const bytes of ["0d 00000000", "72 01 ff", "72 05 61", "00 00", "fb01".repeat(200)]) assert.throws(() => decode(hex(bytes)), Misuse);

  for (let seed = 0; seed < 300; seed++) {
    const below = seeded(seed);
    const bytes = encode({ ...anyMessage(below, 1), rawData: undefined });
    bytes[below(bytes.length)] = below(256);
    try {
      decode(bytes.subarray(0, bytes.length - below(3)));
    } catch (error) {
      assert.ok(error instanceof Misuse, `seed ${seed}: ${error}`);
    }
  }
});
