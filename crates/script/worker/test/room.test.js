// The order of a tick, its inputs and its errors.

import assert from "node:assert/strict";
import { it } from "node:test";

import { ENTRY } from "../protocol.js";
import { millisOf } from "../delay.js";
import { REFUSAL } from "../protocol.js";
import { SCHEMA, TestRoom, codecOf, input, schemaOf, textsOf, unitsIn } from "./harness.js";

it("a tick calls its rules in order", async () => {
  const room = await TestRoom.open(`
    init(play) { play.setDeadline(2, 50); play.setDeadline(1, "100ms"); play.emit({ text: "init" }); },
    deadline: (play, _state, key) => play.emit({ text: "deadline " + key }),
    seatFilled: (play, _state, seat, { account }) => play.emit({ text: seat + " is " + account }),
    seatChanged: (play, _state, seat, change) => play.emit({ text: seat + " " + change }),
    receive: (play, _state, message) => play.emit(message),
    apply(play) { play.emit({ text: "apply" }); play.removePlayer(1); play.removePlayer(1); },
    tick(play) { play.emit({ text: "tick " + play.tick }); play.finish({}, [1]); play.finish({ text: "second" }); }`);
  const filled = { account: "ann", team: 0, isBot: false, payload: Buffer.alloc(0) };
  const { events, removed, summary } = await room.tick([{ kind: 1, seat: 1, filled }, input({ text: "revive" }, { kind: 4 }), input()]);

  assert.deepEqual(textsOf(events), ["init", "deadline 2", "deadline 1", "1 is ann", "1 connected", "revive", "apply", "tick 1", "1 left"]);
  assert.deepEqual(removed, [1]);
  assert.equal(summary.toString("hex"), "faff010101");
});

it("an input after the deadline that ends a match is refused", async () => {
  const room = await TestRoom.open(`init: (play) => play.setDeadline(0, 0), deadline: (play) => play.finish()`);
  assert.deepEqual((await room.tick([input()])).results, [{ refusal: REFUSAL.ended }]);
});

it("a delay is milliseconds or a time", () => {
  assert.deepEqual([1.2, -5, "0", "4.35s", "1m 30s", "2 hours"].map(millisOf), [2, 0, 0, 4_350, 90_000, 7_200_000]);
  for (const delay of ["", "30", "soon", "1s!", "5 parsecs", NaN]) assert.throws(() => millisOf(delay), /is no delay/);
});

it("a rejected input undoes its state, dice and effects", async () => {
  const rules = `apply(play, state, _seat, { text }) {
    state.count += 1;
    play.emit({ text });
    const roll = play.random.below(1e9);
    if (text === "refuse") throw Errors.REFUSED;
    return { text: text === "mistype" ? 1 : state.count + " " + roll };
  }`;
  const room = await TestRoom.open(rules);
  const { results, events } = await room.tick(["refuse", "mistype", "accept"].map((text) => input({ text })));

  assert.deepEqual(results[0], { code: 7 });
  assert.equal(results[1].error.text, "Note: text: expected a string, got a number");
  assert.deepEqual(textsOf(events), ["accept"]);
  assert.deepEqual(textsOf([results[2].reply]), [await (await room.neighbour()).send({})]);
});

it("an input that is not finite or not a message is refused", async () => {
  const room = await TestRoom.open("");
  const { results } = await room.tick([input({ number: NaN }), input({}, { body: Buffer.of(0x0a, 9) })]);
  assert.deepEqual(results.map((it) => it.refusal), [REFUSAL.undecodable, REFUSAL.undecodable]);
  assert.equal(results[0].error.text, "Note: number: NaN is not a finite number");
});

it("a replay takes each input's verdict from the log", async () => {
  const room = await TestRoom.open(`apply(_play, state) { console.log("applied"); return { text: "" + ++state.count }; }`);
  const { results, lines } = await room.tick([input({}, { loggedCode: 7 }), input({ number: NaN })], { isReplay: true });
  assert.deepEqual([results[0], textsOf([results[1].reply]), lines], [{ code: 7 }, ["1"], undefined]);
});

it("a throw in a tick fails the room with its line", async () => {
  const room = await TestRoom.open(`tick() {\n throw new Error("no breed\\n    at game.js:1:1 for wave 4"); }`);
  const { failure } = await room.tick();
  assert.deepEqual([failure.rule, failure.text], ["tick", "Error: no breed\n    at game.js:1:1 for wave 4"]);
  assert.match(failure.stack, /game\.js:5:8/);
});

