// @ts-check
/** Two players on the page of `linkstead new --language none`, as tabs of one browser. */

import assert from "node:assert/strict";

import { savePicture } from "../browser/pictures.js";

/** @import { BrowserContext, Page } from "playwright-core" */

const PAGE = "http://127.0.0.1:7780/web/";
const MARKUP = "<img src=x onerror=alert(1)>";

/** @param {Page} tab @param {string} selector @param {string | RegExp} hasText */
export const shows = (tab, selector, hasText) => tab.locator(selector, { hasText }).waitFor();
/** @param {Page} tab @param {string} name */
export const press = (tab, name) => tab.getByRole("button", { name, exact: true }).click();
/** @param {Page} tab @param {string} text of the row */
const pressInRow = (tab, text) => tab.locator("li", { hasText: text }).getByRole("button").click();

/** @param {Page} tab @param {string} form @param {string} text */
export async function submit(tab, form, text) {
  await shows(tab, "#state", "online");
  await tab.locator(`${form} input`).fill(text);
  await tab.locator(`${form} button`).click();
}

/** Opens tabs, which log in as new guests. @param {BrowserContext} context */
export function openTabs(context, count = 2) {
  const open = async () => {
    const tab = await context.newPage();
    await tab.goto(PAGE);
    await shows(tab, "#goods", "100 coins");
    return tab;
  };
  return Promise.all(Array.from({ length: count }, open));
}

/** The players become friends, chat, buy, and claim two quests. @param {Page[]} tabs */
export async function meet([ann, bob]) {
  await submit(ann, "#rename", "Ann");
  await submit(bob, "#rename", "Bob");
  await shows(ann, "#name", "Ann");
  await shows(bob, "#name", "Bob");

  await submit(ann, "#befriend", "Bob");
  await press(bob, "Accept");
  await shows(ann, "#friends", "Bobonline");
  await shows(bob, "#friends", "Annonline");

  await submit(ann, "#chat", MARKUP);
  await shows(bob, "#lines", `Ann${MARKUP}`);
  await submit(bob, "#chat", "Nice try. Shall we play?");
  await shows(ann, "#lines", "BobNice try.");

  await pressInRow(ann, "1 crown");
  await shows(ann, "#notice", "too little");
  await pressInRow(ann, "30 coins");
  await shows(ann, "#goods", "70 coins1 hat");
  await pressInRow(ann, "Buy something");
  await shows(ann, "#goods", "90 coins");
  await pressInRow(ann, "Make a friend");
  await shows(ann, "#goods", "130 coins");
}

/** Starts a match from the queue. Returns the tabs by seat. @param {Page[]} tabs */
export async function queue(tabs) {
  await Promise.all(tabs.map((tab) => press(tab, "Find a match")));
  return bySeat(tabs);
}

/** Starts a match from a lobby. Returns the tabs by seat. @param {Page[]} tabs */
export async function invite(tabs) {
  await press(tabs[0], "Invite by code");
  await shows(tabs[0], "#code", /\w/);
  await submit(tabs[1], "#join", await tabs[0].locator("#code").innerText());
  await press(tabs[0], "Start");
  return bySeat(tabs);
}

/** Returns to the lobby of the last match, and starts another. @param {Page[]} tabs the leader first */
export async function playAgain(tabs) {
  for (const tab of tabs.toReversed()) await press(tab, "Play again");
  await press(tabs[1], "Ready");
  await shows(tabs[0], "#waiting-for", /\(ready\)$/);
  await press(tabs[0], "Start");
  return bySeat(tabs);
}

/** @param {Page[]} tabs */
async function bySeat(tabs) {
  await Promise.all(tabs.map((tab) => shows(tab, "#turn", /Your turn|is thinking/)));
  return (await tabs[0].locator("#turn").innerText()).includes("Your turn") ? tabs : tabs.toReversed();
}

/** Plays these cells in turn, and expects each on both boards. @param {Page[]} tabs @param {number[]} cells */
async function move(tabs, cells) {
  for (const [turn, cell] of cells.entries()) {
    await press(tabs[turn % 2], `Cell ${cell}: free`);
    await Promise.all(tabs.map((tab) => tab.getByLabel(`Cell ${cell}: ${"XO"[turn % 2]}`).waitFor()));
  }
}

/** The first seat wins through a reload and an interruption, and both get a score. @param {Page[]} tabs @param {() => Promise<void>} interrupt */
export async function playThrough(tabs, interrupt) {
  const [first, second] = tabs;
  await move(tabs, [1, 5]);
  await second.reload();
  await second.getByLabel("Cell 5: O").waitFor();
  await move(tabs, [2, 9]);

  await interrupt();
  await press(second, "Wave");
  await shows(first, "#notice", "waves");
  await move(tabs, [3]);
  await shows(first, "#turn", "You won");
  await shows(second, "#turn", "You lost");

  const [winner, loser] = await Promise.all(tabs.map((tab) => tab.locator("#name").innerText()));
  for (const tab of tabs) {
    assert.deepEqual(await tab.locator("#cells button").allTextContents(), ["X", "X", "X", "", "O", "", "", "", "O"]);
    await shows(tab, "#ranks", `1. ${winner}1002. ${loser}20`);
  }

  await savePicture(first, "ready-server.png", { fullPage: true });
  await pressInRow(second, "Play a game today");
  await shows(second, "#quests", "Play a game today25 coinsDone");
}

/** The first seat leaves, so the other wins. @param {Page[]} tabs */
export async function resign([first, second]) {
  await press(first, "Leave");
  await shows(first, "#turn", "You left");
  await shows(second, "#turn", "You won");
}
