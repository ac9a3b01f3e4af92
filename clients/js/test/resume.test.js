// @ts-check
/** Resumable sessions and the login queue, against a scripted gateway. */

import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { CODES, connect, decodeMessage, encodeMessage, wire } from "../linkstead.js";
import { Gateways, next } from "./double.js";

/** @type {any} */
const TEXT = { name: "Text", fields: [{ tag: 1, name: "text", kind: "string" }] };
const SAID = { name: "Rooms.Said", module: 2, protocol: -9, push: TEXT };
const SAY = { name: "Rooms.say", module: 2, protocol: 1, request: TEXT, reply: TEXT };
const FIRST_SECRET = new Uint8Array(32).fill(7);

/** @type {import("../linkstead.js").Client[]} */
const clients = [];
after(() => clients.forEach((client) => client.close()));

/** @param {string} name */
const result = (name) => BigInt(CODES.find((code) => code.name === name)?.result ?? NaN);

/** Takes the next dial up to its Auth. @param {Gateways} gateways */
async function attempt(gateways) {
  const far = await gateways.next();
  const auth = await far.next();
  const fields = /** @type {Map<number, any>} */ (wire.decodeTagged(auth.body));
  const options = decodeMessage(wire.LOGIN_OPTIONS, fields.get(5) ?? new Uint8Array(0));
  const accept = (secretLifeMs = 60_000) => {
    const reply = { session: 9n, secretLifeMs, ...(options.resume ? { resumed: true } : { secret: FIRST_SECRET }) };
    far.answer(auth, wire.encodeTagged([encodeMessage(wire.LOGIN_RESULT, reply)]));
    return far;
  };
  return { far, auth, fields, options, accept };
}

/** @param {Partial<import("../linkstead.js").Options>} options */
function dial(options) {
  const gateways = new Gateways();
  const base = { url: ["ws://one:1/", "ws://two:2/"], account: "ann", token: () => "ticket" };
  const client = connect({ ...base, WebSocket: gateways.WebSocket, firstWaitMs: 2, waitMaxMs: 2, ...options });
  clients.push(client);
  /** @type {string[]} */
  const log = [];
  client.on(SAID, ({ text }) => log.push(text));
  client.on("resync", () => log.push("resync"));
  client.on("state", ({ state, resumed }) => state === "open" && log.push(resumed ? "resumed" : "new"));
  return { gateways, client, log };
}

/** @param {number} [secretLifeMs] */
async function open(secretLifeMs) {
  const dialled = dial({ resume: true });
  const far = (await attempt(dialled.gateways)).accept(secretLifeMs);
  await dialled.client.ready();
  return { ...dialled, far };
}

/** @param {any} far @param {number[]} numbers */
function reliable(far, numbers) {
  for (const number of numbers) {
    const push = { number: BigInt(number), typeId: 0x2_ffff_fff7n, body: encodeMessage(TEXT, { text: `${number}` }) };
    far.push(wire.RELIABLE, encodeMessage(wire.RELIABLE.push, push));
  }
}

/** Takes a Sync and replies to it. @param {any} far */
async function sync(far, code = 0n) {
  const request = await far.next();
  assert.deepEqual([request.module, request.protocol], [11_100, 1]);
  far.answer(request, undefined, code);
  return decodeMessage(wire.SYNC.request, request.body);
}

