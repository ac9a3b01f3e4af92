import { Empty, handler, module, view } from "linkstead";
import { Career } from "../generated/messages";
import { arenas } from "./arena";
import { careers } from "./careers";

export const Hangar = module("Hangar", { id: 1 }, {
  launch: handler(Empty, Empty, (tx) => {
    careers.edit(tx, tx.account);
    arenas.enqueue(tx, "brawl", { payloads: [{ name: tx.kit.profiles.get(tx.account)?.name ?? "Pilot" }] });
  }),

  career: view(Empty, Career, (tx) => careers.get(tx, tx.account) ?? {}),
});
