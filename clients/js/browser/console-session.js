// @ts-check
/** A cluster with control instances, the operators' browsers, and the steps that the console's tests share. */

import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import { CARDS, DEV, LINKSTEAD, PATIENCE, Process, browser, root, after as wordAfter } from "./cluster.js";
import { savePicture } from "./pictures.js";

/** @typedef {import("playwright-core").Page} Page */

export const HOSTILE = `<img src=x onerror="window.hacked=1"></pre><script>window.hacked=1</script>`;
export const PASSWORD = "correct horse battery";
const DESKTOP = { width: 1360, height: 850 };
export const PHONE = { width: 375, height: 700 };
export const U64_MAX = String(2n ** 64n - 1n);

/** Uncaught errors and violations of the Content-Security-Policy. @type {string[]} */
export const faults = [];
/** @type {(() => unknown)[]} */
const cleanups = [];
/** The administrator's page. @type {Page} */
export let page;
/** @type {Process} */
export let bots;
let gateway = "";
export let setupLink = "";
/** The address of each instance's console. @type {string[]} */
export let consoles = [];

/** Starts a cluster with bots, and opens the administrator's browser. @param {string} game */
export async function start(game) {
  const program = join(dirname(LINKSTEAD), game);
  const dev = new Process(program, [...DEV, "--global-caches=3", "--controls=2", "--web=off"]);
  cleanups.push(() => dev.end("SIGKILL"));
  gateway = wordAfter(await dev.line("linkd-1"), " ws ");
  consoles = (await dev.line("console:")).match(/http:\S+/g) ?? [];
  setupLink = wordAfter(await dev.line("set-up:"), "set-up:");
  // A process of their own, because `dev` stops when its bots have ended.
  const clients = wordAfter(await dev.line("linkd-1"), " clients ");
  bots = new Process(program, ["bots", "--addrs", clients, "--bots", "6", "--seconds", "600"]);
  cleanups.push(() => bots.end("SIGKILL"));
  page = await newBrowser();
}

/**
 * Starts the example on the kit, opens the administrator's browser, and returns the game's addresses.
 * @param {string[]} settings a storage instead of a new data directory, and further settings
 */
export async function startCards(...settings) {
  const data = mkdtempSync(join(tmpdir(), "linkstead-cards-"));
  cleanups.push(() => rmSync(data, { recursive: true }));
  const flags = settings.length > 0 ? settings.map((it) => `--set=${it}`) : ["--data-dir", data];
  const dev = new Process(CARDS, ["dev", ..."--base-port 0 --providers 2 --controls 2 --web off".split(" "), ...flags]);
  await attach(dev);
  return {
    site: `http://${wordAfter(await dev.line("game-1"), " http ")}`,
    ops: wordAfter(await dev.line("status:"), "--ops"),
    url: `ws://${gateway}`,
  };
}

/** Opens the administrator's browser for a game's `dev`, which then ends with the tests. @param {Process} dev */
export async function attach(dev) {
  cleanups.push(() => dev.end("SIGKILL"));
  gateway = wordAfter(await dev.line("linkd-1"), " ws ");
  consoles = (await dev.line("console:")).match(/http:\S+/g) ?? [];
  setupLink = wordAfter(await dev.line("set-up:"), "set-up:");
  page = await newBrowser();
}

export async function stop() {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}

/** Returns a page with its own cookies. */
export async function newBrowser() {
  const chromium = await browser();
  cleanups.push(chromium.close);
  const opened = await chromium.context.newPage();
  opened.setDefaultTimeout(PATIENCE);
  opened.on("pageerror", (error) => faults.push(String(error)));
  opened.on("console", (message) => {
    // The browser also logs the status of a rejected request, which the page shows.
    if (message.type() === "error" && !/Failed to load resource/.test(message.text())) faults.push(message.text());
  });
  await opened.setViewportSize(DESKTOP);
  return opened;
}

/**
 * Logs a player in, and returns a page whose variable `client` is the connection.
 * @param {string} account
 */
