// @ts-check
/** The match client against a scripted owner of match 42, on a mocked clock. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { afterEach, beforeEach, describe, it, mock } from "node:test";

import { CODES, connect, decodeMessage, encodeMessage, wire } from "../linkstead.js";
import { MESSAGES, REFUSALS, applyDelta, enterZone, joinMatch, matchResult, matchTicket, protocolsOf } from "../match.js";
import { Gateways, failure, next } from "./double.js";

/** @import { Client, MessageType } from "../linkstead.js" */
/** @import { Far } from "./double.js" */
/** @typedef {{ protocol: number, message: Record<string, unknown>, reply: MessageType }} Received */

/** @type {MessageType<{ text: string }>} */
const TEXT = { name: "Text", fields: [{ tag: 1, name: "text", kind: "string" }] };
const TYPE = { name: "Duel", module: 20, input: TEXT, reply: TEXT, entity: TEXT, summary: TEXT };
const PROTOCOLS = protocolsOf(TYPE.module);
const TICKET = { matchId: 42n, token: Uint8Array.of(1, 2, 3) };
const PLAYER = { seat: 3, session: 5n, account: "ann" };

const bytes = (/** @type {string} */ text) => Uint8Array.from(text, (char) => char.charCodeAt(0));
const rust = (/** @type {string} */ file) => readFileSync(new URL(`../../../crates/wire/src/arena/${file}`, import.meta.url), "utf8");
const settle = () => new Promise((resolve) => setImmediate(resolve));

let now = 0;
/** @type {Client[]} */
const clients = [];

/** @param {number} ms */
async function advance(ms) {
  await settle();
  for (let left = ms; left > 0; left -= 10) {
    now += 10;
    mock.timers.tick(10);
  }
  await settle();
}

/** The far end of a connection, as the owner of the match. */
class Owner {
  /** @param {Far} far */
  constructor(far) {
    this.far = far;
  }

  /** Takes a frame that is already sent. @param {"ticket" | "join" | "input" | "ack" | "leave" | "result" | "enter"} name */
  async expect(name) {
    await settle();
    // The gateway responds to probes, even while the owner is frozen.
    while (this.far.frames[0]?.protocol === wire.KEEP_ALIVE.protocol) this.far.answer(this.far.frames.shift());
    const [frame, protocol] = [this.far.frames.shift(), PROTOCOLS[name]];
    assert.equal(frame?.protocol, protocol.protocol, `expected ${name}`);
    const type = "notify" in protocol ? protocol.notify : protocol.request;
    return /** @type {Received} */ ({ ...protocol, ...frame, message: decodeMessage(type, frame.body) });
  }

  /** @param {bigint[]} sequences */
  async expectInputs(...sequences) {
    const inputs = [];
    for (const sequence of sequences) {
      inputs.push(await this.expect("input"));
      assert.equal(inputs.at(-1)?.message.sequence, sequence);
    }
    return inputs;
  }

  /** @param {number} ms */
  async expectNothing(ms) {
    await advance(ms);
    assert.deepEqual(this.far.frames, []);
  }

  /** @param {Received} request @param {object} reply */
  reply(request, reply) {
    this.far.answer(request, encodeMessage(request.reply, reply));
  }

  /** @param {Received} request @param {string} name a refusal or a framework code */
  refuse(request, name) {
    const refusal = Object.entries(REFUSALS).find(([key]) => key === name)?.[1];
    const code = refusal ? (20n << 32n) | BigInt(refusal.code) : BigInt(CODES.find((row) => row.name === name)?.result ?? 0);
    this.far.answer(request, undefined, code);
  }

  /** Applies an input and echoes its body. @param {Received} input */
  apply(input, tick = 100n) {
    this.reply(input, { tick, reply: input.message.body });
  }

  /** @param {Received} join @param {bigint} epoch */
  admit(join, epoch, processed = 0n, spectator = false) {
    this.reply(join, { epoch, seat: 3, session: 5n, processed, tickRate: 20, spectator });
  }

