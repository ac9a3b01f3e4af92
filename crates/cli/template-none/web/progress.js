/** Goods, energy, the shop, quests and the leaderboard. The tables in design/ have their content. */

import { Energy, Leaderboards, Quests, Shop, Unverified, Wallet } from "./game.js";
import { button, create, follow, row, show } from "./page.js";
import { subscribe } from "./view.js";

/** @import { KitGoods } from "./game.js" */
/** @import { Client } from "./linkstead.js" */

const BOARD = "best";
/** A board is not a live view. */
const RANKS_INTERVAL_MS = 3000;

/** @param {KitGoods[]} goods */
const describe = (...goods) => goods.map(({ amount, asset }) => `${amount} ${asset}`).join(", ");

/** @param {Client} client */
export function showProgress(client) {
  follow(subscribe(client, Wallet.balances), ({ goods }) => show("#goods", ...goods.map((it) => create("li", describe(it)))));

  follow(subscribe(client, Energy.levels), ({ levels }) => {
    const rows = levels.map(({ id, amount, cap, refill, refillPrice: price }) => {
      const buy = button(`Refill for ${describe(...price)}`, () => client.request(Energy.refill, { id, refill, price }));
      return row(id, `${amount} of ${cap}`, amount < cap && price.length > 0 ? buy : "");
    });
    show("#energy", ...rows);
  });

  follow(subscribe(client, Shop.live_offers), ({ offers }) => {
    const rows = offers.map(({ id, goods, price, limit, bought }) => {
      const buy = button("Buy", () => client.request(Shop.buy, { offer: id, goods, price }));
      return row(describe(...goods), describe(...price), limit > 0 && bought >= limit ? "Sold out" : buy);
    });
    show("#offers", ...rows);
  });

  follow(subscribe(client, Quests.list), ({ quests }) => {
    const rows = quests.map(({ id, text, progress, goal, reward, isClaimed }) => {
      const claim = button("Claim", () => client.request(Quests.claim, { quest: id }));
      return row(text, describe(...reward), isClaimed ? "Done" : progress < goal ? `${progress} / ${goal}` : claim);
    });
    show("#quests", ...rows);
  });

  client.on("state", ({ state }) => state === "open" && showRanks(client));
  setInterval(() => showRanks(client), RANKS_INTERVAL_MS);
}

/** Reports a finished game, as `[clients]` in game.toml allows. @param {Client} client @param {number} score */
export async function reportGame(client, score) {
  // Without energy, a game earns nothing.
  await client.request(Unverified.spend_energy, { id: "stamina", amount: 1 });
  await client.request(Unverified.add_to_counter, { counter: "games", amount: 1 });
  await client.request(Unverified.submit_score, { board: BOARD, score: BigInt(score) });
  await showRanks(client);
}

/** After a failure, the previous ranks stay until the next call. @param {Client} client */
async function showRanks(client) {
  const top = await client.request(Leaderboards.top, { board: BOARD, page: { count: 5 } }).catch(() => null);
  if (top) show("#ranks", ...top.entries.map(({ rank, name, points }) => row(`${rank}. ${name}`, "", `${points}`)));
}
