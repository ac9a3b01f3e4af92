// @ts-check
/**
 * Installs the packages of `./release.sh --programs` outside the checkout, with no Rust on the PATH, and plays the game of
 * `linkstead new --language none`. It uses the default ports, as a new user does. It prints its times, and asserts none.
 */

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, delimiter, join, resolve } from "node:path";
import { after, before, it } from "node:test";

import { PATIENCE, Process, browser, freePort, root } from "../browser/cluster.js";
import { startPostgres } from "../browser/postgres.js";
import { startServices } from "../browser/processes.js";
import { deferrer, until } from "./rolling.js";
import { playOrbs } from "./server-orbs.js";
import { invite, meet, openTabs, playAgain, playThrough, queue, resign, shows } from "./server-players.js";

/** @import { TestContext } from "node:test" */

const PACKAGES = resolve(root, process.env.CARGO_TARGET_DIR ?? "target", "programs");
/** The only programs on the PATH, apart from the installed ones. */
const TOOLS = ["gzip", "node", "npm", "npx", "script", "sh", "tar"];
/** Few enough for a busy machine. */
const BOTS = ["dev", "--base-port=0", "--web=off", "--bots=5", "--seconds=2"];

const home = mkdtempSync(join(tmpdir(), "linkstead-server-"));
const game = join(home, "my-game");
const archive = readdirSync(PACKAGES).find((name) => name.endsWith(".tar.gz")) ?? "";
const tools = join(home, "tools");
const env = {
  HOME: home,
  PATH: [join(home, basename(archive, ".tar.gz")), tools].join(delimiter),
  // The browser takes the cores, and the game must not refuse requests for that.
  LINKSTEAD_PROVIDER__OVERLOAD__THRESHOLD: "2s",
  LINKSTEAD_PROVIDER__OVERLOAD__OVERLOAD: "4s",
};

before(() => {
  execFileSync("sha256sum", ["--check", "--quiet", "SHA256SUMS"], { cwd: PACKAGES });
  mkdirSync(tools);
  for (const tool of TOOLS) {
    symlinkSync(execFileSync("sh", ["-c", `command -v ${tool}`], { encoding: "utf8" }).trim(), join(tools, tool));
  }
});
after(() => rmSync(home, { recursive: true, force: true }));

/** Returns the output of a command that must have this exit code. @param {string[]} command */
function run([program, ...args], { cwd = game, status = 0, variables = env } = {}) {
  const ended = spawnSync(program, args, { cwd, env: variables, encoding: "utf8", timeout: 4 * PATIENCE });
  const output = `${ended.stdout}${ended.stderr}`;
  assert.equal(ended.status, status, `${program} ${args.join(" ")}: ${ended.error ?? output}`);
  return output;
}

/** Returns a browser, and a function that starts a program in the game's folder. All end with the test. @param {TestContext} test */
async function prepare(test) {
  const defer = deferrer(test);
  const chromium = await browser();
  defer(chromium.close);
  chromium.context.setDefaultTimeout(2 * PATIENCE);

  /** @type {string[]} */
  const faults = [];
  chromium.context.on("weberror", (fault) => faults.push(fault.error().message));
  test.after(() => assert.deepEqual(faults, []));

  /** @param {string} program @param {string[]} args */
  function start(program, args) {
    const started = new Process(basename(program), args, { cwd: game, env });
    defer(() => started.end("SIGKILL"));
    return started;
  }
  return { context: chromium.context, defer, start };
}

/** @param {TestContext} test @param {string} what @param {number} began @param {number} targetSeconds */
function report(test, what, began, targetSeconds) {
  test.diagnostic(`${what}: ${((performance.now() - began) / 1000).toFixed(1)} s; the target is ${targetSeconds} s`);
}

it("three commands lead to a match, and the game survives kill -9", async (test) => {
  const { context, start } = await prepare(test);
  const dev = () => start("linkstead", ["dev"]);

  const began = performance.now();
  run(["tar", "-xzf", join(PACKAGES, archive)], { cwd: home });
  run(["linkstead", "new", "my-game", "--language", "none"], { cwd: home });
  const server = dev();
  await server.line("page:");
  const tabs = await openTabs(context);
  const seats = await queue(tabs);
  report(test, "from the archive to two browsers in a match", began, 10);

  assert.doesNotMatch(run(["linkstead", "data", "check"]), /warning/i);
  assert.equal(run(["linkstead", "schema"]), readFileSync(join(game, "game.schema.json"), "utf8"));

  await meet(tabs);
  await playThrough(seats, async () => {
    await server.end("SIGKILL");
    await Promise.all(tabs.map((tab) => shows(tab, "#state", "reconnecting")));
    await dev().line("page:");
  });
  await shows(tabs[0], "#goods", "1 hat");
  await resign(await invite(tabs));
  await resign(await playAgain(tabs));
});

it("a game that a player hosts outlives that player and the server", async (test) => {
  const { context, start } = await prepare(test);
  const dev = () => start("linkstead", ["dev"]);
  const server = dev();
  await server.line("page:");

  await playOrbs(await openTabs(context, 3), { kill: () => server.end("SIGKILL"), restart: () => dev().line("page:") });
});

