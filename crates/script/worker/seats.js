// Reads the seats and the viewers that a rule names.

import { Misuse, array, uint32 } from "./values.js";

/** Stands for the spectators among seats. */
const SPECTATORS = 0xffff_ffff;
const SEATS_MAX = 100;

export class Seats {
  #count;

  /** @param {number} count */
  constructor(count) {
    this.#count = count;
  }

  /** @param {unknown} value */
  seat(value) {
    const seat = uint32(value);
    if (seat >= this.#count) throw new Misuse("the match lacks this seat; seats count from 0");
    return seat;
  }

  /** @param {unknown} value */
  viewer(value) {
    return value === "spectators" ? SPECTATORS : this.seat(value);
  }

  /** @param {unknown} list */
  seats(list) {
    return Array.from(bounded(list), (value) => this.seat(value));
  }

  /** @param {unknown} list */
  viewers(list) {
    return Array.from(bounded(list), (value) => this.viewer(value));
  }
}

/** @param {unknown} list */
function bounded(list) {
  const items = array(list);
  if (items.length > SEATS_MAX) throw new Misuse(`a match has at most ${SEATS_MAX} seats`);
  return items;
}
