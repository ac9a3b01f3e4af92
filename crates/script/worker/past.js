// The earlier views of a room, for lag compensation. It selects a viewer's entities as the provider does.

import { KIND } from "./view.js";

/** @typedef {{ x: number, y: number }} Point */
/** @typedef {{ id: number, start: number, end: number, position?: Point, viewers?: number[] }} Entity */
/** The entities are by ascending ID. @typedef {{ entities: Entity[], circles: Map<number, Point & { radius: number }> }} Index */

const HEADER_BYTES = 7;

export class Past {
  #ticksMax;
  /** Built when a rule first reads a view. @type {WeakMap<Buffer, Index>} */
  #indexes = new WeakMap();

  /** @param {number} ticksMax @param {Buffer[]} views the oldest first. The last is that of the previous tick. */
  constructor(ticksMax, views) {
    this.#ticksMax = ticksMax;
    this.views = views;
  }

  /** @param {Buffer} view */
  add(view) {
    this.views.push(view);
    if (this.views.length > this.#ticksMax) this.views.shift();
  }

  /**
   * Returns the encoded entities that a viewer saw, by ascending ID.
   * @param {number} age 1 for the previous tick
   * @param {number} viewer
   * @param {number} [onlyId]
   */
  visible(age, viewer, onlyId) {
    /** @type {Map<number, Buffer>} */
    const found = new Map();
    const view = age > 0 ? this.views.at(-age) : undefined;
    if (!view) return found;

    let index = this.#indexes.get(view);
    if (!index) this.#indexes.set(view, (index = indexOf(view)));

    const circle = index.circles.get(viewer);
    for (const { id, start, end, position, viewers } of index.entities) {
      if ((onlyId !== undefined && id !== onlyId) || found.has(id)) continue;
      if (viewers && !viewers.includes(viewer)) continue;
      if (position && !(circle && isWithin(position, circle))) continue;
      found.set(id, view.subarray(start, end));
    }
    return found;
  }
}

/** An entity disappears an eighth further out than it appears. @param {Point} point @param {Point & { radius: number }} circle */
function isWithin(point, { x, y, radius }) {
  return (point.x - x) ** 2 + (point.y - y) ** 2 <= (radius + Math.floor(radius / 8)) ** 2;
}

/** @param {Buffer} view @returns {Index} */
function indexOf(view) {
  /** @type {Index} */
  const index = { entities: [], circles: new Map() };
  const point = (/** @type {number} */ at) => ({ x: view.readInt32LE(at), y: view.readInt32LE(at + 4) });

  for (let at = 0; at < view.length; ) {
    const id = view.readUInt32LE(at);
    const size = view.readUInt16LE(at + 4);
    const kind = view[at + 6];
    at += HEADER_BYTES;

    if (kind === KIND.watch) {
      index.circles.set(id, { ...point(at), radius: view.readUInt32LE(at + 8) });
      at += 12;
      continue;
    }

    const position = kind === KIND.near ? point(at) : undefined;
    const viewers = kind === KIND.listed ? Array.from({ length: view[at] }, (_, nth) => view.readUInt32LE(at + 1 + 4 * nth)) : undefined;
    if (position) at += 8;
    if (viewers) at += 1 + 4 * viewers.length;

    index.entities.push({ id, start: at, end: at + size, position, viewers });
    at += size;
  }

  index.entities.sort((one, other) => one.id - other.id);
  return index;
}
