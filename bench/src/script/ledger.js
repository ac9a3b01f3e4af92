// The game of `bench transfer` as a script, with the same module, messages and table.

// eslint-disable-next-line @typescript-eslint/no-require-imports -- Scripts are loaded as CommonJS.
const { Empty, action, handler, module: declare, table } = require("linkstead");

/** @import { MessageType } from "linkstead" */
/** @type {MessageType<{ coins: bigint, paid: bigint }>} */
const Account = { name: "bench.Account" };
/** @type {MessageType<{ from: number, to: number }>} */
const Transfer = { name: "bench.Transfer" };
/** @type {MessageType<{ first: number, end: number }>} */
const Accounts = { name: "bench.Accounts" };
/** @type {MessageType<{ coins: bigint, transfers: bigint }>} */
const Totals = { name: "bench.Totals" };
/** @type {MessageType<{ number: number }>} */
const Edition = { name: "bench.Edition" };

// Each publication replaces this number.
const EDITION = 0;
const START_COINS = 1_000_000n;

const accounts = table(Account, { id: 1, key: "uint32", durability: "sync" });

/** @param {{ first: number, end: number }} range */
const keysOf = ({ first, end }) => Array.from({ length: end - first }, (_, offset) => first + offset);

declare("Ledger", { id: 920 }, {
  transfer: handler(Transfer, Empty, (tx, { from, to }) => {
    const payer = accounts.edit(tx, from);
    payer.coins -= 1n;
    payer.paid += 1n;
    accounts.edit(tx, to).coins += 1n;
  }),

  edition: handler(Empty, Edition, () => ({ number: EDITION })),

  open: handler(Accounts, Empty, (tx, range) => {
    tx.each(keysOf(range), (key) => accounts.put(tx, key, { coins: START_COINS }));
  }),

  totals: action(Accounts, Totals, async (cx, { first, end }) => {
    const totals = { coins: 0n, transfers: 0n };
    for (const { value } of await accounts.scan(cx, { after: first ? first - 1 : undefined, count: end - first })) {
      totals.coins += value.coins;
      totals.transfers += value.paid;
    }
    return totals;
  }),
});
