// @ts-check
/**
 * The Linkstead client for browsers, and for Node 26 or later. One file, no dependency, no build step.
 *
 * ```js
 * import { connect } from "./linkstead.js";
 * import { Rooms } from "./tavern.js"; // written by `cargo run -p tavern -- types js`
 *
 * const client = connect({ url: "ws://127.0.0.1:7711", account: "ann" });
 * client.on(Rooms.Said, (said) => console.log(`${said.from}: ${said.text}`));
 * await client.ready();
 * await client.request(Rooms.say, { room: "attic", text: "hello" });
 * ```
 *
 * Every request has exactly one outcome: an answer, or a `LinksteadError` whose `kind` says what happened and whose
 * `retry` says whether asking again can help. Numbers of 64 bits are BigInt. Nothing is thrown out of a socket's event.
 *
 * Parts: 1 codes, 2 errors, 3 bytes, 4 frames, 5 tagged fields, 6 messages, 7 one connection, 8 the client,
 * 9 resumable sessions, 10 leaving a draining linkd, 11 changes of networks.
 */

// Mini games and native engines may lack these two globals.
const performance = globalThis.performance ?? forwardClock();
/** @type {(work: () => void) => void} */
const queueMicrotask = globalThis.queueMicrotask?.bind(globalThis) ?? ((work) => void Promise.resolve().then(work));

/** The globals or their substitutes, for match.js and view.js. A game has no use for it. */
export const runtime = Object.freeze({ performance, queueMicrotask, decodeText: (/** @type {Uint8Array} */ bytes) => utf8Lossy.decode(bytes) });

/** Returns a clock that ignores the backward steps of the system's time. @returns {{ now(): number }} */
function forwardClock() {
  let last = Date.now();
  let elapsed = 0;
  return {
    now() {
      const time = Date.now();
      elapsed += Math.max(time - last, 0);
      last = time;
      return elapsed;
    },
  };
}

// ---- 1. Codes -------------------------------------------------------------------------------------------------------

/**
 * Whether trying again can help. `never`: the same request fails the same way. `now` and `after`: nothing was executed,
 * try again, at once or after `retryAfterMs`. `unknown`: it may have been executed; look at the state first.
 * @typedef {"never" | "now" | "after" | "unknown"} Retry
 */

/**
 * One row of the registry of codes, docs/reference/errors.md.
 * @typedef {object} Code
 * @property {number} number
 * @property {string} name
 * @property {number} result what refuses a request with this code
 * @property {"client" | "peer" | "us"} blame whose fault it is: this client's, a node's or the network's, the cluster's
 * @property {Retry} retry
 * @property {number} retryAfterMs
 * @property {string} what what happened
 * @property {string} remedy what to do about it
 */

/** @type {(...row: [string, number, Code["blame"], Retry, number, string, string]) => Readonly<Code>} */
const code = (name, number, blame, retry, retryAfterMs, what, remedy) =>
  Object.freeze({
    ...{ name, number, result: number < 0 ? number : -100 - number },
    ...{ blame, retry, retryAfterMs, what, remedy },
  });

/** Every code of the framework. @type {readonly Readonly<Code>[]} */
export const CODES = Object.freeze([
  // codes: begin (written from wire::code)
  code("EXCEPTION", -1, "us", "unknown", 0, "the handler failed unexpectedly", "look for the panic or error in the provider's log"),
  code("TIMEOUT", -10, "peer", "unknown", 0, "no reply arrived in time", "retry only with a request id"),
  code("BUSY", -19, "us", "after", 200, "the server is overloaded, or its records are unavailable", "retry after a delay; if this persists, check the database or add providers"),
  code("NOT_AUTHED", 1, "client", "never", 0, "a game message arrived before login", "send Auth first"),
  code("NO_PROVIDER", 2, "us", "after", 1000, "no provider of this module is reachable now", "retry; if this persists, start a provider"),
  code("PROVIDER_BUSY", 3, "us", "after", 1000, "the provider is overloaded", "retry after a delay"),
  code("PROVIDER_BROKEN", 4, "peer", "unknown", 0, "the provider disconnected, or lost its records before a commit was durable", "restore any state that it kept in memory, and retry only with a request id"),
  code("FRAME_TOO_LARGE", 100, "client", "never", 0, "a frame announces more bytes than allowed", "send smaller frames or raise linkd.frame_max"),
  code("EMPTY_FRAME", 101, "client", "never", 0, "a frame announces no payload", "send at least the family byte"),
  code("BAD_FRAME", 102, "client", "never", 0, "a payload has a malformed head", "check the client's encoder against docs/reference/wire.md"),
  code("HANDSHAKE_VIOLATION", 103, "client", "never", 0, "a handshake message arrived twice or out of order", "handshake once per connection"),
  code("ENCRYPTION_UNSUPPORTED", 104, "client", "never", 0, "the client requested Zeze's encryption or compression", "turn it off in the client"),
  code("HANDSHAKE_TIMEOUT", 105, "client", "now", 0, "the handshake timed out", "reconnect"),
  code("AUTH_TIMEOUT", 106, "client", "now", 0, "no valid Auth arrived in time", "reconnect and send Auth immediately"),
  code("AUTH_REFUSED", 107, "client", "never", 0, "the account or its credentials were rejected", "get a new ticket"),
  code("ALREADY_AUTHED", 108, "client", "never", 0, "an Auth arrived on a connection that is already logged in", "open a new connection for another account"),
  code("ROLE_VIOLATION", 109, "client", "never", 0, "a message for another role arrived at this port", "check the address dialled"),
  code("SLOW_READER", 110, "client", "now", 0, "the client reads too slowly and its send buffer is full", "read more often"),
  code("TOO_MANY_CONNECTIONS", 111, "us", "after", 1000, "this linkd has reached its connection limit", "try another linkd"),
  code("TOO_MANY_FROM_ADDRESS", 112, "client", "after", 1000, "too many connections from one address", "close some of them"),
  code("TOO_MANY_UNAUTHED", 113, "us", "after", 1000, "too many connections are waiting to log in", "retry after a delay"),
  code("SHUTTING_DOWN", 114, "us", "now", 0, "this node is stopping", "connect to another linkd"),
  code("FRAME_TIMEOUT", 115, "client", "now", 0, "a frame did not arrive completely in time", "send each frame without pauses"),
  code("IDLE_TIMEOUT", 116, "client", "now", 0, "the client was idle for too long", "send keep-alives"),
  code("FLOOD", 117, "client", "after", 1000, "the client far exceeded its rate limit", "send less; see linkd.frames_per_second and linkd.bytes_per_second"),
  code("KICKED", 118, "us", "never", 0, "an operator ended the session", "contact the operator"),
  code("BAD_WEBSOCKET", 129, "client", "never", 0, "a WebSocket message is text or violates the protocol", "send binary messages"),
  code("UNKNOWN_MODULE", 130, "client", "never", 0, "no provider has ever announced this module", "check the module id"),
  code("UNKNOWN_PROTOCOL", 131, "client", "never", 0, "the module has no such protocol", "check the protocol id against protocols.lock"),
  code("DECODE_ERROR", 132, "client", "never", 0, "the request body could not be decoded, or a once request has no number", "encode the message the handler expects, and send a once request with the SDK's once call"),
  code("NO_ROLE", 133, "client", "never", 0, "this module is routed by role and the session has no role", "log a role in first"),
  code("VERSION_NOT_SERVED", 134, "client", "never", 0, "no provider serves the client's main version", "update the client"),
  code("VERSION_INVALID", 135, "client", "never", 0, "the client's version is not of the form a.b.c.d", "send four numbers of 0 to 65535"),
  code("REPLY_TOO_LARGE", 136, "us", "never", 0, "the reply exceeds the frame size limit", "paginate the reply"),
  code("NAME_INVALID", 137, "client", "never", 0, "the account is empty, too long or contains invalid characters", "send 1 to 128 bytes without control or text direction characters, or set linkd.auth to module for guests and credentials"),
  code("RESYNC_REQUIRED", 138, "client", "never", 0, "the request is older than the account's dedup window", "reload the state, then send a new request"),
  code("INVALID_VALUE", 139, "client", "never", 0, "a key or name in the request is empty, too long or malformed, or a cursor is damaged", "send a valid value; a cursor is the unchanged `next` of an earlier page"),
  code("TICKET_INVALID", 140, "client", "never", 0, "the ticket is not signed by a key of this cluster", "get a new ticket"),
  code("TICKET_EXPIRED", 141, "client", "never", 0, "the ticket has expired", "get a new ticket and use it immediately"),
  code("TICKET_NOT_YET_VALID", 142, "client", "never", 0, "the ticket is not valid yet", "synchronise the clocks of the login service and the linkd"),
  code("TICKET_MISMATCH", 143, "client", "never", 0, "the ticket is for another account, cluster or version", "get a matching ticket"),
  code("TICKET_REPLAYED", 144, "client", "never", 0, "the ticket was already used", "get a new ticket for each login"),
  code("TOO_MANY_ATTEMPTS", 145, "client", "after", 1000, "too many logins from this address have failed", "wait, then send a valid ticket"),
  code("AUTH_RUNNING", 146, "client", "never", 0, "an Auth arrived while another was being verified", "wait for the reply to the first"),
  code("LOGIN_QUEUE_FULL", 147, "us", "after", 5000, "the login queue is full", "retry after a delay, or try another linkd"),
  code("RESUME_REFUSED", 148, "client", "never", 0, "the resume ticket is unknown, used or expired", "log in again"),
  code("SESSION_REPLACED", 150, "client", "never", 0, "a newer login or connection of the account replaced this one", "log in again only if the player chooses to"),
  code("SESSION_ENDED", 151, "us", "now", 0, "the connection no longer has a session", "resume, or log in again"),
  code("PLAYER_OFFLINE", 152, "client", "never", 0, "the target player is not connected", "try again when the player is online"),
  code("PLAYER_MOVED", 153, "peer", "after", 200, "the target player moved to another provider twice during the call", "retry; the action did not run"),
  code("BAD_HELLO", 160, "peer", "never", 0, "the peer's hello was rejected", "check cluster, role and version of the peer"),
  code("NOT_LOOPBACK", 161, "peer", "never", 0, "a plaintext connection came from a non-loopback address", "configure TLS between nodes"),
  code("PROTOCOL_ORDER", 162, "peer", "never", 0, "a message arrived out of order", "announce, then bind, then subscribe"),
  code("LIMIT", 163, "peer", "never", 0, "a message exceeds a limit", "split the message"),
  code("NOT_OWNER", 164, "peer", "never", 0, "the bind belongs to another provider", "only the owner may unbind"),
  code("DUPLICATE_NODE", 165, "peer", "after", 1000, "a node of this name is alive", "give each node its own id"),
  code("CONTRACT_CLASH", 166, "peer", "never", 0, "two projects implement the same module id", "give one of them another module id"),
  code("CHOICE_CLASH", 167, "peer", "never", 0, "two providers route one module with different choice types", "use the same choice in both"),
  code("UNKNOWN_SESSION", 168, "peer", "never", 0, "the client session does not exist", "discard the session"),
  code("STALE_EPOCH", 169, "peer", "never", 0, "the sender's epoch is older than one already seen", "restart the sender"),
  code("DUPLICATE_SERVER_ID", 170, "peer", "after", 1000, "another live provider has this server id", "give each provider its own server_id"),
  code("BAD_MESSAGE", 171, "peer", "never", 0, "a message could not be decoded", "check that versions differ by at most one"),
  code("SUPERSEDED", 173, "peer", "never", 0, "a newer connection from the same node replaced this one", "no action is needed"),
  code("IDENTITY_MISMATCH", 174, "peer", "never", 0, "a node's claimed identity differs from its certificate", "give each node the certificate issued for its own cluster, role and id"),
  code("TAKEN", 175, "peer", "never", 0, "the key is already claimed with another value", "wait until the claim ends, or use another key"),
  code("NO_STORE", 176, "us", "never", 0, "this operation needs a durable service manager store", "set service_manager.store to a durable store"),
  code("NOT_MEMBER", 177, "peer", "never", 0, "the sender is not a member of this Raft group", "add it to the Raft group, or stop it"),
  code("NO_ROOM", 178, "us", "after", 1000, "the disk is nearly full", "free disk space; the operation is retried automatically"),
  code("NOT_LEADER", 179, "peer", "now", 0, "this node is not the Raft leader", "retry at the leader's address given in the text, or at the other members in turn"),
  code("NOT_LOGGED_IN", 180, "peer", "never", 0, "the provider has no session at the global cache, or was evicted", "drop every record and log in again"),
  code("BAD_STATE", 181, "peer", "never", 0, "a record can be acquired only in Share or Modify mode", "check that versions differ by at most one"),
  code("KEY_INVALID", 182, "peer", "never", 0, "a record's key is empty or too long", "use keys of 1 to 1024 bytes"),
  code("QUOTA", 183, "peer", "never", 0, "the provider has reached its limit of held records", "release some, or raise global_cache.held_max"),
  code("ID_CONFLICT", 184, "peer", "never", 0, "a request id was reused for a different request", "give each request its own id"),
  code("OTHER_STORAGE", 185, "peer", "never", 0, "providers use different storages for the same backend", "run them in one process, or use a backend that processes share"),
  code("WARMING", 186, "us", "after", 1000, "the global cache has just started and earlier grants may still be in use", "retry after a delay"),
  code("MOVED", 187, "peer", "after", 10, "the record belongs to another global cache shard, or is moving there", "retry at the shard that `cache/shards` in the service manager lists"),
  code("NODE_NOT_FOUND", 190, "peer", "never", 0, "no node of this name is known", "check the name; `linkstead topology` lists the nodes"),
  code("NODE_SUSPECT", 191, "peer", "after", 1000, "the node has missed heartbeats", "retry; the call was not sent"),
  code("NODE_OFFLINE", 192, "peer", "after", 1000, "the node is unreachable, or disconnected during the call", "retry when it is back; after a disconnect during the call, only with a request id"),
  code("NODE_REMOVED", 193, "peer", "never", 0, "the node is no longer registered", "use another node"),
  code("SERVICE_NOT_FOUND", 194, "peer", "never", 0, "the node offers no service of this name", "check the name; the service may not be registered yet"),
  code("METHOD_NOT_FOUND", 195, "peer", "never", 0, "the service or the module has no such method, or none that operators may call", "check the name, and that versions differ by at most one"),
  code("SERVER_NOT_FOUND", 200, "peer", "after", 200, "no reachable provider has this server id or owns this data", "start one, or wait until it is back"),
  code("VERSION_MISMATCH", 201, "peer", "never", 0, "caller and callee share no version of the method", "deploy versions that differ by at most one"),
  code("REENTRANT", 202, "us", "never", 0, "the call would deadlock with the call that it is nested in", "make the call at commit, or with another hash"),
  code("DEPTH", 203, "us", "never", 0, "calls are nested too deeply", "make the calls sequentially from the first caller"),
  code("DUPLICATE_VALUE", 220, "client", "never", 0, "another record has this value in a unique index", "choose another value"),
  code("INDEX_NOT_READY", 221, "us", "after", 5000, "an index is not built yet, or was removed", "retry later; `linkstead record jobs` shows the progress"),
  code("UNAVAILABLE", 172, "peer", "after", 1000, "the peer is unreachable", "wait for it or check its log"),
  // codes: end
]);

/** @param {number} number @returns {Readonly<Code> | undefined} the framework's code with this number */
export function findCode(number) {
  return CODES.find((code) => code.number === number);
}

// ---- 2. Errors ------------------------------------------------------------------------------------------------------

/**
 * What happened to a request, or what is wrong with a call.
 *
 * | kind | was it sent? |
 * |---|---|
 * | `bad_options`, `bad_message`, `too_large` | no: the caller's mistake, named in `message` |
 * | `not_connected`, `busy`, `closed` | no |
 * | `refused` | yes, and the answer is no: `code` and `codeName`, or the game's own number in `game` |
 * | `timeout`, `lost`, `bad_reply` | yes; the outcome is unknown |
 *
 * @typedef {"bad_options" | "bad_message" | "too_large" | "not_connected" | "busy" | "closed" | "refused" | "timeout"
 *   | "lost" | "bad_reply" | "bad_push" | "handler"} ErrorKind
 */

/** The one error of this library. See {@link ErrorKind} for what it means for a request. */
export class LinksteadError extends Error {
  /**
   * @param {ErrorKind} kind
   * @param {string} message
   * @param {{ code?: number, codeName?: string, game?: { module: number, code: number }, gameName?: string,
   *   retry?: Retry, retryAfterMs?: number, cause?: unknown }} [more]
   */
  constructor(kind, message, more = {}) {
    super(message, more.cause === undefined ? undefined : { cause: more.cause });
    this.name = "LinksteadError";
    this.kind = kind;
    /** The number in the registry of codes; 0 when no code of the framework is involved. */
    this.code = more.code ?? 0;
    /** Its name, such as `NO_PROVIDER`; empty when no code of the framework is involved. */
    this.codeName = more.codeName ?? "";
    /** The module and its own number, when the game itself said no. */
    this.game = more.game;
    /** The name of the game's code, such as `NO_GOLD`; empty unless its module lists it in `errors(…)`. */
    this.gameName = more.gameName ?? "";
    /** @type {Retry} */
    this.retry = more.retry ?? "never";
    /** How long to wait before a retry: the time in the reply, if it has one, or else the code's default. */
    this.retryAfterMs = more.retryAfterMs ?? 0;
  }

