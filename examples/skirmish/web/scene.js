/** Draws the arena, interpolated between the states of a match. */

import { colourOf } from "./dom.js";

/** @import { Crate, Entity, Map as Constants, Motion, Name, Score, Shot } from "./skirmish.js" */
/** @import { MatchState } from "./match.js" */
/** @typedef {{ x: number, y: number }} Point */
/** @typedef {{ seat: number, name: Name, score: Score, motion?: Motion, shot?: Shot }} Fighter */

/**
 * @typedef {object} World
 * @property {bigint} epoch
 * @property {number} tick
 * @property {boolean} predicted
 * @property {Constants} map
 * @property {number} ammunition
 * @property {Crate[]} crates
 * @property {Fighter[]} fighters
 */

/** The entity ids of skirmish.proto. The last four are those of seat 0. */
const [MAP, AMMUNITION, NAME, MOTION, SCORE, SHOT] = [1, 2, 20, 30, 40, 50];
export const HEALTH = 3;
/** The picture is this far behind the newest state, so that a slightly late one causes no jump. */
const DELAY_TICKS = 1.5;
const HISTORY_TICKS = 8;
const TRACER_TICKS = 5;

/** @param {MatchState<Entity>} state @returns {World | null} */
export function worldOf({ epoch, tick, predicted, entities }) {
  const map = entities.get(MAP)?.map;
  if (!map) return null;
  const fighters = [...entities].flatMap(([id, { name }]) => {
    const seat = id - NAME;
    const score = name && entities.get(SCORE + seat)?.score;
    if (!name || !score) return [];
    return [{ seat, name, score, motion: entities.get(MOTION + seat)?.motion, shot: entities.get(SHOT + seat)?.shot }];
  });
  const crates = [...entities.values()].flatMap((entity) => entity.ammunitionCrate ?? []);
  const ammunition = entities.get(AMMUNITION)?.ammunition ?? 0;
  return { epoch, tick: Number(tick), predicted, map, ammunition, crates, fighters };
}

/** Returns the position at a tick, which may be fractional. @param {Constants} map @param {Motion} motion @param {number} tick */
export function positionOf(map, { x, y, direction, since, until }, tick) {
  const [dx, dy] = direction ? [((direction - 1) % 3) - 1, Math.floor((direction - 1) / 3) - 1] : [0, 0];
  const distance = (dx && dy ? map.diagonalSpeed : map.speed) * Math.max(Math.min(tick, until) - since, 0);
  return { x: x + dx * distance, y: y + dy * distance };
}

export class Scene {
  #canvas;
  #pen;
  #tickRate;
  /** Oldest first. @type {World[]} */
  #history = [];
  /** The tick of the picture, and the time of the last frame and of the newest state. */
  #tick = 0;
  #drawnAt = 0;
  #receivedAt = 0;
  /** Later shots are predicted, and are drawn dashed. */
  #durableTick = 0;

  /** @param {HTMLCanvasElement} canvas @param {number} tickRate */
  constructor(canvas, tickRate) {
    this.#canvas = canvas;
    this.#pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
    this.#tickRate = tickRate;
    this.#pen.reset();
  }

  /** @param {World} world */
  add(world) {
    // A newer epoch may repeat ticks.
    const usable = this.#history.filter((old) => old.epoch === world.epoch && old.tick >= world.tick - HISTORY_TICKS);
    this.#history = [...usable, world];
    this.#receivedAt = performance.now();
    if (!world.predicted) this.#durableTick = world.tick;
  }

