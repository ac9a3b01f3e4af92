// @ts-check
/** WebTransport in Chromium while its gateway, a process with a certificate, is killed or stopped. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, it } from "node:test";

import { LINKSTEAD, PATIENCE, Process, TAVERN, after as wordAfter, browser, freePort, root } from "./cluster.js";

/** @typedef {{ id: number, port: number, webSocketPort: number }} Address */

const dir = mkdtempSync(join(tmpdir(), "linkstead-restarts-"));
const cert = join(dir, "play.pem");
const key = join(dir, "play.key");
/** @type {Process[]} */
const processes = [];
/** @type {Awaited<ReturnType<typeof browser>>} */
let chromium;
let manager = "";
/** @type {Address[]} */
const addresses = [];
/** @type {Process[]} */
const gateways = [];
const pages = createServer((request, response) => {
  const isScript = request.url?.endsWith(".js");
  response.setHeader("content-type", isScript ? "text/javascript" : "text/html");
  response.end(isScript ? readFileSync(join(root, "clients/js", basename(request.url ?? ""))) : "<!doctype html>");
});

/** @param {string} program @param {string} command @param {string[]} settings */
function start(program, command, settings) {
  const all = ["node.insecure=true", "node.ops=127.0.0.1:0", ...settings];
  const process = new Process(program, [command, "--profile=dev", ...all.map((it) => `--set=${it}`)]);
  processes.push(process);
  return process;
}

/** Its stop waits for load balancers for longer than a test does. @param {Address} address */
async function startGateway({ id, port, webSocketPort }) {
  gateways[id] = start(LINKSTEAD, "linkd", [
    ...[manager, `node.id=linkd-${id}`, "node.stop.propagation=2m", "node.grace=3m", "linkd.quic.enabled=true"],
    ...[`linkd.listen=127.0.0.1:${port}`, `linkd.ws_listen=127.0.0.1:${webSocketPort}`],
    ...["linkd.auth=open", "linkd.provider_listen=127.0.0.1:0", `linkd.tls.cert=${cert}`, `linkd.tls.key=${key}`],
  ]);
  await gateways[id].line("linkd ready");
}

before(async () => {
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 10 -subj /CN=localhost";
  execFileSync("openssl", [...request.split(" "), "-keyout", key, "-out", cert], { stdio: "pipe" });
  const ready = await start(LINKSTEAD, "service-manager", ["service_manager.listen=127.0.0.1:0"]).line("ready on");
  manager = `node.service_manager=${wordAfter(ready, "ready on ")}`;
  for (const id of [0, 1]) addresses.push({ id, port: await freePort(), webSocketPort: await freePort() });
  await Promise.all(addresses.map(startGateway));
  await start(TAVERN, "run", [manager, "provider.server_id=1"]).line(" ready");
  await once(pages.listen(0, "127.0.0.1"), "listening");
  chromium = await browser();
});

after(async () => {
  await chromium?.close();
  pages.close();
  await Promise.all(processes.map((process) => process.end("SIGKILL")));
  rmSync(dir, { recursive: true, force: true });
});

/**
 * Opens a page whose `client` is connected over WebTransport, and whose `transports` lists those of its connections.
 * @param {import("node:test").TestContext} t @param {Address[]} known
 */
async function connected(t, known) {
  const context = await /** @type {any} */ (chromium.context.browser()).newContext({ ignoreHTTPSErrors: true });
  t.after(() => context.close());
  /** @type {import("playwright-core").Page} */
  const page = await context.newPage();
  page.setDefaultTimeout(PATIENCE);
  await page.goto(`http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (pages.address()).port}`);

  const certificateHash = new X509Certificate(readFileSync(cert)).fingerprint256;
  await page.evaluate(async ({ known, certificateHash }) => {
    const [{ connect }, { webTransport }] = await Promise.all(["linkstead", "webtransport"].map((it) => import(`/${it}.js`)));
    const urls = known.map((it) => `wss://127.0.0.1:${it.webSocketPort}/`);
    const url = (/** @type {string} */ webSocketUrl) => `https://127.0.0.1:${known[urls.indexOf(webSocketUrl)].port}`;
    // On a busy machine, the WebSocket may win the race.
    for (let tries = 0; tries < 10; tries++) {
      /** @type {string[]} */
      const transports = [];
      const WebSocket = webTransport({ url, certificateHash, onOpen: (/** @type {string} */ it) => transports.push(it) });
      const client = connect({ url: urls, account: "ann", WebSocket, resume: true, probeMs: 0, keepAliveMs: 600_000 });
      await client.ready();
      if (transports[0] === "webtransport") return void Object.assign(globalThis, { client, transports });
      client.close();
    }
    throw new Error("no connection used WebTransport");
  }, { known, certificateHash });
  return page;
}

it("a restarted gateway resets the old connection, and the client returns", async (t) => {
  const page = await connected(t, [addresses[0]]);
  await gateways[0].end("SIGKILL");
  await startGateway(addresses[0]);
  const failure = await page.evaluate(() => {
    const protocol = { name: "any", module: 1, protocol: 1, request: { name: "Empty", fields: [] }, reply: null };
    return Reflect.get(globalThis, "client").request(protocol).catch((/** @type {any} */ error) => error.kind);
  });
  // Without a reset, the request would time out.
  assert.match(failure, /^(lost|not_connected)$/);
  await page.waitForFunction(() => Reflect.get(globalThis, "client").stats.reconnects === 1);
});

it("a stop moves the client while the gateway still waits for load balancers", async (t) => {
  const page = await connected(t, addresses);
  const url = await page.evaluate(() => Reflect.get(globalThis, "client").url);
  const gateway = gateways[addresses.findIndex((it) => url.includes(`:${it.webSocketPort}`))];
  gateway.child.kill("SIGTERM");
  await page.waitForFunction((url) => {
    const client = Reflect.get(globalThis, "client");
    return client.stats.reconnects === 1 && client.url !== url;
  }, url);
  assert.equal(gateway.child.exitCode, null);
});
