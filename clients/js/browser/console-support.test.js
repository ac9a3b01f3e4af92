// @ts-check
/** Player support in Chromium, against `cards dev` with two guests. The tests share the cluster and run in order. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, afterEach, before, describe, it } from "node:test";

import { HOSTILE, PHONE, button, control, faults, follow, invite, newBrowser, open, page } from "./console-session.js";
import { approve, picture, press, see, setUp, startCards, stop, submit, type } from "./console-session.js";
import { savePicture } from "./pictures.js";

/** @import { Page } from "playwright-core" */
/** @typedef {{ account: string, request: (name: string, body?: unknown) => Promise<unknown> }} Guest */

const EMAIL = "zelda@example.com";
const MARKUP_NAME = "=<b>Ganon</b>";
const GUILD_CHAT = { kind: 2 };
/** Hebrew after a Latin word, with a right-to-left mark at each end. */
const MARKED_LINE = "\u200fOK \u05e9\u05dc\u05d5\u05dd!\u200f";

/** @param {{ site: string, url: string }} game @param {string} name @returns {Promise<Guest>} */
async function logIn({ site, url }, name) {
  const tab = await page.context().newPage();
  await tab.goto(`${site}/gateways.json`);
  const account = await tab.evaluate(`(async () => {
    const [sdk, login, types] = await Promise.all(["linkstead", "login", "cards"].map((it) => import("/" + it + ".js")));
    Object.assign(window, { types, client: sdk.connect({ url: "${url}", login: login.guest(login.webStorage("${name}")) }) });
    await client.ready();
    return client.account;
  })()`);
  await page.bringToFront();
  /** @type {Guest["request"]} */
  const request = (path, body = {}) =>
    tab.evaluate(
      ({ path: [module, handler], body }) => Object(window).client.request(Object(window).types[module][handler], body),
      { path: path.split("."), body },
    );
  await request("Profiles.rename", { name });
  return { account: String(account), request };
}

/** @param {Guest} guest */
const inbox = async (guest) => Object(await guest.request("Mail.inbox")).letters;

/** @param {string} name the button that saves a file */
async function downloaded(name) {
  const [file] = await Promise.all([page.waitForEvent("download"), press(name)]);
  return JSON.parse(readFileSync(await file.path(), "utf8"));
}

/** @param {string} verb @param {Record<string, string>} [values] */
async function act(verb, values) {
  await press(verb);
  await submit(verb, values);
}

/** @param {string} path */
const api = async (path) => (await page.request.get(new URL(`api/v1/${path}`, page.url()).href)).text();

/** Waits until the control plane has removed an account's text. @param {string} account */
async function erased(account) {
  while (!/"ok"/.test(await api(`audit?action=audit.erase&account=${account}`))) await page.waitForTimeout(200);
  while (/text_salt/.test(await api(`audit?account=${account}`))) await page.waitForTimeout(200);
}

