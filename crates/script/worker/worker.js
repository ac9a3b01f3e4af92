// Answers the provider's requests for all rooms of this process. A room's failure is a reply, and ends no other room.

import { setImmediate } from "node:timers/promises";
import { startCpuProfile } from "node:v8";

import { PROFILE } from "./protocol.js";
import { Rehearsal } from "./rehearsal.js";
import { Room } from "./room.js";
import { Failed } from "./rules.js";
import { Runtime } from "./sandbox.js";
import { Misuse } from "./values.js";
import { Version } from "./version.js";

/** @import { Failure, Reply, Request, Start } from "./protocol.js" */

/** The provider stores no larger snapshot. */
const STATE_BYTES_MAX = 8 << 20;

export class Worker {
  #runtime;
  /** @type {Map<number, Version>} */
  #versions = new Map();
  /** @type {Map<number, { room: Room, rehearsal?: Rehearsal }>} */
  #rooms = new Map();
  /** @type {{ stop(): string } | undefined} */
  #profile;

  /** @param {Record<string, string>} sources the files of js/, by their paths in the crate */
  constructor(sources) {
    this.#runtime = new Runtime(sources);
  }

  /** @param {Request} request */
  async answer(request) {
    /** @type {Reply} */
    let reply = {};
    try {
      if (request.load) this.#versions.set(request.load.version, new Version(request.load));
      if (request.start) await this.#start(request.room, request.start);

      if (request.tick) {
        const { room, rehearsal } = this.#find(request.room);
        const outcome = room.tick(request.tick);
        reply = outcome;
        if (room.hasAsyncWork) await room.finishAsyncWork();
        if (rehearsal) await rehearsal.follow(request.tick, outcome);
      }

      if (request.view) reply.view = this.#find(request.room).room.view();
      if (request.snapshot) addSnapshot(this.#find(request.room).room, reply);
      if (request.export) addExport(this.#find(request.room).room, reply);

      // A failed `save` may have left some.
      const room = this.#rooms.get(request.room)?.room;
      if (room?.hasAsyncWork) await room.finishAsyncWork();
    } catch (error) {
      reply = { failure: failureOf(error, request.tick ? "tick" : "load") };
      // Otherwise the failed rule's async work would run during the request of another room, and count as its hang.
      await setImmediate();
    }
    this.#rooms.get(request.room)?.room.reports.moveTo(reply);

    if (request.close) this.#rooms.delete(request.room);
    if (request.unload) this.#versions.delete(request.unload);
    if (request.profile === PROFILE.start) this.#profile ??= startCpuProfile();
    if (request.profile === PROFILE.stop) reply.profile = this.#stopProfile();
    return reply;
  }

  /** @param {number} id @param {Start} start */
  async #start(id, start) {
    this.#rooms.delete(id);
    const version = this.#versions.get(start.version);
    if (!version) throw new Misuse(`the worker lacks version ${start.version} of the code`);

    // A copy would stop at each breakpoint again.
    const room = await Room.open(this.#runtime, version, start);
    const rehearsal = start.checks && !version.isInspected ? new Rehearsal(room, this.#runtime, version, start) : undefined;
    this.#rooms.set(id, { room, rehearsal });
  }

  /** @param {number} id */
  #find(id) {
    const found = this.#rooms.get(id);
    if (!found) throw new Misuse(`the worker lacks room ${id}`);
    return found;
  }

  #stopProfile() {
    const profile = this.#profile?.stop();
    this.#profile = undefined;
    return profile;
  }
}

/** A room can go on without a snapshot. @param {Room} room @param {Reply} reply */
function addSnapshot(room, reply) {
  try {
    const snapshot = room.snapshot();
    if (snapshot.length > STATE_BYTES_MAX) throw new Misuse(`its size of ${snapshot.length} bytes exceeds ${STATE_BYTES_MAX}`);
    reply.snapshot = snapshot;
  } catch (error) {
    reply.snapshotError = failureOf(error, "save");
  }
}

/** @param {Room} room @param {Reply} reply */
function addExport(room, reply) {
  const state = room.export();
  if (state) reply.state = state;
}

/** @param {unknown} error @param {string} rule stands in if no rule has thrown the error @returns {Failure} */
function failureOf(error, rule) {
  if (error instanceof Failed) return error.failure;
  return { rule, text: error instanceof Misuse ? error.message : String(error) };
}
