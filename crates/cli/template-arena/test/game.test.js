import assert from "node:assert/strict";
import { it } from "node:test";

import { move } from "../web/movement.js";
import { player, sdk } from "./server.js";

const { Hangar, joinMatch, matches } = sdk;

it("the server moves a ship as the page predicts it", async () => {
  const players = [await player(), await player()];
  for (const client of players) await client.request(Hangar.launch, {});
  const [room] = await Promise.all(players.map((client) => joinMatch(client, matches.Arena)));
  await room.input({});

  const steer = { dx: 0, dy: 1 };
  const predicted = move(room.state.entities.get(room.seat), steer);
  await room.input(steer);
  assert.equal(room.state.entities.get(room.seat).y, predicted.y);
});
