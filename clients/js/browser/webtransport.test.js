// @ts-check
/** WebTransport in Chromium against real gateways: the skirmish's page, a lossy network, blocked UDP and origins. */

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";

import { DEV, PATIENCE, Process, SKIRMISH, after as wordAfter, browser } from "./cluster.js";
import { savePicture } from "./pictures.js";

/** @typedef {import("node:test").TestContext} TestContext */

/** @type {Process} */
let cluster;
/** @type {Awaited<ReturnType<typeof browser>>} */
let chromium;
/** Serves an empty page with the game's scripts, for the tests that use the client directly. */
const blank = createServer(async (request, response) => {
  const isScript = request.url?.endsWith(".js");
  response.setHeader("content-type", isScript ? "text/javascript" : "text/html");
  response.end(isScript ? await (await fetch(site.page + request.url)).text() : "<!doctype html>");
});
const site = { page: "", blank: "", gateway: "", webSocket: "", ops: "", hash: "" };

before(async () => {
  cluster = new Process(SKIRMISH, [...DEV, "--controls=0", "--web=off", "--set=linkd.quic.enabled=true"]);
  chromium = await browser();
  const linkd = await cluster.line("linkd-1");
  site.gateway = wordAfter(linkd, "clients ");
  site.webSocket = `ws://${wordAfter(linkd, " ws ")}`;
  site.ops = wordAfter(linkd, " ops ");
  site.hash = wordAfter(await cluster.line("QUIC:"), "hash ");
  site.page = `http://${wordAfter(await cluster.line("game-1"), " http ")}`;
  await once(blank.listen(0, "127.0.0.1"), "listening");
  site.blank = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (blank.address()).port}`;
});

after(async () => {
  await chromium?.close();
  blank.close();
  await cluster?.end("SIGKILL");
});

/** @param {TestContext} t @param {string} url */
async function open(t, url) {
  const page = await chromium.context.newPage();
  page.setDefaultTimeout(PATIENCE);
  /** @type {string[]} */
  const faults = [];
  page.on("pageerror", (error) => faults.push(String(error)));
  t.after(async () => {
    await page.close();
    assert.deepEqual(faults, []);
  });
  await page.goto(url);
  return page;
}

/** Returns the frames that the gateway has sent outside the reliable stream. @param {"datagram" | "stream"} how */
async function unreliableFrames(how) {
  const metrics = await (await fetch(`http://${site.ops}/metrics`)).text();
  return Number(new RegExp(`^linkstead_linkd_quic_unreliable_total\\{.*as="${how}".*\\} (\\d+)`, "m").exec(metrics)?.[1] ?? 0);
}

/**
 * Starts a relay to the gateway's UDP port, with a round trip of 40 to 80 ms. Returns its URL.
 * @param {TestContext} t @param {number} lossPeriod every packet with such a number is lost
 */
async function relay(t, lossPeriod) {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const gateway = Number(site.gateway.split(":")[1]);
  let client = 0;
  let count = 0;
  let isOpen = true;
  t.after(() => ((isOpen = false), void socket.close()));
  socket.on("message", (packet, from) => {
    if (from.port !== gateway) client = from.port;
    const to = from.port === gateway ? client : gateway;
    if (++count % lossPeriod !== 0) setTimeout(() => isOpen && socket.send(packet, to, "127.0.0.1"), 20 + ((count * 7) % 21));
  });
  return `https://127.0.0.1:${socket.address().port}`;
}

/**
 * Opens a page with `connectAs(account, wanted)`, which returns a client on that transport.
 * @param {TestContext} t @param {string} url
 */
async function openClient(t, url) {
  const page = await open(t, site.blank);
  await page.evaluate(async ({ url, site }) => {
    const modules = await Promise.all(["linkstead", "match", "skirmish", "webtransport"].map((it) => import(`/${it}.js`)));
    const sdk = Object.assign({}, ...modules);
    /** On a busy machine, the WebSocket may win the race. @param {string} account @param {string} wanted */
    sdk.connectAs = async (account, wanted) => {
      for (let tries = 0; tries < 10; tries++) {
        let transport = "";
        const WebSocket = sdk.webTransport({ url, certificateHash: site.hash, onOpen: (/** @type {string} */ it) => (transport = it) });
        const client = sdk.connect({ url: site.webSocket, account, WebSocket, probeMs: 0 });
        await client.ready();
        if (transport === wanted) return client;
        client.close();
      }
      throw new Error(`no connection used ${wanted}`);
    };
    Object.assign(globalThis, { sdk });
  }, { url, site });
  return page;
}

