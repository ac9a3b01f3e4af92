// An outbox that waits for its receiver, and a job that waits in the middle of its table.
import { Empty, action, handler, job, module, outbox, table } from "linkstead";
import { Census, Forest, Gate, Postcard, Tree } from "../generated/messages";

const TREES = 40;

const trees = table(Tree, { id: 2, key: "uint32", durability: "sync" });
const gates = table(Gate, { id: 3, key: "string", durability: "sync" });
const results = table(Census, { id: 4, key: "string", durability: "sync" });

const postcards = outbox("postcards", Postcard, async (cx, { text }) => {
  const response = await cx.fetch(cx.secret("receiver"), { method: "POST", body: JSON.stringify({ key: cx.key, text }) });
  if (!response.ok) throw new Error(`the receiver has responded with ${response.status}`);
});

const census = job("census", {
  table: trees,
  state: Census,
  batch: 5,
  each(tx, tree, key, state) {
    if (key >= TREES / 2 && !gates.get(tx, "forest")?.isOpen) throw new Error("the gate is closed");
    tree.visits += 1;
    state.trees += 1;
  },
  done: (tx, state) => results.put(tx, "forest", state),
});

module("Work", { id: 6 }, {
  post: handler(Postcard, Empty, (tx, postcard) => void postcards.send(tx, postcard)),

  plant: handler(Empty, Empty, (tx) => {
    for (let key = 0; key < TREES; key++) trees.put(tx, key, {});
  }),
  count: handler(Empty, Empty, (tx) => void census.start(tx)),
  openGate: handler(Empty, Empty, (tx) => gates.put(tx, "forest", { isOpen: true })),

  forest: action(Empty, Forest, (cx) => cx.transact((tx) => ({
    visits: trees.getMany(tx, [...Array(TREES).keys()]).map((tree) => tree?.visits ?? 0),
    running: census.state(tx),
    done: results.get(tx, "forest"),
  }))),
});
