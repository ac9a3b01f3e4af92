// @ts-check
/**
 * The client of authoritative matches and zones, on top of linkstead.js. No dependency, no build step.
 *
 * ```js
 * import { joinMatch } from "./match.js";
 * import { matches } from "./skirmish.js"; // written by `cargo run -p skirmish -- types js`
 *
 * const match = await joinMatch(client, matches.Skirmish);
 * match.on("state", ({ tick, entities }) => draw(entities));
 * const { code, reply } = await match.input({ fire: true });
 * const { summary } = await match.ended();
 * ```
 *
 * After a lost owner or connection, it joins again and resends the unanswered inputs, so each is applied once.
 *
 * Parts: 1 refusals and errors, 2 messages, 3 deltas, 4 tickets and results, 5 the match, 6 packets, 7 zones.
 */

import { LinksteadError, decodeMessage, encodeMessage, runtime, wire } from "./linkstead.js";

/** @import { Client, Field, Input, MessageType, Replied, Rpc } from "./linkstead.js" */

const { performance, queueMicrotask } = runtime;

// ---- 1. Refusals and errors -----------------------------------------------------------------------------------------

/** The error codes of matches. They travel as game codes of the module that received the request. */
export const REFUSALS = Object.freeze({
  NO_MATCH: { code: 9001, text: "the match does not exist, or the account is not in it" },
  QUEUED: { code: 9002, text: "the account is still waiting in a matchmaking queue; retry" },
  STARTING: { code: 9003, text: "the match is not ready yet; retry" },
  RECOVERING: { code: 9004, text: "the match is changing its owner; join again after a short delay" },
  ENDED: { code: 9005, text: "the match has ended; request its result" },
  NO_RESULT: { code: 9006, text: "the match has no result for this account yet" },
  JOIN_TICKET_INVALID: { code: 9010, text: "the ticket is for another account, match or generation, or is forged" },
  JOIN_TICKET_EXPIRED: { code: 9011, text: "the ticket has expired; request a new one" },
  JOIN_TICKET_REPLAYED: { code: 9012, text: "another client has used the ticket; request a new one" },
  MATCH_FULL: { code: 9013, text: "every seat or spectator place is taken" },
  NOT_JOINED: { code: 9020, text: "this connection has not joined the match at its current owner; join again" },
  SESSION_CLOSED: { code: 9021, text: "a newer join replaced this input session, or the player has left" },
  INPUT_QUEUE_FULL: { code: 9022, text: "too many inputs are waiting for a tick; resend after a delay" },
  INPUT_OUT_OF_ORDER: { code: 9023, text: "an earlier input is missing; resend all unanswered inputs" },
  INPUT_CONFLICT: { code: 9024, text: "the id was already used with a different payload" },
  INPUT_TOO_OLD: { code: 9025, text: "the input was applied, but its reply has left the dedup window; use the current state" },
  INPUT_INVALID: { code: 9026, text: "the input is too large or cannot be decoded" },
  NO_CAPACITY: { code: 9030, text: "no healthy host of this region and build has capacity; retry later" },
  REQUEST_CONFLICT: { code: 9031, text: "the request id was already used for a different request" },
  REQUEST_INVALID: { code: 9032, text: "the request exceeds a limit or names something unknown" },
  PLAYER_BUSY: { code: 9033, text: "a player is already in a match or a queue of this match type" },
  ENTRY_REFUSED: { code: 9034, text: "the game has refused a player's entry, such as its deck or fee" },
  NO_LOBBY: { code: 9035, text: "no open lobby has this code, or the account does not lead one" },
});

/**
 * | kind | meaning |
 * |---|---|
 * | `refused` | the match refused the request; `refusal` has the name |
 * | `too_large`, `window_full`, `spectator` | the input or packet was not sent |
 * | `no_packets` | the match has no packets |
 * | `ended` | the match ended before the input's reply; `applied` specifies whether it applied the input |
 * | `left`, `replaced` | this client has left, or the connection has begun a later join of the same match type |
 * | `inputs_lost` | the new owner lacks inputs that were answered as predicted |
 * | `unreachable` | no join succeeded within `joinTimeoutMs`; `cause` is the latest failure |
 * | `no_zone` | the player is in no zone; `reason` has the server's text |
 *
 * @typedef {"refused" | "too_large" | "window_full" | "spectator" | "ended" | "left" | "replaced" | "inputs_lost"
 *   | "unreachable" | "no_zone" | "no_packets"} MatchErrorKind
 */

/** An error of a match. Failures of the connection, the cluster or a message's encoding are a `LinksteadError`. */
export class MatchError extends Error {
  /**
   * @param {MatchErrorKind} kind
   * @param {string} message
   * @param {{ refusal?: string, applied?: boolean, reason?: string, cause?: unknown }} [more]
   */
  constructor(kind, message, { refusal = "", applied, reason = "", cause } = {}) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "MatchError";
    this.kind = kind;
    /** A key of {@link REFUSALS}, or empty. */
    this.refusal = refusal;
    /** For `ended`, whether the input used up its sequence number; otherwise undefined. */
    this.applied = applied;
    /** For `no_zone`, the server's text; otherwise empty. */
    this.reason = reason;
  }
}

/** @param {keyof typeof REFUSALS} name */
const refused = (name) => new MatchError("refused", `${name}: ${REFUSALS[name].text}`, { refusal: name });

const left = () => new MatchError("left", "this client has left the match");

const replaced = () =>
  new MatchError("replaced", "a newer join on this connection has replaced this match client; use the newer one");

/** @param {boolean} applied */
const ended = (applied) =>
  new MatchError("ended", `the match has ended, and the input was ${applied ? "applied" : "not applied"}`, { applied });

/** Converts a game code to its refusal. @param {unknown} error @returns {Error} */
function typed(error) {
  const code = error instanceof LinksteadError ? error.game?.code : undefined;
  const name = Object.entries(REFUSALS).find(([, row]) => row.code === code)?.[0];
  if (name) return refused(/** @type {keyof typeof REFUSALS} */ (name));
  return error instanceof Error ? error : new Error(String(error));
}

/** Returns whether the error is one of these refusals or framework codes. @param {Error} error @param {string[]} names */
const isAny = (error, ...names) =>
  names.includes(error instanceof MatchError ? error.refusal : error instanceof LinksteadError ? error.codeName : "");

// ---- 2. Messages ----------------------------------------------------------------------------------------------------

/** The largest input, in bytes. */
export const INPUT_BYTES_MAX = 1024;
/** The limit of the distance between the oldest and the newest unanswered input. */
export const INPUT_WINDOW = 64n;
/** The largest `data` of a packet, in bytes. */
export const PACKET_BYTES_MAX = 16 * 1024;
const BASELINE_AGE_MAX = 64n;
const ENTITY_BYTES_MAX = 4096;
const ENTITIES_MAX = 4096;

/**
 * A match type, as `types js` writes it into `matches`. A message without fields may be null.
 * @template [I=unknown]
 * @template [R=unknown]
 * @template [E=unknown]
 * @template [S=unknown]
 * @typedef {{ readonly name: string, readonly module: number, readonly input: MessageType<I> | null,
 *   readonly reply: MessageType<R> | null, readonly entity: MessageType<E> | null,
 *   readonly summary: MessageType<S> | null }} MatchType
 */

/** @typedef {{ matchId: bigint, token: Uint8Array }} Ticket */
/** @typedef {Ticket & { zone: string, session: bigint, reason: string }} ZoneTicket */
/** @typedef {{ seat: number, account: string, session: bigint, processed: bigint }} Participant */

/**
 * The durable result of a match. `aborted` is empty if the game finished it, and otherwise the cause; `summary` is
 * then null.
 * @template S
 * @typedef {{ matchId: bigint, generation: bigint, epoch: bigint, tick: bigint, aborted: string, summary: S | null,
 *   players: Participant[] }} MatchResult
 */

/** @typedef {Omit<MatchResult<unknown>, "summary"> & { summary: Uint8Array }} EncodedResult */
/**
 * @typedef {{ matchId: bigint, epoch: bigint, tick: bigint, age: bigint, predicted: boolean, changes: Uint8Array,
 *   processed?: bigint, elapsedMs?: bigint }} State
 */
/** @typedef {{ tick: bigint, code: number, reply: Uint8Array, predicted: boolean }} Applied */
/**
 * @typedef {{ epoch: bigint, seat: number, spectator: boolean, session: bigint, processed: bigint, tick: bigint,
 *   tickRate: number, packetBytesPerSecond?: bigint }} Joined
 */
/** @typedef {{ channel: number, data: Uint8Array, to: number[], toLeader: boolean, isUnreliable: boolean }} Outgoing */
/** @typedef {{ channel: number, data: Uint8Array, isPrivate: boolean, isGap: boolean }} Incoming */
/**
 * @typedef {{ matchId: bigint, epoch: bigint, tick: bigint, seat: number, number: bigint, packets: Incoming[],
 *   time: bigint, throttled: bigint }} Delivery
 */

