// @ts-check
/** Probes, the browser's network events, and the limits of forced reconnects and retried first logins. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { connect, wire } from "../linkstead.js";
import { Gateways, next } from "./double.js";

/** @param {import("node:test").TestContext} test @param {Partial<import("../linkstead.js").Options>} options */
function dial(test, options) {
  const gateways = new Gateways();
  const client = connect({ url: "ws://one:1/", account: "ann", WebSocket: gateways.WebSocket, firstWaitMs: 2, ...options });
  test.after(() => client.close());
  return { gateways, client };
}

it("an online event finds a dead connection, once a test connection works", async (test) => {
  const window = new EventTarget();
  globalThis.addEventListener = window.addEventListener.bind(window);
  test.after(() => Reflect.deleteProperty(globalThis, "addEventListener"));
  const { gateways, client } = dial(test, { probeMs: 4 });
  const old = await gateways.next();
  await old.letIn();
  await client.ready();
  window.dispatchEvent(new Event("online"));
  assert.equal((await old.next()).protocol, wire.KEEP_ALIVE.protocol);
  (await gateways.next()).close(1006);
  const silent = await gateways.next();
  const working = await gateways.next();
  assert.deepEqual([client.state, silent.socket.readyState], ["open", 3]);
  working.answer(await working.next());
  assert.equal((await next(client, "state")).cause.kind, "silent");
});

it("ping measures the time until a keep-alive's reply", async (test) => {
  const { gateways, client } = dial(test, { probeMs: 0 });
  const far = await gateways.next();
  await far.letIn();
  await client.ready();

  let now = Math.ceil(performance.now());
  test.mock.method(performance, "now", () => now);
  const ping = client.ping();
  const request = await far.next();
  now += 40;
  far.answer(request);
  assert.deepEqual([request.protocol, await ping], [wire.KEEP_ALIVE.protocol, 40]);

  const lost = client.ping();
  far.close(1006);
  await assert.rejects(lost, { kind: "lost" });
});

it("forced reconnects do not use up triesMax", async (test) => {
  const { gateways, client } = dial(test, { triesMax: 2 });
  for (let round = 0; round < 4; round++) {
    await (await gateways.next()).letIn();
    await client.ready();
    assert.equal(client.reconnect(), true);
    assert.equal((await next(client, "state")).state, "reconnecting");
  }
  client.close();
  assert.equal(client.reconnect(), false);
});

it("a first login is retried up to triesMax", async (test) => {
  const { gateways, client } = dial(test, { retryFirstLogin: true, triesMax: 3 });
  gateways.down.add(client.url);
  assert.equal((await next(client, "state")).state, "connecting");
  assert.equal((await next(client, "closed")).kind, "unreachable");
  assert.equal(gateways.dials.length, 3);
});

it("by default a first login has 20 attempts, and a reconnect has no limit", async (test) => {
  const first = dial(test, { retryFirstLogin: true, firstWaitMs: 1, waitMaxMs: 1 });
  first.gateways.down.add(first.client.url);
  await next(first.client, "closed");
  assert.equal(first.gateways.dials.length, 20);

  const { gateways, client } = dial(test, { firstWaitMs: 1, waitMaxMs: 1 });
  const far = await gateways.next();
  await far.letIn();
  await client.ready();
  gateways.down.add(client.url);
  far.close(1006);
  while (gateways.dials.length < 25) assert.equal((await next(client, "state")).state, "reconnecting");
});