  /**
   * Returns whether the game refused with this code of the generated module: `error.is(errors.Bank.NO_GOLD)`.
   * @param {{ readonly module: number, readonly code: number }} code
   */
  is({ module, code }) {
    return this.game?.module === module && this.game.code === code;
  }
}

/** The tagged field of a refusal's body that names the game's code. */
const NAME_FIELD = 4095;
/** The one with the message and the line of a script's mistake, during development. */
const MISTAKE_FIELD = 4094;

/** Returns a text in a refusal's body, or "" if there is no valid one. @param {Uint8Array} body @param {number} field */
function textIn(body, field) {
  try {
    const bytes = decodeTagged(body).get(field);
    return bytes instanceof Uint8Array ? text(bytes) : "";
  } catch (error) {
    if (error instanceof BadBytes) return "";
    throw error;
  }
}

/** Returns the name in a refusal's body, or "" if there is no valid one. @param {Uint8Array} body */
function nameIn(body) {
  const name = textIn(body, NAME_FIELD);
  return /^\w{1,64}$/.test(name) ? name : "";
}

/** The tagged field of a refusal's body that has the retry time, and that time's limit. */
const [RETRY_FIELD, RETRY_MAX_MS] = [2, 60_000];

/** Returns the retry time in a refusal's body, or 0 if there is no valid one. @param {Uint8Array} body */
function retryIn(body) {
  try {
    const ms = decodeTagged(body).get(RETRY_FIELD);
    return typeof ms === "bigint" && ms > 0n ? Math.min(Number(ms), RETRY_MAX_MS) : 0;
  } catch (error) {
    if (error instanceof BadBytes) return 0;
    throw error;
  }
}

/** @typedef {Record<string, Record<string, { module: number, code: number, name: string, text: string }>>} GameErrors */

/** The result of the kit's RATE_LIMITED, the only code of a game after which a retry helps. */
const KIT_RATE_LIMITED = (11_200n << 32n) | 1_120_002n;
/** @type {{ retry: Retry, retryAfterMs: number }} */
const LATER = { retry: "after", retryAfterMs: 1000 };

/** @param {bigint} result not 0 @param {Uint8Array} [body] @param {GameErrors} [errors] @returns {LinksteadError} */
function refusal(result, body, errors = {}) {
  const module = Number(result >> 32n);
  if (module > 0) {
    const number = Number(BigInt.asIntN(32, result));
    const all = Object.values(errors).flatMap((codes) => Object.values(codes));
    const listed = all.find((it) => it.module === module && it.code === number);
    const gameName = (body && nameIn(body)) || listed?.name || "";
    const message = listed?.text || `${gameName && `${gameName}: `}module ${module} refuses with its code ${number}`;
    const retry = result === KIT_RATE_LIMITED ? LATER : {};
    return new LinksteadError("refused", message, { game: { module, code: number }, gameName, ...retry });
  }
  const row = CODES.find((code) => BigInt(code.result) === result);
  if (!row) return new LinksteadError("refused", `refused with the unknown code ${result}`);
  const { number, name, what, remedy, retry, retryAfterMs } = row;
  const mistake = name === "EXCEPTION" && body && textIn(body, MISTAKE_FIELD);
  return new LinksteadError("refused", `${name} (${number}): ${mistake || `${what}; ${remedy}`}`, {
    code: number,
    codeName: name,
    retry,
    retryAfterMs: (retry === "after" && body && retryIn(body)) || retryAfterMs,
  });
}

/**
 * Why a connection ended.
 *
 * | kind | is |
 * |---|---|
 * | `by_us` | `close()` was called |
 * | `by_server` | it closed without a word |
 * | `reported` | it said why: `code`, `name`, `text` |
 * | `refused` | the login was refused: `code`, `name` |
 * | `silent` | nothing was heard, keep-alives were not answered |
 * | `broken` | the network |
 * | `bad_bytes` | it sent what this wire doesn't know |
 * | `unreachable`, `connect_timeout` | the dial failed, or the login took too long |
 * | `no_token` | `token()` failed or has none, or the storage of `login` or `randomBytes()` failed |
 *
 * @typedef {object} Cause
 * @property {"by_us" | "by_server" | "reported" | "refused" | "silent" | "broken" | "bad_bytes" | "unreachable"
 *   | "connect_timeout" | "no_token"} kind
 * @property {number} code in the registry of codes, or the game's own when the game ended it; 0 is none
 * @property {string} name the code's name; empty when there is none
 * @property {string} text for people
 * @property {Retry} retry whether connecting again can help
 * @property {number} retryAfterMs
 * @property {string} [reason] the server's own text, such as an operator's reason for a kick
 * @property {{ module: number, code: number }} [game] set if the game refused the login with a code of its own
 * @property {string} [gameName] the name of that code
 * @property {Ban} [ban] set if the account is banned
 */

/**
 * @typedef {object} Ban
 * @property {string} reason the operator's text for the player
 * @property {Date | null} until the end of the ban; null if it is permanent
 */

/** @type {(kind: Cause["kind"], text: string, retry: Retry, more?: Partial<Cause>) => Cause} */
const cause = (kind, text, retry, more) => ({ kind, code: 0, name: "", text, retry, retryAfterMs: 0, ...more });

/**
 * What the server says went wrong outside any request. The connection may live on.
 * @typedef {object} Report
 * @property {number} from 0 the gateway, 1 a provider, 2 a dynamic module that is bound to nobody
 * @property {number} code from the gateway a number of the registry; from a provider the game's own, or KICKED
 * @property {string} name the code's name when it is the framework's
 * @property {string} text
 * @property {Ban} [ban] set if the report has the fields of a ban
 */

/** @type {(report: Report) => Cause} */
function reported(report) {
  const row = report.name ? findCode(report.code) : undefined;
  const reason = report.text === report.name ? "" : report.text;
  const advice = row && `${row.what}${reason && ` (${reason})`}; ${row.remedy}`;
  const words = advice || reason || `the game's code ${report.code}`;
  const { code: number, name } = report;
  const text = `ended by the server: ${name ? `${name} (${number}): ` : ""}${words}`;
  const retryAfterMs = row?.retryAfterMs ?? 0;
  const details = { ...(reason && { reason }), ...(report.ban && { ban: report.ban }) };
  return cause("reported", text, row?.retry ?? "never", { code: number, name, retryAfterMs, ...details });
}

// ---- 3. Bytes -------------------------------------------------------------------------------------------------------

/** Bytes that can't be read. Never leaves this file. */
class BadBytes extends Error {}

const utf8 = utf8Decoder(true);
const utf8Lossy = utf8Decoder(false);
const utf8Encoder = typeof TextEncoder === "function" ? new TextEncoder() : { encode: encodeUtf8 };

/** @param {boolean} fatal @returns {{ decode(bytes: Uint8Array): string }} */
function utf8Decoder(fatal) {
  try {
    return new TextDecoder("utf-8", { fatal, ignoreBOM: true });
  } catch {
    // The class is missing, or is a substitute that rejects these options.
    return { decode: (bytes) => decodeUtf8(bytes, fatal) };
  }
}

/** Decodes as `TextDecoder` does. @param {Uint8Array} bytes @param {boolean} fatal */
function decodeUtf8(bytes, fatal) {
  let decoded = "";
  for (let at = 0; at < bytes.length; ) {
    const lead = bytes[at++];
    let point = lead;
    if (lead >= 0x80) {
      let missing = lead < 0xc2 || lead > 0xf4 ? -1 : lead < 0xe0 ? 1 : lead < 0xf0 ? 2 : 3;
      // The second byte's range excludes overlong forms, surrogates and points above U+10FFFF.
      let least = lead === 0xe0 ? 0xa0 : lead === 0xf0 ? 0x90 : 0x80;
      let most = lead === 0xed ? 0x9f : lead === 0xf4 ? 0x8f : 0xbf;
      for (point &= 0x3f >> missing; missing > 0 && bytes[at] >= least && bytes[at] <= most; missing--) {
        point = (point << 6) | (bytes[at++] & 0x3f);
        least = 0x80;
        most = 0xbf;
      }
      if (missing !== 0 && fatal) throw new TypeError("the bytes are not UTF-8");
      if (missing !== 0) point = 0xfffd;
    }
    decoded += String.fromCodePoint(point);
  }
  return decoded;
}

/** Encodes as `TextEncoder` does. @param {string} string */
function encodeUtf8(string) {
  const bytes = new Uint8Array(string.length * 3);
  let at = 0;
  for (const character of string) {
    let point = /** @type {number} */ (character.codePointAt(0));
    if (point >= 0xd800 && point <= 0xdfff) point = 0xfffd;
    let more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x1_0000 ? 2 : 3;
    bytes[at++] = more === 0 ? point : (0xff80 >> more) | (point >> (6 * more));
    while (more-- > 0) bytes[at++] = 0x80 | ((point >> (6 * more)) & 0x3f);
  }
  return bytes.slice(0, at);
}

const NUMBER_BYTES = new DataView(new ArrayBuffer(8));

/** Reads from the front of bytes that it does not own. Throws BadBytes at their end, never reads beyond it. */
class Reader {
  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.bytes = bytes;
    this.at = 0;
    this.end = bytes.length;
    /** The halves of the last varint. */
    this.low = 0;
    this.high = 0;
  }

  get done() {
    return this.at >= this.end;
  }

  u8() {
    if (this.at >= this.end) throw new BadBytes("the bytes end too early");
    return this.bytes[this.at++];
  }

  /** A view of the next bytes; whoever keeps it copies it. @param {number} count */
  take(count) {
    if (count > this.end - this.at) throw new BadBytes("the bytes end too early");
    this.at += count;
    return this.bytes.subarray(this.at - count, this.at);
  }

  /** Returns up to 8 bytes, which the next call replaces. A new view for each number would be slow. @param {number} count */
  view(count) {
    for (let at = 0; at < count; at++) NUMBER_BYTES.setUint8(at, this.u8());
    return NUMBER_BYTES;
  }

  /** The ancestor's signed number: its length stands in the first byte, the rest is big-endian. @returns {bigint} */
  long() {
    const first = this.u8();
    // A negative number is the bitwise complement of a non-negative one, length prefix included.
    const flip = first & 0x80 ? 0xff : 0;
    const lead = first ^ flip;
    let more = 7;
    let mask = 0;
    if (lead < 0x40) [more, mask] = [0, 0x3f];
    else if (lead < 0x60) [more, mask] = [1, 0x1f];
    else if (lead < 0x70) [more, mask] = [2, 0x0f];
    else if (lead < 0x78) [more, mask] = [3, 0x07];
    else if (lead < 0x7c) [more, mask] = [4, 0x03];
    else if (lead < 0x7e) [more, mask] = [5, 0x01];
    else if (lead === 0x7e) more = 6;
    else if (this.at >= this.end) throw new BadBytes("the bytes end too early");
    else if ((this.bytes[this.at] ^ flip) & 0x80) more = 8;
    let value = BigInt(lead & mask);
    for (const byte of this.take(more)) value = (value << 8n) | BigInt(byte ^ flip);
    if (more === 8) value &= 0x7fff_ffff_ffff_ffffn;
    return flip ? ~value : value;
  }

  /** The ancestor's unsigned 32-bit number. */
  uint() {
    const first = this.u8();
    let [more, mask] = [4, 0];
    if (first < 0x80) [more, mask] = [0, 0x7f];
    else if (first < 0xc0) [more, mask] = [1, 0x3f];
    else if (first < 0xe0) [more, mask] = [2, 0x1f];
    else if (first < 0xf0) [more, mask] = [3, 0x0f];
    let value = first & mask;
    for (const byte of this.take(more)) value = value * 256 + byte;
    return value;
  }

  /** A protobuf varint, into `low` and `high`. */
  varint() {
    this.low = 0;
    this.high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = this.u8();
      const bits = byte & 0x7f;
      if (shift === 63 && byte > 1) break;
      if (shift < 28) this.low |= bits << shift;
      else if (shift === 28) {
        this.low |= bits << 28;
        this.high |= bits >> 4;
      } else this.high |= bits << (shift - 32);
      if (byte < 0x80) {
        this.low >>>= 0;
        this.high >>>= 0;
        return;
      }
    }
    throw new BadBytes("a number has more than 64 bits");
  }

  /** A protobuf varint of 64 bits. @returns {bigint} */
  varint64() {
    this.varint();
    return this.high === 0 ? BigInt(this.low) : (BigInt(this.high) << 32n) | BigInt(this.low);
  }

  /** The length in front of a string, bytes or a message. */
  length() {
    this.varint();
    if (this.high !== 0 || this.low > this.end - this.at) throw new BadBytes("the bytes end too early");
    return this.low;
  }
}

/** Grows as it is written to. */
class Writer {
  constructor() {
    this.buffer = new Uint8Array(64);
    this.at = 0;
  }

  /** @param {number} count @returns {number} where it begins */
  room(count) {
    const need = this.at + count;
    if (need > this.buffer.length) {
      const larger = new Uint8Array(Math.max(need, this.buffer.length * 2));
      larger.set(this.buffer);
      this.buffer = larger;
    }
    this.at = need;
    return need - count;
  }

  /** @param {number} byte */
  u8(byte) {
    const at = this.room(1);
    this.buffer[at] = byte;
  }

  /** @param {Uint8Array | readonly number[]} bytes */
  bytes(bytes) {
    const at = this.room(bytes.length);
    this.buffer.set(bytes, at);
  }

  /** @param {number} count */
  view(count) {
    const at = this.room(count);
    return new DataView(this.buffer.buffer, at, count);
  }

  /** The counterpart of `Reader.long`. @param {bigint} value of 64 bits */
  long(value) {
    const flip = value < 0n ? 0xff : 0;
    const magnitude = value < 0n ? ~value : value;
    const limits = [6n, 13n, 20n, 27n, 34n, 41n, 48n, 55n];
    const prefixes = [0x00, 0x40, 0x60, 0x70, 0x78, 0x7c, 0x7e, 0x7f, 0x7f];
    let more = limits.findIndex((bits) => magnitude < 1n << bits);
    if (more < 0) more = 8;
    const bytes = [];
    for (let i = more; i >= 0; i--) bytes.push(Number((magnitude >> BigInt(8 * i)) & 0xffn));
    if (more === 8) {
      bytes[0] = 0;
      bytes[1] |= 0x80;
    }
    bytes[0] |= prefixes[more];
    this.bytes(bytes.map((byte) => byte ^ flip));
  }

  /** The counterpart of `Reader.uint`. @param {number} value below 2^32 */
  uint(value) {
    if (value < 0x80) this.u8(value);
    else if (value < 0x4000) this.bytes([0x80 | (value >> 8), value & 0xff]);
    else if (value < 0x20_0000) this.bytes([0xc0 | (value >> 16), (value >> 8) & 0xff, value & 0xff]);
    else if (value < 0x1000_0000) this.view(4).setUint32(0, (0xe000_0000 | value) >>> 0);
    else {
      this.u8(0xf0);
      this.view(4).setUint32(0, value);
    }
  }

  /** A protobuf varint. @param {number} value below 2^32 */
  varint(value) {
    while (value > 0x7f) {
      this.u8((value & 0x7f) | 0x80);
      value >>>= 7;
    }
    this.u8(value);
  }

  /** A protobuf varint of 64 bits. @param {bigint} value */
  varint64(value) {
    let rest = BigInt.asUintN(64, value);
    while (rest > 0x7fn) {
      this.u8(Number(rest & 0x7fn) | 0x80);
      rest >>= 7n;
    }
    this.u8(Number(rest));
  }

  finish() {
    return this.buffer.slice(0, this.at);
  }
}

// ---- 4. Frames ------------------------------------------------------------------------------------------------------

const HEADER_BYTES = 12;
/** The largest payload that a gateway may send: docs/reference/wire.md. */
const PAYLOAD_BYTES_CEILING = 2 * 1024 * 1024;
const RESPONSE = 0;
const REQUEST = 1;
const ONE_WAY = 2;
const CODE_PRESENT = 0x20;

/** @typedef {{ module: number, protocol: number }} TypeId */
/** @typedef {TypeId & { payload: Uint8Array }} Frame */
/** @typedef {{ family: number, code: bigint, session: bigint, body: Uint8Array }} Payload */

const SERVER_HELLO = { module: 0, protocol: -2018202792 };
const KEEP_ALIVE = { module: 0, protocol: -183352608 };
const AUTH = { module: 10000, protocol: -997899722 };
const REPORT_ERROR = { module: 11011, protocol: 918874807 };
/** The result that says UNKNOWN_PROTOCOL. */
const UNKNOWN_PROTOCOL = -231n;
/** The number that says it. */
const KICKED = 118;

/** @type {(a: TypeId, b: TypeId) => boolean} */
const same = (a, b) => a.module === b.module && a.protocol === b.protocol;

/**
 * @param {TypeId} type @param {number} family @param {bigint} session @param {Uint8Array} body @param {bigint} [code]
 * @returns {Uint8Array<ArrayBuffer>} a whole frame
 */