  /** @param {"State" | "Moved" | "Ended"} name @param {object} message */
  push(name, message) {
    const type = /** @type {MessageType} */ (PROTOCOLS[name].push);
    this.far.push(PROTOCOLS[name], encodeMessage(type, { matchId: 42n, ...message }));
  }

  /** Pushes a state in which entity 1 has the tick as its text. @param {bigint} epoch @param {bigint} tick */
  state(epoch, tick, age = 0n, more = {}) {
    const entity = encodeMessage(TEXT, { text: `${tick}` });
    this.push("State", { epoch, tick, age, changes: Uint8Array.of(5, entity.length, ...entity), ...more });
  }
}

async function open() {
  const gateways = new Gateways();
  const client = connect({ url: "ws://one:1/", account: "ann", WebSocket: gateways.WebSocket, keepAliveMs: 1e6 });
  clients.push(client);
  const far = await gateways.next();
  await far.letIn();
  await client.ready();
  return { gateways, client, owner: new Owner(far) };
}

/** Returns a client that has joined in epoch 7. */
async function playing() {
  const { gateways, client, owner } = await open();
  const joining = joinMatch(client, TYPE, { ticket: TICKET });
  owner.admit(await owner.expect("join"), 7n);
  const match = await joining;
  /** Returns the reply or the error. @param {string} text */
  const fire = (text) => match.input({ text }).catch((error) => error);
  return { gateways, client, owner, match, fire };
}

/** Joins an event-driven match by its id, and records the `recovering` events. */
async function playingTurns() {
  const { client, owner } = await open();
  const joining = joinMatch(client, TYPE, { matchId: 42n });
  const ticket = await owner.expect("ticket");
  assert.equal(ticket.message.matchId, 42n);
  owner.reply(ticket, TICKET);
  const admit = async () => owner.reply(await owner.expect("join"), { epoch: 7n, session: 5n });
  await admit();
  const match = await joining;
  /** @type {boolean[]} */
  const events = [];
  match.on("recovering", (recovering) => events.push(recovering));
  return { client, owner, match, admit, events };
}

describe("the definitions", () => {
  it("have the refusals of the Rust client", () => {
    const rows = [...rust("refusal.rs").matchAll(/= (\d+), "(\w+)", "(.*)";/g)];
    assert.deepEqual(REFUSALS, Object.fromEntries(rows.map(([, code, name, text]) => [name, { code: Number(code), text }])));
  });

  it("have the fields of the Rust client's messages", () => {
    const source = rust("message.rs") + rust("zone.rs") + rust("packets.rs");
    const structs = [...source.matchAll(/prost::Message\)\]\n(?:#.*\n)?pub struct (\w+) \{([^}]*)\}/g)];
    const camel = (/** @type {string} */ name) => name.replace(/_(.)/g, (_, char) => char.toUpperCase());
    const laterFieldsOf = (/** @type {string} */ name) => {
      const body = new RegExp(`(Timed|Polled|Packet)${name} {[^}]*`).exec(rust("timed.rs"))?.[0] ?? "";
      return [...body.matchAll(/\w+ = \d+/g)].map(([field]) => `uint64 ${camel(field)}`);
    };
    const fieldsOf = (/** @type {string} */ body) =>
      [...body.matchAll(/prost\((\w+).*tag = "(\d+)"\)\]\s*pub (\w+)/g)].map(
        ([, kind, tag, name]) => `${kind} ${camel(name)} = ${tag}`,
      );
    const ours = Object.entries(MESSAGES).map(([name, type]) => [name, type.fields.map((f) => `${f.kind} ${f.name} = ${f.tag}`)]);
    assert.deepEqual(ours, structs.map(([, name, body]) => [name, [...fieldsOf(body), ...laterFieldsOf(name)]]));
  });
});

