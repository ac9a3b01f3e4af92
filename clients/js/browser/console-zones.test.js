// @ts-check
/** The console's zones page, on the test game `game_zones`. The tests run in order. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";

import { Process, TEST_GAME } from "./cluster.js";
import { HOSTILE, PHONE, approve, attach, button, faults, follow, invite, logIn, newBrowser } from "./console-session.js";
import { open, page, picture, press, see, setUp, stop, submit, type } from "./console-session.js";

/** @param {string} account */
async function enterTown(account) {
  const nothing = { name: "Nothing", fields: [] };
  const meadow = { name: "Meadow", module: 33, input: nothing, reply: nothing, entity: nothing, summary: nothing };
  const player = await logIn(account);
  await player.evaluate(`import("/match.js").then(async ({ enterZone }) => {
    window.world = await enterZone(client, ${JSON.stringify(meadow)}, "town");
  })`);
}

/** Waits until the list shows a running zone with this many players, and returns its host. */
async function listed(/** @type {string} */ zone, /** @type {number} */ players) {
  await open("zones");
  const row = page.getByRole("row", { name: new RegExp(`^${zone} running ${players} game-\\d [\\d.]+ ms`) });
  return row.locator('[data-label="Host"]').innerText();
}

/** @param {string} verb @param {Record<string, string>} [values] */
async function perform(verb, values) {
  await press(verb);
  await submit(verb, values);
}

describe("the zones page", { timeout: 300_000 }, () => {
  const cwd = mkdtempSync(join(tmpdir(), "linkstead-zones-"));

  before(async () => {
    // A host that the browsers slow down must still take a zone.
    const flags = "dev --base-port 0 --providers 2 --controls 2 --web off --set provider.matches.tick_delay_max=5s";
    await attach(new Process(TEST_GAME, flags.split(" "), { argv0: "game_zones", cwd }));
    await setUp();
  });
  after(() => stop().finally(() => rmSync(cwd, { recursive: true })));
  afterEach(() => assert.deepEqual(faults.splice(0), []));

  it("moves players, and lists their zones", async () => {
    await follow("Zones");
    await see("No zone was found.");
    for (const account of ["ann", "bob"]) await enterTown(account);
    await listed("town", 2);

    await follow("town");
    await page.getByRole("row", { name: "bob" }).getByRole("button").click();
    await submit("Move player", { "Target zone": "hut" });
    await listed("hut", 1);
    await press("Move player");
    await type({ Account: "ann", "Target zone": "hut" });
    await press("Move player");
    await see(/full/);
    await picture("zone-full");
    await press("Cancel");
    await listed("town", 1);
    await picture("zones");
  });

  it("searches by the beginning of a name", async () => {
    await type({ "Beginning of the name": "hu" });
    await press("Search");
    await page.getByRole("link", { name: "town" }).waitFor({ state: "detached" });
    await see("hut");
    assert.equal(await page.locator("tbody tr").count(), 1);
  });

  it("moves a zone to the other host", async () => {
    const host = await listed("town", 1);
    await follow("town");
    await perform("Move zone");
    await picture("zone");
    await page.locator(".facts a").click();
    await see("1 of 1 entities");
    assert.equal(await button("End match").count(), 0);
    assert.notEqual(await listed("town", 1), host);
  });

  it("closes a zone, which returns its player, and opens it", async () => {
    await follow("hut");
    await perform("Close zone", { Reason: HOSTILE });
    await see(HOSTILE);
    await perform("Open zone");
    await button("Close zone").waitFor();
    await listed("town", 2);
  });

  it("resets a zone after an approval", async () => {
    const approver = await newBrowser();
    await invite("approver", "supervisor", approver);
    await open("zones?zone=town");
    await perform("Reset zone", { Reason: "a new season" });
    await listed("town", 2);

    await approve(approver);
    await page.getByRole("row", { name: /^town running 2/ }).waitFor({ state: "detached" });
  });

  it("fits a phone", async () => {
    await page.setViewportSize(PHONE);
    await follow("hut");
    await button("Reset zone").waitFor();
    await picture("zone-phone");
    assert.equal(await page.evaluate("document.documentElement.scrollWidth"), PHONE.width);
  });
});
