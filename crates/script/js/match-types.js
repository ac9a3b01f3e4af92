// Match types, as transactions use them.

const { declare } = require("./declarations.js");
const { listErrors } = require("./errors.js");
const { hostOf, hostWithHooks } = require("./transaction.js");

const ROLES = ["state", "setup", "payload", "input", "reply", "entity", "event", "summary", "message"];

/** @param {string} name @param {any} declared its options @param {Record<string, Function>} code its rules and hooks */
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
  return handleOf(name);
}

/** @param {string} name @returns {{ name: string } & Record<string, string | ((tx: unknown, ...values: any[]) => unknown)>} */
function handleOf(name) {
  return {
    name,
    enqueue: (tx, queue, party = {}) => hostOf(tx)("enqueue", name, queue, party),
    dequeue: (tx, player) => hostOf(tx)("dequeue", name, player),
    queueStatus: (tx, player) => hostOf(tx)("queueStatus", name, player),
    accept: (tx, player) => hostOf(tx)("accept", name, player),

    openLobby: (tx, queue, party = {}) => hostOf(tx)("openLobby", name, queue, party),
    joinLobby: (tx, code, party = {}) => hostWithHooks(tx)("joinLobby", name, code, party),
    editLobby: (tx, leader, details) => hostOf(tx)("editLobby", name, leader, details),
    setReady: (tx, player, isReady) => hostOf(tx)("setReady", name, player, isReady),
    removeFromLobby: (tx, leader, options) => hostOf(tx)("removeFromLobby", name, leader, options),
    startLobby: (tx, leader, options = {}) => hostWithHooks(tx)("startLobby", name, leader, options),
    lobby: (tx, code) => hostOf(tx)("lobby", name, code),
    lobbies: (tx, queue, settings = {}) => hostOf(tx)("lobbies", name, queue, settings),

    start: (tx, id, options = {}) => hostWithHooks(tx)("startMatch", name, id, options),
    current: (tx, player) => hostOf(tx)("currentMatch", name, player),
    openMatches: (tx, player) => hostOf(tx)("openMatches", name, player),
    addPlayer: (tx, matchId, player) => hostWithHooks(tx)("addPlayer", name, matchId, player),
    ticket: (tx, matchId, player) => hostOf(tx)("ticket", name, matchId, player),
    send: (tx, matchId, message = {}) => hostOf(tx)("sendToMatch", name, matchId, message),
  };
}

module.exports = { match };