function encodeFrame({ module, protocol }, family, session, body, code = 0n) {
  const out = new Writer();
  out.room(HEADER_BYTES);
  out.u8(code === 0n ? family : family | CODE_PRESENT);
  if (code !== 0n) out.long(code);
  if (family !== ONE_WAY) out.long(session);
  out.bytes(body);
  const frame = out.finish();
  const header = new DataView(frame.buffer);
  header.setInt32(0, module, true);
  header.setInt32(4, protocol, true);
  header.setUint32(8, frame.length - HEADER_BYTES, true);
  return frame;
}

/** @param {Uint8Array} bytes @returns {Payload} */
function decodePayload(bytes) {
  const reader = new Reader(bytes);
  const first = reader.u8();
  const family = first & ~CODE_PRESENT;
  if (family > ONE_WAY) throw new BadBytes(`a payload begins with ${first}, which names no family of this wire`);
  const code = first & CODE_PRESENT ? reader.long() : 0n;
  const session = family === ONE_WAY ? 0n : reader.long();
  return { family, code, session, body: bytes.subarray(reader.at) };
}

/** Puts the byte stream that comes in pieces together to frames. Holds at most one frame and one piece. */
class Inbox {
  constructor() {
    /** @type {Uint8Array} */
    this.buffer = new Uint8Array(0);
    this.start = 0;
    this.end = 0;
  }

  /** @param {Uint8Array} piece */
  push(piece) {
    if (this.start === this.end) {
      // The usual case, whole frames in one piece, is read in place.
      [this.buffer, this.start, this.end] = [piece, 0, piece.length];
      return;
    }
    const waiting = this.end - this.start;
    const need = waiting + piece.length;
    // Frames given out are views of a buffer, so a buffer is never written to where it was read.
    if (this.end + piece.length > this.buffer.length) {
      const larger = new Uint8Array(Math.max(need, Math.min(need * 2, HEADER_BYTES + PAYLOAD_BYTES_CEILING)));
      larger.set(this.buffer.subarray(this.start, this.end));
      [this.buffer, this.start, this.end] = [larger, 0, waiting];
    }
    this.buffer.set(piece, this.end);
    this.end += piece.length;
  }

  /** The next whole frame, or null. Judges an announced size before the payload has come. @returns {Frame | null} */
  next() {
    const waiting = this.end - this.start;
    if (waiting < HEADER_BYTES) return null;
    const header = new DataView(this.buffer.buffer, this.buffer.byteOffset + this.start, HEADER_BYTES);
    const size = header.getUint32(8, true);
    if (size === 0) throw new BadBytes("a frame announces no payload");
    if (size > PAYLOAD_BYTES_CEILING) {
      throw new BadBytes(`a frame announces ${size} payload bytes, more than the ${PAYLOAD_BYTES_CEILING} allowed`);
    }
    if (waiting < HEADER_BYTES + size) return null;
    const from = this.start + HEADER_BYTES;
    this.start = from + size;
    const payload = this.buffer.subarray(from, this.start);
    return { module: header.getInt32(0, true), protocol: header.getInt32(4, true), payload };
  }
}

// ---- 5. Tagged fields: the ancestor's encoding, of Auth and ReportError only ----------------------------------------

const TAGGED_DEPTH_MAX = 32;

/** @param {Uint8Array} body @returns {Map<number, bigint | Uint8Array>} its integers and byte strings */
function decodeTagged(body) {
  const reader = new Reader(body);
  const fields = new Map();
  const at = { id: 0 };
  for (let kind = tag(reader, at); kind !== null; kind = tag(reader, at)) {
    if (kind === 0) fields.set(at.id, reader.long());
    else if (kind === 3) fields.set(at.id, reader.take(reader.uint()));
    else skipTagged(reader, kind, 0);
  }
  return fields;
}

/** @type {(reader: Reader, at: { id: number }) => number | null} */
function tag(reader, at) {
  const first = reader.u8();
  if (first === 0) return null;
  at.id += first >> 4 === 15 ? reader.uint() + 15 : first >> 4;
  return first & 15;
}

/** @type {(reader: Reader, kind: number, depth: number) => void} */
function skipTagged(reader, kind, depth) {
  if (depth > TAGGED_DEPTH_MAX) throw new BadBytes("fields are nested too deep");
  const sizes = /** @type {Record<number, number>} */ ({ 1: 4, 2: 8, 8: 8, 10: 12, 12: 16 });
  if (kind === 0) reader.long();
  else if (kind in sizes) reader.take(sizes[kind]);
  else if (kind === 3) reader.take(reader.uint());
  else if (kind === 4) {
    const head = reader.u8();
    const count = head >> 4 === 15 ? reader.uint() + 15 : head >> 4;
    for (let i = 0; i < count; i++) skipTagged(reader, head & 15, depth + 1);
  } else if (kind === 5) {
    const kinds = reader.u8();
    for (let i = reader.uint(); i > 0; i--) {
      skipTagged(reader, kinds >> 4, depth + 1);
      skipTagged(reader, kinds & 15, depth + 1);
    }
  } else if (kind === 6 || kind === 7) {
    if (kind === 7) reader.long();
    const at = { id: 0 };
    for (let inner = tag(reader, at); inner !== null; inner = tag(reader, at)) skipTagged(reader, inner, depth + 1);
  } else if (kind === 9 || kind === 11) {
    for (let i = kind === 9 ? 2 : 3; i > 0; i--) reader.long();
  } else throw new BadBytes(`a field has the unknown kind ${kind}`);
}

/** @param {readonly Uint8Array[]} fields 1, 2, … ; empty ones are left out @returns {Uint8Array} */
function encodeTagged(fields) {
  const out = new Writer();
  let last = 0;
  fields.forEach((field, index) => {
    if (field.length === 0) return;
    out.u8(((index + 1 - last) << 4) | 3);
    out.uint(field.length);
    out.bytes(field);
    last = index + 1;
  });
  out.u8(0);
  return out.finish();
}

/** @param {Uint8Array} body @returns {Report} */
function decodeReport(body) {
  const fields = decodeTagged(body);
  const number = (/** @type {number} */ id) => {
    const value = fields.get(id);
    return typeof value === "bigint" ? Number(value) : 0;
  };
  const text = fields.get(3);
  const [from, code] = [number(1), number(2)];
  // A game's kick carries the game's own code; only an operator's carries the framework's.
  const ours = from === 0 || code === KICKED;
  const ban = code === KICKED ? decodeBan(number(14), fields.get(15)) : null;
  return {
    from,
    code,
    name: (ours && findCode(code)?.name) || "",
    text: text instanceof Uint8Array ? utf8Lossy.decode(text) : "",
    ...(ban && { ban }),
  };
}

/** The end of a permanent ban, and the latest end of another, in seconds since 1970. */
const BAN_PERMANENT = -1;
const BAN_UNTIL_MAX = 253_402_300_799;

/** Returns the ban in a report's fields, if it has a valid end. @type {(until: number, reason: unknown) => Ban | null} */
function decodeBan(until, reason) {
  if (until !== BAN_PERMANENT && (until < 1 || until > BAN_UNTIL_MAX)) return null;

  return {
    reason: reason instanceof Uint8Array ? utf8Lossy.decode(reason) : "",
    until: until === BAN_PERMANENT ? null : new Date(until * 1000),
  };
}

// ---- 6. Messages: protobuf, for types that a generator has written --------------------------------------------------

/**
 * @typedef {"int32" | "int64" | "uint32" | "uint64" | "sint32" | "sint64" | "fixed32" | "fixed64" | "sfixed32"
 *   | "sfixed64" | "float" | "double" | "bool" | "string" | "bytes" | "enum"} ScalarKind
 */

/**
 * One field. `optional`: it may be absent, and is then undefined. `oneof`: at most one of the group is present.
 * `entry`: a map of these two; it is a JS Map.
 * @typedef {object} Field
 * @property {number} tag
 * @property {string} name
 * @property {ScalarKind | "message" | "map"} kind
 * @property {boolean} [repeated]
 * @property {boolean} [packed]
 * @property {boolean} [optional]
 * @property {string} [oneof]
 * @property {() => MessageType<any>} [type]
 * @property {readonly [Field, Field]} [entry]
 */

/**
 * The shape of a message.
 * @template [T=any]
 * @typedef {{ readonly name: string, readonly fields: readonly Field[], readonly of?: T }} MessageType
 */

/**
 * What a message may be made from: fields that are left out have their default.
 * @template T
 * @typedef {T extends Uint8Array | bigint | ReadonlyMap<any, any> ? T
 *   : T extends readonly (infer E)[] ? readonly Input<E>[]
 *   : T extends object ? { readonly [K in keyof T]?: Input<T[K]> } : T} Input
 */

/**
 * A request that is answered. `once` is the tag of the request's id field, if its handler has `once`.
 * @template [Q=any]
 * @template [A=any]
 * @typedef {TypeId & { readonly name: string, readonly request: MessageType<Q>,
 *   readonly reply: MessageType<A> | null, readonly once?: number }} Rpc
 */

/**
 * A message that nobody answers.
 * @template [Q=any]
 * @typedef {TypeId & { readonly name: string, readonly notify: MessageType<Q> }} Notify
 */

/**
 * A message that providers send unasked.
 * @template [T=any]
 * @typedef {TypeId & { readonly name: string, readonly push: MessageType<T> }} Push
 */

/** As the providers' library. */
const MESSAGE_DEPTH_MAX = 100;

/** @type {Readonly<Record<string, number>>} */
const WIRE_TYPES = Object.freeze({
  ...{ int32: 0, int64: 0, uint32: 0, uint64: 0, sint32: 0, sint64: 0, bool: 0, enum: 0 },
  ...{ fixed64: 1, sfixed64: 1, double: 1, fixed32: 5, sfixed32: 5, float: 5 },
  ...{ string: 2, bytes: 2, message: 2, map: 2 },
});

/**
 * Which values a kind of number takes.
 * @type {Readonly<Record<string, readonly [number | bigint, number | bigint]>>}
 */
const RANGES = (() => {
  const [i32, u32] = [[-0x8000_0000, 0x7fff_ffff], [0, 0xffff_ffff]];
  const [i64, u64] = [[-(1n << 63n), (1n << 63n) - 1n], [0n, (1n << 64n) - 1n]];
  const ranges = { int32: i32, sint32: i32, sfixed32: i32, enum: i32, uint32: u32, fixed32: u32 };
  return /** @type {any} */ ({ ...ranges, int64: i64, sint64: i64, sfixed64: i64, uint64: u64, fixed64: u64 });
})();

/**
 * @template T
 * @param {MessageType<T>} type
 * @param {Input<T>} value
 * @returns {Uint8Array}
 * @throws {LinksteadError} `bad_message`, naming the field
 */
export function encodeMessage(type, value) {
  const out = new Writer();
  writeMessage(out, type, value, type.name, 0);
  return out.finish();
}

/** @type {(at: string, what: string) => LinksteadError} */
const badMessage = (at, what) => new LinksteadError("bad_message", `${at} ${what}; nothing was sent`);

/** @type {(out: Writer, type: MessageType, value: any, at: string, depth: number) => void} */
function writeMessage(out, type, value, at, depth) {
  if (depth > MESSAGE_DEPTH_MAX) throw badMessage(at, `is nested more than ${MESSAGE_DEPTH_MAX} deep`);
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw badMessage(at, "must be an object");
  const names = type.fields.map((field) => field.name);
  const unknown = Object.keys(value).find((name) => !names.includes(name));
  if (unknown) throw badMessage(at, `has no field ${unknown}; it has ${names.join(", ") || "none"}`);
  /** @type {Map<string, string>} */
  const chosen = new Map();
  for (const field of type.fields) {
    const given = value[field.name];
    // Every object inherits functions such as `constructor`, which may also be the name of a field.
    if (given === undefined || (typeof given === "function" && field.name in Object.prototype)) continue;
    if (field.oneof) {
      const other = chosen.get(field.oneof);
      if (other) throw badMessage(at, `has both ${other} and ${field.name}, of which at most one may be there`);
      chosen.set(field.oneof, field.name);
    }
    writeField(out, field, given, `${at}.${field.name}`, depth);
  }
}

/** @type {(out: Writer, field: Field, value: any, at: string, depth: number) => void} */
function writeField(out, field, value, at, depth) {
  const key = (field.tag << 3) | WIRE_TYPES[field.kind];
  if (field.kind === "map") {
    if (!(value instanceof Map)) throw badMessage(at, "must be a Map");
    const fields = /** @type {readonly [Field, Field]} */ (field.entry);
    for (const [k, v] of value) {
      const entry = new Writer();
      writeMessage(entry, { name: at, fields }, { key: k, value: v }, at, depth + 1);
      out.varint(key >>> 0);
      writeBytes(out, entry.finish());
    }
  } else if (field.repeated) {
    if (!Array.isArray(value)) throw badMessage(at, "must be an array");
    if (field.packed && value.length > 0) {
      const packed = new Writer();
      for (const one of value) writeValue(packed, field, one, at, depth);
      out.varint(((field.tag << 3) | 2) >>> 0);
      writeBytes(out, packed.finish());
      return;
    }
    for (const one of value) {
      out.varint(key >>> 0);
      writeValue(out, field, one, at, depth);
    }
  } else if (field.optional || field.kind === "message" || !isDefault(field, value, at)) {
    out.varint(key >>> 0);
    writeValue(out, field, value, at, depth);
  }
}

/** Also refuses a default of the wrong type. @type {(field: Field, value: any, at: string) => boolean} */
function isDefault(field, value, at) {
  check(field.kind, value, at);
  return field.kind === "bytes" ? value.length === 0 : value === zero(field.kind) || value === "" || value === false;
}

/** @type {(kind: string, value: any, at: string) => void} */
function check(kind, value, at) {
  const range = RANGES[kind];
  if (range) {
    const wants = typeof range[0];
    const whole = typeof value === wants && (wants === "bigint" || Number.isInteger(value));
    if (!whole) throw badMessage(at, wants === "bigint" ? "must be a BigInt" : "must be a whole number");
    if (value < range[0] || value > range[1]) throw badMessage(at, `must be between ${range[0]} and ${range[1]}`);
  } else if (kind === "bool" && typeof value !== "boolean") throw badMessage(at, "must be true or false");
  else if (kind === "float" || kind === "double") {
    if (typeof value !== "number") throw badMessage(at, "must be a number");
  } else if (kind === "bytes" && !(value instanceof Uint8Array)) throw badMessage(at, "must be a Uint8Array");
  else if (kind === "string") {
    if (typeof value !== "string") throw badMessage(at, "must be a string");
    // Encoding would quietly replace it.
    if (/[\ud800-\udfff]/u.test(value)) throw badMessage(at, "holds half of a character");
  }
}

/** @type {(out: Writer, bytes: Uint8Array) => void} */
function writeBytes(out, bytes) {
  out.varint(bytes.length);
  out.bytes(bytes);
}

/** @type {(out: Writer, field: Field, value: any, at: string, depth: number) => void} */
function writeValue(out, field, value, at, depth) {
  check(field.kind, value, at);
  switch (field.kind) {
    case "message": {
      const inner = new Writer();
      const type = /** @type {() => MessageType} */ (field.type)();
      writeMessage(inner, type, value, at, depth + 1);
      return writeBytes(out, inner.finish());
    }
    case "string":
      return writeBytes(out, utf8Encoder.encode(value));
    case "bytes":
      return writeBytes(out, value);
    case "bool":
      return out.u8(value ? 1 : 0);
    case "uint32":
      return out.varint(value);
    case "int32":
    case "enum":
      return value < 0 ? out.varint64(BigInt(value)) : out.varint(value);
    case "sint32":
      return out.varint(((value << 1) ^ (value >> 31)) >>> 0);
    case "sint64":
      return out.varint64((value << 1n) ^ (value >> 63n));
    case "int64":
    case "uint64":
      return out.varint64(value);
    case "fixed32":
      return out.view(4).setUint32(0, value, true);
    case "sfixed32":
      return out.view(4).setInt32(0, value, true);
    case "float":
      return out.view(4).setFloat32(0, value, true);
    case "double":
      return out.view(8).setFloat64(0, value, true);
    case "fixed64":
      return out.view(8).setBigUint64(0, value, true);
    case "sfixed64":
      return out.view(8).setBigInt64(0, value, true);
    default:
      throw badMessage(at, `has the unknown kind ${field.kind}`);
  }
}

/** @type {(kind: string) => any} */
function zero(kind) {
  if (kind === "string") return "";
  if (kind === "bytes") return new Uint8Array(0);
  if (kind === "bool") return false;
  return typeof RANGES[kind]?.[0] === "bigint" ? 0n : 0;
}

/**
 * @template T
 * @param {MessageType<T>} type
 * @param {Uint8Array} bytes
 * @returns {T}
 * @throws {LinksteadError} `bad_reply` when they are no such message
 */
export function decodeMessage(type, bytes) {
  try {
    return /** @type {T} */ (readMessage(new Reader(bytes), type, defaults(type), 0));
  } catch (error) {
    if (!(error instanceof BadBytes)) throw error;
    throw new LinksteadError("bad_reply", `${type.name} can't be read: ${error.message}`, { retry: "unknown" });
  }
}

/** An absent field must still hide an inherited function of its name. @type {(value: any, name: string) => void} */
function unset(value, name) {
  if (name in Object.prototype) value[name] = undefined;
  else delete value[name];
}

