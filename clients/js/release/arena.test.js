// @ts-check
/** Works on the game of `linkstead new --language typescript --template arena`. */

import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { delimiter, join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Process, browser, freePort, root, after as wordAfter } from "../browser/cluster.js";
import { savePicture } from "../browser/pictures.js";
import { startPostgres } from "../browser/postgres.js";
import { startServices } from "../browser/processes.js";
import { joinMatch } from "../match.js";
import { attachDebugger } from "./debugger.js";
import { applyEdits } from "./page-edits.js";
import { until } from "./rolling.js";
import { shows } from "./server-players.js";
import { score, shootDown, startDelay } from "./typescript-arena.js";
import { SEEDS, logIn, newProject } from "./typescript-project.js";

const { game, env, run, prepare, loadTypes } = newProject(["--template", "arena"]);

/** Puts two players into a room, and returns the first one's. @param {Parameters<typeof logIn>[0]} defer @param {string} address */
async function openRoom(defer, address) {
  const { Hangar, matches } = await loadTypes();
  const players = [await logIn(defer, address), await logIn(defer, address)];
  for (const player of players) await player.request(Hangar.launch, {});
  /** @type {any[]} */
  const [room] = await Promise.all(players.map((player) => joinMatch(player, matches.Arena)));
  await room.input({});
  return room;
}

/** Returns how far one input moves the ship. @param {any} room */
async function stepLength(room) {
  const y = () => room.state.entities.get(room.seat).y;
  const before = y();
  await room.input({ dy: before > 300 ? -1 : 1 });
  return Math.abs(y() - before);
}

it("npm test passes", async () => {
  assert.match(await run("npm test"), /pass 1\b/);
});

it("two browsers with 100 ms of delay play through a kill and a release, and the winner is paid once", async (test) => {
  const { defer, start, edit } = prepare(test);
  const chromium = await browser();
  defer(chromium.close);

  const listen = `127.0.0.1:${await freePort()}`;
  const delay = await startDelay(listen, 50);
  defer(delay.stop);
  edit("web/gateways.json", "127.0.0.1:7711", delay.address);
  const pages = start("linkstead", ["dev", "--base-port=0", "--controls=0", "--data-dir=pages"]);
  const page = wordAfter(await pages.line("page:"), "page:");

  const ops = `127.0.0.1:${await freePort()}`;
  const settings = [`linkd.ws_listen=${listen}`, "linkd.listen=127.0.0.1:0", `node.ops=${ops}`, "control.http.listen=127.0.0.1:0"];
  const serve = () => start("linkstead", ["serve", ...settings.map((it) => `--set=${it}`)]);
  const server = serve();
  await server.line(" ready");

  const tabs = [await chromium.context.newPage(), await chromium.context.newPage()];
  const [ann, bob] = tabs;
  await Promise.all([ann.goto(page), bob.goto(`${page}?bob`)]);
  await Promise.all(tabs.map((tab) => tab.locator("#launch:enabled").waitFor()));
  await savePicture(ann, "arena-menu.png");
  await Promise.all(tabs.map((tab) => tab.click("#launch")));
  await shootDown(ann);
  await savePicture(bob, "arena.png");

  await server.end("SIGKILL");
  await serve().line(" ready");
  await shootDown(ann);

  // The open room keeps its rules, and its result runs the new hook.
  edit("src/arena.ts", "SCORE_TO_WIN = 5", "SCORE_TO_WIN = 50");
  edit("src/arena.ts", "PRIZE = 50", "PRIZE = 70");
  await run(`linkstead data publish --code --ops ${ops}`);
  while ((await score(ann)) < 5) await shootDown(ann);

  await Promise.all([shows(ann, "#title", "You won!"), shows(bob, "#title", "You lost")]);
  await Promise.all([shows(ann, "#career", "1 of 1"), shows(bob, "#career", "0 of 1"), shows(ann, "#coins", "70 coins")]);
  assert.deepEqual([await ann.textContent("#coins"), await bob.textContent("#coins")], ["70 coins", "0 coins"]);
});

it("under dev, a save changes an open room", async (test) => {
  const { defer, start, edit } = prepare(test);
  const server = start("linkstead", ["dev", "--base-port=0", "--controls=0", "--data-dir=saved"]);
  const room = await openRoom(defer, wordAfter(await server.line("linkd-1"), " ws "));
  assert.equal(await stepLength(room), 11);

  edit("web/movement.js", "SPEED = 11", "SPEED = 7");
  await until("the new speed", async () => (await stepLength(room)) === 7);
});

