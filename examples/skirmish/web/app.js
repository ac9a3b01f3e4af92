/** The skirmish in a browser: the login, the lobby, the way into a match, and its result. */

import { delayed } from "./delay.js";
import { byId, counted, inputOf, setRows, setText, show, showText } from "./dom.js";
import { LinksteadError, connect } from "./linkstead.js";
import { MatchError, joinMatch, matchResult } from "./match.js";
import { NetworkPanel, addedDelayMs } from "./network.js";
import { play } from "./play.js";
import { openPlayback } from "./playback.js";
import { Lobby, errors, matches } from "./skirmish.js";
import { webTransport } from "./webtransport.js";

/** @import { Client } from "./linkstead.js" */
/** @import { MatchResult } from "./match.js" */
/** @import { Match } from "./play.js" */
/** @import { Summary } from "./skirmish.js" */

/** How often the purse and the top list are requested while no match is shown. Rewards follow the result. */
const REFRESH_MS = 1500;
/** A way into a match is retried this often after temporary failures. */
const [TRIES_MAX, RETRY_MS] = [20, 500];
const COMPUTERS = 3;
/** In `sessionStorage`, the last login, and the id of the match while one is shown. */
const ACCOUNT_KEY = "skirmish";
const MATCH_KEY = "skirmish.match";

/** @type {Record<string, string>} */
const REFUSALS = {
  NO_MATCH: "There is no such match.",
  MATCH_FULL: "This match is full.",
  NO_CAPACITY: "All servers are busy. Try again in a moment.",
  SESSION_CLOSED: "Your seat is now played in another window.",
};

/** @param {unknown} error */
function showError(error) {
  const name = error instanceof MatchError ? error.refusal : error instanceof LinksteadError ? error.gameName : "";
  showText("error", Object.hasOwn(REFUSALS, name) ? REFUSALS[name] : error instanceof Error ? error.message : String(error));
}

/** @param {unknown} error @param {string[]} names */
const isRefusal = (error, ...names) => error instanceof MatchError && names.includes(error.refusal);

/** @param {string} title @param {(() => void) | null} [cancel] */
function showWaiting(title, cancel = null) {
  show("waiting");
  setText("waiting-title", title);
  byId("cancel").onclick = cancel;
  byId("cancel").hidden = byId("waiting-hint").hidden = !cancel;
}

/** One login. */
class Session {
  #client;
  #network;

  /** @param {Client} client @param {NetworkPanel} network */
  constructor(client, network) {
    this.#client = client;
    this.#network = network;
    setText("me", client.account);
    setText("purse", "");
    byId("account").hidden = false;
    byId("find").onclick = () => this.#run(() => this.#queue());
    byId("practise").onclick = () => this.#run(() => this.#practise());
    byId("back").onclick = () => show("lobby");
    byId("watch").onsubmit = (event) => {
      event.preventDefault();
      void this.#run(() => this.#watch(BigInt(inputOf("watch-id").value)));
    };
    const timer = setInterval(() => byId("match").hidden && !document.hidden && this.#refresh(), REFRESH_MS);
    client.on("closed", ({ text }) => {
      clearInterval(timer);
      byId("account").hidden = true;
      show("login");
      showText("error", `The connection is closed: ${text}.`);
    });
    this.#refresh();
    void this.#run(() => this.#resume(), () => this.#queue());
  }

  /**
   * Enters a match, shows it, and then shows its result or the lobby.
   * @param {() => Promise<Match | null>} enter returns null for no match
   * @param {() => Promise<Match | null>} again the way into the next match
   */
  async #run(enter, again = enter) {
    showText("error", "");
    showWaiting("Starting…");
    byId("again").onclick = () => this.#run(again);
    try {
      const match = await enter();
      if (match) {
        sessionStorage.setItem(MATCH_KEY, String(match.matchId));
        this.#showResult(await play(match, this.#network), match.seat);
      } else if (byId("result").hidden) show("lobby");
    } catch (error) {
      if (this.#client.closed) return;
      show("lobby");
      if (!(error instanceof MatchError && error.kind === "left")) showError(error);
    }
    sessionStorage.removeItem(MATCH_KEY);
    this.#refresh();
  }

  /** Returns to the account's seat, or else to the match that the page showed before a reload. */
  async #resume() {
    const seated = await this.#retry(async () => {
      const { matchId } = await this.#client.request(Lobby.cancel);
      return matchId ? joinMatch(this.#client, matches.Skirmish, { matchId }) : null;
    });
    const shown = sessionStorage.getItem(MATCH_KEY);
    return seated ?? (shown ? this.#watch(BigInt(shown)) : null);
  }