/**
 * Describes a message whose fields are numbered from 1.
 * @template [T=Record<string, unknown>]
 * @param {string} name
 * @param {Record<string, Field["kind"] | Partial<Field>>} kinds
 * @returns {MessageType<T>}
 */
function message(name, kinds) {
  /** @type {Field[]} */
  const fields = Object.entries(kinds).map(([name, kind], index) => ({
    ...{ tag: index + 1, name, kind: "message" },
    ...(typeof kind === "string" ? { kind } : kind),
  }));
  return { name: `linkstead.match.${name}`, fields };
}

const U64 = "uint64";
const EMPTY = message("Empty", {});
const PARTICIPANT = message("Participant", { seat: "uint32", account: "string", session: U64, processed: U64 });
const OUTGOING = message("Outgoing", {
  ...{ channel: "uint32", data: "bytes", to: { kind: "uint32", repeated: true, packed: true } },
  ...{ toLeader: "bool", isUnreliable: "bool" },
});
const INCOMING = message("Incoming", { channel: "uint32", data: "bytes", isPrivate: "bool", isGap: "bool" });

/** The messages of the protocol, for tests and tools. */
export const MESSAGES = Object.freeze({
  TicketRequest: message("TicketRequest", { matchId: U64, hasWaited: U64 }),
  /** @type {MessageType<Ticket>} */
  Ticket: message("Ticket", { matchId: U64, token: "bytes" }),
  Join: message("Join", { matchId: U64, token: "bytes", client: "fixed64", acceptsPackets: U64 }),
  /** @type {MessageType<Joined>} */
  Joined: message("Joined", {
    ...{ epoch: U64, seat: "uint32", spectator: "bool", session: U64, processed: U64, tick: U64, tickRate: "uint32" },
    packetBytesPerSecond: U64,
  }),
  Input: message("Input", {
    ...{ matchId: U64, session: U64, sequence: U64, body: "bytes", epoch: U64, acknowledged: U64 },
    seenTick: U64,
  }),
  /** @type {MessageType<Applied>} */
  Applied: message("Applied", { tick: U64, code: "sint32", reply: "bytes", predicted: "bool" }),
  Ack: message("Ack", { matchId: U64, epoch: U64, tick: U64 }),
  Leave: message("Leave", { matchId: U64, session: U64 }),
  ResultRequest: message("ResultRequest", { matchId: U64 }),
  /** @type {MessageType<State>} */
  State: message("State", {
    ...{ matchId: U64, epoch: U64, tick: U64, age: U64, predicted: "bool", changes: "bytes" },
    processed: U64,
    elapsedMs: U64,
  }),
  /** @type {MessageType<{ matchId: bigint, epoch: bigint }>} */
  Moved: message("Moved", { matchId: U64, epoch: U64 }),
  /** @type {MessageType<EncodedResult>} */
  MatchResult: message("MatchResult", {
    ...{ matchId: U64, generation: U64, epoch: U64, tick: U64, aborted: "string", summary: "bytes" },
    players: { type: () => PARTICIPANT, repeated: true },
  }),
  Participant: PARTICIPANT,
  Enter: message("Enter", { zone: "string", resume: "bool", client: "fixed64", after: U64, series: "fixed64", order: U64 }),
  /** @type {MessageType<ZoneTicket>} */
  ZoneTicket: message("ZoneTicket", { matchId: U64, token: "bytes", zone: "string", session: U64, reason: "string" }),
  Exit: message("Exit", { client: "fixed64" }),
  Batch: message("Batch", {
    ...{ matchId: U64, session: U64, sequence: U64, echo: U64 },
    packets: { type: () => OUTGOING, repeated: true },
  }),
  Outgoing: OUTGOING,
  /** @type {MessageType<Delivery>} */
  Delivery: message("Delivery", {
    ...{ matchId: U64, epoch: U64, tick: U64, seat: "uint32", number: U64 },
    ...{ packets: { type: () => INCOMING, repeated: true }, time: U64, throttled: U64 },
  }),
  Incoming: INCOMING,
});

/** Returns the protocols of the match type with this module id, for tests and tools. @param {number} module */
export function protocolsOf(module) {
  const id = (/** @type {string} */ name, /** @type {number} */ protocol) => ({ name: `Match.${name}`, module, protocol });
  return {
    ticket: { ...id("ticket", 1), request: MESSAGES.TicketRequest, reply: MESSAGES.Ticket },
    join: { ...id("join", 2), request: MESSAGES.Join, reply: MESSAGES.Joined },
    input: { ...id("input", 3), request: MESSAGES.Input, reply: MESSAGES.Applied },
    ack: { ...id("ack", 4), notify: MESSAGES.Ack },
    leave: { ...id("leave", 5), request: MESSAGES.Leave, reply: EMPTY },
    result: { ...id("result", 6), request: MESSAGES.ResultRequest, reply: MESSAGES.MatchResult },
    enter: { name: "Zone.enter", module, protocol: 7, request: MESSAGES.Enter, reply: MESSAGES.ZoneTicket },
    exit: { name: "Zone.exit", module, protocol: 8, request: MESSAGES.Exit, reply: EMPTY },
    packets: { ...id("packets", 9), notify: MESSAGES.Batch },
    State: { ...id("State", 101), push: MESSAGES.State },
    Moved: { ...id("Moved", 102), push: MESSAGES.Moved },
    Ended: { ...id("Ended", 103), push: MESSAGES.MatchResult },
    Reliable: { ...id("Reliable", 104), push: MESSAGES.Delivery },
    Unreliable: { ...id("Unreliable", 105), push: MESSAGES.Delivery },
  };
}

/** @template T @param {MessageType<T> | null} type @returns {MessageType<T>} */
const orEmpty = (type) => type ?? /** @type {MessageType<T>} */ (EMPTY);

/** @template S @param {MessageType<S> | null} type @param {EncodedResult} result @returns {MatchResult<S>} */
const withSummary = (type, result) => ({
  ...result,
  summary: result.aborted ? null : decodeMessage(orEmpty(type), result.summary),
});

// ---- 3. Deltas ------------------------------------------------------------------------------------------------------

const [REMOVED, VALUE, MASKED] = [0, 1, 2];

/**
 * Returns the entities after a delta, or null if it is malformed or does not fit the baseline, which stays unchanged.
 * The format is in docs/reference/wire.md.
 * @param {ReadonlyMap<number, Uint8Array>} baseline
 * @param {Uint8Array} delta
 */
export function applyDelta(baseline, delta) {
  const [entities, reader] = [new Map(baseline), new wire.Reader(delta)];
  try {
    for (let id = 0; !reader.done; id++) {
      reader.varint();
      const operation = reader.low & 3;
      id += reader.high * 2 ** 30 + (reader.low >>> 2);
      if (id > 0xffff_ffff) return null;
      if (operation === REMOVED) {
        if (!entities.delete(id)) return null;
        continue;
      }
      const bytes = readEntity(reader, operation, entities.get(id));
      // Additions may precede removals.
      if (!bytes || bytes.length > ENTITY_BYTES_MAX || entities.size >= 2 * ENTITIES_MAX) return null;
      entities.set(id, bytes);
    }
  } catch (error) {
    if (error instanceof wire.BadBytes) return null;
    throw error;
  }
  return entities.size > ENTITIES_MAX ? null : entities;
}

/** @param {InstanceType<typeof wire.Reader>} reader @param {number} operation @param {Uint8Array} [old] */
function readEntity(reader, operation, old) {
  if (operation === VALUE) return reader.take(reader.length()).slice();
  if (!old) return null;
  if (operation === MASKED) {
    // This runs for each moving entity of each state, so it allocates only the result.
    const mask = reader.at;
    for (let at = 0; at < old.length; at += 8) reader.u8();

    const bytes = new Uint8Array(old.length);
    for (let at = 0; at < old.length; at++) bytes[at] = (reader.bytes[mask + (at >> 3)] >> (at & 7)) & 1 ? reader.u8() : old[at];
    return bytes;
  }
  const [prefix, suffix] = [Number(reader.varint64()), Number(reader.varint64())];
  if (prefix + suffix > old.length) return null;
  const middle = reader.take(reader.length());
  const bytes = new Uint8Array(prefix + middle.length + suffix);
  bytes.set(old.subarray(0, prefix));
  bytes.set(middle, prefix);
  bytes.set(old.subarray(old.length - suffix), prefix + middle.length);
  return bytes;
}

// ---- 4. Tickets and results -----------------------------------------------------------------------------------------

/**
 * Requests a ticket; without `matchId`, for the account's current match. Waits while the account is queued or the
 * match is starting, until `signal` aborts. A join with a newer ticket closes the seat's older input session.
 * @param {Client} client
 * @param {{ module: number }} type
 * @param {{ matchId?: bigint, signal?: AbortSignal }} [options]
 * @returns {Promise<Ticket>}
 */
export function matchTicket(client, { module }, { matchId = 0n, signal } = {}) {
  return poll(client, protocolsOf(module).ticket, matchId, () => throwIfAborted(signal));
}

