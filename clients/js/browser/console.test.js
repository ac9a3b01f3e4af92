// @ts-check
/**
 * The console in Chromium, against an example's `dev --controls 2` with bots. The tests of a game share its cluster and
 * run in order. Screenshots go to the directory in the variable PICTURES.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, afterEach, before, describe, it } from "node:test";

import { HOSTILE, PASSWORD, PHONE, U64_MAX, bots, button, coins, consoles, control } from "./console-session.js";
import { approve, faults, follow, invite, newBrowser, open, page, picture, play } from "./console-session.js";
import { press, record, see, setUp, setupLink, start, startProxy, stop, submit, type } from "./console-session.js";

/** @typedef {import("playwright-core").Page} Page */

describe("the console of the bazaar", { timeout: 600_000 }, () => {
  /** The other operator's page. @type {Page} */
  let other;
  before(async () => {
    await start("bazaar");
    other = await newBrowser();
  });
  after(stop);
  afterEach(async () => {
    assert.deepEqual(faults.splice(0), []);
    assert.equal(await page.evaluate("window.hacked"), undefined);
  });

  it("is set up once, and needs the password afterwards", async () => {
    await page.goto(consoles[0]);
    await see("No operator exists yet");
    await picture("login");
    await setUp();
    assert.doesNotMatch(page.url(), /setup=/);
    await other.goto(setupLink);
    await type({ Name: "eve", "New password": PASSWORD, "Repeat the password": PASSWORD }, other);
    await press("Create administrator", other);
    await see("The credentials were rejected.", other);
    await picture("setup", other);

    await press("Account: ann");
    await press("Log out");
    await type({ Name: "ann", Password: "not the password" });
    await press("Log in");
    await see("The credentials were rejected.");
    await type({ Password: PASSWORD });
    await press("Log in");
    await button("Account: ann").waitFor();
  });

  it("charts the bots' load, and shows the cluster", async () => {
    await page.getByRole("img", { name: /^Players online: now 6,/ }).waitFor();
    await page.getByRole("img", { name: /^Requests: now [1-9]/ }).waitFor();
    await follow("Topology");
    for (const row of [
      /control-1/,
      /control-2.*127/,
      /game-2 live/,
      /linkd-1 Gateway ready/,
      /Service manager ready/,
      /global-cache.*leader term/,
    ]) {
      await page.getByRole("row", { name: row }).first().waitFor();
    }
    await follow("Contention");
    await see("Conflicts/s");
    await bots.end("SIGKILL");
  });

  it("runs a function once for a double click", async () => {
    await (await play("zoe")).close();
    const before = await coins("zoe");
    await follow("Functions");
    await follow("coins.grant");
    await type({ account: "zoe", coins: "many" });
    await press("Run");
    await see("coins: enter a whole number");
    await type({ coins: "25" });
    await button("Run").dblclick();
    await see("succeeded");
    await press("Run");
    await see("the function did not run again");
    await picture("function");
    await press("Run again");
    await page.getByText("the function did not run again").waitFor({ state: "detached" });
    await see("succeeded");
    assert.equal(await coins("zoe"), before + 50n);
  });

  it("broadcasts, and switches between the form and JSON", async () => {
    await open("functions?id=record.get");
    await type({ table: "bag", key: "zoe" });
    await control("Edit as JSON").check();
    await type({ "Arguments (JSON)": (await control("Arguments (JSON)").inputValue()).replace("bag", "visits") });
    await control("Edit as JSON").uncheck();
    assert.equal(await control("table").inputValue(), "visits");
    await control("Run on").selectOption("*");
    await press("Run");
    await page.locator("pre", { hasText: '"table": "visits"' }).nth(1).waitFor();
    await see("through control-2");
  });

  it("broadcasts a writing function only after a confirmation", async () => {
    const before = await coins("zoe");
    await open("functions?id=coins.grant");
    await control("Run on").selectOption("*");
    const confirmation = control("Run it on every provider (2 now)");
    await confirmation.check();
    await type({ account: "zoe", coins: "500" });
    await press("Run");
    await see("to continue.");
    await picture("broadcast");
    await type({ coins: "5" });
    await confirmation.check();
    await press("Run");
    await see("ran on 2 of the providers");
    assert.equal(await coins("zoe"), before + 10n);
  });

  it("questions the ban of an unknown account, and keeps the note from the player", async () => {
    await open("players?account=Zoe");
    await see("Check its spelling");
    await press("Ban");
    await see("The player sees this text.");
    await type({ Reason: "cheating", "Internal note (optional)": "reported by mia" });
    await press("Ban");
    await see("to continue.");
    await picture("ban-unknown");
    await control("Ban this account anyway").check();
    await submit("Ban");
    await see(/^cheating$/);
    assert.equal(await page.getByText("reported by mia").count(), 0);
    await open("audit?account=Zoe");
    await see("reported by mia");
  });

  it("follows a task's progress, and cancels it", async () => {
    await open("functions?id=coins.payout");
    await type({ coins: "1", "pause_ms (optional)": "10000" });
    await press("Start task");
    await page.locator(".events li", { hasText: "progress" }).first().waitFor();
    await page.locator("progress[value]").waitFor();
    await picture("task");
    await press("Cancel task");
    await submit("Cancel task");
    await page.locator(".events li", { hasText: "cancelled" }).waitFor();
    await follow("All tasks");
    await page.getByRole("row", { name: /coins.payout cancelled/ }).waitFor();
  });

  it("runs a dangerous function after another operator's approval", async () => {
    await invite("bob", "supervisor", other);
    await open("functions?id=coins.confiscate");
    await type({ account: "zoe" });
    await press("Request approval");
    await see("Reason is required.");
    await type({ Reason: HOSTILE });
    await button("Request approval").dblclick();
    await see("waiting for a second operator");
    await press("Request approval");
    await see("waiting for a second operator");
    await follow("Approvals");
    await see("Another operator must approve your request.");
    assert.equal(await button("Approve").isDisabled(), true);
    assert.notEqual(await coins("zoe"), 0n);

    await follow("Approvals 1", other);
    await see(HOSTILE, other);
    await picture("approval", other);
    await press("Approve", other);
    await submit("Approve", {}, other);
    await other.getByRole("heading", { name: "coins.confiscate succeeded" }).waitFor();
    await press("Refresh");
    await record("account").getByText('"coins": "0"').waitFor();
  });

  it("kicks and bans a player whose name is markup", async () => {
    const player = await play(HOSTILE);
    await follow("Players");
    await type({ Account: HOSTILE });
    await press("Look up");
    await page.getByRole("heading", { name: `${HOSTILE} online` }).waitFor();
    await picture("player");
    await press("Kick");
    await submit("Kick", { Reason: "testing" });
    await player.waitForFunction("client.state === 'closed'", null, { polling: 100 });

    await press("Ban");
    await picture("ban");
    await submit("Ban", { Reason: HOSTILE });
    await page.getByRole("heading", { name: "banned" }).waitFor();
    await assert.rejects(play(HOSTILE), /LinksteadError/);
    await page.bringToFront();
    await press("Lift ban");
    await submit("Lift ban");
    await button("Ban").waitFor();
    await (await play(HOSTILE)).close();
    assert.equal(await page.locator("main img, main script").count(), 0);
  });

  it("edits a record exactly, and audits the reason", async () => {
    await follow("Records");
    await type({ "Key or prefix": "zo" });
    await press("List by prefix");
    await follow("zoe");
    await press("Edit");
    await type({ "Value (JSON)": `{"coins": ${U64_MAX}}` });
    await press("Save");
    await see("Reason is required.");
    await picture("edit");
    // The player's login changes the record behind the dialog.
    await (await play("zoe")).close();
    await type({ Reason: `refund ${HOSTILE}` });
    await press("Save");
    await see("The record has changed since you opened it.");
    await submit("Save");
    await record("account").getByText(U64_MAX).waitFor();
    await press("History");
    await page
      .getByRole("dialog")
      .getByRole("row", { name: /ann.*refund/ })
      .getByText(U64_MAX)
      .waitFor();
    await picture("history");
    await press("Close");

    await follow("Audit log");
    await type({ Function: "record.set", "Details contain": "refund" });
    await press("Filter");
    await page.waitForURL(/text=refund/);
    await page
      .getByRole("row", { name: /ann invoke record.set/ })
      .getByText(HOSTILE)
      .first()
      .waitFor();
    await press("Verify the chain");
    await see("The chain is intact.");
    const [download] = await Promise.all([page.waitForEvent("download"), follow("Export CSV")]);
    const csv = readFileSync(await download.path(), "utf8");
    assert.match(csv, new RegExp(`record\\.set.*${U64_MAX}`));
    assert.ok(csv.startsWith("\ufeff"));
    assert.doesNotMatch(csv, /player\.ban/);
  });

  it("shows a function's error, and starts a task that fails", async () => {
    await open("functions?id=coins.grant");
    await type({ account: "stranger", coins: "1" });
    await press("Run");
    await see("NO_ACCOUNT");
    // The balance that was just edited cannot grow. The retries run during the next tests.
    await follow("coins.payout");
    await page.getByRole("heading", { name: "coins.payout" }).waitFor();
    await type({ coins: "1" });
    await press("Start task");
    await page.locator(".events li", { hasText: "failed" }).first().waitFor();
  });

  it("drains and undrains a provider", async () => {
    await follow("Rollout");
    await press("Drain");
    await submit("Drain");
    await page.getByRole("row", { name: /^game-1 drain(ing|ed).* sessions \d/ }).waitFor();
    await picture("drain");
    await press("Undrain");
    await submit("Undrain");
    await page.getByRole("row", { name: /^game-1 ready/ }).waitFor();
  });

  it("limits an operator to a new role", async () => {
    await follow("Roles");
    await press("New role");
    await press("+ Add to Functions");
    await type({ Name: "support", "Function or pattern": "player.*" });
    await picture("role");
    await submit("Save");
    await invite("cat", "support", other);
    assert.equal(await other.getByRole("link", { name: /Operators|Roles|Audit log/ }).count(), 0);
    await open("players?account=zoe", other);
    await button("Kick", other).press("Enter");
    await see("Your roles do not allow player.kick.", other);
    await follow("Records", other);
    await see("Your roles do not allow record.tables.", other);

    await page.getByRole("row", { name: /^cat/ }).getByRole("button", { name: "Delete" }).click();
    await submit("Delete");
    await see("Your session has ended.", other);
  });

  it("needs a proxy's password only once", async () => {
    const address = await startProxy();
    // The browser caches this login, and has no way to get it again.
    await other.goto(`${address.replace("//", "//staff:door@")}livez`);
    await other.goto(address);
    await type({ Name: "bob", Password: PASSWORD }, other);
    await press("Log in", other);
    await follow("Topology", other);
    await see("linkd-1", other);
  });

  it("shares a player's audit entries across time zones", async () => {
    const devtools = await page.context().newCDPSession(page);
    await devtools.send("Emulation.setTimezoneOverride", { timezoneId: "Asia/Shanghai" });
    await open(`players?${new URLSearchParams({ account: HOSTILE })}`);
    await page.locator('main a[href^="#/audit"]').click();
    const since = page.locator("[name=since]");
    await since.fill("2020-11-01T14:30");
    await press("Filter");
    await page.waitForURL(/since=2020-11-01T06%3A30/);
    await devtools.send("Emulation.setTimezoneOverride", { timezoneId: "America/New_York" });
    await page.reload();
    // New York had this time twice, and the link means the second.
    assert.equal(await since.inputValue(), "2020-11-01T01:30");
    await type({ Function: "player.ban" });
    await press("Filter");
    await page.waitForURL(/player\.ban.*since=2020-11-01T06%3A30/);
    await page.getByRole("row", { name: /E[SD]T ann invoke player.ban/ }).first().waitFor();
    await picture("audit-of-player");
    await devtools.detach();
  });

  it("issues and revokes a token", async () => {
    await follow("API tokens");
    await press("New token");
    await type({ Name: "script" });
    await press("Create");
    const headers = { authorization: `Bearer ${await control("Copy this").inputValue()}` };
    const status = async () => (await fetch(new URL("/api/v1/scopes", consoles[1]), { headers })).status;
    assert.equal(await status(), 200);
    await press("Close");
    await press("Delete");
    await submit("Delete");
    assert.equal(await status(), 401);
  });

  it("works by keyboard alone", async () => {
    const hasFocus = (/** @type {import("playwright-core").Locator} */ it) =>
      it.evaluate((element) => element === document.activeElement);
    /** @param {import("playwright-core").Locator} target */
    async function tabTo(target, key = "Tab") {
      for (let presses = 0; !(await hasFocus(target)); presses++) {
        assert.ok(presses < 30, `${key} does not reach ${target}`);
        await page.keyboard.press(key);
      }
    }
    await open("overview");
    await tabTo(page.getByRole("link", { name: "Players" }), "Shift+Tab");
    await page.keyboard.press("Enter");
    await tabTo(control("Account"));
    await page.keyboard.type("zoe\n");
    await tabTo(button("Ban"));
    await page.keyboard.press("Enter");
    await page.keyboard.press("Escape");
    assert.ok(await hasFocus(button("Ban")));
    await page.keyboard.press("Space");
    await page.keyboard.type("by keyboard\n");
    await page.getByRole("status").getByText("zoe is banned.").waitFor();
    // The region was updated in place.
    assert.ok(await hasFocus(button("Lift ban")));
  });

  it("dismisses the dead letter, and deletes its cause", async () => {
    await follow("Tasks");
    await follow("Dead letters");
    await page.waitForURL(/list=dead/);
    await button("Retry").waitFor();
    await picture("dead-letters");
    await press("Dismiss");
    await submit("Dismiss");
    await see("No task has failed all its attempts.");
    await open("records");
    await see("Index by_price");
    await picture("table-jobs");
    await open("records?table=account&key=zoe");
    await press("Delete");
    await submit("Delete", { Reason: "testing" });
    await see("No record has this key.");
  });

  it("shows an outage, and recovers from it", async () => {
    await follow("Topology");
    await see("linkd-1");
    await page.route("**/api/**", (route) => route.fulfill({ status: 503, body: "<h1>No server</h1>" }));
    await see("The control plane does not respond.");
    await see("linkd-1");
    await follow("Operators");
    await button("Try again").waitFor();
    await page.unroute("**/api/**");
    await press("Try again");
    await page.getByRole("row", { name: /^bob/ }).waitFor();
    await open("players?scope=bazaar/elsewhere&account=zoe");
    await see("bazaar/elsewhere has not connected");
  });

  it("fits every view on a desktop, and on a phone in Chinese", async () => {
    const routes = [
      "players?account=bot-1",
      "functions?id=coins.payout",
      "approvals?list=all",
      "records",
      "tasks",
      "matches",
    ];
    routes.push("topology", "rollout", "contention", "tokens", "operators", "roles", "audit", "overview");
    /** @param {string} device */
    async function visitAll(device) {
      for (const route of routes) {
        await open(route);
        await page.locator("main:not(:has(.loading)) .card").first().waitFor();
        await picture(`${device}-${route.split("?")[0]}`);
        assert.equal(await page.locator(".failure").count(), 0, route);
        assert.ok(
          await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth),
          `${route} is too wide`,
        );
        const unnamed = (/** @type {HTMLInputElement[]} */ all) =>
          all.filter((it) => !it.labels?.length && !it.ariaLabel).length;
        assert.equal(await page.locator("input, select, textarea").evaluateAll(unnamed), 0, route);
      }
    }
    await visitAll("desktop");
    await press("Theme: system");
    await press("Theme: light");
    await press("中文");
    await page.setViewportSize(PHONE);
    await visitAll("phone");
    await page.reload();
    await press("菜单");
    await picture("phone-menu");
    await follow("玩家");
    await see("请输入完整的账号名。");
    assert.deepEqual(
      await page.evaluate(() => [document.documentElement.lang, getComputedStyle(document.body).colorScheme]),
      ["zh-CN", "dark"],
    );
  });
});