it("a refusal outside apply keeps its line", async () => {
  const room = await TestRoom.open(`apply() { throw Errors.REFUSED; }, tick() { throw Errors.REFUSED; }`);
  assert.match((await room.tick([input()])).failure.stack, /game\.js:4:/);
});

it("a room with onError goes on after a throw", async () => {
  const room = await TestRoom.open(`
    tick(play, state) { state.count += 1; play.emit({ text: "paid" }); if (play.tick === 1) throw new Error("bad wave"); },
    onError(play, state, error, rule) { play.emit({ text: [rule, error.message, state.count].join() }); }`);
  const { events, handled } = await room.tick();
  assert.deepEqual([textsOf(events), handled[0].text], [["paid", "tick,bad wave,1"], "Error: bad wave"]);
  assert.deepEqual(textsOf((await room.tick()).events), ["paid"]);
});

it("a throw in onError fails the room", async () => {
  const room = await TestRoom.open(`tick() { throw new Error("fatal"); }, onError(_play, _state, error) { throw error; }`);
  assert.equal((await room.tick()).failure.text, "Error: fatal");
});

it("async work and a returned state are mistakes", async () => {
  const waits = await TestRoom.open(`tick() { (async () => {})(); }`);
  assert.match((await waits.tick()).failure.text, /Game.tick cannot wait/);
  const returns = await TestRoom.open(`tick: (_play, state) => ({ ...state })`);
  assert.match((await returns.tick()).failure.text, /has returned a new state/);
});

it("a wrong entity is left out, and reported once with its field", async () => {
  const room = await TestRoom.open(`
    tick: (_play, state) => void (state.count -= 1),
    view(state, show) { show(0, { health: state.count }); show.at(1, {}, NaN, 0); show(2, {}, undefined); show(3, { x: 1 }); }`);
  const { view, mistakes } = await room.tick();

  assert.deepEqual(unitsIn(view), { 3: { x: 1, health: 0 } });
  assert.equal(mistakes[0].text, "the entity 0 is not shown: Unit: health: -1 is no integer in the range of u32");
  assert.match(mistakes[0].stack, /game\.js:6:/);
  assert.match(mistakes[1].text, /entity 1 is not shown: NaN is no coordinate/);
  assert.match(mistakes[2].text, /entity 2 is not shown: the viewers of `show` are undefined/);
  assert.equal((await room.tick()).mistakes, undefined);
});

it("a repeated ID is reported unless its viewers differ", async () => {
  const room = await TestRoom.open(`view(_state, show) {
    show(5, { x: 1 }); show(1, { x: 1 }, [0]); show(1, { x: 2 }); show.at(5, { x: 2 }, 0, 0);
  }`);
  const { view, mistakes } = await room.tick();
  assert.deepEqual(mistakes.map((it) => it.text), ["the entity 5 is not shown: an earlier entity has this ID; give each entity its own"]);
  assert.deepEqual([0, 1].map((seat) => Object.values(unitsIn(view, seat)).map((it) => it.x)), [[1, 1], [2, 1]]);
});

it("a rule sees what a player saw, also after a takeover", async () => {
  const room = await TestRoom.open(`
    tick: (_play, state) => void (state.x += 1),
    view({ x }, show) { show.watch(0, 0, 0, 80); show.at(2, { x }, -89.5, 0); show.at(1, { x }, 90.5, 0); show(3, { x }, [1]); },
    apply: (play) => ({ text: JSON.stringify([[...play.entitiesAt(play.seenTick, 0)], play.entityAt(play.seenTick, 1, 3)?.x]) })`,
  { start: { rewindTicks: 2 } });
  for (let tick = 0; tick < 3; tick++) await room.tick();

  const restored = await room.restored();
  assert.equal(await restored.send({}, { seenTick: 2n }), '[[[2,{"x":2,"health":0}]],2]');
  assert.equal(await restored.send({}, { seenTick: 2n }), "[[],null]");
});

