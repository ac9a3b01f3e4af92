// @ts-check
/** The shop of `cards dev`, the console's economy page and `linkstead economy audit`. The tests run in order. */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { after, afterEach, before, describe, it } from "node:test";

import { LINKSTEAD } from "./cluster.js";
import { HOSTILE, PHONE, approve, control, faults, follow, invite, newBrowser, open, page } from "./console-session.js";
import { picture, press, see, setUp, startCards, stop, submit, type } from "./console-session.js";
import { startPostgres } from "./postgres.js";

/** @import { Page } from "playwright-core" */

const BOOK_TABLE = 0xf100_0070;
const SEARCH = "Name, account ID, guild:7, or an item such as #12";

/** @param {string} name the start of a ledger entry's reason */
const tick = (name) => page.getByRole("row", { name }).getByRole("checkbox").first().check();

describe("the economy of cards", { timeout: 300_000 }, () => {
  /** @type {Awaited<ReturnType<typeof startCards>>} */
  let game;
  /** @type {Awaited<ReturnType<typeof startPostgres>>} */
  let postgres;
  /** @type {Page} */
  let player;
  /** @type {Page} */
  let approver;
  let account = "";
  /** @param {string[]} args */
  const linkstead = (...args) => spawnSync(LINKSTEAD, [...args, "--ops", game.ops], { encoding: "utf8" });
  /** @param {number} count */
  const hasCoins = (count) => player.locator("#coins", { hasText: new RegExp(`^${count} coins`) }).waitFor();

  before(async () => {
    postgres = await startPostgres();
    const storage = ["backend=postgres", `url=${postgres.url}`].map((it) => `provider.records.${it}`);
    game = await startCards(...storage, "game.kit.purchases.sandbox=true");
    await setUp();
    approver = await newBrowser();
    await invite("approver", "supervisor", approver);
    player = await newBrowser();
    await player.route("**/gateways.json", (route) => route.fulfill({ json: [game.url] }));
    await player.goto(game.site);
  });
  after(() => stop().finally(postgres.stop));
  afterEach(() => assert.deepEqual(faults.splice(0), []));

  it("sells an offer in the game's page", async () => {
    await press("Claim 200 coins", player);
    await hasCoins(200);
    const offer = player.locator("#offers button", { hasText: /· \d\d? coins/ }).first();
    const price = Number((await offer.innerText()).replace(/\D/g, ""));
    await offer.click();
    await hasCoins(200 - price);
    account = await player.locator("#account").innerText();
    await picture("cards-shop", player);
    await follow("Economy");
    await page.getByRole("region", { name: "source:mail" }).getByText("200 in 30 days").waitFor();
    await page.getByRole("region", { name: "sink:shop" }).getByText(`${price} in 30 days`).waitFor();
  });

  it("reverses a spent payment only together with the later entry", async () => {
    await type({ [SEARCH]: account });
    await press("Search");
    await page.getByRole("link", { name: "mail", exact: true }).click();
    await press("Reverse");
    await submit("Request approval", { Reason: "sent twice" });
    await approve(approver, `player:${account} has`);
    await picture("economy-entry");
    await follow(`player:${account}`);
    await press("Reverse the ticked entries");
    await see("Tick 1 to 20 entries.");
    for (const reason of ["mail", "shop"]) await tick(reason);
    await picture("economy-history");
    await press("Reverse the ticked entries");
    await see("200 × coins");
    await picture("economy-reverse");
    await submit("Request approval", { Reason: "sent twice" });
    await approve(approver);
    await hasCoins(0);
  });

  it("revokes a purchase on the player's page, and follows its item", async () => {
    await press("Test purchase", player);
    await hasCoins(500);
    await open(`players?account=${account}`);
    await page.getByRole("row", { name: "coins 500", exact: true }).waitFor();
    await see("Unique items");
    await press("Revoke");
    await submit("Revoke", { Reason: "chargeback" });
    await picture("economy-player");
    await approve(approver);
    await hasCoins(0);
    await press("Refresh");
    await see("500 of 500 taken back");
    await follow("Medal #");
    for (const name of [`source:sandbox/test Player\\d+ player:${account}`, `player:${account} sink:refunds`])
      await page.getByRole("row", { name: new RegExp(name) }).waitFor();
    await picture("economy-item");
    await open(`players?account=${account}`);
    await press("Restore a purchase");
    await submit("Request approval", { Store: "test", "Transaction ID": "unknown", Reason: "lost phone" });
    await approve(approver, "NOT_FOUND");
    await open(`economy?${new URLSearchParams({ holder: HOSTILE })}`);
    await see("is not a holder");
  });

  it("names an edited account in the command and the console", async () => {
    await press("Test purchase", player);
    await hasCoins(500);
    assert.match(linkstead("economy", "audit").stdout, /2 unique items, 0 mismatches/);
    assert.equal(linkstead("economy", "audit", "--json").status, 0);
    // The providers cache the player's own book, so a copy under another account stands in for an edit.
    const edited = "x".repeat(account.length);
    const key = `overlay(key placing '${edited}' from position('${account}' in key))`;
    const rows = `linkstead_record where tbl = ${BOOK_TABLE} and position('${account}' in key) > 0`;
    const copy = `insert into linkstead_record select tbl, ${key}, epoch, seq, version, value from ${rows}`;
    assert.match(String(execFileSync("psql", [postgres.url, "--command", copy])), /INSERT 0 1/);
    const { status, stdout } = linkstead("economy", "audit");
    assert.equal(status, 1);
    assert.ok(stdout.includes(`player:${edited}: `), stdout);
    await open("economy");
    await see(`player:${edited}`);
    await see("All sources");
    await picture("economy");
    await control("Asset").selectOption("Medal");
    await see("2 in 30 days");
    await page.setViewportSize(PHONE);
    await picture("economy-phone");
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    await press("Audit now");
    await see("mismatch_count");
  });
});
