// The rules of a match, and its rewards.
import { Empty, handler, match, module } from "linkstead";
import { Disc, Goal, SavedPitch, Score, Steer } from "../generated/messages";
import { BALL_ID, GOALS_TO_WIN } from "../web/field.js";
import { TICK_RATE, kickOff, loadRapier, newPitch, restorePitch, savePitch, step } from "./pitch";

const GOAL_COINS = 5;
const WIN_COINS = 50;

const matches = match("Football", {
  id: 2, state: SavedPitch, input: Steer, entity: Disc, event: Goal, summary: Score,
  tickRate: TICK_RATE,
  queues: { pair: { players: [2, 2] } },
}, {
  load: loadRapier,
  save: savePitch,
  restore: (_play, saved) => restorePitch(saved),
  init: (_play, _setup, seats) => newPitch(seats.map(({ account }) => account ?? "")),

  // A rejection could not undo a change of the world, so an input changes only plain data.
  apply(_play, pitch, seat, { dx, dy }) {
    pitch.sides[seat].steer = { dx: Math.sign(dx), dy: Math.sign(dy) };
  },

  tick(play, pitch) {
    const scorer = step(pitch);
    if (!scorer) return;

    scorer.goals += 1;
    play.emit({ scorer: scorer.account });
    if (scorer.goals < GOALS_TO_WIN) return kickOff(pitch);
    play.finish({ goals: pitch.sides.map((side) => side.goals) }, [pitch.sides.indexOf(scorer)]);
  },

  view({ ball, sides }, show) {
    sides.forEach(({ body, goals }, seat) => show(seat, { ...body.translation(), goals }));
    show(BALL_ID, ball.translation());
  },

  // These two are transactions. Each commits exactly once, also if the server crashes.
  onEvent(tx, { event }) {
    tx.kit.rewards.payIfPossible(event.scorer, "goal", { coins: GOAL_COINS });
  },
  onResult(tx, { winners }) {
    for (const winner of winners) tx.kit.rewards.payIfPossible(winner, "win", { coins: WIN_COINS });
  },
});

module("Stadium", { id: 1 }, {
  enter: handler(Empty, Empty, (tx) => matches.enqueue(tx, "pair")),
});
