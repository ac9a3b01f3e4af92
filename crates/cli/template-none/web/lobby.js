/** The choice of a game, and the queues and lobbies that lead to its match. The games' own files have the rules. */

import { playDuel } from "./duel.js";
import { Matchmaking, matches } from "./game.js";
import { MatchError, joinMatch } from "./match.js";
import { playOrbs } from "./orbs.js";
import { attempt, find, follow, onClick, onSubmit, show } from "./page.js";
import { subscribe } from "./view.js";

/** @import { KitRelayEnd, KitRelayEntity, KitRelayInput } from "./game.js" */
/** @import { Client } from "./linkstead.js" */
/** @typedef {import("./match.js").Match<KitRelayInput, unknown, KitRelayEntity, KitRelayEnd>} Relay */
/** The summary of a match, or the reason why there is none. @typedef {Promise<KitRelayEnd | string>} Outcome */

/** By the name of the queue in game.toml, which is also the ID of the game's element. @type {Record<string, typeof playDuel>} */
const GAMES = { duel: playDuel, orbs: playOrbs };

let chosen = "duel";
/** @type {Relay | null} */
let match = null;

/** @param {Client} client */
export function showLobby(client) {
  // The view also has the match after a reload.
  let joined = 0n;
  let lastLobby = "";
  let isReady = false;
  follow(subscribe(client, Matchmaking.status), ({ queue, lobbyCode, rematchCode, matchId, players, ready }) => {
    if (matchId) lastLobby = rematchCode;
    isReady = ready.includes(client.account);
    const names = players.map(({ account, name }) => (ready.includes(account) ? `${name} (ready)` : name));

    choose(queue || chosen);
    find("#games").inert = Boolean(queue);
    find("#idle").hidden = Boolean(queue || matchId);
    find("#waiting").hidden = !queue || Boolean(matchId);
    find("#playing").hidden = !matchId;
    find("#again").hidden = !lastLobby;
    find("#ready").hidden = !lobbyCode;
    find("#ready").ariaPressed = String(isReady);
    find("#start").hidden = !lobbyCode || players.length < 2 || players[0].account !== client.account;
    show("#waiting-for", players.length < 2 ? "Waiting for an opponent" : names.join(" and "));
    show("#code", lobbyCode);
    // The code stays on the page, because `late_joins` in game.toml lets friends into a running match of orbs.
    if (!matchId) show("#late-code", queue === "orbs" ? lobbyCode : "");
    if (!matchId || matchId === joined) return;

    joined = matchId;
    const opponent = players.find(({ account }) => account !== client.account);
    if (queue === "duel") show("#versus", `against ${opponent?.name ?? "a player"}`);
    void attempt(async () => {
      match = await joinMatch(client, matches.Relay, { matchId });
      await GAMES[queue](client, match, outcomeOf(match));
    });
  });

  for (const queue of Object.keys(GAMES)) onClick(find(`#choose-${queue}`), () => choose(queue));
  onClick(find("#find"), () => client.request(Matchmaking.enter, { queue: chosen }));
  onClick(find("#invite"), () => client.request(Matchmaking.open_lobby, { queue: chosen }));
  onSubmit("#join", (code) => client.request(Matchmaking.join_lobby, { code }));
  onClick(find("#again"), () => client.request(Matchmaking.join_lobby, { code: lastLobby }));
  onClick(find("#ready"), () => client.request(Matchmaking.set_ready, { isReady: !isReady }));
  onClick(find("#start"), () => client.request(Matchmaking.start_lobby));
  onClick(find("#cancel"), () => client.request(Matchmaking.leave));
  onClick(find("#leave"), () => match?.leave());
}

/** @param {string} game */
function choose(game) {
  chosen = game;
  find("#wave").hidden = game !== "duel";
  for (const queue of Object.keys(GAMES)) {
    find(`#${queue}`).hidden = queue !== game;
    find(`#choose-${queue}`).ariaPressed = String(queue === game);
  }
}

/** @param {Relay} match @returns {Outcome} */
async function outcomeOf(match) {
  try {
    return (await match.ended()).summary ?? "The match was aborted";
  } catch (error) {
    if (error instanceof MatchError && error.kind === "left") return "You left the match";
    return `The match is over for you: ${error instanceof Error ? error.message : error}`;
  }
}