describe("a resumable client", { concurrency: true }, () => {
  it("sends login options only if it opts in", async () => {
    assert.equal((await attempt(dial({}).gateways)).fields.has(5), false);
    const { fields } = await attempt(dial({ resume: true, device: "tv" }).gateways);
    assert.deepEqual([...fields.get(5)], [0x08, 1, 0x10, 1, 0x1a, 2, 0x74, 0x76]);
    assert.throws(() => dial({ device: "x".repeat(65) }), { kind: "bad_options" });
  });

  it("continues its pushes on another gateway", async () => {
    const { gateways, far, log } = await open();
    reliable(far, [1, 3]);
    far.report(1, 151, "ended");
    far.close();
    const resume = await attempt(gateways);
    const { session, secrets, received, nextSecret } = resume.options.resume;
    assert.deepEqual([session, secrets, received, resume.fields.has(2)], [9n, [FIRST_SECRET], 1n, false]);
    assert.notEqual(resume.far.url, far.url);
    reliable(resume.accept(), [1, 2, 3, 4]);
    assert.deepEqual(await sync(resume.far), { received: 4n, replay: false, nextSecret: new Uint8Array(0) });
    assert.deepEqual(log, ["new", "1", "resumed", "2", "3", "4"]);
    resume.far.close();
    assert.deepEqual((await attempt(gateways)).options.resume.secrets, [nextSecret]);
  });

  it("offers every unconfirmed secret", async () => {
    const { gateways, far } = await open();
    far.close();
    const possible = [FIRST_SECRET];
    for (let tries = 0; tries < 11; tries++) {
      const lost = await attempt(gateways);
      const { secrets, nextSecret } = lost.options.resume;
      assert.deepEqual(secrets, possible);
      if (possible.length < 8) possible.unshift(nextSecret);
      else assert.deepEqual(nextSecret, possible[0]);
      lost.far.close();
    }
    const { nextSecret } = await sync((await attempt(gateways)).accept());
    assert.equal(new Set([nextSecret, ...possible].map(String)).size, 9);
    assert.equal(nextSecret.length, 32);
  });

  it("logs in again if the resume is rejected or ignored", async () => {
    for (const code of [result("RESUME_REFUSED"), result("AUTH_REFUSED"), 0n]) {
      const { gateways, client, far, log } = await open();
      reliable(far, [1]);
      far.close();
      const resume = await attempt(gateways);
      resume.far.answer(resume.auth, new Uint8Array(1), code);
      const login = await attempt(gateways);
      assert.deepEqual([login.options.resume, login.fields.has(2)], [undefined, true]);
      reliable(login.accept(), [1]);
      await next(client, SAID);
      assert.deepEqual(log, ["new", "1", "new", "1"]);
    }
  });

  it("never reconnects after SESSION_REPLACED", async () => {
    for (const source of ["report", "kick", "reply", "resume"]) {
      const { gateways, client, far } = await open(source === "reply" ? 2 : undefined);
      const closed = next(client, "closed");
      if (source === "reply") await sync(far, result("SESSION_REPLACED"));
      else if (source !== "resume") far.report(source === "kick" ? 1 : 0, 150, "replaced");
      far.close();
      if (source === "resume") {
        const resume = await attempt(gateways);
        resume.far.answer(resume.auth, undefined, result("SESSION_REPLACED"));
      }
      assert.deepEqual([(await closed).name, gateways.dials.length], ["SESSION_REPLACED", source === "resume" ? 2 : 1]);
    }
  });

  it("replaces its secret before it expires", async () => {
    const { gateways, far } = await open(100);
    const rejected = (await sync(far, result("BUSY"))).nextSecret;
    assert.deepEqual((await sync(far)).nextSecret, rejected);
    const unanswered = decodeMessage(wire.SYNC.request, (await far.next()).body).nextSecret;
    far.close();
    assert.deepEqual((await attempt(gateways)).options.resume.secrets, [unanswered, rejected]);
  });

  it("requests a replay for a lasting gap, and skips it on Resync", async () => {
    const { client, far, log } = await open();
    reliable(far, [4, 2, 1, 2, 6]);
    let request = await sync(far);
    if (!request.replay) request = await sync(far);
    assert.deepEqual([request.received, request.replay], [2n, true]);
    for (const dropped of [5n, 5n]) far.push(wire.RESYNC, encodeMessage(wire.RESYNC.push, { dropped }));
    reliable(far, [7]);
    await next(client, SAID, ({ text }) => text === "7");
    assert.deepEqual(log, ["new", "1", "2", "resync", "6", "7"]);
  });

  it("bounds its reordering buffer", async () => {
    const { far } = await open();
    reliable(far, Array.from({ length: 1100 }, (_, index) => ((index + 1) % 1100) + 1));
    assert.equal((await sync(far)).received, 1025n);
    assert.equal((await sync(far)).replay, true);
  });

  it("resends an unanswered once request", async () => {
    const { gateways, client, far } = await open();
    const reply = client.requestOnce(SAY, { text: "buy" });
    // Ten numbers from 50, for protocol 1.
    far.answer(await far.next(), Uint8Array.of(0x08, 50, 0x10, 10, 0x18, 1));
    const first = await far.next();
    far.close();
    const resumed = (await attempt(gateways)).accept();
    const second = await resumed.next();
    assert.deepEqual(second.body, first.body);
    resumed.answer(second, encodeMessage(TEXT, { text: "bought" }));
    assert.deepEqual(await reply, { text: "bought" });
  });

  it("logs out when it is closed", async () => {
    const { gateways, client, far } = await open();
    client.close();
    const { module, protocol } = await far.next();
    assert.deepEqual([module, protocol, gateways.closedByClient.length], [11_100, 2, 0]);
    assert.equal((await next(client, "closed")).kind, "by_us");
    await sleep(1100);
    assert.equal(gateways.closedByClient.length, 1);
  });

  it("waits in the login queue while notices arrive", async () => {
    for (const admitted of [true, false]) {
      const { gateways, client } = dial({ url: "ws://one:1/", queueNotices: true, connectTimeoutMs: 50 });
      const login = await attempt(gateways);
      const notice = { position: 3, estimatedWaitMs: 300 };
      login.far.push(wire.QUEUED, encodeMessage(wire.QUEUED.push, notice));
      assert.deepEqual(await next(client, "queued"), notice);
      if (admitted) await sleep(100).then(() => (login.accept(), client.ready()));
      else assert.equal((await next(client, "closed")).kind, "connect_timeout");
    }
  });
});
