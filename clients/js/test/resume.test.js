// @ts-check
/** Resumable sessions and the login queue, against a scripted gateway. */

import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { CODES, connect, decodeMessage, encodeMessage, wire } from "../linkstead.js";
import { Gateways, failure, next } from "./double.js";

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
    const outcome = options.resume ? { resumed: true } : { secret: FIRST_SECRET, account: "ann" };
    const reply = { session: 9n, secretLifeMs, ...outcome };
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
  it("resumes unless that or reconnecting is off", async () => {
    for (const off of [{ resume: false }, { reconnect: false }]) {
      assert.equal((await attempt(dial(off).gateways)).fields.has(5), false);
    }
    const { fields } = await attempt(dial({ device: "tv" }).gateways);
    assert.deepEqual([...fields.get(5)], [0x08, 1, 0x10, 1, 0x1a, 2, 0x74, 0x76, 0x28, 1]);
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

  it("closes on a malformed frame during a resume", async () => {
    const { gateways, client, far } = await open();
    const closed = next(client, "closed");
    far.close();
    (await attempt(gateways)).far.say(new Uint8Array([1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 9]));
    assert.deepEqual([(await closed).kind, gateways.dials.length], ["bad_bytes", 2]);
  });

  it("reports a dial that fails without a close", async () => {
    const { gateways, client } = dial({ url: "ws://one:1/" });
    (await attempt(gateways)).far.socket.onerror({ error: new Error("refused") });
    assert.match((await failure(client.ready())).message, /failed to connect to ws:..one:1.: refused/);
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
    for (const code of [result("RESUME_REFUSED"), result("AUTH_REFUSED")]) {
      const { gateways, client, far, log } = await open();
      reliable(far, [1]);
      far.close();
      const resume = await attempt(gateways);
      resume.far.answer(resume.auth, new Uint8Array(1), code);
      const login = await attempt(gateways);
      assert.deepEqual([login.options.resume, login.fields.has(2), login.options.follows], [undefined, true, 9n]);
      reliable(login.accept(), [1]);
      await next(client, SAID);
      assert.deepEqual(log, ["new", "1", "new", "1"]);
    }
  });

  it("offers another ticket if a reused secret is refused", async () => {
    const { gateways, far } = await open();
    far.close();
    for (let tries = 1; tries < 8; tries++) (await attempt(gateways)).far.close();
    const reuse = await attempt(gateways);
    reuse.far.answer(reuse.auth, undefined, result("RESUME_REFUSED"));
    const retry = await attempt(gateways);
    assert.deepEqual(retry.options.resume.secrets, [reuse.options.resume.nextSecret]);
    assert.notDeepEqual(retry.options.resume.nextSecret, reuse.options.resume.nextSecret);
    retry.far.answer(retry.auth, undefined, result("RESUME_REFUSED"));
    assert.equal((await attempt(gateways)).options.resume, undefined);
  });

  it("resumes with the account of a token-only login", async () => {
    const { gateways } = dial({ resume: true, account: "" });
    (await attempt(gateways)).accept().close();
    assert.equal(new TextDecoder().decode((await attempt(gateways)).fields.get(1)), "ann");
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
      const notice = { position: 3, estimatedWaitMs: admitted ? 3_600_000 : 300 };
      login.far.push(wire.QUEUED, encodeMessage(wire.QUEUED.push, notice));
      assert.deepEqual(await next(client, "queued"), notice);
      if (admitted) await sleep(100).then(() => (login.accept(), client.ready()));
      else assert.equal((await next(client, "closed")).kind, "connect_timeout");
    }
  });
});

/** @param {any} far */
const hint = (far, delayMs = 0) => far.push(wire.RECONNECT, encodeMessage(wire.RECONNECT.push, { delayMs }));

/** Replies to the next request with its own text, and returns that. @param {any} far */
async function echo(far) {
  const request = await far.next();
  far.answer(request, request.body);
  return decodeMessage(TEXT, request.body).text;
}

