// @ts-check
/**
 * Subscriptions to live views, on top of linkstead.js. No dependency, no build step.
 *
 * ```js
 * import { subscribe } from "./view.js";
 * import { Bank } from "./bazaar.js"; // written by `cargo run -p bazaar -- types js`
 *
 * const wallet = subscribe(client, Bank.wallet);
 * wallet.on("change", ({ coins }) => show(coins));
 * wallet.on("ended", (error) => show(error.message));
 * ```
 *
 * A subscription restarts by itself after a lost connection or provider, and keeps its last value meanwhile.
 */

import { LinksteadError, decodeMessage, encodeMessage, runtime, wire } from "./linkstead.js";

/** @import { Client, Field, Input, MessageType } from "./linkstead.js" */

const { queueMicrotask } = runtime;

/**
 * A view with arguments `Q` and a value `V`. `client.request` returns its value once.
 * @template Q, V
 * @typedef {{ readonly name: string, readonly module: number, readonly protocol: number,
 *   readonly request: MessageType<Q>, readonly reply: MessageType<V>, readonly view: true }} View
 */

/**
 * @template V
 * @typedef {object} SubscriptionEvents
 * @property {V} change the first value, and each one that differs from the previous
 * @property {boolean} live see {@link Subscription.live}
 * @property {LinksteadError} ended the view refused, or the client closed; not raised by `close()`
 */

/** @typedef {{ offset: number, length: number, data: Uint8Array }} Piece */
/** @typedef {{ subscription: bigint, sequence: bigint, pieces: Piece[], acknowledge: boolean }} Update */
/** @typedef {{ subscription: bigint, code: bigint, name: string }} Ended */

const VALUE_BYTES_MAX = 256 * 1024;
const FIRST_BACKOFF_MS = 100;
const BACKOFF_MAX_MS = 2000;
const NO_BYTES = new Uint8Array(0);

/** @type {(name: string, fields: Record<string, Field["kind"]>, more?: Field[]) => MessageType} */
const message = (name, fields, more = []) => {
  const numbered = Object.entries(fields).map(([field, kind], index) => ({ tag: index + 1, name: field, kind }));
  return { name: `linkstead.${name}`, fields: [...numbered, ...more] };
};
const PIECE = message("Piece", { offset: "uint32", length: "uint32", data: "bytes" });
const SUBSCRIBE = {
  protocol: -2147483646,
  type: message("Subscribe", { subscription: "uint64", view: "sint32", arguments: "bytes" }),
};
const ACKNOWLEDGE = { protocol: -2147483645, type: message("Acknowledge", { subscription: "uint64", sequence: "uint64" }) };
const UNSUBSCRIBE = { protocol: -2147483644, type: message("Unsubscribe", { subscription: "uint64" }) };
const UPDATE = {
  name: "linkstead.Update",
  protocol: -2147483643,
  push: message("Update", { subscription: "uint64", sequence: "uint64" }, [
    { tag: 3, name: "pieces", kind: "message", repeated: true, type: () => PIECE },
    { tag: 4, name: "acknowledge", kind: "bool" },
  ]),
};
const ENDED = {
  name: "linkstead.Ended",
  protocol: -2147483642,
  push: message("Ended", { subscription: "uint64", code: "sint64", name: "string" }),
};

/** The last subscription number of each client. @type {WeakMap<Client, bigint>} */
const lastNumbers = new WeakMap();

/**
 * Subscribes to a view, as soon as the client is open. Handlers that are added right away miss nothing.
 * @template Q, V
 * @param {Client} client
 * @param {View<Q, V>} view
 * @param {Input<Q>} [args]
 * @returns {Subscription<V>}
 * @throws {LinksteadError} `bad_message`, if the protocol is not a view or the arguments are invalid
 */
export function subscribe(client, view, args) {
  if (!view?.view) throw new LinksteadError("bad_message", `${view?.name ?? "this"} is not a view; use \`request\``);
  return new Subscription(client, view, encodeMessage(view.request, args ?? /** @type {Input<Q>} */ ({})));
}

/**
 * The current value of a view. Made by {@link subscribe}.
 * @template V
 */
