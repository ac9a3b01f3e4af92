/**
 * Measures the time from saving a handler until the playground shows its new reply, under `dev --watch`.
 * Usage: node measure-watch.js PROJECT [SAVES], with a project from `linkstead new`. The first build is not measured.
 */

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { Process, after, browser } from "./cluster.js";

const TARGET_S = 5;
const REPLY = "Ok(Balance { coins: purse.coins })";

const [cwd, saves = "5"] = process.argv.slice(2);
if (!cwd || !(Number(saves) >= 1)) throw new Error("usage: node measure-watch.js PROJECT [SAVES]");
const file = join(cwd, "src/mine.rs");
const source = readFileSync(file, "utf8");
if (!source.includes(REPLY)) throw new Error(`${file} lacks "${REPLY}"; use a new project`);

/** Runs in the page. Presses Send whenever the first player is online and idle. @param {number} coins */
function hasReply(coins) {
  const card = document.querySelector(".card");
  if (card?.textContent?.includes(`coins: ${coins}`)) return true;
  if (card?.querySelector("[data-state=open]") && !card.querySelector(".outcome:not(:has(strong))")) {
    document.getElementById("submit")?.click();
  }
  return false;
}

/**
 * Returns the seconds of one save.
 * @param {import("playwright-core").Page} page @param {Process} watcher @param {number} coins
 */
async function measure(page, watcher, coins) {
  watcher.seen.length = 0;
  const stopped = new Promise((resolve) => watcher.waiting.push({ text: "stopped", resolve }));
  const failed = new Promise((resolve) => watcher.waiting.push({ text: "watch: failed", resolve }));
  const began = performance.now();
  writeFileSync(file, source.replace(REPLY, `Ok(Balance { coins: ${coins} })`));

  // Requests during the build would slow it down.
  await Promise.race([stopped, failed, watcher.ended]);
  await page.waitForFunction(hasReply, coins, { polling: 50 });
  const seconds = Math.round((performance.now() - began) / 10) / 100;

  const line = await watcher.line("the new build is running");
  const parts = { build_s: Number(after(line, "built in")), restart_s: Number(after(line, "restarted in")) };
  console.log(JSON.stringify({ kind: "save", seconds, ...parts }));
  return seconds;
}

execFileSync("cargo", ["run", "--", "version"], { cwd, stdio: ["ignore", "ignore", "inherit"] });
const records = mkdtempSync(join(tmpdir(), "linkstead-watch-"));
const chromium = await browser();
const watcher = new Process("cargo", ["run", "--", "dev", "--watch", "--base-port", "0", "--data-dir", records], { cwd });
try {
  await watcher.line("waiting for a save");
  const page = await chromium.context.newPage();
  await page.goto(after(await watcher.line("playground:"), "playground:"));
  await page.locator(".card [data-state=open]").first().waitFor();

  const times = [];
  for (let save = 1; save <= Number(saves); save++) {
    // The time of an edit, in which the cluster and the browser become idle.
    await sleep(3000);
    times.push(await measure(page, watcher, 1_000_000 + save));
  }
  const max = Math.max(...times);
  console.log(JSON.stringify({ kind: "target", min_s: Math.min(...times), max_s: max, target_s: TARGET_S, met: max <= TARGET_S }));
} finally {
  await watcher.end();
  writeFileSync(file, source);
  await chromium.close();
  rmSync(records, { recursive: true });
}
