// The same game of dice as a room.
import { match, module, once } from "linkstead";
import { Invitation, Move, Rolled, Rolls, Started } from "../generated/messages";
import { Fouls, apply, onResult } from "./dice";

const rooms = match("Room", { id: 4, tickRate: 10, state: Rolls, input: Move, reply: Rolled, summary: Rolls, errors: Fouls }, {
  init: () => ({}),
  apply,
  tick(_play, state) {
    state.ticks += 1;
  },
  view: (state, show) => show(0, state),
  onResult,
});

module("Rooms", { id: 5 }, {
  start: once(Invitation, Started, (tx, { other }) => ({
    matchId: rooms.start(tx, `${tx.nextId()}`, { players: [tx.account, other] }),
  })),
});
