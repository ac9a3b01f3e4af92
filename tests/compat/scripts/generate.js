// @ts-check
/**
 * Writes the fixtures of the game `camp` with the programs of a release. It never replaces an archive.
 *
 * usage: node generate.js PROGRAMS DIRECTORY
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import { REFUSALS, joinMatch } from "../../../clients/js/match.js";
import { until } from "../../../clients/js/release/rolling.js";
import { Camp, DATE_LINE, HEAP_BYTES_WITHIN_LIMIT, STEPS_WITHIN_BUDGET } from "./camp.js";

/** @import { Match } from "../../../clients/js/match.js" */

const INVALID = REFUSALS.INPUT_INVALID.code;
const CHEATED = 1;
/** The files of a deployed folder, and those of the test. */
const ARCHIVED = ["game.toml", "linkstead.toml", "design", "dist", "data", "logins", "expected.json"];

/** A match with both its players, and the rolls of its accepted inputs. */
class Game {
  /** @type {number[]} */
  rolls = [];

  /** @param {Match<any, any, any, any>[]} seats */
  constructor(seats) {
    this.seats = seats;
  }

  /** @param {Camp} camp @param {"Dice" | "Room"} type @param {string[]} names @param {object} [effort] that of `init` */
  static async start(camp, type, names, effort) {
    const { Rooms, Tables, matches } = camp.types;
    const players = [await camp.player(names[0]), await camp.player(names[1])];
    await players[0].request((type === "Room" ? Rooms : Tables).start, { other: players[1].account, effort });
    return new Game([await joinMatch(players[0], matches[type]), await joinMatch(players[1], matches[type])]);
  }

  /** Returns the code of the reply. The players take turns. @param {object} move */
  async play(move) {
    const { code, reply } = await this.seats[this.rolls.length % 2].input(move);
    if (reply) this.rolls.push(reply.roll);
    return code;
  }

  async playOpening() {
    for (const cheats of [false, false, true, false]) assert.equal(await this.play({ cheats }), cheats ? CHEATED : 0);
    return this;
  }

  toJSON() {
    return { id: `${this.seats[0].matchId}`, rolls: this.rolls };
  }
}

/** Leaves a match that has a snapshot, and no host. @param {Camp} camp */
async function unloadMatch(camp) {
  const game = await (await Game.start(camp, "Dice", ["ann", "bob"])).playOpening();
  await camp.logOut();

  const show = () => camp.operate("linkstead", "match", "show", game.toJSON().id);
  await until("the match to be unloaded", async () => (await show()).includes("unloaded"));
  return game;
}

/** Leaves a match with only a log, whose calls are on either side of each limit. @param {Camp} camp */
async function playAtTheLimits(camp) {
  const game = await (await Game.start(camp, "Dice", ["cat", "dan"], { steps: STEPS_WITHIN_BUDGET })).playOpening();
  /** @type {[object, number][]} */
  const efforts = [
    [{ steps: STEPS_WITHIN_BUDGET }, 0],
    [{ steps: 50_200_000 }, INVALID],
    [{ steps: 4_000_000_000 }, INVALID],
    [{ heapBytes: HEAP_BYTES_WITHIN_LIMIT }, 0],
    [{ heapBytes: 70_000_000 }, INVALID],
  ];
  for (const [effort, code] of efforts) assert.equal(await game.play({ effort }), code, JSON.stringify(effort));

  // The deepest recursion depends on the build, so this searches for it.
  let depth = 0;
  for (let more = 2 ** 17; more >= 32; more /= 2) {
    if ((await game.play({ effort: { depth: depth + more } })) === 0) depth += more;
  }
  assert.ok(depth > 5_000 && depth < 2 ** 17, `the stack holds ${depth} calls`);
  return game;
}

/** Opens a trade that the first player has confirmed. @param {Camp} camp @param {[string, string, bigint][]} offers */
async function openTrade(camp, offers) {
  const { Camp: { earn }, Trades } = camp.types;
  const players = [await camp.player(offers[0][0]), await camp.player(offers[1][0])];
  let trade = await players[0].request(Trades.begin, { account: players[1].account });

  for (const [at, [, asset, amount]] of offers.entries()) {
    await players[at].request(earn, {});
    trade = await players[at].request(Trades.put, { id: trade.id, goods: [{ asset, amount }] });
  }
  await players[0].request(Trades.confirm, { id: trade.id, revision: trade.revision });
}

/** Publishes the versions 2 and 3, and returns to 2. The folder keeps 3. @param {Camp} camp */
async function publishAndRollBack(camp) {
  // A server without a date also trades only marked assets, so the open trade's asset loses its mark.
  camp.edit("design/assets.csv", "relics,true", "relics,false");
  for (const version of [2, 3]) {
    camp.edit("src/version.ts", `= ${version - 1}`, `= ${version}`);
    camp.edit("design/price.csv", `${10 * (version - 1)}`, `${10 * version}`);
    await camp.operate("linkstead-server", "data", "publish", "--code", `--note=version ${version}`);
  }
  await camp.operate("linkstead-server", "data", "rollback");

  const ann = await camp.player("ann");
  assert.deepEqual(await ann.request(camp.types.Camp.versions, {}), { code: 2, price: 20 });
}

/** Leaves three messages that their receiver has refused, and a job in the middle of its table. @param {Camp} camp */
async function beginWork(camp) {
  const { Work } = camp.types;
  const ann = await camp.player("ann");
  for (const text of ["first", "second", "第三"]) await ann.request(Work.post, { text });
  await until("an attempt for each postcard", () => camp.refused.size === 3);

  await ann.request(Work.plant, {});
  await ann.request(Work.count, {});
  await until("half of the job", async () => (await ann.request(Work.forest, {})).running?.trees === 20);
}

/** @param {Camp} camp @param {boolean} isDated */
async function play(camp, isDated) {
  await camp.addSources(["game.toml", "linkstead.toml", "design", "proto", "src"]);
  if (isDated) camp.edit("game.toml", "parts", `${DATE_LINE}parts`);
  else camp.edit("src/index.ts", 'import "./room";\n', "");
  await camp.serve("00:10");

  const unloaded = await unloadMatch(camp);
  const atTheLimits = await playAtTheLimits(camp);
  await openTrade(camp, [["ann", "coins", 30n], ["bob", "gems", 2n]]);
  await openTrade(camp, [["cat", "relics", 1n], ["dan", "coins", 50n]]);
  await publishAndRollBack(camp);
  await beginWork(camp);
  const room = isDated ? await (await Game.start(camp, "Room", ["eve", "fay"])).playOpening() : undefined;
  await camp.kill();

  const expected = { unloaded, atTheLimits, room, postcards: Object.fromEntries(camp.refused) };
  writeFileSync(join(camp.folder, "expected.json"), `${JSON.stringify(expected)}\n`);
}

const [programs, directory] = process.argv.slice(2).map((path) => resolve(path));
if (!directory) throw new Error("usage: node generate.js PROGRAMS DIRECTORY");
mkdirSync(directory, { recursive: true });

for (const name of ["script-dated", "script-undated"]) {
  const camp = new Camp(programs, "linkstead-server");
  try {
    await play(camp, name === "script-dated");
    const flags = ["--create", "--gzip", "--owner=0", "--group=0", `--transform=s,^,${name}/,`];
    const archive = execFileSync("tar", [...flags, ...ARCHIVED], { cwd: camp.folder, maxBuffer: Infinity });
    writeFileSync(join(directory, `${name}.tar.gz`), archive, { flag: "wx" });
  } finally {
    await camp.remove();
  }
}
