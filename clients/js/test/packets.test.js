// @ts-check
/** The packets of a match client, against a scripted host of the event-driven match 42. No timer fires unless a test advances it. */

import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";

import { connect, decodeMessage, encodeMessage } from "../linkstead.js";
import { MESSAGES, PACKET_BYTES_MAX, joinMatch, protocolsOf } from "../match.js";
import { Gateways } from "./double.js";

/** @import { Client, MessageType } from "../linkstead.js" */
/** @import { Match, Outgoing } from "../match.js" */
/** @typedef {{ matchId: bigint, session: bigint, sequence: bigint, echo: bigint, packets: Outgoing[] }} Batch */

const TYPE = { name: "Voice", module: 20, input: null, reply: null, entity: null, summary: null };
const PROTOCOLS = protocolsOf(TYPE.module);
const DATA = Uint8Array.of(7);
const LARGE = new Uint8Array(PACKET_BYTES_MAX);

const settle = () => new Promise((resolve) => setImmediate(resolve));

let now = 0;
/** @type {Client} */
let client;
/** @type {import("./double.js").Far} */
let far;

beforeEach(async () => {
  mock.timers.enable({ apis: ["setTimeout"] });
  mock.method(performance, "now", () => now);
  const gateways = new Gateways();
  client = connect({ url: "ws://one:1/", account: "ann", WebSocket: gateways.WebSocket, keepAliveMs: 1e6 });
  far = await gateways.next();
  await far.letIn();
  await client.ready();
});

afterEach(() => {
  client.close();
  mock.timers.reset();
  mock.restoreAll();
});

/** @param {"State" | "Moved" | "Ended" | "Reliable" | "Unreliable"} name @param {object} message */
async function push(name, message) {
  const type = /** @type {MessageType} */ (PROTOCOLS[name].push);
  far.push(PROTOCOLS[name], encodeMessage(type, { matchId: 42n, epoch: 1n, ...(name !== "Moved" && { tick: 1n }), ...message }));
  await settle();
}

/** Pushes one packet of seat 2 for each channel. @param {"Reliable" | "Unreliable"} name @param {number[]} channels */
const deliver = (name, channels, more = {}) => push(name, { seat: 2, packets: channels.map((channel) => ({ channel })), ...more });

/** Answers the pending join. */
async function admit(more = {}) {
  await settle();
  const join = far.frames.shift();
  assert.equal(decodeMessage(MESSAGES.Join, join.body).acceptsPackets, 1n);
  far.answer(join, encodeMessage(MESSAGES.Joined, { epoch: 1n, seat: 3, session: 5n, packetBytesPerSecond: 1000n, ...more }));
  await settle();
}

const beginJoin = () => joinMatch(client, TYPE, { ticket: { matchId: 42n, token: DATA } });

/** Returns a match that has the state of tick 1, and discards the frames so far. */
async function playing(more = {}) {
  const joining = beginJoin();
  await admit(more);
  await push("State", {});
  far.frames.length = 0;
  return joining;
}

/** Takes the batches that were sent. */
async function batches() {
  await settle();
  const frames = far.frames.filter(({ protocol }) => protocol === PROTOCOLS.packets.protocol);
  far.frames = far.frames.filter((frame) => !frames.includes(frame));
  return frames.map(({ body }) => /** @type {Batch} */ (decodeMessage(MESSAGES.Batch, body)));
}

/** Takes the batches that were sent, each as its sequence and its number of packets. */
const sizes = async () => (await batches()).map(({ sequence, packets }) => `${sequence}+${packets.length}`);

/** Records the events of a match. @param {Match<unknown, unknown, unknown, unknown>} match */
function record(match) {
  /** @type {string[]} */
  const events = [];
  match.on("state", ({ tick }) => events.push(`state ${tick}`));
  match.on("packet", ({ channel }) => events.push(`packet ${channel}`));
  match.on("gap", ({ seat }) => events.push(`gap ${seat}`));
  match.on("throttled", (count) => events.push(`throttled ${count}`));
  return events;
}