export async function logIn(account) {
  const server = createServer(({ url }, response) => {
    response.setHeader("content-type", url === "/" ? "text/html" : "text/javascript");
    response.end(url === "/linkstead.js" || url === "/match.js" ? readFileSync(join(root, "clients/js", url)) : "");
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  cleanups.push(() => server.close());
  const player = await page.context().newPage();
  await player.goto(`http://127.0.0.1:${Object(server.address()).port}/`);
  await player.evaluate(`import("/linkstead.js").then(async ({ connect }) => {
    window.client = connect(${JSON.stringify({ url: `ws://${gateway}`, account, reconnect: false })});
    await client.ready();
  })`);
  await page.bringToFront();
  return player;
}

/** As {@link logIn}, and opens the player's account in the bazaar. @param {string} account */
export async function play(account) {
  const player = await logIn(account);
  await player.evaluate(`(async () => {
    const nothing = { name: "Nothing", fields: [] };
    for (const [name, protocol] of [["Bank.enter", -1394668583], ["Bank.open", 1318483578]]) {
      await client.request({ name, module: 11, protocol, request: nothing, reply: nothing }, {});
    }
  })()`);
  return player;
}

/** Starts a proxy that serves the console under `/gm/` with basic authentication, and returns that address. */
export async function startProxy() {
  const server = createServer((incoming, response) => {
    const { method, headers, url = "" } = incoming;
    if (!url.startsWith("/gm/")) return void response.writeHead(404).end();
    if (headers.authorization !== `Basic ${btoa("staff:door")}`)
      return void response.writeHead(401, { "www-authenticate": 'Basic realm="staff"' }).end();
    const forwarded = request(consoles[0], { method, headers, path: url.slice("/gm".length) }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
    );
    incoming.pipe(forwarded.on("error", () => response.destroy()));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  cleanups.push(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${Object(server.address()).port}/gm/`;
}

/** Returns the open dialog, or else the page. @param {Page} on */
const top = (on) => on.locator("dialog[open], body:not(:has(dialog[open]))");
/** @param {string} name */
export const button = (name, on = page) => top(on).getByRole("button", { name, exact: true });
/** @param {string} name */
export const press = (name, on = page) => button(name, on).first().click();
/** @param {string} name */
export const follow = (name, on = page) => on.getByRole("link", { name }).first().click();
/** @param {string | RegExp} text */
export const see = (text, on = page) => on.getByText(text).filter({ visible: true }).first().waitFor();
/** @param {string} label */
export const control = (label, on = page) => top(on).getByLabel(label, { exact: true });
/** @param {string} route */
export const open = (route, on = page) => on.goto(`${new URL(on.url()).origin}/#/${route}`);
/** @param {string} name */
export const picture = (name, on = page) => savePicture(on, `console-${name}.png`);
/** @param {string} table */
export const record = (table) =>
  page.locator(".card", { has: page.getByRole("heading", { name: new RegExp(`^${table} `) }) });

/** @param {Record<string, string>} values by label */
export async function type(values, on = page) {
  for (const [label, value] of Object.entries(values)) await control(label, on).fill(value);
}

/**
 * Submits the open dialog, and waits until it has closed.
 * @param {string} verb
 * @param {Record<string, string>} [values]
 */
export async function submit(verb, values = {}, on = page) {
  await on.locator("dialog[open]").waitFor();
  await type(values, on);
  await press(verb, on);
  await on.locator("dialog[open]").waitFor({ state: "detached" });
}

export async function setUp() {
  await page.goto(setupLink);
  await type({ Name: "ann", "New password": PASSWORD, "Repeat the password": PASSWORD });
  await press("Create administrator");
  await page.getByRole("heading", { name: "Overview" }).waitFor();
}

/** Invites an operator, who opens the link at the second instance. @param {string} name @param {string} role */
export async function invite(name, role, on = page) {
  await open("operators");
  await press("Invite an operator");
  await page.locator("dialog[open]").waitFor();
  await type({ Name: name });
  await control("Role").selectOption(role);
  await press("Invite");
  await on.goto(new URL(new URL(await control("Copy this").inputValue()).hash, consoles[1]).href);
  await press("Close");
  await type({ "New password": PASSWORD, "Repeat the password": PASSWORD }, on);
  await press("Set password", on);
  await on.waitForURL(/scope=/);
}

/** Returns an account's coins, as the lookup shows them. @param {string} account */
export async function coins(account) {
  await open(`players?${new URLSearchParams({ account })}`);
  return BigInt(JSON.parse(await record("account").locator("pre").innerText()).coins);
}

/** Approves the only pending request, and waits for its outcome. @param {Page} on */
export async function approve(on, outcome = "succeeded") {
  await open("approvals", on);
  await press("Approve", on);
  await submit("Approve", {}, on);
  await see(outcome, on);
}
