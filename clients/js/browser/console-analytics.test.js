// @ts-check
/** The console's charts, and a player's quests and variants, on `cards dev`. The tests run in order. */

import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";

import { distantQuestReset } from "./cards-design.js";
import { HOSTILE, PHONE, control, faults, follow, newBrowser, open, page } from "./console-session.js";
import { picture, press, see, setUp, startCards, stop } from "./console-session.js";

/** @param {string} name @param {string} text */
const charted = (name, text) => page.getByRole("region", { name, exact: true }).locator("p").getByText(text, { exact: true }).waitFor();
/** @param {string | RegExp} name */
const listed = (name) => page.getByRole("row", { name }).waitFor();

/** Takes pictures on a desktop and on a phone, where nothing may overflow. @param {string} name @param {string} heading */
async function pictures(name, heading) {
  const desktop = page.viewportSize() ?? PHONE;
  for (const [suffix, size] of Object.entries({ "-phone": PHONE, "": desktop })) {
    await page.setViewportSize(size);
    await page.getByRole("heading", { name: heading, exact: true }).evaluate((it) => it.scrollIntoView({ block: "center" }));
    await picture(name + suffix);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  }
}

/** Returns 60 days with 100 new players each. @param {number} returning those who return on the next day */
const history = (returning) =>
  Array.from({ length: 60 }, (_, day) => ({
    active: 100 + day * returning,
    new: 100,
    retained: Object.fromEntries([[1, returning], [7, 10], [30, 5]].filter(([age]) => day + age < 59)),
    revenue: { EUR: (day === 50 ? -9 : 1) * returning * 1e6, JPY: 700e6 },
    sandbox_revenue: {},
    unpriced: Number(day === 0),
    dropped: 0,
  }));

describe("the live operations of cards", { timeout: 300_000 }, () => {
  /** @type {import("playwright-core").Page} */
  let player;
  let variant = "";

  before(async () => {
    const game = await startCards("provider.records.backend=memory", "game.kit.purchases.sandbox=true", distantQuestReset());
    await setUp();
    player = await newBrowser();
    await player.route("**/gateways.json", (route) => route.fulfill({ json: [game.url] }));
    const leftMs = new Date().setUTCHours(24, 0, 0, 0) - Date.now();
    // Sleep: the chart of active players counts the logins since midnight in UTC, which no setting moves.
    if (leftMs < 90_000) await player.waitForTimeout(leftMs + 1000);
    await player.goto(game.site);
    await press("Test purchase", player);
    await player.locator("#coins", { hasText: "500 coins" }).waitFor();
  });
  after(stop);
  afterEach(() => assert.deepEqual(faults.splice(0), []));

  /** Presses a button of the game, and waits until the coins have changed. @param {string} selector */
  async function pay(selector) {
    const coins = await player.locator("#coins").innerText();
    await player.locator(selector).click();
    await player.locator("#coins", { hasNotText: coins }).waitFor();
  }

  it("shows a player's quests, and the reason for a price", async () => {
    await pay("#open");
    await open(`players?account=${await player.locator("#account").innerText()}`);
    await listed(/^packs daily .*1 \/ 3 in progress/);
    await listed("collectors not a member not met kit.draws.pack >= 3 the player has 1");

    for (let pack = 0; pack < 3; pack++) await pay("#open");
    await press("Refresh");
    await listed(/^packs daily .* unclaimed/);
    await listed("collectors member met kit.draws.pack >= 3 the player has 4");
    variant = await page.getByRole("row", { name: "stored at the first exposure" }).getByRole("cell").nth(2).innerText();
    assert.match(variant, /^(cheap|control)$/);
    await listed(variant === "cheap" ? /^game.event.pack_price 15 .*pack_price\/cheap/ : /^game.event.pack_price 20 /);
    await pictures("player-segments", "Experiments");
  });

  it("charts all purchases, and those after the exposure for the variant", async () => {
    await pay("#purchase");
    await follow("Analytics");
    await charted("Active players", "1");
    await charted("New players", "1");
    await charted("Revenue in USD (sandbox)", "9.98");
    await charted("Day 1 retention", "no data yet");
    await pictures("analytics", "Analytics");

    await control("Experiment").selectOption("pack_price@1");
    await charted(`Exposed players · ${variant}`, "1");
    await charted(`Revenue in USD (sandbox) · ${variant}`, "4.99");
    await open(`analytics?${new URLSearchParams({ experiment: HOSTILE })}`);
    await see("Nothing to show.");
  });

  // The clock of `dev` cannot be advanced, so this test supplies the counts.
  it("leaves unfinished days out of the retention, and keeps currencies apart", async () => {
    const variants = { cheap: history(40), "<b>control</b>": history(25) };
    const result = { first_day_ms: Date.UTC(2026, 0), experiments: ["long@1"], variants };
    await page.route("**/analytics.daily/invoke", (route) => route.fulfill({ json: { result } }));
    await open("analytics?experiment=long@1");
    await charted("Day 1 retention · cheap", "40%");
    await charted("Day 30 retention · <b>control</b>", "145 of 2,900 returned");
    await charted("Revenue in EUR · cheap", "2,000.00");
    await see("Purchases without a price: 2.");
    await pictures("analytics-variants", "Active players · cheap");
    await control("Currency").selectOption("JPY");
    await charted("Revenue in JPY · cheap", "42,000.00");
  });

  it("charts the selected event, and lists the totals of all", async () => {
    const events = [{ name: "won", totals: { cheap: 180, control: 120 } }, { name: "lost", totals: { cheap: 60, control: 0 } }];
    await page.route("**/analytics.daily/invoke", (route) => {
      const event = route.request().postDataJSON().arguments.event ?? "won";
      const totals = Object.entries(events.find((it) => it.name === event)?.totals ?? {});
      const days = (/** @type {number} */ total) => history(1).map((day) => ({ ...day, events: { [event]: total / 60 } }));
      const variants = Object.fromEntries(totals.map(([name, total]) => [name, days(total)]));
      return route.fulfill({ json: { result: { first_day_ms: 0, experiments: ["short@1"], variants, event, events } } });
    });
    await open("analytics?experiment=short@1");
    await charted("Event won · control", "120");
    await listed("lost 60 0");
    await control("Event").selectOption("lost");
    await charted("Event lost · cheap", "60");
    await pictures("analytics-events", "Events in 60 days");
  });
});
