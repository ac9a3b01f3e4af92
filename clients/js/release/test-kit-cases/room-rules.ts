// The room of room-cases.ts.
import { Empty, data, handler, match, module, table } from "linkstead";
import { Breed, Horde, Order } from "../generated/messages";

const breeds = data(Breed, { key: "name" });
const endings = table(Horde, { id: 90, name: "ending", key: "string" });

const hordes = match("Horde", { id: 90, state: Horde, input: Order, message: Order, tickRate: 20 }, {
  init: () => ({}),
  apply: (_play, horde, _seat, { breed }) => void (horde.note = breed),
  receive(play, horde, { breed }) {
    horde.gold += breeds.get(play, breed)?.gold ?? 0n;
  },
  tick(_play, horde) {
    if (horde.note) throw new Error(`no breed ${horde.note}`);
  },
  onUndelivered: (tx, { message }) => endings.put(tx, "undelivered", { note: message.breed }),
  onError(play, horde, error) {
    if (horde.note === "fatal") throw error;
    play.push(Order, { breed: horde.note }, [0]);
    horde.note = "";
    horde.mishaps += 1;
  },
  view: (horde, show) => show(0, horde),
  onResult: (tx, { state, error }) => endings.put(tx, "last", { ...state, note: error }),
});

module("Dungeon", { id: 91, pushes: [Order] }, {
  enter: handler(Empty, Empty, (tx) => void hordes.start(tx, tx.account, { players: [tx.account] })),
  summon: handler(Order, Empty, (tx, order) => hordes.send(tx, hordes.current(tx, tx.account) ?? 0, order)),
});