  #queue() {
    return this.#retry(async () => {
      await this.#client.request(Lobby.enqueue).catch(ignoreBusy);
      /** Resolves to whether the player has left the queue. */
      let cancelled = Promise.resolve(false);
      showWaiting("Looking for players…", () => {
        // The server decides: a player who is already matched plays.
        cancelled = this.#client.request(Lobby.cancel).then(({ matchId }) => !matchId, (error) => (showError(error), false));
      });
      return joinMatch(this.#client, matches.Skirmish).catch(async (error) => ((await cancelled) ? null : Promise.reject(error)));
    });
  }

  #practise() {
    const [request] = crypto.getRandomValues(new BigUint64Array(1));
    return this.#retry(async () => {
      await this.#client.request(Lobby.create, { request, computers: COMPUTERS }).catch(ignoreBusy);
      return joinMatch(this.#client, matches.Skirmish);
    });
  }

  /** @param {bigint} matchId */
  async #watch(matchId) {
    try {
      return await joinMatch(this.#client, matches.Skirmish, { matchId });
    } catch (error) {
      if (!isRefusal(error, "ENDED")) throw error;
      const result = await matchResult(this.#client, matches.Skirmish, matchId);
      this.#showResult(result, result.players.find(({ account }) => account === this.#client.account)?.seat ?? null);
      return null;
    }
  }

  /**
   * Repeats a way into a match, which must be idempotent. The seat of the last match may not be free yet, so that its
   * refusals are temporary too.
   * @param {() => Promise<Match | null>} enter
   */
  async #retry(enter) {
    for (let tries = 1; ; tries++) {
      try {
        return await enter();
      } catch (error) {
        const isTemporary = error instanceof LinksteadError ? error.retry !== "never" : isRefusal(error, "ENDED", "NO_MATCH");
        if (!isTemporary || tries === TRIES_MAX) throw error;
      }
      showWaiting("Starting…");
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }

  /** @param {MatchResult<Summary>} result @param {number | null} seat */
  #showResult({ summary, aborted }, seat) {
    const standings = summary?.standings ?? [];
    const own = standings.find((standing) => standing.seat === seat);
    const first = standings.filter(({ place }) => place === 1);
    // The marks isolate a name that is written from right to left.
    const outcome = first.length !== 1 ? "A draw" : first[0] === own ? "You win" : `\u2068${first[0].name}\u2069 wins`;
    setText("result-title", aborted ? `The match was aborted: ${aborted}` : outcome);
    showText("won", own ? `You won ${counted(own.coins, "coin")}.` : "");
    const rows = standings.map(({ seat, name, place, kills, deaths, hits, shots, coins }) => {
      return { seat, name, isMine: seat === own?.seat, values: [place, kills, deaths, hits, shots, coins] };
    });
    setRows("standings", rows);
    byId("result-table").hidden = rows.length === 0;
    byId("again").hidden = seat === null;
    show("result");
    // Not a button: the player may still be pressing Space.
    byId("result-title").focus();
  }

  /** After a failure the old figures stay until the next refresh. */
  #refresh() {
    const client = this.#client;
    client.request(Lobby.purse).then(({ coins, wins }) => setText("purse", `${counted(coins, "coin")} · ${counted(wins, "win")}`), () => {});
    client.request(Lobby.top, { count: 8 }).then(({ rows }) => {
      setRows("top", rows.map(({ account, wins }) => ({ name: account, isMine: account === client.account, values: [wins] })));
      byId("no-wins").hidden = rows.length > 0;
    }, () => {});
  }
}

/** A player who is already queued or seated goes on with that match. @param {unknown} error */
function ignoreBusy(error) {
  if (!(error instanceof LinksteadError && error.is(errors.Lobby.PLAYER_BUSY))) throw error;
}

/** A login ticket is valid once, so each connection needs its own. @param {string} path @param {string} name */
async function loginTicket(path, name) {
  const response = await fetch(path, { method: "POST", body: name });
  if (response.status === 400) return null;
  if (!response.ok) throw new Error(`failed to get a login ticket: status ${response.status}`);
  return response.text();
}

/** Reads `?quic=ADDRESS&hash=HASH`, the two values that `dev` prints for QUIC. @param {string[]} gateways */
function webTransportOfUrl(gateways) {
  const query = new URLSearchParams(location.search);
  if (!query.has("quic")) return undefined;
  return { urls: gateways.map(() => `https://${query.get("quic")}`), certificateHash: query.get("hash") ?? undefined };
}

/** @param {string} account */
async function logIn(account) {
  showText("error", "");
  showWaiting("Connecting…");
  try {
    /** @type {{ gateways: string[], ticket?: string, crash?: string, webTransport?: { urls: string[], certificateHash?: string } }} */
    const { gateways, ticket, crash, webTransport: served } = await (await fetch("config.json", { cache: "no-store" })).json();
    const udp = served ?? webTransportOfUrl(gateways);
    setText("transport", "WebSocket");
    const Transport = !udp ? WebSocket : webTransport({
      url: (gateway) => udp.urls[gateways.findIndex((it) => new URL(it).href === gateway)],
      certificateHash: udp.certificateHash,
      onOpen: (transport) => setText("transport", transport === "webtransport" ? "WebTransport" : "WebSocket"),
    });
    const token = ticket ? () => loginTicket(ticket, account) : "";
    const socket = (/** @type {string} */ url) => delayed(new Transport(url), addedDelayMs);
    const client = connect({ url: gateways, account, token, resume: true, socket });
    await client.ready();
    sessionStorage.setItem(ACCOUNT_KEY, account);
    new Session(client, new NetworkPanel(client, crash));
  } catch (error) {
    show("login");
    showText("error", `Failed to log in: ${error instanceof Error ? error.message : error}.`);
  }
}

byId("login").addEventListener("submit", (event) => {
  event.preventDefault();
  sessionStorage.removeItem(MATCH_KEY);
  void logIn(inputOf("name").value.trim());
});
byId("frames").addEventListener("change", () => {
  const [file] = inputOf("frames").files ?? [];
  if (!file) return;
  // Otherwise the same file could not be chosen again.
  inputOf("frames").value = "";
  showText("error", "");
  const goBack = () => show(byId("account").hidden ? "login" : "lobby");
  showWaiting("Opening…");
  openPlayback(file, goBack).catch((error) => {
    goBack();
    showText("error", `Failed to open ${file.name}: ${error.message}.`);
  });
});
inputOf("name").value = sessionStorage.getItem(ACCOUNT_KEY) ?? "";
show("login");
if (sessionStorage.getItem(MATCH_KEY)) void logIn(inputOf("name").value);
else inputOf("name").focus();
