// Async functions. Rust performs each operation that they wait for, and settles it by its number.

const { functions } = require("./declarations.js");
const { host } = require("./environment.js");
const { parseJson, toServiceJson } = require("./json.js");
const { random } = require("./library.js");
const { checkBytes, readOnly } = require("./read-only.js");
const { checkResult, noteRunning } = require("./running.js");
const { transact } = require("./transaction.js");
const { kindOf, only, pairsOf } = require("./values.js");

/** @import { Calls } from "./calls.js" */

/** @type {Map<number, { resolve: Function, reject: Function, run?: Function, result?: unknown, edits?: Map<string, { value: object }> }>} */
const waiting = new Map();

/** Starts an operation. @template {keyof Calls} Name @param {Name} name @param {Parameters<Calls[Name]>} values @returns {Promise<any>} */
function wait(name, ...values) {
  checkBytes();
  const number = /** @type {number} */ (host(name, ...values));
  return new Promise((resolve, reject) => waiting.set(number, { resolve, reject }));
}

/** Gives a plain object of headers the `get` of the web. @param {Record<string, string>} headers */
function addGet(headers) {
  const values = new Map(Object.entries(headers));
  return Object.defineProperty(headers, "get", { value: (/** @type {string} */ name) => values.get(name.toLowerCase()) ?? null });
}

class Context {
  random = random;

  get account() {
    return host("account");
  }
  get node() {
    return host("node");
  }
  get key() {
    return host("key");
  }

  /** @param {Function} run */
  transact(run) {
    const number = host("transact");
    return new Promise((resolve, reject) => waiting.set(number, { resolve, reject, run }));
  }

  /** @param {any} url @param {unknown} request */
  fetch(url, request = {}) {
    const { method = "GET", headers = {}, body } = only("fetch", Object.fromEntries(pairsOf(request)), ["method", "headers", "body"]);
    if (body && /^(GET|HEAD)$/i.test(method)) throw new TypeError(`a ${method} request has no body; set the method`);

    const pairs = Array.isArray(headers) ? headers : pairsOf(headers);
    const isForm = kindOf(body) === "URLSearchParams";
    return wait("fetch", kindOf(url) === "URL" ? url.href : url, method, pairs, isForm ? `${body}` : body, isForm).then((it) => {
      addGet(it.headers);
      return Object.defineProperties(it, { text: { value: async () => it.body }, json: { value: async () => JSON.parse(it.body) } });
    });
  }

  /** @param {string} service @param {string} method @param {unknown} values */
  async call(service, method, values, options = {}) {
    return parseJson(await wait("callService", service, method, toServiceJson(values), options));
  }
  /** @param {string} service @param {string} method @param {unknown} values */
  send(service, method, values) {
    return wait("sendToService", service, method, toServiceJson(values));
  }
  /** @param {string} service */
  query(service) {
    return host("nodes", service);
  }
  /** @param {string} name */
  secret(name) {
    return host("secret", name);
  }
}

/** Starts a declared function, which ends with the host's `resolve` or `reject`. @param {string} key @param {unknown} value */
async function begin(key, value) {
  noteRunning(key);
  try {
    const result = checkResult(await functions.get(key)?.(new Context(), value));
    checkBytes();
    host("resolve", result);
  } catch (error) {
    host("reject", error);
  }
}

/** Runs one attempt of a `transact`. @param {number} number */
function attempt(number) {
  const operation = waiting.get(number);
  const run = operation?.run;
  if (!run) return;

  /** @param {InstanceType<typeof import("./transaction.js").Tx>} tx */
  const runNotingEdits = (tx) => {
    operation.edits = tx.edits;
    return run(tx);
  };
  operation.result = transact(undefined, runNotingEdits, []);
}

/** @param {number} number @param {boolean} isResolved @param {unknown} value */
function settle(number, isResolved, value) {
  const operation = waiting.get(number);
  waiting.delete(number);

  // A later change would not be stored. An edit may hold objects of the action, which each attempt may have changed.
  if (isResolved) for (const { value } of operation?.edits?.values() ?? []) Object.freeze(readOnly(value));

  if (isResolved) operation?.resolve(operation.run ? operation.result : value);
  else operation?.reject(value);
}

function isWaiting() {
  return waiting.size > 0;
}

module.exports = { wait, addGet, begin, attempt, settle, isWaiting };