describe("a join", () => {
  it("marks the unreliable push, and sends an empty batch", async () => {
    const markUnreliable = mock.fn();
    Object.assign(far.socket, { markUnreliable });
    const joining = beginJoin();
    await admit();
    await joining;

    assert.deepEqual(await batches(), [{ matchId: 42n, session: 5n, sequence: 0n, echo: 0n, packets: [] }]);
    assert.deepEqual(markUnreliable.mock.calls.map((call) => call.arguments[0].protocol), [105]);
  });

  it("of a match without packets sends no batch", async () => {
    const joining = beginJoin();
    await admit({ packetBytesPerSecond: 0n });
    const match = await joining;

    assert.throws(() => match.sendPacket(1, DATA), { name: "MatchError", kind: "no_packets" });
    assert.deepEqual(await batches(), []);
  });
});

describe("sent packets", () => {
  it("of one task are copied into one batch", async () => {
    const match = await playing();
    const data = Buffer.from(DATA);
    const to = [0, 2];
    match.sendPacket(1, data);
    match.sendPacket(2, data, { to: "leader", unreliable: true });
    match.sendPacket(0xffff_ffff, data, { to });
    data.fill(0);
    to.pop();

    const plain = { data: DATA, to: [], toLeader: false, isUnreliable: false };
    assert.deepEqual((await batches()).map(({ packets }) => packets), [[
      { ...plain, channel: 1 },
      { ...plain, channel: 2, toLeader: true, isUnreliable: true },
      { ...plain, channel: 0xffff_ffff, to: [0, 2] },
    ]]);
    match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), ["2+1"], "only reliable packets count");
  });

  it("are divided at 256 packets and at 32 KiB", async () => {
    const match = await playing();
    for (let sent = 0; sent < 257; sent++) match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), ["0+256", "256+1"]);

    for (const data of [LARGE, LARGE, DATA]) match.sendPacket(1, data);
    assert.deepEqual(await sizes(), ["257+2", "259+1"]);
  });

  it("precede a later input, leave or close", async () => {
    for (const end of /** @type {const} */ (["input", "leave", "close"])) {
      const match = await playing();
      match.sendPacket(1, DATA);
      Promise.resolve(match[end]({})).catch(() => {});

      const expected = end === "close" ? [9] : [9, PROTOCOLS[end].protocol];
      assert.deepEqual(far.frames.splice(0).map(({ protocol }) => protocol), expected);
      match.close();
    }
  });

  it("are dropped but counted during a recovery", async () => {
    const match = await playing();
    await push("Moved", { epoch: 2n });
    match.sendPacket(1, DATA);
    match.sendPacket(1, DATA, { unreliable: true });
    assert.deepEqual(await sizes(), []);

    await admit({ epoch: 2n });
    assert.deepEqual(await sizes(), ["1+0"]);
  });

  it("leave during a routine rejoin", async () => {
    const match = await playing();
    now += 20_001;
    mock.timers.tick(20_001);
    assert.equal(far.frames[0].protocol, PROTOCOLS.join.protocol);

    match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), ["0+1"]);
  });

  it("are dropped but counted if the write fails", async () => {
    const match = await playing();
    far.socket.bufferedAmount = 2 ** 20;
    match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), []);

    far.socket.bufferedAmount = 0;
    match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), ["1+1"]);
  });

  it("are dropped but counted beyond 1 MiB", async () => {
    const match = await playing({ packetBytesPerSecond: 2n ** 21n });
    for (let sent = 0; sent < 70; sent++) match.sendPacket(1, LARGE);
    assert.equal((await sizes()).pop(), "62+1");

    match.sendPacket(1, LARGE);
    assert.deepEqual(await sizes(), ["70+1"]);
  });
});

