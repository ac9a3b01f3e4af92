import assert from "node:assert/strict";
import { it } from "node:test";

import { move } from "../web/movement.js";
import { startGame } from "./kit";
import { Hangar, matches } from "./kit/game.js";
import { joinMatch } from "./kit/match.js";

it("the server moves a ship as the page predicts it", async (test) => {
  const game = await startGame(test);
  const players = [await game.player(), await game.player()];
  for (const player of players) await player.request(Hangar.launch, {});
  const [room] = await Promise.all(players.map((player) => joinMatch(player, matches.Arena)));
  await room.input({});

  const ship = () => room.state?.entities.get(room.seat ?? -1) ?? assert.fail("the player has no ship");
  const steer = { dx: 0, dy: 1 };
  const predicted = move(ship(), steer);
  await room.input(steer);
  assert.equal(ship().y, predicted.y);
});
