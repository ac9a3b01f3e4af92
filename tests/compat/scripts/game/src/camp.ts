// The players' records and goods.
import { Empty, data, handler, module, once, table } from "linkstead";
import { Career, Earn, Price, Versions } from "../generated/messages";
import { VERSION } from "./version";

export const careers = table(Career, { id: 1, key: "account", durability: "sync" });
const prices = data(Price, { key: "id" });

module("Camp", { id: 1 }, {
  versions: handler(Empty, Versions, (tx) => ({ code: VERSION, price: prices.get(tx, "tent")?.coins })),
  career: handler(Empty, Career, (tx) => careers.get(tx, tx.account) ?? {}),

  earn: once(Earn, Career, (tx) => {
    tx.kit.wallet.grant(tx.account, "work", { coins: 100, gems: 10, relics: 1 });
    const career = careers.edit(tx, tx.account);
    career.earnings += 1;
    return career;
  }),
});
