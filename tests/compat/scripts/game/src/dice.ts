// A turn-based match, whose players choose how much work each input takes.
import { type Outcome, type Play, type Tx, errors, match, module, once } from "linkstead";
import { Effort, Invitation, Move, Rolled, Rolls, Started } from "../generated/messages";
import { careers } from "./camp";
import { VERSION } from "./version";

export const Fouls = errors({ CHEATED: 1 });

const descend = (depth: number): number => (depth ? 1 + descend(depth - 1) : 0);

function exert({ steps, heapBytes, depth }: Effort): Uint8Array {
  while (steps--);
  descend(depth);
  return new Uint8Array(heapBytes);
}

/** The state changes first, so a rejected input has something to undo. */
export function apply(play: Play<never, Rolls>, state: Rolls, seat: number, move: Move): Rolled {
  const roll = 1 + play.random.below(1000);
  state.rolls.push(roll);
  if (move.effort) exert(move.effort);

  if (move.cheats) throw Fouls.CHEATED;
  if (move.finishes) play.finish(state, [seat]);
  return { roll, code: VERSION };
}

export function onResult(tx: Tx, { winners }: Outcome<Rolls>): void {
  for (const winner of winners) careers.edit(tx, winner).wins += 1;
}

const dice = match("Dice", { id: 2, state: Rolls, setup: Effort, input: Move, reply: Rolled, summary: Rolls, errors: Fouls }, {
  init(_play, effort) {
    exert(effort);
    return {};
  },
  apply,
  view: (state, show) => show(0, state),
  onResult,
});

module("Tables", { id: 3 }, {
  start: once(Invitation, Started, (tx, { other, effort }) => ({
    matchId: dice.start(tx, `${tx.nextId()}`, { players: [tx.account, other], setup: effort }),
  })),
});
