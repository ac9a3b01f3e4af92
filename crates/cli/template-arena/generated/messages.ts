// `linkstead` writes this file from the .proto files. Change those, not this.

import type * as $ from "linkstead";

/** A record: a player's results. */
export interface Career {
  rounds: number;
  wins: number;
}
export const Career: $.MessageType<Career> = { name: "game.Career" };

/** What a player brings into a room. */
export interface Pilot {
  name: string;
}
export const Pilot: $.MessageType<Pilot> = { name: "game.Pilot" };

/** The state of a room. */
export interface Arena {
  /** By seat. */
  ships: Ship[];
}
export const Arena: $.MessageType<Arena> = { name: "game.Arena" };

/** Players see each ship as an entity, whose ID is its seat. */
export interface Ship {
  /** Empty while the seat has no player. */
  name: string;
  isBot: boolean;
  x: number;
  y: number;
  /** In radians. */
  aim: number;
  /** At 0, the ship waits for `respawn_tick`. */
  health: number;
  respawnTick: number;
  score: number;
  /** The last shot. */
  beam?: Beam;
  /** The last tick whose step the ship has taken. */
  movedTick: number;
}
export const Ship: $.MessageType<Ship> = { name: "game.Ship" };

export interface Beam {
  tick: number;
  aim: number;
  length: number;
}
export const Beam: $.MessageType<Beam> = { name: "game.Beam" };

/** A player's input for one tick. */
export interface Steer {
  /** Each is -1, 0 or 1. */
  dx: number;
  dy: number;
  aim: number;
  fires: boolean;
}
export const Steer: $.MessageType<Steer> = { name: "game.Steer" };

export interface Winners {
  seats: number[];
}
export const Winners: $.MessageType<Winners> = { name: "game.Winners" };
