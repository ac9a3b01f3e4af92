// @ts-check
/** Three players in the action game of `linkstead new --language none`. They use only what a person sees and presses. */

import assert from "node:assert/strict";

import { PATIENCE } from "../browser/cluster.js";
import { savePicture } from "../browser/pictures.js";
import { press, shows, submit } from "./server-players.js";

/** @import { Page } from "playwright-core" */

// Names are unique, and the players of `meet` are in the same store.
const NAMES = ["Dee", "Eli", "Fay"];

/**
 * The round goes on with the same scores after a crash of the host's page, a crash of the server, and a hidden host.
 * @param {Page[]} tabs
 * @param {{ kill(): Promise<unknown>, restart(): Promise<unknown> }} server
 */
export async function playOrbs(tabs, server) {
  const [host, ...others] = tabs;
  await begin(tabs);
  for (const tab of tabs) await collect(tab);
  await savePictures(others[0]);

  await keepsScores(others, async () => {
    // A closed page would become hidden first, and hand over.
    const session = await host.context().newCDPSession(host);
    session.send("Page.crash").catch(() => {});
    await Promise.all(others.map((tab) => shows(tab, "#scores", "Deeaway")));
  });

  await keepsScores(others, async () => {
    await server.kill();
    await Promise.all(others.map((tab) => shows(tab, "#state", "reconnecting")));
    await server.restart();
    await Promise.all(others.map((tab) => shows(tab, "#state", "online")));
  });

  // A headless browser hides no page.
  const [leading, following] = (await others[0].locator("#scores").textContent())?.includes("Youhost") ? others : others.toReversed();
  await leading.evaluate(() => {
    Object.defineProperty(document, "hidden", { value: true });
    document.dispatchEvent(new Event("visibilitychange"));
  });
  await shows(following, "#scores", "Youhost");

  await press(following, "Leave");
  await shows(following, "#clock", "You left");
}

/** Two players start a lobby's match, and the third joins it later. @param {Page[]} tabs */
async function begin(tabs) {
  const [host, second, late] = tabs;
  await Promise.all(tabs.map((tab, at) => submit(tab, "#rename", NAMES[at])));
  await Promise.all(tabs.map((tab, at) => shows(tab, "#name", NAMES[at])));
  await press(host, "Orbs");
  await press(host, "Invite by code");
  await shows(host, "#code", /\w/);
  await submit(second, "#join", await host.locator("#code").innerText());
  await press(host, "Start");
  await shows(second, "#scores", "Deehost");

  await submit(late, "#join", await host.locator("#late-code").innerText());
  await shows(late, "#scores", "Deehost");
}

/** The clock goes on with the same scores after `interrupt`, and each player scores again. @param {Page[]} tabs @param {() => Promise<void>} interrupt */
async function keepsScores(tabs, interrupt) {
  // The ships come to rest meanwhile, and no orb appears near a ship.
  await playFor(tabs, 3);
  const before = await scores(tabs[0]);
  assert.ok(before.some((score) => score > 0));

  await interrupt();
  await playFor(tabs, 2);
  for (const tab of tabs) assert.deepEqual(await scores(tab), before);
  for (const tab of tabs) await collect(tab);
}

/** @param {Page} tab */
const scores = async (tab) => (await tab.locator("#scores b").allTextContents()).map(Number);

/** Waits until the leader has counted down these seconds on every page. @param {Page[]} tabs @param {number} seconds */
async function playFor(tabs, seconds) {
  const target = parseInt(await tabs[0].locator("#clock").innerText()) - seconds;
  const isReached = (/** @type {number} */ target) => parseInt(document.querySelector("#clock")?.textContent ?? "") <= target;
  await Promise.all(tabs.map((tab) => tab.waitForFunction(isReached, target)));
}

/** Holds the mouse on an orb until the player's score rises. @param {Page} tab */
async function collect(tab) {
  const own = tab.locator("#scores li", { hasText: "You" }).locator("b");
  const before = Number(await own.innerText());
  const deadline = performance.now() + PATIENCE;

  while (Number(await own.innerText()) <= before) {
    assert.ok(performance.now() < deadline, "the player's ship collects no orb");
    const orb = await tab.locator("#field").evaluate(findOrb);
    if (!orb) continue;
    await tab.mouse.move(orb.x, orb.y);
    await tab.mouse.down();
  }
  await tab.mouse.up();
}

/** Returns the position in the window of the topmost orb, by its colour. It runs in the page. @param {HTMLCanvasElement} canvas */
function findOrb(canvas) {
  const { data } = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d")).getImageData(0, 0, canvas.width, canvas.height);
  const at = new Uint32Array(data.buffer).indexOf(0xff4ad2ff);
  const { x, y, width } = canvas.getBoundingClientRect();
  const scale = width / canvas.width;
  return at < 0 ? null : { x: x + (at % canvas.width) * scale, y: y + (at / canvas.width) * scale };
}

/** @param {Page} tab */
async function savePictures(tab) {
  if (!process.env.PICTURES) return;
  await savePicture(tab, "action-wide.png", { fullPage: true });
  await tab.setViewportSize({ width: 390, height: 844 });
  await savePicture(tab, "action-narrow.png");
}
