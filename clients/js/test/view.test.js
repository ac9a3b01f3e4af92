// @ts-check
/** The parts of subscriptions that the conformance suite cannot observe, against a scripted gateway. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { connect, decodeMessage, encodeMessage } from "../linkstead.js";
import { subscribe } from "../view.js";
import { Gateways, failure, next } from "./double.js";

/** @import { MessageType } from "../linkstead.js" */
/** @import { Far } from "./double.js" */

const [SUBSCRIBE, UNSUBSCRIBE, UPDATE] = [-2147483646, -2147483644, -2147483643];
/** Also the first field of every message of a subscription. @type {MessageType<{ number: number }>} */
const NUMBER = { name: "Number", fields: [{ tag: 1, name: "number", kind: "uint32" }] };
const WALLET = /** @type {const} */ ({ name: "Bank.wallet", module: 7, protocol: 5, request: NUMBER, reply: NUMBER, view: true });

/** @param {import("node:test").TestContext} test @param {Partial<import("../linkstead.js").Options>} [options] */
async function open(test, options) {
  const gateways = new Gateways();
  const client = connect({ url: "ws://one:1/", account: "ann", WebSocket: gateways.WebSocket, probeMs: 0, ...options });
  test.after(() => client.close());
  const wallet = subscribe(client, WALLET);
  const far = await gateways.next();
  await far.letIn();
  return { client, wallet, far };
}

/** Checks the client's next request, and returns it. @param {Far} far @param {number} protocol @param {number} number */
async function expect(far, protocol, number) {
  const request = await far.next();
  assert.deepEqual([request.protocol, decodeMessage(NUMBER, request.body).number], [protocol, number]);
  return request;
}

/** Sends the first update of a number. @param {Far} far @param {number} number @param {Uint8Array} value */
function first(far, number, value) {
  const piece = [0x1a, value.length, ...value];
  far.push({ module: 7, protocol: UPDATE }, Uint8Array.from([0x08, number, 0x10, 1, 0x1a, piece.length, ...piece]));
}

it("a Subscribe that times out is repeated with a new number", async (test) => {
  const { wallet, far } = await open(test, { timeoutMs: 20 });
  await expect(far, SUBSCRIBE, 1);
  await expect(far, UNSUBSCRIBE, 1);
  far.answer(await expect(far, SUBSCRIBE, 2));
  first(far, 2, encodeMessage(NUMBER, { number: 30 }));
  assert.deepEqual(await wallet.ready(), { number: 30 });
});

it("the value stays during a restart, but is not live", async (test) => {
  const { wallet, far } = await open(test);
  /** @type {boolean[]} */
  const states = [];
  wallet.on("live", (live) => states.push(live));
  far.answer(await expect(far, SUBSCRIBE, 1));
  first(far, 1, encodeMessage(NUMBER, { number: 30 }));
  far.report(0, 4, "PROVIDER_BROKEN");
  await expect(far, UNSUBSCRIBE, 1);
  assert.deepEqual([wallet.value, wallet.live, states], [{ number: 30 }, false, [true, false]]);
  await expect(far, SUBSCRIBE, 2);
});

it("a value that cannot be decoded ends the subscription", async (test) => {
  const { wallet, far } = await open(test);
  far.answer(await expect(far, SUBSCRIBE, 1));
  first(far, 1, Uint8Array.of(0x08));
  assert.equal((await failure(wallet.ready())).kind, "bad_reply");
  await expect(far, UNSUBSCRIBE, 1);
});

it("a handler may throw or close the subscription", async (test) => {
  const { client, wallet, far } = await open(test);
  wallet.on("change", () => assert.fail("on purpose"));
  wallet.on("change", () => wallet.close());
  /** @type {unknown[]} */
  const late = [];
  wallet.on("change", (value) => late.push(value));
  wallet.on("ended", (error) => late.push(error));
  const fault = next(client, "error");
  far.answer(await expect(far, SUBSCRIBE, 1));
  first(far, 1, new Uint8Array(0));
  assert.match((await fault).message, /Bank.wallet failed.*on purpose/);
  await expect(far, UNSUBSCRIBE, 1);
  assert.deepEqual(late, []);
});
