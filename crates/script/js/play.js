// Runs the rules of a match. An open match replays on the runtime of a later release, so a change must keep the values
// that its rules get. The number of steps may change.

const { declared, functions } = require("./declarations.js");
const { host, isFirst } = require("./environment.js");
const { random } = require("./library.js");
const { runAtOnce } = require("./running.js");
const { kindOf, refuse } = require("./values.js");

/** The context of the rules. */
const playContext = {
  random,
  readsData: true,
  get elapsed() {
    return host("elapsed");
  },
  /** @type {(tick: number, viewer: unknown, id: number) => unknown} */
  entityAt: (tick, viewer, id) => host("entityAt", tick, viewer, id),
  /** @type {(tick: number, viewer: unknown) => Map<number, unknown>} */
  entitiesAt: (tick, viewer) => new Map(host("entitiesAt", tick, viewer)),
  /** @param {number} seat */
  removePlayer: (seat) => host("removePlayer", seat),
  /** @type {(key: number, delay: unknown) => void} */
  setDeadline: (key, delay) => host("setDeadline", key, delay),
  /** @param {number} key */
  cancelDeadline: (key) => host("cancelDeadline", key),
  /** @param {number[]} seats */
  startTurn: (seats) => host("startTurn", seats),
  /** @param {unknown} event */
  emit: (event) => host("emit", event),
  /** It passes on whether it has the viewers, since undefined ones are a mistake. @type {(type: any, message: unknown, ...rest: unknown[]) => void} */
  push: (type, message, ...rest) => host("pushToViewers", type?.name, message, rest),
  /** @type {(summary?: unknown, winners?: number[]) => void} */
  finish: (summary = {}, winners = []) => host("finish", summary, winners),
};
// They throw in a turn-based match, so a copy of `play` must not read them.
for (const name of isFirst ? [] : /** @type {const} */ (["tick", "seenTick"])) Object.defineProperty(playContext, name, { get: () => host(name) });

/** That of a turn-based match. A room's worker has its own. */
const showEntity = Object.assign((/** @type {number} */ id, /** @type {unknown} */ entity, /** @type {unknown[]} */ ...rest) => host("show", id, entity, ...rest), {
  /** @type {(id: number, entity: unknown, x: unknown, y: unknown, ...rest: unknown[]) => void} */
  at: (id, entity, x, y, ...rest) => host("showAt", id, entity, x, y, ...rest),
  /** @type {(viewer: unknown, x: unknown, y: unknown, radius: unknown) => void} */
  watch: (viewer, x, y, radius) => host("watch", viewer, x, y, radius),
});

/** Runs a rule if the type has it. @param {string} name @param {string} rule @param {any} state @param {unknown} first @param {unknown} second */
function play(name, rule, state, first, second) {
  const key = `${name}.${rule}`;
  const run = functions.get(key);
  const result = run && runAtOnce(key, run, rule === "init" ? [playContext, first, second] : [playContext, state, first, second]);
  if (result === undefined || result === state || rule === "init" || kindOf(result) !== "Object") return result;
  if (rule === "apply" && declared.matches.find((it) => it.name === name).messages.reply) return result;

  // Some other servers take a rule's result as the new state.
  const keys = Object.keys(result);
  if (keys.length && keys.every((field) => field in state) && !Object.values(state).includes(result)) {
    refuse(`${key} has returned a new state; change the state in place`);
  }
  return result;
}

/** Lists the entities of a turn-based match, from a copy of its state. @param {string} name @param {object} state */
function show(name, state) {
  const key = `${name}.view`;
  const view = functions.get(key);
  // Only stored code of an earlier runtime may lack it.
  if (view) runAtOnce(key, view, [state, showEntity]);
  else showEntity(0, state);
}

module.exports = { playContext, play, show };
