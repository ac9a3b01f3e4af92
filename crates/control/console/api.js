/** The client of the HTTP API. Paths are relative to the page, so a proxy may serve it under a prefix. */

import { parse, randomId, stringify } from "./json.js";
import { isKey, t } from "./language.js";

/** @import { Scope, Session } from "./types.js" */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */

const READ_TIMEOUT_MS = 20_000;

/** The logged-in operator, and the handler for a session that has ended. */
export const auth = { session: /** @type {Session | null} */ (null), onEnded: () => {} };

export class ApiError extends Error {
  /** @param {string} kind the API's name of the error @param {string} detail the server's message, in English */
  constructor(kind, detail) {
    const key = `error.${kind}`;
    super(isKey(key) ? t(key) : t("error.other"));
    this.kind = kind;
    this.detail = detail;
  }
}

/** Returns `?a=1&b=2`, without the empty parameters. @param {Query} query */
export function search(query) {
  const present = Object.entries(query).flatMap(([name, value]) =>
    value || value === 0 ? [[name, String(value)]] : [],
  );
  return present.length > 0 ? `?${new URLSearchParams(present)}` : "";
}

/**
 * Returns the address of a route. It omits a login in the page's own address, which `fetch` would refuse.
 * @param {string} path
 * @param {Query} [query]
 */
export const url = (path, query = {}) =>
  new URL(`api/v1${path}${search(query)}`, location.origin + location.pathname).href;

/** @param {Scope} scope @param {string[]} parts */
export const scoped = (scope, ...parts) =>
  `/scopes/${[scope.game, scope.env, ...parts].map(encodeURIComponent).join("/")}`;

/** @template T @param {string} address @param {RequestInit} options @param {string} lost the error without a reply */
async function request(address, options, lost) {
  const headers = new Headers(options.headers);
  // The server then returns 403 for 401, which would make the browser prompt for a proxy's password again.
  headers.set("X-Linkstead-Console", "1");
  let response, body;
  try {
    response = await fetch(address, { ...options, headers });
    body = parse(await response.text());
  } catch {
    // A load balancer's error page is no JSON.
    throw new ApiError(lost, response ? `HTTP ${response.status}` : "");
  }
  if (response.ok) return /** @type {T} */ (body);
  const { error = "other", message = `HTTP ${response.status}`, code } = Object(body);
  if (error === "unauthenticated" && auth.session) auth.onEnded();
  throw new ApiError(error, code ? `${message} (${code})` : message);
}

/** @template T @param {string} path @param {Query} [query] @param {number} [timeoutMs] @returns {Promise<T>} */
export const get = (path, query, timeoutMs = READ_TIMEOUT_MS) =>
  request(url(path, query), { signal: AbortSignal.timeout(timeoutMs) }, "unreachable");

/**
 * @template T
 * @param {"POST" | "PUT" | "DELETE"} method
 * @param {string} path
 * @param {unknown} [body]
 * @param {{ key?: string, readOnly?: boolean }} [options]
 * @returns {Promise<T>}
 */
export function send(method, path, body = {}, { key, readOnly } = {}) {
  const headers = new Headers({ "Content-Type": "application/json" });
  if (auth.session?.csrf) headers.set("X-CSRF-Token", auth.session.csrf);
  if (key) headers.set("Idempotency-Key", key);
  const signal = readOnly ? AbortSignal.timeout(READ_TIMEOUT_MS) : null;
  return request(
    url(path),
    { method, headers, body: stringify(body), signal },
    readOnly ? "unreachable" : "outcome_unknown",
  );
}

/** Sends equal consecutive requests with one idempotency key, so that a double click or a retry runs once. */
export class Idempotent {
  #last = "";
  #key = "";

  /** @template T @param {string} path @param {unknown} body @returns {Promise<T>} */
  async post(path, body) {
    const whole = path + stringify(body);
    if (whole !== this.#last) [this.#last, this.#key] = [whole, randomId()];
    try {
      return await send("POST", path, body, { key: this.#key });
    } catch (error) {
      // The same key would only repeat the function's error. After any other error the call may have run.
      if (error instanceof ApiError && error.kind === "failed") this.reset();
      throw error;
    }
  }

  /** Lets the next request run, even if it equals the previous one. */
  reset() {
    this.#last = "";
  }
}
