// The field, and how a ship moves on it. The server's rules and the page's prediction both import this file.

/** @typedef {{ x: number, y: number }} Point */

export const TICK_RATE = 20;
export const ROUND_TICKS = 90 * TICK_RATE;
export const RELOAD_TICKS = 8;
export const HEALTH = 3;
export const WIDTH = 960;
export const HEIGHT = 600;
export const SHIP_RADIUS = 18;
export const ROCKS = [
  { x: 480, y: 300, radius: 62 },
  { x: 250, y: 170, radius: 42 },
  { x: 710, y: 430, radius: 42 },
  { x: 720, y: 150, radius: 30 },
  { x: 240, y: 450, radius: 30 },
];

const SPEED = 11;
const RANGE = 520;

/**
 * Returns a ship's position after the step of one tick. It slides along rocks and walls.
 * @param {Point} from
 * @param {{ dx: number, dy: number }} steer
 * @returns {Point}
 */
export function move(from, { dx, dy }) {
  const length = Math.hypot(dx, dy) || 1;
  let x = from.x + (SPEED * dx) / length;
  let y = from.y + (SPEED * dy) / length;

  for (const rock of ROCKS) {
    const push = (rock.radius + SHIP_RADIUS) / Math.hypot(x - rock.x, y - rock.y);
    if (push <= 1) continue;
    x = rock.x + (x - rock.x) * push;
    y = rock.y + (y - rock.y) * push;
  }
  return { x: within(x, WIDTH), y: within(y, HEIGHT) };
}

/**
 * Returns how far a beam goes, and the index of the target that it hits, or -1.
 * @param {Point} from
 * @param {number} aim
 * @param {readonly Point[]} targets
 */
export function trace(from, aim, targets) {
  const free = Math.min(RANGE, ...ROCKS.map((rock) => distanceTo(from, aim, rock, rock.radius)));
  const distances = targets.map((target) => distanceTo(from, aim, target, SHIP_RADIUS));
  const length = Math.min(free, ...distances);
  return { length, hit: distances.indexOf(length) };
}

/** Returns where a ray enters a circle. @param {Point} from @param {number} aim @param {Point} centre @param {number} radius */
function distanceTo(from, aim, centre, radius) {
  const along = (centre.x - from.x) * Math.cos(aim) + (centre.y - from.y) * Math.sin(aim);
  const across = (centre.y - from.y) * Math.cos(aim) - (centre.x - from.x) * Math.sin(aim);
  return along > 0 && Math.abs(across) < radius ? Math.max(along - Math.sqrt(radius * radius - across * across), 0) : Infinity;
}

/** @param {number} value @param {number} size */
function within(value, size) {
  return Math.min(Math.max(value, SHIP_RADIUS), size - SHIP_RADIUS);
}
