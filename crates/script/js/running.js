// Follows the game's function that runs, and finds the promises and errors that it loses.

const { functions } = require("./declarations.js");
const { isFirst, isLenient } = require("./environment.js");
const { refuse } = require("./values.js");

/** The key of the game's function that runs, or that ran last. */
let running = "";
/** The reasons of the rejected promises that have no handler yet. @type {Map<unknown, unknown> | undefined} */
let rejected;
/** The first promise of a function that cannot wait. It is `undefined` outside such a function. @type {Error | null | undefined} */
let promised;

/** @param {string} key */
function noteRunning(key) {
  running = key;
}

/**
 * Calls a function that cannot wait.
 * @param {string | undefined} key `undefined` inside the running function
 * @param {Function} run
 * @param {unknown[]} values
 */
function runAtOnce(key, run, values) {
  // An action may handle its own rejections later, and a hook's caller goes on.
  const outer = { rejected, promised, running };
  rejected = undefined;
  promised = /** @type {Error | null} */ (null);
  running = key ?? running;
  try {
    const result = run(...values);
    if (result instanceof Promise && key === undefined) throw new TypeError("the function of `cx.transact` cannot be async; await before or after it");
    if (result instanceof Promise) throw new TypeError(`${running} cannot be async; use an action, or send a message to an outbox`);
    if (rejected && !isFirst) for (const reason of takeRejections()) throw reason;
    // An async check that is not awaited counts as true.
    if (promised && !isLenient) throw promised;
    return checkResult(result);
  } finally {
    ({ rejected, promised } = outer);
    if (promised !== undefined) running = outer.running;
  }
}

/** @template T @param {T} result */
function checkResult(result) {
  if (result instanceof Error) refuse(`${running} has returned an error; throw it`);
  return result;
}

function notePromise() {
  if (promised === null) promised = new TypeError(`${running} cannot wait, but has called async code; remove \`async\`, or await it in an action`);
}

/** @param {unknown} promise @param {unknown} reason @param {boolean} isHandled */
function trackRejection(promise, reason, isHandled) {
  if (isHandled) rejected?.delete(promise);
  else (rejected ??= new Map()).set(promise, reason);
}

function takeRejections() {
  const reasons = [...(rejected?.values() ?? [])];
  rejected = undefined;
  return reasons;
}

/** Returns the start of a function, by default of the one that ran last, as a frame of a stack trace. */
function lastFrame(key = running) {
  const run = functions.get(key);
  const { fileName, lineNumber, columnNumber } = /** @type {any} */ (run?.declared ?? run ?? {});
  return `${fileName}:${lineNumber}:${columnNumber}`;
}

module.exports = { noteRunning, runAtOnce, checkResult, notePromise, trackRejection, takeRejections, lastFrame };
