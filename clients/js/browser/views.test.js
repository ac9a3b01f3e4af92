// @ts-check
/** The playground's live views of the bazaar, while bots trade on two providers and one of them is killed. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, it } from "node:test";

import { LINKSTEAD, PATIENCE, Process, after as wordAfter, browser } from "./cluster.js";
import { startPostgres } from "./postgres.js";
import { startServices } from "./processes.js";
import { savePicture } from "./pictures.js";

/** @import { Locator, Page } from "playwright-core" */

const BAZAAR = join(dirname(LINKSTEAD), "bazaar");
const [WALLET, PRICES] = ["Bank.wallet", "Market.prices"];

/** Undoes what the test has started, last first. @type {(() => unknown)[]} */
const cleanups = [];
after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

/** @param {string} program @param {string[]} args @param {{ cwd: string }} [options] */
function run(program, args, options) {
  const process = new Process(program, args, options);
  cleanups.push(() => process.end("SIGKILL"));
  return process;
}

/** Serves the playground of `dev` for another gateway, since `dev` has all its providers in one process. @param {string} gateway */
async function playgroundOf(gateway) {
  const cwd = mkdtempSync(join(tmpdir(), "linkstead-bazaar-"));
  cleanups.push(() => rmSync(cwd, { recursive: true, force: true }));
  const dev = run(BAZAAR, ["dev", "--base-port", "0", "--controls", "0", "--web", "127.0.0.1:0"], { cwd });
  const origin = wordAfter(await dev.line("playground:"), "playground:");
  const server = createServer(async (request, response) => {
    // The cleanup kills `dev` while the page still polls. An earlier failure shows as an error in the page.
    const from = await fetch(origin + request.url).catch(() => null);
    const body = await from?.text().catch(() => null);
    if (!from || typeof body !== "string") return void response.destroy();

    const redirect = (/** @type {string} */ text) => text.replace(/ws:\/\/[\d.:]+/g, `ws://${gateway}`);
    for (const name of ["content-type", "content-security-policy"]) response.setHeader(name, redirect(from.headers.get(name) ?? ""));
    response.writeHead(from.status).end(redirect(body));
  }).listen(0, "127.0.0.1");
  cleanups.push(() => (server.close(), server.closeAllConnections()));
  await once(server, "listening");
  return `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
}

/** @param {Page} page @param {string} name */
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

/** Fills in a protocol's form and submits it. @param {Page} page @param {string} name @param {Record<string, string>} values */
async function submit(page, name, values = {}) {
  await press(page, name);
  for (const [label, value] of Object.entries(values)) await page.getByLabel(label, { exact: true }).fill(value);
  await page.locator("#submit").click();
}

/** Waits until a live view shows a value other than its present one. @param {Locator} view */
async function changes(view) {
  await view.locator("[data-state=open]").waitFor();
  const value = view.getByRole("group", { name: "Value" });
  await value.filter({ hasNotText: await value.innerText() }).waitFor();
}

it("a wallet and a price list stay live when their provider is killed", { timeout: 300_000 }, async () => {
  const postgres = await startPostgres();
  cleanups.push(postgres.stop);
  const { linkd, provider } = await startServices(run, postgres.url);
  const addresses = await linkd.line("linkd ready");
  // The page's players are bound to the first provider, because the second starts after their first requests.
  const first = provider(BAZAAR, 1);
  await first.line(" ready");
  const chromium = await browser();
  cleanups.push(chromium.close);
  const page = await chromium.context.newPage();
  /** @type {string[]} */
  const faults = [];
  page.setDefaultTimeout(2 * PATIENCE);
  page.on("pageerror", (error) => faults.push(String(error)));
  page.on("console", (message) => message.type() === "error" && faults.push(message.text()));
  await page.setViewportSize({ width: 1440, height: 1000 });
  await page.goto(await playgroundOf(wordAfter(addresses, "WebSocket on ")));
  const ann = page.getByRole("article", { name: "Player ann" });
  await ann.locator("header [data-state=open]").waitFor();
  await submit(page, "Bank.open");
  await ann.getByText("OK", { exact: true }).waitFor();
  await submit(page, WALLET);
  await submit(page, PRICES);
  const [wallet, prices] = [WALLET, PRICES].map((name) => ann.getByRole("region", { name: `View ${name}` }));
  await wallet.getByText("coins: 100,").waitFor();
  await submit(page, "Market.offer", { kind: "apple", count: "1", price: "7" });
  await prices.getByText('"apple": 7').waitFor();

  await provider(BAZAAR, 2).line(" ready");
  run(BAZAAR, ["bots", "--addrs", wordAfter(addresses, "clients on "), "--bots", "8", "--seconds", "300"]);
  await wallet.getByText("coins: 107,").waitFor();
  await changes(prices);
  await savePicture(page, "views-before.png");

  await first.end("SIGKILL");
  await ann.getByText("PROVIDER_BROKEN").first().waitFor();
  await changes(prices);
  await wallet.locator("[data-state=open]").waitFor();
  await submit(page, "Market.offer", { kind: "apple", count: "1", price: "2" });
  await wallet.getByText("coins: 109,").waitFor();
  await changes(prices);
  await savePicture(page, "views-after.png");

  await press(page, "Disconnect ann");
  await wallet.locator("[data-state=closed]").waitFor();
  await press(page, "Connect ann");
  await changes(prices);
  await press(page, `Unsubscribe from ${WALLET}`);
  await wallet.waitFor({ state: "detached" });
  assert.deepEqual(faults, []);
});