/**
 * Requests the result of a match. The refusal is `NO_RESULT` while it runs.
 * @template I, R, E, S
 * @param {Client} client
 * @param {MatchType<I, R, E, S>} type
 * @param {bigint} matchId
 * @returns {Promise<MatchResult<S>>}
 */
export async function matchResult(client, type, matchId) {
  return withSummary(type.summary, await poll(client, protocolsOf(type.module).result, matchId));
}

/**
 * Repeats a request while the match is not ready, and after other temporary failures for the client's `timeoutMs`.
 * @template A
 * @param {Client} client
 * @param {Rpc<Record<string, unknown>, A>} protocol
 * @param {bigint} matchId
 * @param {() => void} [check] throws to end the wait
 * @returns {Promise<A>}
 */
async function poll(client, protocol, matchId, check) {
  /** @type {Record<string, bigint>} */
  const request = { matchId };
  for (let healthyAt = performance.now(); ; ) {
    check?.();
    try {
      return await client.request(protocol, request);
    } catch (thrown) {
      const error = typed(thrown);
      const isRetryable = error instanceof LinksteadError && error.retry !== "never" && error.kind !== "bad_reply";
      const isTemporary = isRetryable || isAny(error, "RECOVERING");
      const isWaiting = isAny(error, "QUEUED", "STARTING");
      // If the wait ends without a match, an older one must not take its place.
      if (isWaiting && protocol.request === MESSAGES.TicketRequest) request.hasWaited = 1n;
      if (isWaiting) healthyAt = performance.now();
      else if (!isTemporary || performance.now() - healthyAt >= client.hooks.timeoutMs()) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 100 + Math.random() * 150));
  }
}

// ---- 5. The match ---------------------------------------------------------------------------------------------------

/** A join or a request for the result is repeated after this long without a reply. A late reply still counts. */
const ATTEMPT_TIMEOUT_MS = 1000;
/** The client joins again after this long without a state, or after five ticks if they take longer. */
const STATE_TIMEOUT_MS = 1000;
/** The same for an event-driven match, whose owner drops a connection that is silent for a minute. */
const IDLE_TIMEOUT_MS = 20_000;
/** The client joins again if an input or a leave has no reply after this long, although states arrive. */
const REPLY_TIMEOUT_MS = 10_000;
/** How long a state waits for an input to carry its acknowledgement. */
const ACK_DELAY_MS = 250;
const JOIN_TIMEOUT_MS = 120_000;
/** A repeated state is delivered if its time differs this much from the expected one. */
const CLOCK_ERROR_MAX_MS = 250;
/** Transmissions of one request whose replies are still accepted. */
const TRANSMISSIONS_MAX = 16;

const retryDelayMs = () => 70 + Math.random() * 60;

/**
 * The part of a match that this client may see after one tick. An unchanged entity is the same object as in earlier
 * states, so do not modify it.
 * @template E
 * @typedef {object} MatchState
 * @property {bigint} epoch the number of the match's owner; a newer epoch may repeat ticks
 * @property {bigint} tick
 * @property {boolean} predicted the tick is not durable yet, so a crash may undo it
 * @property {ReadonlyMap<number, E>} entities
 */

/**
 * A state as a {@link Match} delivers it. `processed` is the sequence number of this player's last input that it
 * includes, accepted or rejected. `elapsedMs` is the clock of an event-driven match when it was sent, and otherwise 0.
 * @template E
 * @typedef {MatchState<E> & { processed: bigint, elapsedMs: number }} TimedState
 */

/**
 * The reply to an input that has used up its sequence number.
 * @template R
 * @typedef {object} InputReply
 * @property {bigint} sequence
 * @property {bigint} tick the tick that applied it
 * @property {bigint | null} epoch the epoch that applied it; null if a rejoin or a change of owner leaves that open
 * @property {boolean} predicted the input is not durable, because the match commits only its result
 * @property {number} code 0, or the code with which the game's rules rejected the input
 * @property {R | null} reply null if the input was rejected
 * @property {string} [mistake] under `dev`, the message and the line of a script's mistake that has rejected it
 */

/**
 * The events of a {@link Match}. `throttled` is the number of this client's packets that it or the host has dropped
 * for exceeding a limit.
 * @template E
 * @typedef {{ state: TimedState<E>, recovering: boolean, packet: Packet, gap: Gap, throttled: number }} MatchEvents
 */

/**
 * @template R
 * @typedef {object} PendingInput
 * @property {bigint} sequence
 * @property {Uint8Array} body
 * @property {bigint} seenTick
 * @property {Transmissions} sent
 * @property {(reply: InputReply<R>) => void} resolve
 * @property {(error: Error) => void} reject
 */

/**
 * Repeated attempts to join, or to fetch the result.
 * @typedef {object} Recovery
 * @property {boolean} wantsResult
 * @property {boolean} isRoutine an event-driven match was only idle, and no attempt has failed yet
 * @property {number} since
 * @property {number} nextAt
 * @property {bigint} answered the inputs that were answered before the first attempt
 * @property {Transmissions} sent
 * @property {Error} lastError
 */

/** The transmissions of one request. The success of any counts, but only the failure of the latest. */
class Transmissions {
  /** @type {(() => void)[]} */
  #abandon = [];
  /** When the latest was sent; Infinity once its failure is irrelevant. */
  at = Infinity;
  count = 0;