describe("the console of the skirmish", { timeout: 300_000 }, () => {
  before(() => start("skirmish"));
  after(stop);

  it("lists a match, shows its players and hands it over", async () => {
    await setUp();
    await follow("Matches");
    const link = page.getByRole("row", { name: "running" }).getByRole("link").first();
    await link.waitFor();
    await page.getByRole("columnheader", { name: "Longest wait" }).waitFor();
    await picture("matches");
    await link.click();
    await see(/^bot-\d$/);
    const host = await page.locator("dd", { hasText: "game-" }).innerText();
    await press("Hand over");
    await submit("Hand over");
    await page.locator("dd", { hasText: host === "game-1" ? "game-2" : "game-1" }).waitFor();
    await picture("match");
    assert.deepEqual(faults.splice(0), []);
  });

  it("shows hidden entities only in a seat's view, and ends the match after an approval", async () => {
    const route = new URL(page.url()).hash.slice(2);
    await see(/"walls":/);
    assert.equal(await page.getByText(/"ammunition":/).count(), 0);
    await press("Show view");
    await press("Show view");
    await see(/"ammunition":/);
    await picture("match-seat");
    await press("Close");
    await press("End match");
    await submit("End match", { Reason: "stuck" });

    const other = await newBrowser();
    await invite("sue", "supervisor", other);
    await approve(other);
    await open(route);
    await page.locator("dd", { hasText: /^operator/ }).waitFor();
    assert.equal(await button("End match").count(), 0);
    await open("audit");
    await see("match.seat_view");
    assert.deepEqual(faults.splice(0), []);
  });

  it("shows a winner as text", async () => {
    const draw = { players: [{ account: "ann" }, { account: HOSTILE }], aborted: null, winners: [] };
    const results = [draw, { ...draw, winners: [1], summary: { best: HOSTILE } }];
    await page.route("**/match.show/invoke", (route) =>
      route.fulfill({ json: { result: { type: "Duel", allocation: null, head: null, result: results.shift() } } }),
    );
    await open("matches?id=7");
    await see("Duel 7");
    await press("Refresh");
    await page.locator("dd", { hasText: HOSTILE }).waitFor();
    await see(/"best"/);
    await picture("match-result");
    assert.deepEqual(faults.splice(0), []);
  });
});
