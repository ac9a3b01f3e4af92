// The workload `script` on Linkstead: a purchase with a score, on the kit of `cards`.

// eslint-disable-next-line @typescript-eslint/no-require-imports -- Scripts are loaded as CommonJS.
const { Empty, handler, module: declare } = require("linkstead");

/** @type {import("linkstead").MessageType<{ card: string }>} */
const Purchase = { name: "bench.Purchase" };

declare("Stall", { id: 921 }, {
  buy: handler(Empty, Purchase, (tx) => {
    const { account, kit } = tx;
    kit.wallet.spend(account, "stall", { coins: 1 });
    kit.wallet.grant(account, "stall", { Ember: 1 });
    kit.leaderboards.submit("packs", account, 1);
    return { card: "Ember" };
  }),
});
