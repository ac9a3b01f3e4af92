// @ts-check
/** Works on the game of `linkstead new --language typescript`. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { PATIENCE, Process, browser, freePort, root, after as wordAfter } from "../browser/cluster.js";
import * as operators from "../browser/console-session.js";
import { savePicture } from "../browser/pictures.js";
import { startPostgres } from "../browser/postgres.js";
import { startServices } from "../browser/processes.js";
import { joinMatch } from "../match.js";
import { applyEdits } from "./page-edits.js";
import { until } from "./rolling.js";
import { shows } from "./server-players.js";
import { SEEDS, logIn, newProject } from "./typescript-project.js";

const { home, game, env, run, prepare, loadTypes } = newProject();

it("a new project has its types, and passes their check with zod", async (test) => {
  await run("npm exec -- tsc --skipLibCheck false");

  execFileSync("npm", ["install", "--no-save", "--ignore-scripts", "--no-audit", "--no-progress", "zod@4"], { cwd: game });
  prepare(test).edit("src/index.ts", 'import "./bot";', 'import { z } from "zod";\nz.string();');
  await run("npm run check");
});

it("a message that does not exist fails the build", async (test) => {
  prepare(test).edit("src/index.ts", 'import "./bot";', 'import * as all from "../generated/messages";\nconsole.log(all.Sock);');
  assert.match(await run("linkstead data check", 2), /"Sock".*generated\/messages.ts/);
});

it("npm test passes, and tsc finds a wrong field", async (test) => {
  assert.match(await run("npm test"), /pass 3\b/);

  prepare(test).edit("src/mine.ts", "sack.dug +=", "sack.digs +=");
  assert.match(await run("npm test", 2), /src\/mine.ts.*'digs' does not exist/);
});

it("two browsers dig, buy, finish a quest and duel through a kill", async (test) => {
  const { defer, start, edit } = prepare(test);
  const chromium = await browser();
  defer(chromium.close);
  chromium.context.setDefaultTimeout(2 * PATIENCE);

  const listen = `127.0.0.1:${await freePort()}`;
  edit("web/gateways.json", "127.0.0.1:7711", listen);
  const dev = () => start("linkstead", ["dev", "--base-port=0", "--controls=0", `--set=linkd.ws_listen=${listen}`]);
  const server = dev();
  const page = wordAfter(await server.line("page:"), "page:");
  const tabs = [await chromium.context.newPage(), await chromium.context.newPage()];
  const [ann, bob] = tabs;
  await Promise.all([ann.goto(page), bob.goto(`${page}?bob`)]);

  await bob.click("#challenge");
  await shows(bob, "#error", "A duel costs a nugget");
  for (const [tab, digs] of /** @type {const} */ ([[ann, 3], [bob, 1]])) {
    await shows(tab, "#goods", "nothing");
    for (let dig = 1; dig <= digs; dig++) await tab.click("#dig").then(() => shows(tab, "#goods", `${10 * dig} coins`));
  }
  await ann.click("text=claim 100 coins");
  await shows(ann, "#goods", "130 coins");
  await ann.click("text=Buy 1 pickaxe");
  await shows(ann, "#goods", "1 pickaxe");

  await Promise.all(tabs.map((tab) => tab.click("#challenge").then(() => shows(tab, "#duel", "Pull!"))));
  await ann.click("#pull");
  await bob.locator('#nugget[aria-valuenow="18"]').waitFor();
  await savePicture(ann, "gold-rush.png");
  await server.end("SIGKILL");
  await dev().line("page:");

  await until("Ann to win", async () => {
    await ann.locator("#pull").dispatchEvent("click");
    return (await ann.textContent("#duel")) === "You won!";
  });
  await shows(bob, "#duel", "You lost.");
  await shows(ann, "#quests", "claim 200 coins");
});

it("dev --watch applies a function and a declaration, and names a mistake's line", async (test) => {
  const { defer, start, edit } = prepare(test);
  const { Mine } = await loadTypes();
  const server = start("linkstead", ["dev", "--watch", "--base-port=0", "--controls=0", "--data-dir=watched", "--types=watched.js"]);
  let log = "";
  server.child.stderr.on("data", (data) => (log += data));
  await server.line("waiting for a save");
  const client = await logIn(defer, wordAfter(await server.line("linkd-1"), " ws "));
  await client.request(Mine.dig, {});

  const began = performance.now();
  edit("src/mine.ts", "return sack;", "return { dug: 777 };");
  while ((await client.request(Mine.dig, {})).dug !== 777n) await sleep(30);
  test.diagnostic(`from a saved function to its reply: ${Math.round(performance.now() - began)} ms; the target is 500 ms`);

  edit("src/mine.ts", "dug: 777 };", "dug: 777 ;");
  await until("the syntax error", () => /src\/mine.ts:19:/.test(log));
  assert.equal((await client.request(Mine.dig, {})).dug, 777n);

  edit("src/mine.ts", "return { dug: 777 ;", 'throw new Error("cave-in");');
  await until("the mistake", () => client.request(Mine.dig, {}).then(() => false, () => true));
  await until("its line", () => /cave-in at src\/mine.ts:19:/.test(log));
  await assert.rejects(client.request(Mine.dig, {}), /EXCEPTION.*cave-in at src\/mine.ts:19:/);

  edit("src/mine.ts", 'throw new Error("cave-in");', 'tx.kit.wallet.grant(tx.account, "mine", { coinz: 1 }); return tx.nothing;');
  await until("the unknown name", async () => {
    await client.request(Mine.dig, {}).catch(() => {});
    return /TypeError.*coinz.* at src\/mine.ts:19:/.test(log);
  });
  await until("the type error", () => /tsc: src\/mine.ts\(\d+,\d+\): error TS/.test(log));

  edit("src/mine.ts", "  challenge:", "  rest: handler(Empty, Empty, () => {}),\n  challenge:");
  await until("the new types", () => readFileSync(join(game, "watched.js"), "utf8").includes("Mine.rest"));
  await server.end();
});

