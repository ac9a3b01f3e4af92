// The module "linkstead" inside a VM, and the entries through which Rust calls a script. Its state is that of one
// call; the records, the clock and the random numbers are Rust's. linkstead.d.ts documents what scripts see.
//
// An open match replays on the runtime of a later release, so a change must keep the values that its rules get. The
// number of steps may change. The rules of code in the first edition run on this file alone.

/**
 * @param {(name: string, ...values: any[]) => any} host
 * @param {string[]} kitNames the functions of the kit, such as "wallet.grant"
 */
// eslint-disable-next-line @typescript-eslint/no-unused-vars -- Rust calls it.
function createRuntime(host, kitNames) {
  /** @type {Record<string, any[]>} */
  const declared = { modules: [], tables: [], data: [], work: [], routes: [], hooks: [], matches: [], bots: [], invariants: [] };
  /** @type {Map<string, Function>} */
  const functions = new Map();
  let isLoading = true;
  /** @type {Tx | undefined} */
  let current;

  /** @type {(list: string, declaration: object, code?: Record<string, any>) => void} */
  function declare(list, declaration, code = {}) {
    if (!isLoading) throw new Error("declare modules, tables and timers at the top level of a file");
    declared[list].push(declaration);

    for (const [key, run] of Object.entries(code)) {
      if (functions.has(key)) throw new Error(`${key} is declared twice`);
      if (typeof run !== "function") throw new TypeError(`${key} needs a function`);
      functions.set(key, run);
    }
  }

  /** @param {string} name */
  const snakeCase = (name) => name.replace(/([a-z0-9])([A-Z])/g, "$1_$2").toLowerCase();
  /** @param {{ name: string }} message */
  const tableName = (message) => snakeCase(message.name.slice(message.name.lastIndexOf(".") + 1));

  class GameError extends Error {
    /** @param {string} code @param {number} number */
    constructor(code, number, message = code) {
      // Players choose how many inputs a room refuses, and a stack trace is most of a refusal's cost.
      const { stackTraceLimit } = Error;
      if (entries.isApplyingInput) Error.stackTraceLimit = 0;
      super(message);
      if (entries.isApplyingInput) Error.stackTraceLimit = stackTraceLimit;

      this.code = code;
      this.number = number;
    }
  }

  // The clock and the random numbers. The local time is UTC, so that every host computes the same.

  const SystemDate = Date;
  const { parse } = SystemDate;
  /** @type {any} */
  const dates = SystemDate.prototype;
  const { getTimezoneOffset } = dates;

  /** @param {any[]} values */
  function timeOf(values) {
    if (values.length > 1) return SystemDate.UTC(values[0], ...values.slice(1));
    return typeof values[0] === "string" ? Date.parse(values[0]) : values.length ? values[0] : host("now");
  }
  globalThis.Date = new Proxy(SystemDate, {
    apply: () => new SystemDate(host("now")).toString(),
    construct: (target, values, type) => Reflect.construct(target, [timeOf(values)], type),
  });
  SystemDate.now = () => host("now");
  SystemDate.parse = (text) => {
    const time = parse(text);
    const hasZone = /^[\d-]+$|\dZ$|GMT|UTC|:\d\d(\.\d+)? ?[+-]\d/i.test(text);
    return hasZone ? time : time - 60_000 * getTimezoneOffset.call(new SystemDate(time));
  };

  for (const part of ["FullYear", "Month", "Date", "Day", "Hours", "Minutes", "Seconds"]) {
    for (const verb of ["get", "set"]) dates[verb + part] = dates[`${verb}UTC${part}`];
  }
  for (const [part, start, end] of [["", 0], ["Date", 0, 16], ["Time", 17]]) {
    dates[`to${part}String`] = dates[`toLocale${part}String`] = function () {
      return this.toUTCString().slice(start, end);
    };
  }
  Object.assign(dates, { constructor: Date, getTimezoneOffset: () => 0 });
  Math.random = () => host("below", 2 ** 52) / 2 ** 52;

  const random = Object.freeze({
    /** @param {number} bound */
    below: (bound) => host("below", bound),
    /** @param {any[]} items */
    pick: (items) => items[host("below", items.length, undefined, true)],
  });

  /** @param {any} value */
  function show(value) {
    if (typeof value !== "object" || value instanceof Error) return String(value);
    return toJson(value);
  }

  /** @param {any} value @param {(digits: string) => unknown} large converts an integer that a number cannot hold */
  function toJson(value, large = String) {
    const plain = (/** @type {string} */ _, /** @type {any} */ it) => {
      if (typeof it === "bigint") return Number.isSafeInteger(Number(it)) ? Number(it) : large(`${it}`);
      return it instanceof Map ? Object.fromEntries(it) : it instanceof Uint8Array ? [...it] : it;
    };
    return JSON.stringify(value, plain) ?? "null";
  }
  /** @type {(level: string) => (...values: any[]) => void} */
  const logger = (level) => (...values) => host("log", level, values.map(show).join(" "));
  Object.assign(globalThis, {
    console: { debug: logger("debug"), log: logger("info"), info: logger("info"), warn: logger("warn"), error: logger("error") },
  });

  // Transactions.

  /** @typedef {{ table: string, key: any, value: any, place?: Error }} Edit */

  class Tx {
    /** The records that `edit` has returned. They are written when the function returns. @type {Map<string, Edit>} */
    edits = new Map();
    /** A job notes the records that it creates. @type {((table: Table, key: any) => void) | undefined} */
    beforeWrite;
    random = random;

    get account() {
      return this.call("account");
    }
    get now() {
      return this.call("now");
    }
    get kit() {
      return kitOf(this);
    }

    /** @param {string} name @param {any[]} values */
    call(name, ...values) {
      if (this !== current) throw new Error("this transaction has ended; do not keep `tx` in a variable");
      return host(name, ...values);
    }
    /** @param {Edit} edit */
    write({ table, key, value, place }) {
      try {
        this.call("put", table, key, value);
      } catch (error) {
        if (!(error instanceof TypeError)) throw error;
        error.message = `the record ${[key].flat().join(", ")} of the table ${table}: ${error.message}`;
        throw Object.assign(error, place && { stack: place.stack });
      }
    }
    /** @param {string} [only] a table */
    flush(only) {
      for (const edit of this.edits.values()) if (!only || edit.table === only) this.write(edit);
    }
    /**
     * A hook runs in another VM. If it needs an edited record, the call is undone, and repeated with that record written.
     * @type {(name: string, ...values: any[]) => any}
     */
    withHooks(name, ...values) {
      if (!this.edits.size) return this.call(name, ...values);

      /** The hash of each written record, by its ID. @type {Map<string, string | undefined>} */
      const written = new Map();
      let tried;
      while ((tried = this.call("besideEdits", [...written.keys()], name, ...values)).needed) {
        for (const id of tried.needed) {
          const edit = this.edits.get(id);
          if (edit) this.write(edit);
          written.set(id, edit && this.call("hash", edit.table, edit.key));
        }
      }

      for (const [id, hash] of written) {
        const edit = this.edits.get(id);
        if (!edit || this.call("hash", edit.table, edit.key) === hash) continue;
        const stored = this.call("get", edit.table, edit.key);
        if (stored) mergeInto(edit.value, stored, new Set());
        else this.edits.delete(id);
      }
      return tried.result;
    }

    /** @type {(type: any, message: any) => void} */
    push(type, message) {
      this.call("push", type.name, message, "sender");
    }
    /** @type {(accounts: string | string[], type: any, message: any) => void} */
    pushTo(accounts, type, message) {
      this.call("push", type.name, message, "accounts", [accounts].flat());
    }
    /** @type {(channel: string, type: any, message: any) => void} */
    publish(channel, type, message) {
      this.call("push", type.name, message, "channel", channel);
    }
    /** @type {(type: any, message: any) => void} */
    broadcast(type, message) {
      this.call("push", type.name, message, "everyone");
    }
    /** @type {(account: string, channel: string) => void} */
    join(account, channel) {
      this.call("join", account, channel);
    }
    /** @type {(account: string, channel: string) => void} */
    leave(account, channel) {
      this.call("leave", account, channel);
    }
    /** @param {string} account */
    isOnline(account) {
      return this.call("isOnline", account);
    }
    nextId() {
      return this.call("nextId");
    }
    /** @param {number} time */
    refreshAt(time) {
      this.call("refreshAt", time);
    }

    /** After a cache miss, the attempt cannot commit. It goes on to find its other misses. @type {(items: Iterable<any>, step: Function) => any[]} */
    each(items, step) {
      if (typeof items === "string") throw new TypeError("expected a list, got one text");
      const failures = [];
      const results = [];
      for (const item of items) {
        try {
          results.push(step(item));
        } catch (error) {
          if (!this.call("hasFailed")) throw error;
          failures.push(error);
        }
      }

      if (failures.length) throw failures[0];
      return results;
    }
  }

  /**
   * Keeps the nested objects that the script may hold, unless one is frozen or occurs twice.
   * @type {(target: any, source: any, seen: Set<object>) => any}
   */
  function mergeInto(target, source, seen) {
    if (typeof target !== "object" || !target || Object.isFrozen(target) || seen.has(target)) return source;
    seen.add(target);

    if (target instanceof Map) {
      const entries = [...source].map(([key, value]) => [key, mergeInto(target.get(key), value, seen)]);
      target.clear();
      for (const [key, value] of entries) target.set(key, value);
      return target;
    }
    if (target instanceof Uint8Array) return source;

    for (const key of Object.keys(target)) if (!(key in source)) delete target[key];
    for (const key of Object.keys(source)) target[key] = mergeInto(target[key], source[key], seen);
    if (Array.isArray(target)) target.length = source.length;
    return target;
  }

  /** @type {Record<string, Record<string, Function>> | undefined} */
  let kit;
  /** @param {Tx} tx */
  function kitOf(tx) {
    if (tx !== current) tx.call("now");
    if (kit) return kit;

    /** @type {any} */
    const parts = {};
    for (const name of kitNames) {
      const [part, method] = name.split(".");
      (parts[part] ??= {})[method] = (/** @type {any[]} */ ...values) => callKit(name, values);
    }
    return (kit = parts);
  }

  /** @type {(name: string, values: any[]) => any} */
  function callKit(name, values) {
    if (!current) throw new Error("the kit needs a transaction");
    return current.withHooks("kit", name, ...values);
  }

  /** @type {(run: Function, values: any[], freezesEdits?: boolean) => any} */
  function transact(run, values, freezesEdits) {
    const tx = (current = new Tx());
    try {
      const result = synchronous(run(tx, ...values), "a transaction");
      tx.flush();
      // A later change would not be stored.
      if (freezesEdits) for (const { value } of tx.edits.values()) Object.freeze(value);
      return result;
    } finally {
      current = undefined;
    }
  }

  // Tables.

  function refuseChange() {
    throw new TypeError("this Map is read-only; change a record through `edit`");
  }
  const READ_ONLY_MAP = Object.fromEntries(["set", "delete", "clear", "getOrInsert", "getOrInsertComputed"].map((name) => [name, { value: refuseChange }]));

  /** Freezes the copy of a record, whose changes would not be stored. Bytes cannot be frozen. @type {(value: any) => any} */
  function readOnly(value) {
    if (!entries.freezesReads || typeof value !== "object" || !value || value instanceof Uint8Array) return value;

    const members = value instanceof Map ? Object.defineProperties(value, READ_ONLY_MAP).values() : Object.values(value);
    for (const member of members) if (typeof member === "object") readOnly(member);
    return Object.freeze(value);
  }

  /** @param {{ value: any } | undefined} row */
  function readOnlyRow(row) {
    readOnly(row?.value);
    return row;
  }

  class Table {
    /** @param {string} name */
    constructor(name) {
      this.name = name;
    }

    /** @param {any} key */
    id(key) {
      return JSON.stringify([this.name, ...[key].flat().map(String)]);
    }
    /** @type {(tx: Tx, key: any) => any} */
    get(tx, key) {
      const edit = tx.edits.size && tx === current && tx.edits.get(this.id(key));
      return edit ? edit.value : readOnly(tx.call("get", this.name, key));
    }
    /** @type {(tx: Tx, keys: any[]) => any[]} */
    getMany(tx, keys) {
      return tx.each(keys, (/** @type {any} */ key) => this.get(tx, key));
    }
    /** @type {(tx: Tx, key: any) => any} */
    edit(tx, key) {
      const id = this.id(key);
      if (!tx.edits.has(id) || tx !== current) {
        tx.beforeWrite?.(this, key);
        const value = tx.call("edit", this.name, key, id);
        const place = entries.tracesEdits ? new Error() : undefined;
        tx.edits.set(id, { table: this.name, key: Array.isArray(key) ? [...key] : key, value, place });
      }
      return tx.edits.get(id)?.value;
    }
    /** @type {(tx: Tx, key: any, value: any) => void} */
    put(tx, key, value) {
      const { edits } = tx;
      tx.beforeWrite?.(this, key);
      tx.call("put", this.name, key, value);
      const edit = edits.get(this.id(key));
      if (!edit || edit.value === value) return;

      for (const field of Object.keys(edit.value)) delete edit.value[field];
      Object.assign(edit.value, tx.call("get", this.name, key));
    }
    /** @type {(tx: Tx, key: any) => boolean} */
    remove(tx, key) {
      const wasEdited = tx.edits.delete(this.id(key));
      return tx.call("remove", this.name, key) || wasEdited;
    }
    /** @type {(tx: Tx, index: string, value: any) => any} */
    find(tx, index, value) {
      tx.flush(this.name);
      return readOnlyRow(tx.call("find", this.name, index, value));
    }
    /** @type {(where: Tx | Context, index: string, range?: any) => any} */
    query(where, index, range = {}) {
      const ofPage = (/** @type {any} */ page) => (page.rows.forEach(readOnlyRow), page);
      return where instanceof Tx ? ofPage(where.call("query", this.name, index, range)) : wait("query", this.name, index, range).then(ofPage);
    }
    /** @type {(cx: Context, range?: any) => Promise<any>} */
    scan(_cx, range = {}) {
      return wait("scan", this.name, range).then((rows) => rows.map(readOnlyRow));
    }
    /** @param {Context} cx */
    async all(cx) {
      /** @type {any[]} */
      const rows = [];
      for (let page; (page = await this.scan(cx, { after: rows.at(-1)?.key, count: 1000 })).length; ) rows.push(...page);
      return rows;
    }
  }

  // Actions, invariants and bots.

  /** @type {Map<number, { resolve: Function, reject: Function, run?: Function, result?: any }>} */
  const waiting = new Map();

  /** Starts an operation in Rust, which settles it later. @type {(name: string, ...values: any[]) => Promise<any>} */
  function wait(name, ...values) {
    const id = host(name, ...values);
    return new Promise((resolve, reject) => waiting.set(id, { resolve, reject }));
  }

  class Context {
    random = random;

    get account() {
      return host("account");
    }
    /** @param {Function} run */
    transact(run) {
      const id = host("transact");
      return new Promise((resolve, reject) => waiting.set(id, { resolve, reject, run }));
    }
    /** @type {(url: any, request?: any) => Promise<any>} */
    fetch(url, request = {}) {
      const options = Object.fromEntries(entries.pairsOf(request));
      entries.checkOptions(options, ["method", "headers", "body"]);
      const { method = "GET", headers = {}, body } = options;
      const pairs = Array.isArray(headers) ? headers : entries.pairsOf(headers);
      if (body && /^(GET|HEAD)$/i.test(method)) entries.refuse(`a ${method} request has no body; set the method`);

      const isForm = entries.kindOf(body) === "URLSearchParams";
      const sent = wait("fetch", entries.kindOf(url) === "URL" ? url.href : url, method, pairs, isForm ? `${body}` : body, isForm);
      return sent.then((it) => {
        const values = new Map(Object.entries(it.headers));
        Object.defineProperty(it.headers, "get", { value: (/** @type {string} */ name) => values.get(name.toLowerCase()) ?? null });
        return Object.defineProperties(it, { text: { value: async () => it.body }, json: { value: async () => JSON.parse(it.body) } });
      });
    }
    /** @type {(service: string, method: string, values: any, options?: object) => Promise<any>} */
    async call(service, method, values, options = {}) {
      const json = entries.toServiceJson(values);
      return entries.parseJson(await wait("service", service, method, json, options));
    }
    /** @param {string} name */
    secret(name) {
      return host("secret", name);
    }

    // A table takes these from a transaction.
    get edits() {
      throw new TypeError("records need a transaction; use `await cx.transact((tx) => ...)`");
    }
    get each() {
      return this.edits;
    }
    get flush() {
      return this.edits;
    }
  }

  class Bot {
    random = random;

    get account() {
      return host("account");
    }
    get index() {
      return host("index");
    }
    otherAccount() {
      return host("otherAccount");
    }
    /** @type {(protocol: any, message?: any) => Promise<any>} */
    request(protocol, message = {}) {
      return wait("request", protocol.name, message);
    }
    think() {
      return wait("think");
    }
    /** @param {{ name: string }} type */
    async join(type) {
      const seat = await wait("join", type.name);
      return { seat, input: (message = {}) => wait("input", message), entities: () => new Map(host("entities")) };
    }
  }

  // Matches.

  const ROLES = ["state", "setup", "payload", "input", "reply", "entity", "event", "summary", "message"];

  /** The context of the rules. Data tables read their rows through its `call`. */
  const play = {
    random,
    call: host,
    get elapsed() {
      return host("elapsed");
    },
    /** @type {(tick: number, viewer: unknown, id: number) => any} */
    entityAt: (tick, viewer, id) => host("entityAt", tick, viewer, id),
    /** @type {(tick: number, viewer: unknown) => Map<number, any>} */
    entitiesAt: (tick, viewer) => new Map(host("entitiesAt", tick, viewer)),
    /** @param {number} seat */
    removePlayer: (seat) => host("removePlayer", seat),
    /** @type {(key: number, delay: any) => void} */
    setDeadline: (key, delay) => host("setDeadline", key, delay),
    /** @param {number} key */
    cancelDeadline: (key) => host("cancelDeadline", key),
    /** @param {number[]} seats */
    startTurn: (seats) => host("startTurn", seats),
    /** @param {any} event */
    emit: (event) => host("emit", event),
    /** It passes on whether it has the viewers, since undefined ones are a mistake. @type {(type: any, message: any, ...rest: unknown[]) => void} */
    push: (type, message, ...rest) => host("push", type?.name, message, rest),
    /** @type {(summary?: any, winners?: number[]) => void} */
    finish: (summary = {}, winners = []) => host("finish", summary, winners),
  };

  /** It passes on the number of its arguments, since undefined viewers are a mistake. @type {(id: number, entity: any, seats?: number[]) => void} */
  const showEntity = host.bind(undefined, "show");
  /** @type {any} */ (showEntity).at = (/** @type {any[]} */ ...values) => host("showAt", ...values);
  /** @type {any} */ (showEntity).watch = (/** @type {any[]} */ ...values) => host("watch", ...values);

  /** @type {(name: string, options: any, code: Record<string, Function>) => object} */
  function match(name, { errors = {}, ...options }, code) {
    /** @type {Record<string, string>} */
    const messages = {};
    options.entity ??= options.state;
    for (const role of ROLES) {
      messages[role] = options[role]?.name ?? "";
      delete options[role];
    }

    const declaration = { ...options, name, messages, errors: listErrors(errors), functions: Object.keys(code) };
    declare("matches", declaration, Object.fromEntries(Object.entries(code).map(([key, run]) => [`${name}.${key}`, run])));

    /** @type {(method: string) => [string, (tx: Tx, text: string, options?: object) => any]} */
    const method = (method) => [method, (tx, text, options = {}) => tx.withHooks("match", name, method, text, options)];
    const methods = ["enqueue", "dequeue", "openLobby", "joinLobby", "startLobby", "start", "current"];
    return {
      name,
      ...Object.fromEntries(methods.map(method)),
      /** @type {(tx: Tx, leader: string, options: object) => void} */
      removeFromLobby: (tx, leader, options) => tx.withHooks("match", name, "removeFromLobby", leader, options),
      /** @type {(tx: Tx, player: string) => object[]} */
      openMatches: (tx, player) => tx.withHooks("match", name, "openMatches", player),
      /** @type {(tx: Tx, matchId: bigint, player: string) => number} */
      addPlayer: (tx, matchId, player) => tx.withHooks("match", name, "addPlayer", matchId, player),
      /** @type {(tx: Tx, matchId: bigint, player: string) => Uint8Array} */
      ticket: (tx, matchId, player) => tx.withHooks("match", name, "ticket", matchId, player),
      /** @type {(tx: Tx, matchId: bigint, message: object) => void} */
      send: (tx, matchId, message = {}) => tx.withHooks("match", name, "send", matchId, message),
    };
  }

  /** @type {(result: any, what: string) => any} */
  function synchronous(result, what) {
    if (result instanceof Promise) throw new TypeError(`${what} cannot be async; use an action, or send a message to an outbox`);
    return result;
  }

  // The module "linkstead".

  /** @type {(kind: string) => (request: any, reply: any, run: Function, options?: object) => object} */
  const member = (kind) => (request, reply, run, options) => ({ ...options, kind, request: request.name, reply: reply.name, run });

  const api = {
    Empty: Object.freeze({ name: "" }),
    GameError,
    match,
    handler: member("handler"),
    once: member("once"),
    view: member("view"),
    sharedView: member("shared_view"),
    action: member("action"),
    /** @type {(request: any, reply: any, options: object, run: Function) => object} */
    gmFunction: (request, reply, options, run) => member("function")(request, reply, run, { function: options }),
    /** @type {(schedule: any, run: Function) => object} */
    every: (schedule, run) => ({ kind: "job", run, ...(typeof schedule === "string" ? { schedule } : { schedule: schedule.cron, zone: schedule.zone }) }),

    /** @param {Record<string, number | [number, string]>} codes */
    errors(codes) {
      const getter = (/** @type {[string, any]} */ [code, declared]) => {
        const [number, text] = [declared].flat();
        return [code, { enumerable: true, get: () => new GameError(code, number, text ? `${code}: ${text}` : code) }];
      };
      return Object.defineProperties({}, Object.fromEntries(Object.entries(codes).map(getter)));
    },

    /** @type {(name: string, options: any, members: Record<string, any>) => object} */
    module(name, { errors = {}, pushes = [], ...options }, members) {
      const listed = Object.entries(members).map(([key, member]) => ({ key, member: { ...member, name: `${name}.${snakeCase(key)}` } }));
      const declaration = {
        ...options,
        name,
        errors: listErrors(errors),
        pushes: pushes.map((/** @type {any} */ type) => type.name),
        members: listed.map(({ member }) => member),
      };

      declare("modules", declaration, Object.fromEntries(listed.map(({ member }) => [member.name, member.run])));
      return Object.fromEntries(listed.map(({ key, member }) => [key, { name: member.name }]));
    },

    /** @type {(message: any, options: any) => Table} */
    table(message, { name = tableName(message), key, ...options }) {
      declare("tables", { ...options, name, message: message.name, key: [key].flat() });
      return new Table(name);
    },

    /** @type {(message: any, options: any) => object} */
    data(message, { name = tableName(message), key, ...options }) {
      declare("data", { ...options, name, message: message.name, key: [key].flat() });
      return {
        get: (/** @type {Tx} */ tx, /** @type {any} */ wanted) => tx.call("row", name, [wanted].flat()),
        rows: (/** @type {Tx} */ tx, /** @type {any} */ first = []) => tx.call("rows", name, [first].flat()),
      };
    },

    /** @type {(name: string, message: any, run: Function) => object} */
    timer(name, message, run) {
      declare("work", { name, message: message.name }, { [`timer ${name}`]: run });
      return {
        after: (/** @type {Tx} */ tx, /** @type {any} */ delay, value = {}) => tx.call("schedule", name, tx.now + tx.call("millis", delay), value),
        at(/** @type {Tx} */ tx, /** @type {number} */ time, value = {}) {
          if (time > 1e9 && time < 1e10) entries.refuse("a timer's time is in milliseconds, and not in seconds");
          return tx.call("schedule", name, time, value);
        },
        cancel: (/** @type {Tx} */ tx, /** @type {string} */ id) => tx.call("cancel", name, id),
      };
    },

    /** @param {Record<string, Function>} hooks */
    hooks(hooks) {
      for (const [name, run] of Object.entries(hooks)) declare("hooks", { name }, { [`hook ${name}`]: run });
    },
    /** @type {(name: string, run: Function) => void} */
    invariant: (name, run) => declare("invariants", { name }, { [`invariant ${name}`]: run }),
    /** @param {Function} run */
    bot: (run) => declare("bots", { name: "bot" }, { bot: run }),
  };

  /** @param {Record<string, GameError>} errors */
  function listErrors(errors) {
    return Object.fromEntries(Object.entries(errors).map(([code, error]) => [code, [error.number, error.message.slice(code.length + 2)]]));
  }

  // The entries.

  /** @type {any} */
  const entries = {
    api,
    functions,
    declare,
    declared,
    wait,
    Context,
    playContext: play,
    /** Reads an integer beyond 2^53 as a bigint. @param {string} json */
    parseJson(json) {
      /** @type {(key: string, value: unknown, context: { source?: string }) => unknown} */
      const exact = (_, value, { source = "" }) => (/^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value);
      return /** @type {any} */ (JSON).parse(json, exact);
    },
    /** @param {any} value */
    wellFormed: (value) => String(value).toWellFormed(),

    /** @param {Function} bundle */
    load(bundle) {
      const require = (/** @type {string} */ name) => {
        if (name === "linkstead") return api;
        throw new Error(`scripts have no module ${JSON.stringify(name)}; use a package that needs neither Node nor a browser`);
      };
      const module = { exports: {} };
      bundle(require, module, module.exports);
      isLoading = false;
    },
    describe: () => JSON.stringify(declared),
    /** @type {(code: string, number: number, message: string) => GameError} */
    gameError: (code, number, message) => new GameError(code, number, message),
    /** @param {unknown} thrown */
    isGameError: (thrown) => thrown instanceof GameError,

    /** Runs a declared function as a transaction. @type {(key: string, ...values: any[]) => any} */
    call: (key, ...values) => transact(/** @type {Function} */ (functions.get(key)), values),

    /** Runs a rule of a match. @type {(name: string, rule: string, state: any, first: any, second: any) => any} */
    play(name, rule, state, first, second) {
      const values = rule === "init" ? [first, second] : [state, first, second];
      return synchronous(functions.get(`${name}.${rule}`)?.(play, ...values), "a rule of a match");
    },
    /** Lists the entities of a match. @type {(name: string, state: any) => void} */
    show(name, state) {
      const view = functions.get(`${name}.view`);
      // Only stored code of an earlier runtime may lack it.
      if (view) synchronous(view(state, showEntity), "a view");
      else showEntity(0, state);
    },

    /** Starts a declared async function, which ends with the host's `resolve` or `reject`. @type {(key: string, value: any) => void} */
    begin(key, value) {
      const run = async () => functions.get(key)?.(key === "bot" ? new Bot() : new Context(), value);
      run().then((result) => host("resolve", entries.checkResult(result))).catch((error) => host("reject", error));
    },
    /** Runs one attempt of a `transact`. @param {number} id */
    attempt(id) {
      const entry = waiting.get(id);
      if (entry?.run) entry.result = transact(entry.run, [], entries.freezesEdits);
    },
    /** @type {(id: number, isResolved: boolean, value: any) => void} */
    settle(id, isResolved, value) {
      const entry = waiting.get(id);
      waiting.delete(id);
      if (isResolved) entry?.resolve(entry.run ? entry.result : value);
      else entry?.reject(value);
    },
  };
  return entries;
}
