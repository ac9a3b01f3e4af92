/** An account of the ledger. A text is a player. Goods only come from a source, and only go to a sink. */
export type Holder = string | { guild: bigint | number } | { escrow: string } | { source: string } | { sink: string };

/** Amounts, or a list such as the rows of `wallet.items`. A unique item that exists needs its `item`, and a new one may have `data`. */
export type GoodsList = Amounts | readonly (
  | { asset: string; amount: bigint | number; data?: string }
  | { asset: string; item: bigint | number; amount?: bigint | number; data?: string }
)[];

export interface Move {
  from: Holder;
  to: Holder;
  goods: GoodsList;
}

/** A conversation of chat. `direct` is the other player. */
export type Audience = { room: string } | { direct: string } | { guild: bigint | number } | { party: bigint | number } | Conversation;

export interface BoardRange {
  /** Its start time. Unless it is set, the latest. */
  season?: bigint | number;
  /** Only for `top`. Unless it is set, the first. */
  bracket?: number;
  /** Up to `game.kit.page_max`. Unless it is set, 50. */
  count?: number;
  /** The `next` of the previous page. */
  after?: string;
}

/** The lines that follow the number `after`, or else the latest ones below `before`. */
export interface LineRange {
  after?: bigint | number;
  before?: bigint | number;
  count?: number;
}

export interface SeasonEnd {
  board: string;
  /** Its start time. */
  season: bigint;
  /** From 1; 0 without brackets. */
  bracket: number;
  /** The players of the best 32 entries, best first, without those who are banned. */
  winners: string[];
}
