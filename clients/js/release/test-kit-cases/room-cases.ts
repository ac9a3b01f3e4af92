// A room's messages and errors, at a server and in a stepped room.
import assert from "node:assert/strict";
import { it } from "node:test";

import { Horde, Order } from "../generated/messages";
import { startGame, until } from "./kit";
import { Dungeon, matches } from "./kit/game.js";
import { joinMatch } from "./kit/match.js";

it("a room gets a message once, survives an error, and passes on its last state", async (test) => {
  const game = await startGame(test);
  const ann = await game.player();
  await ann.request(Dungeon.enter, {});
  const room = await joinMatch(ann, matches.Horde);

  await ann.request(Dungeon.summon, { breed: "rat" });
  await game.crash();
  await until("the message", () => room.state?.entities.get(0)?.gold);
  await room.input({ breed: "bat" });
  room.input({ breed: "fatal" }).catch(() => {});

  const { gold, mishaps, note } = await until("the result", () => game.table(Horde).get("last"));
  assert.deepEqual([gold, mishaps], [5n, 1]);
  assert.match(note, /no breed fatal at src\/room-rules.ts:15:/);
});

it("a stepped room reads the data tables, and throws with a rule's line", async (test) => {
  const room = await (await startGame(test)).room(matches.Horde, Horde);
  await room.send({ breed: "rat" });
  assert.equal((await room.state()).gold, 5n);
  await room.input(0, { breed: "bat" });
  assert.deepEqual([room.pushes(Order, 0), room.pushes(Order, 1)], [[{ breed: "bat" }], []]);
  await assert.rejects(room.input(0, { breed: "fatal" }), /no breed fatal at src\/room-rules.ts:15:/);
});
