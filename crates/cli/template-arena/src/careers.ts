import { hooks, table } from "linkstead";
import { Career } from "../generated/messages";

export const careers = table(Career, { id: 2, key: "account" });

// Add each table of player data here, for a player's export and erasure.
hooks({
  export: (tx, player) => careers.get(tx, player),
  erase: (tx, player) => careers.remove(tx, player),
});
