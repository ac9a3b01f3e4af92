// @ts-check
/** The packed client in a Vite project: its types, the conformance suite, and the quick start in Chromium. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, it } from "node:test";

import { CARDS, Cluster, PATIENCE, Process, TAVERN, after as wordAfter, browser, freePort, root } from "./cluster.js";

const project = mkdtempSync(join(tmpdir(), "linkstead-consumer-"));
const programs = dirname(TAVERN);
const [TSC, VITE] = ["tsc", "vite"].map((name) => join(project, "node_modules/.bin", name));

/** Returns the output of a command that must succeed. @param {string} program @param {string[]} args */
function run(program, args, cwd = project) {
  const { status, stdout, stderr, error } = spawnSync(program, args, { cwd, encoding: "utf8" });
  assert.equal(status, 0, `${program} ${args.join(" ")}: ${error ?? stdout + stderr}`);
  return stdout;
}

before(() => {
  cpSync(join(root, "clients/js/test/consumer"), project, { recursive: true });
  const page = readFileSync(join(root, "docs/guides/typescript.md"), "utf8");
  const [guest, chat] = page.split("```ts\n").slice(1).map((block) => block.split("```")[0]);
  writeFileSync(join(project, "guest.ts"), guest.replace('"ws://127.0.0.1:7711"', "location.hash.slice(1)"));
  writeFileSync(join(project, "chat.ts"), chat);
  writeFileSync(join(project, "main.ts"), 'void (location.hash ? import("./guest.js") : import("./chat.js"));');
  writeFileSync(join(project, "cards.ts"), run(CARDS, ["types", "ts"]));
  writeFileSync(join(project, "index.html"), '<!doctype html><script type="module" src="/main.ts"></script>');
  writeFileSync(join(project, "tavern.ts"), run(TAVERN, ["types", "ts"]));
  writeFileSync(join(project, "conformance.ts"), run(join(programs, "conformance-game"), ["types", "ts"]));
  const packed = run("npm", ["pack", "--silent", "--pack-destination", project], join(root, "clients/js"));
  run("npm", ["install", "--no-progress", "--prefer-offline", `./${packed.trim()}`]);
  run(TSC, ["-p", "."]);
});

after(() => rmSync(project, { recursive: true, force: true }));

it("the packed client passes the conformance suite", () => {
  const driver = [process.execPath, "--experimental-websocket", "--no-warnings", "out/driver.js"];
  console.log(run(join(programs, "conformance"), ["--transport", "ws", "--row", "TypeScript", "--", ...driver]));
});

it("the guide builds with Vite, chats and keeps its guest", async (test) => {
  run(VITE, ["build"]);
  const port = String(await freePort());
  const server = new Process(VITE, ["preview", "--host", "127.0.0.1", "--port", port, "--strictPort"], { cwd: project });
  test.after(() => server.end());
  const cluster = await Cluster.start();
  test.after(() => cluster.stop());
  const chromium = await browser();
  test.after(() => chromium.close());
  await server.line("127.0.0.1");
  const page = await chromium.context.newPage();
  await page.goto(`http://127.0.0.1:${port}/?gateway=ws://${cluster.gateway}`);
  for (const text of ["ann: hello", "enter the cellar first"]) await page.getByText(text).waitFor({ timeout: PATIENCE });

  const cards = new Process(CARDS, ["dev", "--base-port", "0", "--controls", "0", "--web", "off"], { cwd: project });
  test.after(() => cards.end("SIGKILL"));
  await cards.line("the cluster is up");
  await page.goto(`http://127.0.0.1:${port}/#ws://${wordAfter(await cards.line("linkd-1"), " ws ")}`);
  const greeting = () => page.getByText(/logged in as \S/).innerText({ timeout: PATIENCE });
  const first = await greeting();
  await page.reload();
  assert.equal(await greeting(), first);
});
