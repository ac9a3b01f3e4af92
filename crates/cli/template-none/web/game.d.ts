// The server generates game.js. For the type checker, this file takes the kit's types from the cards example, and adds
// what the page uses of the two parts which that example lacks.
import type { Rpc } from "./linkstead.js";
import type { MatchType } from "./match.js";
import type { View } from "./view.js";
import type { KitEmpty, KitProfile } from "../../../../examples/cards/web/cards.js";

export * from "../../../../examples/cards/web/cards.js";

type Status = { queue: string; lobbyCode: string; rematchCode: string; matchId: bigint; players: KitProfile[]; ready: string[] };
type Value = { key: string; data: Uint8Array; isLocked: boolean };

export type KitRelayEnd = { winners: number[] };
export type KitRelayInput = { received: number; set: Value[]; send?: { code: number; to: number[] }; end?: KitRelayEnd; lead?: number };
export type KitRelayEntity = {
  roster?: { players: { account: string; isConnected: boolean }[]; leader?: number };
  value?: Value & { seat: number };
  message?: { number: number; code: number };
};

export const matches: { Relay: MatchType<KitRelayInput, unknown, KitRelayEntity, KitRelayEnd> };

export const Matchmaking: {
  status: View<KitEmpty, Status>;
  enter: Rpc<{ queue: string }, unknown>;
  leave: Rpc<KitEmpty, Status>;
  open_lobby: Rpc<{ queue: string }, unknown>;
  join_lobby: Rpc<{ code: string }, unknown>;
  set_ready: Rpc<{ isReady: boolean }, unknown>;
  start_lobby: Rpc<KitEmpty, unknown>;
};

export const Unverified: {
  submit_score: Rpc<{ board: string; score: bigint }, unknown>;
  add_to_counter: Rpc<{ counter: string; amount: number }, unknown>;
  spend_energy: Rpc<{ id: string; amount: number }, unknown>;
};
