// @ts-check
/**
 * Takes the manual's screenshots of the templates' pages, the playground and the console. After a debug build:
 *
 *     PICTURES=docs/images node clients/js/release/manual-pictures.js
 */

import { it } from "node:test";

import { browser, freePort, after as wordAfter } from "../browser/cluster.js";
import { savePicture } from "../browser/pictures.js";
import { press, queue, shows, submit } from "./server-players.js";
import { shootDown } from "./typescript-arena.js";
import { newProject } from "./typescript-project.js";

/** @import { Page } from "playwright-core" */

const gold = newProject();
const arena = newProject(["--template", "arena"]);

/**
 * Runs `dev` in a project, and opens its page for two players.
 * @param {import("node:test").TestContext} test @param {typeof gold} project @param {string} [folder] below the project
 */
async function play(test, project, folder = ".") {
  const { defer, start, edit } = project.prepare(test);
  const chromium = await browser();
  defer(chromium.close);

  const listen = `127.0.0.1:${await freePort()}`;
  edit(`${folder}/web/gateways.json`, "127.0.0.1:7711", listen);
  const flags = ["--base-port=0", "--web=127.0.0.1:0", `--set=linkd.ws_listen=${listen}`];
  const dev = start("sh", ["-c", `cd ${folder} && exec linkstead dev ${flags.join(" ")}`]);
  const page = wordAfter(await dev.line("page:"), "page:");

  const tabs = [await chromium.context.newPage(), await chromium.context.newPage()];
  for (const tab of tabs) await tab.setViewportSize({ width: 1200, height: 720 });
  await Promise.all([tabs[0].goto(page), tabs[1].goto(`${page}?bob`)]);
  return { dev, tabs };
}

/** @param {Page} tab @param {string} link that creates the first administrator */
async function openConsole(tab, link) {
  await tab.goto(link);
  await tab.getByLabel("Name", { exact: true }).fill("ann");
  for (const field of await tab.locator("input[type=password]").all()) await field.fill("correct horse battery");
  await tab.keyboard.press("Enter");
}

it("the game of files, and its console", async (test) => {
  await gold.run("linkstead new my-game --language none");
  const { dev, tabs } = await play(test, gold, "my-game");
  const [ann, bob] = tabs;
  await submit(ann, "#rename", "Ann");
  await submit(bob, "#rename", "Bob");
  await shows(bob, "#name", "Bob");
  await submit(ann, "#befriend", "Bob");
  await press(bob, "Accept");
  await submit(bob, "#chat", "Shall we play?");

  const [first, second] = await queue(tabs);
  await press(first, "Cell 5: free");
  await press(second, "Cell 1: free");
  await ann.getByLabel("Cell 1: O").waitFor();
  await savePicture(ann, "template-files.png");

  await openConsole(bob, wordAfter(await dev.line("set-up:"), "set-up:"));
  await bob.getByRole("link", { name: "Players" }).first().click();
  await bob.getByRole("link", { name: "Ann", exact: true }).click();
  await bob.getByRole("button", { name: "Send mail" }).waitFor();
  await bob.waitForLoadState("networkidle");
  await savePicture(bob, "console-player.png");
});

it("the TypeScript game, and its playground", async (test) => {
  const { dev, tabs } = await play(test, gold);
  const [ann] = tabs;
  await shows(ann, "#goods", "nothing");
  for (const coins of [10, 20, 30]) await ann.click("#dig").then(() => shows(ann, "#goods", `${coins} coins`));
  await savePicture(ann, "template-typescript.png");

  await ann.goto(wordAfter(await dev.line("playground:"), "playground:"));
  await ann.locator("[data-state=open]").nth(1).waitFor();
  await ann.keyboard.press("/");
  await ann.keyboard.type("Mine");
  await press(ann, "Mine.dig");
  await ann.getByLabel("all players", { exact: true }).check();
  await press(ann, "Send");
  await ann.locator(".outcome:has(strong)").nth(1).waitFor();
  await savePicture(ann, "playground.png");
});

it("the console's overview", async (test) => {
  const { dev, tabs } = await play(test, gold);
  const operator = await tabs[0].context().newPage();
  await operator.setViewportSize({ width: 1200, height: 780 });
  await openConsole(operator, wordAfter(await dev.line("set-up:"), "set-up:"));
  await operator.getByText("Players online").first().waitFor();

  // The charts get a sample every 2 seconds, so the players dig for half a minute.
  for (const end = Date.now() + 30_000; Date.now() < end; ) {
    for (const tab of tabs) await tab.dispatchEvent("#dig", "click");
    await operator.waitForTimeout(100);
  }
  await savePicture(operator, "console.png");
});

it("the arena", async (test) => {
  const { tabs } = await play(test, arena);
  await Promise.all(tabs.map((tab) => tab.locator("#launch:enabled").click()));
  await shootDown(tabs[0]);
  // The ship that was shot down has returned by then.
  await tabs[0].waitForTimeout(4000);
  await savePicture(tabs[0], "template-arena.png");
});
