import { table } from "linkstead";
import { Sack } from "../generated/messages";

// A player's export shows the records whose key is the account, and an erasure removes them.
export const sacks = table(Sack, { id: 2, key: "account" });
