// @ts-check
/** Builds the tutorial's game by its steps, plays each chapter in Chromium, and makes the pictures in $PICTURES. */

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";

import { PATIENCE, browser } from "../browser/cluster.js";
import { startPostgres } from "../browser/postgres.js";
import { Reader } from "./tutorial-reader.js";

/** @import { Page } from "playwright-core" */

const GAME = "http://127.0.0.1:7780/web/";
const CHAPTER_MS = 1_800_000;
/** Imports, handles, their `open` calls, and the constants and types of a match. */
const PLUMBING = /^#\[derive\(Open\)\]\n[^}]*\}|^ *(pub )?(use|mod|const|type) [^;]*;|^.*(::open\b|match_defaults).*/gm;

const pictures = join(process.env.PICTURES ?? mkdtempSync(join(tmpdir(), "linkstead-pictures-")), "tutorial");
const reader = new Reader();
/** @type {Awaited<ReturnType<typeof browser>>} */
let chromium;
/** @type {Awaited<ReturnType<typeof startPostgres>> | undefined} */
let postgres;
/** @type {Page} */
let ann;
/** @type {Page} */
let bob;
/** Uncaught errors of the pages, which include refused requests. @type {string[]} */
const faults = [];
let hasFailed = false;

before(async () => {
  mkdirSync(pictures, { recursive: true });
  chromium = await browser();
  chromium.context.setDefaultTimeout(PATIENCE);
  chromium.context.on("weberror", (fault) => faults.push(fault.error().message));
  ann = await chromium.context.newPage();
  bob = await chromium.context.newPage();
});

after(async () => {
  reader.close();
  await postgres?.stop();
  await chromium?.close();
  console.log(`pictures: ${pictures}`);
});

/** @param {string} name @param {() => Promise<void>} play */
function chapter(name, play) {
  it(`tutorial: ${name}`, { timeout: CHAPTER_MS }, async () => {
    assert.ok(!hasFailed, "an earlier chapter has failed");
    hasFailed = true;
    await play();
    assert.deepEqual(faults, []);
    hasFailed = false;
  });
}

/** @param {Page} page @param {string} name */
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
/** @param {Page} page @param {string | RegExp} text */
const sees = (page, text) => page.getByText(text, { exact: true }).first().waitFor();
/** @param {(page: Page) => Promise<unknown>} action */
const both = (action) => Promise.all([ann, bob].map(action));

/** @param {Page} page */
async function reload(page) {
  await page.goto(page === ann ? GAME : `${GAME}?bob`);
  await page.locator("#goods:not(:empty)").waitFor();
}

/** @param {Page} page @param {string} name */
async function rename(page, name) {
  await page.getByLabel("Name").fill(name);
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name }).waitFor();
}

/** Digs once, and returns the coins that it has found. */
async function dig() {
  const coins = (/** @type {string} */ text) => Number(/(\d+) coins/.exec(text)?.[1] ?? 0);
  const before = await ann.innerText("#goods");
  await press(ann, "Dig");
  await ann.waitForFunction((text) => document.getElementById("goods")?.textContent !== text, before);
  return coins(await ann.innerText("#goods")) - coins(before);
}

/** Clicks at this percentage of the camp's width, and waits until both players see a miner there. @param {Page} page @param {number} left */
async function walk(page, left) {
  await page.locator("#camp .own").waitFor({ state: "attached" });
  const width = await page.locator("#camp").evaluate((camp) => camp.clientWidth);
  await page.click("#camp", { position: { x: (width * left) / 100, y: 88 } });
  await both((viewer) => miner(viewer, left));
}

/** @param {Page} page @param {number} left */
function miner(page, left) {
  return page.waitForFunction((left) => !!document.querySelector(`#camp [style="left: ${left}%; top: 40%;"]`), left);
}

