// The crowd on Linkstead.

// @ts-expect-error -- The server provides it.
import { Empty, errors, handler, match, module } from "linkstead";

import { SEATS, TICK_RATE, newEnemies, newPlayers, sightOf, steer, step } from "./rules.js";

/** @typedef {{ players: import("./rules.js").Body[], enemies: import("./rules.js").Body[] }} Crowd */
/** @typedef {{ (id: number, body: object): void, at(id: number, body: object, x: number, y: number): void, watch(...circle: number[]): void }} Show */

const [Body, Crowd, Move, Opening] = ["Body", "Crowd", "Move", "Opening"].map((name) => ({ name: `crowd.${name}` }));
const Errors = errors({ REFUSED: 1 });

const crowds = match("Crowd", { id: 2, state: Crowd, input: Move, entity: Body, setup: Opening, errors: Errors, tickRate: TICK_RATE }, {
  init: (/** @type {unknown} */ _play, /** @type {{ enemies: number }} */ { enemies }) => ({ players: newPlayers(enemies), enemies: newEnemies(enemies) }),

  /** @param {unknown} _play @param {Crowd} crowd @param {number} seat @param {{ isRefused: boolean }} move */
  apply(_play, { players }, seat, { isRefused }) {
    steer(players[seat]);
    if (isRefused) throw Errors.REFUSED;
  },

  tick: (/** @type {unknown} */ _play, /** @type {Crowd} */ { enemies }) => step(enemies),

  /** @param {Crowd} crowd @param {Show} show */
  view({ players, enemies }, show) {
    players.forEach((player, seat) => {
      show(seat, player);
      show.watch(seat, player.x, player.y, sightOf(enemies.length));
    });
    enemies.forEach((enemy, at) => show.at(SEATS + at, enemy, enemy.x, enemy.y));
  },
});

module("Gate", { id: 1 }, {
  open: handler(Opening, Empty, (/** @type {unknown} */ tx, /** @type {{ enemies: number, players: string[] }} */ { enemies, players }) => {
    crowds.start(tx, players[0], { players, setup: { enemies } });
  }),
});
