/** The deck, the ways into a duel, and the choice of the duel on the board. The list of duels is a live view. */

import { Board, modeOf, opponentOf, turnText } from "./board.js";
import { Duels } from "./cards.js";
import { button, find, follow, notify, onClick, onSubmit, row, show } from "./page.js";
import { subscribe } from "./view.js";

/** @import { Card, DuelList, OpenDuel } from "./cards.js" */
/** @import { Client } from "./linkstead.js" */

/** @type {Record<string, string>} */
const WAITING = { friend: "Give a friend this code within 10 minutes", rematch: "Waiting for a rematch" };

const slots = [...find("#deck").querySelectorAll("select")];
const deck = () => ({ names: slots.map(({ value }) => value) });
const colourSlots = () => slots.forEach((slot) => (slot.className = slot.value));

/** Offers the player's cards, and at first selects the strongest. @param {Card[]} cards */
export function showDeck(cards) {
  const owned = cards.filter(({ count }) => count > 0).sort((a, b) => b.strength - a.strength);
  const strongest = owned.flatMap(({ name, count }) => slots.slice(0, count).map(() => name));
  const isChosen = slots.every(({ value }) => strongest.includes(value));
  slots.forEach((slot, at) => {
    const name = isChosen ? slot.value : strongest[at];
    slot.replaceChildren(...owned.map((card) => new Option(`${card.name} ${card.strength}`, card.name)));
    slot.value = name ?? "";
  });

  colourSlots();
  find("#deck").hidden = strongest.length < slots.length;
  find("#no-deck").hidden = strongest.length >= slots.length;
}

/** @param {Client} client */
export function showDuels(client) {
  const playComputer = () => client.requestOnce(Duels.play_computer, { deck: deck() });
  const board = new Board(client, ({ mode, matchId }) =>
    mode === "computer" ? playComputer() : client.requestOnce(Duels.request_rematch, { matchId, deck: deck() }),
  );

  /** @type {bigint[] | undefined} */
  let known;
  follow(subscribe(client, Duels.list), (list) => {
    showList(list, board);
    if (!known) board.reopen();
    board.update(list.duels);
    for (const duel of list.duels.filter(({ matchId }) => !known?.includes(matchId))) {
      if (modeOf(duel).urgency > board.urgency) void board.open(duel);
      else if (known) notify(`Your duel with ${opponentOf(duel)} is ready in the list of duels.`);
    }
    known = list.duels.map(({ matchId }) => matchId);
  });

  for (const queue of ["live", "slow"]) {
    onClick(find(`#${queue}`), () => client.requestOnce(Duels.enqueue, { queue, deck: deck() }));
  }
  onClick(find("#computer"), playComputer);
  onClick(find("#invite"), () => client.requestOnce(Duels.open_lobby, { deck: deck() }));
  onSubmit("#enter", (code) => client.requestOnce(Duels.join_lobby, { code, deck: deck() }));
  onClick(find("#dequeue"), () => client.request(Duels.dequeue));
  find("#deck").addEventListener("change", colourSlots);
}

/** @param {DuelList} list @param {Board} board */
function showList({ rating, fee, queue, lobbyCode, duels }, board) {
  /** @param {OpenDuel} duel */
  function duelRow(duel) {
    const detail = `${modeOf(duel).title} ${duel.matchId} · ${turnText(duel.isOwnTurn)}`;
    return row(opponentOf(duel), detail, button("Show", () => void board.open(duel)));
  }

  show("#rating", `rating ${rating}`);
  show("#fee", `Rated · ${fee} coins each, for the winner`);
  show("#duels", ...duels.map(duelRow));
  show("#waiting", WAITING[queue] ?? "Waiting for an opponent");
  show("#code", lobbyCode.replace(/^..../, "$&-"));
  find("#queues").hidden = queue !== "";
  find("#queued").hidden = queue === "";
}
