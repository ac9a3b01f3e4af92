// @ts-check
// Written by the game's own binary, `types js`, from its modules and its .proto files. Change those, not this.

/** @template T @typedef {import("./linkstead.js").MessageType<T>} MessageType */
/** @template Q, A @typedef {import("./linkstead.js").Rpc<Q, A>} Rpc */
/** @template Q @typedef {import("./linkstead.js").Notify<Q>} Notify */
/** @template T @typedef {import("./linkstead.js").Push<T>} Push */

/**
 * Broadcasts to every client in the cluster. Only the keeper may send it.
 * @typedef {object} Announce
 * @property {string} text
 */

/**
 * Pushed to every client.
 * @typedef {object} Announced
 * @property {string} text
 */

/**
 * @typedef {object} Enter
 * @property {string} room
 */

/**
 * @typedef {object} Entered
 * @property {string[]} members All members of the room, including the caller, sorted by name.
 */

/**
 * @typedef {object} Heard
 * @property {number} by The number of recipients, including the caller.
 */

/**
 * Pushed to the earlier members of the room.
 * @typedef {object} Joined
 * @property {string} room
 * @property {string} account
 */

/**
 * Disconnects a guest. Only the keeper may send it.
 * @typedef {object} Kick
 * @property {string} account
 */

/**
 * @typedef {object} Leave
 * @property {string} room
 */

/**
 * Pushed to the remaining members of the room.
 * @typedef {object} Left
 * @property {string} room
 * @property {string} account
 */

/**
 * Logs in as the account that the gateway authenticated.
 * @typedef {object} Login
 */

/**
 * @typedef {object} Members
 * @property {string[]} members
 */

/**
 * Pushed to all members of the room, including the sender, in the same order.
 * @typedef {object} Said
 * @property {string} room
 * @property {string} from
 * @property {string} text
 */

/**
 * @typedef {object} Say
 * @property {string} room
 * @property {string} text
 */

/**
 * Pushed to the sender of a Whois.
 * @typedef {object} Visit
 * @property {string} account
 * @property {number} minutes The time since the guest's latest login.
 */

/**
 * @typedef {object} Welcome
 * @property {string} account
 * @property {string[]} online Up to 50 other guests on the same provider, sorted by name.
 * @property {number} guests The number of guests on the same provider, including the caller.
 */

/**
 * @typedef {object} Whisper
 * @property {string} to
 * @property {string} text
 */

/**
 * Pushed to the receiver of a whisper.
 * @typedef {object} Whispered
 * @property {string} from
 * @property {string} text
 */

/**
 * @typedef {object} Who
 * @property {string} room
 */

/**
 * Looks a guest up. The result arrives as a Visit.
 * @typedef {object} Whois
 * @property {string} account
 */

/**
 * The shapes of the messages.
 * @type {Readonly<{
 *   Announce: MessageType<Announce>,
 *   Announced: MessageType<Announced>,
 *   Enter: MessageType<Enter>,
 *   Entered: MessageType<Entered>,
 *   Heard: MessageType<Heard>,
 *   Joined: MessageType<Joined>,
 *   Kick: MessageType<Kick>,
 *   Leave: MessageType<Leave>,
 *   Left: MessageType<Left>,
 *   Login: MessageType<Login>,
 *   Members: MessageType<Members>,
 *   Said: MessageType<Said>,
 *   Say: MessageType<Say>,
 *   Visit: MessageType<Visit>,
 *   Welcome: MessageType<Welcome>,
 *   Whisper: MessageType<Whisper>,
 *   Whispered: MessageType<Whispered>,
 *   Who: MessageType<Who>,
 *   Whois: MessageType<Whois>,
 * }>}
 */
