import { Empty, type Tx, errors, handler, module } from "linkstead";
import { Sack } from "../generated/messages";
import { duels } from "./duel";
import { sacks } from "./sacks";

const Errors = errors({ NO_NUGGET: [1, "A duel costs a nugget. Dig to find one."] });

const strength = (tx: Tx): number => 1 + Number(tx.kit.wallet.balance(tx.account, "pickaxe"));

// A handler is a transaction: its changes, also those of the kit, take effect only if it returns.
export const Mine = module("Mine", { id: 1, errors: Errors }, {
  dig: handler(Empty, Sack, (tx) => {
    tx.kit.wallet.grant(tx.account, "mine", { coins: 10 * strength(tx) });
    tx.kit.counters.add(tx.account, "digs", 1);

    const sack = sacks.edit(tx, tx.account);
    sack.nuggets += 1n;
    sack.dug += 1n;
    return sack;
  }),

  challenge: handler(Empty, Empty, (tx) => {
    // The duel takes the nugget, so a player who leaves the queue keeps it.
    if (!sacks.get(tx, tx.account)?.nuggets) throw Errors.NO_NUGGET;
    duels.enqueue(tx, "duel", { payloads: [{ strength: strength(tx) }] });
  }),
});
