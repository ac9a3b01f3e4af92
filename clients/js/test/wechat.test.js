// @ts-check
/** The client in a context without the web's globals, over a mock of WeChat's API and a scripted gateway. */

import assert from "node:assert/strict";
import { after, it } from "node:test";

import { decodeMessage, encodeMessage, wire } from "../linkstead.js";
import { Gateways, failure } from "./double.js";
import { BareContext, mockWx } from "./mini-game.js";

/** @import { Client, Options } from "../linkstead.js" */

const context = new BareContext();
/** @type {typeof import("../linkstead.js")} */
const { connect } = await context.load("linkstead.js");
/** @type {typeof import("../wechat.js")} */
const { wxRandomBytes, wxSocket, wxStorage } = await context.load("wechat.js");

/** @type {Client[]} */
const clients = [];
after(() => clients.forEach((client) => client.close()));

/** @param {Partial<Options>} [options] */
function dial(options) {
  const gateways = new Gateways();
  const wx = mockWx(gateways.WebSocket);
  const base = { url: "ws://one:1", account: "ann", firstWaitMs: 2, waitMaxMs: 2 };
  const client = connect({ ...base, socket: wxSocket(wx), randomBytes: wxRandomBytes(wx), ...options });
  clients.push(client);
  return { gateways, client };
}

/** Accepts the next login or resume. @param {Gateways} gateways */
async function accept(gateways, secretLifeMs = 60_000) {
  const far = await gateways.next();
  const auth = await far.next();
  const { resume } = decodeMessage(wire.LOGIN_OPTIONS, /** @type {Uint8Array} */ (wire.decodeTagged(auth.body).get(5)));
  const outcome = resume ? { resumed: true } : { secret: new Uint8Array(32).fill(255) };
  far.answer(auth, wire.encodeTagged([encodeMessage(wire.LOGIN_RESULT, { session: 9n, secretLifeMs, ...outcome })]));
  return { far, resume };
}

/** Returns a source whose nth secret is filled with n. @param {(call: number) => boolean} [fails] */
function countingSource(fails = () => false) {
  let calls = 0;
  let count = 0;
  return async (/** @type {number} */ length) => {
    if (fails(++calls)) throw new Error("no entropy");
    return Uint8Array.from({ length }, () => count++ >> 5);
  };
}

it("each resume takes a new secret from randomBytes", async () => {
  const { gateways, client } = dial({ resume: true, randomBytes: countingSource(), triesMax: 0 });
  let { far } = await accept(gateways);
  const seen = new Set();
  for (let count = 0; count < 20; count++) {
    await client.ready();
    far.close(1006);
    const accepted = await accept(gateways);
    const secret = accepted.resume.nextSecret;
    assert.deepEqual([...secret], Array(32).fill(secret[0]));
    seen.add(secret[0]);
    far = accepted.far;
  }
  assert.equal(seen.size, 20);
});

it("a rotation waits for a source that failed", async () => {
  const { gateways } = dial({ resume: true, randomBytes: countingSource((call) => call === 2) });
  const { far } = await accept(gateways, 4);
  const secrets = [];
  for (let count = 0; count < 8; count++) {
    const request = await far.next();
    secrets.push(decodeMessage(wire.SYNC.request, request.body).nextSecret[0]);
    far.answer(request);
  }
  assert.deepEqual(secrets, [7, 6, 5, 4, 3, 2, 1, undefined]);
  assert.equal(decodeMessage(wire.SYNC.request, (await far.next()).body).nextSecret[0], 15);
});

it("resume without a secure source names the remedy", () => {
  assert.throws(() => dial({ resume: true, randomBytes: undefined }), { kind: "bad_options", message: /option randomBytes/ });
});