export const messages = Object.freeze({
  Announce: { name: "tavern.Announce", fields: [
    { tag: 1, name: "text", kind: "string" },
  ] },
  Announced: { name: "tavern.Announced", fields: [
    { tag: 1, name: "text", kind: "string" },
  ] },
  Enter: { name: "tavern.Enter", fields: [
    { tag: 1, name: "room", kind: "string" },
  ] },
  Entered: { name: "tavern.Entered", fields: [
    { tag: 1, name: "members", kind: "string", repeated: true },
  ] },
  Heard: { name: "tavern.Heard", fields: [
    { tag: 1, name: "by", kind: "uint32" },
  ] },
  Joined: { name: "tavern.Joined", fields: [
    { tag: 1, name: "room", kind: "string" },
    { tag: 2, name: "account", kind: "string" },
  ] },
  Kick: { name: "tavern.Kick", fields: [
    { tag: 1, name: "account", kind: "string" },
  ] },
  Leave: { name: "tavern.Leave", fields: [
    { tag: 1, name: "room", kind: "string" },
  ] },
  Left: { name: "tavern.Left", fields: [
    { tag: 1, name: "room", kind: "string" },
    { tag: 2, name: "account", kind: "string" },
  ] },
  Login: { name: "tavern.Login", fields: [] },
  Members: { name: "tavern.Members", fields: [
    { tag: 1, name: "members", kind: "string", repeated: true },
  ] },
  Said: { name: "tavern.Said", fields: [
    { tag: 1, name: "room", kind: "string" },
    { tag: 2, name: "from", kind: "string" },
    { tag: 3, name: "text", kind: "string" },
  ] },
  Say: { name: "tavern.Say", fields: [
    { tag: 1, name: "room", kind: "string" },
    { tag: 2, name: "text", kind: "string" },
  ] },
  Visit: { name: "tavern.Visit", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "minutes", kind: "uint32" },
  ] },
  Welcome: { name: "tavern.Welcome", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "online", kind: "string", repeated: true },
    { tag: 3, name: "guests", kind: "uint32" },
  ] },
  Whisper: { name: "tavern.Whisper", fields: [
    { tag: 1, name: "to", kind: "string" },
    { tag: 2, name: "text", kind: "string" },
  ] },
  Whispered: { name: "tavern.Whispered", fields: [
    { tag: 1, name: "from", kind: "string" },
    { tag: 2, name: "text", kind: "string" },
  ] },
  Who: { name: "tavern.Who", fields: [
    { tag: 1, name: "room", kind: "string" },
  ] },
  Whois: { name: "tavern.Whois", fields: [
    { tag: 1, name: "account", kind: "string" },
  ] },
});

/** Which modules there are, and how a gateway picks a provider for them. */
export const modules = Object.freeze([
  { id: 1, name: "Tavern", choice: "hash_account", dynamic: false },
  { id: 2, name: "Rooms", choice: "hash_account", dynamic: true },
  { id: 3, name: "Guests", choice: "hash_account", dynamic: true },
]);

/** The protocols of module `Tavern`. */
export const Tavern = Object.freeze({
  /** @type {Rpc<Login, Welcome>} */
  login: { name: "Tavern.login", module: 1, protocol: 274666913, request: messages.Login, reply: messages.Welcome },
  /** @type {Rpc<Announce, void>} */
  announce: { name: "Tavern.announce", module: 1, protocol: 480606235, request: messages.Announce, reply: null },
  /** @type {Rpc<Whois, void>} */
  whois: { name: "Tavern.whois", module: 1, protocol: 1111129779, request: messages.Whois, reply: null },
  /** @type {Push<Announced>} */
  Announced: { name: "Tavern.Announced", module: 1, protocol: -1928286359, push: messages.Announced },
  /** @type {Push<Visit>} */
  Visit: { name: "Tavern.Visit", module: 1, protocol: -456518722, push: messages.Visit },
});

/** The protocols of module `Rooms`. */
export const Rooms = Object.freeze({
  /** @type {Rpc<Enter, Entered>} */
  enter: { name: "Rooms.enter", module: 2, protocol: 792972173, request: messages.Enter, reply: messages.Entered },
  /** @type {Rpc<Leave, void>} */
  leave: { name: "Rooms.leave", module: 2, protocol: -1590390716, request: messages.Leave, reply: null },
  /** @type {Rpc<Say, Heard>} */
  say: { name: "Rooms.say", module: 2, protocol: -1890124873, request: messages.Say, reply: messages.Heard },
  /** @type {Rpc<Who, Members>} */
  who: { name: "Rooms.who", module: 2, protocol: -1047742597, request: messages.Who, reply: messages.Members },
  /** @type {Push<Said>} */
  Said: { name: "Rooms.Said", module: 2, protocol: -646988871, push: messages.Said },
  /** @type {Push<Joined>} */
  Joined: { name: "Rooms.Joined", module: 2, protocol: -1445262467, push: messages.Joined },
  /** @type {Push<Left>} */
  Left: { name: "Rooms.Left", module: 2, protocol: 1894180024, push: messages.Left },
});

/** The protocols of module `Guests`. */
export const Guests = Object.freeze({
  /** @type {Rpc<Whisper, void>} */
  whisper: { name: "Guests.whisper", module: 3, protocol: -985273670, request: messages.Whisper, reply: null },
  /** @type {Rpc<Kick, void>} */
  kick: { name: "Guests.kick", module: 3, protocol: 981924451, request: messages.Kick, reply: null },
  /** @type {Push<Whispered>} */
  Whispered: { name: "Guests.Whispered", module: 3, protocol: 3698805, push: messages.Whispered },
});

