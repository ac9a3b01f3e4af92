// Measures rooms with hundreds of objects on Linkstead and on Colyseus, and prints one JSON object per line. Run it as
// `node bench/crowd/run.js DIRECTORY [SECONDS]`, with the directory of a release build's programs. It needs Linux.

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { on, once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

/** A player's connection. @typedef {{ states: number, send(isRefused: boolean): Promise<unknown> | void, close(): void }} Player */
/** @typedef {{ enemies: number, inputs: number, isRefused: boolean }} Workload */

const ROOMS = 3;
const SEATS = 4;
const TICK_MS = 50;
/** V8 compiles the rules meanwhile. */
const WARM_UP_MS = 8_000;
const PORT = 7_811;
const CLIENT = pathToFileURL(resolve(import.meta.dirname, "../../clients/js/")).href;

const program = resolve(process.argv[2], "linkstead");
const measuredMs = 1_000 * Number(process.argv[3] ?? 15);
const project = mkdtempSync(join(tmpdir(), "linkstead-crowd-"));
process.on("exit", () => rmSync(project, { recursive: true, force: true }));

function install() {
  for (const name of ["package.json", "package-lock.json"]) cpSync(join(import.meta.dirname, "../colyseus", name), join(project, name));
  cpSync(import.meta.dirname, join(project, "src"), { recursive: true });
  cpSync(join(import.meta.dirname, "crowd.proto"), join(project, "proto/crowd.proto"));
  mkdirSync(join(project, "design"));
  writeFileSync(join(project, "src/index.ts"), 'import "./room.js";\n');
  writeFileSync(join(project, "game.toml"), 'name = "crowd"\nparts = ["accounts"]\nscripts = "."\n');
  execFileSync("npm", ["install", "--ignore-scripts", "--no-audit", "--no-fund", "kdbush@4", "esbuild"], { cwd: project });

  const types = execFileSync(program, ["types", "js"], { cwd: project, encoding: "utf8" });
  writeFileSync(join(project, "game.js"), types.replaceAll('from "./', `from "${CLIENT}/`));
}

/** @param {string} command @param {string[]} args */
async function start(command, args) {
  const server = spawn(command, args, { cwd: project, env: { ...process.env, NODE_ENV: "production" }, stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => server.kill("SIGKILL"));
  for await (const [text] of on(server.stdout, "data", { close: ["end"] })) if (String(text).includes(" ready")) return server;
  throw new Error(`${command} has ended before it was ready`);
}

/** Returns the directories of the threads of a process and its descendants. @param {number | string | undefined} pid @returns {string[]} */
function threadsOf(pid) {
  const threads = readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`);
  const children = spawnSync("pgrep", ["-P", `${pid}`], { encoding: "utf8" }).stdout.split("\n").filter(Boolean);
  return [...threads, ...children.flatMap(threadsOf)];
}

/** @param {number | undefined} pid */
function processorMs(pid) {
  return threadsOf(pid).reduce((sum, thread) => sum + parseInt(readFileSync(`${thread}/schedstat`, "utf8")), 0) / 1e6;
}

/** @param {number} enemies @returns {Promise<Player[]>} */
async function joinLinkstead(enemies) {
  const [{ connect }, { guest, memoryStorage }, { joinMatch }] = await Promise.all(["linkstead", "login", "match"].map((name) => import(`${CLIENT}/${name}.js`)));
  const { Gate, matches } = await import(pathToFileURL(join(project, "game.js")).href);
  const clients = Array.from({ length: SEATS }, () => connect({ url: `ws://127.0.0.1:${PORT}`, login: guest(memoryStorage()), retryFirstLogin: true }));
  await Promise.all(clients.map((client) => client.ready()));
  await clients[0].request(Gate.open, { enemies, players: clients.map((client) => client.account) });

  return Promise.all(clients.map(async (client) => {
    const room = await joinMatch(client, matches.Crowd);
    // The states show whether the room keeps up, and closing the client fails its last inputs.
    const player = { states: 0, send: (/** @type {boolean} */ isRefused) => room.input({ isRefused }).catch(() => {}), close: () => client.close() };
    room.on("state", () => player.states++);
    return player;
  }));
}

/** Speaks only the part of Colyseus's protocol that joins and sends. @returns {Promise<Player[]>} */
async function joinColyseus() {
  const [JOIN_ROOM, ROOM_DATA, ROOM_STATE_PATCH] = [10, 13, 15];
  const players = [];
  for (let seat = 0; seat < SEATS; seat++) {
    const request = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
    const { processId, roomId, sessionId } = await (await fetch(`http://127.0.0.1:${PORT}/matchmake/joinOrCreate/crowd`, request)).json();
    const socket = Object.assign(new WebSocket(`ws://127.0.0.1:${PORT}/${processId}/${roomId}?sessionId=${sessionId}`), { binaryType: "arraybuffer" });
    await once(socket, "message");
    socket.send(Uint8Array.of(JOIN_ROOM));

    const player = { states: 0, send: () => socket.send(Uint8Array.of(ROOM_DATA, 0, 0)), close: () => socket.close() };
    socket.addEventListener("message", ({ data }) => (player.states += Number(new Uint8Array(data)[0] === ROOM_STATE_PATCH)));
    players.push(player);
  }
  return players;
}

/** Returns the processor time per tick of one room. @param {"linkstead" | "colyseus"} subject @param {Workload} workload */
async function measure(subject, { enemies, inputs, isRefused }) {
  rmSync(join(project, "data"), { recursive: true, force: true });
  const settings = [`linkd.ws_listen=127.0.0.1:${PORT}`, "linkd.listen=127.0.0.1:0", `node.ops=127.0.0.1:${PORT + 1}`, "control.http.listen=127.0.0.1:0", "node.log.level=error"];
  const isOurs = subject === "linkstead";
  const server = await (isOurs ? start(program, ["serve", ...settings.map((it) => `--set=${it}`)]) : start("node", ["src/colyseus.js", `${PORT}`, `${enemies}`]));

  /** @type {Player[]} */
  const players = [];
  for (let room = 0; room < ROOMS; room++) players.push(...(await (isOurs ? joinLinkstead(enemies) : joinColyseus())));
  const sending = setInterval(() => players.forEach((player) => Array.from({ length: inputs }, () => player.send(isRefused))), TICK_MS);
  await sleep(WARM_UP_MS);

  const read = () => ({ ms: processorMs(server.pid), ticks: players.reduce((sum, player) => sum + player.states, 0) / SEATS });
  const before = read();
  await sleep(measuredMs);
  const after = read();

  clearInterval(sending);
  for (const player of players) player.close();
  server.kill("SIGKILL");
  await once(server, "exit");

  const ticks = after.ticks - before.ticks;
  if (ticks < (0.95 * ROOMS * measuredMs) / TICK_MS) throw new Error(`${subject} has sent the states of only ${ticks} ticks`);
  const tickMs = (after.ms - before.ms) / ticks;
  console.log(JSON.stringify({ bench: "crowd", subject, enemies, inputs, refused: isRefused, cpu_ms: Number(tickMs.toFixed(3)) }));
  return tickMs;
}

/** Prints the processor time of the rules alone, at the same rate. @param {number} enemies */
async function measureRules(enemies) {
  const { newEnemies, step } = await import(pathToFileURL(join(project, "src/rules.js")).href);
  const rooms = Array.from({ length: ROOMS }, () => newEnemies(enemies));
  const ticking = setInterval(() => rooms.forEach((room) => step(room)), TICK_MS);
  await sleep(WARM_UP_MS);

  const before = processorMs(process.pid);
  await sleep(measuredMs);
  const tickMs = ((processorMs(process.pid) - before) * TICK_MS) / ROOMS / measuredMs;
  clearInterval(ticking);
  console.log(JSON.stringify({ bench: "crowd", subject: "rules", enemies, cpu_ms: Number(tickMs.toFixed(3)) }));
}

/** @param {string} figure @param {number} measured @param {number} target */
function printTarget(figure, measured, target) {
  console.log(JSON.stringify({ bench: "crowd", kind: "target", figure, measured: Number(measured.toFixed(2)), target }));
}

install();
for (const enemies of [500, 2_000]) {
  const workload = { enemies, inputs: 1, isRefused: false };
  printTarget(`cpu_ratio_${enemies}`, (await measure("linkstead", workload)) / (await measure("colyseus", workload)), 0.5);
  await measureRules(enemies);
}

const busy = { enemies: 500, inputs: 8 };
const refused = await measure("linkstead", { ...busy, isRefused: true });
printTarget("refused_ratio", refused / (await measure("linkstead", { ...busy, isRefused: false })), 1.3);
