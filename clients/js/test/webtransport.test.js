// @ts-check
/** The race with a WebSocket, the repetitions and the order of frames, against doubles of the browser's classes. */

import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as settle } from "node:timers/promises";

import { webTransport } from "../webtransport.js";

/** @param {number} size of the payload @param {number} fill */
function frame(size, fill) {
  const bytes = Buffer.alloc(12 + size, fill);
  bytes.writeUInt32LE(size, 8);
  return Uint8Array.from(bytes);
}

/** Returns a stream, and the function that feeds it. */
function source() {
  const { readable, writable } = new TransformStream();
  const writer = writable.getWriter();
  return { readable, push: (/** @type {unknown} */ chunk) => (void writer.write(chunk), settle()) };
}

/** Dials through doubles, with the test's clock. @param {import("node:test").TestContext} t */
function dial(t) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const [streams, reliable, datagrams] = [source(), source(), source()];
  /** @type {{ sent: number[][], received: Buffer[], webSockets: any[], closes: number[], isClosed: boolean }} */
  const seen = { sent: [], received: [], webSockets: [], closes: [], isClosed: false };
  class Transport {
    ready = Promise.resolve();
    closed = new Promise(() => {});
    incomingBidirectionalStreams = streams.readable;
    incomingUnidirectionalStreams = source().readable;
    datagrams = { readable: datagrams.readable, writable: new WritableStream({ write: (it) => void seen.sent.push([...it]) }) };
    close = () => (seen.isClosed = true);
  }
  class Socket {
    readyState = 0;
    constructor() {
      seen.webSockets.push(this);
    }
    close = () => (this.readyState = 3);
  }
  Object.assign(globalThis, { WebTransport: Transport, WebSocket: Socket });
  const socket = /** @type {any} */ (new (webTransport({ url: "https://game.test" }))("ws://game.test"));
  socket.onmessage = (/** @type {any} */ { data }) => seen.received.push(Buffer.from(data));
  socket.onclose = (/** @type {any} */ { code }) => seen.closes.push(code);
  const accept = () => streams.push({ readable: reliable.readable, writable: new WritableStream() });
  const wait = (/** @type {number} */ ms) => (t.mock.timers.tick(ms), settle());
  return { socket, seen, reliable, datagrams, accept, wait };
}

it("a silent WebTransport has a head start of a second, and loses to an open WebSocket", async (t) => {
  const { socket, seen, wait } = dial(t);
  await wait(999);
  assert.equal(seen.webSockets.length, 0);
  await wait(1);
  seen.webSockets[0].readyState = 1;
  seen.webSockets[0].onopen();
  assert.deepEqual([socket.readyState, seen.isClosed, seen.closes], [1, true, []]);
});

it("a late WebTransport closes the WebSocket that is still dialling", async (t) => {
  const { socket, seen, accept, wait } = dial(t);
  await wait(1000);
  await accept();
  assert.deepEqual([socket.readyState, seen.webSockets[0].readyState, seen.closes], [1, 3, []]);
});

/**
 * Returns a class of sockets over doubles whose dials end only when the test ends them.
 * @param {import("node:test").TestContext} t @param {{ allowWebKit?: boolean }} [options]
 */
function network(t, options) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  /** @type {{ sessions: { accept: () => Promise<void>, reset: () => Promise<void> }[], webSockets: any[], opened: string[] }} */
  const seen = { sessions: [], webSockets: [], opened: [] };
  class Transport {
    #streams = source();
    ready = Promise.resolve();
    closed = new Promise(() => {});
    incomingBidirectionalStreams = this.#streams.readable;
    incomingUnidirectionalStreams = source().readable;
    datagrams = { readable: source().readable, writable: new WritableStream() };
    constructor() {
      seen.sessions.push(this);
    }
    #reliable = new TransformStream();
    accept = () => this.#streams.push({ readable: this.#reliable.readable, writable: new WritableStream() });
    reset = () => (void this.#reliable.writable.abort(), settle());
    close() {}
  }
  class Socket {
    constructor() {
      seen.webSockets.push(this);
    }
    close() {}
  }
  Object.assign(globalThis, { WebTransport: Transport, WebSocket: Socket });
  const Class = webTransport({ url: "https://game.test", onOpen: (it) => seen.opened.push(it), ...options });
  const connect = () => /** @type {any} */ (new Class("ws://game.test"));
  return { seen, connect, wait: (/** @type {number} */ ms) => (t.mock.timers.tick(ms), settle()) };
}

for (const isBlocked of [true, false]) {
  it(`after a silence, the reconnect waits for WebTransport only if UDP works (blocked: ${isBlocked})`, async (t) => {
    const { seen, connect, wait } = network(t);
    const first = connect();
    await seen.sessions[0].accept();
    first.markSilent();

    const test = connect();
    await wait(1);
    seen.webSockets[0].onopen();
    test.close();
    if (!isBlocked) await seen.sessions[1].accept();

    connect();
    await wait(1);
    if (isBlocked) seen.webSockets[1].onopen();
    else await seen.sessions[2].accept();
    assert.deepEqual(seen.opened, ["webtransport", "websocket", isBlocked ? "websocket" : "webtransport"]);
    assert.equal(seen.webSockets.length, isBlocked ? 2 : 1);
  });
}

