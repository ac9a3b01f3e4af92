// @ts-check
/** Works on examples/football, whose room has a world of a physics package. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { browser, freePort, after as wordAfter } from "../browser/cluster.js";
import { shows } from "./server-players.js";
import { exampleProject } from "./typescript-project.js";

const { run, prepare } = exampleProject("football");

it("npm test passes", async () => {
  assert.match(await run("npm test"), /pass 1\b/);
});

it("two browsers play through a kill, and each reward is paid once", async (test) => {
  const { defer, start, edit } = prepare(test);
  const chromium = await browser();
  defer(chromium.close);

  const listen = `127.0.0.1:${await freePort()}`;
  edit("web/gateways.json", "127.0.0.1:7711", listen);
  const pages = start("linkstead", ["dev", "--base-port=0", "--controls=0", "--data-dir=pages"]);
  const page = wordAfter(await pages.line("page:"), "page:");

  const ports = ["linkd.listen", "node.ops", "control.http.listen"].map((key) => `${key}=127.0.0.1:0`);
  const serve = () => start("linkstead", ["serve", ...[`linkd.ws_listen=${listen}`, ...ports].map((it) => `--set=${it}`)]);
  const server = serve();
  await server.line(" ready");

  const tabs = [await chromium.context.newPage(), await chromium.context.newPage()];
  await Promise.all(tabs.map((tab, at) => tab.goto(`${page}?player${at}`)));
  await Promise.all(tabs.map((tab) => tab.click("#enter")));
  await Promise.all(tabs.map((tab) => shows(tab, "#status", "You are")));
  const [blue, orange] = (await tabs[0].textContent("#status"))?.includes("blue") ? tabs : tabs.toReversed();

  // Orange leaves its goal open, and blue runs straight at it.
  await orange.keyboard.down("ArrowDown");
  await blue.keyboard.down("ArrowRight");
  await shows(blue, "#score", "1 : 0");
  await server.end("SIGKILL");
  await shows(blue, "#status", "Reconnecting");
  await serve().line(" ready");

  await Promise.all([shows(blue, "#status", "You won!"), shows(orange, "#status", "You lost"), shows(blue, "#coins", "65 coins")]);
  await Promise.all(tabs.map((tab) => tab.reload()));
  await Promise.all(tabs.map((tab) => shows(tab, "#coins", "coins")));
  assert.deepEqual([await blue.textContent("#coins"), await orange.textContent("#coins")], ["65 coins", "0 coins"]);
});
