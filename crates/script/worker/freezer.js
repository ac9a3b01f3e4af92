// Defers `Object.freeze` in `apply` until the input is accepted. A frozen object could neither be undone, nor lose the
// proxies among its members.

import { unwrap } from "./undo.js";

export class Freezer {
  #isDeferring = false;
  /** @type {Set<unknown>} */
  #deferred = new Set();

  /** @param {ObjectConstructor} objects the `Object` of a room whose code has not run yet */
  constructor(objects) {
    Object.assign(objects, {
      freeze: (/** @type {unknown} */ value) => {
        // Freezing a typed array throws, which must reject the input.
        if (this.#isDeferring && !ArrayBuffer.isView(value)) this.#deferred.add(unwrap(value));
        else Object.freeze(unwrap(value));
        return value;
      },
      isFrozen: (/** @type {unknown} */ value) => this.#deferred.has(unwrap(value)) || Object.isFrozen(unwrap(value)),
    });
  }

  begin() {
    this.#isDeferring = true;
  }

  /** @param {boolean} isAccepted */
  end(isAccepted) {
    this.#isDeferring = false;
    if (this.#deferred.size === 0) return;

    if (isAccepted) for (const value of this.#deferred) Object.freeze(value);
    this.#deferred.clear();
  }
}
