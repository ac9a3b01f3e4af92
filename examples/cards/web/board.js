/** The board, a dialog that plays one duel at a time. Closing it keeps the player's seat. */

import { Duels, matches } from "./cards.js";
import { MatchError, joinMatch, matchResult } from "./match.js";
import { create, find, follow, instantiate, notify, onClick, show } from "./page.js";
import { subscribe } from "./view.js";

/** @import { DuelCard, DuelSide, DuelState, DuelSummary, OpenDuel, PlayCard, RematchStatus } from "./cards.js" */
/** @import { Client } from "./linkstead.js" */
/** @typedef {import("./match.js").Match<PlayCard, object, DuelState, DuelSummary>} Match */

const DECK_SIZE = 3;
/** The key of the shown duel in the tab's storage. */
const SHOWN = "cards duel";
/**
 * A new duel takes the board only from a less urgent one, so a slow duel never opens by itself.
 * @type {Record<string, { title: string, urgency: number, isRated: boolean }>}
 */
const MODES = {
  slow: { title: "Slow duel", urgency: 0, isRated: true },
  computer: { title: "Practice", urgency: 1, isRated: false },
  friend: { title: "Friendly duel", urgency: 2, isRated: false },
  rematch: { title: "Rematch", urgency: 2, isRated: false },
  live: { title: "Live duel", urgency: 3, isRated: true },
};

/** A stored duel may name no queue. @param {OpenDuel} duel */
export const modeOf = ({ mode }) => MODES[mode] ?? MODES.live;
/** @param {OpenDuel} duel */
export const opponentOf = ({ mode, opponent }) => (mode === "computer" ? "Computer" : opponent || "A former player");
/** @param {boolean} isOwn */
export const turnText = (isOwn) => (isOwn ? "Your turn" : "Opponent's turn");

const dialog = /** @type {HTMLDialogElement} */ (find("#board"));
/** The end of the turn, on the clock of `performance.now()`, or 0. */
let deadline = 0;

export class Board {
  /** The urgency of the duel that is being played, or 0. */
  urgency = 0;
  #client;
  /** @type {OpenDuel | undefined} */
  #duel;
  /** Ends the display of that duel. */
  #shown = new AbortController();

