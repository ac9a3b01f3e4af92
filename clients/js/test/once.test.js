// @ts-check
/** Numbered requests and named error codes, against a scripted gateway. */

import assert from "node:assert/strict";
import { afterEach, describe, it } from "node:test";

import { CODES, connect, decodeMessage, encodeMessage } from "../linkstead.js";
import { Gateways, failure } from "./double.js";

/** @type {any} */
const PAYMENT = { name: "Payment", fields: [{ tag: 2, name: "coins", kind: "uint32" }] };
/** The request as a provider reads it. @type {any} */
const NUMBERED = { name: "Payment", fields: [...PAYMENT.fields, { tag: 19_999, name: "number", kind: "uint64" }] };
/** @type {any} */
const RANGE = {
  name: "Range",
  fields: [
    { tag: 1, name: "first", kind: "uint64" },
    { tag: 2, name: "count", kind: "uint64" },
    { tag: 3, name: "protocols", kind: "int32", repeated: true, packed: true },
  ],
};
const PAY = { name: "Bank.pay", module: 7, protocol: 5, request: PAYMENT, reply: PAYMENT };

/** @type {import("../linkstead.js").Client[]} */
const clients = [];
afterEach(() => clients.splice(0).forEach((client) => client.close()));

async function open(account = "ann", errors = {}) {
  const gateways = new Gateways();
  const client = connect({ url: "ws://one:1/", account, errors, WebSocket: gateways.WebSocket, firstWaitMs: 2 });
  clients.push(client);
  const far = await gateways.next();
  await far.letIn();
  await client.ready();
  return { gateways, client, far };
}

/** Expects the request for a range, and issues one. @param {any} far @param {bigint} first */
async function issue(far, first, count = 100n) {
  const request = await far.next();
  assert.deepEqual([request.module, request.protocol], [7, -2147483647]);
  far.answer(request, encodeMessage(RANGE, { first, count, protocols: [5] }));
}

/** Expects a payment with this number. @param {any} far @param {bigint} number */
async function payment(far, number) {
  const request = await far.next();
  assert.deepEqual([request.protocol, decodeMessage(NUMBERED, request.body)], [5, { coins: 3, number }]);
  return request;
}

/** @param {any} far @param {any} request @param {string} name */
function refuse(far, request, name) {
  far.answer(request, new Uint8Array(1), BigInt(CODES.find((code) => code.name === name)?.result ?? 0));
}