it("a source that fails closes the client before a dial", async () => {
  /** @type {[Options["randomBytes"], RegExp][]} */
  const sources = [
    [wxRandomBytes({}), /base library 2\.15\.0/],
    [wxRandomBytes({ getUserCryptoManager: () => ({ getRandomValues: ({ fail }) => fail({ errMsg: "denied" }) }) }), /denied/],
    [() => new Uint8Array(3), /Uint8Array of 256 bytes/],
    [() => new Promise(() => {}), /longer than 20 ms/],
  ];
  for (const [randomBytes, text] of sources) {
    const { gateways, client } = dial({ resume: true, randomBytes, connectTimeoutMs: 20 });
    assert.match((await failure(client.ready())).message, text);
    assert.deepEqual([client.closed?.kind, gateways.dials], ["no_token", []]);
  }
});

it("a refused connectSocket reports WeChat's message", async () => {
  const wx = mockWx(new Gateways().WebSocket);
  const { connectSocket } = wx;
  wx.connectSocket = (request) => (request.fail({ errMsg: "url not in domain list" }), connectSocket(request));
  assert.match((await failure(dial({ socket: wxSocket(wx) }).client.ready())).message, /url not in domain list/);
});

it("a socket that is closed during its dial does not stay open", async () => {
  const gateways = new Gateways();
  wxSocket(mockWx(gateways.WebSocket))("ws://one:1").close();
  await new Promise(setImmediate);
  assert.equal(gateways.closedByClient.length, 1);
});

it("a socket counts unsent bytes, and a failed send ends it", async () => {
  const gateways = new Gateways();
  const socket = wxSocket(mockWx(gateways.WebSocket))("ws://one:1");
  await new Promise((resolve) => (socket.onopen = resolve));
  const far = await gateways.next();
  socket.send(new Uint8Array(9).subarray(2, 7));
  assert.deepEqual([socket.bufferedAmount, far.inbox.end], [5, 5]);
  await new Promise(setImmediate);
  assert.equal(socket.bufferedAmount, 0);
  far.socket.readyState = 2;
  socket.send(new Uint8Array(1));
  assert.equal((await new Promise((resolve) => (socket.onclose = resolve))).code, 1006);
});

it("half of a character in a token encodes as with TextEncoder", async () => {
  const token = "\udc00a\ud800\ud83d\ude00\udbff";
  const auth = await (await dial({ token }).gateways.next()).next();
  assert.deepEqual(wire.decodeTagged(auth.body).get(2), new TextEncoder().encode(token));
});

it("addresses are checked without URL", () => {
  for (const url of ["one:1", "http://one", "ws://", "ws://o ne"]) assert.throws(() => dial({ url }), { kind: "bad_options" }, url);
});

it("the substitute clock ignores a step backwards", async () => {
  const times = [100, 150, 20, 30];
  const { runtime } = await new BareContext({ Date: { now: () => times.shift() } }).load("linkstead.js");
  assert.deepEqual([0, 1, 2].map(() => runtime.performance.now()), [50, 50, 60]);
});

it("wxStorage replaces the missing localStorage", async () => {
  const { webStorage } = await context.load("login.js");
  assert.throws(() => webStorage("game"), { kind: "bad_options", message: /wxStorage/ });
  const wx = mockWx(new Gateways().WebSocket);
  wxStorage(wx, "game").save("0a");
  assert.deepEqual(["game", "other"].map((key) => wxStorage(wx, key).load()), ["0a", ""]);
});

it("a faulty storage names its cause", async () => {
  const { guest } = await context.load("login.js");
  const full = { errMsg: "the storage is full" };
  const wx = { getStorageSync: () => /** @type {never} */ ({}), setStorageSync: () => assert.fail(Object.assign(new Error(), full)) };
  assert.throws(() => wxStorage(wx, "game").save("0a"), { message: full.errMsg });
  await assert.rejects(guest(wxStorage(wx, "game")).token(""), { message: /damaged/ });
});

it("a signal without throwIfAborted ends a join", async () => {
  const { joinMatch } = await context.load("match.js");
  await assert.rejects(joinMatch(dial().client, { module: 5 }, { signal: { aborted: true } }), { name: "AbortError" });
});

it("prediction.js loads without the web's globals", async () => {
  assert.deepEqual(Object.keys(await context.load("prediction.js")).sort(), Object.keys(await import("../prediction.js")));
});