it("a rule gets copies of a data table's rows", async () => {
  const rows = [{ wave: 1, breed: "rat", gold: "5", drops: [1] }, { wave: 2, breed: "bat", gold: "6", drops: [] }, { wave: 2, breed: "rat", gold: "7", drops: [] }];
  const room = await TestRoom.open(`apply(play) {
    waves.get(play, [1, "rat"]).drops.push(2);
    const { gold, drops } = waves.get(play, [1n, "rat"]);
    return { text: [gold + 1n, drops instanceof Array, drops, waves.rows(play, 2).length, waves.rows(play).length, waves.get(play, [3, "rat"])].join(" ") };
  }`, { top: `const waves = data({ name: "Wave" }, { key: ["wave", "breed"] });`, tables: { wave: { key: ["wave", "breed"], bigints: ["gold"], rows } } });
  assert.equal(await room.send({}), "6 true 1 2 3 ");
});

it("an aborted room exports the fields that fit", async () => {
  const room = await TestRoom.open(`init: () => ({ gold: 5, count: 1.5, units: [{ x: 1, health: -1 }], rounds: new Map([["a", 1]]) })`);
  const { gold, count, units, rounds } = codecOf(SCHEMA, "State").decode((await room.ask({ export: true })).state);
  assert.deepEqual([gold, count, units, rounds], [5n, 0, [{ x: 1, health: 0 }], new Map([["a", 1]])]);
});

it("a message for code without `receive` is reported", async () => {
  const { mistakes } = await (await TestRoom.open("")).tick([input({}, { kind: ENTRY.message })]);
  assert.match(mistakes[0].text, /a message is dropped/);
});

it("the async work of a rejected input changes nothing", async () => {
  const rules = `init: () => ({ grid: new Uint8Array(1) }), apply(play, state, _seat, { text }) {
    const { grid, units } = state;
    if (text) (async () => { await 0; state.count = play.random.below(9) + 1; grid[0] = 1; units.push({}); })();
    return { text: [state.count, grid[0], units.length, play.random.below(1e9)].join() };
  }`;
  const [room, model] = [await TestRoom.open(rules), await TestRoom.open(rules)];

  assert.match((await room.tick([input({ text: "late" })])).results[0].error.text, /cannot wait/);
  assert.equal(await room.send({}), await model.send({}));
});

const PUSHES = `require("linkstead").module("Effects", { id: 2, pushes: [{ name: "Unit" }, { name: "Note" }] }, {}); const Unit = { name: "Unit" };`;

it("a tick returns the pushes of its accepted calls, but not in a replay", async () => {
  const room = await TestRoom.open(`apply(play, _state, seat, { number }) {
    play.push(Unit, { health: number }, [seat, "spectators"]);
    if (number === 2) throw Errors.REFUSED;
  }, tick(play) { play.push(Unit, { health: 9 }); play.push(Unit, {}, []); }`, { top: PUSHES });

  const { pushes } = await room.tick([input({ number: 1 }), input({ number: 2 })]);
  const { decode } = codecOf(SCHEMA, "Unit");
  assert.deepEqual(pushes.map(({ name, body, viewers }) => [name, decode(body).health, viewers]), [["Unit", 1, [0, 0xffff_ffff]], ["Unit", 9, []]]);
  assert.deepEqual((await room.tick([], { isReplay: true })).pushes, []);
});