it("under dev, the reply to an input has the line of a rule's mistake", async (test) => {
  const { defer, start, edit } = prepare(test);
  const { Mine, matches } = await loadTypes();
  edit("src/duel.ts", "duel.readyAt[seat] = play", "duel.redyAt = [];\n    duel.readyAt[seat] = play");
  const server = start("linkstead", ["dev", "--base-port=0", "--controls=0", "--data-dir=mistaken"]);
  const address = wordAfter(await server.line("linkd-1"), " ws ");

  const players = [await logIn(defer, address), await logIn(defer, address)];
  for (const player of players) await player.request(Mine.dig, {}).then(() => player.request(Mine.challenge, {}));
  const duel = await joinMatch(players[0], matches.Duel);
  assert.match((await duel.input({})).mistake ?? "", /redyAt is no field; use readyAt at src\/duel.ts:\d+/);
});

it("without esbuild, only a build of the same sources is published", async (test) => {
  await run("linkstead data build --out=built.bundle");
  const modules = join(game, "node_modules");
  renameSync(modules, `${modules}-away`);
  test.after(() => renameSync(`${modules}-away`, modules));

  await run("linkstead data build --out=built.bundle");
  prepare(test).edit("src/mine.ts", "return sack;", "return { dug: 777 };");
  for (const command of ["publish --code", "check"]) {
    assert.match(await run(`linkstead data ${command}`, 1), /`dist` may be older than the sources/);
  }
});

it("dev --watch follows imports, and returns to the last scripts after a refusal", async (test) => {
  const { defer, start, edit } = prepare(test);
  const { Mine } = await loadTypes();
  const server = start("linkstead", ["dev", "--watch", "--base-port=0", "--controls=0", "--data-dir=refused"]);
  let log = "";
  server.child.stderr.on("data", (data) => (log += data));
  await server.line("waiting for a save");
  const address = wordAfter(await server.line("linkd-1"), " ws ");
  const dig = async () => (await (await logIn(defer, address)).request(Mine.dig, {})).nuggets;

  edit("src/mine.ts", "const Errors", 'import prize from "../prize.json";\nconst Errors');
  edit("src/mine.ts", "return sack;", "return { nuggets: prize };");
  await until("the missing file", () => log.includes("Could not resolve"));
  for (const prize of [7n, 8n]) {
    writeFileSync(join(game, "prize.json"), `${prize}`);
    await until("the prize", async () => (await dig()) === prize);
  }

  edit("proto/game.proto", "dug = 2;", "total = 2;");
  await server.line("the previous version is running");
  assert.equal(await dig(), 8n);

  edit("src/sacks.ts", "id: 2,", 'id: 2, was: { total: "dug" },');
  await server.line("the new version is running");
  await server.end();
});

