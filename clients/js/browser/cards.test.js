// @ts-check
/**
 * The example cards in Chromium: two guests on separate processes and PostgreSQL, while their provider is killed.
 * Screenshots go to the directory in the variable PICTURES.
 */

import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { distantQuestReset } from "./cards-design.js";
import { CARDS, PATIENCE, Process, after as wordAfter, browser, freePort } from "./cluster.js";
import { startPostgres } from "./postgres.js";
import { startServices } from "./processes.js";
import { savePicture } from "./pictures.js";

/** @import { Page } from "playwright-core" */

const MARKUP = "<img src=x onerror=alert(1)>";
const PHONE = { width: 375, height: 700 };

/** @param {Page} page @param {string} name */
const press = (page, name) => page.getByRole("button", { name }).click();
/** @param {Page} page @param {string} selector @param {string | RegExp} hasText */
const shows = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();
/** @param {Page} page @param {string} name */
async function picture(page, name) {
  const fullPage = await page.locator("#board").isHidden();
  await savePicture(page, `cards-${name}.png`, { fullPage, animations: "disabled" });
}

/** @param {Page} page @param {string} form @param {string} text */
async function submit(page, form, text) {
  await page.locator(`${form} input`).fill(text);
  await page.locator(`${form} button`).click();
}

/** Plays the first card of the player whose turn it is. @param {Page[]} pages @param {number} count the cards played after it */
async function playCard(pages, count) {
  const turns = await Promise.all(pages.map((page) => page.locator("#turn").textContent()));
  await pages[turns.indexOf("Your turn")].locator("#hand button").first().click();
  for (const page of pages) await page.locator("#sides b").nth(count - 1).waitFor();
}

