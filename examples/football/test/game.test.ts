import assert from "node:assert/strict";
import { it } from "node:test";

import { SavedPitch } from "../generated/messages";
import { startGame } from "./kit";
import { matches } from "./kit/game.js";

it("a player who runs at an open goal wins", async (test) => {
  const game = await startGame(test);
  const room = await game.room(matches.Football, SavedPitch);
  await room.input(1, { dy: 1 });
  await room.input(0, { dx: 1 });

  await room.step(1_000);
  assert.deepEqual(room.result, { summary: { goals: [3, 0] }, winners: [0] });
});
