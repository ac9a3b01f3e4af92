import { table } from "linkstead";
import { Career } from "../generated/messages";

// A player's export shows the records whose key is the account, and an erasure removes them.
export const careers = table(Career, { id: 2, key: "account" });