export class Subscription {
  #client;
  #view;
  #arguments;
  /** @type {V | undefined} */
  #value;
  /** The encoding of the value. @type {Uint8Array | null} */
  #bytes = null;
  /** @type {LinksteadError | null} */
  #error = null;
  #isLive = false;
  /** The number in use, or 0 between attempts. */
  #number = 0n;
  #sequence = 0n;
  #backoffMs = FIRST_BACKOFF_MS;
  /** The backoff, or the timeout of the latest request. @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** @type {Set<{ name: string, handler: (event: never) => void }>} */
  #handlers = new Set();
  /** Removes the handlers from the client. @type {(() => void)[]} */
  #listeners;

  /** Use {@link subscribe}. @param {Client} client @param {View<unknown, V>} view @param {Uint8Array} args */
  constructor(client, view, args) {
    this.#client = client;
    this.#view = view;
    this.#arguments = args;
    const { module } = view;
    this.#listeners = [
      client.on("state", () => this.#connectionChanged()),
      client.on("report", ({ name }) => name === "PROVIDER_BROKEN" && this.#number !== 0n && this.#restart()),
      client.on({ ...UPDATE, module }, (update) => this.#isCurrent(update.subscription) && this.#update(update)),
      client.on({ ...ENDED, module }, (ended) => this.#isCurrent(ended.subscription) && this.#failed(errorOf(ended, client))),
    ];
    queueMicrotask(() => this.#number === 0n && this.#connectionChanged());
  }

  /** The latest value; undefined before the first. It stays after the subscription has ended. */
  get value() {
    return this.#value;
  }

  /** Whether updates arrive. It is false before the first value, during a restart and after the end. */
  get live() {
    return this.#isLive;
  }

  /** Why the subscription has ended, or null. */
  get error() {
    return this.#error;
  }

  /**
   * Resolves with the value once there is one. Rejects if the subscription has ended or is closed before that.
   * @returns {Promise<V>}
   */
  ready() {
    return new Promise((resolve, reject) => {
      const settle = () => (this.#error ? reject(this.#error) : resolve(/** @type {V} */ (this.#value)));
      if (this.#error || this.#bytes) settle();
      else this.#handlers.add({ name: "ready", handler: settle });
    });
  }

  /**
   * Adds a handler, and returns a function that removes it. An exception becomes the client's `error` event.
   * @template {keyof SubscriptionEvents<V>} N
   * @param {N} name
   * @param {(event: SubscriptionEvents<V>[N]) => void} handler
   * @returns {() => void}
   */
  on(name, handler) {
    if (!["change", "live", "ended"].includes(name)) {
      throw new LinksteadError("bad_options", `there is no event ${name}; events are change, live, ended`);
    }
    const entry = { name, handler };
    this.#handlers.add(entry);
    return () => void this.#handlers.delete(entry);
  }

  /** Unsubscribes. No handler is called afterwards. */
  close() {
    for (const entry of this.#handlers) if (entry.name !== "ready") this.#handlers.delete(entry);
    this.#end(new LinksteadError("closed", "the game closed the subscription"));
  }

  /** @param {bigint} number */
  #isCurrent(number) {
    return number !== 0n && number === this.#number;
  }

  /** The provider forgets the subscriptions of a connection that has ended, so they need no Unsubscribe. */
  #connectionChanged() {
    this.#number = 0n;
    const cause = this.#client.closed;
    if (cause) {
      const more = { code: cause.code, codeName: cause.name, cause };
      this.#end(new LinksteadError("closed", `the connection is closed: ${cause.text}`, more));
    } else {
      this.#stop();
      this.#start();
    }
  }

  #start() {
    if (this.#error || this.#client.state !== "open") return;
    this.#number = (lastNumbers.get(this.#client) ?? 0n) + 1n;
    this.#sequence = 0n;
    lastNumbers.set(this.#client, this.#number);
    this.#request(SUBSCRIBE, { view: this.#view.protocol, arguments: this.#arguments });
  }

  /** Stops using the current number. */
  #stop() {
    const number = this.#number;
    this.#number = 0n;
    clearTimeout(this.#timer);
    if (number !== 0n) this.#send(UNSUBSCRIBE, { subscription: number }, () => {});
    this.#setLive(false);
  }

  #restart() {
    this.#stop();
    if (this.#error) return;
    this.#timer = setTimeout(() => this.#start(), (this.#backoffMs * (1 + Math.random())) / 2);
    this.#backoffMs = Math.min(this.#backoffMs * 2, BACKOFF_MAX_MS);
  }

  /** @param {LinksteadError} error */
  #failed(error) {
    // A move to another gateway also causes SESSION_REPLACED. If another login is the cause, the client closes.
    const isFinal = error.retry === "never" && error.codeName !== "SESSION_REPLACED";
    if (isFinal || error.codeName === "EXCEPTION") this.#end(error);
    else this.#restart();
  }

  /** @param {LinksteadError} error */
  #end(error) {
    if (this.#error) return;
    this.#error = error;
    for (const remove of this.#listeners) remove();
    this.#stop();
    this.#emit("ready", undefined);
    this.#emit("ended", error);
    this.#handlers.clear();
  }

  /** @param {typeof SUBSCRIBE} protocol @param {Record<string, unknown>} fields */
  #request(protocol, fields) {
    const number = this.#number;
    clearTimeout(this.#timer);
    const timer = setTimeout(() => this.#restart(), this.#client.hooks.timeoutMs());
    this.#timer = timer;
    this.#send(protocol, { subscription: number, ...fields }, (outcome) => {
      clearTimeout(timer);
      if (!this.#isCurrent(number) || !(outcome instanceof LinksteadError)) return;
      if (protocol === SUBSCRIBE) this.#failed(outcome);
      else this.#restart();
    });
  }

  /**
   * Sends a request that does not count towards `inFlightMax`.
   * @param {typeof SUBSCRIBE} protocol @param {Record<string, unknown>} fields @param {(outcome: unknown) => void} replied
   */
  #send({ protocol, type }, fields, replied) {
    try {
      this.#client.hooks.request({ module: this.#view.module, protocol }, encodeMessage(type, fields), replied);
    } catch (error) {
      queueMicrotask(() => replied(error));
    }
  }

  /** @param {Update} update */
  #update({ sequence, pieces, acknowledge }) {
    const previous = this.#sequence === 0n ? NO_BYTES : (this.#bytes ?? NO_BYTES);
    const bytes = sequence === this.#sequence + 1n ? assemble(previous, pieces) : null;
    if (!bytes) return this.#restart();
    const hasChanged = this.#bytes?.length !== bytes.length || this.#bytes.some((byte, at) => byte !== bytes[at]);
    try {
      if (hasChanged) this.#value = decodeMessage(this.#view.reply, bytes);
    } catch (error) {
      return this.#end(/** @type {LinksteadError} */ (error));
    }
    this.#bytes = bytes;
    this.#sequence = sequence;
    this.#backoffMs = FIRST_BACKOFF_MS;
    if (acknowledge) this.#request(ACKNOWLEDGE, { sequence });
    this.#emit("ready", undefined);
    this.#setLive(true);
    if (hasChanged) this.#emit("change", this.#value);
  }

  /** @param {boolean} isLive */
  #setLive(isLive) {
    if (isLive === this.#isLive) return;
    this.#isLive = isLive;
    this.#emit("live", isLive);
  }

  /** @param {string} name @param {unknown} event */
  #emit(name, event) {
    for (const entry of Array.from(this.#handlers)) {
      if (entry.name !== name || !this.#handlers.has(entry)) continue;
      if (name === "ready") this.#handlers.delete(entry);
      try {
        entry.handler(/** @type {never} */ (event));
      } catch (cause) {
        this.#client.hooks.fault(new LinksteadError("handler", `a handler of ${this.#view.name} failed: ${cause}`, { cause }));
      }
    }
  }
}

/**
 * Returns the new value, or null if a piece is outside the previous one or the result is too large.
 * @param {Uint8Array} previous @param {Piece[]} pieces
 */
function assemble(previous, pieces) {
  const size = pieces.reduce((sum, { length, data }) => sum + length + data.length, 0);
  if (size > VALUE_BYTES_MAX || pieces.some(({ offset, length }) => offset + length > previous.length)) return null;
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const { offset, length, data } of pieces) {
    bytes.set(previous.subarray(offset, offset + length), at);
    bytes.set(data, at + length);
    at += length + data.length;
  }
  return bytes;
}

/** @param {Ended} ended @param {Client} client */
function errorOf({ code, name }, client) {
  const error = wire.refusal(code, undefined, client.hooks.errors());
  if (error.codeName === "EXCEPTION" && name) error.message = `EXCEPTION (${error.code}): ${name}`;
  if (!error.game || error.gameName || !/^\w{1,64}$/.test(name)) return error;
  return new LinksteadError("refused", `${name}: ${error.message}`, { game: error.game, gameName: name });
}