/** @type {(type: MessageType) => any} */
function defaults(type) {
  /** @type {any} */
  const value = {};
  for (const field of type.fields) {
    if (field.kind === "map") value[field.name] = new Map();
    else if (field.repeated) value[field.name] = [];
    else if (!field.optional && field.kind !== "message") value[field.name] = zero(field.kind);
    else if (field.name in value) unset(value, field.name);
  }
  return value;
}

/**
 * Fills `value` to the end of the bytes.
 * @type {(reader: Reader, type: MessageType, value: any, depth: number) => any}
 */
function readMessage(reader, type, value, depth) {
  if (depth > MESSAGE_DEPTH_MAX) throw new BadBytes(`messages are nested more than ${MESSAGE_DEPTH_MAX} deep`);
  while (!reader.done) {
    const [tag, wire] = readKey(reader);
    const field = type.fields.find((field) => field.tag === tag);
    if (field) readField(reader, type, field, wire, value, depth);
    else skip(reader, tag, wire, depth);
  }
  return value;
}

/** @type {(reader: Reader) => [number, number]} */
function readKey(reader) {
  reader.varint();
  const [tag, wire] = [reader.low >>> 3, reader.low & 7];
  if (reader.high !== 0 || tag === 0) throw new BadBytes("a field has an impossible number");
  return [tag, wire];
}

/** @type {(reader: Reader, type: MessageType, field: Field, wire: number, value: any, depth: number) => void} */
function readField(reader, type, field, wire, value, depth) {
  const wants = WIRE_TYPES[field.kind];
  const name = field.name;
  if (field.repeated && wire === 2 && wants !== 2) {
    const packed = new Reader(reader.take(reader.length()));
    while (!packed.done) value[name].push(readScalar(packed, field.kind));
    return;
  }
  if (wire !== wants) throw new BadBytes(`field ${name} has wire type ${wire}, not ${wants}`);
  if (field.kind === "map") {
    const fields = /** @type {readonly [Field, Field]} */ (field.entry);
    const inner = { name, fields };
    const entry = readMessage(new Reader(reader.take(reader.length())), inner, defaults(inner), depth + 1);
    const missing = () => defaults(/** @type {() => MessageType} */ (fields[1].type)());
    value[name].set(entry.key, entry.value === undefined ? missing() : entry.value);
    return;
  }
  /** @type {any} */
  let read;
  if (field.kind === "message") {
    const inner = /** @type {() => MessageType} */ (field.type)();
    // A message that comes twice is one message.
    const into = (!field.repeated && value[name]) || defaults(inner);
    read = readMessage(new Reader(reader.take(reader.length())), inner, into, depth + 1);
  } else read = readScalar(reader, field.kind);
  if (field.repeated) return void value[name].push(read);
  if (field.oneof) {
    for (const other of type.fields) if (other.oneof === field.oneof && other !== field) unset(value, other.name);
  }
  value[name] = read;
}

/** @type {(reader: Reader, kind: string) => any} */
function readScalar(reader, kind) {
  switch (kind) {
    case "string":
      return text(reader.take(reader.length()));
    case "bytes":
      return reader.take(reader.length()).slice();
    case "bool":
      reader.varint();
      return reader.low !== 0 || reader.high !== 0;
    case "uint32":
      reader.varint();
      return reader.low;
    case "int32":
    case "enum":
      reader.varint();
      return reader.low | 0;
    case "sint32":
      reader.varint();
      return (reader.low >>> 1) ^ -(reader.low & 1);
    case "uint64":
      return reader.varint64();
    case "int64":
      return BigInt.asIntN(64, reader.varint64());
    case "sint64": {
      const raw = reader.varint64();
      return (raw >> 1n) ^ -(raw & 1n);
    }
    case "fixed32":
      return reader.view(4).getUint32(0, true);
    case "sfixed32":
      return reader.view(4).getInt32(0, true);
    case "float":
      return reader.view(4).getFloat32(0, true);
    case "double":
      return reader.view(8).getFloat64(0, true);
    case "fixed64":
      return reader.view(8).getBigUint64(0, true);
    case "sfixed64":
      return reader.view(8).getBigInt64(0, true);
    default:
      throw new BadBytes(`the unknown kind ${kind}`);
  }
}

/** @type {(bytes: Uint8Array) => string} */
function text(bytes) {
  try {
    return utf8.decode(bytes);
  } catch {
    throw new BadBytes("a string is not UTF-8");
  }
}

/**
 * Passes over a field that the type doesn't have.
 * @type {(reader: Reader, tag: number, wire: number, depth: number) => void}
 */
function skip(reader, tag, wire, depth) {
  if (depth > MESSAGE_DEPTH_MAX) throw new BadBytes(`groups are nested more than ${MESSAGE_DEPTH_MAX} deep`);
  if (wire === 0) reader.varint();
  else if (wire === 1) reader.take(8);
  else if (wire === 2) reader.take(reader.length());
  else if (wire === 5) reader.take(4);
  else if (wire === 3) {
    for (;;) {
      const [inner, kind] = readKey(reader);
      if (kind === 4 && inner === tag) return;
      skip(reader, inner, kind, depth + 1);
    }
  } else throw new BadBytes(`a field has the impossible wire type ${wire}`);
}

// ---- 7. One connection ----------------------------------------------------------------------------------------------

/**
 * A request that waits for its answer.
 * @typedef {object} Waiting
 * @property {(body: Uint8Array) => void} resolve
 * @property {(error: LinksteadError) => void} reject
 * @property {any} timer
 * @property {TypeId} type
 */

/**
 * What a connection tells its client.
 * @typedef {object} Hooks
 * @property {(result: LoginResult | null) => void} opened the login is accepted
 * @property {(queued: Queued) => void} queued
 * @property {(delayMs: number) => void} hint the linkd is draining
 * @property {(type: TypeId, body: Uint8Array) => void} push
 * @property {(report: Report) => void} report
 * @property {(cause: Cause) => void} ended exactly once, last
 */

/** Receives the body of a reply, or its refusal. @typedef {(reply: Uint8Array | LinksteadError) => void} Replied */

const LOST = "the connection ended before the answer; the outcome is unknown";

/** One socket, from its dial to its end. Its requests never outlive it, and a late event of it reaches nobody. */
class Connection {
  /** @param {Settings} settings @param {string} url @param {Stats} stats @param {Hooks} hooks */
  constructor(settings, url, stats, hooks) {
    this.settings = settings;
    this.stats = stats;
    this.hooks = hooks;
    this.inbox = new Inbox();
    this.url = url;
    /** The account that the linkd authenticated. */
    this.account = "";
    this.probe = new Probe(this);
    /** @type {Map<bigint, Waiting>} */
    this.waiting = new Map();
    /** Requests without a timeout, which a move does not wait for. @type {Map<bigint, TypeId & { replied: Replied }>} */
    this.detached = new Map();
    /** The unused request numbers of this login, by module. @type {Map<number, Promise<Range>>} */
    this.ranges = new Map();
    this.session = 0n;
    this.opened = false;
    this.over = false;
    /** The linkd accepted the login with a cluster-wide session. */
    this.hasSession = false;
    /** The server has sent SESSION_REPLACED, so a reconnect would displace the newer login. */
    this.replaced = false;
    /** The Sync that awaits its reply. @type {{ session: bigint, replied: (ok: boolean) => void } | null} */
    this.pendingSync = null;
    this.loggingOut = false;
    /** The client has tried to resume elsewhere, so SESSION_REPLACED here may be the result of that. */
    this.ticketUsed = false;
    [this.hinted, this.notified] = [false, false];
    /** Called when no request is in flight any more. */
    this.onIdle = () => {};
    this.onEnd = () => {};
    /** The report that nothing has followed so far: if the connection ends now, that is why. @type {Report | null} */
    this.lastWords = null;
    [this.heard, this.spoke, this.asked] = [true, true, false];
    this.beat = /** @type {any} */ (undefined);
    /** @type {WebSocket} */
    this.socket = /** @type {WebSocket} */ (settings.socket ? settings.socket(url) : new settings.WebSocket(url));
    this.socket.binaryType = "arraybuffer";
    this.socket.onmessage = ({ data }) => this.#guarded(() => this.#received(data));
    this.socket.onclose = ({ code, reason }) => this.#closed(code, reason);
    // Some runtimes report a failed dial only here, without a close.
    this.socket.onerror = (/** @type {any} */ event) => this.opened || this.#closed(1006, event?.error?.message ?? "");
    const late = `the login took longer than ${settings.connectTimeoutMs} ms`;
    this.dialTimer = setTimeout(() => this.end(cause("connect_timeout", late, "now")), settings.connectTimeoutMs);
  }

  /**
   * Logs in, or resumes `session`, as soon as the socket is open. `follows` is a session that could not be resumed.
   * @type {(token: string | Uint8Array, session: Session | null, follows?: bigint) => void}
   */
  logIn(token, session, follows) {
    const { version, queueToken } = this.settings;
    const account = session?.account || this.settings.account;
    const options = loginOptions(this.settings, session, follows);
    const fields = [account, token, version].map((text) => (typeof text === "string" ? utf8Encoder.encode(text) : text));
    const send = () => this.#guarded(() => {
      const session = ++this.session;
      const answered = (/** @type {Uint8Array} */ body) => {
        const result = loginResult(body);
        this.hasSession = result !== null;
        this.account = result?.account || accountIn(body) || account;
        clearTimeout(this.dialTimer);
        this.opened = true;
        this.beat = setInterval(() => this.#guarded(() => this.#keepAlive()), this.settings.keepAliveMs);
        this.hooks.opened(result);
      };
      const refused = (/** @type {LinksteadError} */ error) => {
        // Either the answer says no, or the connection has ended already and then this changes nothing.
        const more = { code: error.code, name: error.codeName, retryAfterMs: error.retryAfterMs };
        const game = error.game && { game: error.game, gameName: error.gameName };
        this.end(cause("refused", error.message, error.retry, { ...more, ...game }));
      };
      this.waiting.set(session, { resolve: answered, reject: refused, timer: undefined, type: AUTH });
      this.#write(encodeFrame(AUTH, REQUEST, session, encodeTagged([...fields, queueToken, options])));
    });
    if (this.socket.readyState === 1) send();
    else this.socket.onopen = send;
  }

  /**
   * Returns the result of `work`, or undefined after `ms` or once the connection ends. One caller may wait at a time.
   * @type {<T>(ms: number, work?: Promise<T>) => Promise<T | undefined>}
   */
  within(ms, work) {
    if (this.over) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const done = (/** @type {any} */ value) => (clearTimeout(timer), resolve(value));
      const timer = setTimeout(done, Math.min(ms, 2 ** 31 - 1));
      // A result that arrives in the same event as the end still counts.
      this.onEnd = () => queueMicrotask(() => done(undefined));
      work?.then(done);
    });
  }

  /**
   * Resolves once no request is in flight. A resume would fence the one-way messages that are still on their way, so
   * an empty Sync follows them.
   * @returns {Promise<boolean>} false if that Sync got no reply
   */
  async settled() {
    if (this.waiting.size > 0) await new Promise((resolve) => (this.onIdle = () => resolve(null)));
    if (!this.notified || !this.hasSession) return true;
    const replied = this.request(SYNC, new Uint8Array(0), REPLIES_WAIT_MAX_MS);
    return replied.then(() => true, ({ kind }) => kind === "refused");
  }

  /** Closes after one more round trip, because a closing WebSocket discards the pushes that are on their way. */
  async drain() {
    await this.request(KEEP_ALIVE, new Uint8Array(1), DRAIN_TIMEOUT_MS).catch(() => {});
    this.end(BY_US);
  }

  /** Sends a one-way message. @param {Uint8Array<ArrayBuffer>} frame */
  notify(frame) {
    this.send(frame);
    this.notified = true;
  }

  /** @param {bigint} session */
  #remove(session) {
    this.waiting.delete(session);
    if (this.waiting.size === 0) this.onIdle();
  }

  /** @type {(type: TypeId, body: Uint8Array, timeoutMs: number) => Promise<Uint8Array>} */
  request(type, body, timeoutMs) {
    return new Promise((resolve, reject) => {
      if (this.waiting.size >= this.settings.inFlightMax) {
        throw new LinksteadError("busy", `${this.waiting.size} requests wait already; nothing was sent`, SOON);
      }
      const session = ++this.session;
      this.send(encodeFrame(type, REQUEST, session, body));
      this.probe.start();
      const late = () => {
        this.#remove(session);
        this.probe.start();
        const text = `no answer within ${timeoutMs} ms; the outcome is unknown`;
        reject(new LinksteadError("timeout", text, { retry: "unknown" }));
      };
      this.waiting.set(session, { resolve, reject, timer: setTimeout(late, timeoutMs), type });
    });
  }

  /** @type {(type: TypeId, body: Uint8Array, replied: Replied) => () => void} */
  detachedRequest(type, body, replied) {
    const session = ++this.session;
    this.send(encodeFrame(type, REQUEST, session, body));
    this.probe.start();
    this.detached.set(session, { ...type, replied });
    return () => void this.detached.delete(session);
  }

  /**
   * Sends a Sync, which does not count towards `inFlightMax`. The reply to an earlier one is then ignored.
   * @type {(body: Uint8Array, replied: (ok: boolean) => void) => void}
   */
  sync(body, replied) {
    this.#guarded(() => {
      this.pendingSync = { session: ++this.session, replied };
      this.#write(encodeFrame(SYNC, REQUEST, this.session, body));
      this.probe.start();
    });
  }

  sendKeepAlive() {
    this.#guarded(() => this.#write(encodeFrame(KEEP_ALIVE, REQUEST, ++this.session, new Uint8Array(1))));
  }

  /** Sends Logout. `end` then leaves the socket open briefly: a provider may drop a closed connection's requests. */
  logOut() {
    this.#guarded(() => {
      this.#write(encodeFrame(LOGOUT, REQUEST, ++this.session, new Uint8Array(0)));
      this.loggingOut = true;
    });
  }

  /** Restarts the connect timeout, since the wait in the login queue is progressing. @param {Uint8Array} body */
  #queued(body) {
    const queued = decodeMessage(QUEUED.push, body);
    const waitMs = Math.min(queued.estimatedWaitMs, QUEUE_WAIT_MAX_MS) + this.settings.connectTimeoutMs;
    const late = () => this.end(cause("connect_timeout", `the login queue sent nothing for ${waitMs} ms`, "now"));
    clearTimeout(this.dialTimer);
    this.dialTimer = setTimeout(late, Math.min(waitMs, 2 ** 31 - 1));
    this.hooks.queued(queued);
  }

  /** Saves the secrets at once, since the login may still fail. @param {Uint8Array} body */
  async #issued(body) {
    try {
      await this.settings.login?.accept(body);
    } catch (error) {
      this.end(cause("no_token", `failed to save the login: ${error}`, "never"));
    }
  }

  /** Throws when there is no room, and nothing is sent then. @param {Uint8Array<ArrayBuffer>} frame */
  send(frame) {
    const { outBytesMax } = this.settings;
    checkSize(frame.length - HEADER_BYTES, this.settings);
    // A socket that is closing would throw it away without a word.
    if (this.over || this.socket.readyState !== 1) throw notConnected();
    const queued = this.socket.bufferedAmount;
    if (queued > 0 && queued + frame.length > outBytesMax) {
      throw new LinksteadError("busy", `${queued} bytes wait to be sent already; nothing was sent`, SOON);
    }
    this.#write(frame);
  }

  /** Ends it once and for all. Every request in flight is answered here. @param {Cause} why */
  end(why) {
    if (this.over) return;
    this.over = true;
    if (this.replaced && why.retry !== "never") why = REPLACED;
    clearTimeout(this.dialTimer);
    clearInterval(this.beat);
    this.probe.stop();
    this.socket.onopen = this.socket.onmessage = this.socket.onclose = null;
    try {
      if (this.loggingOut) {
        const timer = setTimeout(() => this.socket.close(), LOGOUT_TIMEOUT_MS);
        this.socket.onclose = () => clearTimeout(timer);
      } else this.socket.close();
    } catch {
      // A socket that can't be closed is closed.
    }
    for (const { reject, timer } of this.waiting.values()) {
      clearTimeout(timer);
      const more = { code: why.kind === "reported" ? why.code : 0, codeName: why.name, cause: why };
      reject(new LinksteadError("lost", `${LOST} (${why.text})`, { ...more, retry: "unknown" }));
    }
    this.waiting.clear();
    this.onEnd();
    this.hooks.ended(why);
  }

  /** @param {Uint8Array<ArrayBuffer>} frame */
  #write(frame) {
    this.spoke = true;
    this.probe.sentBytes += frame.length;
    this.socket.send(frame);
  }

  /** Nothing leaves an event of the socket: what can't be read ends the connection. @param {() => void} work */
  #guarded(work) {
    if (this.over) return;
    try {
      work();
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error);
      const bad = error instanceof BadBytes;
      this.end(
        bad
          ? cause("bad_bytes", `the server sent what this wire doesn't know: ${text}`, "never")
          : cause("broken", `the connection failed: ${text}`, "now"),
      );
    }
  }

  /** @param {unknown} data */
  #received(data) {
    if (!(data instanceof ArrayBuffer)) throw new BadBytes("a text message");
    this.heard = true;
    this.probe.stop();
    this.inbox.push(new Uint8Array(data));
    // A handler may close the client between two frames.
    for (let frame = this.inbox.next(); frame !== null; frame = this.inbox.next()) {
      this.#frame(frame, decodePayload(frame.payload));
      if (this.over) return;
    }
  }

  /** @param {Frame} frame @param {Payload} payload */
  #frame(frame, { family, code, session, body }) {
    this.lastWords = null;
    if (family === RESPONSE) this.#response(frame, code, session, body);
    else if (family === REQUEST) this.#asked(frame, session);
    else if (same(frame, REPORT_ERROR)) {
      const report = decodeReport(body);
      // A provider ends a session with a kick, whose code is otherwise the game's.
      const name = this.hasSession && report.from === 1 ? findCode(report.code)?.name : undefined;
      if (name === "SESSION_REPLACED" || name === "SESSION_ENDED") report.name = name;
      // If another login is the cause, the next resume finds that out.
      if (report.name === "SESSION_REPLACED" && this.ticketUsed) return this.end(LEFT);
      if (report.name === "SESSION_REPLACED") this.replaced = true;
      this.lastWords = report;
      this.hooks.report(report);
    } else if (frame.module === 0) {
      // Over TCP a gateway greets; here it need not, and what else it may say later is passed over.
      if (!same(frame, SERVER_HELLO)) this.stats.unexpected++;
    } else if (!this.opened && same(frame, QUEUED)) this.#queued(body);
    else if (!this.opened && same(frame, ISSUED)) void this.#issued(body);
    else if (!same(frame, RECONNECT)) this.hooks.push(frame, body);
    else if (!this.hinted) {
      this.hinted = true;
      this.hooks.hint(decodeMessage(RECONNECT.push, body).delayMs);
    }
  }

  /** @param {TypeId} type @param {bigint} code @param {bigint} session @param {Uint8Array} body */
  #response(type, code, session, body) {
    if (same(type, KEEP_ALIVE) && !this.waiting.has(session)) return;
    const fenced = code < 0n && refusal(code).codeName === "SESSION_REPLACED";
    if (fenced && !this.ticketUsed) this.replaced = true;
    if (same(type, SYNC) && session === this.pendingSync?.session) return this.pendingSync.replied(code === 0n);
    const detached = this.detached.get(session);
    if (detached && same(detached, type)) {
      this.detached.delete(session);
      return detached.replied(code === 0n ? body : refusal(code, body, this.settings.errors));
    }
    const waiting = this.waiting.get(session);
    // An answer belongs to a request of the same protocol on this very connection.
    if (!waiting || !same(waiting.type, type)) return void this.stats.lateReplies++;
    this.#remove(session);
    clearTimeout(waiting.timer);
    if (code === 0n) waiting.resolve(body);
    else waiting.reject(fenced && this.ticketUsed ? notConnected() : refusal(code, body, this.settings.errors));
  }

  /** The server asks us: only whether we live. @param {TypeId} type @param {bigint} session */
  #asked(type, session) {
    const alive = same(type, KEEP_ALIVE);
    if (!alive) this.stats.unexpected++;
    // While so much waits to be sent, those bytes show that we live.
    if (this.socket.bufferedAmount > this.settings.outBytesMax) return;
    this.#write(encodeFrame(type, RESPONSE, session, new Uint8Array(1), alive ? 0n : UNKNOWN_PROTOCOL));
  }

  /**
   * Once per interval. Counts intervals and not the time: a browser slows the timers of a page in the background down,
   * and a machine that slept must first be given the chance to hear.
   */
  #keepAlive() {
    if (this.heard) this.asked = false;
    if (this.asked) {
      return this.end(cause("silent", "the server is silent: a keep-alive was not answered", "now"));
    }
    if (!this.heard || !this.spoke) {
      this.asked = true;
      this.sendKeepAlive();
    }
    this.heard = this.spoke = false;
  }

  /** @param {number} code @param {string} reason */
  #closed(code, reason) {
    const words = reason || (code === 1006 ? "" : `WebSocket code ${code}`);
    if (this.lastWords) this.end(reported(this.lastWords));
    else if (!this.opened) {
      const text = `failed to connect to ${this.socket.url}: ${words || "check the address, its TLS and the gateway"}`;
      this.end(cause("unreachable", text, "now"));
    } else if (code === 1006) this.end(cause("broken", "the connection broke", "now"));
    else this.end(cause("by_server", `closed by the server${words && `: ${words}`}`, "now"));
  }
}