describe("player support in cards", { timeout: 300_000 }, () => {
  /** @type {Guest} */
  let zelda;
  /** @type {Guest} */
  let ganon;
  /** The other operator's page. @type {Page} */
  let other;
  /** The pages that the phone visits. */
  const routes = new Map(["players", "guilds", "mail", "erasures"].map((it) => [it, it]));

  /** @param {string} name */
  async function remember(name) {
    routes.set(name, page.url().split("#/")[1]);
    await picture(name);
  }

  before(async () => {
    const game = await startCards();
    await setUp();
    other = await newBrowser();
    zelda = await logIn(game, "Zelda");
    ganon = await logIn(game, MARKUP_NAME);
    await zelda.request("Accounts.link", { method: "password", name: EMAIL, secret: "long enough" });
    await zelda.request("Mail.claim", { id: (await inbox(zelda))[0].id });
    const { id } = Object(await zelda.request("Guilds.found", { name: "Night Owls", description: HOSTILE }));
    await ganon.request("Guilds.join", { id });
  });
  after(async () => {
    await stop();
  });
  afterEach(async () => {
    assert.deepEqual(faults.splice(0), []);
    assert.equal(await page.evaluate("window.hacked"), undefined);
  });

  it("finds a player by email address, and exports the data", async () => {
    await follow("Players");
    await see(MARKUP_NAME);
    await picture("players");
    await type({ "Name, account ID or linked identity": EMAIL });
    await press("Search");
    await page.getByText(MARKUP_NAME).waitFor({ state: "detached" });
    await follow("Zelda");
    for (const shown of [EMAIL, "Night Owls", "Client version", "200 × coins"]) await see(shown);
    await remember("player");
    assert.equal((await downloaded("Export data")).profile.name, "Zelda");
  });

  it("sends a reward to one player, a list and everyone", async () => {
    await press("Send mail");
    await press("+ Add to Attachments");
    await type({ Subject: "Sorry, Zelda", Text: HOSTILE, Kind: "coins", Amount: "-5", "Days until it expires": "3" });
    await press("Send");
    await see("Amount must be a whole number");
    await picture("compose");
    await submit("Send", { Amount: "55" });
    await see("55 × coins");
    const [letter] = await inbox(zelda);
    assert.equal(Math.round(Number(letter.expiresMs - letter.sentMs) / 3_600_000), 72);
    await zelda.request("Mail.claim", { id: letter.id });
    assert.equal(Number(Object(await zelda.request("Cards.collection")).coins), 155);

    await follow("Mail");
    await press("Send to players");
    await submit("Send", { Recipients: `${zelda.account}\n ${ganon.account}\n`, Subject: "Both" });
    await press("Send to everyone");
    await type({ Subject: "Maintenance" });
    await press("Send");
    await see("Tick “Send it to every player”");
    await control("Send it to every player").check();
    await submit("Send");
    assert.equal((await inbox(ganon))[0].subject, "Maintenance");
    await see("Maintenance");
    await picture("mail");
    await act("Recall", { Reason: "too early" });
    assert.equal((await inbox(ganon))[0].subject, "Both");
  });

  it("removes a cheater from a leaderboard, and restores the entry", async () => {
    const { endsMs } = Object(await zelda.request("Seasons.latest", { board: "packs" }));
    const leftMs = Number(endsMs) - Date.now();
    // Sleep: a new season in the middle of this test would empty the board.
    if (leftMs < 60_000) await page.waitForTimeout(Math.max(leftMs, 0) + 1000);
    const ranked = async () =>
      Object(await zelda.request("Leaderboards.top", { board: "packs" })).entries.map(({ name = "" }) => name);
    await ganon.request("Mail.claim", { id: (await inbox(ganon)).at(-1).id });
    await zelda.request("Cards.open_pack", { requestId: 1n });
    for (const requestId of [1n, 2n]) await ganon.request("Cards.open_pack", { requestId });
    await follow("Leaderboards");
    await follow("packs");
    await see(MARKUP_NAME);
    await remember("leaderboard");
    await act("Remove", { Reason: "opens packs with a script" });
    await page.getByText(MARKUP_NAME).waitFor({ state: "detached" });
    assert.deepEqual(await ranked(), ["Zelda"]);
    await type({ "Full name or account ID": MARKUP_NAME });
    await control("Season").selectOption({ index: 1 });
    await press("Search");
    await see("Removed entry");
    await picture("leaderboard-removed");
    await act("Restore");
    await see("Zelda");
    assert.deepEqual(await ranked(), [MARKUP_NAME, "Zelda"]);
  });

  it("shows a player's trades and entries, grants goods and recalls a letter", async () => {
    await open(`players?account=${ganon.account}`);
    await press("Grant goods");
    await submit("Grant goods", { Asset: "Crown", Amount: "70", Reason: "lost in an outage" });
    await page.getByRole("row", { name: /^Crown 7\d$/ }).waitFor();
    const { id } = Object(await ganon.request("Trades.begin", { account: zelda.account }));
    await ganon.request("Trades.put", { id, goods: [{ asset: "Crown", amount: 3n }] });
    await press("Refresh");
    await page.getByRole("row", { name: "Zelda 3 × Crown" }).waitFor();
    await page.getByRole("row", { name: /^packs .* 2$/ }).waitFor();
    await savePicture(page, "console-player-whole.png", { fullPage: true });

    await page.getByRole("row", { name: "Both" }).getByRole("button", { name: "Recall" }).click();
    await submit("Recall", { Reason: "wrong player" });
    assert.deepEqual((await inbox(ganon)).map(({ subject = "" }) => subject), ["Welcome"]);
    assert.equal((await inbox(zelda))[0].subject, "Both");
    await follow("Escrow history");
    await page.getByRole("row", { name: `${MARKUP_NAME} player:${ganon.account}` }).waitFor();
  });

  it("finds a holder of the ledger by name", async () => {
    await type({ "Name, account ID, guild:7, or an item such as #12": "zel" });
    await press("Search");
    await follow(`player:${zelda.account}`);
    await page.getByRole("heading", { name: `Zelda player:${zelda.account}` }).waitFor();
  });

  it("handles a report", async () => {
    await zelda.request("Chat.send", { requestId: 1n, conversation: GUILD_CHAT, text: "Welcome!" });
    await zelda.request("Chat.send", { requestId: 2n, conversation: GUILD_CHAT, text: MARKED_LINE });
    const line = Object(await ganon.request("Chat.send", { requestId: 1n, conversation: GUILD_CHAT, text: HOSTILE }));
    await zelda.request("Chat.report", { ...line, reason: "spam" });
    await follow("Reports");
    await see(HOSTILE);
    await picture("reports");
    await follow("Review");
    await see("Welcome!");
    const marked = page.locator(".paragraph bdi", { hasText: "OK" });
    assert.equal(await marked.textContent(), MARKED_LINE);
    assert.equal(await marked.evaluate((it) => getComputedStyle(it).direction), "rtl");
    await remember("report");
    await act("Delete the line");
    await see("deleted");
    await act("Mute", { Reason: "spamming" });
    await assert.rejects(ganon.request("Chat.send", { requestId: 2n, conversation: GUILD_CHAT, text: "more" }), /MUTED/);
    await act("Close the report");
    await see("No reports.");
    await follow("Closed");
    await see(HOSTILE);
  });

  it("corrects a guild, and renames and bans its member", async () => {
    await follow("Guilds");
    await follow("Night Owls");
    await see(HOSTILE);
    await remember("guild");
    await press("Edit");
    await submit("Save", { Description: "A friendly guild" });
    await see("A friendly guild");
    await act("Make leader");
    await page.getByRole("row", { name: `${MARKUP_NAME} Leader` }).waitFor();
    await follow(MARKUP_NAME);
    await act("Rename", { Name: "Ganon" });
    await act("Ban", { Reason: "cheating" });
    await page.getByRole("heading", { name: "Ganon offline muted banned" }).waitFor();
    await picture("sanctions");
    await act("Lift mute");
    await button("Mute").waitFor();
  });

  it("marks the banned player in every list", async () => {
    const lists = ["players", routes.get("guild"), "reports?list=closed", routes.get("report"), "economy?search=gan"];
    for (const route of [...lists, `players?account=${zelda.account}`, `economy?holder=escrow:trade/${ganon.account}`]) {
      await open("mail");
      await see("Letters to everyone");
      await open(String(route));
      await see("Ganon banned");
      assert.equal(await page.getByText("Zelda banned").count(), 0, route);
    }
    await picture("banned-holder");
  });

  it("hides internal tables and the hashes of secrets", async () => {
    await follow("Records");
    await control("Show internal tables").waitFor();
    assert.deepEqual(await control("Table").locator("option").allTextContents(), ["rematch"]);
    await control("Show internal tables").click();
    await see("Index by_name");
    await picture("kit-records");
    await control("Table").selectOption("kit_account");
    await follow(zelda.account);
    await see(/"secret_hash": "\*\*\*"/);
  });

  it("removes an entry that a ban only hides", async () => {
    await open(`players?account=${ganon.account}`);
    await follow("packs");
    await see("Hidden until the ban ends");
    await act("Remove", { Reason: "must not return" });
    await see("Removed entry");
  });

  it("lets a reader change nothing, also on a phone in Chinese", async () => {
    await open("roles");
    await press("New role");
    await press("+ Add to Functions");
    await type({ Name: "reader", "Function or pattern": "*" });
    await control("See personal data through the pattern *").check();
    await submit("Save");
    await invite("vic", "reader", other);
    await open(`players?account=${zelda.account}`, other);
    for (const name of ["Rename", "Send mail", "Mute", "Ban", "Erase"])
      assert.equal(await button(name, other).getAttribute("aria-disabled"), "true");
    await press("中文", other);
    await other.setViewportSize(PHONE);
    for (const [name, route] of routes) {
      await open(route, other);
      await other.locator("main:not(:has(.loading)) .card").first().waitFor();
      await picture(`phone-${name}`, other);
      assert.equal(await other.locator(".failure").count(), 0, name);
      assert.ok(await other.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} is too wide`);
    }
  });

  it("erases a player from the game and the audit log", async () => {
    other = await newBrowser();
    await invite("sue", "supervisor", other);
    await zelda.request("Privacy.request_erasure");
    await open(`players?account=${zelda.account}`);
    await see("This account will be erased on");
    await act("Cancel erasure");
    await act("Erase", { Reason: "Zelda asked" });
    await act("Erase now", { Reason: `confirmed by ${EMAIL}` });
    assert.match(await api("audit/export"), /Sorry, Zelda/);
    await approve(other);
    await erased(zelda.account);
    assert.doesNotMatch((await api("audit/export")) + (await api("approvals")), /zelda/i);
    await follow("Audit log");
    await press("Verify the chain");
    await see("The chain is intact.");
    await see("text erased");
    await picture("audit-erased");
  });

  it("exports the erasures, and reapplies a missing one", async () => {
    await follow("Erasures");
    await see(zelda.account);
    const list = await downloaded("Export the list");
    assert.equal(list[0].account, zelda.account);
    /** @param {unknown} content */
    const choose = (content) =>
      control("Exported list").setInputFiles({ name: "a.json", mimeType: "", buffer: Buffer.from(JSON.stringify(content)) });
    await press("Reapply a list");
    await choose([null]);
    await press("Request approval");
    await see("Choose a file that");
    await picture("erasures");
    await choose([...list, { account: ganon.account, erased_ms: Date.now() }]);
    await submit("Request approval", { Reason: "restored" });
    await approve(other);
    await follow("Players");
    await see("No player matches.");
  });
});
