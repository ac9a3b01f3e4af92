// What survives a takeover, and the reports of what would not.

import assert from "node:assert/strict";
import { it } from "node:test";

import { SCHEMA, TestRoom, codecOf, input, textsOf } from "./harness.js";

const WORLD = "class World { #steps; constructor(steps) { this.#steps = steps; } step() { return ++this.#steps; } get steps() { return this.#steps; } }";
const SAVES_WORLD = `
  init: () => ({ world: new World(0) }),
  save: ({ world }) => ({ count: world.steps }),
  restore: (_play, { count }) => ({ world: new World(count) }),
  view: ({ world }, show) => show(0, { health: world.steps })`;

/** Returns the mistakes that the checks of development report in some ticks, each with one input. */
async function mistakesOf(rules, top, ticks = 3) {
  const room = await TestRoom.open(rules, { top, start: { checks: true } });
  const texts = [];
  for (let tick = 0; tick < ticks; tick++) {
    const { failure, mistakes = [] } = await room.tick([input()]);
    assert.equal(failure, undefined);
    texts.push(...mistakes.map((it) => it.text));
  }
  return texts.join("\n");
}

it("the result of init gets its message's defaults", async () => {
  const room = await TestRoom.open(`
    init() { const knight = {}; return { gold: 5, units: [knight, Object.freeze({ x: 1 })], target: knight }; },
    apply(_play, state) {
      state.units[1].health += 1;
      return { text: JSON.stringify([state.count, state.text, typeof state.gold, state.units, state.rounds instanceof Map, state.target === state.units[0]]) };
    }`);
  assert.equal(await room.send({}), '[0,"","bigint",[{"x":0,"health":0},{"x":1,"health":1}],true,true]');
});

it("a snapshot keeps numbers, order, shared objects, dice and deadlines", async () => {
  const room = await TestRoom.open(`
    init(play) {
      const [unit, bytes] = [{}, new Uint8Array(4)];
      play.setDeadline(3, 150);
      return { x: 0.1, units: [unit], target: unit, rounds: new Map([["b", 1], ["a", 2]]), bytes, words: new Uint32Array(bytes.buffer) };
    },
    deadline: (_play, state, key) => void (state.count = key),
    tick: (_play, state) => void (state.text += Math.random()),
    apply(play, state) {
      state.target.health += 1;
      state.bytes[0] += 1;
      const facts = [state.x, state.units[0].health, ...state.rounds.keys(), state.words[0], state.count, play.tick, state.rounds instanceof Map];
      return { text: facts + " " + Math.random() };
    }`);
  await room.tick();

  const text = await (await room.restored()).send({});
  assert.match(text, /^0.1,1,b,a,1,3,2,true /);
  assert.equal(await room.send({}), text);
});

it("a snapshot of format 1 opens", async () => {
  // Never change these bytes.
  const snapshot = Buffer.from("010a3fff0f6f2205636f756e7449082206726f756e64733b22016149023a0222017849002204676f6c645a0022047465787422002205756e69747341002400007b061109000000000000002801", "hex");
  const room = await TestRoom.open(`apply: (play, state) => ({ text: [play.tick, state.count, ...state.rounds].join() })`, { start: { snapshot } });
  assert.equal(await room.send({}), "2,4,a,1");
});

it("save and restore keep an instance of a class", async () => {
  const room = await TestRoom.open(`${SAVES_WORLD}, apply: (_play, { world }) => ({ text: "" + world.step() })`, { top: WORLD });
  await room.send({});
  assert.equal(await (await room.restored()).send({}), "2");
});

it("a part of the state that apply puts into an instance can be saved", async () => {
  const room = await TestRoom.open(`${SAVES_WORLD},
    init: () => ({ world: new World(0), hero: { health: 3 } }),
    apply: (_play, { world, hero }) => void (world.heroes = [hero]),
    save: ({ world }) => ({ units: world.heroes })`, { top: WORLD });
  await room.send({});
  assert.equal((await room.restored()).started.failure, undefined);
});

it("new code of dev gets the defaults of its new fields", async () => {
  const room = await TestRoom.open(`tick: (_play, state) => void delete state.count, apply: (_play, state) => ({ text: "" + state.count })`);
  await room.tick();
  assert.deepEqual([await (await room.restored()).send({}), await (await room.restored({ isReloaded: true })).send({})], ["undefined", "0"]);
});

it("a room of 1859de7 replays with its rounding", async () => {
  const legacy = { state: codecOf(SCHEMA, "State").encode({ x: 1 }), seed: 9n, rolls: 0n, cryptoDraws: 0n, tick: 40n, deadlines: [], views: [] };
  const room = await TestRoom.open(`tick(play, state) {
    play.emit({ text: [play.tick, state.x, ...state.rounds.keys()].join() });
    state.x += 0.1;
    state.rounds.set("b", 1).set("a", 1);
  }`, { start: { legacy }, isCurrent: false });

  await room.tick([], { isReplay: true, rounds: true });
  assert.deepEqual(textsOf((await room.tick([], { isReplay: true, rounds: true })).events), [`42,${Math.fround(1.1)},a,b`]);
});

