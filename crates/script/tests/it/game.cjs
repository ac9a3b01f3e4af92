// The game of these tests, as esbuild would bundle it. Each test may replace VERSION.
/* eslint-disable @typescript-eslint/no-require-imports */
const api = require("linkstead");
const { Empty, action, handler, once, view } = api;
const [Order, Hero, Price] = ["Order", "Hero", "Price"].map((name) => ({ name: `test.${name}` }));

const VERSION = 1;
const Errors = api.errors({ TIRED: 1 });
const prices = api.data(Price, { key: "id" });
// Its name resembles that of the code in a bundle.
api.data(Price, { name: "code", key: "id" });
const heroes = api.table(Hero, {
  id: 1,
  key: "account",
  durability: "sync",
  indexes: { by_name: { fields: ["name"], unique: true, lowercase: true }, by_power: { fields: ["power"] } },
});

function train(tx, account, amount) {
  const hero = heroes.edit(tx, account);
  hero.name ||= account;
  hero.power += amount;
  return hero;
}

const rest = api.timer("rest", Order, (tx, { name, amount }) => void train(tx, name, amount));
let calls = 0;
let kept;

const mistakes = {
  refuse: () => { throw Errors.TIRED; },
  throw: () => null.power,
  loop: () => { for (;;) try { while (VERSION) calls++; } catch { continue; } },
  reads: (tx) => { for (;;) try { heroes.getMany(tx, new Array(1e3).fill("ann")); } catch { continue; } },
  pushes: (tx) => { for (const name = "a".repeat(1e5); ; ) tx.push(Hero, { name }); },
  recurse: function recurse() { return recurse() + 1; },
  heap: () => { for (const all = []; ; ) all.push(new Array(1e5).fill(1)); },
  promise: () => Promise.resolve().then(() => 1),
  half: () => { throw new Error("😀".slice(0, 1)); },
  inexact: () => ({ power: 2 ** 60 }),
  overdraw: (tx) => tx.kit.wallet.spend(tx.account, "test", { coins: 1e9 }),
  query: (tx) => heroes.query(tx, "by_power", {}),
  disabled: (tx) => tx.kit.energy.spend("ann", "stamina", 1),
  kept: (tx) => (kept ?? (kept = tx, mistakes.refuse())).now,
};

const bids = api.match("Bids", {
  id: 2, state: Hero, input: Order, reply: Hero, summary: Hero, errors: Errors, queues: { pair: { players: [2, 2] } },
}, {
  init(play) {
    play.setDeadline(0, "10m");
    return { name: String(play.random.below(1e9)) };
  },
  apply(play, state, seat, { name }) {
    state.power += BigInt(VERSION + calls++);
    mistakes[name]?.();
    return state;
  },
  view: (state, show) => (show(0, { power: state.power }), show(1, state, [0])),
  deadline: (play, state) => play.finish(state, [0]),
  onEntry: (tx, { account }) => void train(tx, account, -1n),
  onResult: (tx, { winners, summary }) => void train(tx, winners[0], summary.power),
});

api.hooks({
  action: (tx, player, { kind }) => void (kind === "Rename" && train(tx, player, 100n)),
  filter: (_tx, _author, _kind, text) => text.replace("bad", "good"),
  export: (tx, player) => heroes.get(tx, player),
  erase: (tx, player) => heroes.remove(tx, player),
});

api.module("Camp", { id: 1, errors: Errors, pushes: [Hero] }, {
  train: once(Order, Hero, (tx, { amount }) => train(tx, tx.account, amount)),
  hero: view(Order, Hero, (tx, { name }) => heroes.get(tx, name) ?? {}),
  version: handler(Order, Hero, (tx) => ({ name: String(VERSION), power: prices.get(tx, "sword").coins })),
  reset: handler(Order, Empty, (tx, { amount }) => heroes.put(tx, tx.account, { power: amount })),
  random: handler(Order, Hero, () => ({ name: "😀".slice(0, 1), power: Math.floor(Math.random() * 1e9) })),
  count: handler(Order, Hero, () => ({ power: ++calls })),
  find: handler(Order, Hero, (tx, { name }) => heroes.find(tx, "by_name", name)?.value),
  later: handler(Order, Empty, (tx, { amount }) => void rest.after(tx, "1h", { name: tx.account, amount })),
  coins: handler(Order, Hero, (tx) => ({ power: tx.kit.wallet.balance(tx.account, "coins") })),
  queue: handler(Order, Empty, (tx) => bids.enqueue(tx, "pair")),

  // It hides every error, also that of a cache miss.
  gift: handler(Order, Hero, (tx, { name, amount }) => {
    const own = train(tx, tx.account, -amount);
    try {
      tx.pushTo(name, Hero, train(tx, name, amount));
    } catch {
      return {};
    }
    return own;
  }),
  rename: handler(Order, Hero, (tx, { name }) => {
    const hero = train(tx, tx.account, 1n);
    hero.name = tx.kit.profiles.rename(tx.account, name).name;
    return hero;
  }),
  fail: handler(Order, Hero, (tx, { name }) => {
    train(tx, tx.account, 1n);
    tx.kit.wallet.grant(tx.account, "test", { coins: 1 });
    return mistakes[name]?.(tx);
  }),

  strongest: action(Order, Hero, async (cx) => (await heroes.query(cx, "by_power", { reverse: true, count: 1 })).rows[0].value),
  fetch: action(Order, Hero, async (cx, { name }) => {
    const { body } = await cx.fetch(name, { method: "POST", headers: { key: cx.secret("key") }, body: "7" });
    return cx.transact((tx) => train(tx, tx.account, BigInt(body)));
  }),
  service: action(Order, Hero, (cx, { name, amount }) => cx.call("camp", name, amount).then((power) => ({ power }))),
  recover: action(Order, Hero, (cx) => cx.transact(mistakes.half).catch((error) => ({ name: error.message }))),
  spin: action(Order, Empty, async (cx) => { for (;;) await cx.transact(() => {}); }),
  boost: api.gmFunction(Order, Hero, { id: "camp.boost", risk: "write" }, (tx, { name, amount }) => train(tx, name, amount)),
  err: api.gmFunction(Order, Hero, { id: "camp.err", risk: "write" }, (tx, { name }) => mistakes[name](tx)),
  daily: api.every("24h", (tx) => void train(tx, "days", 1n)),
});

api.bot(async (bot) => void (await bot.request({ name: "Camp.gift" }, { name: bot.otherAccount(), amount: 1 })));
api.invariant("gifts create no power", async (cx) => {
  const total = (await heroes.all(cx)).reduce((sum, { key, value }) => (key === "days" ? sum : sum + value.power), 0n);
  if (total !== 0n) throw new Error(`the total is ${total}`);
});