it("the skirmish's page plays with its states in datagrams", async (t) => {
  const page = await open(t, `${site.page}/?quic=${site.gateway}&hash=${site.hash}`);
  // On a busy machine, the WebSocket may win the race.
  for (let tries = 0; (await page.locator("#transport").textContent()) !== "WebTransport"; tries++) {
    assert.ok(tries < 10, "the page never used WebTransport");
    await page.reload();
    await page.getByLabel("Your name").fill("ann");
    await page.getByRole("button", { name: "Enter" }).click();
    await page.locator("#lobby").waitFor();
  }
  await page.getByRole("button", { name: "Play against computers" }).click();
  await page.locator("#scores", { hasText: "Computer 3" }).waitFor();
  await page.locator("#canvas").hover();
  for (const key of ["KeyD", "Space"]) await page.keyboard.down(key);
  await page.locator("#shots", { hasText: /^([3-9]|\d\d)/ }).waitFor();
  await savePicture(page, "skirmish-webtransport.png");
  assert.ok((await unreliableFrames("datagram")) > 0);
});

it("inputs count once while packets are lost and reordered", async (t) => {
  const page = await openClient(t, await relay(t, 9));
  const seen = await page.evaluate(async () => {
    const { connectAs, joinMatch, Lobby, matches } = Reflect.get(globalThis, "sdk");
    const client = await connectAs("bob", "webtransport");
    await client.request(Lobby.create, { request: 1n, computers: 1 });
    const match = await joinMatch(client, matches.Skirmish);
    for (let round = 0; round < 10; round++) await Promise.all([2, 4, 6, 8].map((walk) => match.input({ walk })));
    await new Promise((resolve) => match.on("state", (/** @type {any} */ state) => state.processed >= 40n && resolve(null)));
    return { processed: Number(match.state.processed), reconnects: client.stats.reconnects, repeated: client.stats.lateReplies };
  });
  assert.deepEqual(seen, { processed: 40, reconnects: 0, repeated: 0 });
});

it("a state larger than a datagram arrives in a stream of its own", async (t) => {
  const page = await openClient(t, `https://${site.gateway}`);
  await page.evaluate(async () => {
    const { connectAs, joinMatch, Lobby, matches } = Reflect.get(globalThis, "sdk");
    const first = await connectAs("0".repeat(128), "webtransport");
    const { matchId } = await first.request(Lobby.create, { request: 1n, openSeats: 9 });
    await joinMatch(first, matches.Skirmish);
    for (let seat = 1; seat < 10; seat++) {
      const client = await connectAs(`${seat}`.repeat(128), "webtransport");
      await client.request(Lobby.take_seat, { matchId });
      await joinMatch(client, matches.Skirmish);
    }
    // A join begins with a full state, here with ten long names. Later states are deltas against it.
    const match = await joinMatch(first, matches.Skirmish);
    await new Promise((resolve) => match.on("state", () => match.stats.deltaStates > 2 && match.stats.fullStates > 0 && resolve(null)));
  });
  assert.ok((await unreliableFrames("stream")) > 0);
});

it("blocked UDP falls back to WebSocket", async (t) => {
  const page = await openClient(t, await relay(t, 1));
  const coins = await page.evaluate(async () => {
    const { connectAs, Lobby } = Reflect.get(globalThis, "sdk");
    return Number((await (await connectAs("cara", "websocket")).request(Lobby.purse)).coins);
  });
  assert.equal(coins, 0);
});

it("a page of another origin is refused", async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "linkstead-webtransport-"));
  const settings = ["linkd.quic.enabled=true", `linkd.websocket.origins=["${site.blank}"]`].map((it) => `--set=${it}`);
  const dev = new Process(SKIRMISH, ["dev", "--base-port=0", "--web=off", "--controls=0", ...settings], { cwd });
  t.after(() => dev.end("SIGKILL").then(() => rmSync(cwd, { recursive: true, force: true })));
  const url = `https://${wordAfter(await dev.line("clients connect to"), "connect to ")}`;
  const hash = [...Buffer.from(wordAfter(await dev.line("QUIC:"), "hash "), "hex")];
  const opens = async (/** @type {string} */ origin) =>
    (await open(t, origin)).evaluate(({ url, hash }) => {
      const transport = new WebTransport(url, { serverCertificateHashes: [{ algorithm: "sha-256", value: Uint8Array.from(hash) }] });
      transport.closed.catch(() => {});
      return transport.ready.then(() => true, () => false);
    }, { url, hash });
  assert.deepEqual([await opens(site.blank), await opens(site.blank.replace("127.0.0.1", "localhost"))], [true, false]);
});
