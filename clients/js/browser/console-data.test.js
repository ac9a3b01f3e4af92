// @ts-check
/** The view of data tables and live settings in Chromium, against `cards dev`. The tests run in order. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";

import { CARDS, root } from "./cluster.js";
import { HOSTILE, PHONE, button, control, faults, follow, invite, newBrowser, open, page } from "./console-session.js";
import { picture, press, see, setUp, startCards, stop, submit, type } from "./console-session.js";

const PRICE = "4321";

/** Uploads the example's tables with another price for the first offer, and returns their hash. @param {string} ops */
function upload(ops, price = PRICE) {
  const copy = mkdtempSync(join(tmpdir(), "linkstead-design-"));
  cpSync(join(root, "examples/cards/design"), copy, { recursive: true });
  const shop = join(copy, "shop.csv");
  const rows = readFileSync(shop, "utf8").split("\n").map((line) => line.split(","));
  const header = rows.findIndex((cells) => cells.includes("price"));
  rows[header + 1][rows[header].indexOf("price")] = price;
  writeFileSync(shop, rows.join("\n"));
  const hash = execFileSync(CARDS, ["data", "upload", copy, "--ops", ops], { encoding: "utf8" });
  rmSync(copy, { recursive: true });
  return hash.trim();
}

/** @param {string} text */
const rowWith = (text) => page.locator("tbody tr", { hasText: text });

