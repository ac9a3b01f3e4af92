// @ts-check
// Written by the game's own binary, `types js`, from its modules and its .proto files. Change those, not this.

/** @template T @typedef {import("./linkstead.js").MessageType<T>} MessageType */
/** @template Q, A @typedef {import("./linkstead.js").Rpc<Q, A>} Rpc */
/** @template Q @typedef {import("./linkstead.js").Notify<Q>} Notify */
/** @template T @typedef {import("./linkstead.js").Push<T>} Push */

/**
 * A direction from the shooter. Its length does not matter; each part is -10,000 to 10,000.
 * @typedef {object} Aim
 * @property {number} dx
 * @property {number} dy
 */

/**
 * @typedef {object} Balance
 * @property {bigint} coins
 * @property {bigint} wins
 */

/**
 * Leaves the queue.
 * @typedef {object} Cancel
 */

/**
 * @typedef {object} Cancelled
 * @property {bigint} matchId The match in which the account already has a seat; 0 if it has none.
 */

/**
 * @typedef {object} Crate
 * @property {number} x
 * @property {number} y
 */

/**
 * Creates a match and seats the caller. It has 2 to 10 fighters: the caller, the other seats and the computers.
 * @typedef {object} Create
 * @property {bigint} request Chosen by the client. Repeating a request returns the same match.
 * @property {string[]} invited The only accounts that may take a seat. Each gets an open seat, and must take it itself.
 * @property {number} openSeats Seats that any account may take. It must be 0 if accounts are invited.
 * @property {number} computers Computer opponents.
 * @property {number} seconds The time limit, at most 1,800; 0 for the server's default.
 */

/**
 * @typedef {object} Created
 * @property {bigint} matchId
 */

/**
 * Enters the public queue, for a match of 2 to 10 players. Then request a ticket for the current match.
 * @typedef {object} Enqueue
 */

/**
 * One object of a state. The comments give the entity ids. Only the bytes that changed are sent. Parts that change at different times are therefore separate entities, and numbers that change often are `fixed32`, which keeps the other fields at their offsets. Two entities are empty: 60 + seat exists while a player is not connected, and 70 + seat once it has left for good.
 * @typedef {object} Entity
 * @property {Map} [map] 1.
 * @property {number} [ammunition] 2. The viewer's own bullets; spectators have none.
 * @property {Crate} [ammunitionCrate] 10 + its number. It is absent from its collection until it returns.
 * @property {Name} [name] 20 + seat. It is absent while the seat is open.
 * @property {Motion} [motion] 30 + seat. It is absent while the fighter is dead, and after it has left.
 * @property {Score} [score] 40 + seat.
 * @property {Shot} [shot] 50 + seat. The fighter's latest shot.
 */

/**
 * @typedef {object} GetHost
 * @property {bigint} matchId
 */

/**
 * @typedef {object} GetPurse
 */

/**
 * @typedef {object} GetTop
 * @property {number} count At most 100 rows are returned.
 */

/**
 * @typedef {object} Host
 * @property {string} node The provider that hosts the match, or did last. It follows a takeover with a short delay.
 */

/**
 * @typedef {object} Input
 * @property {number} [walk] Walks in this direction until the next `walk`.
 * @property {Aim} [shoot] Fires one bullet, which hits at once. Shots must be 4 ticks apart.
 */

/**
 * The constants of a match.
 * @typedef {object} Map
 * @property {number} width
 * @property {number} height
 * @property {Wall[]} walls
 * @property {number} radius The radius of a fighter.
 * @property {number} speed Units per tick along one axis.
 * @property {number} diagonalSpeed Units per tick along each axis of a diagonal.
 * @property {number} endTick The last tick.
 * @property {number} killsMax The kills that end the match early; 0 for no limit.
 */

/**
 * A straight walk. The position at tick t is (x, y) + velocity * (min(t, until) - since).
 * @typedef {object} Motion
 * @property {number} x
 * @property {number} y
 * @property {number} direction
 * @property {number} since
 * @property {number} until The tick at which it reaches a wall.
 */

/**
 * @typedef {object} Name
 * @property {string} text The account, or a computer's name.
 * @property {boolean} computer
 */

/**
 * The reply to an accepted input.
 * @typedef {object} Reply
 * @property {number} ammunition The bullets left.
 * @property {number} crates The crates collected so far, of 10 bullets each.
 * @property {boolean} hit The shot hit a fighter.
 * @property {boolean} kill The hit was fatal.
 */

