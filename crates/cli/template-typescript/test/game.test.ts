import assert from "node:assert/strict";
import { it } from "node:test";

import { Sack } from "../generated/messages";
import { startGame } from "./kit";
import { Mine, Quests, matches } from "./kit/game.js";
import { joinMatch } from "./kit/match.js";

it("three digs finish the quest, every day", async (test) => {
  const game = await startGame(test);
  const ann = await game.player();

  for (const dug of [3n, 6n]) {
    for (let dig = 0; dig < 3; dig++) await ann.request(Mine.dig, {});
    assert.equal((await game.table(Sack).get(ann.account))?.dug, dug);

    const { goods } = await ann.request(Quests.claim, { quest: "dig" });
    assert.equal(goods[0].amount, 100n);
    await game.advance("24h");
  }
});

it("a duel costs a nugget", async (test) => {
  const game = await startGame(test);
  const players = [await game.player(), await game.player()];
  await assert.rejects(players[0].request(Mine.challenge, {}), /costs a nugget/);

  for (const player of players) {
    await game.table(Sack).put(player.account, { nuggets: 1, dug: 1 });
    await player.request(Mine.challenge, {});
  }
  const duels = await Promise.all(players.map((player) => joinMatch(player, matches.Duel)));
  assert.deepEqual(duels.map((duel) => duel.seat).sort(), [0, 1]);
  assert.equal((await game.table(Sack).get(players[0].account))?.nuggets, 0n);
});

it("a player who waits for a duel keeps the nugget", async (test) => {
  const game = await startGame(test);
  const ann = await game.player();

  await ann.request(Mine.dig, {});
  await ann.request(Mine.challenge, {});
  assert.equal((await game.table(Sack).get(ann.account))?.nuggets, 1n);
});
