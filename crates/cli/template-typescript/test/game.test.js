import assert from "node:assert/strict";
import { it } from "node:test";

import { player, sdk } from "./server.js";

const { Mine, Quests, joinMatch, matches } = sdk;

it("three digs finish the daily quest", async () => {
  const ann = await player();
  for (const dug of [1n, 2n, 3n]) assert.equal((await ann.request(Mine.dig, {})).dug, dug);

  const { goods } = await ann.request(Quests.claim, { quest: "dig" });
  assert.equal(goods[0].amount, 100n);
});

it("a duel costs a nugget", async () => {
  const players = [await player(), await player()];
  await assert.rejects(players[0].request(Mine.challenge, {}), /costs a nugget/);

  for (const client of players) {
    await client.request(Mine.dig, {});
    await client.request(Mine.challenge, {});
  }
  const duels = await Promise.all(players.map((client) => joinMatch(client, matches.Duel)));
  assert.deepEqual(duels.map((duel) => duel.seat).sort(), [0, 1]);
});