describe("a client of a draining linkd", { concurrency: true }, () => {
  const NOTE = { name: "Rooms.note", module: 2, protocol: 3, notify: TEXT };

  it("moves with its requests and pushes in order", async () => {
    const { gateways, client, far: old, log } = await open();
    client.on("report", () => log.push("report"));
    const slow = client.request(SAY, { text: "slow" });
    hint(old, 5);
    const dialled = attempt(gateways);
    while (gateways.dials.length < 2) await sleep(1);
    await sleep(1);
    const first = client.request(SAY, { text: "first" });
    client.send(NOTE, { text: "note" });
    assert.deepEqual([gateways.last?.frames, old.frames.length], [[], 1], "the resume waits for the reply in flight");
    await echo(old);
    const resume = await dialled;
    assert.notEqual(resume.far.url, old.url);
    const second = client.request(SAY, { text: "second" });
    reliable(resume.accept(), [1]);
    const roundTrip = await old.next();
    old.push(SAID, encodeMessage(TEXT, { text: "late" }));
    old.answer(roundTrip);
    assert.equal(await echo(resume.far), "first");
    assert.equal((await resume.far.next()).protocol, NOTE.protocol);
    assert.equal(await echo(resume.far), "second");
    assert.deepEqual((await Promise.all([slow, first, second])).map(({ text }) => text), ["slow", "first", "second"]);
    assert.deepEqual(log, ["new", "late", "resumed", "1"]);
    assert.deepEqual([gateways.closedByClient, client.url], [[old.socket], resume.far.url]);
  });

  it("ignores the kick of the old connection", async () => {
    const { gateways, client, far: old, log } = await open();
    client.on("report", () => log.push("report"));
    client.on("state", ({ state }) => state !== "open" && log.push(state));
    client.send(NOTE);
    hint(old);
    await old.next();
    await sync(old);
    const resume = await attempt(gateways);
    old.report(1, 150, "replaced");
    old.close();
    await sleep(1);
    const held = client.request(SAY, { text: "held" });
    await echo(resume.accept());
    assert.deepEqual([await held, log], [{ text: "held" }, ["new", "resumed"]]);
  });

  it("stays while the move fails, and avoids the draining address", async () => {
    const { gateways, client, far: old } = await open();
    hint(old);
    (await gateways.next()).close();
    for (const refusal of ["BUSY", "RESUME_REFUSED"]) {
      const resume = await attempt(gateways);
      const held = client.request(SAY, { text: "held" });
      resume.far.answer(resume.auth, undefined, result(refusal));
      await echo(old);
      assert.deepEqual(await held, { text: "held" });
      assert.deepEqual((await sync(old)).nextSecret, resume.options.resume.nextSecret);
    }
    assert.equal(gateways.dials.lastIndexOf(old.url), 0);
    client.close();
  });

  it("does not take its own resume for a newer login", async () => {
    const { gateways, client, far: old, log } = await open();
    hint(old);
    const lost = await attempt(gateways);
    const held = failure(client.request(SAY));
    lost.far.close();
    old.answer(await old.next(), undefined, result("SESSION_REPLACED"));
    old.report(1, 150, "replaced");
    assert.equal((await held).kind, "not_connected");
    const resume = await attempt(gateways);
    assert.deepEqual(resume.options.resume.secrets[0], lost.options.resume.nextSecret);
    resume.accept();
    await client.ready();
    assert.deepEqual(log, ["new", "resumed"]);
  });

  it("bounds held requests, and does not send one that has timed out", async () => {
    const { gateways, client, far: old } = await open();
    hint(old);
    const resume = await attempt(gateways);
    assert.equal((await failure(client.request(SAY, { text: "late" }, { timeoutMs: 1 }))).kind, "not_connected");
    for (let count = 1; count < 64; count++) client.request(SAY, { text: "held" }).catch(() => {});
    assert.equal((await failure(client.request(SAY))).kind, "busy");
    old.close();
    assert.equal(await echo(resume.accept()), "held");
  });

  it("closes both connections if it is closed during the move", async () => {
    const { gateways, client, far: old } = await open();
    hint(old);
    const resume = await attempt(gateways);
    const held = failure(client.request(SAY));
    client.close();
    assert.equal((await next(client, "closed")).kind, "by_us");
    assert.deepEqual([(await held).kind, gateways.closedByClient], ["not_connected", [resume.far.socket]]);
  });

  it("logs in again in a game without sessions", async () => {
    const { gateways, client, log } = dial({ resume: true, url: "ws://balancer:1/" });
    const old = await gateways.next();
    await old.letIn();
    hint(old);
    const login = await (await gateways.next()).letIn();
    old.answer(await old.next());
    await next(client, "state");
    assert.deepEqual([wire.decodeTagged(login.body).has(2), log], [true, ["new", "new"]]);
  });
});

it("honours the retry time of a BUSY reply", async () => {
  const { client, far } = await open();
  const shed = async (/** @type {number[]} */ body) =>
    far.answer(await far.next(), Uint8Array.from(body), result("BUSY"));
  // Field 2 is 400, absent, and cut short.
  const timed = [0x20, 0x41, 0x90, 0];
  for (const [body, ms] of /** @type {[number[], number][]} */ ([[timed, 400], [[], 200], [[0x20], 200]])) {
    const [error] = await Promise.all([failure(client.request(SAY)), shed(body)]);
    assert.equal(error.retryAfterMs, ms);
  }
  const reply = client.requestOnce(SAY);
  far.answer(await far.next(), Uint8Array.of(0x08, 50, 0x10, 10, 0x18, 1));
  await shed(timed);
  const began = performance.now();
  await echo(far);
  assert.ok(performance.now() - began >= 390);
  await reply;
});