/** The error codes of each module, for `error.is(…)`. */
export const errors = Object.freeze({
  Tavern: Object.freeze({
    "BAD_ROOM_NAME": { module: 1, code: 1, name: "BAD_ROOM_NAME", text: "a room's name has 1 to 32 bytes without control characters" },
    "BAD_TEXT": { module: 1, code: 2, name: "BAD_TEXT", text: "what you say has 1 to 500 bytes without control characters" },
    "NOT_IN_ROOM": { module: 1, code: 3, name: "NOT_IN_ROOM", text: "you are not in this room" },
    "ROOM_FULL": { module: 1, code: 4, name: "ROOM_FULL", text: "this room is full" },
    "NO_MORE_ROOMS": { module: 1, code: 5, name: "NO_MORE_ROOMS", text: "this server has reached its room limit" },
    "TOO_MANY_ROOMS": { module: 1, code: 6, name: "TOO_MANY_ROOMS", text: "you are in too many rooms" },
    "NOT_HERE": { module: 1, code: 7, name: "NOT_HERE", text: "no such guest is here" },
    "NOT_KEEPER": { module: 1, code: 8, name: "NOT_KEEPER", text: "only the keeper may do this" },
    "SHOWN_OUT": { module: 1, code: 9, name: "SHOWN_OUT", text: "the keeper has shown you out" },
    "MAILBOX_FULL": { module: 1, code: 10, name: "MAILBOX_FULL", text: "this guest's mailbox is full" },
  }),
  Rooms: Object.freeze({
    "BAD_ROOM_NAME": { module: 2, code: 1, name: "BAD_ROOM_NAME", text: "a room's name has 1 to 32 bytes without control characters" },
    "BAD_TEXT": { module: 2, code: 2, name: "BAD_TEXT", text: "what you say has 1 to 500 bytes without control characters" },
    "NOT_IN_ROOM": { module: 2, code: 3, name: "NOT_IN_ROOM", text: "you are not in this room" },
    "ROOM_FULL": { module: 2, code: 4, name: "ROOM_FULL", text: "this room is full" },
    "NO_MORE_ROOMS": { module: 2, code: 5, name: "NO_MORE_ROOMS", text: "this server has reached its room limit" },
    "TOO_MANY_ROOMS": { module: 2, code: 6, name: "TOO_MANY_ROOMS", text: "you are in too many rooms" },
    "NOT_HERE": { module: 2, code: 7, name: "NOT_HERE", text: "no such guest is here" },
    "NOT_KEEPER": { module: 2, code: 8, name: "NOT_KEEPER", text: "only the keeper may do this" },
    "SHOWN_OUT": { module: 2, code: 9, name: "SHOWN_OUT", text: "the keeper has shown you out" },
    "MAILBOX_FULL": { module: 2, code: 10, name: "MAILBOX_FULL", text: "this guest's mailbox is full" },
  }),
  Guests: Object.freeze({
    "BAD_ROOM_NAME": { module: 3, code: 1, name: "BAD_ROOM_NAME", text: "a room's name has 1 to 32 bytes without control characters" },
    "BAD_TEXT": { module: 3, code: 2, name: "BAD_TEXT", text: "what you say has 1 to 500 bytes without control characters" },
    "NOT_IN_ROOM": { module: 3, code: 3, name: "NOT_IN_ROOM", text: "you are not in this room" },
    "ROOM_FULL": { module: 3, code: 4, name: "ROOM_FULL", text: "this room is full" },
    "NO_MORE_ROOMS": { module: 3, code: 5, name: "NO_MORE_ROOMS", text: "this server has reached its room limit" },
    "TOO_MANY_ROOMS": { module: 3, code: 6, name: "TOO_MANY_ROOMS", text: "you are in too many rooms" },
    "NOT_HERE": { module: 3, code: 7, name: "NOT_HERE", text: "no such guest is here" },
    "NOT_KEEPER": { module: 3, code: 8, name: "NOT_KEEPER", text: "only the keeper may do this" },
    "SHOWN_OUT": { module: 3, code: 9, name: "SHOWN_OUT", text: "the keeper has shown you out" },
    "MAILBOX_FULL": { module: 3, code: 10, name: "MAILBOX_FULL", text: "this guest's mailbox is full" },
  }),
});