it("a match's frames come from its own version, and a server without Node names that cause", async (test) => {
  const { defer, start, edit } = prepare(test);
  const listen = `127.0.0.1:${await freePort()}`;
  const ops = `127.0.0.1:${await freePort()}`;
  const settings = [`linkd.ws_listen=${listen}`, "linkd.listen=127.0.0.1:0", `node.ops=${ops}`, "control.http.listen=127.0.0.1:0", "provider.records.data_dir=replayed"];
  const flags = settings.map((it) => `--set=${it}`);
  const server = start("linkstead", ["serve", ...flags]);
  await server.line(" ready");
  const room = await openRoom(defer, listen);
  await stepLength(room);
  const [, version] = /version (\w{12})/.exec(await run(`linkstead match show ${room.matchId} --ops ${ops}`)) ?? [];
  assert.match(await run(`linkstead match export --out live --ops ${ops}`), new RegExp(`wrote live/${version}.bundle`));

  await server.end("SIGKILL");
  await run("linkstead match export --out stored --data-dir replayed");
  edit("web/movement.js", "SPEED = 11", "SPEED = 7");
  for (const folder of ["live", "stored"]) assert.doesNotMatch(await run(`linkstead match frames ${folder}/${room.matchId}.match`), /warning/);
  rmSync(join(game, `stored/${version}.bundle`));
  assert.match(await run(`linkstead match frames stored/${room.matchId}.match`), /replays the match differently/);

  // Only the stored version has rooms now.
  edit("src/index.ts", readFileSync(join(game, "src/index.ts"), "utf8"), "");
  const withoutNode = new Process("linkstead", ["serve", ...flags], { cwd: game, env: { ...env, PATH: env.PATH.split(delimiter)[0] } });
  defer(() => withoutNode.end("SIGKILL"));
  let log = "";
  withoutNode.child.stderr.on("data", (text) => (log += text));
  await withoutNode.line(" ready");
  await until("the error", async () => log.includes("failed to host rooms"));
  await until("a host that takes no room", async () => /closed/.test(await run(`linkstead match list --ops ${ops}`)));
});

it("a profile finds a slow function of a running room", async (test) => {
  const { defer, start, edit } = prepare(test);
  const slow = "function ponder(n: number) { let sum = 0; for (let at = 0; at < 2_000; at++) sum += Math.sqrt(at + n); return sum; }";
  edit("src/arena.ts", "const isFlying", `${slow}\nconst isFlying`);
  edit("src/arena.ts", "  tick(play, arena) {", "  tick(play, arena) {\nfor (let n = 0; n < 1_000; n++) if (ponder(n) < 0) return;");

  const listen = `127.0.0.1:${await freePort()}`;
  const ops = `127.0.0.1:${await freePort()}`;
  const settings = [`linkd.ws_listen=${listen}`, "linkd.listen=127.0.0.1:0", `node.ops=${ops}`, "control.http.listen=127.0.0.1:0"];
  await start("linkstead", ["serve", ...settings.map((it) => `--set=${it}`)]).line(" ready");
  const room = await openRoom(defer, listen);

  assert.match(await run(`linkstead match profile ${room.matchId} --seconds 1 --ops ${ops}`), /ponder +src\/arena.ts:\d+/);
});

it("a breakpoint holds a room and its players beyond the limit of a tick", async (test) => {
  const { defer, start } = prepare(test);
  const port = await freePort();
  const server = start("linkstead", ["dev", "--base-port=0", "--controls=0", "--data-dir=debugged", `--inspect=${port}`]);
  const room = await openRoom(defer, wordAfter(await server.line("linkd-1"), " ws "));
  const { epoch } = await room.input({});

  const debug = await attachDebugger(port);
  defer(debug.close);
  const line = readFileSync(join(game, "src/arena.ts"), "utf8").split("\n").findIndex((it) => it.includes("if (!isFlying(ship)) return;"));
  await debug.breakAt(join(game, "src/arena.ts"), line);
  const moved = room.input({ dy: 1 });
  assert.equal(await debug.evaluateAtPause("steer.dy"), 1);

  // Sleep: the provider would replace a worker after 3 s.
  await sleep(5_000);
  await debug.close();
  assert.deepEqual([(await moved).code, (await moved).epoch, room.stats.rejoins], [0, epoch, 0]);
});

it("a room goes on at the other provider after a kill", async (test) => {
  const { defer, start } = prepare(test);
  const postgres = await startPostgres();
  defer(postgres.stop);

  const { linkd, provider } = await startServices(start, postgres.url, ["linkd.auth=module"]);
  const first = provider("linkstead", 1);
  await Promise.all([linkd, first].map((node) => node.line(" ready")));
  const room = await openRoom(defer, wordAfter(await linkd.line("linkd ready"), "WebSocket on "));
  await provider("linkstead", 2).line(" ready");

  const { epoch } = await room.input({ dy: 1 });
  const began = performance.now();
  await first.end("SIGKILL");
  assert.ok((await room.input({ dy: 1 })).epoch > epoch);
  test.diagnostic(`from the kill to the next reply: ${Math.round(performance.now() - began)} ms; the target is 2,000 ms`);
  assert.equal(room.state?.entities.get(room.seat ?? 0).y, 60 + 2 * 11);
});

it("simulate passes", async () => {
  assert.match(await run(`linkstead simulate --seeds 0..${SEEDS} --bots 4`), new RegExp(`${SEEDS} of ${SEEDS} seeds passed`));
});

// Last, because its changes stay.
it("the guide's room passes its test", async () => {
  applyEdits(readFileSync(join(root, "docs/guides/script-rooms.md"), "utf8"), game);
  assert.match(await run("npm test"), /pass 3\b/);
});
