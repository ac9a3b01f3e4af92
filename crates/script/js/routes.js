// HTTP routes. Rust passes a request, and takes the response, as JSON.

const { addGet } = require("./actions.js");
const { declare, wrap } = require("./declarations.js");
const { parseJson, toExactJson } = require("./json.js");
const { hashes } = require("./library.js");
const { checkResult } = require("./running.js");
const { only, pairsOf } = require("./values.js");

class BadRequest extends Error {}

/** @type {(parse: (text: string) => any, text: string, what: string) => any} */
function parsed(parse, text, what) {
  try {
    return parse(text);
  } catch {
    throw new BadRequest(what);
  }
}

/** @param {string} json */
function requestOf(json) {
  const { method, path, params, query, headers, body, hex } = JSON.parse(json);
  for (const name of Object.keys(params)) params[name] = parsed(decodeURIComponent, params[name], "the path is not UTF-8");

  return {
    method,
    path,
    params,
    headers: addGet(headers),
    body,
    get query() {
      return new URLSearchParams(query);
    },
    get bytes() {
      return /** @type {any} */ (Uint8Array).fromHex(hex);
    },
    json: () => parsed(parseJson, body.replace(/^\uFEFF/, ""), "the body is not JSON"),
  };
}

/** @param {any} response */
function responseOf(response = {}) {
  const { status = 200, headers = {}, body, json } = only("the response", checkResult(response), ["status", "headers", "body", "json"]);
  if (body !== undefined && json !== undefined) throw new TypeError("the response has both `body` and `json`");

  const pairs = Array.isArray(headers) ? headers : pairsOf(headers);
  if (json !== undefined) return JSON.stringify({ status, pairs, type: "application/json", text: toExactJson(json) });
  if (body instanceof Uint8Array) return JSON.stringify({ status, pairs, type: "application/octet-stream", hex: /** @type {any} */ (body).toHex() });
  if (body !== undefined && typeof body !== "string") throw new TypeError("the response's body is a text or bytes; use `json` for other values");
  return JSON.stringify({ status, pairs, type: "text/plain; charset=utf-8", text: body?.toWellFormed() });
}

/** @type {(request: any, secret: string) => boolean} */
const hasBearer = (request, secret) => hashes.timingSafeEqual(/^Bearer +(.*)/i.exec(request.headers.get("authorization") ?? "")?.[1] ?? "", secret);

/** @type {(method: string, path: string, access: any, run: Function) => void} */
function route(method, path, access, run) {
  const key = `route ${method} ${path}`;
  const { secret, verify = hasBearer } = only(key, access, ["public", "secret", "verify"]);
  if (access.public === true && Object.keys(access).length > 1) throw new TypeError(`${key}: a public route has no \`secret\` and no \`verify\``);
  if (access.public !== true && typeof secret !== "string") throw new TypeError(`${key}: anyone can request it, so name a \`secret\`, or set \`public: true\``);
  if (typeof verify !== "function") throw new TypeError(`${key}: \`verify\` needs a function`);

  declare("routes", { method, path, secret }, wrap(key, run, async (/** @type {any} */ cx, /** @type {string} */ json) => {
    try {
      const request = requestOf(json);
      const isAdmitted = secret === undefined || (await verify(request, cx.secret(secret)));
      if (typeof isAdmitted !== "boolean") throw new TypeError(`${key}: \`verify\` must return true or false`);
      return responseOf(isAdmitted ? await run(cx, request) : { status: 401, body: "the secret or the signature is missing or wrong\n" });
    } catch (error) {
      if (error instanceof BadRequest) return responseOf({ status: 400, body: `${error.message}\n` });
      if (!(/** @type {any} */ (error)?.isTemporary)) throw error;

      console.warn(`${error}`);
      return responseOf({ status: 503, json: { error: /** @type {any} */ (error).code } });
    }
  }));
}

module.exports = { route };