it("the ledger stays exact on two providers through kills and publications", async (test) => {
  const { defer, start, edit } = prepare(test);
  const { Mine, Wallet } = await loadTypes();
  const postgres = await startPostgres();
  defer(postgres.stop);

  const { linkd, provider } = await startServices(start, postgres.url, ["linkd.auth=module"]);
  const ops = [await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
  const startProvider = (/** @type {number} */ at) => provider("linkstead", at + 1, [`node.ops=${ops[at]}`]);
  const providers = [startProvider(0), startProvider(1)];
  await Promise.all([linkd, ...providers].map((node) => node.line(" ready")));
  const address = wordAfter(await linkd.line("linkd ready"), "WebSocket on ");

  let isOver = false;
  defer(() => void (isOver = true));
  const players = await Promise.all([1, 2, 3, 4, 5, 6].map(async () => ({ client: await logIn(defer, address), replies: 0n, version: 0n })));
  const playing = players.map(async (player) => {
    while (!isOver) {
      const sack = await player.client.request(Mine.dig, {}).catch(() => null);
      if (sack) Object.assign(player, { replies: player.replies + 1n, version: sack.nuggets });
      await sleep(150);
    }
  });

  // Each version replies with its number.
  edit("src/mine.ts", "return sack;", "return { ...sack, nuggets: 1000 };");
  for (const at of [0, 1]) {
    edit("src/mine.ts", `nuggets: ${1000 + at}`, `nuggets: ${1001 + at}`);
    assert.match(await run(`linkstead data publish --code --ops ${ops[at]}`), /changes the game's code/);
    await providers[at].end("SIGKILL");
    await startProvider(at).line(" ready");
    await until("the new code", () => players.every(({ version }) => version === BigInt(1001 + at)));
  }

  edit("src/mine.ts", "  challenge:", "  rest: handler(Empty, Empty, () => {}),\n  challenge:");
  edit("src/mine.ts", "const Errors", 'module("Inn", { id: 77 }, { rest: handler(Empty, Empty, () => {}) });\nconst Errors');
  await run(`linkstead data publish --code --ops ${ops[0]}`);
  const added = await loadTypes("added");
  for (const { client } of players) await client.request(added.Mine.rest, {}).then(() => client.request(added.Inn.rest, {}));
  edit("design/offers.csv", "coins:50", "coins:60");
  assert.doesNotMatch(await run(`linkstead data publish --ops ${ops[0]}`), /code/);

  isOver = true;
  await Promise.all(playing);
  for (const { client, replies } of players) {
    const { dug, nuggets } = await client.request(Mine.dig, {});
    assert.ok(dug > replies && nuggets === 1002n);
    assert.equal((await client.request(Wallet.balances, {})).goods[0].amount, 10n * dug);
  }

  // Only development shows a mistake to the client.
  edit("src/mine.ts", "  rest: handler(Empty, Empty, () => {}),\n", "");
  edit("src/mine.ts", "return { ...sack,", 'throw new Error("cave-in");\n    return { ...sack,');
  await run(`linkstead data publish --code --ops ${ops[0]}`);
  await assert.rejects(players[0].client.request(Mine.dig, {}), /the handler failed unexpectedly/);
});

it("a server with only dist/ runs new code after a second operator's approval", async (test) => {
  const { defer, edit } = prepare(test);
  const { Mine } = await loadTypes();
  const image = join(home, "image");
  for (const name of ["game.toml", "design", "dist"]) cpSync(join(game, name), join(image, name), { recursive: true });

  const server = new Process("linkstead", ["dev", "--base-port=0", "--controls=2", "--web=off"], { cwd: image, env });
  defer(operators.stop);
  await operators.attach(server);
  await operators.setUp();
  const approver = await operators.newBrowser();
  await operators.invite("sue", "supervisor", approver);
  const client = await logIn(defer, wordAfter(await server.line("linkd-1"), " ws "));

  edit("src/mine.ts", "return sack;", "return { dug: 777 };");
  await run(`linkstead data upload --code --ops ${wordAfter(await server.line("status:"), "--ops")}`);
  await operators.follow("Game data");
  await operators.follow("Compare with current");
  await operators.press("Publish");
  await operators.submit("Request approval", { Reason: "more luck" });

  await operators.open("approvals", approver);
  await operators.follow("Compare with current", approver);
  await approver.getByText("changes the game's code").waitFor();
  assert.equal((await client.request(Mine.dig, {})).dug, 1n);

  await operators.open("approvals", approver);
  await operators.press("Approve", approver);
  await operators.submit("Approve", {}, approver);
  await until("the new code", async () => (await client.request(Mine.dig, {})).dug === 777n);
});

it("dates ignore the host's time zone", async (test) => {
  const dates = '[new Date(1970, 0, 1, 5), new Date("1970-01-01T05:00"), new Date("1970-01-01T14:00+09:00")]';
  prepare(test).edit("src/index.ts", 'import "./bot";', `throw new Error(${dates}.map((it) => it.getHours() + "=" + +it).join());`);
  assert.match(await run("linkstead data check", 2), /5=18000000,5=18000000,5=18000000/);
});

it("a record's field is renamed with `was`", async (test) => {
  const { edit } = prepare(test);
  const dev = "linkstead dev --base-port=0 --controls=0 --data-dir=renamed --bots=1 --seconds=1";
  edit("proto/game.proto", "dug = 2;", "dug = 2;\n  uint64 gems = 3;");
  await run(dev);

  edit("proto/game.proto", "gems", "jewels");
  assert.match(await run(dev, 2), /was: { jewels: "gems" }/);
  edit("src/sacks.ts", "id: 2,", 'id: 2, was: { jewels: "gems" },');
  await run(dev);
});

it("simulate passes", async () => {
  assert.match(await run(`linkstead simulate --seeds 0..${SEEDS} --bots 4`), new RegExp(`${SEEDS} of ${SEEDS} seeds passed`));
});

// Last, because its changes stay.
it("the tutorial's steps pass its test", async () => {
  applyEdits(readFileSync(join(root, "docs/start-typescript.md"), "utf8"), game);
  assert.match(await run("npm test"), /pass 4\b/);
});