/** @type {(size: number, settings: Settings) => void} */
function checkSize(size, { payloadBytesMax }) {
  if (size <= payloadBytesMax) return;
  const text = `the message has ${size} bytes, at most ${payloadBytesMax} may be sent; send less`;
  throw new LinksteadError("too_large", text);
}

const SOON = Object.freeze({ retry: /** @type {Retry} */ ("after"), retryAfterMs: 200 });

const notConnected = () => new LinksteadError("not_connected", "there is no connection now; nothing was sent", SOON);

// ---- 8. The client --------------------------------------------------------------------------------------------------

/**
 * Where to connect, as whom, and every bound.
 * @typedef {object} Options
 * @property {string | readonly string[]} url one gateway or several, as `ws://` or `wss://` addresses. The account's
 *   hash decides which is tried first, so that players spread; the others follow in order
 * @property {string} [account] 1 to 128 bytes of UTF-8 without control characters; may be empty if the token names it
 * @property {GameErrors} [errors] `errors` of the generated module; a game error's `message` is then its description
 * @property {Login | null} [login] `guest(…)` or `credential(…)` of login.js, in place of `account` and `token`
 * @property {string | (() => string | null | Promise<string | null>)} [token] proof of the account. A function is asked
 *   before each dial, since a ticket is good for one login: it returns a fresh one, or null when there is none any more,
 *   which closes the client. When it fails, it is asked again later, as after a failed dial
 * @property {string} [version] the game's version as "a.b.c.d", or empty: then any main version serves this client
 * @property {Uint8Array} [queueToken] what a login queue gave this account
 * @property {boolean} [reconnect] dial again when the connection is lost; default true
 * @property {boolean} [retryFirstLogin] repeat a first login that fails for a temporary cause, with the waits and the
 *   `triesMax` of a reconnect; default false
 * @property {number} [probeMs] how long a request may meet silence before the client probes its connection; 0 disables
 *   probes; default 1000
 * @property {boolean} [resume] resume the session after a lost connection, if the game has cluster-wide sessions, and
 *   receive reliable pushes once and in order. The client then also leaves a draining linkd without failing a
 *   request; default true, unless `reconnect` is off
 * @property {string} [device] at most 64 bytes; distinguishes an account's sessions if the game allows several
 * @property {boolean} [queueNotices] receive `queued` events while the login waits; `resume` implies it
 * @property {number | null} [triesMax] dials in a row that may fail before the client closes; 0 is for ever. By default
 *   a reconnect has no limit, and a first login has 20
 * @property {number} [firstWaitMs] bound of the first wait between dials; later waits double; default 200
 * @property {number} [waitMaxMs] bound of the later waits; default 10 000
 * @property {number} [stableMs] a connection that lived this long makes the waits short again; default 10 000
 * @property {number} [connectTimeoutMs] how long dial and login may take, and `token()`; default 10 000
 * @property {number} [timeoutMs] how long a request waits for its answer; default 10 000
 * @property {number} [keepAliveMs] how often the silence is judged; default 25 000
 * @property {number} [inFlightMax] requests that may wait for an answer at once; one more is `busy`; default 64
 * @property {number} [outBytesMax] bytes that may wait to be sent; beyond it a message is `busy`; default 1 MiB
 * @property {number} [payloadBytesMax] bytes of one message; a larger one is `too_large`; default 64 KiB
 * @property {number} [first] which address is tried first, in place of the account's hash
 * @property {typeof WebSocket} [WebSocket] another implementation, for a runtime that has none of its own
 * @property {((url: string) => Socket) | null} [socket] opens each connection, in place of `WebSocket`
 * @property {((length: number) => Uint8Array | Promise<Uint8Array>) | null} [randomBytes] a cryptographically secure
 *   source for the secrets of `resume`, in place of `crypto.getRandomValues`
 */

/**
 * The part of a WebSocket that the client uses. No event may fire inside a call of the client.
 * @typedef {object} Socket
 * @property {string} url
 * @property {number} readyState 1 while it is open
 * @property {number} bufferedAmount
 * @property {(bytes: Uint8Array<ArrayBuffer>) => void} send
 * @property {() => void} close
 * @property {((event: any) => void) | null} onopen
 * @property {((event: any) => void) | null} onmessage receives `{ data }` with an ArrayBuffer
 * @property {((event: any) => void) | null} onclose receives `{ code, reason }`, also after a failed dial
 */

/**
 * The secrets of a client whose game keeps its own accounts. login.js creates it, and only the client calls it.
 * @typedef {object} Login
 * @property {(device: string) => Promise<Uint8Array>} token returns the credential for the next login
 * @property {(issued: Uint8Array) => unknown} accept saves the secrets that the server has issued
 * @property {(cause: Cause) => boolean} fallsBack handles a failed login; true if there is another credential to try
 * @property {boolean} isNewAccount
 */

/** @typedef {Required<Omit<Options, "url" | "token" | "first">> & { token: NonNullable<Options["token"]> }} Settings */

/**
 * What a client has counted since it was made.
 * @typedef {object} Stats
 * @property {number} pushes received
 * @property {number} ignored pushes for which there was no handler
 * @property {number} lateReplies answers that came after their request was given up, or to no request
 * @property {number} unexpected messages of the framework or requests to us that this client doesn't know
 * @property {number} badPushes pushes that could not be read; each is an `error` too
 * @property {number} reconnects
 */

/**
 * `connecting`: the first dial. `open`: logged in; `reconnected` tells that it was open before, and that to the game
 * this is a new session unless `resumed` is true. `reconnecting`: lost, dials again after `waitMs`.
 * `closed`: at its end. A move off a draining linkd is one more `open`, without `reconnecting`.
 * @typedef {object} StateEvent
 * @property {"connecting" | "open" | "reconnecting" | "closed"} state
 * @property {string} url the gateway that is or was used
 * @property {boolean} reconnected
 * @property {boolean} [resumed] with the option `resume`, on `open`: the session continues with its role and channels
 * @property {number} tries dials since it was last open
 * @property {number} waitMs
 * @property {Cause | null} cause why it is not open; null during the first dial and while open
 */

/**
 * @typedef {object} Events
 * @property {StateEvent} state each change of the state
 * @property {Cause} closed the last event
 * @property {Report} report
 * @property {Queued} queued the position in the login queue
 * @property {undefined} resync reliable pushes were dropped, so the page must reload its state
 * @property {LinksteadError} error a push that can't be read (`bad_push`), or a handler that threw (`handler`)
 */

/**
 * A request of a `once` handler with its number, from {@link Client.number}.
 * @template [A=any]
 * @typedef {object} Numbered
 * @property {Rpc<any, A>} protocol
 * @property {string} account
 * @property {bigint} number the value that the handler sees in the request's id field
 * @property {Uint8Array} body
 */

/**
 * Request numbers, and the module's `once` protocols.
 * @typedef {{ first: bigint, count: bigint, protocols: number[] }} Range
 */

/** The protocol that issues a range, in every module with a `once` handler. */
const RANGE_PROTOCOL = -(2 ** 31) + 1;
/** @type {MessageType<Range>} */
const RANGE = {
  name: "linkstead.Range",
  fields: [
    { tag: 1, name: "first", kind: "uint64" },
    { tag: 2, name: "count", kind: "uint64" },
    { tag: 3, name: "protocols", kind: "int32", repeated: true },
  ],
};
/** The extra field of a request that carries its number. @type {Field} */
const NUMBER_FIELD = { tag: 19_999, name: "number", kind: "uint64" };
/** `requestOnce` starts no attempt after this many timeouts. */
const TIMEOUTS_MAX = 3;
/** A resend resolves an `EXCEPTION` whose commit has an unknown outcome. If it repeats, the handler is at fault. */
const EXCEPTIONS_MAX = 3;

/** Returns whether another request occupies the number's deduplication slot. @param {LinksteadError} error */
const isSuperseded = (error) => error.kind === "refused" && ["RESYNC_REQUIRED", "ID_CONFLICT"].includes(error.codeName);

/** Returns whether a resend would repeat this outcome of the handler. @param {LinksteadError} error */
const isFinal = ({ kind, game }) => kind === "bad_reply" || !!game;

/** @type {(protocol: Rpc, timeoutMs: number) => void} */
function checkRequest(protocol, timeoutMs) {
  if (!protocol?.request) throw badMessage(protocol?.name ?? "this", "is not a request; see `send` and `on`");
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1 || timeoutMs > 2 ** 31 - 1) {
    throw badMessage(`${protocol.name}: timeoutMs`, "must be a whole number of milliseconds from 1");
  }
}

/** Returns whether a request of a `once` handler lacks its id. @type {(protocol: Rpc, message: any) => boolean} */
function isUnnumbered({ request, once }, message) {
  const field = once ? request.fields.find(({ tag }) => tag === once) : undefined;
  return field !== undefined && !message?.[field.name];
}

/** The limit of `retryFirstLogin` without the option `triesMax`. */
const FIRST_LOGIN_TRIES_MAX = 20;

const DEFAULTS = Object.freeze({
  ...{ token: "", version: "", reconnect: true, triesMax: null, firstWaitMs: 200, waitMaxMs: 10_000, stableMs: 10_000 },
  ...{ connectTimeoutMs: 10_000, timeoutMs: 10_000, keepAliveMs: 25_000, inFlightMax: 64 },
  ...{ outBytesMax: 1024 * 1024, payloadBytesMax: 64 * 1024, resume: true, device: "", queueNotices: false },
  ...{ retryFirstLogin: false, probeMs: 1000, account: "", login: null, errors: {}, socket: null, randomBytes: null },
});

/** @type {(what: string) => LinksteadError} */
const badOptions = (what) => new LinksteadError("bad_options", `the options are wrong: ${what}`);

/**
 * Makes a client, which begins to connect at once. Handlers put on it right away miss nothing.
 *
 * At first each address is tried once; when none lets us in, the client closes, unless it has `retryFirstLogin`.
 * Later a lost connection is dialled again, see {@link Options}.
 *
 * @param {Options} options
 * @returns {Client}
 * @throws {LinksteadError} `bad_options`, before anything is dialled
 */
export function connect(options) {
  const { url, first, ...given } = options;
  const known = [...Object.keys(DEFAULTS), "queueToken", "WebSocket"];
  const unknown = Object.keys(given).find((key) => !known.includes(key));
  if (unknown) throw badOptions(`there is no option ${unknown}`);
  const set = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const resume = set.reconnect !== false;
  const built = { queueToken: new Uint8Array(0), WebSocket: globalThis.WebSocket, ...DEFAULTS, resume, ...set };
  const settings = /** @type {Settings} */ (built);
  const urls = (typeof url === "string" ? [url] : Array.from(url ?? [])).map(checkUrl);
  if (urls.length === 0) throw badOptions("url names no gateway");
  checkSettings(settings);
  if (first !== undefined && !urls[first]) throw badOptions(`first is ${first}, and url names ${urls.length}`);
  const spread = settings.login ? Math.floor(Math.random() * urls.length) : hash32(settings.account) >>> 0;
  return new Client(settings, urls, first ?? spread % urls.length);
}

/** @param {string} url */
function checkUrl(url) {
  let parsed;
  try {
    parsed = hasUrlClass() ? new URL(url) : splitUrl(url);
  } catch {
    throw badOptions(`${url} is not a WebSocket URL; use ws://host:port or wss://host:port`);
  }
  const fine = parsed.protocol === "ws:" || parsed.protocol === "wss:";
  if (!fine) throw badOptions(`${url} begins with neither ws:// nor wss://`);
  return parsed.href;
}

/** Returns false if `URL` is missing, or is a substitute that can't parse a WebSocket address. */
function hasUrlClass() {
  try {
    return new URL("ws://host").protocol === "ws:";
  } catch {
    return false;
  }
}

