import assert from "node:assert/strict";
import { it } from "node:test";

import { SteppedRoom } from "../stepped-room.js";
import { loadOf, sources } from "./harness.js";

/** It maps the bundle's fourth line, which has the rules, to the seventh of a file. */
const SOURCE_MAP = JSON.stringify({ version: 3, sources: ["../src/game.ts"], names: [], mappings: ";;;AAMA" });

function open(rules, options = {}) {
  const code = { sources, load: { ...loadOf(rules), sourceMap: SOURCE_MAP }, types: { Game: { tickRate: 10, rewindTicks: 0 } } };
  return SteppedRoom.open(code, "Game", "State", options);
}

it("a test sets a state, and steps to the result", async () => {
  const room = await open(`
    init: (play, _setup, seats) => play.emit({ text: seats.map((it) => it.account).join() }),
    receive: (_play, state, { number }) => void (state.count += number),
    apply(_play, state, seat, { text }) { if (text) throw Errors.REFUSED; state.units[0].health += seat; },
    tick(play, state) { if (++state.count === 100) play.finish({ text: "won" }, [1]); },
    view: (state, show) => state.units.forEach((unit) => show(4, unit, [1]))`, { seats: [{}, { account: "ann" }, { isBot: true }] });
  await room.setState({ count: 90, units: [{ x: 2 }] });

  assert.deepEqual([(await room.input(1, {})).code, (await room.input(1, { text: "no" })).code], [0, 7]);
  assert.deepEqual([room.entities(0), room.entities(1)], [new Map(), new Map([[4, { x: 2, health: 1 }]])]);
  await room.send({ number: 3 });
  assert.equal((await room.state()).count, 96);

  await room.step(1_000);
  assert.deepEqual([room.tick, room.events, room.result], [8, [{ text: "player0,ann,", number: 0 }], { summary: { text: "won", number: 0 }, winners: [1] }]);
});

it("a mistake fails the test with its line", async () => {
  const room = await open(`view: (state, show) => show(0, { health: -state.count }), tick: (_play, state) => void state.count++`);
  await assert.rejects(room.step(), /Game.view: the entity 0 is not shown: Unit: health: -1 .* at src\/game.ts:7:/);
});
