// Never change this file: code of the first edition, whose steps commit 6bdb16a has counted. It makes each kind of
// declaration, and its rule runs the code in an input.
/* eslint-disable @typescript-eslint/no-require-imports, @typescript-eslint/no-unused-vars */
const api = require("linkstead");
const [Order, Hero, Price] = ["Order", "Hero", "Price"].map((name) => ({ name: `test.${name}` }));

const prices = api.data(Price, { key: "id" });
api.table(Hero, { id: 1, key: "account" });
api.timer("rest", Order, () => {});
api.hooks({ erase() {} });
api.invariant("none", async () => {});
api.bot((bot) => bot.think());

const errors = api.errors({ TIRED: 1 });
const bids = api.match("Bids", { id: 2, state: Hero, input: Order, reply: Hero, errors, queues: { pair: { players: [2, 2] } } }, {
  init: () => ({}),
  apply: (play, state, seat, { name }) => ({ name: `${eval(name.slice(1))}` }),
  view: (state, show) => show(0, state),
});

api.module("Camp", { id: 1, errors }, {
  queue: api.handler(Order, api.Empty, (tx) => bids.enqueue(tx, "pair")),
  daily: api.every("24h", () => {}),
});
