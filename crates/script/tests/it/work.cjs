// The routes, services, outboxes and jobs that the tests append to game.cjs.
/* global api, action, handler, heroes, train, Errors, Empty, Hero, Order */

const powerOf = (cx, account) => cx.transact((tx) => heroes.get(tx, account)?.power ?? 0n);
const notes = api.table(Hero, { id: 2, name: "note", key: "string", durability: "grouped", history: true });

const signed = { secret: "shop", verify: (request, secret) => api.timingSafeEqual(request.headers.get("Signature") ?? "", api.hmacSha256(secret, request.bytes)) };
api.route("POST", "/paid", signed, async (cx, request) => {
  const { order, amount } = request.json();
  await cx.transact((tx) => {
    if (notes.get(tx, order)) return;
    notes.put(tx, order, {});
    notes.edit(tx, "total").power += BigInt(amount);
  });
});
api.route("GET", "/notes/{name}", { secret: "shop" }, async (cx, { params, query }) => ({
  json: { name: params.name, asked: query.get("a"), power: await cx.transact((tx) => notes.get(tx, params.name)?.power) },
}));
api.route("PUT", "/eval", { public: true }, (cx, request) => eval(request.headers.code));
api.route("PUT", "/lax", { secret: "shop", verify: () => "no" }, () => {});

api.service("forge", {
  echo: async (cx, values) => ({ values, node: cx.node }),
  train: (cx, { name, amount }) => cx.transact((tx) => train(tx, name, BigInt(amount)).power),
  refuse: async () => { throw Errors.TIRED; },
  note: (cx) => cx.transact((tx) => void notes.edit(tx, "forge").power++),
  async steps(cx) {
    await cx.transact((tx) => train(tx, "steps", 1n));
    await cx.call("clock", "sleep");
    await cx.transact((tx) => train(tx, "steps", 1n));
  },
  async slow(cx) {
    while (!(await powerOf(cx, "gate"))) await cx.call(`${cx.node}:clock`, "sleep");
    await cx.transact((tx) => train(tx, "late", 1n));
  },
});

const tell = api.outbox("tell", Order, async (cx, { name }) => {
  await cx.transact((tx) => (notes.edit(tx, name).name += `${cx.key} `));
  if (!(await powerOf(cx, "gate"))) throw new Error("the receiver is down");
  await cx.transact((tx) => notes.edit(tx, name).power++);
});
const remind = api.timer("remind", Order, (tx, order) => void tell.send(tx, order));

const raise = api.job("raise", {
  table: notes,
  state: Order,
  batch: 3,
  each(tx, note, key, state) {
    if (key === state.name && !heroes.get(tx, "gate")) throw new Error("it is not open yet");
    note.power += state.amount;
    state.requestId++;
  },
  done: (tx, { requestId }) => void train(tx, "visited", requestId),
});

api.module("Post", { id: 3 }, {
  tell: handler(Order, Hero, (tx, order) => {
    const name = tell.send(tx, order);
    if (order.amount) throw Errors.TIRED;
    return { name };
  }),
  remind: handler(Order, Empty, (tx, order) => void remind.after(tx, "1h", order)),
  weekly: api.every("168h", (tx) => void tell.send(tx, { name: "weekly" })),
  raise: api.gmFunction(Order, Hero, { id: "post.raise", risk: "write" }, (tx, order) => ({ name: `${raise.start(tx, order)}` })),
  near: action(Order, Hero, async (cx) => ({ name: cx.node })),
  meet: action(Order, Hero, async (cx) => ({ name: cx.node }), { routeBy: "name" }),
});
