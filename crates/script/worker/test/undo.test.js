import assert from "node:assert/strict";
import { it } from "node:test";
import { inspect } from "node:util";

import { Undo } from "../undo.js";
import { seeded } from "./harness.js";

function newState() {
  const units = Array.from({ length: 5 }, (_, id) => ({ id, at: { x: id } }));
  const byId = new Map(units.map((unit) => [unit.id, unit]));
  const level = Object.freeze({ doors: Object.freeze([{ id: 20, at: { x: 0 } }, units[0]]) });
  return { level, units, byId, target: units[1], chosen: new Set([units[2], units[3]]), names: { a: 1, b: 2, c: 3 }, grid: new Uint8Array(4), day: new Date(0) };
}

/** Each takes the state and a small number. */
const CHANGES = [
  (state, n) => state.units[n] && (state.units[n].at.x += 1),
  (state, n) => state.units.push({ id: 10 + n, at: { x: 0 }, friend: state.target }),
  (state, n) => state.units.splice(n, 2, state.target),
  (state) => state.units.shift(),
  (state) => state.units.sort((one, other) => other.id - one.id),
  (state, n) => (state.units.length = Math.min(n, state.units.length)),
  (state, n) => (state.units = state.units.filter((unit) => unit.id !== n)),
  (state, n) => (state.target = state.units[n] ?? { id: n, at: state.target.at }),
  (state) => (state.target.at = { ...state.target.at, x: state.units.indexOf(state.target) }),
  (state, n) => state.byId.delete(n),
  (state, n) => state.byId.set(n, state.target).get(n).id++,
  (state, n) => state.byId.getOrInsert(n, { id: n, at: { x: 0 } }).at.x++,
  (state) => state.byId.forEach((unit) => unit.at.x++),
  (state) => (state.byId = new Map([...state.byId].reverse())),
  (state) => state.byId.clear(),
  (state) => (state.chosen.has(state.target) ? state.chosen.delete(state.target) : state.chosen.add(state.target)),
  (state) => (state.chosen = state.chosen.union(new Set(state.units))),
  (state) => [...state.chosen].forEach((unit) => unit.id++),
  (state, n) => delete state.names["abcd"[n]],
  (state, n) => Object.assign(state.names, { ["abcd"[n]]: n }),
  (state, n) => Object.defineProperty(state.names, "e", { value: n, writable: true, enumerable: true, configurable: true }),
  (state, n) => state.grid.fill(n, n),
  (state, n) => state.day.setTime(n),
  (state, n) => (state.level.doors[0].at.x += n),
  (state) => state.level.doors.forEach((door) => door.id++),
  (state) => (state.names = { ...state.level, count: Object.keys(state.level.doors).length + Number(Array.isArray(state.level.doors)) }),
];

/** Shows the order of keys and which objects are shared. It throws on a proxy. */
function describe(state) {
  const ids = new Map();
  const numbered = (value) => {
    if (typeof value !== "object" || value instanceof Date || ArrayBuffer.isView(value)) return value;
    if (ids.has(value)) return `#${ids.get(value)}`;
    ids.set(value, ids.size);
    return Array.from(value.entries?.() ?? Object.entries(value), (entry) => entry.map(numbered));
  };
  return inspect(numbered(structuredClone(state)), { depth: null, maxArrayLength: null });
}

it("accepted changes act as without proxies, and rejected ones leave nothing", () => {
  for (let seed = 0; seed < 150; seed++) {
    const below = seeded(seed);
    const undo = new Undo(globalThis);
    const state = newState();
    const model = newState();

    for (let input = 0; input < 8; input++) {
      const changes = Array.from({ length: 1 + below(6) }, () => [CHANGES[below(CHANGES.length)], below(4)]);
      const watched = undo.begin(state);
      for (const [change, n] of changes) change(watched, n);

      if (below(2)) {
        undo.accept();
        for (const [change, n] of changes) change(model, n);
      } else {
        undo.reject();
      }
      assert.equal(describe(state), describe(model), `seed ${seed}: ${changes.join("; ")}`);
    }
  }
});

it("an added object keeps its identity", () => {
  const state = new Undo(globalThis).begin(newState());
  const unit = { id: 9 };
  state.units.push(unit);
  assert.equal(state.units.indexOf(unit), 5);
});

it("an undo reads nothing that the input has not touched", () => {
  const undo = new Undo(globalThis);
  const state = { count: 0, units: [{ x: 0 }, { get x() { return assert.fail("it has read a unit"); } }] };
  undo.begin(state).units[0].x = 1;
  undo.reject();
  assert.equal(state.units[0].x, 0);
});

it("private fields and frozen objects can be used", () => {
  class World {
    #steps = 0;
    step() {
      return ++this.#steps;
    }
  }
  const state = new Undo(globalThis).begin({ world: new World(), level: Object.freeze({ walls: [1] }) });
  assert.equal(state.world.step() + state.level.walls[0], 2);
});

it("a frozen object stays unchangeable", () => {
  const { level } = new Undo(globalThis).begin(newState());
  for (const change of [() => (level.doors = []), () => delete level.doors, () => level.doors.push({})]) assert.throws(change, TypeError);
});
