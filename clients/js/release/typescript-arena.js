// @ts-check
/** The steps of the tests that play the game of `--template arena` in browsers. */

import { once } from "node:events";
import { connect, createServer } from "node:net";

import { until } from "./rolling.js";

/** @import { Page } from "playwright-core" */

/** Returns a server that passes TCP on, and delays each direction. @param {string} address @param {number} delayMs */
export async function startDelay(address, delayMs) {
  const [host, port] = address.split(":");
  const server = createServer({ noDelay: true }, (inner) => {
    const outer = connect({ host, port: Number(port), noDelay: true });
    for (const [from, to] of [[inner, outer], [outer, inner]]) {
      from.on("data", (data) => setTimeout(() => to.write(data), delayMs));
      from.on("close", () => setTimeout(() => to.destroy(), delayMs));
      from.on("error", () => {});
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { address: `127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`, stop: () => void server.close() };
}

/** @param {Page} tab */
export const score = async (tab) => Number(/You: (\d+)/.exec((await tab.textContent("#scores")) ?? "")?.[1] ?? 0);

/** Both ships start on one line, so a pilot who aims at the other's start hits it. @param {Page} tab */
async function aim(tab) {
  await tab.locator("#scores li").nth(1).waitFor();
  const isLeft = (await tab.textContent("#scores li"))?.startsWith("You");
  const field = await tab.locator("#field").boundingBox();
  if (!field) throw new Error("the page has no field");
  await tab.mouse.move(field.x + (field.width * (isLeft ? 880 : 80)) / 960, field.y + field.height / 10);
  return isLeft ? "KeyD" : "KeyA";
}

/** Flies towards the other ship until it is in range, and shoots it down once. @param {Page} tab */
export async function shootDown(tab) {
  const key = await aim(tab);
  const before = await score(tab);
  await tab.keyboard.down("Space");
  await until("a ship to be shot down", async () => {
    if (before === 0) await tab.keyboard.press(key, { delay: 150 });
    return (await score(tab)) > before;
  });
  await tab.keyboard.up("Space");
}
