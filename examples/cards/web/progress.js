/** The daily quests, the energy for duels, and the odds of a pack. */

import { Energy, Loot, Quests } from "./cards.js";
import { button, create, find, follow, onClick, row, show } from "./page.js";
import { describe } from "./shop.js";
import { subscribe } from "./view.js";

/** @import { KitEnergyLevel, KitLootChance, KitQuest } from "./cards.js" */
/** @import { Client } from "./linkstead.js" */

/** @param {bigint} unixMs */
const clock = (unixMs) => new Date(Number(unixMs)).toLocaleTimeString([], { timeStyle: "short" });

/** @param {Client} client */
export function showProgress(client) {
  /** @param {KitQuest} quest */
  function questRow({ id, text, progress, goal, reward, isClaimed, endsMs }) {
    const detail = `${describe(reward)}${endsMs ? ` · resets at ${clock(endsMs)}` : ""}`;
    if (isClaimed) return row(text, detail, create("span", "Collected"));
    if (progress < goal) return row(text, detail, create("span", `${progress} of ${goal}`));
    const claim = () => client.requestOnce(Quests.claim, { quest: id });
    return row(text, detail, button("Collect", claim));
  }

  /** @param {KitEnergyLevel} level */
  function energyRow({ id, amount, cap, nextMs, refill, refillPrice }) {
    const title = `Energy ${amount} of ${cap}`;
    if (amount >= cap) return row(title, "A rated duel takes one");
    const buy = () => client.requestOnce(Energy.refill, { id, refill, price: refillPrice });
    return row(title, `One more at ${clock(nextMs)}`, button(`Refill · ${describe(refillPrice)}`, buy));
  }

  let resets = "";
  follow(subscribe(client, Quests.list), ({ quests }) => {
    show("#quests", ...quests.map(questRow));
    const before = resets;
    resets = quests.map(({ endsMs }) => endsMs).join();
    // If the connection fails, the next login checks in.
    if (before && before !== resets) client.request(Quests.check_in, {}).catch(() => {});
  });
  follow(subscribe(client, Energy.levels), ({ levels }) => show("#energy", ...levels.filter(({ id }) => id === "duels").map(energyRow)));
  onClick(find("#show-odds"), async () => {
    const { chances } = await client.request(Loot.odds, { table: "pack" });
    show("#odds", `Your next card: ${chances.flatMap(describeChance).join(" · ")}`);
  });
}

/** @param {KitLootChance} entry */
function describeChance({ goods, chance, rollsUntilPity }) {
  const pity = rollsUntilPity > 0 ? `, certain within ${rollsUntilPity} cards` : "";
  return goods.map(({ asset }) => `${asset} ${Number((100 * chance).toFixed(2))}%${pity}`);
}