  /** @param {Client} client @param {(duel: OpenDuel) => unknown} requestRematch */
  constructor(client, requestRematch) {
    this.#client = client;
    onClick(find("#rematch"), () => this.#duel && requestRematch(this.#duel));
    onClick(find("#back"), () => this.#close());
    dialog.addEventListener("cancel", () => this.#close());
    // The page behind the board shows the cause, such as a ban.
    client.on("closed", () => this.#close());
    setInterval(() => show("#clock", client.state === "open" ? clockText() : "Reconnecting…"), 250);
  }

  /** Returns to the duel that was shown before a reload, or to its result. */
  reopen() {
    const { account, ...duel } = JSON.parse(sessionStorage.getItem(SHOWN) ?? "{}");
    if (account === this.#client.account) void this.open({ ...duel, matchId: BigInt(duel.matchId) });
  }

  /** Follows the opponent's renaming or erasure, and frees the board at the duel's end. @param {OpenDuel[]} duels */
  update(duels) {
    const duel = duels.find(({ matchId }) => matchId === this.#duel?.matchId);
    if (duel) show("#opponent", opponentOf(duel));
    else this.urgency = 0;
  }

  /** Shows a duel until the board closes or another duel replaces it. @param {OpenDuel} duel */
  async open(duel) {
    this.#shown.abort();
    this.#shown = new AbortController();
    this.#duel = duel;
    this.urgency = modeOf(duel).urgency;
    sessionStorage.setItem(SHOWN, JSON.stringify({ ...duel, matchId: `${duel.matchId}`, account: this.#client.account }));
    showEmpty(duel);

    const { signal } = this.#shown;
    const result = await this.#play(duel, signal).catch(() => null);
    if (signal.aborted) return;

    this.urgency = 0;
    if (!result) return showIdle("The duel is unavailable", "Go back, and look for it in the list of duels.");
    showIdle(result, modeOf(duel).isRated ? "The details are in your mail." : "Your coins and rating are unchanged.");
    this.#offerRematch(duel, signal);
  }

  /** Returns the text of the result. @param {OpenDuel} duel @param {AbortSignal} signal */
  async #play({ matchId }, signal) {
    try {
      const match = await joinMatch(this.#client, matches.Duel, { matchId, signal });
      signal.addEventListener("abort", () => match.close());
      match.on("state", () => showState(match));
      showState(match);
      return this.#describe(await match.ended());
    } catch (error) {
      if (error instanceof MatchError && error.kind === "left") return "You lost";
      signal.throwIfAborted();
      // The duel may have ended before the join.
      return this.#describe(await matchResult(this.#client, matches.Duel, matchId));
    }
  }

  /** @param {import("./match.js").MatchResult<DuelSummary>} result */
  #describe({ summary, players }) {
    if (!summary) return "The duel was cancelled";
    if (typeof summary.winner !== "number") return "You drew";
    const winner = players.find(({ seat }) => seat === summary.winner);
    return winner?.account === this.#client.account ? "You won" : "You lost";
  }

  /** @param {OpenDuel} duel @param {AbortSignal} signal */
  #offerRematch({ mode, matchId }, signal) {
    find("#again").hidden = false;
    showRematch({ isRequested: false, isOffered: false });
    if (mode === "computer") return;

    const status = subscribe(this.#client, Duels.rematch, { matchId });
    signal.addEventListener("abort", () => status.close());
    follow(status, showRematch);
  }

  #close() {
    this.#shown.abort();
    this.urgency = 0;
    sessionStorage.removeItem(SHOWN);
    dialog.close();
  }
}

/** @param {OpenDuel} duel */
function showEmpty(duel) {
  const { title, isRated } = modeOf(duel);
  show("#mode", `${title} · ${isRated ? "rated" : "unrated"}`);
  show("#opponent", opponentOf(duel));
  for (const part of dialog.querySelectorAll("#sides li, #backs, .tricks")) part.replaceChildren();
  find("#again").hidden = true;
  showIdle("Dealing", "");
  show("#notice");
  if (!dialog.open) dialog.showModal();
}

/** @param {string} text @param {string} hint */
function showIdle(text, hint) {
  deadline = 0;
  dialog.dataset.turn = "";
  show("#turn", text);
  show("#hint", hint);
  show("#hand");
  find("#concede").hidden = true;
}

/** @param {Match} match */
function showState(match) {
  const { seat, state } = match;
  if (seat === null || !state) return;
  const [{ sides, turn, deadlineMs, summary }] = state.entities.values();
  const own = sides[seat];
  const rival = sides[1 - seat];

  showPlayed(find("#sides li:first-child"), rival, own);
  showPlayed(find("#sides li:last-child"), own, rival);
  show("#rival .tricks", "Tricks ", create("strong", `${rival.tricks}`));
  show("#own .tricks", "Tricks ", create("strong", `${own.tricks}`));
  show("#backs", ...Array.from({ length: DECK_SIZE - rival.played.length }, () => create("i")));
  if (summary) return showIdle("The duel is over", "");

  const isOwnTurn = turn === seat;
  const lead = rival.played.at(own.played.length);
  const task = lead ? `Beat ${lead.name} ${lead.strength} to take the trick.` : "Lead a card. The stronger one wins.";
  deadline = sides[turn].isComputer ? 0 : performance.now() + Number(deadlineMs) - state.elapsedMs;
  dialog.dataset.turn = isOwnTurn ? "own" : "rival";
  show("#turn", turnText(isOwnTurn));
  show("#hint", isOwnTurn ? task : "");

  // Replacing an unchanged hand would lose the focus, and a click that has begun.
  if (find("#hand").children.length !== own.hand.length) {
    show("#hand", ...own.hand.map((card) => Object.assign(face("button", card), { onclick: () => play(match, card) })));
  }
  enableHand(isOwnTurn);
  find("#concede").hidden = false;
  // A failure also ends the match client, and `Board.open` reports it.
  find("#concede").onclick = () => match.leave().catch(() => null);
}

/** Adds only the new cards, so that each is animated once. @param {HTMLElement} line @param {DuelSide} side @param {DuelSide} other */
function showPlayed(line, side, other) {
  side.played.forEach((card, trick) => {
    const element = line.children[trick] ?? line.appendChild(face("b", card));
    const answer = other.played.at(trick);
    if (answer) element.setAttribute("data-trick", ["lost", "tied", "won"][Math.sign(card.strength - answer.strength) + 1]);
  });
}

/** @param {Match} match @param {DuelCard} card */
async function play(match, { name }) {
  // The player who answers also leads, so a second click would play another card.
  enableHand(false);
  find("#hand").focus();
  const reply = await match.input({ name }).catch(() => null);
  if (reply?.code) notify("You cannot play this card now.");
}

/** @param {boolean} isEnabled */
function enableHand(isEnabled) {
  for (const card of find("#hand").children) card.toggleAttribute("disabled", !isEnabled);
}

/** @param {RematchStatus} status */
function showRematch({ isRequested, isOffered }) {
  const offer = isOffered ? "Your opponent wants another duel, unrated." : "Free and unrated";
  find("#rematch").inert = isRequested;
  show("#rematch", isOffered ? "Accept the rematch" : "Rematch");
  show("#offer", isRequested ? "Waiting for your opponent…" : offer);
}

/** @param {string} tag @param {DuelCard} card */
function face(tag, { name, strength }) {
  const card = create(tag, instantiate("#face"));
  card.className = name;
  find("strong", card).append(`${strength}`);
  find("use", card).setAttribute("href", `#${name}`);
  find("span", card).append(name);
  return card;
}

function clockText() {
  if (!deadline) return "";
  const leftMs = Math.max(deadline - performance.now(), 0);
  const hours = Math.floor(leftMs / 3_600_000);
  return (hours ? `${hours}:` : "") + new Date(leftMs).toISOString().slice(14, 19);
}