describe("a numbered request", () => {
  it("takes numbers from one range, and then from the next", async () => {
    const { client, far } = await open();
    const all = Promise.all([1, 2, 3].map(() => client.number(PAY, { coins: 3 })));
    await issue(far, 10n, 2n);
    await issue(far, 50n);
    assert.deepEqual((await all).map(({ number }) => number), [10n, 11n, 50n]);
    assert.deepEqual(far.frames, []);
  });

  it("is resent with its number after a reconnect", async () => {
    const { gateways, client, far } = await open();
    const paid = client.requestOnce(PAY, { coins: 3 });
    await issue(far, 10n);
    await payment(far, 10n);
    far.close(1006);
    const second = await gateways.next();
    await second.letIn();
    second.answer(await payment(second, 10n), encodeMessage(PAYMENT, { coins: 9 }));
    assert.deepEqual(await paid, { coins: 9 });
    const next = client.number(PAY);
    await issue(second, 70n);
    assert.equal((await next).number, 70n);
  });

  it("is made by `request` only if the protocol is marked and the id is 0", async () => {
    const { client, far } = await open();
    /** @type {any} */
    const request = { name: "Payment", fields: [{ tag: 1, name: "id", kind: "uint32" }, ...PAYMENT.fields] };
    for (const [once, id] of [[undefined, 0], [1, 8]]) {
      const paid = client.request({ ...PAY, request, once }, { id, coins: 3 });
      const frame = await far.next();
      assert.deepEqual(frame.body, encodeMessage(request, { id, coins: 3 }));
      far.answer(frame, encodeMessage(PAYMENT, {}));
      await paid;
    }
    const paid = client.request({ ...PAY, request, once: 1 }, { id: 0, coins: 3 });
    await issue(far, 10n);
    far.answer(await payment(far, 10n), encodeMessage(PAYMENT, { coins: 9 }));
    assert.deepEqual(await paid, { coins: 9 });
  });

  it("gets another number only if it cannot have been executed", async () => {
    const { client, far } = await open();
    const paid = failure(client.requestOnce(PAY, { coins: 3 }));
    await issue(far, 10n);
    refuse(far, await payment(far, 10n), "RESYNC_REQUIRED");
    await issue(far, 50n);
    refuse(far, await payment(far, 50n), "EXCEPTION");
    refuse(far, await payment(far, 50n), "RESYNC_REQUIRED");
    assert.deepEqual([(await paid).codeName, (await paid).retry, far.frames], ["EXCEPTION", "unknown", []]);
  });

  it("is sent three times to a handler that fails", async () => {
    const { client, far } = await open();
    const paid = failure(client.requestOnce(PAY, { coins: 3 }));
    await issue(far, 10n);
    for (let sent = 0; sent < 3; sent++) refuse(far, await payment(far, 10n), "EXCEPTION");
    assert.deepEqual([(await paid).codeName, far.frames], ["EXCEPTION", []]);
  });

  it("ends with an unknown outcome when the time is up", async () => {
    const { client, far } = await open();
    const paid = failure(client.requestOnce(PAY, { coins: 3 }, { timeoutMs: 50 }));
    await issue(far, 10n);
    assert.deepEqual([(await paid).kind, (await paid).retry], ["timeout", "unknown"]);
  });

  it("is not sent to a handler without `once`, nor for another account", async () => {
    const { client, far } = await open();
    const unknown = failure(client.requestOnce(PAY));
    refuse(far, await far.next(), "UNKNOWN_PROTOCOL");
    assert.match((await unknown).message, /Bank.pay has no `once` handler/);
    const unlisted = failure(client.requestOnce({ ...PAY, protocol: 6 }));
    await issue(far, 10n);
    assert.equal((await unlisted).kind, "bad_message");
    const bob = await open("bob");
    assert.match((await failure(bob.client.requestNumbered(await client.number(PAY)))).message, /account ann/);
    assert.deepEqual([far.frames, bob.far.frames], [[], []]);
  });
});

describe("a game's error", () => {
  /** @param {string} body */
  async function refused(body, errors = {}) {
    const { client, far } = await open("ann", errors);
    const error = failure(client.request(PAY));
    far.answer(await far.next(), Buffer.from(body, "latin1"), (7n << 32n) | 3n);
    return error;
  }

  it("has a script's mistake if the provider sent one", async () => {
    const { client, far } = await open();
    const error = failure(client.request(PAY));
    far.answer(await far.next(), Buffer.from("\xf3\x8f\xef\x07cave-in\0", "latin1"), -1n);
    assert.equal((await error).message, "EXCEPTION (-1): cave-in");
  });

  it("has the name that the provider sent", async () => {
    const error = await refused("\xf3\x8f\xf0\x07NO_GOLD\0");
    assert.deepEqual([error.gameName, error.game], ["NO_GOLD", { module: 7, code: 3 }]);
    assert.match(error.message, /^NO_GOLD: /);
    const codes = [{ module: 7, code: 3 }, { module: 7, code: 4 }, { module: 8, code: 3 }];
    assert.deepEqual(codes.map((code) => error.is(code)), [true, false, false]);
  });

  it("has its description from the option `errors`", async () => {
    const NO_GOLD = { module: 7, code: 3, name: "NO_GOLD", text: "The purse is empty." };
    const error = await refused("", { Hall: { FULL: { ...NO_GOLD, module: 6, text: "Full." } }, Bank: { NO_GOLD } });
    assert.deepEqual([error.gameName, error.message], ["NO_GOLD", NO_GOLD.text]);
    await assert.rejects(open("ann", { NO_GOLD }), /errors must be/);
  });

  it("has no name if the body is empty or malformed", async () => {
    for (const body of ["", "\0", "\xf3\x8f\xf0\x07NO", "\xf3\x8f\xf0\x01<\0"]) {
      const error = await refused(body);
      assert.deepEqual([error.kind, error.gameName], ["refused", ""]);
    }
  });
});
