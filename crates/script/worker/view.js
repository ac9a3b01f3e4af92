// Collects the entities of a room's `view` as the records that the provider reads. A wrong entity is reported and left
// out, so that it ends no player's game.
//
// A record is little-endian: the ID in 4 bytes, the entity's length in 2, the kind in 1, the kind's fields, and the entity.

import { Writer } from "./codec/writer.js";
import { Misuse, number, uint32, within } from "./values.js";

/** `near` has x and y, `listed` a count in 1 byte and the viewers, and `watch` x, y and a radius. The ID of `watch` is a viewer. */
export const KIND = Object.freeze({ all: 0, near: 1, listed: 2, watch: 3 });

const ENTITY_BYTES_MAX = 4_096;
/** Ends a `view` that loops. The provider has lower limits. */
const VIEW_BYTES_MAX = 32 * 1024 * 1024;
const COORDINATE_MAX = 1e9;

/** One view is collected at a time, so all rooms share it. */
const writer = new Writer();

export class View {
  #encode;
  #seats;
  #refusesLeaks;
  #report;
  #isOpen = false;
  /** The viewers that have an entity, by its ID. `true` stands for all. @type {Map<number, number[] | true> | undefined} */
  #viewersById;
  /** While all IDs ascend, this list spares the map. @type {number[]} */
  #ascendingIds = [];

  /**
   * @param {import("./codec/encoders.js").Encoder} encode
   * @param {import("./seats.js").Seats} seats
   * @param {boolean} refusesLeaks
   * @param {(mistake: Misuse) => void} report
   */
  constructor(encode, seats, refusesLeaks, report) {
    this.#encode = encode;
    this.#seats = seats;
    this.#refusesLeaks = refusesLeaks;
    this.#report = report;
  }

  /** The rule's `show`. The number of arguments matters, since undefined viewers are a mistake. */
  #show = Object.assign((/** @type {unknown[]} */ ...values) => this.#add(values[0], values[1], values[2], values.length), {
    at: (/** @type {unknown[]} */ ...values) => this.#addAt(values[0], values[1], values[2], values[3], values.length),
    watch: this.#watch.bind(this),
  });

  /** @param {(show: (id: number, entity: unknown) => void) => void} list calls the rule */
  collect(list) {
    writer.length = 0;
    this.#viewersById = undefined;
    this.#ascendingIds.length = 0;
    this.#isOpen = true;
    try {
      list(this.#show);
      return writer.take();
    } finally {
      this.#isOpen = false;
    }
  }

  /** @param {unknown} id @param {unknown} entity @param {unknown} list @param {number} argumentCount */
  #add(id, entity, list, argumentCount) {
    const start = this.#begin();
    try {
      const viewers = list === undefined || list === null ? undefined : this.#seats.viewers(list);
      if (!viewers && argumentCount > 2 && this.#refusesLeaks) {
        throw new Misuse("the viewers of `show` are undefined or null; pass a list, or omit the argument to show the entity to all");
      }

      const checkedId = uint32(id);
      writeHeader(checkedId, viewers ? KIND.listed : KIND.all);
      if (viewers) writeViewers(viewers);
      this.#writeEntity(start, entity);
      this.#claim(checkedId, viewers);
    } catch (error) {
      this.#leaveOut(start, error, `the entity ${String(id)} is not shown`);
    }
  }

  /** @param {unknown} id @param {unknown} entity @param {unknown} x @param {unknown} y @param {number} argumentCount */
  #addAt(id, entity, x, y, argumentCount) {
    const start = this.#begin();
    try {
      if (argumentCount > 4 && this.#refusesLeaks) throw new Misuse("`show.at` takes no viewers; use `show` for a private entity");

      const checkedId = uint32(id);
      writeHeader(checkedId, KIND.near);
      writer.fixed32(coordinate(x));
      writer.fixed32(coordinate(y));
      this.#writeEntity(start, entity);
      this.#claim(checkedId, undefined);
    } catch (error) {
      this.#leaveOut(start, error, `the entity ${String(id)} is not shown`);
    }
  }

  /** @param {unknown} viewer @param {unknown} x @param {unknown} y @param {unknown} radius */
  #watch(viewer, x, y, radius) {
    const start = this.#begin();
    try {
      if (coordinate(radius) < 0) throw new Misuse("the radius is negative");

      writeHeader(this.#seats.viewer(viewer), KIND.watch);
      writer.fixed32(coordinate(x));
      writer.fixed32(coordinate(y));
      writer.fixed32(coordinate(radius));
    } catch (error) {
      this.#leaveOut(start, error, `the viewer ${String(viewer)} has no circle`);
    }
  }

  /** Returns the position of the next record. */
  #begin() {
    if (!this.#isOpen) throw new TypeError("only `view` can call `show`; do not keep it in a variable");
    if (writer.length > VIEW_BYTES_MAX) throw new RangeError("the view exceeds 32 MiB");
    return writer.length;
  }

  /** @param {number} start that of the record @param {unknown} entity */
  #writeEntity(start, entity) {
    const entityStart = writer.length;
    this.#encode(writer, entity);

    const size = writer.length - entityStart;
    if (size > ENTITY_BYTES_MAX) throw new Misuse(`it has ${size} bytes, and the limit is ${ENTITY_BYTES_MAX}`);
    writer.buffer[start + 4] = size;
    writer.buffer[start + 5] = size >> 8;
  }

  /**
   * A viewer gets the first entity of an ID. So one for some viewers may precede one for all, but no entity may be
   * hidden from all of its viewers.
   * @param {number} id
   * @param {number[] | undefined} viewers
   */
  #claim(id, viewers) {
    const ids = this.#ascendingIds;
    if (!this.#viewersById && !viewers && (ids.length === 0 || id > ids[ids.length - 1])) {
      ids.push(id);
      return;
    }

    if (!this.#viewersById) {
      this.#viewersById = new Map();
      for (const earlier of ids) this.#viewersById.set(earlier, true);
    }

    const taken = this.#viewersById.get(id);
    const isHidden = taken === true ? viewers?.length !== 0 : taken && viewers?.length && viewers.every((it) => taken.includes(it));
    if (isHidden) throw new Misuse("an earlier entity has this ID; give each entity its own");
    if (taken !== true) this.#viewersById.set(id, viewers ? viewers.concat(taken ?? []) : true);
  }

  /** @param {number} start @param {unknown} error @param {string} outcome */
  #leaveOut(start, error, outcome) {
    writer.length = start;
    if (!(error instanceof Misuse)) throw error;

    within(error, outcome);
    this.#report(error);
  }
}

/** `#writeEntity` fills the length in. @param {number} id @param {number} kind */
function writeHeader(id, kind) {
  writer.fixed32(id);
  writer.byte(0);
  writer.byte(0);
  writer.byte(kind);
}

/** @param {number[]} viewers */
function writeViewers(viewers) {
  writer.byte(viewers.length);
  for (const viewer of viewers) writer.fixed32(viewer);
}

/** Reads a number, and rounds a half away from zero. @param {unknown} value */
function coordinate(value) {
  const exact = number(value);
  if (!(Math.abs(exact) <= COORDINATE_MAX)) throw new Misuse(`${exact} is no coordinate between -1e9 and 1e9`);
  return (exact < 0 ? -Math.round(-exact) : Math.round(exact)) | 0;
}