describe("the pace", () => {
  /** @param {number} ms */
  function advance(ms) {
    now += ms;
    mock.timers.tick(ms);
  }

  /** Returns a match with one packet that waits 8 ms for its turn. Its answers have exceeded the pace. */
  async function waiting() {
    const match = await playing();
    for (let time = 1n; time <= 20n; time++) await push("Reliable", { time });
    assert.equal((await batches()).length, 20);

    match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), []);
    return match;
  }

  it("allows a burst and 125 writes a second, and loses nothing", async () => {
    const match = await playing();
    const channels = Array.from({ length: 1000 }, (_, channel) => channel);
    for (const channel of channels) {
      match.sendPacket(channel, DATA);
      await settle();
      advance(1);
    }

    const sent = await batches();
    assert.equal(sent.length, 8 + 125);
    assert.deepEqual(sent.flatMap(({ packets }) => packets.map(({ channel }) => channel)), channels);
  });

  it("drops, counts and reports the packets beyond the upload's rate", async () => {
    const match = await playing();
    const events = record(match);
    for (let sent = 0; sent < 50; sent++) match.sendPacket(1, LARGE);
    assert.deepEqual(events, []);
    assert.equal((await sizes()).pop(), "40+2");

    match.sendPacket(1, DATA);
    match.sendPacket(1, DATA, { unreliable: true });
    assert.deepEqual(await sizes(), []);

    advance(1000);
    assert.deepEqual(events, ["throttled 10"]);

    // The rate allows the last packet again, but it must not close the hole in the pending batch.
    for (let sent = 0; sent < 15; sent++) match.sendPacket(1, LARGE);
    advance(100);
    match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), ["51+2", "53+2", "55+2", "57+2", "59+2", "61+2", "63+2"]);
  });

  it("delays a packet by at most 8 ms", async () => {
    await waiting();
    advance(7);
    assert.deepEqual(await sizes(), []);

    advance(1);
    assert.deepEqual(await sizes(), ["0+1"]);
  });

  it("does not depend on a late timer", async () => {
    const match = await waiting();
    now += 8;
    match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), ["0+2"]);
  });

  it("does not delay the answer to a status", async () => {
    await waiting();
    await push("Reliable", { time: 21n });
    assert.deepEqual(await sizes(), ["0+1"]);
  });

  it("keeps no packet behind a leave, or a close of the match or the client", async () => {
    void (await waiting()).leave().catch(() => {});
    assert.deepEqual(far.frames.splice(0).map(({ protocol }) => protocol), [9, PROTOCOLS.leave.protocol]);
    await push("Ended", {});

    (await waiting()).close();
    assert.deepEqual(await sizes(), ["0+1"]);

    await waiting();
    client.close();
    assert.deepEqual(await sizes(), ["0+1"]);
  });
});

describe("sendPacket", () => {
  it("names a wrong argument, and counts no refused packet", async () => {
    const match = await playing();
    /** @type {[RegExp, ...unknown[]][]} */
    const mistakes = [
      [/channel/, -1, DATA],
      [/channel/, 2 ** 32, DATA],
      [/channel/, 1n, DATA],
      [/Uint8Array/, 1, "text"],
      [/Uint8Array/, 1, new Float32Array(1)],
      [/an object/, 1, DATA, null],
      [/an object/, 1, DATA, []],
      [/no option reliable/, 1, DATA, { reliable: false }],
      [/boolean/, 1, DATA, { unreliable: "no" }],
      [/array of seats/, 1, DATA, { to: 0 }],
      [/array of seats/, 1, DATA, { to: null }],
      [/no seats/, 1, DATA, { to: [] }],
      [/each seat/, 1, DATA, { to: [1.5] }],
      [/each seat/, 1, DATA, { to: new Array(1) }],
    ];
    for (const [message, ...args] of mistakes) {
      assert.throws(() => Reflect.apply(match.sendPacket, match, args), { name: "LinksteadError", kind: "bad_options", message });
    }
    assert.throws(() => match.sendPacket(1, new Uint8Array(PACKET_BYTES_MAX + 1)), { name: "MatchError", kind: "too_large" });

    match.sendPacket(1, DATA);
    assert.deepEqual(await sizes(), ["0+1"]);
  });

  it("refuses a spectator", async () => {
    const match = await playing({ spectator: true });
    assert.throws(() => match.sendPacket(1, DATA), { kind: "spectator" });
  });

  it("fails after a leave, and after the end", async () => {
    const match = await playing();
    void match.leave();
    assert.throws(() => match.sendPacket(1, DATA), { kind: "left" });

    await push("Ended", {});
    assert.throws(() => match.sendPacket(1, DATA), { kind: "ended" });
  });
});