/**
 * @typedef {object} Row
 * @property {string} account
 * @property {bigint} wins
 */

/**
 * @typedef {object} Score
 * @property {number} health 3 after a spawn, and 0 while dead.
 * @property {number} kills
 * @property {number} deaths
 * @property {number} coins Earned in this match so far.
 */

/**
 * @typedef {object} Seated
 * @property {number} seat
 */

/**
 * The path of a bullet.
 * @typedef {object} Shot
 * @property {number} fromX
 * @property {number} fromY
 * @property {number} toX
 * @property {number} toY
 * @property {number} tick
 */

/**
 * @typedef {object} Standing
 * @property {number} seat
 * @property {string} name
 * @property {boolean} computer
 * @property {number} place From 1, by kills and then hits. Equal fighters share a place.
 * @property {number} kills
 * @property {number} deaths
 * @property {number} hits
 * @property {number} shots
 * @property {number} crates
 * @property {number} coins All coins of this match, including those for the place.
 */

/**
 * The result of a match.
 * @typedef {object} Summary
 * @property {Standing[]} standings Best first.
 * @property {string} winner The account that alone has the first place and has not left; empty if there is none.
 */

/**
 * Takes an open seat of a created match.
 * @typedef {object} TakeSeat
 * @property {bigint} matchId
 */

/**
 * The accounts with the most wins, best first. It may be up to a second old.
 * @typedef {object} TopList
 * @property {Row[]} rows
 */

/**
 * A rectangle that stops fighters and bullets, by its top left corner.
 * @typedef {object} Wall
 * @property {number} x
 * @property {number} y
 * @property {number} width
 * @property {number} height
 */

/** Names of numbers. */
export const enums = Object.freeze({
  /** With dx and dy from -1 to 1, the number is 5 + dx + 3 * dy. */
  Direction: Object.freeze({ DIRECTION_UNSPECIFIED: 0, DIRECTION_UP_LEFT: 1, DIRECTION_UP: 2, DIRECTION_UP_RIGHT: 3, DIRECTION_LEFT: 4, DIRECTION_STILL: 5, DIRECTION_RIGHT: 6, DIRECTION_DOWN_LEFT: 7, DIRECTION_DOWN: 8, DIRECTION_DOWN_RIGHT: 9 }),
});

/**
 * The shapes of the messages.
 * @type {Readonly<{
 *   Aim: MessageType<Aim>,
 *   Balance: MessageType<Balance>,
 *   Cancel: MessageType<Cancel>,
 *   Cancelled: MessageType<Cancelled>,
 *   Crate: MessageType<Crate>,
 *   Create: MessageType<Create>,
 *   Created: MessageType<Created>,
 *   Enqueue: MessageType<Enqueue>,
 *   Entity: MessageType<Entity>,
 *   GetHost: MessageType<GetHost>,
 *   GetPurse: MessageType<GetPurse>,
 *   GetTop: MessageType<GetTop>,
 *   Host: MessageType<Host>,
 *   Input: MessageType<Input>,
 *   Map: MessageType<Map>,
 *   Motion: MessageType<Motion>,
 *   Name: MessageType<Name>,
 *   Reply: MessageType<Reply>,
 *   Row: MessageType<Row>,
 *   Score: MessageType<Score>,
 *   Seated: MessageType<Seated>,
 *   Shot: MessageType<Shot>,
 *   Standing: MessageType<Standing>,
 *   Summary: MessageType<Summary>,
 *   TakeSeat: MessageType<TakeSeat>,
 *   TopList: MessageType<TopList>,
 *   Wall: MessageType<Wall>,
 * }>}
 */