/** Takes Ann's page at both sizes, and checks that it fits them. @param {string} name */
async function picture(name, desktop = { width: 800, height: 240 }) {
  for (const [suffix, size] of Object.entries({ "-phone": { width: 375, height: 667 }, "": desktop })) {
    await ann.setViewportSize(size);
    await ann.evaluate(() => scrollTo(0, 0));
    assert.ok((await ann.evaluate(() => document.documentElement.scrollWidth)) <= size.width);
    await ann.screenshot({ path: join(pictures, `${name}${suffix}.png`), fullPage: true });
  }
  await ann.setViewportSize({ width: 800, height: 900 });
}

chapter("a saved view appears in the open playground", async () => {
  await reader.follow("Create the game");
  await ann.goto("http://127.0.0.1:7780");
  const card = ann.getByRole("article", { name: "Player ann" });
  await card.locator("[data-state=open]").waitFor();
  await press(ann, "Send");
  await card.getByText("coins: 10").waitFor();

  await reader.follow("Add a view");
  await press(ann, "Mine.balance");
  await card.locator("[data-state=open]").waitFor();
  await press(ann, "Subscribe");
  await press(ann, "Mine.dig");
  await press(ann, "Send");
  await card.locator(".views").getByText("coins: 20").waitFor();
  await picture("1-server", { width: 1280, height: 680 });
});

chapter("a guest keeps its name and coins", async () => {
  await reader.follow("Write the page");
  await reader.follow("Play");
  await both(reload);
  await rename(ann, "Ann");
  await rename(bob, "Bob");
  for (let digs = 0; digs < 3; digs++) assert.equal(await dig(), 10);

  await reload(ann);
  await sees(ann, "Ann");
  await sees(ann, "30 coins");
  await sees(bob, "0 coins");
  await picture("2-client");
});

chapter("the shop follows its spreadsheet", async () => {
  await reader.follow("Sell a pickaxe");
  await reader.follow("Show the shop");
  await reload(ann);
  await Promise.all([chromium.context.waitForEvent("weberror"), press(ann, "Buy 1 pickaxe for 50 coins")]);
  await sees(ann, faults.pop() ?? "");

  for (let digs = 0; digs < 5; digs++) assert.equal(await dig(), 10);
  await press(ann, "Buy 1 pickaxe for 50 coins");
  await sees(ann, "You have 1 pickaxe");
  assert.equal(await dig(), 20);

  await reader.follow("Change a price");
  await sees(ann, "Buy 1 pickaxe for 80 coins");
  await picture("3-shop");
});

chapter("a restart waits for the correction of a table", async () => {
  const offers = join(reader.project, "design/offers.csv");
  const correct = readFileSync(offers, "utf8");
  writeFileSync(offers, correct.replace("coins", "cions"));
  appendFileSync(join(reader.project, "linkstead.toml"), "\n");
  await reader.watcherPrints("the previous build is running");

  writeFileSync(offers, correct);
  await reader.watcherPrints("the new build is running");
});

chapter("three digs finish a quest", async () => {
  // The quests must not reset during the test.
  const zone = new Date().getUTCHours() < 20 ? "UTC" : "Asia/Tokyo";
  await reader.follow("Count the digs", (text) => text.replaceAll("UTC", zone));
  await reader.follow("Claim the reward");
  await reload(ann);
  await sees(ann, "Dig 3 times: 0 of 3");
  for (let digs = 0; digs < 3; digs++) await dig();

  await sees(ann, "Dig 3 times: claim 100 coins");
  await picture("4-quest");
  await press(ann, "Dig 3 times: claim 100 coins");
  await sees(ann, "You have 180 coins, 1 pickaxe");
});

chapter("a duel survives a reload, and counts for the quest", async () => {
  await reader.follow("Write the rules");
  await reader.follow("Play");
  await both(reload);
  await both((page) => page.locator("#challenge:enabled").waitFor());
  await Promise.all([chromium.context.waitForEvent("weberror"), press(bob, "Find an opponent")]);
  await sees(bob, "A duel costs a nugget. Dig to find one.");
  faults.pop();
  for (const coins of [10, 20]) {
    await press(bob, "Dig");
    await sees(bob, `You have ${coins} coins`);
  }

  await both((page) => page.dispatchEvent("#challenge", "click"));
  await both((page) => sees(page, "Pull!"));

  await reload(ann);
  const pulling = await ann.evaluate(() => window.setInterval(() => document.getElementById("pull")?.click(), 100));
  await sees(ann, "You won!");
  await sees(bob, "You lost.");
  await ann.evaluate((timer) => clearInterval(timer), pulling);
  await sees(ann, "Win a duel: claim 200 coins");

  // Bob loses to the computer during the next chapter's build, or after its restart.
  await press(bob, "Find an opponent");
  await picture("5-duel");
  await sees(bob, "Pull!");
});

