// A room for these tests, as esbuild would bundle it. Each test may replace SPEED and the comments in capitals.
/* eslint-disable @typescript-eslint/no-require-imports */
const api = require("linkstead");
const [Order, Hero, Ship, Sea] = ["Order", "Hero", "Ship", "Sea"].map((name) => ({ name: `test.${name}` }));

const SPEED = 0.1;
const Errors = api.errors({ TIRED: 1 });
// eslint-disable-next-line @typescript-eslint/no-unused-vars -- A test uses it.
let global = 0;

const orders = {
  refuse: () => { throw Errors.TIRED; },
  throw: () => null.power,
  loop: () => { for (;;) try { while (SPEED) global++; } catch { continue; } },
  // The state does not fit its message until the rule `tick`.
  overdraw: (play, ship) => void (ship.tick = -1),
  copy: (play) => ({ name: Object.keys({ ...play }).filter((key) => /tick/i.test(key)).join() }),
  // It takes under half of a tick's budget.
  work: () => { for (let step = 0; step < 2e6; step++); },
  jump: (play, ship) => void (ship.x += 500),
  rewind: (play, ship, seat) => ({ name: `${play.seenTick} ${play.entityAt(play.seenTick, seat, seat).tick} ${play.entitiesAt(play.seenTick, seat).size}` }),
  kick: (play) => play.removePlayer(1),
  win: (play, ship, seat) => play.finish({}, [seat]),
};

const room = api.match("Sea", {
  id: 2, state: Sea, input: Order, reply: Hero, entity: Ship, errors: Errors, tickRate: 10, rewindMax: "500ms",
  queues: { pair: { players: [2, 2], public: true, backfill: "1h" } },
  /* OPTIONS */
}, {
  init: (play, setup, seats) => ({ ships: seats.map(({ account }) => ({ name: account ?? "" })) }),
  apply(play, { ships }, seat, { name }) {
    ships[seat].orders += 1;
    ships[seat].luck = play.random.below(1e9);
    return orders[name]?.(play, ships[seat], seat) ?? { power: ships[seat].orders };
  },
  tick(play, { ships }) {
    for (const ship of ships) Object.assign(ship, { x: ship.x + SPEED, tick: play.tick, elapsed: play.elapsed });
    /* TICK */
  },
  seatFilled: (play, { ships }, seat, { account }) => void (ships[seat].name = account),
  seatChanged: (play, { ships }, seat, change) => void (change === "left" && (ships[seat].name = "")),
  view({ ships }, show) {
    for (const [seat, ship] of ships.entries()) {
      show.at(seat, ship, ship.x, 0);
      show.watch(seat, ship.x, 0, 100);
    }
    show(9, ships[0], ["spectators"]);
  },
  onResult: (tx, { winners }) => winners.forEach((winner) => tx.kit.wallet.grant(winner, "test", { coins: 5 })),
});

api.module("Camp", { id: 1 }, {
  queue: api.handler(Order, Hero, (tx) => room.enqueue(tx, "pair")),
  coins: api.handler(Order, Hero, (tx) => ({ power: tx.kit.wallet.balance(tx.account, "coins") })),
  open: api.handler(Order, Hero, (tx) => ({ power: room.start(tx, "open", { players: [tx.account], openSeats: 1 }) })),
  add: api.handler(Order, Hero, (tx, { amount }) => ({ power: room.addPlayer(tx, amount, tx.account) })),
  watch: api.handler(Order, Hero, (tx, { amount }) => ({ name: room.ticket(tx, amount, tx.account).toHex() })),
  list: api.handler(Order, Hero, (tx) => ({ name: room.openMatches(tx, tx.account).map((it) => it.players).join() })),
});
