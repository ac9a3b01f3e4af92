/** Starts the playground, manages the players, and follows restarts of the game. */

import { showBuild } from "./build.js";
import { visible } from "./code.js";
import { byId, el, fill, load, messageOf, store } from "./dom.js";
import { withAccounts } from "./guests.js";
import { Player } from "./player.js";
import { RecordsPanel } from "./records.js";
import { RequestPanel } from "./request.js";

/** @import { Game } from "./game.js" */

const PLAYERS_MAX = 8;
/** The first two are logged in when the page opens; the next is used when the account is left empty. */
const ACCOUNTS = ["ann", "bob", "cara", "dan", "eve", "finn", "gus", "hana"];
/** How often the description and the records are fetched. */
const POLL_MS = 1000;
const FETCH_TIMEOUT_MS = 5000;

const [account, token] = [byId("account", HTMLInputElement), byId("token", HTMLInputElement)];
const senders = byId("senders", HTMLElement);

class App {
  /** @type {Player[]} */
  #players = [];
  /** The sending account, or empty for all players. */
  #sender = "";
  #records = new RecordsPanel();
  #request;

  /** @param {Game} game */
  constructor(game) {
    this.game = game;
    this.#request = new RequestPanel(game, (protocol, message) => {
      const chosen = this.#players.filter((player) => this.#sender === "" || player.account === this.#sender);
      const accounts = new Map(this.#players.map((player) => [`@${player.account}`, player.guest?.account ?? ""]));
      for (const player of chosen) void player.send(protocol, withAccounts(message, accounts));
      return chosen.length > 0;
    });
    byId("login", HTMLFormElement).addEventListener("submit", (event) => {
      event.preventDefault();
      if (this.#logIn(account.value || this.#unusedAccount(), token.value)) account.value = token.value = "";
    });
    token.hidden = game.guests;
    byId("guests", HTMLElement).hidden = !game.guests;
    const saved = load(`${game.name} players`);
    const logins = Array.isArray(saved) ? saved : ACCOUNTS.slice(0, 2).map((name) => [name, ""]);
    for (const [name, proof] of logins) this.#logIn(name, proof);
    this.#sender = this.#players[0]?.account ?? "";
    this.#playersChanged();
  }

  /** Switches to the description of a rebuilt game, and keeps the logs. @param {Game} game */
  describe(game) {
    this.game = game;
    this.#request.describe(game);
    for (const player of this.#players) player.describe(game);
  }

  refresh() {
    void this.#records.refresh();
  }

  #unusedAccount() {
    return ACCOUNTS.find((name) => this.#players.every((player) => player.account !== name)) ?? "";
  }

  /** Returns whether the player was added. @param {string} name @param {string} proof */
  #logIn(name, proof) {
    const problem = byId("login-error", HTMLElement);
    try {
      if (this.#players.length >= PLAYERS_MAX) throw new Error(`the limit is ${PLAYERS_MAX} players; remove one`);
      if (this.#players.some((player) => player.account === name)) throw new Error(`${name} is already a player`);
      const player = new Player(this.game, name, proof, {
        replied: (protocol, ms) => {
          this.#request.timed(protocol, ms);
          void this.#records.refresh();
        },
        removed: () => {
          this.#players = this.#players.filter((other) => other !== player);
          if (this.#sender === name) this.#sender = this.#players[0]?.account ?? "";
          player.node.remove();
          this.#playersChanged();
          account.focus();
        },
      });
      this.#players.push(player);
      byId("cards", HTMLElement).append(player.node);
    } catch (error) {
      fill(problem, `Failed to log in: ${visible(messageOf(error))}.`);
      return false;
    }
    fill(problem);
    this.#sender = name;
    this.#playersChanged();
    return true;
  }

  #playersChanged() {
    store(`${this.game.name} players`, this.#players.map((player) => [player.account, player.token]));
    account.placeholder = this.#unusedAccount() || "account";
    const names = this.#players.map((player) => player.account);
    const choices = (names.length > 1 ? [...names, ""] : names).map((name) => {
      const radio = el("input", { type: "radio", name: "sender" });
      radio.checked = name === this.#sender || names.length === 1;
      radio.addEventListener("change", () => (this.#sender = name));
      return el("label", {}, radio, visible(name) || "all players");
    });
    fill(senders, ...choices);
  }
}

/** @param {string} state @param {string} text */
function showServer(state, text) {
  const server = byId("server", HTMLElement);
  server.dataset.state = state;
  if (server.textContent !== text) fill(server, text);
}

/** Returns null while the game is not running. @param {string} path */
async function fetchText(path) {
  try {
    const response = await fetch(path, { signal: AbortSignal.timeout(FETCH_TIMEOUT_MS) });
    return response.ok ? await response.text() : null;
  } catch {
    return null;
  }
}

async function run() {
  /** @type {App | undefined} */
  let app;
  for (let known = ""; ; await new Promise((resolve) => setTimeout(resolve, POLL_MS))) {
    const text = await fetchText("game.json");
    if (text === null) {
      showServer("reconnecting", "the game is not running; retrying");
      showBuild(null);
      continue;
    }
    if (text !== known) {
      /** @type {Game} */
      const game = JSON.parse((known = text));
      // The Content-Security-Policy of this document allows only the gateways that it was loaded with.
      const moved = app && (game.name !== app.game.name || String(game.gateways) !== String(app.game.gateways));
      if (moved || (app && game.guests !== app.game.guests)) return location.reload();
      fill(byId("game", HTMLElement), game.name);
      document.title = `${game.name} · Linkstead playground`;
      if (app) app.describe(game);
      else app = new App(game);
    }
    showServer("open", app?.game.gateways.join(", ") ?? "");
    if (!document.hidden) app?.refresh();
    showBuild(app?.game.watched ? await fetchText("build.json") : null);
  }
}

void run();
