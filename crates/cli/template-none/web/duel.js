/**
 * Tic-tac-toe in a relayed match. Each seat keeps its moves in the match's shared state, so the board survives a reload
 * and a crash of the server. The server knows no rules: the leading player's page ends the match.
 */

import { button, find, notify, onClick, show } from "./page.js";
import { reportGame } from "./progress.js";

/** @import { KitRelayEntity } from "./game.js" */
/** @import { Client } from "./linkstead.js" */
/** @import { Outcome, Relay } from "./lobby.js" */

/** The code of this game's one kind of message. */
const WAVE = 1;
const MARKS = ["X", "O"];
const CELLS = [0, 1, 2, 3, 4, 5, 6, 7, 8];
const LINES = [[0, 1, 2], [3, 4, 5], [6, 7, 8], [0, 3, 6], [1, 4, 7], [2, 5, 8], [0, 4, 8], [2, 4, 6]];

/** The actions in the current match. @type {{ move(cell: number): unknown, wave(): unknown } | null} */
let actions = null;
const cells = CELLS.map((cell) => button("", () => actions?.move(cell)));

show("#cells", ...cells);
drawBoard([[], []], 0, false);
onClick(find("#wave"), () => actions?.wave());

/** Plays a match to its end. @param {Client} client @param {Relay} match @param {Outcome} outcome */
export async function playDuel(client, match, outcome) {
  const seat = match.seat ?? 0;
  /** The cells of each seat. @type {number[][]} */
  let moves = [[], []];
  /** The number of the last message that this page has shown. */
  let received = 0;

  /** @param {{ entities: ReadonlyMap<number, KitRelayEntity> }} state */
  function update({ entities }) {
    const shared = new Map();
    for (const { value, message } of entities.values()) {
      if (value) shared.set(value.key, [...value.data]);
      if (!message || message.number <= received) continue;

      received = message.number;
      if (message.code === WAVE) notify("Your opponent waves.");
      // Otherwise the match would keep the message for a reload. A failed input shows in `ended`.
      match.input({ received }).catch(() => {});
    }
    moves = MARKS.map((mark) => shared.get(mark) ?? []);

    const roster = entities.get(0)?.roster;
    const opponent = roster?.players[1 - seat];
    const winners = winnersOf(moves) ?? (opponent?.account ? null : [seat]);
    const isOwnTurn = !winners && moves.flat().length % 2 === seat;
    drawBoard(moves, seat, isOwnTurn);
    show("#turn", isOwnTurn ? `Your turn, ${MARKS[seat]}` : `Your opponent ${opponent?.isConnected ? "is thinking" : "is away"}`);
    if (winners && roster?.leader === seat) match.input({ end: { winners } }).catch(() => {});
  }

  actions = {
    move(cell) {
      drawBoard(moves, seat, false);
      return match.input({ set: [{ key: MARKS[seat], data: Uint8Array.of(...moves[seat], cell), isLocked: true }] });
    },
    wave: () => match.input({ send: { code: WAVE, to: [1 - seat] } }),
  };
  match.on("state", update);
  if (match.state) update(match.state);

  const summary = await outcome;
  drawBoard(moves, seat, false);
  if (typeof summary === "string") return show("#turn", summary);

  const { winners } = summary;
  const hasWon = winners.includes(seat);
  show("#turn", hasWon ? "You won!" : winners.length > 0 ? "You lost" : "A draw");
  await reportGame(client, hasWon ? 100 : 10 * moves[seat].length);
}

/** Returns the winning seats, or null while the game goes on. @param {number[][]} moves */
function winnersOf(moves) {
  const winner = moves.findIndex(lineOf);
  if (winner >= 0) return [winner];
  return moves.flat().length >= CELLS.length ? [] : null;
}

/** Returns three of these cells that are in a row, if there are any. @param {number[]} taken */
function lineOf(taken) {
  return LINES.find((line) => line.every((cell) => taken.includes(cell)));
}

/** @param {number[][]} moves @param {number} seat @param {boolean} canMove */
function drawBoard(moves, seat, canMove) {
  const line = moves.map(lineOf).find(Boolean);
  cells.forEach((element, cell) => {
    const owner = moves.findIndex((taken) => taken.includes(cell));
    element.textContent = MARKS[owner] ?? "";
    element.ariaLabel = `Cell ${cell + 1}: ${MARKS[owner] ?? "free"}`;
    element.classList.toggle("own", owner === seat);
    element.classList.toggle("won", Boolean(line?.includes(cell)));
    element.toggleAttribute("disabled", !canMove || owner >= 0);
  });
}
