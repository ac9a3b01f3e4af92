/** Draws the arena at a fractional tick. */

import { colourOf } from "./dom.js";

/** @import { Crate, Entity, Map as Constants, Motion, Name, Score, Shot } from "./skirmish.js" */
/** @import { MatchState } from "./match.js" */
/** @typedef {{ x: number, y: number }} Point */
/** @typedef {{ seat: number, name: Name, score: Score, motion?: Motion, shot?: Shot, absence?: "away" | "left" }} Fighter */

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

/** The entity ids of skirmish.proto. The last six are those of seat 0. */
const [MAP, AMMUNITION, NAME, MOTION, SCORE, SHOT, AWAY, LEFT] = [1, 2, 20, 30, 40, 50, 60, 70];
export const HEALTH = 3;
const TRACER_TICKS = 5;

/** @param {MatchState<Entity>} state @returns {World | null} */
export function worldOf({ epoch, tick, predicted, entities }) {
  const map = entities.get(MAP)?.map;
  if (!map) return null;
  const fighters = [...entities].flatMap(([id, { name }]) => {
    const seat = id - NAME;
    const score = name && entities.get(SCORE + seat)?.score;
    if (!name || !score) return [];
    /** @type {Fighter["absence"]} */
    const absence = entities.has(LEFT + seat) ? "left" : entities.has(AWAY + seat) ? "away" : undefined;
    return [{ seat, name, score, absence, motion: entities.get(MOTION + seat)?.motion, shot: entities.get(SHOT + seat)?.shot }];
  });
  const crates = [...entities.values()].flatMap((entity) => entity.ammunitionCrate ?? []);
  const ammunition = entities.get(AMMUNITION)?.ammunition ?? 0;
  return { epoch, tick: Number(tick), predicted, map, ammunition, crates, fighters };
}

/** Returns the rows of a score table. @param {World} world @param {number | null} ownSeat */
export function scoreRows({ fighters }, ownSeat) {
  return fighters
    .toSorted((a, b) => b.score.kills - a.score.kills || a.seat - b.seat)
    .map(({ seat, name, score, absence }) => ({ seat, name: name.text, absence, isMine: seat === ownSeat, values: [score.kills, score.deaths] }));
}

/** Returns the signs of a direction's x and y. @param {number} direction */
export const partsOf = (direction) => (direction ? [((direction - 1) % 3) - 1, Math.floor((direction - 1) / 3) - 1] : [0, 0]);

/** Returns the position at a tick, which may be fractional. @param {Constants} map @param {Motion} motion @param {number} tick */
export function positionOf(map, { x, y, direction, since, until }, tick) {
  const [dx, dy] = partsOf(direction);
  const distance = (dx && dy ? map.diagonalSpeed : map.speed) * Math.max(Math.min(tick, until) - since, 0);
  return { x: x + dx * distance, y: y + dy * distance };
}

export class Scene {
  #canvas;
  #pen;
  /** A crash may undo later shots, so they are drawn dashed. */
  durableTick = Infinity;

  /** @param {HTMLCanvasElement} canvas */
  constructor(canvas) {
    this.#canvas = canvas;
    this.#pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
    this.#pen.reset();
  }

  /**
   * @param {World} world the last state up to `tick`; its walks give the positions until the next one
   * @param {number} tick
   * @param {{ fighter: Fighter, at: Point | null, facing: Point, unconfirmed: Point[], confirmedAt: Point | null } | null} own
   *   the viewer's fighter, the directions of its shots without a reply, and its position according to the server
   */
  draw(world, tick, own) {
    this.#drawMap(world);
    const others = world.fighters.filter(({ seat }) => seat !== own?.fighter.seat);
    for (const fighter of own ? [...others, own.fighter] : others) this.#drawShot(fighter, tick);
    for (const fighter of others) {
      const { motion, shot } = fighter;
      const facing = shot ? { x: shot.toX - shot.fromX, y: shot.toY - shot.fromY } : { x: 0, y: 1 };
      if (motion) this.#drawFighter(world, fighter, positionOf(world.map, motion, tick), facing, false);
    }
    if (!own?.at) return;
    if (own.confirmedAt) this.#drawOutline(world, own.fighter, own.confirmedAt, own.at);
    for (const direction of own.unconfirmed) this.#ray(own.at, direction, 90, "#fbbf24", 2, [4, 5]);
    this.#drawFighter(world, own.fighter, own.at, own.facing, true);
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

  /** @param {Fighter} fighter @param {number} tick */
  #drawShot({ seat, shot }, tick) {
    const fade = shot ? 1 - Math.max(tick - shot.tick, 0) / TRACER_TICKS : 0;
    if (!shot || fade <= 0) return;
    const [pen, path] = [this.#pen, { x: shot.toX - shot.fromX, y: shot.toY - shot.fromY }];
    const dashes = shot.tick > this.durableTick ? [8, 8] : [];
    pen.globalAlpha = Math.min(fade, 1);
    this.#ray({ x: shot.fromX, y: shot.fromY }, path, Math.hypot(path.x, path.y), colourOf(seat), 3, dashes);
    this.#circle({ x: shot.toX, y: shot.toY }, 12 - 8 * fade);
    pen.fillStyle = "#fff";
    pen.fill();
    pen.globalAlpha = 1;
  }

  /**
   * Marks the server's position. The mark fades as it nears the predicted one.
   * @param {World} world @param {Fighter} fighter @param {Point} at @param {Point} predicted
   */
  #drawOutline({ map }, { seat }, at, predicted) {
    const pen = this.#pen;
    const distance = Math.hypot(at.x - predicted.x, at.y - predicted.y);
    pen.save();
    pen.globalAlpha = Math.min(Math.max(distance / map.radius - 1, 0), 1);
    pen.strokeStyle = pen.fillStyle = colourOf(seat);
    pen.lineWidth = 2;
    pen.setLineDash([5, 4]);
    this.#circle(at, map.radius);
    pen.stroke();

    const size = this.#setFont(map);
    const side = predicted.y > at.y + 1 ? -1 : 1;
    pen.fillText("server", at.x, at.y + side * (map.radius + size));
    pen.restore();
  }

  /** Chooses a font that is readable on a small screen, and returns its size. @param {Constants} map */
  #setFont(map) {
    const size = Math.max(13, (9 * map.width) / this.#canvas.clientWidth);
    Object.assign(this.#pen, { font: `600 ${size}px system-ui, sans-serif`, textAlign: "center", textBaseline: "middle" });
    return size;
  }

  /** @param {World} world @param {Fighter} fighter @param {Point} at @param {Point} facing @param {boolean} isOwn */
  #drawFighter({ map }, { seat, name, score }, at, facing, isOwn) {
    const pen = this.#pen;
    this.#ray(at, facing, map.radius + 9, "#e7ecf5", 6, []);
    this.#circle(at, map.radius);
    [pen.fillStyle, pen.strokeStyle, pen.lineWidth] = [colourOf(seat), isOwn ? "#fff" : "#0d111a", isOwn ? 3 : 2];
    pen.fill();
    pen.stroke();
    const size = this.#setFont(map);
    // The labels move below a fighter at the top edge.
    const side = at.y < map.radius + 19 + size ? 1 : -1;
    for (let point = 0; point < HEALTH; point++) {
      pen.fillStyle = point < score.health ? "#fb7185" : "#3a4868";
      pen.fillRect(at.x - 16 + 11 * point, at.y + side * (map.radius + 13) - 2, 10, 4);
    }
    pen.fillStyle = "#e7ecf5";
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
