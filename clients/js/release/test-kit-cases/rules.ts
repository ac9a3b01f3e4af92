// The rules that cases.ts tests.
import { Empty, action, handler, module, outbox, table, timer } from "linkstead";
import { Chest, Winner } from "../generated/messages";

const chests = table(Chest, { id: 20, key: ["string", "uint64"] });
table(Winner, { id: 21, key: "account", name: "daily" });
table(Winner, { id: 22, key: "account", name: "weekly" });

const news = outbox("news", Empty, async (cx) => void (await cx.fetch("https://news.test/opened")));
const opening = timer("opening", Empty, (tx) => {
  chests.edit(tx, ["opened", 0]).weight += 1;
  news.send(tx, {});
});
const collapse = timer("collapse", Empty, () => {
  throw new Error("cave-in");
});

module("Cases", { id: 20 }, {
  bury: handler(Empty, Empty, (tx) => void opening.after(tx, "48h", {})),
  undermine: handler(Empty, Empty, (tx) => void collapse.after(tx, "1h", {})),
  clock: handler(Empty, Chest, (tx) => ({ weight: tx.now })),
  ask: action(Empty, Chest, (cx) => cx.fetch("https://news.test/a?b=1", { headers: { "X-Key": "k" } }).then(
    (response) => ({ weight: response.status, goods: new Map([[`${response.headers.get("x-kind")} ${response.body}`, 1]]) }),
    () => ({ weight: -1 }),
  )),
});