it("a room of 1859de7 keeps its defaults in new ticks, also after a takeover", async () => {
  const legacy = { state: Buffer.alloc(0), seed: 9n, rolls: 0n, cryptoDraws: 0n, tick: 40n, deadlines: [], views: [] };
  const rules = `apply: (_play, { units }) => ({ text: "" + units.at(-1)?.health }), tick: (_play, { units }) => void units.push({})`;
  const room = await (await TestRoom.open(rules, { start: { legacy } })).restored();

  await room.tick();
  assert.equal(await room.send({}), "0");
});

it("a new room under stored code of 1859de7 gets its defaults in each tick", async () => {
  const rules = `apply: (_play, { units }) => ({ text: "" + units.at(-1)?.health }), tick: (_play, { units }) => void units.push({})`;
  const room = await TestRoom.open(rules, { isCurrent: false });

  await room.tick();
  assert.equal(await room.send({}), "0");
});

it("a ring of any length is restored with its shared objects", async () => {
  for (const length of [1_000, 1_500, 2_000, 3_000, 50_000]) {
    const rules = `init() {
      const ring = Array.from({ length: ${length} }, (_, id) => ({ id, tags: new Map(), day: new Date(id) }));
      ring.forEach((link, id) => link.tags.set(ring.at(id - 1), new Set([[link], id])));
      return { ring: ring[0], last: ring.at(-1) };
    }, apply(_play, { ring, last }) {
      let count = 1;
      for (let link = ring; (link = link.tags.keys().next().value) !== ring; ) count += 1;
      const [[itself], id] = ring.tags.get(last);
      return { text: [count, itself === ring, id, last.day.getTime(), ring.tags instanceof Map].join() };
    }`;
    const room = await (await TestRoom.open(rules)).restored();
    assert.equal(await room.send({}), `${length},true,0,${length - 1},true`);
  }
});

it("a state above the limit fails its snapshot, and stays out of the pipe", async () => {
  const room = await TestRoom.open(`init: () => ({ text: "x".repeat(9 << 20) })`);
  const { snapshot, snapshotError, state } = await room.ask({ snapshot: true, export: true });
  assert.match(snapshotError.text, /exceeds 8388608/);
  assert.deepEqual([snapshot, state], [undefined, undefined]);
});

it("a function in the state fails the snapshot with its path", async () => {
  const room = await TestRoom.open(`init: () => ({ units: [{ onHit() {} }] })`);
  assert.match((await room.ask({ snapshot: true })).snapshotError.text, /^state.units\[0\].onHit is a function, which would not survive/);
});

it("development reports nothing for a sound room", async () => {
  const rules = `apply(play, state) { state.count += play.random.below(9); if (play.tick % 2) throw Errors.REFUSED; play.emit({}); }`;
  assert.equal(await mistakesOf(rules, "", 25), "");
  assert.equal(await mistakesOf(`${SAVES_WORLD}, apply() { throw Errors.REFUSED; }, tick: (_play, { world }) => void world.step()`, WORLD), "");
});

it("development reports an instance of a class", async () => {
  const mistakes = await mistakesOf(`tick: (_play, state) => void state.rounds.set("first", new World(0))`, WORLD);
  assert.match(mistakes, /^state.rounds.get\(first\) is an instance of World, which would not survive a crash/);
});

it("development reports a global variable", async () => {
  assert.match(await mistakesOf(`tick: (_play, state) => void (state.count = ++ticks)`, "let ticks = 0;"), /^state.count depends on a global variable/);
  assert.match(await mistakesOf(`tick: (play) => play.emit({ number: ++ticks })`, "let ticks = 0;"), /^its result depends on a global variable/);
});

it("a report without a throw has the line of its rule", async () => {
  const room = await TestRoom.open(`\n  tick: (play) => play.emit({ number: ++ticks })`, { top: "let ticks = 0;", start: { checks: true } });
  await room.tick();
  assert.equal((await room.tick()).mistakes[0].stack, "    at game.js:5:9");
});

it("development reports a save that loses something", async () => {
  const mistakes = await mistakesOf(`${SAVES_WORLD}, save: () => ({}), tick: (_play, { world }) => void world.step()`, WORLD);
  assert.match(mistakes, /^the restored state has another view/);
});

it("development reports a rejection that is not undone", async () => {
  const mistakes = await mistakesOf(`${SAVES_WORLD}, apply(_play, { world }) { world.step(); throw Errors.REFUSED; }`, WORLD);
  assert.match(mistakes, /^a rejected input has changed state.count/);
});

it("an object without a prototype has none after a snapshot", async () => {
  const room = await TestRoom.open(`
    init: () => ({ groups: new Map([[1, [Object.groupBy(["a"], () => "knight")]]]) }),
    apply: (_play, { groups }) => ({ text: typeof groups.get(1)[0].constructor + groups.get(1)[0].knight })`);
  assert.equal(await (await room.restored()).send({}), "undefineda");
});
