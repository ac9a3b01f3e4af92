/** The kit's shop, and a purchase at the example's test store. */

import { Purchases, Shop } from "./cards.js";
import { button, create, find, follow, notify, onClick, row, show } from "./page.js";
import { subscribe } from "./view.js";

/** @import { KitGoods, KitOffer } from "./cards.js" */
/** @import { Client } from "./linkstead.js" */

/** @param {KitGoods[]} goods */
export const describe = (goods) => goods.map(({ amount, asset }) => `${amount} ${asset}`).join(", ");

/** @param {Client} client */
export function showShop(client) {
  /** @param {KitOffer} offer */
  function offerRow({ id, goods, price, limit, bought }) {
    async function buy() {
      const reply = await client.requestOnce(Shop.buy, { offer: id, price, goods });
      notify(`You bought ${describe(reply.goods)}.`);
    }
    if (limit > 0 && bought >= limit) return row(describe(goods), id, create("span", "Sold out"));
    const detail = limit > 0 ? `${id} · ${limit - bought} left` : id;
    return row(describe(goods), detail, button(`Buy · ${describe(price) || "free"}`, buy));
  }

  follow(subscribe(client, Shop.live_offers), ({ offers }) => show("#offers", ...offers.map(offerRow)));
  onClick(find("#purchase"), () =>
    client.request(Purchases.redeem, { store: "test", product: "chest", proof: `${Date.now()}-${Math.random()}` }),
  );
}