describe("two guests in cards", { timeout: 600_000 }, () => {
  /** @type {(() => unknown)[]} */
  const cleanups = [];
  /** @type {string[]} */
  const faults = [];
  /** @type {(number: number, http: string) => Promise<Process>} */
  let startProvider;
  /** The provider of both players. @type {Process} */
  let first;
  let http = "";
  /** @type {Page} */
  let ann;
  /** @type {Page} */
  let bob;

  before(async () => {
    const [postgres, chromium] = await Promise.all([startPostgres(), browser()]);
    cleanups.push(chromium.close, postgres.stop);
    /** @type {Parameters<typeof startServices>[0]} */
    const run = (program, args) => {
      const started = new Process(program, args);
      cleanups.unshift(() => started.end("SIGKILL"));
      return started;
    };
    const { linkd, provider } = await startServices(run, postgres.url, ["linkd.auth=module"]);
    const gateways = `game.web.gateways=["ws://${wordAfter(await linkd.line("linkd ready"), "WebSocket on ")}"]`;
    const design = distantQuestReset();
    startProvider = async (number, address) => {
      const started = provider(CARDS, number, [gateways, design, `provider.http.listen=${address}`]);
      await started.line(" ready");
      return started;
    };
    http = `127.0.0.1:${await freePort()}`;
    first = await startProvider(1, http);
    const open = async (/** @type {number} */ player) => {
      const page = await chromium.context.newPage();
      page.setDefaultTimeout(PATIENCE);
      page.on("pageerror", (error) => faults.push(String(error)));
      page.on("console", (message) => message.type() === "error" && faults.push(message.text()));
      await page.goto(`http://${http}/?player=${player}`);
      await shows(page, "#coins", /^0 coins/);
      return page;
    };
    ann = await open(1);
    bob = await open(2);
  });

  after(async () => {
    for (const cleanup of cleanups) await cleanup();
  });

  it("get the texts of the cards from the spreadsheet", async () => {
    await ann.getByTitle("One card in twenty.").waitFor();
  });

  it("choose names and become friends", async () => {
    await submit(ann, "#rename", "Ann");
    await shows(ann, "#name", /^Ann$/);
    await submit(bob, "#rename", "ANN");
    await shows(bob, "#notice", "The name is in use");
    await submit(bob, "#rename", "Bob");
    await submit(bob, "#befriend", "ann");
    await shows(ann, "#incoming", "Bob");
    await picture(ann, "new");
    await press(ann, "Accept");
    await shows(bob, "#friends", /Ann.*online/);
  });

  it("pay for a guild and a pack with a reward, and chat", async () => {
    await submit(ann, "#found", "Night Owls");
    await shows(ann, "#notice", "too few coins");
    await press(ann, "Claim 200 coins");
    await shows(ann, "#coins", "200 coins");
    await submit(ann, "#found", "Night Owls");
    await press(ann, "Open a pack");
    await shows(ann, "#coins", /^80 coins/);
    await submit(bob, "#search", "night");
    await press(bob, "Join");
    await submit(bob, "#chat", MARKUP);
    await shows(ann, "#lines", `Bob${MARKUP}`);
  });

  it("start a duel with their own cards", async () => {
    await press(bob, "Claim 200 coins");
    await press(bob, "Slow");
    await shows(bob, "#notice", "three cards that you own");
    await press(bob, "Open a pack");
    await shows(bob, "#coins", /^180 coins/);
    await press(bob, "Live");
    await press(bob, "Cancel");
    for (const page of [ann, bob]) await press(page, "Slow");
    // The first turn replaces the row, possibly between the two halves of a real click.
    for (const page of [ann, bob]) await page.locator("#duels button").dispatchEvent("click");
    for (const page of [ann, bob]) await shows(page, "#clock", /^47:5\d:\d\d$/);
    await shows(ann, "#coins", /^70 coins/);
    for (const count of [1, 2, 3]) await playCard([ann, bob], count);
    // The second of each player's letters about a turn is the last change before the next move.
    for (const page of [ann, bob]) await page.locator("#letters li", { hasText: "Your turn" }).nth(1).waitFor();
  });

  it("play on and keep everything after kill -9 of their provider", async () => {
    const state = () => ann.locator("#account, #name, #coins, #cards, #letters, #friends, #guild-name").allTextContents();
    const earlier = await state();
    await startProvider(2, "127.0.0.1:0");
    await first.end("SIGKILL");
    await picture(ann, "board");
    await press(ann, "Back");
    await submit(ann, "#chat", "Still here?");
    await shows(bob, "#lines", `Bob${MARKUP}AnnStill here?`);
    await shows(bob, "#members", "2 of");
    // Bob's board stays open, so that his match client has to recover.
    await bob.locator("#open").dispatchEvent("click");
    await shows(bob, "#coins", /^150 coins/);
    await picture(ann, "playing");

    await startProvider(1, http);
    await press(ann, "Show");
    await ann.reload();
    await shows(ann, "#lines", "Still here?");
    for (const view of ["#name", "#coins", "#letters", "#friends"]) await shows(ann, view, /\w/);
    assert.deepEqual(await state(), earlier);
  });

  it("finish the duel of the killed provider, and get its coins and ratings", async () => {
    await shows(ann, "#opponent", "Bob");
    await shows(ann, "#turn", "turn");
    for (const count of [4, 5, 6]) await playCard([ann, bob], count);
    await shows(ann, "#turn", /^You (won|lost|drew)$/);
    const result = await ann.locator("#turn").innerText();
    const sign = ["You lost", "You drew", "You won"].indexOf(result) - 1;
    await shows(ann, "#letters", result);
    await shows(ann, "#coins", `${80 + 10 * sign} coins`);
    await shows(bob, "#coins", `${160 - 10 * sign} coins`);
    await shows(bob, "#rating", `${1000 - 16 * sign}`);
    await picture(ann, "duel");
  });

  /** Bob concedes, and both close the board. */
  async function concede() {
    await shows(ann, "#turn", "turn");
    await press(bob, "Concede");
    await shows(ann, "#turn", "You won");
    await shows(bob, "#turn", "You lost");
    for (const page of [ann, bob]) await press(page, "Back");
  }

  it("agree on a rematch, also after a reload", async () => {
    await press(ann, "Rematch");
    await shows(ann, "#offer", "Waiting");
    await bob.reload();
    // The request needs the deck, which arrives with the coins.
    await bob.locator("#coins", { hasText: /\d+ coins/ }).waitFor({ state: "attached" });
    await press(bob, "Accept the rematch");
    await shows(ann, "#mode", "Rematch · unrated");
    await concede();
  });

  it("stay in a live duel when a slow one forms, also after a reload", async () => {
    for (const page of [ann, bob]) await press(page, "Live");
    for (const page of [ann, bob]) {
      await shows(page, "#turn", "turn");
      await page.locator("#slow").dispatchEvent("click");
    }
    await shows(bob, "#duels", "Slow duel");
    await bob.reload();
    for (const page of [ann, bob]) {
      await shows(page, "#duels", "Slow duel");
      assert.equal(await page.locator("#mode").innerText(), "Live duel · rated");
    }
    await concede();
  });

  it("collect a daily quest, refill the energy and read the odds", async () => {
    await shows(ann, "#energy", "Energy 7 of 10");
    await press(ann, "Collect");
    await shows(ann, "#quests", /Win a duel.*Collected/);
    await press(ann, "Refill");
    await shows(ann, "#energy", "Energy 10 of 10");
    await press(ann, "Odds");
    await shows(ann, "#odds", /Crown 5%, certain within .* Ember 17.5%/);
    await picture(ann, "quests");
  });

  it("meet by a code that survives a reload", async () => {
    await press(ann, "Get a code");
    await shows(ann, "#code", /^\w{4}-\w{4}$/);
    const code = await ann.locator("#code").innerText();
    await ann.reload();
    await shows(ann, "#code", code);
    await submit(bob, "#enter", MARKUP);
    await shows(bob, "#notice", "code is wrong");
    await submit(bob, "#enter", code.toLowerCase());
    await shows(ann, "#mode", "Friendly duel · unrated");
    await concede();
  });

  it("play the computer on a phone, without scrolling", async () => {
    await press(ann, "Play the computer");
    for (const [trick, size] of [{ width: 667, height: 320 }, PHONE, { width: 320, height: 550 }].entries()) {
      await ann.setViewportSize(size);
      await shows(ann, "#turn", "Your turn");
      await picture(ann, `board-${size.width}`);
      const fits = await ann.locator("#board").evaluate((it) => it.scrollWidth <= innerWidth && it.scrollHeight <= innerHeight);
      assert.ok(fits, `the board exceeds ${size.width} × ${size.height}`);
      await ann.locator("#hand button").first().click();
      await ann.locator("#sides li:last-child b").nth(trick).waitFor();
    }
    await press(ann, "Rematch");
    await shows(ann, "#turn", "turn");
    await press(ann, "Back");
  });

  it("see a friend leave, also on a phone", async () => {
    await ann.setViewportSize(PHONE);
    await bob.close();
    await shows(ann, "#friends", /Bob.*offline/);
    assert.equal(await ann.evaluate(() => document.documentElement.scrollWidth), 375);
    await picture(ann, "phone");
  });

  it("replace a refused guest only on request", async () => {
    // The saved device secret is "x".
    await ann.evaluate(() => localStorage.setItem("cards login 1", "0a0178"));
    await ann.reload();
    await shows(ann, "#cause", "no longer has this guest");
    await press(ann, "Start as a new guest");
    await shows(ann, "#coins", /^0 coins/);
    assert.deepEqual(faults, []);
  });
});