describe("a delta", () => {
  const state = (/** @type {Record<number, string>} */ texts) =>
    new Map(Object.entries(texts).map(([id, text]) => [Number(id), bytes(text)]));
  const OLD = { 1: "gone", 2: "abcdefghij", 4: "same", 5: "prefix-suffix" };
  /** The vector of delta.rs. */
  const DELTA = bytes("\x04\x02\x02\x02BJ\x0b\x06\x06\x03+++\x89\x01\x03new");

  it("applies each operation and leaves the baseline unchanged", () => {
    const old = state(OLD);
    assert.deepEqual(applyDelta(old, DELTA), state({ 2: "aBcdefghiJ", 4: "same", 5: "prefix+++suffix", 40: "new" }));
    assert.deepEqual(old, state(OLD));
    assert.deepEqual(applyDelta(new Map(), bytes("\xfd\xff\xff\xff\x3f\x01x")), new Map([[0xffff_ffff, bytes("x")]]));
  });

  it("is rejected if it is malformed", () => {
    const malformed = {
      "removal of an unknown id": "\x00",
      "mask without a baseline": "\x02\x00",
      "splice without a baseline": "\x03\x00\x00\x00",
      "overlapping prefix and suffix": "\x07\x03\x02\x00",
      "id above 32 bits": "\x81\x80\x80\x80\x40\x00",
      "overlong varint": "\xff".repeat(11),
      "large entity": `\x01\x81\x20${"x".repeat(4097)}`,
      "too many entities": "\x01\x00".repeat(4097),
    };
    for (const [name, delta] of Object.entries(malformed)) assert.equal(applyDelta(state(OLD), bytes(delta)), null, name);
    const complete = [...DELTA.keys()].filter((length) => applyDelta(state(OLD), DELTA.subarray(0, length)));
    assert.deepEqual(complete, [0, 1, 6, 13], "only a cut between two entries decodes");
  });

  it("never throws, whichever byte is damaged", () => {
    for (const at of DELTA.keys()) {
      for (let byte = 0; byte < 256; byte++) assert.doesNotThrow(() => applyDelta(state(OLD), DELTA.with(at, byte)));
    }
  });
});