it("a wrong or a surplus push is a mistake, and the room goes on", async () => {
  for (const [call, count, text] of [
    ["play.push(Unit, { health: -1 })", 0, /the push Unit is not sent: Unit: health: -1/],
    ["play.push(Unit, {}, undefined)", 0, /the push Unit is not sent: .*undefined/],
    ["play.push(Note, { text: 'x'.repeat(2000) })", 0, /Note has more than 1024 bytes/],
    ["play.push({ name: 'State' }, {})", 0, /list State in the `pushes` of a module/],
    ["for (let hit = 0; hit < 5000; hit++) play.push(Unit, {})", 1_024, /a tick has at most 1024/],
  ]) {
    const { pushes, mistakes } = await (await TestRoom.open(`tick(play) { ${call}; }`, { top: PUSHES })).tick();
    assert.equal(pushes.length, count);
    assert.match(mistakes[0].text, text);
    assert.match(mistakes[0].stack, /at \S*tick \(game.js/);
  }
});

it("a message that follows the end of its room is not received", async () => {
  const room = await TestRoom.open(`receive(play, _state, message) { play.emit(message); play.finish({}); }`);
  const { events, lateMessages } = await room.tick(["first", "second", "third"].map((text) => input({ text }, { kind: ENTRY.message })));
  assert.deepEqual([textsOf(events), lateMessages], [["first"], 2]);
});

it("async work in `view` fails its own room", async () => {
  const { failure } = await (await TestRoom.open(`view(state) { (async () => { await 0; state.count += 1; })(); }`)).tick();
  assert.match(failure.text, /`view` cannot be async/);
});

it("an input may freeze objects, and its rejection undoes that too", async () => {
  const room = await TestRoom.open(`init: () => ({ units: [{ health: 5 }], level: Object.freeze({ walls: [1] }) }),
  apply(_play, state, _seat, { text }) {
    if (text === "order") state.order = Object.freeze({ unit: state.units[0], level: Object.freeze(state.level) });
    if (text === "refuse") { state.units[0].health = 0; Object.freeze(state.units[0]); throw Errors.REFUSED; }
    if (text === "__proto__") state.units[0][text] = {};
  },
  tick: (play, { units: [unit], order }) => play.emit({ text: [order.unit === unit, Object.isFrozen(order), Object.isFrozen(unit), unit.health].join() })`);

  const { results, events } = await room.tick(["order", "__proto__", "refuse"].map((text) => input({ text })));
  assert.deepEqual([results[0].error, textsOf(events)], [undefined, ["true,true,false,5"]]);
  assert.match(results[1].error.text, /use a Map/);
});

for (const [lock, cause] of [
  ["Object.freeze(new Uint8Array(2))", /Cannot freeze/],
  ["Object.seal(state.units)", /cannot seal/],
  ["Reflect.preventExtensions(state)", /cannot seal/],
  ["Object.defineProperty(state, 'added', { value: 1 })", /writable and configurable/],
]) {
  it(`${lock} rejects its input, which changes nothing`, async () => {
    const room = await TestRoom.open(`init: () => ({ units: [] }),
    apply(_play, state) { state.units.push(1); ${lock}; },
    tick: (play, state) => play.emit({ text: [state.units.length, "added" in state].join() })`);

    const { results, events } = await room.tick([input({})]);
    assert.deepEqual(textsOf(events), ["0,false"]);
    assert.match(results[0].error.text, cause);
  });
}

const GRID = `init() {
  const cells = Array.from({ length: 100 * 100 }, () => ({ count: 1 }));
  cells.forEach((cell, at) => (cell.neighbours = [1, -1, 100, -100].map((step) => cells[at + step]).filter(Boolean)));
  return { count: 7, cells };
}`;

it("a state whose message has a graph is started, restored and exported", async () => {
  const schema = { ...SCHEMA, ...schemaOf({ State: "uint32 count, repeated Cell cells", Cell: "uint32 count, repeated Cell neighbours" }) };
  const room = await (await TestRoom.open(GRID, { schema })).restored({ isReloaded: true });

  const { count, cells } = codecOf(schema, "State").decode((await room.ask({ export: true })).state);
  assert.deepEqual([count, cells.length, cells[9_999].count], [7, 10_000, 1]);
});

it("development warns once of events that no hook gets", async () => {
  const linesOf = async (rules) => (await (await TestRoom.open(rules, { start: { checks: true } })).tick()).lines?.length;
  const emits = "tick(play) { play.emit({}); play.emit({}); }";
  assert.deepEqual([await linesOf(emits), await linesOf(`${emits}, onEvent() {}`)], [1, undefined]);
});

it("an export that leaves something out says so", async () => {
  const schema = { ...SCHEMA, ...schemaOf({ State: "uint32 count, string text, State next" }) };
  const chain = (length) => `Array(${length}).fill().reduce((next) => ({ count: 1, next }), {})`;
  const lineOf = async (state) => (await (await TestRoom.open(`init: () => (${state}), view() {}`, { schema })).ask({ export: true })).lines?.[0].text;

  assert.equal(await lineOf(chain(45)), undefined);
  assert.match(await lineOf(chain(60)), /lacks each message inside another of its type/);
  assert.match(await lineOf("{ count: -1 }"), /lacks State: count: -1/);
  assert.match(await lineOf(`{ text: "x".repeat(1 << 20) }`), /exceeds 512 KiB/);
});

it("a property that is no field is refused, except in code of 1859de7", async () => {
  const rules = "tick(play) { play.emit({ text: 'a', secret: 1 }); }";
  assert.match((await (await TestRoom.open(rules)).tick()).failure.text, /secret is no field/);
  assert.equal((await (await TestRoom.open(rules, { isCurrent: false })).tick()).failure, undefined);
});
