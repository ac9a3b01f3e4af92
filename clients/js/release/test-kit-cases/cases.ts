// The edge cases of the test kit. test-kit.test.js copies this file into a project.
import assert from "node:assert/strict";
import { it } from "node:test";

import { Chest, Duel, Sack, Winner } from "../generated/messages";
import { startGame, until } from "./kit";
import { Cases } from "./kit/game.js";

const set = { "game.scripts.hosts": ["https://news.test"] };

it("records keep every kind of value through a crash", async (test) => {
  const game = await startGame(test, { set });
  const chests = game.table(Chest);
  const value = { goods: new Map([["gold", -(2n ** 62n)]]), seal: new Uint8Array([0, 255]), weight: Infinity };
  await chests.put(["a", 2n ** 63n], value);

  await game.crash();
  assert.deepEqual(await chests.all(), [{ key: ["a", 2n ** 63n], value }]);
  assert.equal(await chests.remove(["a", 2n ** 63n]), true);
  assert.equal(await chests.get(["a", 2n ** 63n]), undefined);
});

it("the clock and a timer outlast a crash", async (test) => {
  const game = await startGame(test, { set });
  const ann = await game.player();
  let news = 0;
  game.standIn("https://news.test", () => (news++, { status: 200 }));
  await ann.request(Cases.bury, {});
  await game.advance("47h");
  // This makes the timer durable too.
  await game.table(Sack).put("a", {});

  await game.crash();
  assert.ok(Math.abs((await ann.request(Cases.clock, {})).weight - game.now()) < 60_000);
  assert.deepEqual(await game.table(Chest).all(), []);

  await game.advance(3_600_000);
  assert.equal((await game.table(Chest).get(["opened", 0]))?.weight, 1);
  await until("the news", () => news === 1);

  await ann.request(Cases.undermine, {});
  await assert.rejects(game.advance("1h"), /cave-in at src\/cases.ts/);
});

it("a stand-in gets the request, and may be unreachable", async (test) => {
  const game = await startGame(test, { set });
  const ann = await game.player();
  game.standIn("https://news.test", async ({ url, method, headers }) => {
    return { status: 418, headers: { "X-Kind": method }, body: `${url} ${headers["x-key"]}` };
  });
  const { weight, goods } = await ann.request(Cases.ask, {});
  assert.deepEqual([weight, ...goods.keys()], [418, "GET https://news.test/a?b=1 k"]);

  game.standIn("https://news.test", () => "unreachable");
  assert.equal((await ann.request(Cases.ask, {})).weight, -1);
});

it("a missing or wrong stand-in fails the test, although the game catches the error", async () => {
  for (const [answer, cause] of [[undefined, /answer it with game.standIn/], [{ status: 200, json: 1 }, /json is none of/]] as const) {
    const game = await startGame({ after() {} }, { set });
    if (answer) game.standIn("https://news.test", () => answer);
    await game.player().then((ann) => ann.request(Cases.ask, {})).finally(() => assert.rejects(game.stop(), cause));
  }
});

it("each mistake names its cause", async (test) => {
  const game = await startGame(test, { set });
  await assert.rejects(game.table(Duel).get("a"), /no table has the message game.Duel/);
  await assert.rejects(game.table(Winner).get("a"), /name one of the tables of game.Winner: daily, weekly/);
  assert.equal(await game.table(Winner, "weekly").get("a"), undefined);
  await assert.rejects(game.table(Chest).get("a"), /the key is \(text,u64\)/);
  await assert.rejects(game.table(Sack).put("a", { dug: -1 }), /dug: -1 is no integer/);
  await assert.rejects(game.table(Sack).put("a", { dugg: 1 } as object), /dugg is no field/);
  await assert.rejects(game.table(Sack).put("a", new Date() as object), /takes no Date/);
  await assert.rejects(game.kit.wallet.spend((await game.player()).account, "shop", { coins: 1 }), { code: "INSUFFICIENT_FUNDS" });

  const before = game.now();
  await assert.rejects(game.advance(-1), /only forward/);
  await assert.rejects(game.advance("soon"), /soon/);
  await assert.rejects(game.advance(Date.now()), /10 years/);
  assert.ok(game.now() - before < 60_000);

  await assert.rejects(game.fetch("sold"), /must begin with \//);
  assert.throws(() => game.standIn("https://news.test/a", () => "unreachable"), /is no origin/);
});

it("wrong options fail the start", async (test) => {
  await assert.rejects(startGame(test, { sett: {} } as object), /sett is none of set, env/);
  await assert.rejects(startGame(test, { set: { ...set, "game.scripts.actions_max": 0 } }), /actions_max/);
});