it("a reset after a silence gives WebTransport its head start back", async (t) => {
  const { seen, connect, wait } = network(t);
  const first = connect();
  await seen.sessions[0].accept();
  first.markSilent();
  await seen.sessions[0].reset();
  connect();
  await wait(999);
  assert.equal(seen.webSockets.length, 0);
});

it("WebTransport that has worked gets a second handshake once the WebSocket is open", async (t) => {
  const { seen, connect, wait } = network(t);
  const reconnect = async () => (connect(), await wait(1000), seen.webSockets.at(-1).onopen());
  connect();
  await seen.sessions[0].accept();

  await reconnect();
  await seen.sessions[2].accept();
  await reconnect();
  await wait(1000);
  await reconnect();
  assert.deepEqual(seen.opened, ["webtransport", "webtransport", "websocket", "websocket"]);
});

it("a long outage costs three WebTransport handshakes, and ends on WebTransport", async (t) => {
  const { seen, connect, wait } = network(t);
  for (let tries = 0; tries < 10; tries++) {
    connect();
    await wait(1000);
    seen.webSockets[tries].onclose({ code: 1006, reason: "" });
  }
  assert.equal(seen.sessions.length, 3);

  connect();
  await wait(1);
  seen.webSockets[10].onopen();
  await seen.sessions[3].accept();
  assert.deepEqual(seen.opened, ["webtransport"]);
});

for (const [name, agent, allowWebKit, sessions] of /** @type {const} */ ([
  ["Safari", "AppleWebKit/605.1.15 (KHTML, like Gecko) Version/26.5 Safari/605.1.15", false, 0],
  ["Chrome on iOS", "AppleWebKit/605.1.15 (KHTML, like Gecko) CriOS/150.0 Mobile/15E148 Safari/604.1", false, 0],
  ["Safari with allowWebKit", "AppleWebKit/605.1.15 (KHTML, like Gecko) Version/26.5 Safari/605.1.15", true, 1],
  ["Chrome", "AppleWebKit/537.36 (KHTML, like Gecko) Chrome/150.0.0.0 Safari/537.36", false, 1],
  ["Firefox", "Gecko/20100101 Firefox/150.0", false, 1],
])) {
  it(`${name} dials ${sessions ? "WebTransport" : "only a WebSocket"}`, async (t) => {
    const { seen, connect, wait } = network(t, { allowWebKit });
    Object.defineProperty(globalThis, "navigator", { value: { userAgent: `Mozilla/5.0 ${agent}` }, configurable: true });
    t.after(() => Reflect.deleteProperty(globalThis, "navigator"));
    connect();
    await wait(1);
    assert.deepEqual([seen.sessions.length, seen.webSockets.length], [sessions, 1 - sessions]);
  });
}

it("sent bytes are repeated until the gateway acknowledges them", async (t) => {
  const { socket, seen, datagrams, accept, wait } = dial(t);
  const receipt = (/** @type {number} */ received) => datagrams.push(Uint8Array.of(received, 0, 0, 0, 0, 0, 0, 0, 1));
  await accept();
  socket.send(Uint8Array.of(1, 2));
  socket.markUnreliable({ module: 7, protocol: 101 });
  await receipt(2);
  socket.send(Uint8Array.of(3, 4));
  await wait(25);
  await receipt(3);
  await wait(50);
  await receipt(4);
  await wait(5000);
  const head = (/** @type {number} */ offset) => [offset, 0, 0, 0, 0, 0, 0, 0];
  assert.deepEqual(seen.sent, [[...head(2), 1, 7, 0, 0, 0, 101, 0, 0, 0], [...head(2), 0, 3, 4], [...head(3), 0, 4]]);
});

it("a datagram overtakes a small partial frame, and never splits a large one", async (t) => {
  const { seen, reliable, datagrams, accept } = dial(t);
  const [small, large, state] = [frame(20, 1), frame(20_000, 2), frame(5, 3)];
  await accept();
  for (const whole of [small, large]) {
    await reliable.push(whole.subarray(0, 15));
    await datagrams.push(state);
    await reliable.push(whole.subarray(15));
  }
  assert.deepEqual(Buffer.concat(seen.received), Buffer.concat([state, small, large]));
  await datagrams.push(state.subarray(1));
  assert.deepEqual(seen.closes, [1006]);
});

it("malformed options are refused", () => {
  assert.throws(() => webTransport({ url: "wss://game.test" }), /does not begin with https/);
  assert.throws(() => webTransport({ url: "https://game.test", certificateHash: "ab:cd" }), /64 hexadecimal digits/);
});
