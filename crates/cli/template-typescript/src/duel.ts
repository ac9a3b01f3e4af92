import { type Play, match } from "linkstead";
import { Duel, Fighter, Pull, Winner } from "../generated/messages";
import { sacks } from "./sacks";

// The keys of the deadlines.
const COMPUTER = 1;
const OVERTIME = 2;

function move(play: Play<never, Winner>, duel: Duel, distance: number): void {
  duel.nugget += distance;

  // After 20 seconds, any lead wins. A tie goes on until the next pull.
  const seat = duel.nugget > 0 ? 0 : 1;
  if (Math.abs(duel.nugget) >= (play.elapsed < 20_000 ? 20 : 1)) play.finish({ seat }, [seat]);
}

export const duels = match("Duel", {
  id: 2, state: Duel, input: Pull, summary: Winner, payload: Fighter,
  queues: { duel: { players: [2, 2], botsAfter: "5s" } },
  refundAbortsIn: "onRefund",
}, {
  init(play, _setup, seats) {
    play.setDeadline(OVERTIME, "20s");
    if (seats[1].isBot) play.setDeadline(COMPUTER, 400);
    return { strengths: seats.map((seat) => seat.payload.strength), readyAt: [0, 0] };
  },

  apply(play, duel, seat) {
    // A client that sends faster gains nothing.
    if (play.elapsed < duel.readyAt[seat]) return;
    duel.readyAt[seat] = play.elapsed + 150;
    move(play, duel, seat === 0 ? duel.strengths[0] : -duel.strengths[1]);
  },

  deadline(play, duel, key) {
    if (key === COMPUTER) play.setDeadline(COMPUTER, 200 + play.random.below(400));
    move(play, duel, key === COMPUTER ? -1 : 0);
  },

  // Players see only what this shows.
  view: (duel, show) => show(0, duel),

  // These three are transactions, which commit exactly once. An erased player has no sack.
  onEntry(tx, { account }) {
    if (!sacks.get(tx, account)?.nuggets) throw new Error("the player's nugget is gone");
    sacks.edit(tx, account).nuggets -= 1n;
  },

  onRefund(tx, { account }) {
    if (sacks.get(tx, account)) sacks.edit(tx, account).nuggets += 1n;
  },

  onResult(tx, { winners }) {
    for (const winner of winners.filter((player) => sacks.get(tx, player))) {
      sacks.edit(tx, winner).nuggets += 1n;
      tx.kit.counters.add(winner, "wins", 1);
    }
  },
});
