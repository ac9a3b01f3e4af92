// A game's refusals, and the text of any other thrown value.

const { inspect } = require("./console.js");

/** The engine's texts for a change of a frozen object. */
const FROZEN = /^TypeError: (object is not extensible|'.*' is read-only|could not delete property)$/;
const REMEDY = "; the result of `get` and the objects of a file's top level are frozen, so use `edit`, or change a copy from `structuredClone`";

const stacks = {
  /** Players choose how many inputs a room refuses, and a stack trace is most of a refusal's cost. */
  areOmitted: false,
};

class GameError extends Error {
  /** @param {string} code @param {number} number */
  constructor(code, number, message = code) {
    const { stackTraceLimit } = Error;
    if (stacks.areOmitted) Error.stackTraceLimit = 0;
    super(message);
    if (stacks.areOmitted) Error.stackTraceLimit = stackTraceLimit;

    this.code = code;
    this.number = number;
  }
}

/** Each use of a code makes a new error, which has the line of that use. @param {Record<string, number | [number, string]>} codes */
function errors(codes) {
  const made = {};
  for (const [code, declared] of Object.entries(codes)) {
    const [number, text] = Array.isArray(declared) ? declared : [declared];
    Object.defineProperty(made, code, { enumerable: true, get: () => new GameError(code, number, text ? `${code}: ${text}` : code) });
  }
  return made;
}

/** Returns the number and the text of each code. @param {Record<string, GameError>} made */
function listErrors(made) {
  return Object.fromEntries(Object.entries(made).map(([code, error]) => [code, [error.number, error.message.slice(code.length + 2)]]));
}

/** @param {unknown} thrown */
function describeThrown(thrown) {
  const isError = thrown instanceof Error || typeof thrown === "string";
  return (isError ? `${thrown}` : `the script has thrown ${inspect(thrown)}, which is no error`).replace(FROZEN, `$&${REMEDY}`).toWellFormed();
}

module.exports = { GameError, stacks, errors, listErrors, describeThrown };
