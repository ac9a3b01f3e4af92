// What only simulations use: the bot, invariants, and stand-ins for `fetch`.

const { wait } = require("./actions.js");
const { declare, functions, wrap } = require("./declarations.js");
const { host } = require("./environment.js");
const { toJson } = require("./json.js");
const { random } = require("./library.js");
const { only } = require("./values.js");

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
  /** @param {string | { name: string }} protocol @param {{ resend?: boolean }} options */
  request(protocol, message = {}, options = {}) {
    const { resend = true } = only("request", options, ["resend"]);
    return wait("request", typeof protocol === "string" ? protocol : protocol.name, message, resend);
  }
  think() {
    return wait("think");
  }
  /** @param {{ name: string }} type */
  async join(type) {
    const [matchId, seat] = await wait("joinMatch", type.name);
    return { matchId, seat, input: (message = {}) => wait("input", message), entities: () => new Map(host("entities")), leave: () => wait("leaveMatch") };
  }
}

/** @param {Function} round */
function bot(round) {
  declare("bots", { name: "bot" }, wrap("bot", round, () => round(new Bot())));
}

/** @param {string} name @param {Function} check */
function invariant(name, check) {
  declare("invariants", { name }, { [`invariant ${name}`]: check });
}

/** @param {string} origin @param {Function} answer */
function standIn(origin, answer) {
  if (!/^https?:\/\/[a-z\d.:[\]-]+$/.test(origin)) throw new TypeError(`${origin} is no origin such as https://api.example.com`);
  declare(undefined, undefined, { [`the stand-in of ${origin}`]: answer });
}

/** Takes and returns JSON. @param {string} origin @param {string} request */
function askStandIn(origin, request) {
  const answer = functions.get(`the stand-in of ${origin}`);
  return answer && toJson(answer(JSON.parse(request)));
}

module.exports = { api: { bot, invariant, standIn }, askStandIn };