it("dev --watch applies a saved game.toml, and keeps it after a mistake", async (test) => {
  const { context, defer, start } = await prepare(test);
  const file = join(game, "game.toml");
  const original = readFileSync(file, "utf8");
  defer(() => writeFileSync(file, original));

  const server = start("linkstead", ["dev", "--watch"]);
  // The watcher's child must have freed the ports before the next test.
  defer(() => server.end("SIGTERM"));
  await server.line("waiting for a save");
  const [tab] = await openTabs(context);

  const began = performance.now();
  writeFileSync(file, original.replace("coins = 100\n", "coins = 777\n"));
  await server.line("the new version is running");
  report(test, "from a saved game.toml to the new version", began, 2);

  const expectNewGuest = async () => {
    await tab.evaluate(() => sessionStorage.clear());
    await tab.reload();
    await shows(tab, "#goods", "777 coins");
  };
  await expectNewGuest();
  report(test, "from that save to its goods on a new guest's page", began, 2);

  appendFileSync(file, "mistake = true\n");
  await server.line("the previous version is running");
  await expectNewGuest();
});

it("the same folder runs under serve", async (test) => {
  const { context, start } = await prepare(test);
  rmSync(join(game, "data"), { recursive: true });
  const serve = () => start("linkstead", ["serve"]);

  run(["linkstead", "types", "js", "--out", "web/game.js"]);
  const server = serve();
  await Promise.all([server.line(" ready"), start("linkstead", ["web"]).line("page:")]);

  const tabs = await openTabs(context);
  await meet(tabs);
  await playThrough(await queue(tabs), async () => {
    await server.end("SIGKILL");
    await Promise.all(tabs.map((tab) => shows(tab, "#state", "reconnecting")));
    await serve().line(" ready");
  });
});

it("on two providers, a match outlives its host", async (test) => {
  const { context, defer, start } = await prepare(test);
  const postgres = await startPostgres();
  defer(postgres.stop);

  const { linkd, provider } = await startServices(start, postgres.url, ["linkd.auth=module", "linkd.ws_listen=127.0.0.1:7711"]);
  const ops = [await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
  const providers = ops.map((address, at) => provider("linkstead", at + 1, [`node.ops=${address}`]));
  await Promise.all([linkd, ...providers].map((node) => node.line(" ready")));
  await start("linkstead", ["web"]).line("page:");

  const tabs = await openTabs(context);
  await meet(tabs);
  await playThrough(await queue(tabs), async () => {
    const [{ matches }] = JSON.parse(run(["linkstead", "match", "list", "--json", "--ops", ops[0]]));
    await providers[["game-1", "game-2"].indexOf(matches[0].node)].end("SIGKILL");
  });
});

it("the npm packages run the program", async (test) => {
  const cwd = join(home, "with npm");
  const project = join(cwd, "my-game");
  const variables = { ...env, PATH: [join(cwd, "node_modules/.bin"), tools].join(delimiter) };
  const tarballs = readdirSync(join(PACKAGES, "npm")).map((name) => join(PACKAGES, "npm", name));
  mkdirSync(cwd);
  run(["npm", "install", "--offline", "--ignore-scripts", "--prefix", ".", ...tarballs], { cwd, variables });

  // Where nothing is installed, npx takes a command's name for the package, and `linkstead` is the client.
  const [, documented] = readFileSync(join(root, "deploy/npm/README.md"), "utf8").match(/^npx (.* new .*)$/m) ?? [];
  assert.match(documented, /^--package linkstead-server /);
  run(["npx", "--offline", ...documented.split(" ")], { cwd, variables });
  run(["npx", "--offline", "linkstead", ...BOTS], { cwd: project, variables });
  assert.match(run(["linkstead", "new", "my-game", "--language=none"], { cwd, variables, status: 2 }), /already exists/);

  await test.test("a signal reaches the program", async (test) => {
    for (const signal of /** @type {const} */ (["SIGINT", "SIGTERM"])) {
      const server = new Process("linkstead", ["dev"], { cwd: project, env: variables });
      test.after(() => server.end());
      await server.line("stop:");
      await server.end(signal);
      assert.equal(server.child.exitCode, 0);
    }

    const web = new Process("linkstead", ["web"], { cwd: project, env: variables });
    test.after(() => web.end());
    await web.line("page:");
    await web.end("SIGTERM");
    assert.equal(web.child.signalCode, "SIGTERM");
  });

  await test.test("Ctrl-C in a terminal is one signal", async (test) => {
    const terminal = spawn("script", ["-qec", "exec linkstead dev", "/dev/null"], { cwd: project, env: variables });
    test.after(() => terminal.kill());
    let output = "";
    for (const stream of [terminal.stdout, terminal.stderr]) stream.on("data", (data) => (output += data));

    await until("dev to start", () => output.includes("stop:"));
    terminal.stdin.write("\x03");
    assert.deepEqual(await once(terminal, "close"), [0, null], output);
    assert.match(output, /^stopped\r?$/m);
  });

  rmSync(join(cwd, "node_modules/@linkstead"), { recursive: true });
  assert.match(run(["linkstead", "dev"], { cwd, variables, status: 1 }), /@linkstead\/server-\S+ is missing; install it/);
});
