// The globals that a room has.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { it } from "node:test";

import { TestRoom } from "./harness.js";

/** Returns the text of an expression in a room's first tick. */
async function evaluate(expression) {
  const room = await TestRoom.open(`apply: (play) => ({ text: String(${expression}) })`);
  return room.send({});
}

it("no global passes data to another room", async () => {
  const rules = `apply: () => ({ text: [++count, (globalThis.calls = (globalThis.calls ?? 0) + 1), (Math.calls = (Math.calls ?? 0) + 1)].join() })`;
  const room = await TestRoom.open(rules, { top: "let count = 0;" });
  const neighbour = await room.neighbour();
  assert.deepEqual([await room.send({}), await room.send({}), await neighbour.send({})], ["1,1,1", "2,2,2", "1,1,1"]);
});

it("the clocks give the match's own time", async () => {
  assert.equal(await evaluate("[Date.now(), new Date().toISOString(), performance.now(), play.elapsed]"), "1000100,1970-01-01T00:16:40.100Z,100,100");
});

it("random numbers are hashes of the seed, the stream and the count", async () => {
  const draw = (stream, count, bound) => {
    const digest = createHash("sha256").update(BigUint64Array.of(9n, stream, count)).digest();
    return Number((digest.readBigUInt64LE() * bound) >> 64n);
  };
  const expected = [draw(0n, 1n, 1000n), draw(0n, 2n, 2n ** 52n) / 2 ** 52, draw(1n, 1n, 2n ** 32n), "abc"[draw(0n, 3n, 3n)]];
  const drawn = `[play.random.below(1000), Math.random(), crypto.getRandomValues(new Uint32Array(1)), play.random.pick([..."abc"])]`;
  assert.equal(await evaluate(drawn), expected.join());
});

it("a view does not use up random numbers", async () => {
  const room = await TestRoom.open(`view: () => void Math.random(), apply: () => ({ text: "" + Math.random() })`);
  const neighbour = await room.neighbour();
  await neighbour.ask({ view: true });
  assert.equal(await room.send({}), await neighbour.send({}));
});

it("a room has the standard library of other scripts", async () => {
  const cases = [
    ['new TextDecoder().decode(new TextEncoder().encode("é")) + (new TextEncoder().encode("") instanceof Uint8Array)', "étrue"],
    ['Object.assign(new URL("../b?x=1 2", "https://example.com/a/"), { hash: "c" }).href', "https://example.com/b?x=1%202#c"],
    ['new URLSearchParams("??a=1+2&b")', "%3Fa=1+2&b="],
    ['require("linkstead").sha256("abc").slice(0, 8)', "ba7816bf"],
    ['new Date(0).toLocaleTimeString("en-US", { timeZone: "america/new_york", timeZoneName: "short" }).replace(/\\s/g, " ")', "7:00:00 PM EST"],
    ["structuredClone(new Map([[1, [2]]])).get(1)", "2"],
    ['eval("1 + 1")', "2"],
  ];
  for (const [expression, text] of cases) assert.equal(await evaluate(expression), text);
});

it("a misused call throws the room's own TypeError", async () => {
  const caught = "(() => { try { play.startTurn([2]); } catch (error) { return error instanceof TypeError && error.message; } })()";
  assert.equal(await evaluate(caught), "the match lacks this seat; seats count from 0");
});

it("load can wait for WebAssembly", async () => {
  // It exports `add` for two integers.
  const module = "0061736d0100000001070160027f7f017f030201000707010361646400000a09010700200020016a0b";
  const room = await TestRoom.open(`
    async load() { ({ instance } = await WebAssembly.instantiate(Uint8Array.fromHex("${module}"))); },
    apply: () => ({ text: "" + instance.exports.add(2, 3) })`, { top: "let instance;" });
  assert.equal(await room.send({}), "5");
});

it("a failed load fails the start", async () => {
  const room = await TestRoom.open(`async load() { await 0; throw new Error("no engine"); }`);
  assert.deepEqual([room.started.failure.rule, room.started.failure.text], ["load", "Error: no engine"]);
});
