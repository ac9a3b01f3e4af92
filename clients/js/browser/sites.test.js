// @ts-check
/** A page of another site in Chromium against the ports of `dev`, also with its host name pointed at them. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";

import { CARDS, Process, browser, freePort } from "./cluster.js";

const OTHER = "other.example";
const STOP = "/linkstead.admin.Admin/Stop";

const cwd = mkdtempSync(join(tmpdir(), "linkstead-sites-"));
const site = createServer((_, response) => response.end("a page"));
let sitePort = 0;
/** @type {Process} */
let dev;
/** @type {Awaited<ReturnType<typeof browser>>} */
let chromium;
/** @type {import("playwright-core").Page} */
let page;

before(async () => {
  dev = new Process(CARDS, ["dev", "--base-port=0", "--web=127.0.0.1:0"], { cwd });
  sitePort = await freePort();
  await once(site.listen(sitePort, "127.0.0.1"), "listening");
  chromium = await browser("--no-proxy-server", `--host-resolver-rules=MAP ${OTHER} 127.0.0.1`);
  page = await chromium.context.newPage();
  await dev.line("stop:");
});

after(async () => {
  await chromium?.close();
  await dev?.end("SIGKILL");
  site.close();
  site.closeAllConnections();
  rmSync(cwd, { recursive: true, force: true });
});

/** Returns the ports that `dev` has printed after a pattern. @param {string} label */
function ports(label) {
  const found = dev.seen.join("\n").matchAll(new RegExp(`${label}\\s+(?:http://)?127\\.0\\.0\\.1:(\\d+)`, "g"));
  const numbers = [...new Set([...found].map((match) => match[1]))];
  assert.ok(numbers.length > 0, label);
  return numbers;
}

/**
 * Sends a request that needs no preflight from the current page, and returns its status. The body is an empty gRPC message.
 * @param {string} method @param {string} url
 */
async function send(method, url) {
  const response = page.waitForResponse(url);
  await page.evaluate(
    async ({ method, url }) => {
      await fetch(url, { method, mode: "no-cors", body: method === "POST" ? new Uint8Array(5) : null }).catch(() => {});
    },
    { method, url },
  );
  return (await response).status();
}

it("only a local page opens the gateway's WebSocket", async () => {
  const [port] = ports("ws");
  for (const [host, gateway, isOpened] of [
    ["localhost", "127.0.0.1", true],
    [OTHER, "127.0.0.1", false],
    [OTHER, OTHER, false],
  ]) {
    await page.goto(`http://${host}:${sitePort}`);
    const opens = page.evaluate((url) => {
      const socket = new WebSocket(url);
      return new Promise((resolve) => Object.assign(socket, { onopen: () => resolve(true), onerror: () => resolve(false) }));
    }, `ws://${gateway}:${port}`);
    assert.equal(await opens, isOpened, `${host} to ${gateway}`);
  }
});

it("a rebound host name reads and changes nothing", async () => {
  for (const [label, method, path] of [
    ["ops", "GET", "/status"],
    ["ops", "POST", STOP],
    ["mesh \\S+\\s+http", "GET", "/gateways.json"],
    ["playground:", "GET", "/config.json"],
    ["console:", "POST", "/api/v1/login"],
  ]) {
    for (const port of ports(label)) {
      // Any document of that origin stands for the page that the site served before it changed its address.
      await page.goto(`http://${OTHER}:${port}/livez`);
      assert.equal(await send(method, `http://${OTHER}:${port}${path}`), 403, `${label} ${path}`);
    }
  }
});

it("a page of another site stops no node", async () => {
  await page.goto(`http://${OTHER}:${sitePort}`);
  for (const port of [...ports("ops"), ...ports("mesh \\S+\\s+http")]) {
    assert.equal(await send("POST", `http://127.0.0.1:${port}${STOP}`), 403);
  }

  // These ports speak gRPC without TLS or Linkstead's frames, and a browser speaks neither.
  for (const port of ports("(?:ready|providers|clients|agents|mesh)")) {
    const request = (/** @type {string} */ url) => fetch(url, { method: "POST", mode: "no-cors", body: "x" }).then(() => "a response", () => "none");
    assert.equal(await page.evaluate(request, `http://127.0.0.1:${port}${STOP}`), "none", port);
  }

  for (const port of ports("ops")) assert.equal((await fetch(`http://127.0.0.1:${port}/readyz`)).status, 200);
});
