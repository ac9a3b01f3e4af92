// The crowd on Linkstead.

import { Empty, errors, handler, match, module } from "linkstead";

import { SEATS, TICK_RATE, newEnemies, newPlayers, sightOf, steer, step } from "./rules.js";

/** @import { MessageType } from "linkstead" */
/** @import { Body } from "./rules.js" */

/** @type {MessageType<Body>} */
const entity = { name: "crowd.Body" };
/** @type {MessageType<{ players: Body[], enemies: Body[] }>} */
const state = { name: "crowd.Crowd" };
/** @type {MessageType<{ isRefused: boolean }>} */
const input = { name: "crowd.Move" };
/** @type {MessageType<{ enemies: number, players: string[] }>} */
const setup = { name: "crowd.Opening" };
const Errors = errors({ REFUSED: 1 });

const crowds = match("Crowd", { id: 2, state, input, entity, setup, errors: Errors, tickRate: TICK_RATE }, {
  init: (_play, { enemies }) => ({ players: newPlayers(enemies), enemies: newEnemies(enemies) }),

  apply(_play, { players }, seat, { isRefused }) {
    steer(players[seat]);
    if (isRefused) throw Errors.REFUSED;
  },

  tick: (_play, { enemies }) => step(enemies),

  view({ players, enemies }, show) {
    players.forEach((player, seat) => {
      show(seat, player);
      show.watch(seat, player.x, player.y, sightOf(enemies.length));
    });
    enemies.forEach((enemy, at) => show.at(SEATS + at, enemy, enemy.x, enemy.y));
  },
});

module("Gate", { id: 1 }, {
  open: handler(setup, Empty, (tx, { enemies, players }) => void crowds.start(tx, players[0], { players, setup: { enemies } })),
});
