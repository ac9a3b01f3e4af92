// The module "linkstead", and the entries through which the provider or a room's worker calls a script. The files
// `*.d.ts` document what scripts see.

const { attempt, begin, isWaiting, settle } = require("./actions.js");
const background = require("./background.js");
const { checkRow, data } = require("./data-tables.js");
const { checked, declared, endLoading, functions } = require("./declarations.js");
const { GameError, describeThrown, errors, stacks } = require("./errors.js");
const { toJson } = require("./json.js");
const { hashes, web } = require("./library.js");
const { match } = require("./match-types.js");
const modules = require("./modules.js");
const { play, playContext, show } = require("./play.js");
const { forgetBytes } = require("./read-only.js");
const { route } = require("./routes.js");
const { lastFrame, notePromise, takeRejections, trackRejection } = require("./running.js");
const simulation = require("./simulation.js");
const { table } = require("./tables.js");
const { resetTopLevel, seal } = require("./top-level.js");
const { isInTransaction, transact } = require("./transaction.js");
const { entriesOf, kindOf, pairsOf } = require("./values.js");

const declarers = Object.entries({ ...modules.api, ...background, ...simulation.api, errors, table, data, match, route });
const api = {
  ...Object.fromEntries(declarers.map(([name, run]) => [name, checked(name, run)])),
  ...hashes,
  Empty: Object.freeze({ name: "" }),
  GameError,
};

/** @param {string} name */
function requireInBundle(name) {
  if (name === "linkstead") return api;
  throw new Error(`scripts have no module ${JSON.stringify(name)}; use a package that needs neither Node nor a browser`);
}

/** Runs the top level of the game's files, and returns the result of that function. @param {Function} bundle */
function load(bundle) {
  const module = { exports: {} };
  const result = bundle(requireInBundle, module, module.exports);
  endLoading();
  modules.checkSchedules();
  return result;
}

/** Prepares the VM for another call. If it is unfit for one, it returns the variable that is the cause, or else "". */
function recycle() {
  forgetBytes();
  return isInTransaction() || isWaiting() ? "" : resetTopLevel();
}

module.exports = {
  // The code.
  ...{ load, seal, recycle, declared, functions, describe: () => JSON.stringify(declared) },

  // Its functions.
  /** @type {(key: string, ...values: unknown[]) => unknown} */
  call: (key, ...values) => transact(key, /** @type {Function} */ (functions.get(key)), values),
  ...{ begin, attempt, settle, play, show, playContext, checkRow, askStandIn: simulation.askStandIn },
  testCall: (/** @type {string} */ call) => require("./test-kit.js").testCall(call),
  testResult: (/** @type {unknown} */ result) => require("./test-kit.js").testResult(result),

  // Their failures.
  ...{ notePromise, trackRejection, takeRejections, lastFrame, describeThrown, stacks },
  /** @type {(code: string, number: number, message: string) => Error} */
  gameError: (code, number, message) => new GameError(code, number, message),
  isGameError: (/** @type {unknown} */ thrown) => thrown instanceof GameError,

  // Their values.
  ...{ kindOf, entriesOf, pairsOf, toJson },
  wellFormed: (/** @type {unknown} */ value) => String(value).toWellFormed(),
  clone: (/** @type {unknown} */ value) => web().structuredClone(value),
};
