// @ts-check
/**
 * Plays the game `camp` until SIGTERM. Unlike a game's own bots, which play on through an outage, it exits with 1 at the
 * first failed request, lost session or wrong state, and at a report that the manual does not allow. It prints a line after each round of all its players.
 *
 * usage: node bots.js SERVER FOLDER GATEWAY...
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

import { connect } from "../../../clients/js/linkstead.js";
import { guest, memoryStorage } from "../../../clients/js/login.js";
import { joinMatch } from "../../../clients/js/match.js";
import { importTypes } from "./types.js";

/** @import { Client } from "../../../clients/js/linkstead.js" */
/** @import { Match } from "../../../clients/js/match.js" */

/** A request may wait for an election on a busy machine. */
const TIMEOUT_MS = 60_000;
const PAUSE_MS = 100;
/** The pairs play matches of these lengths, so some are in the middle of one at each restart, and others start one. The last plays none. */
const PAIRS = /** @type {const} */ ([["Dice", Infinity], ["Room", Infinity], ["Dice", 3], ["Room", 5], [null, 0]]);

const [server, folder, ...gateways] = process.argv.slice(2);
const { Camp, Rooms, Tables, Trades, Wallet, errors, matches } = await importTypes(server, folder);

/** Two players who earn goods, trade and play against each other. */
class Pair {
  #players;
  #type;
  #inputsMax;
  /** @type {Match<any, any, any, any>[]} */
  #seats = [];
  /** Those of the open match. @type {number[]} */
  #rolls = [];
  #earnings = 0;
  #wins = 0;

  /** @param {Client[]} players @param {"Dice" | "Room" | null} type @param {number} inputsMax */
  constructor(players, type, inputsMax) {
    this.#players = players;
    this.#type = type;
    this.#inputsMax = inputsMax;
  }

  async playRound() {
    this.#earnings += 1;
    for (const player of this.#players) assert.equal((await player.request(Camp.earn, {})).earnings, this.#earnings);
    await this.#trade();

    if (!this.#type) return;
    if (!this.#seats.length) await this.#startMatch(this.#type);
    await this.#roll(this.#rolls.length % 2, {});
    if (this.#rolls.length >= this.#inputsMax) await this.#finishMatch();
  }

  /** Ends the open match, and checks that each round has counted once. */
  async finish() {
    if (this.#seats.length) await this.#finishMatch();

    const [first] = this.#players;
    /** @type {{ goods: { asset: string, amount: bigint }[] }} */
    const { goods } = await first.request(Wallet.balances, {});
    const balances = Object.fromEntries(goods.map(({ asset, amount }) => [asset, Number(amount) / this.#earnings]));
    assert.deepEqual(balances, { coins: 70, gems: 12, relics: 1 });
  }

  async #trade() {
    const [first, second] = this.#players;
    const { id } = await first.request(Trades.begin, { account: second.account });
    await first.request(Trades.put, { id, goods: [{ asset: "coins", amount: 30n }] });
    const { revision } = await second.request(Trades.put, { id, goods: [{ asset: "gems", amount: 2n }] });

    await first.request(Trades.confirm, { id, revision });
    assert.ok((await second.request(Trades.confirm, { id, revision })).isCompleted);
  }

  /** @param {"Dice" | "Room"} type */
  async #startMatch(type) {
    const [first, second] = this.#players;
    const { matchId } = await first.request((type === "Room" ? Rooms : Tables).start, { other: second.account });
    const options = { matchId, joinTimeoutMs: TIMEOUT_MS };
    this.#seats = await Promise.all(this.#players.map((player) => joinMatch(player, matches[type], options)));
  }

  /** @param {number} seat @param {object} move */
  async #roll(seat, move) {
    const { code, reply } = await this.#seats[seat].input(move);
    assert.equal(code, 0);
    this.#rolls.push(reply.roll);
  }

  async #finishMatch() {
    await this.#roll(0, { finishes: true });
    for (const seat of this.#seats) assert.deepEqual((await seat.ended()).summary?.rolls, this.#rolls);
    this.#seats = [];
    this.#rolls = [];

    // The result's hook commits a moment later, and only then can the players start another match.
    this.#wins += 1;
    let wins;
    while ((wins = (await this.#players[0].request(Camp.career, {})).wins) < this.#wins) await sleep(PAUSE_MS);
    assert.equal(wins, this.#wins);
  }
}

/** @param {number} first the index of the gateway that it tries first @param {boolean} playsMatches */
async function logIn(first, playsMatches) {
  const url = gateways.map((_, at) => `ws://${gateways[(first + at) % gateways.length]}`);
  const client = connect({ url, login: guest(memoryStorage()), errors, resume: true, timeoutMs: TIMEOUT_MS });
  await client.ready();

  client.on("state", ({ state, resumed }) => {
    if (state === "closed" || (state === "open" && !resumed)) fail(`the session of ${client.account} was lost`);
  });
  client.on("report", (report) => {
    // A match binds its players to its host. A session that leaves a stopping host before its match does gets this report.
    if (!playsMatches || report.name !== "PROVIDER_BROKEN") fail(report);
  });
  return client;
}

/** @param {unknown} cause */
function fail(cause) {
  console.error("failed:", cause);
  process.exit(1);
}

let isOver = false;
process.on("SIGTERM", () => (isOver = true));

const pairs = await Promise.all(PAIRS.map(async ([type, inputsMax]) => {
  const playsMatches = type !== null;
  return new Pair([await logIn(0, playsMatches), await logIn(1, playsMatches)], type, inputsMax);
}));
/** The pairs that have not played a round since the last line. */
let waiting = new Set(pairs);
let rounds = 0;

await Promise.all(pairs.map(async (pair) => {
  while (!isOver) {
    await pair.playRound();
    rounds += 1;
    if (waiting.delete(pair) && !waiting.size) {
      console.log("all have played");
      waiting = new Set(pairs);
    }
    await sleep(PAUSE_MS);
  }
  await pair.finish();
})).catch(fail);

console.log(`${rounds} rounds of ${pairs.length} pairs, without a failed request`);
process.exit(0);