  /**
   * @param {number | null} seat the viewer's
   * @param {(from: Point) => Point} aim returns the viewer's direction of fire
   * @param {Point[]} unconfirmed the directions of the viewer's shots that are not durable yet
   */
  draw(seat, aim, unconfirmed) {
    const world = this.#advance(performance.now());
    if (!world) return;
    this.#drawMap(world);
    for (const fighter of world.fighters) this.#drawShot(fighter);
    for (const fighter of world.fighters) {
      if (!fighter.motion) continue;
      const [at, shot, isOwn] = [positionOf(world.map, fighter.motion, this.#tick), fighter.shot, fighter.seat === seat];
      for (const { x, y } of isOwn ? unconfirmed : []) this.#ray(at, { x, y }, 90, "#fbbf24", 2, [4, 5]);
      const facing = isOwn ? aim(at) : shot ? { x: shot.toX - shot.fromX, y: shot.toY - shot.fromY } : { x: 0, y: 1 };
      this.#drawFighter(world, fighter, at, facing, isOwn);
    }
  }

  /** Moves the clock towards the server's, and returns the state at its tick. @param {number} now */
  #advance(now) {
    const [oldest, newest] = [this.#history[0], this.#history.at(-1)];
    if (!newest) return undefined;
    const ticks = (/** @type {number} */ ms) => (ms * this.#tickRate) / 1000;
    const target = newest.tick - DELAY_TICKS + ticks(now - this.#receivedAt);
    const running = this.#tick + ticks(now - this.#drawnAt);
    const next = Math.abs(target - running) > 4 ? target : running + (target - running) * 0.1;
    // A walk is known until the next tick, so the picture stops there during an outage.
    this.#tick = Math.max(oldest.tick, Math.min(next, newest.tick + 1));
    this.#drawnAt = now;
    return this.#history.findLast((world) => world.tick <= this.#tick);
  }

  /** @param {World} world */
  #drawMap({ map, crates }) {
    const [canvas, pen] = [this.#canvas, this.#pen];
    const width = Math.round(canvas.clientWidth * devicePixelRatio);
    if (canvas.width !== width) [canvas.width, canvas.height] = [width, Math.round((width * map.height) / map.width)];
    pen.setTransform(canvas.width / map.width, 0, 0, canvas.height / map.height, 0, 0);
    pen.fillStyle = "#131a28";
    pen.fillRect(0, 0, map.width, map.height);
    pen.fillStyle = "#1a2335";
    for (let x = 40; x < map.width; x += 40) pen.fillRect(x, 0, 1, map.height);
    for (let y = 40; y < map.height; y += 40) pen.fillRect(0, y, map.width, 1);
    for (const { x, y, width, height } of map.walls) this.#box(x, y, width, height, "#3a4868", "#55668e");
    for (const { x, y } of crates) {
      this.#box(x - 13, y - 11, 26, 22, "#4a3510", "#fbbf24");
      pen.fillStyle = "#fbbf24";
      for (const offset of [-7.5, -1.5, 4.5]) pen.fillRect(x + offset, y - 5, 3, 10);
    }
  }

  /** @param {Fighter} fighter */
  #drawShot({ seat, shot }) {
    const fade = shot ? 1 - (this.#tick - shot.tick) / TRACER_TICKS : 0;
    if (!shot || fade <= 0) return;
    const [pen, path] = [this.#pen, { x: shot.toX - shot.fromX, y: shot.toY - shot.fromY }];
    const dashes = shot.tick > this.#durableTick ? [8, 8] : [];
    pen.globalAlpha = Math.min(fade, 1);
    this.#ray({ x: shot.fromX, y: shot.fromY }, path, Math.hypot(path.x, path.y), colourOf(seat), 3, dashes);
    this.#circle({ x: shot.toX, y: shot.toY }, 12 - 8 * fade);
    pen.fillStyle = "#fff";
    pen.fill();
    pen.globalAlpha = 1;
  }

  /** @param {World} world @param {Fighter} fighter @param {Point} at @param {Point} facing @param {boolean} isOwn */
  #drawFighter({ map }, { seat, name, score }, at, facing, isOwn) {
    const pen = this.#pen;
    this.#ray(at, facing, map.radius + 9, "#e7ecf5", 6, []);
    this.#circle(at, map.radius);
    [pen.fillStyle, pen.strokeStyle, pen.lineWidth] = [colourOf(seat), isOwn ? "#fff" : "#0d111a", isOwn ? 3 : 2];
    pen.fill();
    pen.stroke();
    // The labels stay readable on a small screen, and move below a fighter at the top edge.
    const size = Math.max(13, (9 * map.width) / this.#canvas.clientWidth);
    const side = at.y < map.radius + 19 + size ? 1 : -1;
    for (let point = 0; point < HEALTH; point++) {
      pen.fillStyle = point < score.health ? "#fb7185" : "#3a4868";
      pen.fillRect(at.x - 16 + 11 * point, at.y + side * (map.radius + 13) - 2, 10, 4);
    }
    [pen.font, pen.textAlign, pen.textBaseline, pen.fillStyle] = [`600 ${size}px system-ui, sans-serif`, "center", "middle", "#e7ecf5"];
    const letters = [...name.text];
    const label = letters.length > 14 ? `${letters.slice(0, 13).join("")}…` : name.text;
    const half = pen.measureText(label).width / 2 + 4;
    pen.fillText(label, Math.max(half, Math.min(at.x, map.width - half)), at.y + side * (map.radius + 18 + size / 2));
  }

  /** @param {Point} from @param {Point} direction @param {number} length @param {string} colour @param {number} width @param {number[]} dashes */
  #ray(from, direction, length, colour, width, dashes) {
    const [pen, scale] = [this.#pen, length / (Math.hypot(direction.x, direction.y) || 1)];
    [pen.strokeStyle, pen.lineWidth] = [colour, width];
    pen.setLineDash(dashes);
    pen.beginPath();
    pen.moveTo(from.x, from.y);
    pen.lineTo(from.x + direction.x * scale, from.y + direction.y * scale);
    pen.stroke();
    pen.setLineDash([]);
  }

  /** @param {Point} centre @param {number} radius */
  #circle({ x, y }, radius) {
    this.#pen.beginPath();
    this.#pen.arc(x, y, radius, 0, 2 * Math.PI);
  }

  /** @param {number} x @param {number} y @param {number} width @param {number} height @param {string} fill @param {string} edge */
  #box(x, y, width, height, fill, edge) {
    const pen = this.#pen;
    [pen.fillStyle, pen.strokeStyle, pen.lineWidth] = [fill, edge, 2];
    pen.beginPath();
    pen.roundRect(x, y, width, height, 4);
    pen.fill();
    pen.stroke();
  }
}
