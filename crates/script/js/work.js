// Adds the work that no client starts to runtime.js: HTTP routes, named services, outboxes and jobs. work.d.ts documents
// what scripts see.

/**
 * @param {(name: string, ...values: any[]) => any} host
 * @param {any} entries those of runtime.js, which it changes
 */
// eslint-disable-next-line @typescript-eslint/no-unused-vars -- Rust calls it.
function create(host, entries) {
  const { api, declare, wait, Context } = entries;
  /** @param {unknown} value */
  const exactJson = (value) => entries.toJson(value, /** @type {any} */ (JSON).rawJSON);

  /** A service would round a larger integer. @param {unknown} value */
  entries.toServiceJson = (value) => entries.toJson(value, (/** @type {string} */ digits) => {
    if (BigInt(digits) < -(2n ** 63n) || BigInt(digits) >= 2n ** 64n) throw new TypeError(`${digits} has more than 64 bits; pass it as a text`);
    return /** @type {any} */ (JSON).rawJSON(digits);
  });

  /** Unlike the check of earlier functions, it never only warns. @type {(what: string, value: any, names: string[]) => any} */
  function only(what, value, names) {
    if (entries.kindOf(value) !== "Object") throw new TypeError(`${what}: expected an object with ${names.join(", ")}`);
    for (const name of Object.keys(value)) if (!names.includes(name)) throw new TypeError(`${what}: ${name} is none of ${names.join(", ")}`);
    return value;
  }

  /** The runtime checks only the wrapper of such a function. @type {(key: string, run: any, wrapper: Function) => Record<string, Function>} */
  function wrap(key, run, wrapper) {
    if (typeof run !== "function") throw new TypeError(`${key} needs a function`);
    return { [key]: Object.assign(wrapper, { declared: run }) };
  }

  // Routes.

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

    const values = new Map(Object.entries(headers));
    Object.defineProperty(headers, "get", { value: (/** @type {string} */ name) => values.get(name.toLowerCase()) ?? null });
    return {
      method,
      path,
      params,
      headers,
      body,
      get query() {
        return new URLSearchParams(query);
      },
      get bytes() {
        return /** @type {any} */ (Uint8Array).fromHex(hex);
      },
      json: () => parsed(entries.parseJson, body.replace(/^\uFEFF/, ""), "the body is not JSON"),
    };
  }

  /** @param {any} response */
  function responseOf(response = {}) {
    const { status = 200, headers = {}, body, json } = only("the response", entries.checkResult(response), ["status", "headers", "body", "json"]);
    if (body !== undefined && json !== undefined) throw new TypeError("the response has both `body` and `json`");

    const pairs = Array.isArray(headers) ? headers : entries.pairsOf(headers);
    if (json !== undefined) return JSON.stringify({ status, pairs, type: "application/json", text: exactJson(json) });
    if (body instanceof Uint8Array) return JSON.stringify({ status, pairs, type: "application/octet-stream", hex: /** @type {any} */ (body).toHex() });
    if (body !== undefined && typeof body !== "string") throw new TypeError("the response's body is a text or bytes; use `json` for other values");
    return JSON.stringify({ status, pairs, type: "text/plain; charset=utf-8", text: body?.toWellFormed() });
  }

  /** @type {(request: any, secret: string) => boolean} */
  const hasBearer = (request, secret) => api.timingSafeEqual(/^Bearer +(.*)/i.exec(request.headers.get("authorization") ?? "")?.[1] ?? "", secret);

  /** @type {(method: string, path: string, access: any, run: Function) => void} */
  api.route = (method, path, access, run) => {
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
  };

  // Services.

  /** @type {(name: string, methods: Record<string, Function>) => void} */
  api.service = (name, methods) => {
    if (String(name).includes(".")) throw new TypeError(`service ${name}: a text with a dot is no name`);
    for (const [method, run] of entries.pairsOf(methods)) {
      declare("work", { kind: "service", name: `${name}.${method}` }, wrap(`service ${name}.${method}`, run, async (/** @type {any} */ cx, /** @type {string} */ json) => {
        return entries.toServiceJson(entries.checkResult(await run(cx, entries.parseJson(json))));
      }));
    }
  };

  Object.assign(Context.prototype, {
    /** @type {(service: string, method: string, values: any) => Promise<void>} */
    send: (service, method, values) => wait("send", service, method, entries.toServiceJson(values)),
    /** @param {string} service */
    query: (service) => host("nodes", service),
  });
  for (const name of ["node", "key"]) Object.defineProperty(Context.prototype, name, { get: () => host(name) });

  // Outboxes and jobs.

  /** An action's context has a `call` too, and throws on `edits`. @type {(tx: any, ...values: any[]) => any} */
  const callIn = (tx, ...values) => (tx.edits, tx.call(...values));

  /** @type {(name: string, message: any, run: Function) => object} */
  api.outbox = (name, message, run) => {
    declare("work", { kind: "outbox", name, message: message.name }, wrap(`outbox ${name}`, run, (/** @type {any} */ cx, /** @type {any} */ value) => {
      // Read now, so that the action's transactions have it too.
      return run(Object.defineProperty(cx, "key", { value: cx.key }), value);
    }));
    return { send: (/** @type {any} */ tx, value = {}) => callIn(tx, "sendEntry", name, value) };
  };

  /** @type {(name: string, options: any) => object} */
  api.job = (name, options) => {
    const key = `job ${name}`;
    const { table, state = api.Empty, batch, each, done } = only(key, options, ["table", "state", "batch", "each", "done"]);
    if (!table?.scan) throw new TypeError(`${key} needs a \`table\` of records`);
    if ([each, done].some((it) => entries.kindOf(it) === "AsyncFunction")) throw new TypeError(`${key} runs in transactions, which cannot be async`);
    if (done !== undefined && typeof done !== "function") throw new TypeError(`${key}: \`done\` needs a function`);

    /** @type {(tx: any, recordKey: any, value: any) => void} */
    function visit(tx, recordKey, value) {
      if (!tx.edits.has(table.id(recordKey)) && !tx.call("has", table.name, recordKey)) return;

      const id = table.id(recordKey);
      const wasEdited = tx.edits.has(id);
      const record = table.edit(tx, recordKey);
      try {
        const result = entries.checkResult(each(tx, record, recordKey, value));
        if (result?.constructor === Object && result !== record) throw new TypeError("`each` has returned an object; change the record in place");
        // A pass that only reads must not rewrite the table.
        if (!wasEdited && tx.edits.get(id)?.value === record && tx.call("isStored", table.name, recordKey, record)) tx.edits.delete(id);
      } catch (error) {
        if (error instanceof Error) error.message += ` (the record ${[recordKey].flat().join(", ")})`;
        throw error;
      }
    }

    /**
     * Returns the number of visited keys. They were read before, so a new record, which may be among them, ends the batch.
     * @type {(tx: any, keys: any[], value: any) => number}
     */
    function visitBatch(tx, keys, value) {
      let visited = 0;
      let hasCreated = false;
      tx.beforeWrite = (/** @type {any} */ written, /** @type {any} */ recordKey) => {
        hasCreated ||= written === table && !tx.call("has", table.name, recordKey);
      };

      tx.each(keys, (/** @type {any} */ recordKey) => {
        if (hasCreated) return;
        visited += 1;
        visit(tx, recordKey, value);
      });
      return visited;
    }

    declare("work", { kind: "job", name, message: state.name, table: table.name, batch }, wrap(key, each, (/** @type {any} */ tx, /** @type {any[]} */ keys, /** @type {any} */ value) => {
      if (!keys.length) entries.checkResult(done?.(tx, value));
      const visited = visitBatch(tx, keys, value);
      return { value, visited };
    }));
    return {
      start: (/** @type {any} */ tx, value = {}) => callIn(tx, "startJob", name, value),
      state: (/** @type {any} */ tx) => callIn(tx, "jobState", name),
      cancel: (/** @type {any} */ tx) => callIn(tx, "cancelJob", name),
    };
  };
}
