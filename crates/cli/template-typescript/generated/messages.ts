// `linkstead` writes this file from the .proto files. Change those, not this.

import type * as $ from "linkstead";

/** A record: a player's nuggets. */
export interface Sack {
  nuggets: bigint;
  /** All nuggets that the player has dug up. */
  dug: bigint;
}
export const Sack: $.MessageType<Sack> = { name: "game.Sack" };

/** The state of a duel. */
export interface Duel {
  /** Seat 0 pulls it towards 20, and seat 1 towards -20. */
  nugget: number;
  /** By seat. The computer has 0. */
  strengths: number[];
  /** By seat, the millisecond at which it can pull again. */
  readyAt: number[];
}
export const Duel: $.MessageType<Duel> = { name: "game.Duel" };

export interface Fighter {
  strength: number;
}
export const Fighter: $.MessageType<Fighter> = { name: "game.Fighter" };

export interface Pull {
}
export const Pull: $.MessageType<Pull> = { name: "game.Pull" };

export interface Winner {
  seat: number;
}
export const Winner: $.MessageType<Winner> = { name: "game.Winner" };
