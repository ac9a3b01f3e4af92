// A scripted player and a rule, for `linkstead simulate` and `dev --bots`.
import { GameError, bot, invariant } from "linkstead";
import { duels } from "./duel";
import { Mine } from "./mine";
import { sacks } from "./sacks";

bot(async (bot) => {
  const before = await bot.request(Mine.dig);
  try {
    await bot.request(Mine.challenge);
    const duel = await bot.join(duels);
    for (;;) await duel.input().then(() => bot.think());
  } catch (error) {
    // The duel is over, or an earlier round has entered the queue.
    if (!(error instanceof GameError)) throw error;
  }

  const after = await bot.request(Mine.dig);
  if (after.dug <= before.dug) throw new Error("a dig was lost");
});

invariant("every nugget was dug", async (cx) => {
  const rows = await sacks.all(cx);
  const surplus = rows.reduce((sum, { value }) => sum + value.nuggets - value.dug, 0n);
  if (surplus > 0n) throw new Error(`${surplus} nuggets were never dug`);
});
