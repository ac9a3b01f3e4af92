// @ts-check
/**
 * Opens the fixtures of the game `camp` with the current programs, and continues everything in them to its end. It uses
 * only clients and commands. LINKSTEAD_TEST_PROGRAMS names another directory of the programs.
 */

import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";

import { LINKSTEAD } from "../../../clients/js/browser/cluster.js";
import { REFUSALS, joinMatch } from "../../../clients/js/match.js";
import { until } from "../../../clients/js/release/rolling.js";
import { Camp, DATE_LINE, HEAP_BYTES_WITHIN_LIMIT, STEPS_WITHIN_BUDGET, stateOf } from "./camp.js";

/** @import { Client } from "../../../clients/js/linkstead.js" */
/** @typedef {{ id: string, rolls: number[] }} Played */
/** @typedef {{ unloaded: Played, atTheLimits: Played, room: Played, postcards: Record<string, string> }} Expected */

const PROGRAMS = process.env.LINKSTEAD_TEST_PROGRAMS ?? dirname(LINKSTEAD);
const FIXTURES = ["script-dated", "script-undated"];

/** Unpacks a fixture, and applies the changelog's upgrade steps. @param {Camp} camp @param {string} name @returns {Promise<Expected>} */
async function unpack(camp, name) {
  const archive = join(import.meta.dirname, `../v4/${name}.tar.gz`);
  execFileSync("tar", ["--extract", "--strip-components=1", `--file=${archive}`], { cwd: camp.folder });

  if (name === "script-dated") camp.edit("game.toml", DATE_LINE, "");
  // Its `dist` is for the lenient runtime, so the server must build the same sources again.
  else await addSources(camp, name, 3);
  return JSON.parse(camp.read("expected.json"));
}

/** @param {Camp} camp @param {string} name that of the fixture @param {number} version */
async function addSources(camp, name, version) {
  await camp.addSources(["proto", "src"]);
  camp.edit("src/version.ts", "= 1", `= ${version}`);
  if (name === "script-undated") camp.edit("src/index.ts", 'import "./room";\n', "");

  // A server on stored code takes only the choices of that code without a restart.
  const choices = name === "script-dated" ? 'erasure: "kept", export: "hidden"' : 'erasure: "erased", export: "shown"';
  camp.edit("src/camp.ts", 'key: "account",', `key: "account", ${choices},`);
}

/** Joins a match, which must have its stored state. @param {Camp} camp @param {string} name @param {"Dice" | "Room"} type @param {Played} played */
async function rejoin(camp, name, type, played) {
  const match = await joinMatch(await camp.player(name), camp.types.matches[type], { matchId: BigInt(played.id) });
  assert.deepEqual((await stateOf(match)).rolls, played.rolls);
  return match;
}

/**
 * Wins a match with the code of its start, and checks its result and its whole log.
 * @param {Camp} camp @param {string} name @param {"Dice" | "Room"} type @param {Played} played @param {number} code
 */
async function win(camp, name, type, played, code) {
  const match = await rejoin(camp, name, type, played);
  const { reply } = await match.input({ finishes: true });
  assert.equal(reply.code, code);
  assert.deepEqual((await match.ended()).summary.rolls, [...played.rolls, reply.roll]);

  const player = await camp.player(name);
  const wins = async () => (await player.request(camp.types.Camp.career, {})).wins;
  await until("the result's hook", wins);
  assert.equal(await wins(), 1);
  await camp.operate("linkstead", "match", "replay", played.id);
}

/** @param {Camp} camp @param {Client} player */
async function balances(camp, player) {
  /** @type {{ goods: { asset: string, amount: bigint }[] }} */
  const { goods } = await player.request(camp.types.Wallet.balances, {});
  return Object.fromEntries(goods.filter((it) => it.amount).map((it) => [it.asset, Number(it.amount)]));
}

/** @param {Camp} camp */
async function versions(camp) {
  return (await camp.player("ann")).request(camp.types.Camp.versions, {});
}

/**
 * Copies the server with a runtime that takes more steps, heap and stack, at its load and in each call of a rule. The
 * program contains js/play.js as text, for QuickJS and for the workers of rooms. Its comments make room for the new code.
 * @param {string} copy
 */
