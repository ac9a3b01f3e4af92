// A scripted player and a rule, for `linkstead simulate` and `dev --bots`.
import { GameError, bot, invariant } from "linkstead";
import { PRIZE, arenas } from "./arena";
import { careers } from "./careers";
import { Hangar } from "./hangar";

/** Ignores the refusals of a player who is already in a room, and of a room that has ended. */
function ignoreRefusal(error: unknown): void {
  if (!(error instanceof GameError)) throw error;
}

bot(async (bot) => {
  await bot.request(Hangar.launch).catch(ignoreRefusal);
  try {
    const room = await bot.join(arenas);
    for (;;) {
      const ships = room.entities();
      const own = ships.get(room.seat);
      const prey = [...ships.values()].find((ship) => ship !== own && ship.health > 0);
      const aim = own && prey ? Math.atan2(prey.y - own.y, prey.x - own.x) : 0;

      const steer = { dx: Math.round(Math.cos(aim)), dy: Math.round(Math.sin(aim)), aim, fires: true };
      await room.input(steer);
    }
  } catch (error) {
    ignoreRefusal(error);
  }
});

invariant("each win is paid once", async (cx) => {
  for (const { key } of await careers.all(cx)) {
    await cx.transact((tx) => {
      const wins = careers.get(tx, key)?.wins ?? 0;
      const coins = tx.kit.wallet.balance(key, "coins");
      if (coins !== BigInt(wins * PRIZE)) throw new Error(`${key} has ${coins} coins for ${wins} wins`);
    });
  }
});