describe("received packets", () => {
  it("have their sender and their kind", async () => {
    const match = await playing();
    const handler = mock.fn();
    match.on("packet", handler);
    await push("Reliable", { seat: 2, packets: [{ channel: 4, data: DATA, isPrivate: true }] });
    await push("Unreliable", { seat: 1, packets: [{ channel: 5, data: DATA }] });

    assert.deepEqual(handler.mock.calls.map((call) => call.arguments[0]), [
      { seat: 2, channel: 4, data: DATA, isPrivate: true, isReliable: true },
      { seat: 1, channel: 5, data: DATA, isPrivate: false, isReliable: false },
    ]);
  });

  it("follow a gap wherever the stream jumps", async () => {
    const events = record(await playing());
    await push("Reliable", { seat: 2, packets: [{ channel: 1 }, { isGap: true }] });
    await deliver("Unreliable", [2], { number: 9n });
    await deliver("Reliable", [3], { number: 2n });
    await deliver("Reliable", [4], { number: 4n });
    await deliver("Reliable", [5], { number: 5n, epoch: 2n });
    assert.deepEqual(events, ["packet 1", "gap 2", "packet 2", "packet 3", "gap null", "packet 4", "gap null", "packet 5"]);
  });

  it("of another match or an older epoch are ignored", async () => {
    const events = record(await playing());
    await deliver("Reliable", [], { epoch: 2n });
    for (const name of /** @type {const} */ (["Reliable", "Unreliable"])) {
      await deliver(name, [1], { time: 9n });
      await deliver(name, [2], { epoch: 2n, matchId: 43n });
    }
    assert.deepEqual(events, ["gap null"]);
    assert.deepEqual(await batches(), []);
  });

  it("wait for their state if reliable, and are otherwise dropped", async () => {
    const events = record(await playing());
    await deliver("Unreliable", [1], { tick: 2n });
    await deliver("Reliable", [2], { tick: 3n });
    await deliver("Unreliable", [3]);
    await push("State", { tick: 2n });
    await push("State", { tick: 3n });
    await deliver("Unreliable", [4], { tick: 3n });
    assert.deepEqual(events, ["state 2", "state 3", "packet 2", "packet 4"]);
  });

  it("wait for the join's reply and for the handlers", async () => {
    const joining = beginJoin();
    await deliver("Reliable", [1], { number: 1n });
    await push("State", {});
    await admit();
    await deliver("Unreliable", [2]);

    const events = record(await joining);
    await settle();
    assert.deepEqual(events, ["gap null", "packet 1", "packet 2"]);
  });

  it("become one gap beyond 1 MiB, also if they are empty", async () => {
    const match = await playing();
    await deliver("Reliable", new Array(2 ** 20 / 64 + 1).fill(1));
    await deliver("Unreliable", [2]);

    const events = record(match);
    await settle();
    assert.deepEqual(events, ["gap null", "packet 2"]);
  });

  it("that were delivered do not count towards that limit", async () => {
    const events = record(await playing());
    for (let sent = 0; sent < 70; sent++) await push("Unreliable", { packets: [{ data: LARGE }] });
    assert.deepEqual(events, new Array(70).fill("packet 0"));
  });
});

describe("a status", () => {
  const echoes = async () => (await batches()).map(({ echo }) => echo);

  it("is answered once, without a timer or a handler", async () => {
    const match = await playing();
    await push("Reliable", { time: 9n, tick: 5n });
    match.sendPacket(1, DATA);
    assert.deepEqual(await echoes(), [9n, 0n]);
  });

  it("before the join's reply is answered after it", async () => {
    void beginJoin();
    await push("Reliable", { time: 9n });
    assert.deepEqual(await echoes(), []);

    await admit();
    assert.deepEqual(await echoes(), [9n]);
  });

  it("reports throttled packets", async () => {
    const events = record(await playing());
    await push("Reliable", { time: 9n });
    await push("Reliable", { time: 10n, throttled: 3n });
    assert.deepEqual(events, ["throttled 3"]);
  });
});
