// Reports in development that a room would not survive a crash. It restores a copy from the room's snapshot, as a takeover
// would, and compares the two.

import { findDifference } from "./plain-data.js";
import { ENTRY } from "./protocol.js";
import { Room } from "./room.js";
import { Failed } from "./rules.js";
import { deserialize } from "./snapshot.js";

/** @import { Outcome, Start, Tick } from "./protocol.js" */

/** A new copy has new global variables, which then differ from the room's. */
const TICKS_PER_COPY = 20;
const USES_GLOBAL = "depends on a global variable, so the match would not survive a takeover; keep that value in the state";

export class Rehearsal {
  #room;
  #open;
  /** @type {Room | undefined} */
  #copy;
  #ticks = 0;
  #nextCopyAt = 1;
  /** One report is enough, and the copies would differ from then on. */
  #hasReported = false;

  /** @param {Room} room @param {import("./sandbox.js").Runtime} runtime @param {import("./version.js").Version} version @param {Start} start */
  constructor(room, runtime, version, start) {
    this.#room = room;
    this.#open = (/** @type {Buffer} */ snapshot) => Room.open(runtime, version, { ...start, init: undefined, legacy: undefined, isReloaded: false, snapshot });
  }

  /** Follows a tick of the room. @param {Tick} tick @param {Outcome} outcome */
  async follow(tick, outcome) {
    if (this.#hasReported) return;

    // A throw in the room's own `view` ends the room, and is no finding of this check.
    this.#room.view();
    this.#ticks += 1;
    try {
      if (this.#copy) await this.#compare(this.#copy, tick, outcome);
      if (this.#ticks === this.#nextCopyAt) await this.#restore();
    } catch (error) {
      if (!(error instanceof Failed)) throw error;
      this.#room.report(error.failure);
      this.#hasReported = true;
      this.#copy = undefined;
    }
  }

  async #restore() {
    const room = this.#room;
    // Each copy loads a physics engine again, so such copies become rarer.
    this.#nextCopyAt += TICKS_PER_COPY + (room.hasSave ? this.#ticks : 0);

    room.checkPlainData();
    const copy = await this.#open(room.snapshot());

    // A restored physics world need not go on exactly as the original, so only its first view is compared.
    if (!room.hasSave) this.#copy = copy;
    if (copy.view().equals(room.view())) return;

    if (!room.hasSave) throw new Failed({ rule: "view", text: `its result ${USES_GLOBAL}` });
    throw new Failed({ rule: "restore", text: "the restored state has another view, so the match would not survive a takeover; make `save` keep all that `view` reads" });
  }

  /** The copy skips the rejected inputs, as a replay does. @param {Room} copy @param {Tick} tick @param {Outcome} outcome */
  async #compare(copy, tick, outcome) {
    const room = this.#room;
    const results = outcome.results.values();
    const entries = tick.entries.filter((entry) => entry.kind !== ENTRY.input || results.next().value?.reply);

    let repeated;
    try {
      repeated = copy.tick({ ...tick, entries });
      if (copy.hasAsyncWork) await copy.finishAsyncWork();
    } catch (error) {
      room.checkPlainData();
      if (!(error instanceof Failed)) throw error;
      throw new Failed({ ...error.failure, text: `its result ${USES_GLOBAL}; after a takeover it throws ${error.failure.text}` });
    }

    const [state, copied] = [room, copy].map((it) => it.serializeState());
    const path = state.equals(copied) ? undefined : findDifference(deserialize(state), deserialize(copied));
    if (path) throw new Failed({ rule: "tick", text: `${path} ${USES_GLOBAL}` });
    if (outputsOf(outcome) !== outputsOf(repeated)) throw new Failed({ rule: "tick", text: `its result ${USES_GLOBAL}` });
    if (!copy.view().equals(room.view())) throw new Failed({ rule: "view", text: `its result ${USES_GLOBAL}` });
  }
}

/** @param {Outcome} outcome */
function outputsOf({ results, ...effects }) {
  return JSON.stringify([results.filter((result) => result.reply), effects]);
}
