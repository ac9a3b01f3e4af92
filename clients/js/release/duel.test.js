// @ts-check
/**
 * A C++ program, a LÖVE game and two tabs of Chromium are guests of examples/cards over TLS. They chat in one guild, and each
 * program duels a tab, through a rolling restart. CPP_DUEL names the built clients/c/examples/duel.cpp.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate, createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";

import { CARDS, LINKSTEAD, PATIENCE, Process, browser, freePort, root } from "../browser/cluster.js";
import { deferrer, startGame, until } from "./rolling.js";

/** @import { BrowserContext, Page } from "playwright-core" */
/** @import { Defer } from "./rolling.js" */

const GUILD = "Lanterns";
/** The programs talk for about as long as the restart takes. */
const PROGRAM_LINES = 20;
const PAUSE_MS = 1100;
/** One line per node and a last one, so that all lines fit in the page's 50. */
const TAB_LINES = 5;
const ALL_LINES = 2 * (PROGRAM_LINES + TAB_LINES);

/** @param {Page} tab @param {string} name */
const press = (tab, name) => tab.getByRole("button", { name }).click();
/** @param {Page} tab @param {string} selector @param {string | RegExp} hasText */
const shows = (tab, selector, hasText) => tab.locator(selector, { hasText }).waitFor();
/** Returns one word of each line with this first word. @param {Process} program @param {string} event @param {number} at */
const words = (program, event, at) => program.seen.map((line) => line.split(" ")).filter(([first]) => first === event).map((it) => it[at]);

/** The page ignores typing during a reconnect, so this does not type. @param {Page} tab @param {string} form @param {string} text */
function submit(tab, form, text) {
  return tab.locator(`${form} input`).evaluate((/** @type {HTMLInputElement} */ input, value) => {
    input.value = value;
    input.form?.requestSubmit();
  }, text);
}

/** Returns the gateways' settings, the CA's file, and the flag with which Chromium trusts their key. @param {string} dir */
function issueCertificate(dir) {
  execFileSync(LINKSTEAD, ["cert", "init", "--dir", dir, "--cluster", "cards"]);
  execFileSync(LINKSTEAD, ["cert", "issue", "--dir", dir, "--role", "linkd", "--node", "gateway", "--name", "localhost"]);
  const key = new X509Certificate(readFileSync(join(dir, "gateway.pem"))).publicKey.export({ type: "spki", format: "der" });
  return {
    settings: [`linkd.tls.cert=${dir}/gateway.pem`, `linkd.tls.key=${dir}/gateway.key`],
    ca: join(dir, "ca.pem"),
    flag: `--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`,
  };
}

/** Opens the example's own page as a new guest with a deck. @param {BrowserContext} context @param {string} url @param {string} gateway */
async function openTab(context, url, gateway) {
  const tab = await context.newPage();
  tab.setDefaultTimeout(2 * PATIENCE);
  await tab.route("**/gateways.json", (route) => route.fulfill({ json: [gateway] }));
  await tab.goto(url);
  await press(tab, "Claim 200 coins");
  await shows(tab, "#coins", "200 coins");
  await press(tab, "Open a pack");
  await shows(tab, "#coins", "180 coins");
  return tab;
}

/** Queues a tab, and starts the program that it is then matched with. @param {Defer} defer @param {Page} tab @param {() => Process} start */
async function pair(defer, tab, start) {
  await press(tab, "Live");
  const program = start();
  defer(() => program.end("SIGKILL"));
  await shows(tab, "#turn", "turn");
  return program;
}

/** Plays the tab's next card, and waits until it is on the table. @param {Page} tab @param {number} played its earlier cards */
async function playCard(tab, played) {
  await shows(tab, "#turn", "Your turn");
  await tab.locator("#hand button").first().dispatchEvent("click");
  await tab.locator("#sides li").last().locator("b").nth(played).waitFor();
}

/** Checks that a program and its tab saw the same six cards and opposite results. @param {Page} tab @param {string[]} cards @param {string} result */
async function checkDuel(tab, cards, result) {
  await shows(tab, "#turn", { won: "You lost", lost: "You won" }[result] ?? "You drew");
  assert.match(result, /^(won|lost|drawn|drew)$/);
  const shown = await tab.locator("#sides b").evaluateAll((all) => all.map((card) => card.className));
  assert.equal(cards.length, 6);
  assert.deepEqual(shown.toSorted(), cards.toSorted());
}