export const messages = Object.freeze({
  Aim: { name: "skirmish.Aim", fields: [
    { tag: 1, name: "dx", kind: "sint32" },
    { tag: 2, name: "dy", kind: "sint32" },
  ] },
  Balance: { name: "skirmish.Balance", fields: [
    { tag: 1, name: "coins", kind: "uint64" },
    { tag: 2, name: "wins", kind: "uint64" },
  ] },
  Cancel: { name: "skirmish.Cancel", fields: [] },
  Cancelled: { name: "skirmish.Cancelled", fields: [
    { tag: 1, name: "matchId", kind: "uint64" },
  ] },
  Crate: { name: "skirmish.Crate", fields: [
    { tag: 1, name: "x", kind: "int32" },
    { tag: 2, name: "y", kind: "int32" },
  ] },
  Create: { name: "skirmish.Create", fields: [
    { tag: 1, name: "request", kind: "uint64" },
    { tag: 2, name: "invited", kind: "string", repeated: true },
    { tag: 3, name: "openSeats", kind: "uint32" },
    { tag: 4, name: "computers", kind: "uint32" },
    { tag: 5, name: "seconds", kind: "uint32" },
  ] },
  Created: { name: "skirmish.Created", fields: [
    { tag: 1, name: "matchId", kind: "uint64" },
  ] },
  Enqueue: { name: "skirmish.Enqueue", fields: [] },
  Entity: { name: "skirmish.Entity", fields: [
    { tag: 1, name: "map", kind: "message", type: () => messages.Map, optional: true, oneof: "kind" },
    { tag: 2, name: "ammunition", kind: "uint32", optional: true, oneof: "kind" },
    { tag: 3, name: "ammunitionCrate", kind: "message", type: () => messages.Crate, optional: true, oneof: "kind" },
    { tag: 4, name: "name", kind: "message", type: () => messages.Name, optional: true, oneof: "kind" },
    { tag: 5, name: "motion", kind: "message", type: () => messages.Motion, optional: true, oneof: "kind" },
    { tag: 6, name: "score", kind: "message", type: () => messages.Score, optional: true, oneof: "kind" },
    { tag: 7, name: "shot", kind: "message", type: () => messages.Shot, optional: true, oneof: "kind" },
  ] },
  GetHost: { name: "skirmish.GetHost", fields: [
    { tag: 1, name: "matchId", kind: "uint64" },
  ] },
  GetPurse: { name: "skirmish.GetPurse", fields: [] },
  GetTop: { name: "skirmish.GetTop", fields: [
    { tag: 1, name: "count", kind: "uint32" },
  ] },
  Host: { name: "skirmish.Host", fields: [
    { tag: 1, name: "node", kind: "string" },
  ] },
  Input: { name: "skirmish.Input", fields: [
    { tag: 1, name: "walk", kind: "enum", optional: true, oneof: "action" },
    { tag: 2, name: "shoot", kind: "message", type: () => messages.Aim, optional: true, oneof: "action" },
  ] },
  Map: { name: "skirmish.Map", fields: [
    { tag: 1, name: "width", kind: "uint32" },
    { tag: 2, name: "height", kind: "uint32" },
    { tag: 3, name: "walls", kind: "message", type: () => messages.Wall, repeated: true },
    { tag: 4, name: "radius", kind: "uint32" },
    { tag: 5, name: "speed", kind: "uint32" },
    { tag: 6, name: "diagonalSpeed", kind: "uint32" },
    { tag: 7, name: "endTick", kind: "uint32" },
    { tag: 8, name: "killsMax", kind: "uint32" },
  ] },
  Motion: { name: "skirmish.Motion", fields: [
    { tag: 1, name: "x", kind: "sfixed32" },
    { tag: 2, name: "y", kind: "sfixed32" },
    { tag: 3, name: "direction", kind: "enum" },
    { tag: 4, name: "since", kind: "fixed32" },
    { tag: 5, name: "until", kind: "fixed32" },
  ] },
  Name: { name: "skirmish.Name", fields: [
    { tag: 1, name: "text", kind: "string" },
    { tag: 2, name: "computer", kind: "bool" },
  ] },
  Reply: { name: "skirmish.Reply", fields: [
    { tag: 1, name: "ammunition", kind: "uint32" },
    { tag: 2, name: "crates", kind: "uint32" },
    { tag: 3, name: "hit", kind: "bool" },
    { tag: 4, name: "kill", kind: "bool" },
  ] },
  Row: { name: "skirmish.Row", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "wins", kind: "uint64" },
  ] },
  Score: { name: "skirmish.Score", fields: [
    { tag: 1, name: "health", kind: "uint32" },
    { tag: 2, name: "kills", kind: "uint32" },
    { tag: 3, name: "deaths", kind: "uint32" },
    { tag: 4, name: "coins", kind: "uint32" },
  ] },
  Seated: { name: "skirmish.Seated", fields: [
    { tag: 1, name: "seat", kind: "uint32" },
  ] },
  Shot: { name: "skirmish.Shot", fields: [
    { tag: 1, name: "fromX", kind: "sfixed32" },
    { tag: 2, name: "fromY", kind: "sfixed32" },
    { tag: 3, name: "toX", kind: "sfixed32" },
    { tag: 4, name: "toY", kind: "sfixed32" },
    { tag: 5, name: "tick", kind: "fixed32" },
  ] },
  Standing: { name: "skirmish.Standing", fields: [
    { tag: 1, name: "seat", kind: "uint32" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "computer", kind: "bool" },
    { tag: 4, name: "place", kind: "uint32" },
    { tag: 5, name: "kills", kind: "uint32" },
    { tag: 6, name: "deaths", kind: "uint32" },
    { tag: 7, name: "hits", kind: "uint32" },
    { tag: 8, name: "shots", kind: "uint32" },
    { tag: 9, name: "crates", kind: "uint32" },
    { tag: 10, name: "coins", kind: "uint32" },
  ] },
  Summary: { name: "skirmish.Summary", fields: [
    { tag: 1, name: "standings", kind: "message", type: () => messages.Standing, repeated: true },
    { tag: 2, name: "winner", kind: "string" },
  ] },
  TakeSeat: { name: "skirmish.TakeSeat", fields: [
    { tag: 1, name: "matchId", kind: "uint64" },
  ] },
  TopList: { name: "skirmish.TopList", fields: [
    { tag: 1, name: "rows", kind: "message", type: () => messages.Row, repeated: true },
  ] },
  Wall: { name: "skirmish.Wall", fields: [
    { tag: 1, name: "x", kind: "int32" },
    { tag: 2, name: "y", kind: "int32" },
    { tag: 3, name: "width", kind: "int32" },
    { tag: 4, name: "height", kind: "int32" },
  ] },
});