function writeServerWithCostlierRuntime(copy) {
  const program = readFileSync(join(PROGRAMS, "linkstead"));
  const source = readFileSync(new URL("../../../crates/script/js/play.js", import.meta.url));
  assert.ok(program.includes(source), "the program must contain js/play.js");

  const added = `
    const spin = () => { for (let round = 0; round < 1e6; round++); };
    const nest = (depth, run) => (depth ? [nest(depth - 1, run)][0] : run());
    module.exports.play = (...values) => (spin(), nest(200, () => play(...values)));
    module.exports.ballast = new Uint8Array(4e6);
    spin();`;
  const costlier = Buffer.from(source.toString().replaceAll(/\/\*\*.*?\*\//gs, "") + added);
  assert.ok(costlier.length <= source.length, "the new code must fit");

  for (let start = program.indexOf(source); start >= 0; start = program.indexOf(source, start + 1)) {
    costlier.copy(program.fill(" ", start, start + source.length), start);
  }
  writeFileSync(copy, program, { mode: 0o755 });
}

for (const name of FIXTURES) {
  describe(name, () => {
    const camp = new Camp(PROGRAMS);
    /** @type {Expected} */
    let expected;
    before(async () => {
      expected = await unpack(camp, name);
      await camp.serve("00:30");
    });
    after(() => camp.remove());

    // First, because a room without players is abandoned.
    if (name === "script-dated") {
      it("the room ticks on, and ends", async () => {
        const room = await rejoin(camp, "fay", "Room", expected.room);
        const { ticks } = await stateOf(room);
        await until("a further tick", async () => (await stateOf(room)).ticks > ticks);
        await win(camp, "eve", "Room", expected.room, 2);
      });

      it("the rollback holds", async () => assert.deepEqual(await versions(camp), { code: 2, price: 20 }));
    } else {
      // The new build is changed code. The later tests run on the stored code of the lenient runtime.
      it("the rollback holds for the tables, and a further one restores the code", async () => {
        await until("the folder's release", async () => (await versions(camp)).code === 3);
        assert.deepEqual(await versions(camp), { code: 3, price: 20 });

        await camp.operate("linkstead", "data", "rollback");
        assert.deepEqual(await versions(camp), { code: 2, price: 20 });
      });
    }

    it("the match with inputs beyond its limits goes on", () => win(camp, "cat", "Dice", expected.atTheLimits, 1));

    it("the trade completes", async () => {
      const { Trades } = camp.types;
      const [ann, bob] = [await camp.player("ann"), await camp.player("bob")];
      const [{ id, revision }] = (await bob.request(Trades.list, {})).trades;

      assert.ok((await bob.request(Trades.confirm, { id, revision })).isCompleted);
      assert.deepEqual(await balances(camp, ann), { coins: 70, gems: 12, relics: 1 });
      assert.deepEqual(await balances(camp, bob), { coins: 130, gems: 8, relics: 1 });
    });

    it("the trade of an unmarked asset is cancelled without a loss", async () => {
      const { Trades } = camp.types;
      const [cat, dan] = [await camp.player("cat"), await camp.player("dan")];
      const [{ id, revision }] = (await dan.request(Trades.list, {})).trades;
      await assert.rejects(dan.request(Trades.confirm, { id, revision }), { gameName: "NOT_TRADABLE" });
      assert.deepEqual(await balances(camp, cat), { coins: 100, gems: 10 });

      await dan.request(Trades.cancel, { id });
      for (const player of [cat, dan]) assert.deepEqual(await balances(camp, player), { coins: 100, gems: 10, relics: 1 });
      await camp.operate("linkstead", "economy", "audit");
    });

    it("the outbox delivers its messages under their keys", async () => {
      camp.isReceiverUp = true;
      await until("the postcards", () => camp.delivered.size === 3);
      assert.deepEqual(Object.fromEntries(camp.delivered), expected.postcards);
    });

    it("the job finishes, and visits each record once", async () => {
      const { Work } = camp.types;
      const ann = await camp.player("ann");
      const forest = () => ann.request(Work.forest, {});
      assert.deepEqual((await forest()).visits, [...Array(20).fill(1), ...Array(20).fill(0)]);

      await ann.request(Work.open_gate, {});
      await until("the job's end", async () => (await forest()).done);
      const { visits, running, done } = await forest();
      assert.deepEqual({ visits, running, done }, { visits: Array(40).fill(1), running: undefined, done: { trees: 40 } });
    });

    it("the rollback holds through a crash, and can be undone", async () => {
      await camp.kill();
      await camp.serve("00:50");
      assert.deepEqual(await versions(camp), { code: 2, price: 20 });

      await camp.operate("linkstead", "data", "rollback", "3");
      assert.deepEqual(await versions(camp), { code: 3, price: 30 });
    });

    it("the unloaded match keeps its code after a new build is published", async () => {
      await addSources(camp, name, 4);
      await camp.operate("linkstead", "data", "publish", "--code");
      assert.deepEqual(await versions(camp), { code: 4, price: 30 });

      await win(camp, "ann", "Dice", expected.unloaded, 1);
    });

    it("`match verify` takes the verdicts from the log only for the recorded code", async () => {
      const { Tables, matches } = camp.types;
      const [gil, hal] = [await camp.player("gil"), await camp.player("hal")];
      const { matchId } = await gil.request(Tables.start, { other: hal.account });
      const match = await joinMatch(gil, matches.Dice, { matchId });
      assert.equal((await match.input({ effort: { steps: 49_200_000 }, finishes: true })).code, 0);
      await match.ended();
      await camp.operate("linkstead", "match", "export", `${matchId}`, "--out=recordings");

      const program = join(camp.folder, "costlier-server");
      writeServerWithCostlierRuntime(program);
      const verify = () => promisify(execFile)(program, ["match", "verify", "recordings"], { cwd: camp.folder });
      await verify();
      camp.edit("src/version.ts", "= 4", "= 2 + 2");
      await assert.rejects(verify(), { stdout: /seat 0 gets another reply/ });
    });
  });

  it(`${name} replays on a runtime with a further loop`, async (test) => {
    const camp = new Camp(PROGRAMS);
    test.after(() => camp.remove());
    const { atTheLimits, unloaded, room } = await unpack(camp, name);
    const program = join(camp.folder, "costlier-server");
    writeServerWithCostlierRuntime(program);
    await camp.serve("00:30", program);

    if (room) await win(camp, "eve", "Room", room, 2);
    await camp.operate("linkstead", "match", "replay", atTheLimits.id);

    // The log has these inputs as accepted. They are beyond the limits now.
    const match = await rejoin(camp, "dan", "Dice", atTheLimits);
    for (const effort of [{ steps: STEPS_WITHIN_BUDGET }, { heapBytes: HEAP_BYTES_WITHIN_LIMIT }]) {
      assert.equal((await match.input({ effort })).code, REFUSALS.INPUT_INVALID.code);
    }
    await win(camp, "cat", "Dice", atTheLimits, 1);
    await win(camp, "ann", "Dice", unloaded, 1);
  });
}
