// @ts-check
/** The packed client in a Vite project: its types, the conformance suite, and the quick start in Chromium. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, it } from "node:test";

import { CARDS, LINKSTEAD, PATIENCE, Process, TAVERN, after as wordAfter, browser, freePort, root } from "./cluster.js";

const project = mkdtempSync(join(tmpdir(), "linkstead-consumer-"));
const programs = dirname(LINKSTEAD);
const game = join(project, "my-game");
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
  const blocks = page.replaceAll('"ws://127.0.0.1:7711"', "location.hash.slice(1)").split("```ts\n").slice(1);
  const [guest, chat] = blocks.map((block) => block.split("```")[0]);
  writeFileSync(join(project, "guest.ts"), guest);
  writeFileSync(join(project, "chat.ts"), chat);
  writeFileSync(join(project, "main.ts"), 'void (location.search ? import("./chat.js") : import("./guest.js"));');
  run(LINKSTEAD, ["new", game, "--language", "none"]);
  writeFileSync(join(project, "game.ts"), run(LINKSTEAD, ["types", "ts"], game));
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
  const driver = [process.execPath, "--no-warnings", "out/driver.js"];
  console.log(run(join(programs, "conformance"), ["--transport", "ws", "--row", "TypeScript", "--", ...driver]));
});

it("the guide builds with Vite, chats and keeps its guest", async (test) => {
  run(VITE, ["build"]);
  const port = String(await freePort());
  const server = new Process(VITE, ["preview", "--host", "127.0.0.1", "--port", port, "--strictPort"], { cwd: project });
  test.after(() => server.end());
  const dev = new Process(LINKSTEAD, ["dev", "--base-port", "0", "--controls", "0", "--web", "off"], { cwd: game });
  test.after(() => dev.end("SIGKILL"));
  const chromium = await browser();
  test.after(() => chromium.close());
  await server.line("127.0.0.1");
  const gateway = `ws://${wordAfter(await dev.line(" ws "), " ws ")}`;
  await dev.line("stop:");

  const page = await chromium.context.newPage();
  await page.goto(`http://127.0.0.1:${port}/?chat#${gateway}`);
  for (const text of ["refused: join the room first", "received: hello"]) await page.getByText(text).waitFor({ timeout: PATIENCE });

  await page.goto(`http://127.0.0.1:${port}/#${gateway}`);
  const greeting = () => page.getByText(/logged in as \S/).innerText({ timeout: PATIENCE });
  const first = await greeting();
  await page.reload();
  assert.equal(await greeting(), first);
});