/** Which modules there are, and how a gateway picks a provider for them. */
export const modules = Object.freeze([
  { id: 32, name: "Skirmish", choice: "request", dynamic: true },
  { id: 31, name: "Lobby", choice: "hash_account", dynamic: false },
]);

/** The protocols of module `Lobby`. */
export const Lobby = Object.freeze({
  /** @type {Rpc<Enqueue, void>} */
  enqueue: { name: "Lobby.enqueue", module: 31, protocol: 1958594820, request: messages.Enqueue, reply: null },
  /** @type {Rpc<Cancel, Cancelled>} */
  cancel: { name: "Lobby.cancel", module: 31, protocol: -1245576494, request: messages.Cancel, reply: messages.Cancelled },
  /** @type {Rpc<Create, Created>} */
  create: { name: "Lobby.create", module: 31, protocol: 1815356973, request: messages.Create, reply: messages.Created },
  /** @type {Rpc<TakeSeat, Seated>} */
  take_seat: { name: "Lobby.take_seat", module: 31, protocol: -234521426, request: messages.TakeSeat, reply: messages.Seated },
  /** @type {Rpc<GetHost, Host>} */
  host: { name: "Lobby.host", module: 31, protocol: -921278538, request: messages.GetHost, reply: messages.Host },
  /** @type {Rpc<GetPurse, Balance>} */
  purse: { name: "Lobby.purse", module: 31, protocol: -662754764, request: messages.GetPurse, reply: messages.Balance },
  /** @type {Rpc<GetTop, TopList>} */
  top: { name: "Lobby.top", module: 31, protocol: 912038675, request: messages.GetTop, reply: messages.TopList },
});

/** The match types, for `joinMatch` of match.js. */
export const matches = Object.freeze({
  /** @type {import("./match.js").MatchType<Input, Reply, Entity, Summary>} */
  "Skirmish": {
    name: "Skirmish",
    module: 32,
    input: messages.Input,
    reply: messages.Reply,
    entity: messages.Entity,
    summary: messages.Summary,
  },
});

/** The `code` of a rejected input, by match type. */
export const rejections = Object.freeze({
  "Skirmish": Object.freeze({
    "NO_AMMUNITION": 1,
    "RELOADING": 2,
    "DEAD": 3,
    "BAD_INPUT": 4,
    "BAD_MATCH": 11,
    "NOT_INVITED": 12,
  }),
});