describe("game data in cards", { timeout: 300_000 }, () => {
  /** The approver's page. @type {import("playwright-core").Page} */
  let other;
  let ops = "";

  /** Approves the only pending request, and returns its state. */
  async function approve() {
    await open("approvals", other);
    await press("Approve", other);
    const [response] = await Promise.all([other.waitForResponse(/\/approve$/), submit("Approve", {}, other)]);
    return (await response.json()).state;
  }

  /** Submits the open dialog, and has its request approved. @param {Record<string, string>} values */
  async function carryOut(values) {
    await submit("Request approval", values);
    assert.equal(await approve(), "succeeded");
  }

  /** Follows the pending request's link to its differences. @param {"ins" | "del"} mark that of the new price */
  async function review(mark) {
    await open("approvals", other);
    await follow("Compare with current", other);
    await other.locator(mark, { hasText: PRICE }).waitFor();
  }

  before(async () => {
    const game = await startCards();
    await setUp();
    other = await newBrowser();
    await invite("sue", "supervisor", other);
    ops = game.ops;
    upload(ops);
  });
  after(stop);
  afterEach(() => assert.deepEqual(faults.splice(0), []));

  it("schedules a bundle only for a whole time in the future", async () => {
    await follow("Game data");
    await follow("Compare with current");
    await page.locator("ins", { hasText: PRICE }).waitFor();
    await picture("data-differences");
    await press("Publish");
    await type({ Reason: "sale" });
    await control("Publish at").pressSequentially("12");
    await press("Request approval");
    await see("in the future");
    await carryOut({ "Publish at": new Date(Date.now() + 2 * 86_400_000).toJSON().slice(0, 16) });
    await follow("Data tables");
    await rowWith("sale").getByText("waiting").waitFor();
    await picture("data-scheduled");
  });

  it("schedules the end of a sale before its start", async () => {
    await follow("Schedule its end");
    await page.locator("del", { hasText: PRICE }).waitFor();
    await press("Publish");
    await type({ Reason: "back to normal" });
    await press("Request approval");
    await see("Enter a date and a time after");
    await carryOut({ "Publish at": new Date(Date.now() + 4 * 86_400_000).toJSON().slice(0, 16) });
    await follow("Data tables");
    await rowWith("back to normal").getByText("waiting").waitFor();
    await rowWith("back to normal").getByText("Unschedule").click();
    await carryOut({ Reason: "no end" });
  });

  it("waits for consent to a change that breaks a schedule", async () => {
    await open(`data?subject=tables&to=${upload(ops, "77")}`);
    await see("it would undo this change of shop");
    await press("Publish");
    await type({ Reason: "now" });
    await press("Request approval");
    await see("Tick");
    await press("Cancel");

    upload(ops);
    await follow("Data tables");
    await press("Unschedule");
    await carryOut({ Reason: "too late" });
    await press("Refresh");
    await button("Unschedule").waitFor({ state: "detached" });
  });

  it("publishes after the approver has seen the differences", async () => {
    await follow("Compare with current");
    await press("Publish");
    await submit("Request approval", { Reason: HOSTILE });
    await review("ins");
    assert.equal(await approve(), "succeeded");
    await follow("Data tables");
    assert.match(await rowWith(HOSTILE).innerText(), /current.*ann.*sue/s);
  });

  it("rolls back", async () => {
    await press("Roll back");
    assert.ok(await page.getByRole("dialog").getByLabel("shop").isChecked());
    await submit("Request approval", { Reason: "too dear" });
    await review("del");
    assert.equal(await approve(), "succeeded");
    await press("Refresh");
    await rowWith("too dear").getByText("current").waitFor();
    await picture("data-versions");
    await follow("Changes");
    await page.locator("del", { hasText: PRICE }).waitFor();
  });

  it("shows a folder that waits, and a conflict", async () => {
    await page.route("**/data.list/invoke", async (route) => {
      const json = await (await route.fetch()).json();
      const tables = json.result.subjects.find((/** @type {any} */ it) => it.subject === "tables");
      const waiting = [{ node: "game-2", why: HOSTILE, bundle: tables.versions[1].hash }];
      tables.release = { waiting, conflicts: ["table shop was changed by both"] };
      await route.fulfill({ json });
    });
    await follow("Data tables");
    await see("table shop was changed by both");
    await picture("data-release");
    await rowWith("game-2").filter({ hasText: HOSTILE }).getByText("Compare with current").click();
    await page.locator("ins", { hasText: PRICE }).waitFor();
    await page.unroute("**/data.list/invoke");
  });

  it("overrides only the edited setting, and removes it again", async () => {
    await follow("game.event");
    await press("Edit");
    await page.getByLabel("pack_price").fill("7");
    await picture("data-edit");
    await carryOut({ Reason: "weekend" });
    await press("Refresh");
    assert.match(await rowWith("overridden").innerText(), /^pack_price\s+7\s/);
    await picture("data-settings");
    await press("Remove overrides");
    await carryOut({ Reason: "Monday" });
    await press("Refresh");
    await rowWith("overridden").waitFor({ state: "detached" });
  });

  it("checks a designer's files, and publishes them with approval", async () => {
    /** @param {Record<string, string | Buffer>} files */
    async function check(files) {
      const chosen = Object.entries(files).map(([name, it]) => ({ name, mimeType: "", buffer: Buffer.from(it) }));
      await control("Files").setInputFiles(chosen);
      await press("Check");
    }
    await follow("Data tables");
    await press("Upload files");
    await check({ "shop.csv": `id,cards,price,limit\nember,Embr,5,\nmoon,Moon,${HOSTILE},#SPILL!\n` });
    await see("Errors: 3.");
    assert.match(await rowWith("Embr").innerText(), /shop.csv, row 2, column B \(cards\)\s+table cards has no row/);
    await picture("data-upload-errors");

    // The comment makes a file of three pieces.
    const shop = `id,cards,price,limit\n## ${"x".repeat(800_000)}\nember,Ember,${PRICE},\n`;
    await check({ "shop.csv": shop, "notes.txt": "" });
    await see("These tables keep their current rows: cards");
    await see("are ignored: notes.txt");
    await check({ "shop.csv": shop, "cards.xlsx": readFileSync(join(root, "examples/cards/design/cards.xlsx")) });
    await see("The files are valid");
    await picture("data-upload");
    await press("Compare with current");
    await see("which a rollback has removed");
    await press("Publish");
    await page.getByLabel("Accept rollback-").check();
    await picture("data-consent");
    await submit("Request approval", { Reason: "from the console" });
    await review("ins");
    assert.equal(await approve(), "succeeded");
    await follow("Data tables");
    assert.match(await rowWith("from the console").innerText(), /current.*ann.*sue/s);
  });

  it("fits a phone", async () => {
    await page.setViewportSize(PHONE);
    await follow("Data tables");
    await see(HOSTILE);
    assert.ok(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"));
    await picture("data-phone");
  });
});