it("three SDKs lose no line and no move in a rolling restart", async (test) => {
  assert.ok(process.env.CPP_DUEL, "CPP_DUEL is not set; run ./test.sh release c lua duel");
  const cppDuel = process.env.CPP_DUEL;
  const defer = deferrer(test);
  const dir = mkdtempSync(join(tmpdir(), "linkstead-duel-"));
  defer(() => rmSync(dir, { recursive: true, force: true }));
  const { settings, ca, flag } = issueCertificate(join(dir, "certs"));
  const pages = [await freePort(), await freePort()];
  const { tcp, ws, nodes } = await startGame(defer, CARDS, {
    gateway: ["linkd.auth=module", ...settings],
    provider: (id) => [`provider.http.listen=127.0.0.1:${pages[id - 1]}`],
  });
  const chromium = await browser(flag);
  defer(chromium.close);
  const open = (/** @type {number} */ player) => openTab(chromium.context, `http://127.0.0.1:${pages[0]}/?player=${player}`, `wss://localhost:${ws}`);
  const tabs = [await open(1), await open(2)];
  await submit(tabs[0], "#found", GUILD);
  await shows(tabs[0], "#guild-name", GUILD);
  await submit(tabs[1], "#search", GUILD);
  await press(tabs[1], "Join");
  await shows(tabs[1], "#guild-name", GUILD);

  const url = `tls://localhost:${tcp}`;
  const counts = [PROGRAM_LINES, ALL_LINES, PAUSE_MS].map(String);
  const cpp = await pair(defer, tabs[0], () => new Process(cppDuel, [url, ca, GUILD, "cpp", ...counts, "live"]));
  const options = { ca, guild: GUILD, lines: PROGRAM_LINES, hear: ALL_LINES, pause_ms: PAUSE_MS, seconds: 600 };
  const loveArguments = [join(root, "clients/lua/conformance/cards"), url, ...Object.entries(options).map((it) => it.join("="))];
  const env = { ...process.env, XDG_DATA_HOME: dir, XDG_RUNTIME_DIR: dir };
  const love = await pair(defer, tabs[1], () => new Process("love", loveArguments, { env }));

  const talk = (/** @type {number} */ round) =>
    tabs.map(async (tab, at) => {
      await submit(tab, "#chat", `tab${at}-${round}`);
      await shows(tab, "#lines", `tab${at}-${round}`);
    });
  // The tabs hold each duel open until the last node restarts, and play while both providers and a gateway do.
  for (const [round, node] of nodes.entries()) {
    const played = [0, 1, 3].indexOf(round);
    const moves = played < 0 ? [] : tabs.map((tab) => playCard(tab, played));
    await Promise.all([node.restart(), ...talk(round), ...moves]);
  }
  await Promise.all(talk(nodes.length));
  await until("the programs to finish", () => [cpp, love].every(({ child }) => child.exitCode !== null));
  assert.deepEqual([cpp.child.exitCode, love.child.exitCode], [0, 0]);

  await checkDuel(tabs[0], words(cpp, "played", 2), words(cpp, "result", 1)[0]);
  await checkDuel(tabs[1], words(love, "saw", 2), words(love, "ended", 2)[0]);
  const heard = words(cpp, "said", 2);
  assert.deepEqual(love.seen.filter((line) => line.startsWith("said ")).map((line) => line.split(" ").at(-1)), heard);
  for (const tab of tabs) {
    await tab.locator("#lines bdi").nth(ALL_LINES - 1).waitFor();
    assert.deepEqual(await tab.locator("#lines bdi").allTextContents(), heard);
  }
  for (const [name, program] of Object.entries({ cpp, love })) {
    assert.deepEqual(heard.filter((text) => text.startsWith(name)), words(program, "sent", 1));
    assert.ok(program.seen.includes("reconnected"), `${name} kept its connection`);
  }
  assert.equal(new Set(heard).size, ALL_LINES);
});
