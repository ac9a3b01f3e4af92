/** The kit's shop, and a purchase at the example's test store. */

import { Purchases, Shop } from "./cards.js";
import { button, create, find, notify, onClick, row, show } from "./page.js";

/** @import { KitGoods, KitOffer } from "./cards.js" */
/** @import { Client } from "./linkstead.js" */

/** The offers are no live view, because they also change with the time. */
const RELOAD_MS = 5000;

/** @param {KitGoods[]} goods */
const describe = (goods) => goods.map(({ amount, asset }) => `${amount} ${asset}`).join(", ");

/** @param {Client} client */
export function showShop(client) {
  async function reload() {
    // After a failure, the last list stays until the next attempt.
    const rows = (await client.request(Shop.offers, {}).catch(() => null))?.offers.map(offerRow);
    // Replacing equal rows would take the focus from their buttons.
    if (rows && create("ul", ...rows).textContent !== find("#offers").textContent) show("#offers", ...rows);
  }

  /** @param {KitOffer} offer */
  function offerRow({ id, goods, price, limit, bought }) {
    async function buy() {
      const reply = await client.requestOnce(Shop.buy, { offer: id, price, goods }).finally(reload);
      notify(`You bought ${describe(reply.goods)}.`);
    }
    if (limit > 0 && bought >= limit) return row(describe(goods), id, create("span", "Sold out"));
    const detail = limit > 0 ? `${id} · ${limit - bought} left` : id;
    return row(describe(goods), detail, button(`Buy · ${describe(price) || "free"}`, buy));
  }

  client.on("state", ({ state }) => state === "open" && void reload());
  setInterval(reload, RELOAD_MS);
  onClick(find("#purchase"), () =>
    client.request(Purchases.redeem, { store: "test", product: "chest", proof: `${Date.now()}-${Math.random()}` }),
  );
}