/** Checks only the outline, and leaves the rest to the socket. @param {string} url */
function splitUrl(url) {
  const parts = /^([a-z]+:)\/\/[^\s/?#]+\S*$/i.exec(url);
  if (!parts) throw new TypeError("invalid URL");
  return { protocol: parts[1].toLowerCase(), href: url };
}

/** @param {Settings} settings */
function checkSettings(settings) {
  const { account, version, token, queueToken, login } = settings;
  if (login && (account || token || typeof login.accept !== "function")) {
    throw badOptions("login must come from guest() or credential(), and replaces account and token");
  }
  const bytes = typeof account === "string" ? utf8Encoder.encode(account).length : 0;
  const isUnclean = /[\0-\x1f\x7f-\x9f\ud800-\udfff]/u.test(account);
  if ((bytes < 1 && !(account === "" && (token || login))) || bytes > 128 || isUnclean) {
    throw badOptions("account must have 1 to 128 bytes without control characters");
  }
  if (version !== "") {
    const parts = String(version).split(".");
    const fine = parts.length === 4 && parts.every((part) => /^\d{1,5}$/.test(part) && Number(part) <= 65_535);
    if (!fine) throw badOptions(`version ${version} is not of the form a.b.c.d`);
  }
  const proof = typeof token === "string" || typeof token === "function";
  if (!proof) throw badOptions("token must be a string or a function");
  const isTable = (/** @type {unknown} */ it) => typeof it === "object" && it !== null;
  if (!isTable(settings.errors) || !Object.values(settings.errors).every((it) => isTable(it) && Object.values(it).every(isTable))) {
    throw badOptions("errors must be the export `errors` of the generated module");
  }
  if (!(queueToken instanceof Uint8Array)) throw badOptions("queueToken must be a Uint8Array");
  if (typeof settings.device !== "string" || /[\ud800-\udfff]/u.test(settings.device)) {
    throw badOptions("device must be a string of whole characters");
  }
  if (utf8Encoder.encode(settings.device).length > DEVICE_BYTES_MAX) {
    throw badOptions(`device must have at most ${DEVICE_BYTES_MAX} bytes`);
  }
  if (typeof settings.resume !== "boolean" || typeof settings.queueNotices !== "boolean") {
    throw badOptions("resume and queueNotices must be true or false");
  }
  if (typeof settings.retryFirstLogin !== "boolean") throw badOptions("retryFirstLogin must be true or false");
  if ([settings.socket, settings.randomBytes].some((it) => it !== null && typeof it !== "function")) {
    throw badOptions("socket and randomBytes must be functions");
  }
  if (settings.resume && !settings.randomBytes && !globalThis.crypto?.getRandomValues) {
    const remedy = "pass a secure source as the option randomBytes, such as wxRandomBytes(wx) of wechat.js, or turn resume off";
    throw badOptions(`resume needs crypto.getRandomValues, which this runtime lacks; ${remedy}`);
  }
  if (!settings.socket && typeof settings.WebSocket !== "function") {
    throw badOptions("this runtime has no WebSocket; use Node 26, or give one as the option WebSocket or socket");
  }
  for (const [key, least] of Object.entries(NUMBERS)) {
    const value = settings[/** @type {keyof typeof NUMBERS} */ (key)];
    if (key === "triesMax" && value === null) continue;
    if (value === null || !Number.isInteger(value) || value < least || value > 2 ** 31 - 1) {
      throw badOptions(`${key} is ${value}, and must be a whole number from ${least}`);
    }
  }
}

const NUMBERS = Object.freeze({
  ...{ triesMax: 0, firstWaitMs: 1, waitMaxMs: 1, stableMs: 0, connectTimeoutMs: 1, timeoutMs: 1, keepAliveMs: 1 },
  ...{ inFlightMax: 1, outBytesMax: 1, payloadBytesMax: 1, probeMs: 0 },
});

/** One player's connection to the cluster. Made by {@link connect}. */
export class Client {
  #settings;
  #urls;
  #at;
  /** @type {StateEvent} */
  #state;
  /** @type {Connection | null} */
  #connection = null;
  /** The session to resume. @type {Session | null} */
  #session = null;
  #secretSource;
  /** The session that could not be resumed, until a login succeeds. */
  #follows = 0n;
  /** During a move: the new connection, and the messages that wait for it. @type {Connection | null} */
  #next = null;
  /** @type {Held | null} */
  #held = null;
  /** @type {Map<string, Set<(event: any) => void>>} */
  #handlers = new Map();
  /** @type {(value: null) => void} */
  #end = () => {};
  /** Ends a wait early: by `close()`, or because the network is back. */
  #wake = () => {};
  #closing = false;
  /** The listeners of `hooks.onProbe`. @type {Set<() => void>} */
  #probeListeners = new Set();
  /** The listeners of `hooks.onClose`. @type {Set<() => void>} */
  #closeListeners = new Set();
  #account = "";
  /** Resolves when `close()` is called. */
  #closed = new Promise((resolve) => (this.#end = resolve));
  /** @type {Stats} */
  #stats = { pushes: 0, ignored: 0, lateReplies: 0, unexpected: 0, badPushes: 0, reconnects: 0 };

  /** Use {@link connect}. @param {Settings} settings @param {string[]} urls @param {number} first */
  constructor(settings, urls, first) {
    this.#settings = settings;
    this.#secretSource = new SecretSource(settings);
    this.#urls = urls;
    this.#at = first;
    this.#state = this.#event("connecting");
    const unsubscribe = onNetworkChange(() => this.probe());
    // It begins after whoever called has put handlers on it.
    queueMicrotask(async () => {
      const end = this.#closing ? BY_US : await this.#keep();
      unsubscribe();
      this.#change("closed", { cause: end });
      this.#emit("closed", end);
    });
  }

  /** The account that the authenticator assigned; before the first login, that of the options. */
  get account() {
    return this.#account || this.#settings.account;
  }

  /** Whether the option `login` has created the account. */
  get isNewAccount() {
    return this.#settings.login?.isNewAccount ?? false;
  }

  /** @returns {StateEvent["state"]} */
  get state() {
    return this.#state.state;
  }

  /** The gateway in use, or the one that is dialled. */
  get url() {
    return this.#urls[this.#at];
  }

  /** Why it is closed for good, once it is. */
  get closed() {
    return this.state === "closed" ? this.#state.cause : null;
  }

  /** @returns {Readonly<Stats>} */
  get stats() {
    return { ...this.#stats };
  }

  /**
   * Resolves when the client is open, at once if it is. Rejects with `closed` when it closes instead.
   * @returns {Promise<void>}
   */
  ready() {
    return new Promise((resolve, reject) => {
      const settled = () => {
        if (this.state === "open") resolve();
        else if (this.state === "closed") reject(this.#closedError());
        return this.state === "open" || this.state === "closed";
      };
      if (settled()) return;
      const off = this.on("state", () => settled() && off());
    });
  }

  /**
   * Asks and waits for the answer. Exactly one outcome: the reply, or a rejection with a {@link LinksteadError}.
   * A request of a `once` handler whose id is left out or 0 is a {@link Client.requestOnce}. No other is sent twice,
   * and it is `not_connected` while there is no connection.
   *
   * @template Q, A
   * @param {Rpc<Q, A>} protocol
   * @param {Input<Q>} [message]
   * @param {{ timeoutMs?: number }} [options]
   * @returns {Promise<A>}
   */
  async request(protocol, message, { timeoutMs = this.#settings.timeoutMs } = {}) {
    checkRequest(protocol, timeoutMs);
    if (isUnnumbered(protocol, message)) return this.requestOnce(protocol, message, { timeoutMs });
    const body = encodeMessage(protocol.request, message ?? /** @type {Input<Q>} */ ({}));
    const answer = await this.#open().request(protocol, body, timeoutMs);
    return protocol.reply ? decodeMessage(protocol.reply, answer) : /** @type {A} */ (undefined);
  }

  /**
   * Measures one round trip to the gateway, in milliseconds. It fails as `request` does, and counts towards the
   * gateway's limit of frames per second.
   * @returns {Promise<number>}
   */
  async ping() {
    const sentAt = performance.now();
    await this.#open().request(KEEP_ALIVE, new Uint8Array(1), this.#settings.timeoutMs);
    return performance.now() - sentAt;
  }

  /**
   * Numbers a request of a `once` handler and sends it; leave the message's id field out. After a lost reply, a lost
   * connection or a temporary refusal, it resends the request with the same number, for up to three times
   * `timeoutMs`. The handler's changes are committed at most once. If the error's `retry` is `unknown`, the request
   * may have been executed, and another call would be a new request.
   *
   * @template Q, A
   * @param {Rpc<Q, A>} protocol
   * @param {Input<Q>} [message]
   * @param {{ timeoutMs?: number }} [options]
   * @returns {Promise<A>}
   */
  async requestOnce(protocol, message, { timeoutMs = this.#settings.timeoutMs } = {}) {
    const until = performance.now() + TIMEOUTS_MAX * timeoutMs;
    /** @type {Numbered<A> | undefined} */
    let numbered;
    /** The error of the last attempt that may have been executed. @type {LinksteadError | undefined} */
    let unknown;
    let exceptions = 0;
    for (;;) {
      try {
        numbered ??= await this.number(protocol, message, { timeoutMs });
        return await this.requestNumbered(numbered, { timeoutMs });
      } catch (error) {
        if (!(error instanceof LinksteadError) || isFinal(error)) throw error;
        // A request that has never been executed may get another number.
        if (isSuperseded(error) && !unknown) numbered = undefined;
        else if (error.retry === "never") throw unknown ?? error;
        else if (error.retry === "unknown" && numbered) unknown = error;
        // The jitter keeps clients that were rejected together from returning together.
        const waitMs = (error.retryAfterMs || SOON.retryAfterMs) * (1 + Math.random() / 2);
        if (error.codeName === "EXCEPTION") exceptions++;
        if (performance.now() + waitMs >= until || exceptions >= EXCEPTIONS_MAX) throw unknown ?? error;
        await new Promise((resolve) => setTimeout(resolve, waitMs));
      }
    }
  }

  /**
   * Gives a request of a `once` handler its number, without sending it; leave the message's id field out. The first
   * call per login and module requests a range of numbers from the provider.
   *
   * @template Q, A
   * @param {Rpc<Q, A>} protocol
   * @param {Input<Q>} [message]
   * @param {{ timeoutMs?: number }} [options]
   * @returns {Promise<Numbered<A>>}
   */
  async number(protocol, message, { timeoutMs = this.#settings.timeoutMs } = {}) {
    checkRequest(protocol, timeoutMs);
    const own = encodeMessage(protocol.request, message ?? /** @type {Input<Q>} */ ({}));
    for (;;) {
      const connection = this.#open();
      const pending = this.#range(connection, protocol.module, timeoutMs);
      const range = await pending;
      if (!range.protocols.includes(protocol.protocol)) {
        throw badMessage(protocol.name, "has no `once` handler that issues numbers; use `request`");
      }
      if (range.count > 0n) {
        range.count--;
        const number = range.first++;
        const body = new Writer();
        body.bytes(own);
        body.bytes(encodeMessage({ name: protocol.name, fields: [NUMBER_FIELD] }, { number }));
        return Object.freeze({ protocol, account: this.account, number, body: body.finish() });
      }
      if (connection.ranges.get(protocol.module) === pending) connection.ranges.delete(protocol.module);
    }
  }

  /**
   * Sends a numbered request once, also from another client of the same account. If it has been executed before, the
   * reply is the stored one, or `RESYNC_REQUIRED` if a later request has replaced that.
   *
   * @template A
   * @param {Numbered<A>} numbered
   * @param {{ timeoutMs?: number }} [options]
   * @returns {Promise<A>}
   */
  async requestNumbered({ protocol, account, body }, { timeoutMs = this.#settings.timeoutMs } = {}) {
    checkRequest(protocol, timeoutMs);
    const connection = this.#open();
    if (account !== this.account) throw badMessage(protocol.name, `was numbered for the account ${account}`);
    const reply = await connection.request(protocol, body, timeoutMs).catch((error) => {
      if (isSuperseded(error)) connection.ranges.delete(protocol.module);
      throw error;
    });
    return protocol.reply ? decodeMessage(protocol.reply, reply) : /** @type {A} */ (undefined);
  }

  /**
   * Returns the module's range, and requests one if there is none. Concurrent callers share that request.
   * @type {(connection: Connection | Held, module: number, timeoutMs: number) => Promise<Range>}
   */
  #range(connection, module, timeoutMs) {
    const issued = (/** @type {Uint8Array} */ body) => {
      const range = decodeMessage(RANGE, body);
      if (range.count === 0n) throw new LinksteadError("bad_reply", "the provider issued an empty range of numbers");
      return range;
    };
    const failed = (/** @type {LinksteadError} */ error) => {
      connection.ranges.delete(module);
      if (error.codeName !== "UNKNOWN_PROTOCOL") throw error;
      return { first: 0n, count: 0n, protocols: [] };
    };
    const request = () => connection.request({ module, protocol: RANGE_PROTOCOL }, new Uint8Array(0), timeoutMs);
    const range = connection.ranges.get(module) ?? request().then(issued).catch(failed);
    connection.ranges.set(module, range);
    return range;
  }

  /**
   * Sends a message that nobody answers. That it returns means that it waits to be sent, no more.
   * @template Q
   * @param {Notify<Q>} protocol
   * @param {Input<Q>} [message]
   * @throws {LinksteadError} when it was not sent
   */
  send(protocol, message) {
    if (!protocol?.notify) throw badMessage(protocol?.name ?? "this", "is not a one-way message; see `request`");
    const body = encodeMessage(protocol.notify, message ?? /** @type {Input<Q>} */ ({}));
    this.#open().notify(encodeFrame(protocol, ONE_WAY, 0n, body));
  }

  /**
   * Calls `handler` for each push of a protocol, or for each event of a name: `state`, `closed`, `report`, `error`,
   * `queued`, `resync`.
   * Handlers are called in the order of arrival. One that throws ends nothing: it is reported as an `error` event, or
   * to the page's own error handler when nobody listens to that.
   *
   * @template T
   * @template {keyof Events} N
   * @overload
   * @param {N} what
   * @param {(event: Events[N]) => void} handler
   * @returns {() => void} takes the handler off again
   */
  /**
   * @template T
   * @overload
   * @param {Push<T>} what
   * @param {(message: T) => void} handler
   * @returns {() => void} takes the handler off again
   */
  /**
   * @param {string | Push} what
   * @param {(event: any) => void} handler
   * @returns {() => void}
   */
  on(what, handler) {
    const name = typeof what === "string" ? what : what?.push && `${what.module}:${what.protocol}`;
    if (!name || (typeof what === "string" && !EVENTS.includes(what))) {
      throw new LinksteadError("bad_options", `there is no event ${String(what)}; events are ${EVENTS.join(", ")}`);
    }
    let known = this.#handlers.get(name);
    if (!known) this.#handlers.set(name, (known = new Set()));
    // Each call of `on` is an entry of its own, even with the same function.
    const entry = (/** @type {any} */ event) => handler(event);
    known.add(entry);
    if (typeof what !== "string") this.#pushes.set(name, what);
    return () => void known.delete(entry);
  }

  /**
   * The hooks of match.js. A game has no use for them.
   *
   * `request` throws if nothing was sent, and returns a function that abandons the request. The request has no timeout,
   * does not count towards `inFlightMax`, and gets no callback if its connection ends. Its callback runs in order with
   * the push handlers, and must not throw. `fault` reports a handler's exception. `onProbe` adds a listener for
   * each `probe`, and returns a function that removes it. So does `onClose` for `close`, whose listeners can still send.
   */
  hooks = Object.freeze({
    /** @type {(type: TypeId, body: Uint8Array, replied: Replied) => () => void} */
    request: (type, body, replied) => {
      this.#open();
      return /** @type {Connection} */ (this.#connection).detachedRequest(type, body, replied);
    },
    fault: (/** @type {LinksteadError} */ error) => this.#fault(error),
    onProbe: (/** @type {() => void} */ listener) => {
      this.#probeListeners.add(listener);
      return () => void this.#probeListeners.delete(listener);
    },
    onClose: (/** @type {() => void} */ listener) => {
      this.#closeListeners.add(listener);
      return () => void this.#closeListeners.delete(listener);
    },
    errors: () => this.#settings.errors,
    timeoutMs: () => this.#settings.timeoutMs,
    markUnreliable: (/** @type {TypeId} */ type) => /** @type {any} */ (this.#connection?.socket)?.markUnreliable?.(type),
  });

  /** What the pushes that have handlers look like. @type {Map<string, Push>} */
  #pushes = new Map();

  /**
   * Checks the connection, and replaces it if it stays silent while a new one works. Between connections, ends the
   * wait. The client calls it after the browser's network events; call it after those of a native shell.
   * A turn-based match also checks its clock, which may have stopped while the device slept.
   */
  probe() {
    this.#connection?.probe.start();
    for (const listener of this.#probeListeners) listener();
    this.#wake();
  }

  /**
   * Replaces the connection without a check, or ends the wait for the next dial. Requests in flight are `lost`. Returns
   * false and does nothing if the client is closed or has `reconnect: false`.
   */
  reconnect() {
    if (this.#closing || this.state === "closed" || !this.#settings.reconnect) return false;
    this.#wake();
    if (this.state === "open") this.#connection?.end(FORCED);
    return true;
  }

  /** Closes for good. Requests in flight are `lost`. What was sent before still leaves. With `resume`, logs out. */
  close() {
    this.#closeListeners.forEach((listener) => listener());
    this.#closing = true;
    this.#end(null);
    this.#wake();
    const current = this.#next?.opened ? this.#next : this.#connection;
    if (this.#session && current?.opened) current.logOut();
    this.#next?.end(BY_US);
    this.#connection?.end(BY_US);
  }

  /** @returns {Connection | Held} */
  #open() {
    if (this.state === "closed") throw this.#closedError();
    if (this.state !== "open" || !this.#connection) throw notConnected();
    return this.#held ?? this.#connection;
  }

  #closedError() {
    const { text = "", code = 0, name = "", game, gameName } = this.#state.cause ?? {};
    return new LinksteadError("closed", `the connection is closed: ${text}`, {
      ...{ code, codeName: name, game, gameName, cause: this.#state.cause },
    });
  }

  /** Connects, and again whenever the connection is lost, until nothing helps. @returns {Promise<Cause>} */
  async #keep() {
    const { reconnect, retryFirstLogin, triesMax, firstWaitMs, waitMaxMs, stableMs } = this.#settings;
    let [wasOpen, tries, bound] = [false, 0, firstWaitMs];
    let offlineTries = 0;
    for (;;) {
      tries++;
      let { why, openMs } = await this.#dial(wasOpen, tries);
      while (this.#session && openMs === null && !this.#closing && needsLogin(why)) {
        if (!this.#session.refused()) [this.#follows, this.#session] = [this.#session.id, null];
        ({ why, openMs } = await this.#dial(wasOpen, tries));
      }
      if (!this.#closing && this.#settings.login?.fallsBack(why)) ({ why, openMs } = await this.#dial(wasOpen, tries));
      if (this.#closing) return BY_US;
      if (openMs !== null) wasOpen = true;
      if (why.retry === "never" || (wasOpen && !reconnect)) return why;
      const hasUntried = !wasOpen && tries < this.#urls.length;
      if (!wasOpen && !hasUntried && !retryFirstLogin) return why;
      // Only a connection that lasted makes the waits short again: one that is dropped at once must not be a loop.
      if (openMs !== null && openMs >= stableMs) [tries, bound] = [0, firstWaitMs];
      if (why === FORCED || why === DEAD) [tries, bound] = [0, firstWaitMs];
      // A browser that reports no network may still reach a local gateway, so the client dials, but does not give up.
      if (tries === 0) offlineTries = 0;
      else if (globalThis.navigator?.onLine === false) offlineTries++;
      const limit = triesMax ?? (wasOpen ? 0 : FIRST_LOGIN_TRIES_MAX);
      if (!hasUntried && limit > 0 && tries - offlineTries >= limit) return why;
      this.#at = (this.#at + 1) % this.#urls.length;
      if (hasUntried) continue;
      // Drawn at random, so that a thousand clients don't come back at one instant.
      const waitMs = Math.max(why.retryAfterMs, tries === 0 ? 0 : bound / 2) + (Math.random() * bound) / 2;
      if (tries > 0) bound = Math.min(bound * 2, Math.max(waitMaxMs, firstWaitMs));
      this.#change(wasOpen ? "reconnecting" : "connecting", { cause: why, tries, waitMs: Math.round(waitMs) });
      if (!this.#closing) await this.#sleep(waitMs);
      if (this.#closing) return BY_US;
    }
  }

  /**
   * One connection from its dial to its end, and how long it was open; null if it never was.
   * @type {(wasOpen: boolean, tries: number) => Promise<{ why: Cause, openMs: number | null }>}
   */
  async #dial(wasOpen, tries) {
    const noSecret = this.#secretSource.isLow && (await Promise.race([this.#secretSource.fill(), this.#closed]));
    // A resume needs no credential.
    const token = noSecret || (this.#session || this.#closing ? "" : await this.#token());
    if (this.#closing) return { why: BY_US, openMs: null };
    if (!isToken(token)) return { why: token, openMs: null };
    return new Promise((resolve) => {
      /** @type {number | null} */
      let openAt = null;
      const hooks = {
        opened: (/** @type {LoginResult | null} */ result) => {
          const [connection, resumed] = [/** @type {Connection} */ (this.#connection), this.#session !== null];
          this.#loggedIn(connection, result);
          openAt = performance.now();
          if (wasOpen) this.#stats.reconnects++;
          this.#change("open", { reconnected: wasOpen, tries, ...(this.#settings.resume && { resumed }) });
        },
        push: (/** @type {TypeId} */ type, /** @type {Uint8Array} */ body) => {
          if (!this.#session?.receive(type, body)) this.#pushed(type, body);
        },
        hint: (/** @type {number} */ delayMs) => {
          if (takesHints(this.#settings) && this.#connection) void this.#move(this.#connection, delayMs);
        },
        queued: (/** @type {Queued} */ queued) => this.#emit("queued", queued),
        report: (/** @type {Report} */ report) => this.#emit("report", report),
        ended: (/** @type {Cause} */ why) => {
          this.#connection = null;
          this.#session?.disconnected();
          resolve({ why, openMs: openAt === null ? null : performance.now() - openAt });
        },
      };
      try {
        this.#connection = new Connection(this.#settings, this.url, this.#stats, hooks);
        this.#connection.logIn(token, this.#session, this.#follows);
      } catch (error) {
        // A page that came by https may not dial ws://, for one.
        const text = `${this.url} can't be dialled: ${error instanceof Error ? error.message : error}`;
        resolve({ why: cause("unreachable", text, "never"), openMs: null });
      }
    });
  }

  /**
   * Handles an accepted Auth.
   * @type {(connection: Connection, result: LoginResult | null) => void}
   */
  #loggedIn(connection, result) {
    if (!this.#session && this.#settings.resume && result?.secret.length === SECRET_BYTES) {
      const deliver = (/** @type {TypeId} */ type, /** @type {Uint8Array} */ body) => this.#pushed(type, body);
      this.#session = new Session(result, deliver, () => this.#emit("resync", undefined), this.#secretSource);
    }
    if (result) this.#session?.connected(connection, result);
    this.#account = connection.account;
    this.#follows = 0n;
  }

  /**
   * Leaves a draining linkd, trying the other addresses in turn.
   * @type {(old: Connection, delayMs: number) => Promise<void>}
   */
  async #move(old, delayMs) {
    const { firstWaitMs, waitMaxMs } = this.#settings;
    let [at, waitMs, bound] = [this.#at, delayMs, firstWaitMs];
    for (let tries = 1; ; tries++) {
      await old.within(waitMs);
      const noSecret = !old.over && this.#secretSource.isLow && (await this.#secretSource.fill());
      const token = noSecret || (this.#session || old.over ? "" : await this.#token());
      if (old.over) return;
      at = (at + 1) % this.#urls.length;
      // A single address is a load balancer's.
      if (at === this.#at) at = (at + 1) % this.#urls.length;
      if (isToken(token)) await this.#tryMove(old, at, token, tries);
      waitMs = (bound * (1 + Math.random())) / 2;
      bound = Math.min(bound * 2, Math.max(waitMaxMs, firstWaitMs));
    }
  }

  /**
   * One attempt to move. If it fails, `old` gets the held messages.
   * @type {(old: Connection, at: number, token: string | Uint8Array, tries: number) => Promise<void>}
   */
  async #tryMove(old, at, token, tries) {
    const [{ hooks }, resumed] = [old, this.#session !== null];
    const successor = new Successor(old);
    let next;
    try {
      next = this.#next = new Connection(this.#settings, this.#urls[at], this.#stats, successor.hooks);
    } catch {
      // The browser forbids this address, and the next attempt takes another.
      return;
    }
    const dialled = new Promise((resolve) => (next.socket.onopen = resolve));
    await old.within(Infinity, next.within(Infinity, dialled));
    const held = (this.#held = old.over || next.over ? null : new Held(this.#settings, old.ranges));
    let moved = false;
    if (held && (await old.within(REPLIES_WAIT_MAX_MS, old.settled())) && !next.over) {
      // The resume makes the provider close the old connection, which must not count as a loss.
      old.hooks = { ...hooks, ended: (why) => (successor.oldEnd = why) };
      [old.ticketUsed, old.pendingSync] = [resumed, null];
      next.logIn(token, this.#session);
      const login = await next.within(MOVE_LOGIN_MAX_MS, successor.login);
      if (login !== undefined) {
        moved = true;
        this.#loggedIn(next, login);
        await old.drain();
      }
      else if (!old.over) this.#session?.stayed();
    }
    this.#next = this.#held = null;
    if (!moved) {
      if (successor.end) this.#settings.login?.fallsBack(successor.end);
      next.end(BY_US);
      old.hooks = hooks;
      held?.release(old);
      return successor.oldEnd ? hooks.ended(successor.oldEnd) : undefined;
    }
    [this.#connection, this.#at, next.hooks] = [next, at, hooks];
    this.#stats.reconnects++;
    held?.release(next);
    if (!this.#closing) this.#change("open", { reconnected: true, tries, resumed });
    successor.replay(hooks);
  }

  /** A token for one dial, or why there is none. @returns {Promise<string | Uint8Array | Cause>} */
  async #token() {
    const { token, login, device, connectTimeoutMs } = this.#settings;
    if (login) {
      const failed = (/** @type {unknown} */ error) => cause("no_token", `failed to log in: ${error}`, "never");
      return (await Promise.race([login.token(device).catch(failed), this.#closed])) ?? BY_US;
    }
    if (typeof token === "string") return token;
    let timer;
    const late = new Promise((_, reject) => {
      const text = `token() took longer than ${connectTimeoutMs} ms`;
      timer = setTimeout(() => reject(new Error(text)), connectTimeoutMs);
    });
    try {
      const given = await Promise.race([token(), late, this.#closed]);
      if (typeof given === "string") return given;
      return cause("no_token", "token() has no token for this account", "never");
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error);
      return cause("no_token", `there is no token: ${text}`, "after", { retryAfterMs: 1000 });
    } finally {
      clearTimeout(timer);
    }
  }

  /** @param {number} ms @returns {Promise<void>} */
  #sleep(ms) {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  /** @type {(state: StateEvent["state"], more?: Partial<StateEvent>) => StateEvent} */
  #event(state, more) {
    return { state, url: this.url, reconnected: false, tries: 0, waitMs: 0, cause: null, ...more };
  }

  /** @type {(state: StateEvent["state"], more?: Partial<StateEvent>) => void} */
  #change(state, more) {
    this.#state = this.#event(state, more);
    this.#emit("state", this.#state);
  }

  /** @type {(type: TypeId, body: Uint8Array) => void} */
  #pushed({ module, protocol }, body) {
    this.#stats.pushes++;
    const name = `${module}:${protocol}`;
    const type = this.#pushes.get(name)?.push;
    if (!type || !this.#handlers.get(name)?.size) return void this.#stats.ignored++;
    let message;
    try {
      message = decodeMessage(type, body);
    } catch (error) {
      this.#stats.badPushes++;
      const text = error instanceof Error ? error.message : String(error);
      return this.#fault(new LinksteadError("bad_push", text, { cause: error }));
    }
    this.#emit(name, message);
  }

  /** @type {(name: string, event: any) => void} */
  #emit(name, event) {
    // Babel's loose mode, which Cocos Creator uses, spreads only arrays.
    for (const handler of Array.from(this.#handlers.get(name) ?? [])) {
      try {
        handler(event);
      } catch (error) {
        const text = `a handler of ${this.#pushes.get(name)?.name ?? name} failed: ${error}`;
        const fault = new LinksteadError("handler", text, { cause: error });
        if (name === "error") report(fault);
        else this.#fault(fault);
      }
    }
  }

  /** @param {LinksteadError} error */
  #fault(error) {
    if (this.#handlers.get("error")?.size) this.#emit("error", error);
    else report(error);
  }
}

/** @param {string | Uint8Array | Cause} token @returns {token is string | Uint8Array} */
const isToken = (token) => typeof token === "string" || token instanceof Uint8Array;

const EVENTS = ["state", "closed", "report", "error", "queued", "resync"];
const BY_US = Object.freeze(cause("by_us", "closed by us", "never"));

/** To whoever watches over the page. @param {LinksteadError} error */
function report(error) {
  if (typeof globalThis.reportError === "function") globalThis.reportError(error);
  else console.error(error);
}

/** The number of a protocol, from its name `Module.handler`. @param {string} name @returns {number} */
export function hash32(name) {
  let hash = 3074457345618258791n;
  for (let i = 0; i < name.length; i++) {
    hash = BigInt.asUintN(64, (hash + BigInt(name.charCodeAt(i))) * 3074457345618258799n);
  }
  return Number(BigInt.asIntN(32, hash ^ BigInt.asUintN(64, BigInt.asIntN(64, hash) >> 32n)));
}

// ---- 9. Resumable sessions ------------------------------------------------------------------------------------------

/**
 * @typedef {{ session: bigint, secret: Uint8Array, resumed: boolean, secretLifeMs: number, account: string }}
 *   LoginResult
 */

/**
 * @typedef {object} Queued
 * @property {number} position 1 is next
 * @property {number} estimatedWaitMs
 */

/**
 * Describes a message of crates/wire/proto/session.proto. Its fields are numbered from 1.
 * @type {(name: string, kinds: Record<string, Field["kind"] | Partial<Field>>) => MessageType}
 */
const sessionMessage = (name, kinds) => ({
  name: `linkstead.session.${name}`,
  fields: Object.entries(kinds).map(([name, kind], index) => ({
    ...{ tag: index + 1, name, kind: "message" },
    ...(typeof kind === "string" ? { kind } : kind),
  })),
});

const RESUME = sessionMessage("Resume", {
  ...{ session: "fixed64", secrets: { kind: "bytes", repeated: true }, nextSecret: "bytes", received: "uint64" },
});
const LOGIN_OPTIONS = sessionMessage("LoginOptions", {
  ...{ resumable: "bool", queueNotices: "bool", device: "string", resume: { type: () => RESUME } },
  ...{ reconnectHints: "bool", follows: "fixed64" },
});
const LOGIN_RESULT = sessionMessage("LoginResult", {
  ...{ session: "fixed64", secret: "bytes", resumed: "bool", protectionMs: "uint32", secretLifeMs: "uint32" },
  account: "string",
});
const SESSION_MODULE = 11_100;
const SYNC = {
  ...{ module: SESSION_MODULE, protocol: 1 },
  request: sessionMessage("Sync", { received: "uint64", replay: "bool", nextSecret: "bytes" }),
};
const LOGOUT = { module: SESSION_MODULE, protocol: 2 };
const RELIABLE = {
  ...{ module: SESSION_MODULE, protocol: 3 },
  push: sessionMessage("Reliable", { number: "uint64", typeId: "fixed64", body: "bytes" }),
};
const RESYNC = { module: SESSION_MODULE, protocol: 4, push: sessionMessage("Resync", { dropped: "uint64" }) };
const QUEUED = {
  ...{ module: SESSION_MODULE, protocol: 5 },
  push: sessionMessage("Queued", { position: "uint32", estimatedWaitMs: "uint32" }),
};
const RECONNECT = { module: SESSION_MODULE, protocol: 6, push: sessionMessage("Reconnect", { delayMs: "uint32" }) };
const ISSUED = { module: SESSION_MODULE, protocol: 7 };

const SECRET_BYTES = 32;
/** Secrets that one resume may offer. */
const SECRETS_MAX = 8;
const DEVICE_BYTES_MAX = 64;
/** Acknowledgements are batched for this long, and a gap may last this long before a replay is requested. */
const SYNC_DELAY_MS = 1000;
/** A Sync without a reply is repeated after this long. */
const SYNC_TIMEOUT_MS = 5000;
/** After this many pushes the acknowledgement is immediate, so that a burst does not overflow the provider's queue. */
const UNACKNOWLEDGED_MAX = 32n;
/** Limits of the reordering buffer. Pushes beyond them are dropped, and arrive again in the replay. */
const BUFFERED_MAX = 1024;
const BUFFERED_BYTES_MAX = 1024 * 1024;
const LOGOUT_TIMEOUT_MS = 1000;
/** The most that a queue notice's estimate adds to the connect timeout. */
const QUEUE_WAIT_MAX_MS = 60_000;

const REPLACED = Object.freeze(reported({ from: 0, code: 150, name: "SESSION_REPLACED", text: "" }));

/**
 * Returns whether a resume failed permanently, but a login may succeed.
 * @param {Cause} why
 */
const needsLogin = ({ kind, name, retry }) =>
  name === "SESSION_ENDED" ||
  (retry === "never" && kind !== "bad_bytes" && name !== "SESSION_REPLACED" && name !== "KICKED");

/**
 * Encodes the options of one Auth; empty if none is set.
 * @type {(from: Settings, to: Session | null, follows?: bigint) => Uint8Array}
 */
function loginOptions(settings, session, follows) {
  const { resume, queueNotices, device } = settings;
  const options = { resumable: resume, queueNotices: resume || queueNotices, device, resume: session?.ticket() };
  return encodeMessage(LOGIN_OPTIONS, { ...options, reconnectHints: takesHints(settings), follows });
}

/** Returns the session in the reply to Auth, if there is one. @param {Uint8Array} body @returns {LoginResult | null} */
function loginResult(body) {
  try {
    const field = decodeTagged(body).get(1);
    const result = field instanceof Uint8Array ? decodeMessage(LOGIN_RESULT, field) : null;
    return result?.session ? result : null;
  } catch {
    // A linkd without sessions may reply with any body.
    return null;
  }
}

/** The tagged field of a reply to Auth that has the assigned account, in a game without sessions. */
const ACCOUNT_FIELD = 4095;

/** Returns the account in the reply to Auth, or "". @param {Uint8Array} body */
function accountIn(body) {
  try {
    const field = decodeTagged(body).get(ACCOUNT_FIELD);
    return field instanceof Uint8Array ? text(field) : "";
  } catch {
    // A linkd without sessions may reply with any body.
    return "";
  }
}

/** How many secrets one call of `randomBytes` fetches. */
const SECRETS_PER_FETCH = 8;

/** New resume secrets. Those of `randomBytes` are fetched ahead, because it may be asynchronous. */
class SecretSource {
  #settings;
  /** @type {Uint8Array[]} */
  #spare = [];
  /** @type {Promise<Cause | null> | null} */
  #filling = null;

  /** @param {Settings} settings */
  constructor(settings) {
    this.#settings = settings;
  }

  /** Whether a dial or a rotation must wait for `fill`. The last secret is reserved for a resume that has begun. */
  get isLow() {
    return this.#settings.resume && this.#settings.randomBytes !== null && this.#spare.length < 2;
  }

  /** @returns {Uint8Array} */
  take() {
    if (!this.#settings.randomBytes) return globalThis.crypto.getRandomValues(new Uint8Array(SECRET_BYTES));
    const secret = this.#spare.pop();
    if (!secret) throw new Error("no resume secret was fetched");
    if (this.isLow) void this.fill();
    return secret;
  }

  /** Fetches more secrets. Resolves to the cause of a failure, or to null. */
  fill() {
    return (this.#filling ??= this.#fetch().finally(() => (this.#filling = null)));
  }

  async #fetch() {
    const { randomBytes, connectTimeoutMs } = this.#settings;
    const length = SECRETS_PER_FETCH * SECRET_BYTES;
    let timer;
    /** @type {Promise<never>} */
    const late = new Promise((_, reject) => {
      timer = setTimeout(() => reject(new Error(`it took longer than ${connectTimeoutMs} ms`)), connectTimeoutMs);
    });
    try {
      const given = await Promise.race([randomBytes?.(length), late]);
      if (!(given instanceof Uint8Array) || given.length !== length) {
        throw new Error(`it must return a Uint8Array of ${length} bytes`);
      }
      const bytes = new Uint8Array(given);
      for (let at = 0; at < length; at += SECRET_BYTES) this.#spare.push(bytes.slice(at, at + SECRET_BYTES));
      return null;
    } catch (error) {
      const text = `failed to get a resume secret from randomBytes(): ${error instanceof Error ? error.message : error}`;
      return cause("no_token", text, "after", { retryAfterMs: 1000 });
    } finally {
      clearTimeout(timer);
    }
  }
}

/** The state of a resumable session, which outlasts its connections. Times are `performance.now()` or Infinity. */
class Session {
  /** @type {Connection | null} */
  #connection = null;
  /** The last push delivered in order, the last acknowledged, and the highest number seen. */
  #received = 0n;
  #acknowledged = 0n;
  #highest = 0n;
  /** @type {Map<bigint, { typeId: bigint, body: Uint8Array }>} */
  #buffered = new Map();
  #bufferedBytes = 0;
  #rotateEveryMs = Infinity;
  #rotateAt = Infinity;
  #acknowledgeAt = Infinity;
  #replayAt = Infinity;
  /** No Sync is sent before this, because one awaits its reply or was rejected. */
  #notBefore = 0;
  /** @type {any} */
  #timer;

  /** @param {LoginResult} result @param {Hooks["push"]} deliver @param {() => void} resync @param {SecretSource} source */
  constructor({ session, secret, account }, deliver, resync, source) {
    this.source = source;
    this.id = session;
    /** The account that the linkd authenticated; empty if the cluster did not report it. */
    this.account = account;
    /** The latest ticket reused the newest secret. */
    this.hasReused = false;
    /** Every secret that may be current, newest first. */
    this.secrets = [secret];
    this.deliver = deliver;
    this.resync = resync;
  }

  /**
   * Returns the ticket of one resume attempt. Later attempts also offer its new secret, since the attempt may succeed
   * without a reply. With a full list, the newest secret is reused: any of them may be current.
   */
  ticket() {
    const secrets = [...this.secrets];
    // A Sync on the old connection would race with the resume for the secret.
    this.#notBefore = Infinity;
    clearTimeout(this.#timer);
    this.hasReused = secrets.length === SECRETS_MAX;
    if (!this.hasReused) this.#addSecret();
    return { session: this.id, secrets, nextSecret: this.secrets[0], received: this.#received };
  }

  /**
   * Handles a refused resume, and returns whether another ticket may succeed. A reused secret is refused as the next
   * one if it is current, and no other secret can be current then.
   */
  refused() {
    const { hasReused } = this;
    [this.secrets.length, this.hasReused] = [1, false];
    return hasReused;
  }

  #addSecret() {
    this.secrets.unshift(this.source.take());
  }

  /**
   * Handles a successful login or resume, which made the newest secret current.
   * @type {(connection: Connection, result: LoginResult) => void}
   */
  connected(connection, { secretLifeMs }) {
    const [now, maybeOffered] = [performance.now(), this.secrets.length === SECRETS_MAX];
    this.#connection = connection;
    this.secrets.length = 1;
    this.#rotateEveryMs = secretLifeMs / 2 || Infinity;
    this.#rotateAt = maybeOffered ? now : now + this.#rotateEveryMs;
    [this.#acknowledgeAt, this.#replayAt, this.#notBefore] = [Infinity, Infinity, 0];
    this.#schedule();
  }

  /**
   * Handles a failed resume while the old connection is open. Making the attempt's secret current there voids the
   * attempt, in case it is only delayed.
   */
  stayed() {
    [this.#rotateAt, this.#notBefore] = [0, 0];
    this.#schedule();
  }

  disconnected() {
    this.#connection = null;
    clearTimeout(this.#timer);
  }

  /** Returns false for an ordinary push. @type {(type: TypeId, body: Uint8Array) => boolean} */
  receive(type, body) {
    if (same(type, RELIABLE)) this.#buffer(decodeMessage(RELIABLE.push, body));
    else if (same(type, RESYNC)) this.#skip(decodeMessage(RESYNC.push, body).dropped);
    else return false;
    // A handler may close the client between two pushes.
    for (let push; this.#connection && (push = this.#take(this.#received + 1n)); ) {
      this.#received++;
      this.#replayAt = Infinity;
      const [module, protocol] = [push.typeId >> 32n, push.typeId].map((part) => Number(BigInt.asIntN(32, part)));
      this.deliver({ module, protocol }, push.body);
    }
    this.#schedule();
    return true;
  }

  /** @param {{ number: bigint, typeId: bigint, body: Uint8Array }} push */
  #buffer(push) {
    const { number, body } = push;
    if (number > this.#highest) this.#highest = number;
    if (number <= this.#received || this.#buffered.has(number)) return;
    const fits = this.#buffered.size < BUFFERED_MAX && this.#bufferedBytes + body.length <= BUFFERED_BYTES_MAX;
    if (!fits && number !== this.#received + 1n) return;
    this.#buffered.set(number, push);
    this.#bufferedBytes += body.length;
  }

  /** @param {bigint} number */
  #take(number) {
    const push = this.#buffered.get(number);
    this.#buffered.delete(number);
    this.#bufferedBytes -= push?.body.length ?? 0;
    return push;
  }

  /** @param {bigint} dropped */
  #skip(dropped) {
    if (dropped <= this.#received) return;
    this.#received = dropped;
    for (const number of this.#buffered.keys()) if (number <= dropped) this.#take(number);
    this.resync();
  }

  /** Sets the timer of the next Sync. */
  #schedule() {
    clearTimeout(this.#timer);
    if (!this.#connection) return;
    const [now, unacknowledged] = [performance.now(), this.#received - this.#acknowledged];
    const delayMs = unacknowledged >= UNACKNOWLEDGED_MAX ? 0 : SYNC_DELAY_MS;
    this.#acknowledgeAt = unacknowledged > 0n ? Math.min(this.#acknowledgeAt, now + delayMs) : Infinity;
    this.#replayAt = this.#highest > this.#received ? Math.min(this.#replayAt, now + SYNC_DELAY_MS) : Infinity;
    const at = Math.max(Math.min(this.#acknowledgeAt, this.#replayAt, this.#rotateAt), this.#notBefore);
    // A timer may fire slightly early.
    const due = () => this.#sync(Math.max(at, performance.now()));
    if (at < Infinity) this.#timer = setTimeout(due, Math.max(at - now, 0));
  }

  /** Sends a Sync. A repeated rotation sends the same secret. @param {number} now */
  #sync(now) {
    if (this.#rotateAt <= now && this.secrets.length === 1 && this.source.isLow) {
      // The rotation waits for a new secret, and the acknowledgements continue.
      void this.source.fill();
      this.#rotateAt = now + SYNC_DELAY_MS;
    }
    const [received, replay, rotates] = [this.#received, this.#replayAt <= now, this.#rotateAt <= now];
    if (rotates && this.secrets.length === 1) this.#addSecret();
    if (replay) this.#replayAt = Infinity;
    [this.#acknowledgeAt, this.#notBefore] = [Infinity, now + SYNC_TIMEOUT_MS];
    const body = encodeMessage(SYNC.request, { received, replay, nextSecret: rotates ? this.secrets[0] : undefined });
    this.#connection?.sync(body, (ok) => {
      if (ok) this.#acknowledged = received;
      if (ok && rotates) [this.secrets.length, this.#rotateAt] = [1, now + this.#rotateEveryMs];
      this.#notBefore = ok ? 0 : performance.now() + SYNC_DELAY_MS;
      this.#schedule();
    });
    this.#schedule();
  }
}

// ---- 10. Leaving a draining linkd -----------------------------------------------------------------------------------

/** How long new requests are held for the replies in flight, and then for the resume. The attempt fails after that. */
const [REPLIES_WAIT_MAX_MS, MOVE_LOGIN_MAX_MS] = [2000, 5000];
/** How long the old connection may take to deliver its last pushes. */
const DRAIN_TIMEOUT_MS = 1000;
/** Events of the new connection that may wait for those pushes. The old connection is closed then. */
const EARLY_EVENTS_MAX = 1024;
const LEFT = Object.freeze(cause("broken", "the session has left this connection", "now"));

/** @param {Settings} settings */
const takesHints = ({ resume, reconnect }) => resume && reconnect;

/** Collects the events of the new connection until the move is complete. */
class Successor {
  /** Why the old connection ended during the resume. @type {Cause | null} */
  oldEnd = null;
  /** Why the new connection ended. @type {Cause | null} */
  end = null;
  /** @type {((hooks: Hooks) => void)[]} */
  #early = [];

  /** @param {Connection} old */
  constructor(old) {
    const keep = (/** @type {(hooks: Hooks) => void} */ event) => {
      if (this.#early.push(event) >= EARLY_EVENTS_MAX) old.end(LEFT);
    };
    /** @type {Hooks} */
    this.hooks = {
      opened: () => {},
      queued: () => {},
      hint: (delayMs) => keep((hooks) => hooks.hint(delayMs)),
      push: (type, body) => keep((hooks) => hooks.push(type, body)),
      report: (report) => keep((hooks) => hooks.report(report)),
      ended: (why) => {
        this.end = why;
        keep((hooks) => hooks.ended(why));
      },
    };
    /** @type {Promise<LoginResult | null>} */
    this.login = new Promise((resolve) => (this.hooks.opened = resolve));
  }

  /** @param {Hooks} hooks */
  replay(hooks) {
    for (const event of this.#early) event(hooks);
  }
}

/** Takes the place of the connection during a move, and keeps messages in order, within the connection's limits. */
class Held {
  /** @type {Set<(connection: Connection) => void>} */
  #messages = new Set();
  #requests = 0;
  #bytes = 0;

  /** @param {Settings} settings @param {Connection["ranges"]} ranges */
  constructor(settings, ranges) {
    this.settings = settings;
    this.ranges = ranges;
  }

  /** @type {Connection["request"]} */
  request(type, body, timeoutMs) {
    return new Promise((resolve, reject) => {
      if (this.#requests >= this.settings.inFlightMax) {
        throw new LinksteadError("busy", `${this.#requests} requests wait already; nothing was sent`, SOON);
      }
      this.#reserve(body.length);
      this.#requests++;
      const until = performance.now() + timeoutMs;
      const send = (/** @type {Connection} */ connection) => {
        clearTimeout(timer);
        connection.request(type, body, Math.max(Math.ceil(until - performance.now()), 1)).then(resolve, reject);
      };
      const timer = setTimeout(() => (this.#messages.delete(send), reject(notConnected())), timeoutMs);
      this.#messages.add(send);
    });
  }

  /** @type {Connection["notify"]} */
  notify(frame) {
    this.#reserve(frame.length - HEADER_BYTES);
    this.#messages.add((connection) => connection.notify(frame));
  }

  /** @param {number} size */
  #reserve(size) {
    checkSize(size, this.settings);
    if (this.#bytes > 0 && this.#bytes + HEADER_BYTES + size > this.settings.outBytesMax) {
      throw new LinksteadError("busy", `${this.#bytes} bytes wait to be sent already; nothing was sent`, SOON);
    }
    this.#bytes += HEADER_BYTES + size;
  }

  /** @param {Connection} connection */
  release(connection) {
    for (const send of this.#messages) {
      try {
        send(connection);
      } catch {
        // The connection has failed, so this one-way message is lost like any in its send buffer.
      }
    }
  }
}

// ---- 11. Changes of networks ----------------------------------------------------------------------------------------

const STEPS_PER_INTERVAL = 4;
/** A keep-alive waits behind earlier frames, so this many sent bytes delay the test connection by one step. */
const BYTES_PER_STEP = 1024;
/** A test connection is replaced after this many steps, because it may have begun on the old network. */
const TEST_STEPS_MAX = 12;
/** After a successful test, the connection gets as long as the test took, and these steps. */
const GRACE_STEPS = 2;
const DEAD = Object.freeze(cause("silent", "the connection is silent, although a new one works", "now"));
const FORCED = Object.freeze(cause("broken", "the game requested a new connection", "now"));

/**
 * Detects a connection that a change of networks has cut without closing it. Silence alone proves nothing, because the
 * link may be slow: the connection is dead only if a test connection to the same address overtakes its keep-alive. Time
 * is counted in steps, so a stall of the page is one step, after which the connection is read.
 */
class Probe {
  /** The bytes sent since the latest message arrived. */
  sentBytes = 0;
  #connection;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** The steps of the current wait so far. */
  #steps = 0;
  /** @type {Connection | null} */
  #test = null;

  /** @param {Connection} connection */
  constructor(connection) {
    this.#connection = connection;
  }

  /** Starts a probe, unless one is running. */
  start() {
    const { opened, over, settings } = this.#connection;
    if (this.#timer !== undefined || !opened || over || !settings.reconnect || settings.probeMs === 0) return;
    this.#wait(STEPS_PER_INTERVAL, () => {
      this.#wait(STEPS_PER_INTERVAL + Math.floor(this.sentBytes / BYTES_PER_STEP), () => this.#dial());
      this.#connection.sendKeepAlive();
    });
  }

  /** Handles a received message, or the end of the connection. */
  stop() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.sentBytes = 0;
    this.#closeTest();
  }

  /** Replaces the current wait. @type {(steps: number, then: () => void) => void} */
  #wait(steps, then) {
    const stepMs = this.#connection.settings.probeMs / STEPS_PER_INTERVAL;
    const step = () => (++this.#steps < steps ? (this.#timer = setTimeout(step, stepMs)) : then());
    clearTimeout(this.#timer);
    this.#steps = 0;
    this.#timer = setTimeout(step, stepMs);
  }

  #dial() {
    const { settings, url, stats } = this.#connection;
    const ignore = () => {};
    this.#wait(TEST_STEPS_MAX, () => this.#tested(false));
    /** @type {any} */ (this.#connection.socket).markSilent?.();
    try {
      const tested = (/** @type {boolean} */ hasPassed) => this.#test === test && this.#tested(hasPassed);
      const hooks = { opened: ignore, queued: ignore, hint: ignore, push: ignore, report: ignore };
      /** @type {Connection} */
      const test = new Connection(settings, url, stats, { ...hooks, ended: () => tested(false) });
      this.#test = test;
      test.socket.onopen = () =>
        test.request(KEEP_ALIVE, new Uint8Array(1), settings.connectTimeoutMs).then(() => tested(true), ignore);
    } catch {
      this.#tested(false);
    }
  }

  /** @param {boolean} hasPassed */
  #tested(hasPassed) {
    this.#closeTest();
    if (hasPassed) this.#wait(this.#steps + GRACE_STEPS, () => this.#connection.end(DEAD));
    else this.#wait(STEPS_PER_INTERVAL, () => this.#dial());
  }

  #closeTest() {
    const test = this.#test;
    this.#test = null;
    test?.end(BY_US);
  }
}

/** Calls `changed` when the network may have changed. Returns a function that unsubscribes. @param {() => void} changed */
function onNetworkChange(changed) {
  const { connection } = /** @type {{ connection?: EventTarget }} */ (globalThis.navigator ?? {});
  /** @type {[Partial<EventTarget> | undefined, string][]} */
  const sources = [[globalThis, "online"], [globalThis.document, "visibilitychange"], [connection, "change"]];
  for (const [target, name] of sources) target?.addEventListener?.(name, changed);
  return () => sources.forEach(([target, name]) => target?.removeEventListener?.(name, changed));
}

/** The wire itself, for tests and tools. A game has no use for it. */
export const wire = Object.freeze({
  ...{ Reader, Writer, Inbox, BadBytes, encodeFrame, decodePayload, encodeTagged, decodeTagged, decodeReport, refusal },
  ...{ AUTH, KEEP_ALIVE, REPORT_ERROR, REQUEST, RESPONSE, ONE_WAY, HEADER_BYTES, PAYLOAD_BYTES_CEILING },
  ...{ LOGIN_OPTIONS, LOGIN_RESULT, SYNC, LOGOUT, RELIABLE, RESYNC, QUEUED, RECONNECT },
});
