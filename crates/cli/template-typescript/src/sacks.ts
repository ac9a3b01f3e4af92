import { hooks, table } from "linkstead";
import { Sack } from "../generated/messages";

export const sacks = table(Sack, { id: 2, key: "account" });

// Add each table of player data here, for a player's export and erasure.
hooks({
  export: (tx, player) => sacks.get(tx, player),
  erase: (tx, player) => sacks.remove(tx, player),
});