  /**
   * Throws if nothing was sent.
   * @template A
   * @param {Client} client
   * @param {Rpc<Record<string, unknown>, A> & { reply: MessageType<A> }} protocol
   * @param {Record<string, unknown>} message
   * @param {(reply: A | Error, isLatest: boolean) => void} replied
   */
  send(client, protocol, message, replied) {
    const number = this.count + 1;
    /** @type {Replied} */
    const receive = (body) => {
      const reply = body instanceof Error ? typed(body) : attempt(() => decodeMessage(protocol.reply, body));
      replied(reply, number === this.count && this.at !== Infinity);
    };
    this.#abandon.push(client.hooks.request(protocol, encodeMessage(protocol.request, message), receive));
    if (this.#abandon.length > TRANSMISSIONS_MAX) this.#abandon.shift()?.();
    [this.count, this.at] = [number, performance.now()];
  }

  abandon() {
    for (const abandon of this.#abandon.splice(0)) abandon();
    this.at = Infinity;
  }
}

/** Returns the result of `work`, or its error. @template T @param {() => T} work @returns {T | Error} */
function attempt(work) {
  try {
    return work();
  } catch (error) {
    return typed(error);
  }
}

/** Ends each client's current match, by module. @type {WeakMap<Client, Map<number, () => void>>} */
const current = new WeakMap();
/** Fails each client's latest join if it is still pending, by module. @type {WeakMap<Client, Map<number, () => void>>} */
const latestJoins = new WeakMap();

/**
 * Stores `end` for a module, and calls the function that it replaces.
 * @param {WeakMap<Client, Map<number, () => void>>} registry
 * @param {Client} client @param {number} module @param {() => void} end
 */
function supersede(registry, client, module, end) {
  const ends = registry.get(client) ?? new Map();
  ends.get(module)?.();
  registry.set(client, ends.set(module, end));
}

/**
 * Joins a match with `ticket`, or with the ticket that {@link matchTicket} returns for the other options. A pending
 * join of the same type fails at once with `replaced`, and a joined match does when this join succeeds.
 * `joinTimeoutMs` limits each join and rejoin; default 2 minutes.
 * @template I, R, E, S
 * @param {Client} client
 * @param {MatchType<I, R, E, S>} type
 * @param {{ ticket?: Ticket, matchId?: bigint, signal?: AbortSignal, joinTimeoutMs?: number }} [options]
 * @returns {Promise<Match<I, R, E, S>>}
 */
export async function joinMatch(client, type, { ticket, matchId, signal, joinTimeoutMs = JOIN_TIMEOUT_MS } = {}) {
  checkJoin(type, joinTimeoutMs);
  throwIfAborted(signal);

  // An earlier join must send nothing more: its ticket may be the newer one, and would close this join's session.
  let isReplaced = false;
  /** Fails the join while it waits for the owner. @type {((error: unknown) => void) | null} */
  let cancel = null;
  supersede(latestJoins, client, type.module, () => {
    isReplaced = true;
    cancel?.(replaced());
  });
  const check = () => {
    throwIfAborted(signal);
    if (isReplaced) throw replaced();
  };

  const admission = ticket ?? (await poll(client, protocolsOf(type.module).ticket, matchId ?? 0n, check));
  check();

  return new Promise((resolve, reject) => {
    const abort = () => cancel?.(abortReason(signal));
    cancel = (error) => (reject(error), match.close());
    signal?.addEventListener("abort", abort);
    /** @type {Match<I, R, E, S>} */
    const match = new Match(client, type, admission, joinTimeoutMs, (outcome) => {
      cancel = null;
      signal?.removeEventListener("abort", abort);
      if (outcome instanceof Error) reject(outcome);
      else resolve(outcome);
    });
  });
}

/** @param {{ module: number }} type @param {number} joinTimeoutMs */
function checkJoin(type, joinTimeoutMs) {
  if (!Number.isInteger(type?.module) || !(joinTimeoutMs >= 1)) {
    const text = "failed to join: expected an entry of the generated `matches`, and a joinTimeoutMs of at least 1";
    throw new LinksteadError("bad_options", text);
  }
}

/** @param {AbortSignal} [signal] */
function throwIfAborted(signal) {
  if (signal?.aborted) throw abortReason(signal);
}

/** A substitute for `AbortSignal` may have no `reason`. @param {AbortSignal} [signal] */
function abortReason(signal) {
  return signal?.reason ?? Object.assign(new Error("the join was aborted"), { name: "AbortError" });
}

/** The id only distinguishes the clients of one seat. It is no secret, so `Math.random` is a sufficient fallback. */
function randomClientId() {
  const halves = globalThis.crypto?.getRandomValues?.(new Uint32Array(2)) ?? [0, 0].map(() => Math.floor(Math.random() * 2 ** 32));
  return (BigInt(halves[0]) << 32n) | BigInt(halves[1]) || 1n;
}

/**
 * A player or spectator in one match. Made by {@link joinMatch}.
 * @template I, R, E, S
 */
export class Match {
  #client;
  #type;
  #protocols;
  #join;
  #joinTimeoutMs;
  #settled;
  /** The latest successful join. @type {Joined | null} */
  #joined = null;
  /** @type {Recovery | null} */
  #recovery = null;
  /** @type {MatchResult<S> | Error | null} */
  #end = null;
  /** @type {(end: MatchResult<S> | Error) => void} */
  #resolveEnd = () => {};
  /** @type {Promise<MatchResult<S> | Error>} */
  #ended = new Promise((resolve) => (this.#resolveEnd = resolve));
  /** The newest epoch of any message. */
  #epoch = 0n;
  /** The newest epoch for which a join was sent. */
  #epochRequested = 0n;
  /** Until then, a failure does not cause an immediate join. */
  #cooldownUntil = 0;
  /** The unanswered inputs, in order. @type {PendingInput<R>[]} */
  #pending = [];
  #sequence = 0n;
  /** Finite while inputs are held after a temporary refusal. */
  #resendAt = Infinity;
  /** Set once a leave is requested. @type {Transmissions | null} */
  #leave = null;
  /** The encoded states of one epoch, by ascending tick. @type {Map<bigint, Map<number, Uint8Array>>} */
  #baselines = new Map();
  /** The bytes of the newest state's entities. @type {Map<number, Uint8Array>} */
  #encoded = new Map();
  /** @type {TimedState<E> | null} */
  #state = null;
  /** The time of the latest state or successful join. */
  #activeAt = 0;
  /** The newest state's `elapsedMs` minus the time of its arrival. */
  #clockOffset = 0;
  /** The device may have slept, so an event-driven match joins again early to get the time. */
  #checksClock = false;
  #unacknowledgedSince = Infinity;
  #acknowledgesFullState = false;
  #outbox = new PacketOutbox();
  #inbox = new PacketInbox();
  /** The `time` of the latest status, until a batch has carried it. */
  #echo = 0n;
  /** The packets that the outbox has dropped since the last report. */
  #throttled = 0;
  #isFlushQueued = false;
  /** Set while packets wait for their turn. @type {ReturnType<typeof setTimeout> | undefined} */
  #paceTimer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** @type {(() => void)[]} */
  #unsubscribe;
  /** @type {Record<string, Set<(event: never) => void>>} */
  #handlers = { state: new Set(), recovering: new Set(), packet: new Set(), gap: new Set(), throttled: new Set() };
  #stats = { fullStates: 0, deltaStates: 0, rejoins: 0, resentInputs: 0 };

  /**
   * Use {@link joinMatch}.
   * @param {Client} client
   * @param {MatchType<I, R, E, S>} type
   * @param {Ticket} ticket
   * @param {number} joinTimeoutMs
   * @param {(outcome: Match<I, R, E, S> | Error) => void} settled receives the outcome of the first join
   */
  constructor(client, type, { matchId, token }, joinTimeoutMs, settled) {
    this.#client = client;
    this.#type = type;
    this.#protocols = protocolsOf(type.module);
    this.#join = { matchId, token, client: randomClientId(), acceptsPackets: 1n };
    this.#joinTimeoutMs = joinTimeoutMs;
    this.#settled = settled;
    const { State, Moved, Ended, Reliable, Unreliable } = this.#protocols;
    this.#unsubscribe = [
      client.on(State, (state) => state.matchId === matchId && this.#received(state)),
      client.on(Moved, (moved) => moved.matchId === matchId && this.#moved(moved.epoch)),
      client.on(Ended, (result) => result.matchId === matchId && this.#finishWith(result)),
      client.on(Reliable, (delivery) => delivery.matchId === matchId && this.#receivedPackets(delivery, true)),
      client.on(Unreliable, (delivery) => delivery.matchId === matchId && this.#receivedPackets(delivery, false)),
      client.on("state", () => this.#recover(0)),
      client.hooks.onProbe(() => this.#checkClock()),
      client.hooks.onClose(() => this.#flushPackets()),
    ];
    this.#recover(0);
  }

  get matchId() {
    return this.#join.matchId;
  }

  /** The seat, or null for a spectator. */
  get seat() {
    return this.#joined && !this.#joined.spectator ? this.#joined.seat : null;
  }

  /** The input session. */
  get session() {
    return this.#joined?.session ?? 0n;
  }

  /** The sequence number of the newest input; 0 before the first. */
  get sequence() {
    return this.#sequence;
  }

  /** Ticks per second, or 0 for an event-driven match. */
  get tickRate() {
    return this.#joined?.tickRate ?? 0;
  }

  /** The newest state, or null before the first. It may arrive before `joinMatch` returns. */
  get state() {
    return this.#state;
  }

  /** Whether the client is joining again after a failure. Inputs are held meanwhile, and packets are dropped. */
  get recovering() {
    return this.#recovery !== null && !this.#recovery.isRoutine;
  }

  get stats() {
    return { ...this.#stats };
  }

  /**
   * Calls `handler` for each newer state, change of `recovering`, packet, gap or report of throttled packets. Returns a
   * function that unsubscribes. A handler's exception becomes an `error` event of the client. An event-driven match
   * repeats its tick to correct `elapsedMs`. Packets and gaps are held until `packet` has a handler.
   * @template {keyof MatchEvents<E>} N
   * @param {N} name
   * @param {(event: MatchEvents<E>[N]) => void} handler
   */
  on(name, handler) {
    if (!Object.hasOwn(this.#handlers, name)) {
      const names = Object.keys(this.#handlers).join(", ");
      throw new LinksteadError("bad_options", `a match has no event ${name}; its events are ${names}`);
    }
    const entry = (/** @type {never} */ event) => handler(event);
    this.#handlers[name].add(entry);
    // The caller may be about to attach its other handlers.
    if (name === "packet") queueMicrotask(() => this.#deliverPackets());
    return () => void this.#handlers[name].delete(entry);
  }

  /**
   * Numbers and sends an input at once. An error that ends this match client also rejects its unanswered inputs.
   * @param {Input<I>} input
   * @param {{ seenTick?: bigint }} [options] the tick on the screen, for lag compensation; by default the newest state's
   * @returns {Promise<InputReply<R>>}
   */
  input(input, { seenTick = this.#state?.tick ?? 0n } = {}) {
    return new Promise((resolve, reject) => {
      if (this.#end) throw this.#end instanceof Error ? this.#end : ended(false);
      if (this.#leave) throw left();
      const refuse = (/** @type {MatchErrorKind} */ kind, /** @type {string} */ cause) =>
        reject(new MatchError(kind, `failed to send an input: ${cause}`));
      if (this.seat === null) return refuse("spectator", "this client is a spectator; join with a player's ticket");
      const [body, sequence] = [encodeMessage(orEmpty(this.#type.input), input), this.#sequence + 1n];
      if (body.length > INPUT_BYTES_MAX) {
        return refuse("too_large", `it has ${body.length} bytes and the limit is ${INPUT_BYTES_MAX}; send less`);
      }
      if (sequence - (this.#pending[0]?.sequence ?? sequence) >= INPUT_WINDOW) {
        return refuse("window_full", `the window of ${INPUT_WINDOW} unanswered inputs is full; wait for a reply`);
      }
      // An invalid tick must fail before the input has a number.
      encodeMessage(MESSAGES.Input, { seenTick });
      this.#flushPackets();
      this.#sequence = sequence;
      this.#pending.push({ sequence, body, seenTick, sent: new Transmissions(), resolve, reject });
      if (!this.#recovery && this.#resendAt === Infinity) this.#sendInputs(this.#pending.slice(-1));
    });
  }

  /**
   * Queues a copy of `data` for the other players and the spectators, or for those in `to`. The packets of one task
   * leave together at its end, or up to 8 ms later beyond 125 writes a second. None is ever resent: if a reliable one
   * is lost, the receivers get a `gap`.
   * @param {number} channel the kind of the packet, which the game chooses
   * @param {Uint8Array} data
   * @param {PacketOptions} [options]
   */
  sendPacket(channel, data, options = {}) {
    const refusal = (/** @type {MatchErrorKind} */ kind, /** @type {string} */ cause) =>
      new MatchError(kind, `failed to send a packet: ${cause}`);
    if (this.#end) throw this.#end instanceof Error ? this.#end : refusal("ended", "the match has ended");
    if (this.#leave) throw left();
    if (this.seat === null) throw refusal("spectator", "this client is a spectator; join with a player's ticket");
    if (!this.#joined?.packetBytesPerSecond) throw refusal("no_packets", "this match has no packets; send an input");

    const mistake = packetMistake(channel, data, options);
    if (mistake) throw new LinksteadError("bad_options", `failed to send a packet: ${mistake}`);
    if (data.length > PACKET_BYTES_MAX) {
      throw refusal("too_large", `it has ${data.length} bytes and the limit is ${PACKET_BYTES_MAX}; send less`);
    }

    const { to = [], unreliable: isUnreliable = false } = options;
    const toLeader = to === "leader";
    // A hidden tab's timer is late, so each task checks the pace itself.
    if (!this.#isFlushQueued) queueMicrotask(() => this.#flushPacedPackets());
    this.#isFlushQueued = true;
    // The `slice` of Node's Buffer would not copy.
    const packet = { channel, data: new Uint8Array(data), to: toLeader ? [] : to.slice(), toLeader, isUnreliable };
    if (this.#outbox.add(packet, performance.now(), Number(this.#joined.packetBytesPerSecond))) return;

    // With a microtask, a handler that sends packets could keep the event loop from running.
    if (this.#throttled === 0) setTimeout(() => this.#reportThrottled(), 0);
    this.#throttled += 1;
  }

  /** Waits for the result. Rejects with the error that ended this match client first, such as `left`. */
  async ended() {
    const end = await this.#ended;
    if (end instanceof Error) throw end;
    return end;
  }

  /** Gives up the seat for good once all inputs are answered, or stops watching. Succeeds if the match has ended. */
  async leave() {
    this.#flushPackets();
    this.#leave ??= new Transmissions();
    this.#sendLeave();
    const end = await this.#ended;
    if (end instanceof Error && !(end instanceof MatchError && end.kind === "left")) throw end;
  }

  /** Disconnects from the match, but keeps the seat. */
  close() {
    this.#flushPackets();
    this.#finish(left());
  }

  /** Handles the timeouts that are due, and sets the timer of the next. */
  #poll() {
    const now = performance.now();
    if (!this.#end && !this.#recovery && this.#deadline() <= now) {
      if (this.tickRate > 0 || this.#replyDeadline() <= now) return this.#recover(0);
      this.#recovery = { ...this.#newRecovery(now), isRoutine: true };
    } else if (this.#recovery?.isRoutine && this.#recovery.nextAt <= now) {
      return this.#recover(0);
    }
    if (this.#resendAt <= now) this.#sendInputs([...this.#pending]);
    if (this.#recovery && now - this.#recovery.since >= this.#joinTimeoutMs) {
      const cause = this.#recovery.lastError;
      const text = `timed out after ${this.#joinTimeoutMs} ms trying to reach the match (last error: ${cause.message})`;
      this.#finish(new MatchError("unreachable", `${text}; join with a new ticket`, { cause }));
    }
    if (this.#recovery && this.#recovery.nextAt <= now) this.#attempt(this.#recovery);
    this.#schedule();
  }

  #schedule() {
    clearTimeout(this.#timer);
    if (this.#end) return;
    // A new input does not set the timer, so it must not wait beyond that input's timeout.
    const at = this.#recovery
      ? Math.min(this.#recovery.nextAt, this.#recovery.since + this.#joinTimeoutMs)
      : Math.min(this.#deadline(), this.#resendAt, performance.now() + REPLY_TIMEOUT_MS);
    this.#timer = setTimeout(() => this.#poll(), Math.max(Math.ceil(at - performance.now()), 1));
  }

  #checkClock() {
    this.#checksClock = true;
    // The substitute for `performance` continues during a sleep, so it cannot show that the game's clock has stopped.
    if (performance !== globalThis.performance) this.#clockOffset = Infinity;
    this.#schedule();
  }

  /** Returns when the owner counts as unresponsive. */
  #deadline() {
    const idleTimeoutMs = this.#checksClock ? STATE_TIMEOUT_MS : IDLE_TIMEOUT_MS;
    const stateTimeoutMs = this.tickRate > 0 ? Math.max(STATE_TIMEOUT_MS, 5000 / this.tickRate) : idleTimeoutMs;
    return Math.min(this.#activeAt + stateTimeoutMs, this.#replyDeadline());
  }

  #replyDeadline() {
    const oldest = this.#pending[0]?.sent ?? this.#leave;
    return (oldest?.at ?? Infinity) + REPLY_TIMEOUT_MS;
  }

  /**
   * Schedules an attempt, and holds inputs until one succeeds.
   * @param {number} delayMs @param {Error} [error] @param {boolean} [wantsResult]
   */
  #recover(delayMs, error, wantsResult = false) {
    if (this.#end) return;
    const now = performance.now();
    const isNew = !this.recovering;
    const recovery = (this.#recovery ??= this.#newRecovery(now));
    recovery.isRoutine = false;
    if (wantsResult) recovery.sent.abandon();
    recovery.wantsResult ||= wantsResult;
    [recovery.nextAt, recovery.lastError, this.#resendAt] = [now + delayMs, error ?? recovery.lastError, Infinity];
    this.#leave?.abandon();
    this.#poll();
    if (isNew && this.#recovery) this.#emit("recovering", true);
  }

  /** @param {number} now @returns {Recovery} */
  #newRecovery(now) {
    return {
      ...{ wantsResult: false, isRoutine: false, since: now, nextAt: now, sent: new Transmissions() },
      answered: (this.#pending[0]?.sequence ?? this.#sequence + 1n) - 1n,
      lastError: new LinksteadError("timeout", `no reply within ${ATTEMPT_TIMEOUT_MS} ms`, { retry: "unknown" }),
    };
  }

  /** @param {Recovery} recovery */
  #attempt(recovery) {
    const { join, result } = this.#protocols;
    recovery.nextAt = performance.now() + ATTEMPT_TIMEOUT_MS;
    this.#acknowledgesFullState = true;
    const error = attempt(() => {
      if (recovery.wantsResult) {
        return recovery.sent.send(this.#client, result, { matchId: this.matchId }, (reply, isLatest) => {
          if (!(reply instanceof Error)) this.#finishWith(reply);
          else if (isLatest) this.#failed(reply);
        });
      }
      recovery.sent.send(this.#client, join, this.#join, (reply, isLatest) => {
        if (!(reply instanceof Error) && reply.epoch >= this.#epoch) this.#admitted(reply, recovery);
        else if (isLatest) this.#failed(reply instanceof Error ? reply : refused("RECOVERING"));
      });
    });
    if (error instanceof LinksteadError && error.retry !== "never") recovery.lastError = error;
    else if (error) this.#finish(error);
  }

  /** @param {Joined} joined @param {Recovery} recovery */
  #admitted(joined, recovery) {
    if (joined.processed < recovery.answered) {
      const text = "failed to resume the match: its new owner lacks answered inputs; join with a new ticket";
      return this.#finish(new MatchError("inputs_lost", text));
    }
    const isFirst = !this.#joined;
    recovery.sent.abandon();
    [this.#recovery, this.#joined, this.#activeAt] = [null, joined, performance.now()];
    this.#epoch = this.#epochRequested = joined.epoch;
    this.#checksClock = false;
    // An event-driven match would not replace a lost state until its next step.
    if (joined.tickRate > 0) this.#client.hooks.markUnreliable(this.#protocols.State);
    if (joined.packetBytesPerSecond) {
      this.#client.hooks.markUnreliable(this.#protocols.Unreliable);
      this.#sendBatches();
    }
    // A full state that preceded this reply may also have preceded the join.
    this.#acknowledgesFullState = true;
    this.#sendInputs([...this.#pending]);
    this.#sendLeave();
    this.#schedule();
    if (isFirst) {
      this.#replaceOlder();
      return this.#settled(this);
    }
    if (recovery.isRoutine) return;
    this.#stats.rejoins++;
    if (!this.#recovery) this.#emit("recovering", false);
  }

  /** The linkd binds a module to one owner, so two matches of a type would take the connection from each other. */
  #replaceOlder() {
    supersede(current, this.#client, this.#type.module, () => this.#finish(replaced()));
  }

  /** Handles the failure of a current request. @param {Error} error */
  #failed(error) {
    if (isAny(error, "SESSION_CLOSED") && this.#leave && this.#pending.length === 0) return this.#finish(left());
    if (isAny(error, "ENDED") && this.#joined && !this.#recovery?.wantsResult) return this.#recover(0, error, true);
    // A restarted linkd may not know the module yet. A move to another linkd fences the old connection.
    const isTemporary =
      error instanceof LinksteadError
        ? error.kind !== "bad_reply" && (this.#joined || error.retry !== "never" || isAny(error, "SESSION_REPLACED"))
        : isAny(error, "RECOVERING", "NOT_JOINED", "STARTING", "INPUT_QUEUE_FULL", "NO_RESULT");
    if (!isTemporary) return this.#finish(error);
    const [now, delayMs] = [performance.now(), retryDelayMs()];
    const isImmediate = !this.#recovery && this.#cooldownUntil <= now;
    this.#cooldownUntil = now + delayMs;
    this.#recover(isImmediate ? 0 : delayMs, error);
  }

  /** @param {PendingInput<R>[]} inputs */
  #sendInputs(inputs) {
    const { session, processed, epoch: owner } = /** @type {Joined} */ (this.#joined);
    const { epoch, tick: acknowledged } = this.#state ?? {};
    this.#resendAt = Infinity;
    for (const input of inputs) input.sent.at = Infinity;
    for (const input of inputs) {
      const { sequence, body, seenTick, sent } = input;
      const message = { matchId: this.matchId, session, sequence, body, epoch, acknowledged, seenTick };
      const error = attempt(() =>
        sent.send(this.#client, this.#protocols.input, message, (reply, isLatest) => {
          const isCertain = isLatest && sequence > processed && owner === this.#epoch;
          this.#inputReply(input, reply, isLatest, isCertain ? owner : null);
        }),
      );
      if (error instanceof LinksteadError && error.retry !== "never") return this.#resendLater();
      if (error) return this.#finish(error);
      if (sent.count > 1) this.#stats.resentInputs++;
      this.#unacknowledgedSince = Infinity;
    }
  }

  #resendLater() {
    if (this.#resendAt === Infinity) this.#resendAt = performance.now() + retryDelayMs();
    this.#schedule();
  }

  /** @param {PendingInput<R>} input @param {Applied | Error} applied @param {boolean} isLatest @param {bigint | null} epoch */
  #inputReply(input, applied, isLatest, epoch) {
    if (applied instanceof Error) {
      const isUsedUp = isAny(applied, "INPUT_TOO_OLD") || (applied instanceof LinksteadError && applied.kind === "bad_reply");
      if (!isUsedUp) {
        if (!isLatest || this.#recovery) return;
        const isBackpressure = isAny(applied, "INPUT_QUEUE_FULL", "INPUT_OUT_OF_ORDER", "BUSY", "PROVIDER_BUSY");
        return isBackpressure ? this.#resendLater() : this.#failed(applied);
      }
      input.reject(applied);
    } else {
      const { tick, code, predicted } = applied;
      const reply = code === 0 ? attempt(() => decodeMessage(orEmpty(this.#type.reply), applied.reply)) : null;
      const explained = code !== 0 && applied.reply.length > 0 ? { mistake: runtime.decodeText(applied.reply) } : {};
      if (reply instanceof Error) input.reject(reply);
      else input.resolve({ sequence: input.sequence, tick, epoch, predicted, code, reply, ...explained });
    }
    input.sent.abandon();
    this.#pending.splice(this.#pending.indexOf(input), 1);
    this.#sendLeave();
  }

  /** Sends a requested leave once every input is answered. */
  #sendLeave() {
    const leave = this.#leave;
    if (leave?.at !== Infinity || this.#end || this.#recovery || this.#pending.length > 0) return;
    const error = attempt(() =>
      leave.send(this.#client, this.#protocols.leave, { matchId: this.matchId, session: this.session }, (reply) =>
        reply instanceof Error ? this.#failed(reply) : this.#finish(left()),
      ),
    );
    if (error) this.#failed(error);
  }

  /** @param {bigint} epoch */
  #moved(epoch) {
    if (epoch <= this.#epochRequested || epoch < this.#epoch) return;
    this.#epoch = this.#epochRequested = epoch;
    this.#recover(0);
  }

  /** @param {State} state */
  #received({ matchId, epoch, tick, age, predicted, changes, processed = 0n, elapsedMs = 0n }) {
    this.#stats[age === 0n ? "fullStates" : "deltaStates"]++;
    if (epoch < this.#epoch || (epoch === this.#state?.epoch && tick < this.#state.tick)) return;
    if (epoch === this.#state?.epoch && tick === this.#state.tick) return this.#repeated(this.#state, Number(elapsedMs));
    // A state may overtake `Moved`. During a recovery, it usually precedes the reply to the pending join.
    if (!this.#recovery) this.#moved(epoch);
    this.#epoch = epoch;
    if (epoch !== this.#state?.epoch) this.#baselines.clear();
    const baseline = age === 0n ? new Map() : this.#baselines.get(tick - age);
    const encoded = baseline && applyDelta(baseline, changes);
    if (!encoded) return this.#recovery ? undefined : this.#recover(0);
    const entities = attempt(() => this.#decode(encoded));
    if (entities instanceof Error) return this.#finish(entities);
    // The server's baseline only moves forwards.
    const oldest = tick - (age > 0n && age < BASELINE_AGE_MAX ? age : BASELINE_AGE_MAX);
    for (const old of this.#baselines.keys()) if (old < oldest) this.#baselines.delete(old);
    this.#baselines.set(tick, encoded);
    const now = (this.#activeAt = performance.now());
    this.#state = { epoch, tick, predicted, entities, processed, elapsedMs: Number(elapsedMs) };
    this.#clockOffset = this.#state.elapsedMs - now;
    this.#unacknowledgedSince = Math.min(this.#unacknowledgedSince, now);
    if ((age === 0n && this.#acknowledgesFullState) || now - this.#unacknowledgedSince >= ACK_DELAY_MS) {
      // After a failure, the next state is acknowledged instead.
      const error = attempt(() => this.#client.send(this.#protocols.ack, { matchId, epoch, tick }));
      if (!error) this.#unacknowledgedSince = Infinity;
      if (!error && age === 0n) this.#acknowledgesFullState = false;
    }
    this.#emit("state", this.#state);
    this.#deliverPackets();
  }

  /**
   * Delivers the newest state again if a rejoin shows that its time is off, as after a sleep of the device or a pause of
   * the match.
   * @param {TimedState<E>} state @param {number} elapsedMs
   */
  #repeated(state, elapsedMs) {
    const offset = elapsedMs - performance.now();
    if (this.tickRate > 0 || elapsedMs === 0 || Math.abs(offset - this.#clockOffset) <= CLOCK_ERROR_MAX_MS) return;
    this.#clockOffset = offset;
    this.#state = { ...state, elapsedMs };
    this.#emit("state", this.#state);
  }

  /** An entity that has not changed stays the same object. @param {Map<number, Uint8Array>} encoded */
  #decode(encoded) {
    const type = orEmpty(this.#type.entity);
    /** @type {Map<number, E>} */
    const entities = new Map();
    encoded.forEach((bytes, id) => {
      const unchanged = this.#encoded.get(id) === bytes ? this.#state?.entities.get(id) : undefined;
      entities.set(id, unchanged ?? decodeMessage(type, bytes));
    });

    this.#encoded = encoded;
    return entities;
  }

  /** Sends the queued packets if it is their turn, and otherwise sets a timer. */
  #flushPacedPackets() {
    this.#isFlushQueued = false;
    clearTimeout(this.#paceTimer);
    if (this.#outbox.isEmpty) return;

    const waitMs = this.#outbox.pacedUntil - performance.now();
    if (waitMs <= 0 || this.#end || this.recovering) return this.#sendBatches();
    this.#paceTimer = setTimeout(() => this.#flushPacedPackets(), Math.ceil(waitMs));
  }

  #reportThrottled() {
    const count = this.#throttled;
    this.#throttled = 0;
    this.#emit("throttled", count);
  }

  #flushPackets() {
    if (!this.#outbox.isEmpty) this.#sendBatches();
  }

  /** Sends the queued packets, or else an empty batch. The host notices dropped ones by the next batch's `sequence`. */
  #sendBatches() {
    const batches = this.#outbox.take();
    clearTimeout(this.#paceTimer);
    if (this.#end || this.recovering || !this.#joined?.packetBytesPerSecond) return;

    this.#outbox.pace(performance.now());
    for (const { sequence, packets } of batches) {
      const batch = { matchId: this.matchId, session: this.session, sequence, echo: this.#echo, packets };
      const error = attempt(() => this.#client.send(this.#protocols.packets, batch));
      if (!error) this.#echo = 0n;
    }
  }

  /** @param {Delivery} delivery @param {boolean} isReliable */
  #receivedPackets(delivery, isReliable) {
    if (delivery.epoch < this.#inbox.epoch) return;

    if (isReliable) this.#inbox.addReliable(delivery);
    else this.#inbox.addUnreliable(delivery, this.#state?.tick ?? -1n);

    // The answer uses no timer, because a browser delays those of a hidden tab.
    if (isReliable && delivery.time > 0n) {
      this.#echo = delivery.time;
      this.#sendBatches();
    }

    this.#deliverPackets();
    if (isReliable && delivery.throttled > 0n) this.#emit("throttled", Number(delivery.throttled));
  }

  #deliverPackets() {
    while (this.#state && this.#handlers.packet.size > 0) {
      const event = this.#inbox.take(this.#state.tick);
      if (!event) return;
      this.#emit("data" in event ? "packet" : "gap", event);
    }
  }

  /** @param {EncodedResult} result */
  #finishWith(result) {
    this.#finish(attempt(() => withSummary(this.#type.summary, result)));
  }

  /** Ends this match client and rejects the unanswered inputs. The first end stays. @param {MatchResult<S> | Error} end */
  #finish(end) {
    if (this.#end) return;
    for (const sent of [this.#recovery?.sent, this.#leave]) sent?.abandon();
    [this.#end, this.#recovery, this.#resendAt] = [end, null, Infinity];
    clearTimeout(this.#timer);
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    for (const { sequence, sent, reject } of this.#pending.splice(0)) {
      sent.abandon();
      // The result counts only the inputs of a seat's last session.
      const ours = (/** @type {Participant} */ { seat, session }) =>
        // An aborted match has no session for a seat if none of its inputs was stored.
        seat === this.seat && (session === this.session || session === 0n);
      const player = end instanceof Error ? undefined : end.players.find(ours);
      reject(end instanceof Error ? end : player ? ended(sequence <= player.processed) : refused("SESSION_CLOSED"));
    }
    if (!this.#joined) this.#settled(end instanceof Error ? end : refused("ENDED"));
    this.#resolveEnd(end);
  }

  /** @param {keyof MatchEvents<E>} name @param {unknown} event */
  #emit(name, event) {
    for (const handler of Array.from(this.#handlers[name])) {
      try {
        if (!this.#end) handler(/** @type {never} */ (event));
      } catch (cause) {
        this.#client.hooks.fault(new LinksteadError("handler", `a match's ${name} handler failed: ${cause}`, { cause }));
      }
    }
  }
}

// ---- 6. Packets -----------------------------------------------------------------------------------------------------

const BATCH_PACKETS_MAX = 256;
const BATCH_BYTES_MAX = 32 * 1024;
/** The limit of the unsent packets, and that of the undelivered ones. */
const QUEUE_BYTES_MAX = 1024 * 1024;
/** The bytes that a queued packet counts besides its data, so that empty ones are limited too. */
const PACKET_OVERHEAD_BYTES = 64;
/** The mean time between writes. A gateway rejects more than 200 frames a second, which a fast game would exceed. */
const PACE_INTERVAL_MS = 8;
/** The unused time that later writes may use up, so that uneven frames are not delayed. */
const PACE_BURST_MS = 64;
/** A gateway takes 256 KiB a second, and counts the frames that it rejects, so a small excess would lose all packets. */
const UPLOAD_BYTES_PER_SECOND_MIN = 224 * 1024;
const UPLOAD_BURST_MS = 3000;
/** The bytes of that rate that a packet costs besides its data. */
const UPLOAD_OVERHEAD_BYTES = 32;

/**
 * @typedef {object} PacketOptions
 * @property {"leader" | readonly number[]} [to] the leader or some seats, which may include the sender
 * @property {boolean} [unreliable] the packet may be lost or overtaken, without a gap
 */

/**
 * @typedef {object} Packet
 * @property {number} seat the sender's
 * @property {number} channel
 * @property {Uint8Array} data
 * @property {boolean} isPrivate the sender has chosen its recipients
 * @property {boolean} isReliable
 */

/**
 * Reliable packets are missing here: those of `seat`, or of any sender if it is null.
 * @typedef {{ seat: number | null }} Gap
 */

/** Describes the first wrong argument of `sendPacket`, if any. @param {unknown} channel @param {unknown} data @param {unknown} options */
function packetMistake(channel, data, options) {
  const isUint32 = (/** @type {unknown} */ value) => typeof value === "number" && value === value >>> 0;
  if (!isUint32(channel)) return "the channel must be an unsigned 32-bit integer";
  if (!(data instanceof Uint8Array)) return "the data must be a Uint8Array";
  if (typeof options !== "object" || !options || Array.isArray(options)) return "the options must be an object";

  const unknown = Object.keys(options).find((name) => name !== "to" && name !== "unreliable");
  if (unknown !== undefined) return `there is no option ${unknown}; the options are to and unreliable`;

  const { to, unreliable = false } = /** @type {Record<string, unknown>} */ (options);
  if (typeof unreliable !== "boolean") return "`unreliable` must be a boolean";
  if (to === undefined || to === "leader") return "";
  if (!Array.isArray(to)) return '`to` must be "leader" or an array of seats; omit it to send to all';
  if (to.length === 0) return "`to` has no seats; omit it to send to all";
  // Unlike `every`, this also visits the holes of a sparse array.
  return to.findIndex((seat) => !isUint32(seat)) < 0 ? "" : "each seat in `to` must be an unsigned 32-bit integer";
}

/** @param {Outgoing | Packet | Gap} entry */
const queuedBytes = (entry) => PACKET_OVERHEAD_BYTES + ("data" in entry ? entry.data.length : 0);

/** Numbers the packets of one write, and divides them into batches. It drops those beyond its size or the upload's rate. */
class PacketOutbox {
  /** No write is due before this time. */
  pacedUntil = -Infinity;
  /** The reliable packets so far, including the dropped ones. */
  #sequence = 0n;
  /** @type {{ sequence: bigint, packets: Outgoing[], bytes: number }[]} */
  #batches = [];
  #bytes = 0;
  /** The time up to which the packets have used the upload's rate. */
  #spentUntil = -Infinity;
  /** A dropped packet follows the queued ones. No more are queued until the write, since a batch cannot express a hole. */
  #isClosed = false;

  get isEmpty() {
    return this.#batches.length === 0;
  }

  /** Returns false if the packet is dropped. @param {Outgoing} packet @param {number} now @param {number} seatBytesPerSecond */
  add(packet, now, seatBytesPerSecond) {
    const hasRoom = !this.#isClosed && this.#bytes + queuedBytes(packet) <= QUEUE_BYTES_MAX;
    const isQueued = hasRoom && this.#spentUntil < now + UPLOAD_BURST_MS;
    if (isQueued) {
      const rate = Math.max(UPLOAD_BYTES_PER_SECOND_MIN, seatBytesPerSecond / 4);
      this.#spentUntil = Math.max(this.#spentUntil, now) + ((packet.data.length + UPLOAD_OVERHEAD_BYTES) * 1000) / rate;
      this.#bytes += queuedBytes(packet);

      const last = this.#batches[this.#batches.length - 1];
      const fits = last && last.packets.length < BATCH_PACKETS_MAX && last.bytes + packet.data.length <= BATCH_BYTES_MAX;
      const batch = fits ? last : this.#beginBatch();
      batch.packets.push(packet);
      batch.bytes += packet.data.length;
    }

    this.#isClosed = !isQueued && !this.isEmpty;
    if (!packet.isUnreliable) this.#sequence += 1n;
    return isQueued;
  }

  /** Removes and returns the batches, at least one. A loss gets no batch of its own, which could double the rate of frames. */
  take() {
    if (this.isEmpty) this.#beginBatch();
    this.#isClosed = false;
    this.#bytes = 0;
    return this.#batches.splice(0);
  }

  /** Counts a write. One that could not wait for its turn delays the next by at most one interval. @param {number} now */
  pace(now) {
    this.pacedUntil = Math.min(Math.max(this.pacedUntil, now - PACE_BURST_MS), now) + PACE_INTERVAL_MS;
  }

  #beginBatch() {
    this.#batches.push({ sequence: this.#sequence, packets: [], bytes: 0 });
    return this.#batches[this.#batches.length - 1];
  }
}

/** Finds the gaps among the received packets, and holds both in order. When it is full, one gap replaces them all. */
class PacketInbox {
  /** With `#number`, the position at which the next reliable delivery should begin. */
  epoch = 1n;
  #number = 0n;
  /** Each entry waits for a state with its `tick`. @type {{ tick: bigint, event: Packet | Gap }[]} */
  #held = [];
  #bytes = 0;

  /** @param {Delivery} delivery */
  addReliable({ epoch, number, tick, seat, packets }) {
    if (epoch !== this.epoch || number !== this.#number) this.#hold(tick, { seat: null });
    this.epoch = epoch;
    this.#number = number + BigInt(packets.length);

    for (const { channel, data, isPrivate, isGap } of packets) {
      this.#hold(tick, isGap ? { seat } : { seat, channel, data, isPrivate, isReliable: true });
    }
  }

  /** Drops packets that would wait for a state, since they would be stale by then. @param {Delivery} delivery @param {bigint} stateTick */
  addUnreliable({ tick, seat, packets }, stateTick) {
    if (tick > stateTick || (this.#held[this.#held.length - 1]?.tick ?? 0n) > stateTick) return;

    for (const { channel, data, isPrivate } of packets) this.#hold(tick, { seat, channel, data, isPrivate, isReliable: false });
  }

  /** Removes and returns the oldest entry, unless it waits for a later state. @param {bigint} stateTick */
  take(stateTick) {
    const oldest = this.#held[0];
    if (!oldest || oldest.tick > stateTick) return null;

    this.#held.shift();
    this.#bytes -= queuedBytes(oldest.event);
    return oldest.event;
  }

  /** @param {bigint} tick @param {Packet | Gap} event */
  #hold(tick, event) {
    this.#held.push({ tick, event });
    this.#bytes += queuedBytes(event);
    if (this.#bytes <= QUEUE_BYTES_MAX) return;

    this.#held = [{ tick, event: { seat: null } }];
    this.#bytes = PACKET_OVERHEAD_BYTES;
  }
}

// ---- 7. Zones -------------------------------------------------------------------------------------------------------

/** An `Enter` or `Exit` is repeated after this long without a reply. The server holds one for up to 2 s. */
const ZONE_TIMEOUT_MS = 4000;
/** The place of the latest entry among all. By it the server lets the last call win, whichever request commits last. */
const lastEntry = { series: 0n, order: 0n };

/**
 * One stay in a zone, with its own seat, inputs and states. `zone` is a name such as `town`, or `town#2` for a copy.
 * `reason` is empty unless the player is not where it was sent.
 * @template I, R, E, S
 * @typedef {Match<I, R, E, S> & { readonly zone: string, readonly reason: string }} Visit
 */

/**
 * Enters the zone `name`; with `resume`, first tries the one in which the player logged out. A player who is still in a
 * zone continues there instead, and its earlier client ends. `signal` aborts only this first entry.
 * @template I, R, E, S
 * @param {Client} client
 * @param {MatchType<I, R, E, S>} type
 * @param {string} name
 * @param {{ resume?: boolean, signal?: AbortSignal, joinTimeoutMs?: number }} [options]
 * @returns {Promise<ZoneClient<I, R, E, S>>}
 */
export function enterZone(client, type, name, { resume = false, signal, joinTimeoutMs = JOIN_TIMEOUT_MS } = {}) {
  return new Promise((resolve, reject) => {
    checkJoin(type, joinTimeoutMs);
    throwIfAborted(signal);

    /** @type {((error: unknown) => void) | null} */
    let cancel = (error) => (reject(error), world.close());
    const abort = () => cancel?.(abortReason(signal));
    signal?.addEventListener("abort", abort);
    // An earlier entry must send nothing more, because this one replaces it.
    supersede(latestJoins, client, type.module, () => cancel?.(replaced()));

    /** @type {ZoneClient<I, R, E, S>} */
    const world = new ZoneClient(client, type, { zone: name, resume }, joinTimeoutMs, (error) => {
      cancel = null;
      signal?.removeEventListener("abort", abort);
      if (error) reject(error);
      else resolve(world);
    });
  });
}

/**
 * A player in a world of zones. It opens a new visit after each crossing and each restart of a zone. Made by
 * {@link enterZone}.
 * @template I, R, E, S
 */
export class ZoneClient {
  #client;
  #type;
  #enter;
  #joinTimeoutMs;
  #settled;
  /** @type {Visit<I, R, E, S> | null} */
  #visit = null;
  /** The match client of the latest ticket, which may still be joining. @type {Match<I, R, E, S> | null} */
  #match = null;
  /** @type {Error | null} */
  #end = null;
  /** @type {(end: Error) => void} */
  #resolveEnd = () => {};
  /** @type {Promise<Error>} */
  #ended = new Promise((resolve) => (this.#resolveEnd = resolve));
  /** @type {Set<(visit: Visit<I, R, E, S>) => void>} */
  #handlers = new Set();

  /**
   * Use {@link enterZone}.
   * @param {Client} client
   * @param {MatchType<I, R, E, S>} type
   * @param {{ zone: string, resume: boolean }} enter
   * @param {number} joinTimeoutMs
   * @param {(error: Error | null) => void} settled receives the outcome of the first entry
   */
  constructor(client, type, enter, joinTimeoutMs, settled) {
    this.#client = client;
    this.#type = type;
    lastEntry.series ||= randomClientId();
    lastEntry.order += 1n;
    this.#enter = { ...enter, ...lastEntry, client: randomClientId(), after: 0n };
    this.#joinTimeoutMs = joinTimeoutMs;
    this.#settled = settled;
    this.#follow().catch((error) => this.#finish(error));
  }

  /** The newest visit. During a crossing, that is the one which has ended. */
  get visit() {
    return /** @type {Visit<I, R, E, S>} */ (this.#visit);
  }

  /**
   * Calls `handler` for each visit after the first, which may already have a `state`. Returns a function that
   * unsubscribes. A handler's exception becomes an `error` event of the client.
   * @param {"visit"} name
   * @param {(visit: Visit<I, R, E, S>) => void} handler
   */
  on(name, handler) {
    if (name !== "visit") throw new LinksteadError("bad_options", `a zone client has no event ${name}; its event is visit`);
    const entry = (/** @type {Visit<I, R, E, S>} */ visit) => handler(visit);
    this.#handlers.add(entry);
    return () => void this.#handlers.delete(entry);
  }

  /**
   * Waits for the end, and returns its cause: `no_zone` if the server has logged the player out, `left` after `leave` or
   * `close`, `SESSION_CLOSED` after another login, or the error that ended a visit. It never rejects.
   */
  ended() {
    return this.#ended;
  }

  /** Ends this client and logs the player out, also during a crossing. Resolves once the payload is saved. */
  async leave() {
    this.#finish(left());
    try {
      await this.#repeat(protocolsOf(this.#type.module).exit, { client: this.#enter.client });
    } finally {
      this.close();
    }
  }

  /** Disconnects and stops following the player, who keeps the seat for the zone's grace period. */
  close() {
    this.#finish(left());
    this.#match?.close();
  }

  async #follow() {
    for (;;) {
      const visit = await this.#nextVisit();
      this.#throwIfEnded();
      if (!this.#visit) this.#settled(null);
      this.#visit = visit;

      for (const handler of Array.from(this.#handlers)) {
        try {
          if (!this.#end) handler(visit);
        } catch (cause) {
          this.#client.hooks.fault(new LinksteadError("handler", `a zone client's visit handler failed: ${cause}`, { cause }));
        }
      }
      await visit.ended();
    }
  }

  /** @returns {Promise<Visit<I, R, E, S>>} */
  async #nextVisit() {
    for (const since = performance.now(); ; ) {
      const sentAt = performance.now();
      const ticket = await this.#repeat(protocolsOf(this.#type.module).enter, this.#enter, () => this.#throwIfEnded());
      const { matchId, zone, session, reason } = ticket;
      this.#throwIfEnded();
      if (matchId === 0n) throw new MatchError("no_zone", `the player is in no zone: ${reason || "logged out"}`, { reason });

      /** @type {Match<I, R, E, S> | Error} */
      const outcome = await new Promise((resolve) => {
        this.#match = new Match(this.#client, this.#type, ticket, this.#joinTimeoutMs, resolve);
      });
      if (outcome instanceof Error && isAny(outcome, "JOIN_TICKET_EXPIRED")) {
        await this.#backOff(since, sentAt, outcome);
        continue;
      }

      this.#enter.after = session;
      if (!(outcome instanceof Error)) return Object.assign(outcome, { zone, reason });
      if (!isAny(outcome, "ENDED")) throw outcome;
    }
  }

  /**
   * @template A
   * @param {Rpc<Record<string, unknown>, A>} protocol
   * @param {Record<string, unknown>} request
   * @param {() => void} [check] throws to end the attempts
   * @returns {Promise<A>}
   */
  async #repeat(protocol, request, check) {
    for (const since = performance.now(); ; ) {
      check?.();
      const sentAt = performance.now();
      try {
        return await this.#client.request(protocol, request, { timeoutMs: Math.ceil(Math.min(ZONE_TIMEOUT_MS, this.#joinTimeoutMs)) });
      } catch (thrown) {
        const error = typed(thrown);
        if (!this.#isTemporary(error)) throw error;
        await this.#backOff(since, sentAt, error);
      }
    }
  }

  /** @param {Error} error */
  #isTemporary(error) {
    if (!(error instanceof LinksteadError)) return isAny(error, "RECOVERING");
    // A restarted linkd may not know the module yet.
    if (this.#visit && error.kind === "refused" && !error.game) return true;
    return error.retry !== "never" && error.kind !== "bad_reply";
  }

  /**
   * Spaces the attempts, until the join timeout. A request that the server has held is repeated at once.
   * @param {number} since @param {number} sentAt @param {Error} cause
   */
  async #backOff(since, sentAt, cause) {
    if (performance.now() - since >= this.#joinTimeoutMs) {
      const text = `timed out after ${this.#joinTimeoutMs} ms trying to reach the zone (last error: ${cause.message})`;
      throw new MatchError("unreachable", `${text}; enter it again`, { cause });
    }
    const waitMs = sentAt + retryDelayMs() - performance.now();
    if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
  }

  #throwIfEnded() {
    if (this.#end) throw this.#end;
  }

  /** Stops following. The first end stays. @param {Error} end */
  #finish(end) {
    if (this.#end) return;
    this.#end = end;
    if (this.#match !== this.#visit) this.#match?.close();
    if (!this.#visit) this.#settled(end);
    this.#resolveEnd(end);
  }
}