describe("a match client", () => {
  beforeEach(() => {
    mock.timers.enable({ apis: ["setTimeout"] });
    mock.method(performance, "now", () => now);
  });
  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await settle();
    mock.reset();
  });

  it("polls for the ticket, and accepts a state before the join's reply", async () => {
    const { client, owner } = await open();
    const joining = joinMatch(client, TYPE);
    for (const name of ["QUEUED", "STARTING", "NO_PROVIDER"]) {
      owner.refuse(await owner.expect("ticket"), name);
      await owner.expectNothing(90);
      await advance(160);
    }
    const ticket = await owner.expect("ticket");
    assert.equal(ticket.message.hasWaited, 1n);
    owner.reply(ticket, TICKET);
    const join = await owner.expect("join");
    assert.deepEqual(join.message.token, TICKET.token);
    owner.state(7n, 100n);
    owner.admit(join, 7n);
    const { matchId, seat, session, state } = await joining;
    assert.deepEqual([matchId, seat, session, state?.entities], [42n, 3, 5n, new Map([[1, { text: "100" }]])]);
  });

  it("reports an idle rejoin only if it fails", async () => {
    const { owner, match, admit, events } = await playingTurns();
    await owner.expectNothing(19_990);
    await advance(10);
    assert.equal(match.recovering, false);
    await admit();
    await advance(20_000);
    assert.deepEqual([events, match.stats.rejoins], [[], 0]);
    await advance(1000);
    await admit();
    await settle();
    assert.deepEqual([events, match.stats.rejoins], [[true, false], 1]);
  });

  it("repeats a state only if its time is off, and asks for the time after a probe", async () => {
    const { client, owner, match, admit } = await playingTurns();
    /** @type {number[]} */
    const times = [];
    match.on("state", ({ elapsedMs }) => times.push(elapsedMs));
    owner.state(7n, 100n, 0n, { elapsedMs: 5000n });
    await owner.expect("ack");
    for (const [waitMs, elapsedMs] of [[20_000, 25_000], [1000, 90_000], [20_000, 90_000]]) {
      if (waitMs === 1000) client.probe();
      await advance(waitMs);
      await admit();
      owner.state(7n, 100n, 0n, { elapsedMs: BigInt(elapsedMs) });
      await settle();
    }
    assert.deepEqual([times, match.state?.entities.size], [[5000, 90_000, 90_000], 1]);
  });

  it("times an event-driven input out before the silence", async () => {
    const { owner, match, events } = await playingTurns();
    await advance(1500);
    match.input({ text: "a" }).catch(() => {});
    await owner.expectInputs(1n);
    for (let step = 0; step < 20; step++) {
      assert.deepEqual(events, []);
      for (const probe of owner.far.frames.splice(0)) owner.far.answer(probe);
      await advance(500);
    }
    await owner.expect("join");
    assert.deepEqual(events, [true]);
  });

  it("keeps the seen ticks of resent inputs", async () => {
    const { owner, match, fire } = await playing();
    owner.state(7n, 100n);
    await owner.expect("ack");
    void fire("a");
    await assert.rejects(match.input({}, { seenTick: -1n }), /seenTick/);
    match.input({}, { seenTick: 97n }).catch(() => {});
    await owner.expectInputs(1n, 2n);
    owner.state(7n, 101n, 1n, { processed: 1n, elapsedMs: 900n });
    owner.push("Moved", { epoch: 8n });
    owner.admit(await owner.expect("join"), 8n);
    assert.deepEqual((await owner.expectInputs(1n, 2n)).map(({ message }) => message.seenTick), [100n, 97n]);
    assert.deepEqual([match.sequence, match.state?.processed, match.state?.elapsedMs], [2n, 1n, 900]);
  });

  it("returns final refusals, and stops when aborted", async () => {
    const { client, owner } = await open();
    const calls = /** @type {const} */ ([
      ["ticket", "NO_MATCH", () => matchTicket(client, TYPE)],
      ["result", "NO_RESULT", () => matchResult(client, TYPE, 42n)],
      ["join", "JOIN_TICKET_EXPIRED", () => joinMatch(client, TYPE, { ticket: TICKET })],
      ["join", "ENDED", () => joinMatch(client, TYPE, { ticket: TICKET })],
    ]);
    for (const [request, name, call] of calls) {
      const error = failure(call());
      owner.refuse(await owner.expect(request), name);
      assert.equal((await error).refusal, name);
    }
    for (const ticket of [undefined, TICKET]) {
      const controller = new AbortController();
      const error = failure(joinMatch(client, TYPE, { ticket, signal: controller.signal }));
      owner.refuse(await owner.expect(ticket ? "join" : "ticket"), "STARTING");
      controller.abort();
      await owner.expectNothing(3000);
      assert.equal((await error).name, "AbortError");
    }
  });

  it("delivers only newer states, although a handler throws", async () => {
    const { client, owner, match } = await playing();
    /** @type {unknown[]} */
    const seen = [];
    match.on("state", () => assert.fail("a bug of the page"));
    match.on("state", ({ entities }) => seen.push(entities.get(1)?.text));
    client.on("error", ({ kind }) => seen.push(kind));
    owner.state(7n, 100n);
    owner.state(7n, 102n, 2n);
    owner.state(7n, 101n);
    owner.state(6n, 200n);
    owner.state(7n, 300n, 0n, { matchId: 43n });
    owner.state(7n, 103n, 1n, { changes: bytes("") });
    await settle();
    assert.deepEqual(seen, ["handler", "100", "handler", "102", "handler", "102"]);
  });

  it("sends an ack only without inputs", async () => {
    const { owner, fire } = await playing();
    owner.state(7n, 100n);
    assert.deepEqual((await owner.expect("ack")).message, { matchId: 42n, epoch: 7n, tick: 100n });
    for (let tick = 101n; tick <= 117n; tick++) {
      owner.state(7n, tick, 1n);
      await owner.expectNothing(50);
      if (tick % 4n > 0n || tick > 112n) continue;
      fire("a");
      const input = await owner.expect("input");
      assert.deepEqual([input.message.epoch, input.message.acknowledged], [7n, tick]);
      owner.apply(input);
    }
    owner.state(7n, 118n, 1n);
    assert.equal((await owner.expect("ack")).message.tick, 118n);
  });

  it("passes on the text of a script's mistake", async () => {
    const { owner, fire } = await playing();
    const reply = fire("a");
    owner.reply(await owner.expect("input"), { tick: 100n, code: 4, reply: new TextEncoder().encode("at src/duel.ts:3") });
    assert.equal((await reply).mistake, "at src/duel.ts:3");
  });

  it("uses up a number for a rejected input, and none for a local refusal", async () => {
    const { owner, match, fire } = await playing();
    assert.equal((await fire("x".repeat(1022))).kind, "too_large");
    assert.equal((await failure(match.input(/** @type {never} */ ({ txet: "" })))).kind, "bad_message");
    const replies = Array.from({ length: 64 }, () => fire("a"));
    const [first, second] = await owner.expectInputs(...replies.map((_, index) => BigInt(index + 1)));
    owner.apply(second);
    assert.deepEqual((await replies[1]).reply, { text: "a" });
    assert.equal((await fire("a")).kind, "window_full");
    owner.reply(first, { tick: 100n, code: 4, predicted: true });
    assert.deepEqual(await replies[0], { sequence: 1n, tick: 100n, epoch: 7n, predicted: true, code: 4, reply: null });
    fire("a");
    await owner.expectInputs(65n);
  });

  it("joins once after a lost owner, and resends in order", async () => {
    const { owner, match, fire } = await playing();
    /** @type {boolean[]} */
    const notices = [];
    match.on("recovering", (recovering) => notices.push(recovering));
    const replies = ["a", "b", "c"].map(fire);
    const sent = await owner.expectInputs(1n, 2n, 3n);
    owner.apply(sent[0]);
    owner.refuse(sent[1], "PROVIDER_BROKEN");
    const first = await owner.expect("join");
    replies.push(fire("d"));
    owner.refuse(first, "RECOVERING");
    await owner.expectNothing(60);
    await advance(80);
    const second = await owner.expect("join");
    assert.deepEqual(second.message, first.message);
    owner.admit(second, 8n, 2n);
    const resent = await owner.expectInputs(2n, 3n, 4n);
    owner.refuse(sent[2], "PROVIDER_BROKEN");
    for (const input of resent) owner.apply(input);
    await owner.expectNothing(900);
    const outcomes = (await Promise.all(replies)).map(({ reply, epoch }) => `${reply.text} ${epoch}`);
    assert.deepEqual(outcomes, ["a 7", "b null", "c 8", "d 8"]);
    assert.deepEqual([notices, match.stats.rejoins, match.stats.resentInputs], [[true, false], 1, 2]);
  });

  it("follows Moved without waiting for a frozen owner", async () => {
    const { owner, fire } = await playing();
    const reply = fire("a");
    const [frozenInput] = await owner.expectInputs(1n);
    await owner.expectNothing(990);
    await advance(10);
    const frozenJoin = await owner.expect("join");
    await advance(1000);
    await owner.expect("join");
    owner.push("Moved", { epoch: 8n });
    const join = await owner.expect("join");
    owner.admit(frozenJoin, 7n);
    owner.refuse(frozenInput, "NOT_JOINED");
    await owner.expectNothing(500);
    owner.admit(join, 8n);
    owner.apply((await owner.expectInputs(1n))[0]);
    assert.equal((await reply).epoch, 8n);
    owner.push("Moved", { epoch: 8n });
    await owner.expectNothing(900);
  });

  it("accepts late replies to repeated requests", async () => {
    const { owner, fire } = await playing();
    const reply = fire("a");
    const [input] = await owner.expectInputs(1n);
    await advance(2000);
    const [join] = [await owner.expect("join"), await owner.expect("join")];
    owner.admit(join, 7n);
    const [again] = await owner.expectInputs(1n);
    fire("b");
    owner.apply(input, 100n);
    owner.apply(again, 100n);
    assert.equal((await reply).tick, 100n);
    owner.refuse((await owner.expectInputs(2n))[0], "NOT_JOINED");
    owner.admit(await owner.expect("join"), 7n, 1n);
    await owner.expectInputs(2n);
  });

  it("joins again after an unusable state or a newer epoch", async () => {
    const cases = [{ age: 2n }, { changes: bytes("\x06\xff") }, { epoch: 8n, tick: 90n, age: 0n }];
    for (const bad of cases) {
      const { owner, match } = await playing();
      const epoch = bad.epoch ?? 7n;
      owner.state(7n, 100n);
      await owner.expect("ack");
      owner.state(7n, 101n, 1n, bad);
      owner.admit(await owner.expect("join"), epoch);
      owner.state(epoch, 102n);
      await settle();
      assert.deepEqual([owner.far.frames.at(-1).protocol, match.state?.tick], [PROTOCOLS.ack.protocol, 102n]);
    }
  });

  it("delays the resend after backpressure, without a join", async () => {
    const { owner, fire } = await playing();
    fire("a");
    let [first] = await owner.expectInputs(1n);
    for (const name of ["INPUT_QUEUE_FULL", "INPUT_OUT_OF_ORDER", "BUSY"]) {
      owner.refuse(first, name);
      await settle();
      if (name === "BUSY") fire("b");
      await owner.expectNothing(60);
      await advance(80);
      [first] = await owner.expectInputs(1n);
    }
    await owner.expectInputs(2n);
  });

  it("joins again after a reconnect, and ends with its client", async () => {
    const { gateways, client, owner, match, fire } = await playing();
    const [a, b] = [fire("a"), fire("b")];
    owner.far.close(1006);
    await next(client, "state");
    assert.equal(match.recovering, true);
    await advance(300);
    const successor = new Owner(await gateways.next());
    await successor.far.letIn();
    successor.admit(await successor.expect("join"), 7n, 1n);
    successor.apply((await successor.expectInputs(1n, 2n))[0]);
    assert.deepEqual((await a).reply, { text: "a" });
    client.close();
    assert.deepEqual([(await b).kind, (await failure(match.ended())).kind], ["closed", "closed"]);
  });

  it("reports at the end which inputs were applied", async () => {
    for (const isPushed of [true, false]) {
      const { owner, match, fire } = await playing();
      const replies = ["a", "b", "c"].map(fire);
      const [first, second] = await owner.expectInputs(1n, 2n, 3n);
      const result = { summary: encodeMessage(TEXT, { text: "won" }), players: [{ ...PLAYER, processed: 2n }] };
      owner.apply(first);
      if (isPushed) owner.push("Ended", result);
      else {
        owner.refuse(second, "ENDED");
        owner.refuse(await owner.expect("result"), "NO_RESULT");
        await advance(140);
        owner.reply(await owner.expect("result"), result);
      }
      assert.deepEqual((await match.ended()).summary, { text: "won" });
      const outcomes = (await Promise.all([...replies, fire("d")])).map(({ tick, kind, applied }) => tick ?? `${kind} ${applied}`);
      assert.deepEqual(outcomes, [100n, "ended true", "ended false", "ended false"]);
      await owner.expectNothing(3000);
    }
  });

  it("reports an abort without a stored session as the end", async () => {
    const { owner, fire } = await playing();
    const reply = fire("a");
    await owner.expectInputs(1n);
    owner.push("Ended", { aborted: "host_lost", players: [{ ...PLAYER, session: 0n, processed: 0n }] });
    const { kind, applied } = await reply;
    assert.deepEqual([kind, applied], ["ended", false]);
  });

  it("leaves after its inputs, also across a takeover", async () => {
    const { owner, match, fire } = await playing();
    const [reply, leaving] = [fire("a"), match.leave()];
    const [input] = await owner.expectInputs(1n);
    await owner.expectNothing(100);
    owner.apply(input);
    owner.refuse(await owner.expect("leave"), "PROVIDER_BROKEN");
    owner.admit(await owner.expect("join"), 8n, 1n);
    owner.reply(await owner.expect("leave"), {});
    await leaving;
    assert.deepEqual([(await reply).code, (await failure(match.ended())).kind], [0, "left"]);
  });

  it("is replaced by a newer join of the same type", async () => {
    const { client, owner, match } = await playing();
    const joining = joinMatch(client, TYPE, { ticket: { ...TICKET, matchId: 43n } });
    owner.admit(await owner.expect("join"), 1n, 0n, true);
    const watcher = await joining;
    assert.equal((await failure(match.ended())).kind, "replaced");
    assert.deepEqual([watcher.seat, (await failure(watcher.input({}))).kind], [null, "spectator"]);
  });

  it("is not replaced by a join that began earlier", async () => {
    const { client, owner } = await open();
    const first = failure(joinMatch(client, TYPE, { matchId: 40n }));
    const lateTicket = await owner.expect("ticket");
    const second = failure(joinMatch(client, TYPE, { ticket: { ...TICKET, matchId: 41n } }));
    const lateJoin = await owner.expect("join");
    const third = joinMatch(client, TYPE, { ticket: TICKET });
    owner.admit(await owner.expect("join"), 7n);
    const match = await third;

    owner.reply(lateTicket, { ...TICKET, matchId: 40n });
    owner.admit(lateJoin, 7n);
    assert.deepEqual([(await first).kind, (await second).kind], ["replaced", "replaced"]);
    match.input({ text: "a" }).catch(() => {});
    await owner.expectInputs(1n);
  });

  it("ends if its session is closed, but not if one reply is lost", async () => {
    const { owner, fire } = await playing();
    const replies = ["a", "b", "c"].map(fire);
    const [first, second] = await owner.expectInputs(1n, 2n, 3n);
    owner.refuse(first, "INPUT_TOO_OLD");
    owner.refuse(second, "SESSION_CLOSED");
    const refusals = (await Promise.all(replies)).map(({ refusal }) => refusal);
    assert.deepEqual(refusals, ["INPUT_TOO_OLD", "SESSION_CLOSED", "SESSION_CLOSED"]);
  });

  it("ends if the new owner lacks answered inputs", async () => {
    const { owner, match, fire } = await playing();
    fire("a");
    owner.apply((await owner.expectInputs(1n))[0]);
    owner.push("Moved", { epoch: 8n });
    owner.admit(await owner.expect("join"), 8n, 0n);
    assert.equal((await failure(match.ended())).kind, "inputs_lost");
  });

  it("gives up a rejoin after two minutes", async () => {
    const { owner, match } = await playing();
    await advance(1000);
    owner.refuse(await owner.expect("join"), "RECOVERING");
    await advance(119_990);
    assert.equal(match.recovering, true);
    await advance(10);
    const { kind, cause } = await failure(match.ended());
    assert.deepEqual([kind, cause.refusal], ["unreachable", "RECOVERING"]);
  });

  it("gives up the entry of a zone after the join timeout", async () => {
    const { client, owner } = await open();
    const entering = failure(enterZone(client, TYPE, "hall", { joinTimeoutMs: 200 }));
    owner.refuse(await owner.expect("enter"), "RECOVERING");
    await advance(200);
    owner.refuse(await owner.expect("enter"), "RECOVERING");
    const { kind, cause } = await entering;
    assert.deepEqual([kind, cause.refusal], ["unreachable", "RECOVERING"]);
  });

  it("sends nothing more for a replaced or aborted entry of a zone", async () => {
    const { client, owner } = await open();
    const controller = new AbortController();
    const first = failure(enterZone(client, TYPE, "hall"));
    const second = failure(enterZone(client, TYPE, "hall", { signal: controller.signal }));
    controller.abort();
    assert.deepEqual([(await first).kind, (await second).name], ["replaced", "AbortError"]);
    owner.refuse(await owner.expect("enter"), "RECOVERING");
    owner.reply(await owner.expect("enter"), TICKET);
    await owner.expectNothing(500);
  });

  it("follows a crossing without a timer, and stops when it is closed", async () => {
    const { client, owner } = await open();
    const entering = enterZone(client, TYPE, "hall");
    owner.reply(await owner.expect("enter"), { ...TICKET, session: 5n });
    owner.admit(await owner.expect("join"), 7n);
    const world = await entering;

    owner.push("Ended", { aborted: "departed" });
    owner.reply(await owner.expect("enter"), { ...TICKET, session: 6n });
    const join = await owner.expect("join");
    world.close();
    owner.refuse(join, "RECOVERING");
    await owner.expectNothing(500);
    assert.match((await world.ended()).message, /has left/);
  });
});