chapter("players see each other walk", async () => {
  await reader.follow("Write the rules");
  await reader.follow("Walk around");
  await sees(bob, "You lost.");
  await both(reload);
  await walk(ann, 30);
  await walk(bob, 70);

  await reload(ann);
  await miner(ann, 30);
  assert.match(await ann.innerText("#camp"), /^(Ann\s*Bob|Bob\s*Ann)$/);
  await sees(ann, "Win a duel: claim 200 coins");
  await picture("6-camp");
});

chapter("the tests, the simulation and the bots pass", async () => {
  await bob.goto("about:blank");
  const tests = await reader.follow("Test a crash and a new day");
  assert.match(tests?.seen.join("\n") ?? "", /test result: ok. 2 passed/);
  await reader.follow("Write a bot");
  await reader.follow("Simulate faults");

  const watch = async () => {
    await ann.waitForFunction(() => document.getElementById("camp")?.textContent?.includes("Player"), null, { timeout: 4 * PATIENCE });
    // The bots spread out for the picture.
    await ann.waitForTimeout(1000);
    await picture("7-tests");
  };
  await Promise.all([reader.follow("Watch the bots"), watch()]);
});

chapter("one process serves the game", async () => {
  await reader.stopWatcher();
  const { url } = (postgres = await startPostgres());
  await reader.follow("Serve in one process", (text) => text.replace(/postgres:\/\/[^"]+/, url));
  await both(reload);
  assert.equal(await dig(), 10);
});

chapter("a rolling upgrade interrupts no player", async () => {
  const url = postgres?.url ?? assert.fail("there is no database");
  const cluster = await reader.follow("Start two providers", (text) => text.replace(/postgres:\/\/\S+/, () => `'${url}'`));
  await cluster?.line("game-2 ready");
  await both(reload);
  await sees(ann, "You have 10 coins");
  await walk(ann, 25);
  await walk(bob, 75);
  assert.equal(await dig(), 10);

  ann.on("websocket", () => faults.push("the page has reconnected"));
  let isUpgrading = true;
  const digging = async () => {
    while (isUpgrading) {
      assert.ok([10, 20].includes(await dig()));
      // A player's pace.
      await ann.waitForTimeout(500);
    }
  };
  await Promise.all([reader.follow("Upgrade while you play").finally(() => (isUpgrading = false)), digging()]);
  assert.equal(await dig(), 20);
  await walk(bob, 70);
  await miner(bob, 25);

  await reader.follow("Publish a sale");
  await sees(ann, "Buy 1 pickaxe for 10 coins");
  await picture("8-deploy");
  await both((page) => page.close());
  await reader.follow("Stop");
  assert.deepEqual(await cluster?.ended, [0, null]);
  assert.deepEqual(reader.sections, []);
});

chapter("the game is formatted and short", async () => {
  await reader.run("rustfmt --check --edition 2024 src/lib.rs tests/game.rs");
  const files = ["build.rs", "tests/game.rs", ...readdirSync(join(reader.project, "src")).map((name) => `src/${name}`)];
  const rust = files.map((file) => readFileSync(join(reader.project, file), "utf8")).join("");

  const lines = rust.split("\n").length - 1;
  const code = rust.match(/^ *[^ /\n]/gm)?.length ?? 0;
  const plumbing = rust.match(PLUMBING)?.join("\n").split("\n").length ?? NaN;
  console.log(JSON.stringify({ lines, code, plumbing }));
  assert.ok(lines <= 400 && plumbing <= code / 4);
});
