// The rules of the crowd, which both servers run. Enemies walk on, and keep apart by a spatial index.

// @ts-expect-error -- The benchmark installs it.
import KDBush from "kdbush";

/** @typedef {{ x: number, y: number, heading: number }} Body */

export const SEATS = 4;
export const TICK_RATE = 20;
const SPEED = 3;
const PERSONAL_SPACE = 20;

/** The field grows with the crowd, so that an enemy has the same number of neighbours. @param {number} enemies */
const sizeOf = (enemies) => 60 * Math.sqrt(enemies);

/** A circle with this radius covers half of the field. @param {number} enemies */
export const sightOf = (enemies) => 0.4 * sizeOf(enemies);

/** @param {number} count @returns {Body[]} */
export function newEnemies(count) {
  return Array.from({ length: count }, (_, at) => ({ x: ((at * 0.618034) % 1) * sizeOf(count), y: (at / count) * sizeOf(count), heading: at % 360 }));
}

/** @param {number} enemies @returns {Body[]} */
export function newPlayers(enemies) {
  return Array.from({ length: SEATS }, (_, seat) => ({ x: (0.44 + 0.04 * seat) * sizeOf(enemies), y: 0.5 * sizeOf(enemies), heading: 0 }));
}

/** Moves a player in a small circle. @param {Body} player */
export function steer(player) {
  player.heading = (player.heading + 10) % 360;
  player.x += SPEED * Math.cos((player.heading * Math.PI) / 180);
  player.y += SPEED * Math.sin((player.heading * Math.PI) / 180);
}

/** @param {Body[]} enemies */
export function step(enemies) {
  const size = sizeOf(enemies.length);
  const index = new KDBush(enemies.length);
  for (const { x, y } of enemies) index.add(x, y);
  index.finish();

  for (const enemy of enemies) {
    const { x, y, heading } = enemy;
    let dx = SPEED * Math.cos((heading * Math.PI) / 180);
    let dy = SPEED * Math.sin((heading * Math.PI) / 180);
    for (const other of index.within(x, y, PERSONAL_SPACE)) {
      dx += (x - enemies[other].x) / PERSONAL_SPACE;
      dy += (y - enemies[other].y) / PERSONAL_SPACE;
    }
    enemy.x = (x + dx + size) % size;
    enemy.y = (y + dy + size) % size;
  }
}