/** The error codes of each module, for `error.is(…)`. */
export const errors = Object.freeze({
  Lobby: Object.freeze({
    "NO_AMMUNITION": { module: 31, code: 1, name: "NO_AMMUNITION", text: "you have no bullets; collect a crate" },
    "RELOADING": { module: 31, code: 2, name: "RELOADING", text: "shots must be 4 ticks apart" },
    "DEAD": { module: 31, code: 3, name: "DEAD", text: "you cannot shoot until you respawn" },
    "BAD_INPUT": { module: 31, code: 4, name: "BAD_INPUT", text: "the input has no action, an unknown direction, or an aim that is zero or too long" },
    "BAD_MATCH": { module: 31, code: 11, name: "BAD_MATCH", text: "a match has 2 to 10 fighters, either invited players or open seats, and lasts at most 1,800 seconds" },
    "NOT_INVITED": { module: 31, code: 12, name: "NOT_INVITED", text: "this match is only for invited players" },
    "NO_MATCH": { module: 31, code: 9001, name: "NO_MATCH", text: "the match does not exist, or the account is not in it" },
    "QUEUED": { module: 31, code: 9002, name: "QUEUED", text: "the account is still waiting in a matchmaking queue; retry" },
    "STARTING": { module: 31, code: 9003, name: "STARTING", text: "the match is not ready yet; retry" },
    "RECOVERING": { module: 31, code: 9004, name: "RECOVERING", text: "the match is changing its owner; join again after a short delay" },
    "ENDED": { module: 31, code: 9005, name: "ENDED", text: "the match has ended; request its result" },
    "NO_RESULT": { module: 31, code: 9006, name: "NO_RESULT", text: "the match has no result for this account yet" },
    "JOIN_TICKET_INVALID": { module: 31, code: 9010, name: "JOIN_TICKET_INVALID", text: "the ticket is for another account, match or generation, or is forged" },
    "JOIN_TICKET_EXPIRED": { module: 31, code: 9011, name: "JOIN_TICKET_EXPIRED", text: "the ticket has expired; request a new one" },
    "JOIN_TICKET_REPLAYED": { module: 31, code: 9012, name: "JOIN_TICKET_REPLAYED", text: "another client has used the ticket; request a new one" },
    "MATCH_FULL": { module: 31, code: 9013, name: "MATCH_FULL", text: "every seat or spectator place is taken" },
    "NOT_JOINED": { module: 31, code: 9020, name: "NOT_JOINED", text: "this connection has not joined the match at its current owner; join again" },
    "SESSION_CLOSED": { module: 31, code: 9021, name: "SESSION_CLOSED", text: "a newer join replaced this input session, or the player has left" },
    "INPUT_QUEUE_FULL": { module: 31, code: 9022, name: "INPUT_QUEUE_FULL", text: "too many inputs are waiting for a tick; resend after a delay" },
    "INPUT_OUT_OF_ORDER": { module: 31, code: 9023, name: "INPUT_OUT_OF_ORDER", text: "an earlier input is missing; resend all unanswered inputs" },
    "INPUT_CONFLICT": { module: 31, code: 9024, name: "INPUT_CONFLICT", text: "the id was already used with a different payload" },
    "INPUT_TOO_OLD": { module: 31, code: 9025, name: "INPUT_TOO_OLD", text: "the input was applied, but its reply has left the dedup window; use the current state" },
    "INPUT_INVALID": { module: 31, code: 9026, name: "INPUT_INVALID", text: "the input is too large or cannot be decoded" },
    "NO_CAPACITY": { module: 31, code: 9030, name: "NO_CAPACITY", text: "no healthy host of this region and build has capacity; retry later" },
    "REQUEST_CONFLICT": { module: 31, code: 9031, name: "REQUEST_CONFLICT", text: "the request id was already used for a different request" },
    "REQUEST_INVALID": { module: 31, code: 9032, name: "REQUEST_INVALID", text: "the request exceeds a limit or names something unknown" },
    "PLAYER_BUSY": { module: 31, code: 9033, name: "PLAYER_BUSY", text: "a player is already in a match or a queue of this match type" },
    "ENTRY_REFUSED": { module: 31, code: 9034, name: "ENTRY_REFUSED", text: "the game has refused a player's entry, such as its deck or fee" },
    "NO_LOBBY": { module: 31, code: 9035, name: "NO_LOBBY", text: "no open lobby has this code, or the account does not lead one" },
  }),
});
