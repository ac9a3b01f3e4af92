// The module "linkstead", as scripts see it. `linkstead-server` writes this file; do not change it.

declare module "linkstead" {
  /** A message of the game's `.proto` files. Import it from `messages.ts`. */
  export interface MessageType<T> {
    readonly name: string;
    /** Only for the type checker. */
    readonly type?: T;
  }

  /** A message to send or store. An absent field has its default, and a 64-bit field also takes a safe integer. */
  export type Input<T> = T extends bigint ? bigint | number
    : T extends Uint8Array | string | number | boolean | undefined ? T
    : T extends ReadonlyMap<infer K, infer V> ? ReadonlyMap<Input<K>, Input<V>>
    : T extends readonly (infer E)[] ? readonly Input<E>[]
    : { readonly [K in keyof T]?: Input<T[K]> };

  /** A copy, whose changes would not be stored. */
  export type Frozen<T> = T extends Uint8Array | bigint | string | number | boolean | undefined ? T
    : T extends Map<infer K, infer V> ? ReadonlyMap<K, Frozen<V>>
    : T extends (infer E)[] ? readonly Frozen<E>[]
    : { readonly [K in keyof T]: Frozen<T[K]> };

  /** No message. */
  export type Empty = Record<string, never>;
  export const Empty: MessageType<Empty>;
  type Reply<A> = A extends Empty ? Input<A> | void : Input<A>;

  /** A refusal of the game or the kit. Thrown out of a handler, it undoes the transaction and reaches the client. */
  export class GameError extends Error {
    private constructor();
    /** Its name, such as `INSUFFICIENT_FUNDS`. */
    readonly code: string;
    readonly number: number;
  }

  /** Declares error codes, from 1, each with an optional text for players. List the result in a module, and write `throw Errors.TIRED`. */
  export function errors<T extends Record<string, number | [number, string]>>(codes: T): { readonly [K in keyof T]: GameError };

  export interface Random {
    /** Returns a whole number from 0 to `bound - 1`. */
    below(bound: number): number;
    pick<T>(items: readonly T[]): T | undefined;
  }

  /** One attempt of a transaction. Its function may run several times, so it causes effects only through `tx`. */
  export interface Tx {
    /** The sender. Reading it fails in a timer, a job, a hook, a shared view or a game-master function. */
    readonly account: string;
    /** The game clock, in milliseconds since 1970. `Date` has the same time. */
    readonly now: number;
    /** Players cannot predict these. `Math.random` uses them too. */
    readonly random: Random;
    readonly kit: Kit;

    /** Pushes to the sender after the commit. A module must list the message in `pushes`. */
    push<T>(type: MessageType<T>, message: Input<NoInfer<T>>): void;
    pushTo<T>(accounts: string | readonly string[], type: MessageType<T>, message: Input<NoInfer<T>>): void;
    /** Pushes to the members of a channel. */
    publish<T>(channel: string, type: MessageType<T>, message: Input<NoInfer<T>>): void;
    broadcast<T>(type: MessageType<T>, message: Input<NoInfer<T>>): void;
    /** Adds the account's sessions to a channel. */
    join(account: string, channel: string): void;
    leave(account: string, channel: string): void;
    isOnline(account: string): boolean;
    /** Returns a number that no other transaction of the game gets. */
    nextId(): bigint;
    /** Makes a view run again at this time. */
    refreshAt(time: number): void;
    /** Like `map`, but it fetches the records that are not cached in one round instead of one by one. */
    each<T, R>(items: Iterable<T>, step: (item: T) => R): R[];
  }

  export interface FetchRequest {
    method?: string;
    headers?: Record<string, string> | ReadonlyMap<string, string> | readonly [string, string][];
    /** Unless a header names another type, a text is sent as `text/plain`, and parameters as a form. */
    body?: string | URLSearchParams;
  }

  export interface FetchResponse {
    status: number;
    /** Whether the status is 200 to 299. */
    ok: boolean;
    /** By their names in lower case. */
    headers: Record<string, string> & { get(name: string): string | null };
    body: string;
    text(): Promise<string>;
    json(): Promise<unknown>;
  }

  /** The context of an action or an invariant. It is no transaction, and runs once. */
  export interface Context {
    readonly account: string;
    readonly random: Random;
    /** Runs a transaction, and returns the result of the attempt that has committed. */
    transact<R>(run: (tx: Tx) => R): Promise<R>;
    /** Requests a URL at one of `game.scripts.hosts`. It follows no redirect. */
    fetch(url: string | URL, request?: FetchRequest): Promise<FetchResponse>;
    /** Calls a named service, such as `room` or `game-2:room`, with JSON values. An integer beyond 2^53 is a `bigint`. */
    call(service: string, method: string, values?: unknown): Promise<unknown>;
    /** Returns a value of `[game.scripts.secrets]`. */
    secret(name: string): string;
  }

  interface KeyParts {
    account: string;
    string: string;
    bool: boolean;
    int32: number;
    uint32: number;
    int64: bigint;
    uint64: bigint;
  }
  type KeyType = keyof KeyParts | readonly (keyof KeyParts)[];
  type KeyOf<K> = K extends keyof KeyParts ? KeyParts[K] : { readonly [I in keyof K]: KeyOf<K[I]> };
  type KeyInput<K> = K extends readonly unknown[] ? { readonly [I in keyof K]: Input<K[I]> } : Input<K>;
  /** The value of an index with one field, or the values of its first fields. */
  type Parts = string | number | bigint | boolean | readonly (string | number | bigint | boolean)[];

  export interface Row<K, T> {
    key: K;
    value: Frozen<T>;
  }

  export interface Range {
    /** Stands for equal `from` and `to`. */
    equal?: Parts;
    from?: Parts;
    /** Included. */
    to?: Parts;
    reverse?: boolean;
    /** The `next` of the previous page. */
    after?: string;
    /** Up to 1,000. Unless it is set, 100. */
    count?: number;
  }

  export interface Page<K, T> {
    rows: Row<K, T>[];
    /** Absent after the last page. */
    next?: string;
  }

  export interface Table<K, T, Index> {
    get(tx: Tx, key: KeyInput<K>): Frozen<T> | undefined;
    getMany(tx: Tx, keys: readonly KeyInput<K>[]): (Frozen<T> | undefined)[];
    /** Returns the record, or a new one with the defaults. It is stored as it is when the transaction ends. */
    edit(tx: Tx, key: KeyInput<K>): T;
    put(tx: Tx, key: KeyInput<K>, value: Input<T>): void;
    /** Returns whether the record existed. */
    remove(tx: Tx, key: KeyInput<K>): boolean;
    /** Looks a value up in a unique index. */
    find(tx: Tx, index: Index, value: Parts): Row<K, T> | undefined;
    /** Reads a range of an index, in a view or an action. */
    query(tx: Tx, index: Index, range?: Range): Page<K, T>;
    query(cx: Context, index: Index, range?: Range): Promise<Page<K, T>>;
    /** Reads records in the order of their keys. Only an empty result marks the end. */
    scan(cx: Context, range?: { prefix?: Parts; after?: KeyInput<K>; count?: number }): Promise<Row<K, T>[]>;
    /** Reads a small table whole, as for an invariant. */
    all(cx: Context): Promise<Row<K, T>[]>;
  }

  export interface TableOptions<K, T, Index extends string> {
    /** It is stored, so never change or reuse it. */
    id: number;
    key: K;
    /** Unless it is set, the message's name in snake case. */
    name?: string;
    /** With the default, `grouped`, a crash loses the commits since the last flush. */
    durability?: "grouped" | "sync";
    /** Whether operators see every change. */
    history?: boolean;
    /** Up to 8. With `lowercase`, texts are compared in lower case. */
    indexes?: Record<Index, { fields: (keyof T)[]; unique?: boolean; lowercase?: boolean }>;
    removedIndexes?: string[];
    /** The former name of each renamed field, as in the `.proto` file: `{ total_dug: "dug" }`. */
    was?: Record<string, string>;
  }

  /** Declares a table of records. */
  export function table<T, const K extends KeyType, Index extends string = never>(
    message: MessageType<T>,
    options: TableOptions<K, T, Index>,
  ): Table<KeyOf<K>, T, Index>;

  export interface DataTable<T> {
    get(tx: Tx | Play<never, never>, key: Parts): Frozen<T> | undefined;
    /** Returns the rows in the order of their keys, or only those whose key begins with `first`. */
    rows(tx: Tx | Play<never, never>, first?: Parts): Frozen<T>[];
  }

  /** Declares a table of the designers. The fields of the message are its columns. */
  export function data<T>(
    message: MessageType<T>,
    options: {
      key: keyof T | (keyof T)[];
      /** The name of its file or sheet. Unless it is set, the message's name in snake case. */
      name?: string;
      /** The columns that clients can download. */
      client?: (keyof T)[];
      /** The table whose keys a column has. */
      references?: { [K in keyof T]?: string };
    },
  ): DataTable<T>;

  export interface Timer<T> {
    /** Schedules it after milliseconds, or a time such as "1h". Returns its ID. */
    after(tx: Tx, delay: number | string, message: Input<T>): string;
    at(tx: Tx, time: number, message: Input<T>): string;
    /** Returns whether it was pending. */
    cancel(tx: Tx, id: string): boolean;
  }

  /** Declares a durable timer. The name is stored, so never change it. */
  export function timer<T>(name: string, message: MessageType<T>, run: (tx: Tx, message: T) => void): Timer<T>;

  /** A request of a module. */
  export interface Protocol<Q, A> {
    readonly name: string;
    /** Only for the type checker. */
    readonly types?: [Q, A];
  }

  export interface ProtocolOptions {
    /** The priority under overload. */
    level?: "sheddable" | "normal" | "critical";
    /** Whether it may overlap with the session's other requests. */
    parallel?: boolean;
    /** The comment of the clients' generated method. */
    comment?: string;
  }

  type Declare<C> = <Q, A>(
    request: MessageType<Q>,
    reply: MessageType<A>,
    run: (context: C, request: Q) => C extends Context ? Promise<Reply<NoInfer<A>>> : Reply<NoInfer<A>>,
    options?: ProtocolOptions,
  ) => Protocol<Q, A>;

  /** A request that is one transaction. */
  export const handler: Declare<Tx>;
  /** The same, and a resent request runs only once. Its message needs the field `uint64 request_id`. */
  export const once: Declare<Tx>;
  /** A value that clients read or subscribe to. It only reads, and runs again when its records change. */
  export const view: Declare<Tx>;
  /** A view that is the same for all players. */
  export const sharedView: Declare<Tx>;
  /** A request that may wait for outside services. */
  export const action: Declare<Context>;

  /** A member of a module that clients cannot call. */
  export interface Member {
    readonly kind: string;
  }

  /** A transaction that operators call in the console. */
  export function gmFunction<Q, A>(
    request: MessageType<Q>,
    reply: MessageType<A>,
    options: { id: string; risk: "read" | "write" | "danger"; description?: string },
    run: (tx: Tx, request: Q, operator: string) => Reply<NoInfer<A>>,
  ): Member;

  /** A transaction that one provider runs at an interval such as "5m", or by a cron expression. */
  export function every(schedule: string | { cron: string; zone: string }, run: (tx: Tx, due: number) => void): Member;

  /** Declares a module. Clients know its member `buyItem` as `buy_item`, like a Rust method of that name. */
  export function module<M extends Record<string, Protocol<unknown, unknown> | Member>>(
    name: string,
    options: { id: number; errors?: Record<string, GameError>; pushes?: MessageType<unknown>[] },
    members: M,
  ): M;

  /** The context of a match's rules. Its effects take place only if the function returns. */
  export interface Play<Event, Summary> {
    /** The milliseconds since the start, without downtime. The rules have no `Date`. */
    readonly elapsed: number;
    readonly random: Random;
    /** Calls `deadline` after milliseconds, or a time such as "30s". It replaces the one with the same key. */
    setDeadline(key: number, delay: number | string): void;
    cancelDeadline(key: number): void;
    /** Calls `onTurn` for the players in these seats. */
    startTurn(seats: readonly number[]): void;
    /** Commits an event, which `onEvent` gets exactly once. */
    emit(event: Input<Event>): void;
    /** Ends the match. `winners` are seats. */
    finish(summary: Input<Summary>, winners?: readonly number[]): void;
  }

  export interface Seat<Payload> {
    /** Absent for a bot. */
    account?: string;
    team: number;
    /** The rules play this seat. */
    isBot: boolean;
    payload: Payload;
  }

  export interface Entrant<Payload> {
    matchId: bigint;
    account: string;
    /** Empty after `start`. */
    queue: string;
    payload: Payload;
  }

  export interface Outcome<Summary> {
    matchId: bigint;
    players: { seat: number; account: string }[];
    /** The accounts in the winning seats. */
    winners: string[];
    summary?: Summary;
    /** The cause, in place of a summary, such as `timeout`. It is `panic` if a rule has failed. */
    aborted?: string;
  }

  /** The times are texts such as "5s". */
  export interface Queue {
    /** The smallest and the largest match. */
    players: [number, number];
    teams?: number;
    /** Bots fill a match after this wait. */
    botsAfter?: string;
    /** The wait for a full match. Unless it is set, 10s. */
    fillWait?: string;
    /** Unless it is set, 10m. */
    waitMax?: string;
    /** The spread of ratings in a match, which widens while a party waits. */
    ratingWindow?: { from: number; to: number; perSecond: number };
  }

  export interface Party<Payload> {
    /** Unless it is set, the sender. They must have agreed. */
    players?: readonly string[];
    /** One for each player. */
    payloads?: readonly Input<Payload>[];
    rating?: number;
  }

  /** Its methods throw refusals such as `PLAYER_BUSY`. */
  export interface MatchType<Setup, Payload, In, Out, Entity> {
    readonly name: string;
    /** Only for the type checker. */
    readonly types?: [In, Out, Entity];
    enqueue(tx: Tx, queue: string, party?: Party<Payload>): void;
    /** Returns whether the player's party has left a queue or a lobby. */
    dequeue(tx: Tx, player: string): boolean;
    /** Returns its code. */
    openLobby(tx: Tx, queue: string, party?: Party<Payload>): string;
    joinLobby(tx: Tx, code: string, party?: Party<Payload>): void;
    startLobby(tx: Tx, leader: string): bigint;
    /** Starts a match without a queue. A repeated `id` returns the same match. */
    start(tx: Tx, id: string, match: Omit<Party<Payload>, "rating"> & { players: readonly string[]; bots?: number; setup?: Input<Setup> }): bigint;
    /** Returns the player's newest open match. */
    current(tx: Tx, player: string): bigint | undefined;
  }

  /** The rules keep the code of the match's start, and change `state` in place. The others are transactions. */
  export interface Rules<State, Setup, Payload, In, Out, Entity, Event, Summary> {
    init(play: Play<Event, Summary>, setup: Setup, seats: Seat<Payload>[]): Input<State>;
    /** A throw rejects the input, and changes nothing. */
    apply(play: Play<Event, Summary>, state: State, seat: number, input: In): Reply<Out>;
    /** A throw here or in the next function aborts the match. */
    deadline?(play: Play<Event, Summary>, state: State, key: number): void;
    seatChanged?(play: Play<Event, Summary>, state: State, seat: number, change: "connected" | "disconnected" | "left"): void;
    /** Shows entities to all, or only to some seats. Without it, all see the state as entity 0. */
    view?(state: State, show: (id: number, entity: Input<Entity>, seats?: readonly number[]) => void): void;

    /** Runs when a player gets a seat, and may return another payload. A throw refuses the player. */
    onEntry?(tx: Tx, entrant: Entrant<Payload>): Input<Payload> | void;
    /** Undoes `onEntry` if the match fails to start. */
    onRefund?(tx: Tx, entrant: Entrant<Payload>): void;
    /** Runs when matchmaking removes a party without a match. */
    onRemoval?(tx: Tx, removal: { queue: string; players: string[] }): void;
    onTurn?(tx: Tx, turn: { matchId: bigint; account: string }): void;
    onEvent?(tx: Tx, delivery: { matchId: bigint; event: Event }): void;
    /** Commits exactly once, also for an aborted match. After a throw it is repeated. */
    onResult?(tx: Tx, outcome: Outcome<Summary>): void;
  }

  /** Declares a type of turn-based match. Its ID is that of a module. */
  export function match<State, In, Summary = Empty, Out = Empty, Entity = State, Setup = Empty, Payload = Empty, Event = Empty>(
    name: string,
    options: {
      id: number;
      state: MessageType<State>;
      input: MessageType<In>;
      reply?: MessageType<Out>;
      /** Unless it is set, the state. */
      entity?: MessageType<Entity>;
      summary?: MessageType<Summary>;
      setup?: MessageType<Setup>;
      /** A player's data, such as a deck. */
      payload?: MessageType<Payload>;
      event?: MessageType<Event>;
      /** The codes that reject inputs. */
      errors?: Record<string, GameError>;
      queues?: Record<string, Queue>;
      /** It is aborted after this time. Unless it is set, 2h. */
      durationMax?: string;
      /** Up to 100. Unless it is set, 1. */
      matchesPerPlayer?: number;
    },
    rules: NoInfer<Rules<State, Setup, Payload, In, Out, Entity, Event, Summary>>,
  ): MatchType<Setup, Payload, In, Out, Entity>;

  /** Assets with their amounts, such as `{ coins: 100 }`. */
  export type Amounts = Readonly<Record<string, bigint | number>> | ReadonlyMap<string, bigint | number>;

  export interface Letter {
    subject: string;
    body?: string;
    sender?: string;
    goods?: Amounts;
    /** How long it is kept. */
    lifeMs?: number;
  }

  export interface Notification {
    title: string;
    body?: string;
    data?: string;
    sound?: string;
    link?: string;
    channel?: string;
    badge?: number;
  }

  /** They run inside the kit's transactions. A thrown `GameError` undoes the action. */
  export interface Hooks {
    /** Runs after the kit has made the changes of an action. */
    action(tx: Tx, player: string, action: Action): void;
    /** Returns the text to store in place of a player's. */
    filter(tx: Tx, author: string, kind: "DisplayName" | "GuildName" | "GuildDescription" | "RankName" | "ChatLine", text: string): string;
    /** Accepts an attachment of a letter that is not an asset. */
    canGrant(tx: Tx, attachment: Attachment): boolean;
    /** Gives it to the player who claims the letter. */
    grant(tx: Tx, player: string, attachment: Attachment): void;
    /** Returns the notification to send, or nothing to drop it. */
    notification(tx: Tx, player: string, key: string, notification: Notification): Notification | undefined;
    /** Returns the player's data in the script's tables. */
    export(tx: Tx, player: string): unknown;
    /** Removes that data. After "more", it runs again in a new transaction. */
    erase(tx: Tx, player: string): "more" | boolean | void;
  }

  export function hooks(hooks: Partial<Hooks>): void;

  /** A simulated player. */
  export interface Bot {
    readonly account: string;
    /** Its number, from 0. */
    readonly index: number;
    readonly random: Random;
    /** Returns the account of a bot at random, which may be this one. */
    otherAccount(): string;
    /** A refusal is a `GameError`. An outage ends the round. */
    request<Q, A>(protocol: Protocol<Q, A>, message?: Input<NoInfer<Q>>): Promise<A>;
    /** Pauses like a player. */
    think(): Promise<void>;
    /** Waits for its match, and joins it. An input after the end throws `ENDED`. */
    join<S, P, In, Out, Entity>(
      type: MatchType<S, P, In, Out, Entity>,
    ): Promise<{ seat: number; input(message?: Input<In>): Promise<Out>; entities(): Map<number, Entity> }>;
  }

  /** Declares one round of the game's only bot, for `simulate`, `bots` and `dev --bots`. An uncaught error fails the run. */
  export function bot(round: (bot: Bot) => Promise<void>): void;

  /** Declares a rule that `simulate` checks at its end. Throw an error if it is broken. */
  export function invariant(name: string, check: (cx: Context) => Promise<void>): void;

  /** Bytes, or a text as UTF-8. */
  type Data = Uint8Array | string;
  type Encoding = "hex" | "base64" | "base64url";

  /** Returns the hash, by default in hexadecimal. */
  export function sha256(data: Data, encoding?: Encoding): string;
  export function sha256(data: Data, encoding: "bytes"): Uint8Array;
  /** Returns the signature, by default in hexadecimal. */
  export function hmacSha256(key: Data, data: Data, encoding?: Encoding): string;
  export function hmacSha256(key: Data, data: Data, encoding: "bytes"): Uint8Array;
  /** Compares two signatures in a time that does not depend on where they differ. */
  export function timingSafeEqual(one: Data, other: Data): boolean;
}

/** Its lines go to the server's log; in a transaction, only those of the last attempt. */
declare const console: Record<"debug" | "log" | "info" | "warn" | "error", (...values: unknown[]) => void>;

// The globals of the web that scripts have.

declare function structuredClone<T>(value: T): T;
declare function atob(base64: string): string;
declare function btoa(latin1: string): string;

/** In a transaction and in the rules of a match, a rerun gets the same values. */
declare const crypto: {
  getRandomValues<T extends ArrayBufferView>(array: T): T;
  randomUUID(): `${string}-${string}-${string}-${string}-${string}`;
};

declare class TextEncoder {
  readonly encoding: "utf-8";
  encode(text?: string): Uint8Array<ArrayBuffer>;
}

declare class TextDecoder {
  constructor(label?: "utf-8" | "utf8", options?: { fatal?: boolean; ignoreBOM?: boolean });
  readonly encoding: "utf-8";
  decode(bytes?: ArrayBufferView | ArrayBuffer): string;
}

declare class URLSearchParams {
  constructor(parameters?: string | Record<string, string> | Iterable<readonly [string, string]>);
  readonly size: number;
  append(name: string, value: string): void;
  delete(name: string, value?: string): void;
  get(name: string): string | null;
  getAll(name: string): string[];
  has(name: string, value?: string): boolean;
  set(name: string, value: string): void;
  sort(): void;
  forEach(visit: (value: string, name: string) => void): void;
  entries(): IterableIterator<[string, string]>;
  keys(): IterableIterator<string>;
  values(): IterableIterator<string>;
  [Symbol.iterator](): IterableIterator<[string, string]>;
}

declare class URL {
  static canParse(url: string | URL, base?: string | URL): boolean;
  constructor(url: string | URL, base?: string | URL);
  href: string;
  readonly origin: string;
  protocol: string;
  username: string;
  password: string;
  host: string;
  hostname: string;
  port: string;
  pathname: string;
  search: string;
  readonly searchParams: URLSearchParams;
  hash: string;
  toJSON(): string;
}

// TypeScript's basic library declares these, and a project cannot leave them out.

interface String {
  /** @deprecated Scripts cannot sort by a locale, so this throws. Compare with `<` and `>`. */
  localeCompare(other: string, locales?: unknown, options?: unknown): { "scripts have no localeCompare": never };
}

declare namespace Intl {
  interface Collator {
    /** @deprecated Scripts cannot sort by a locale. Compare with `<` and `>`. */
    compare(one: string, other: string): { "scripts have no Intl.Collator": never };
  }
}

declare module "linkstead" {
export interface Kit {
  readonly wallet: {
    /** Returns a player's amount of a countable asset. */
    balance(player: string, asset: string): bigint;
    /** Returns a page of a player's countable assets. `after` is empty, or the `next` of the previous page. */
    balances(player: string, after: string): GoodsPage;
    /** The same for unique items. */
    items(player: string, after: string): GoodsPage;
    /** Creates goods. The ledger records `source`, such as "mine". */
    grant(player: string, source: string, goods: Amounts): void;
    /** Destroys goods, or throws INSUFFICIENT_FUNDS. */
    spend(player: string, sink: string, goods: Amounts): void;
    /** Moves countable goods between players. */
    transfer(from: string, to: string, reason: string, goods: Amounts): void;
    /** Sets the game's text of a unique item. */
    setItemData(player: string, item: bigint | number, data: string): void;
  };
  readonly rewards: {
    /** Pays assets, energy and draws, and mails what does not fit into the inventory. */
    pay(player: string, source: string, goods: Amounts): Paid;
  };
  readonly counters: {
    /** Returns a counter's total. */
    get(player: string, name: string): bigint;
    /** Adds to a counter, which advances quests. */
    add(player: string, name: string, amount: bigint | number): void;
    /** Raises a counter that is lower, such as a level. */
    raiseTo(player: string, name: string, value: bigint | number): void;
  };
  readonly quests: {
    /** Returns a quest that is open for the player. */
    get(player: string, id: string): Quest | undefined;
    /** Pays a finished quest. */
    claim(player: string, id: string): Paid;
  };
  readonly loot: {
    /** Draws from a loot table without a price, and pays the drops. */
    draw(player: string, table: string, count: number): Drawn;
    /** The same for a price. */
    drawFor(player: string, table: string, count: number, price: Amounts): Drawn;
  };
  readonly energy: {
    /** Returns a player's energy of one kind. */
    get(player: string, id: string): EnergyLevel;
    /** Throws if the player has too little. */
    spend(player: string, id: string, amount: number): EnergyLevel;
    /** It may exceed the cap. */
    grant(player: string, id: string, amount: number): EnergyLevel;
  };
  readonly leaderboards: {
    /** Returns the player's points, or why the board has ignored the score. */
    submit(board: string, player: string, score: bigint | number): bigint | "Closed" | "NotJoined" | "Removed" | "Banned";
    /** Returns the player's points, in the latest season if the board has any. */
    points(board: string, player: string): bigint | undefined;
    /** Deletes the player's points. */
    reset(board: string, player: string): void;
  };
  readonly mail: {
    /** Returns the letter's ID. */
    send(players: readonly string[], letter: Letter): bigint;
    /** Withdraws a letter from those who have not claimed it. */
    recall(letter: bigint | number): void;
  };
  readonly friends: {
    /** Returns whether both have accepted. */
    areFriends(player: string, other: string): boolean;
    /** Returns whether `player` has blocked `other`. */
    hasBlocked(player: string, other: string): boolean;
    /** Returns a player's friends. */
    accounts(player: string): string[];
    /** Returns whether the two are friends now. */
    request(player: string, other: string): boolean;
    /** Accepts the request of `other`. */
    accept(player: string, other: string): void;
    /** Ends a friendship. */
    remove(player: string, other: string): void;
    /** Blocks `other`. */
    block(player: string, other: string): void;
  };
  readonly guilds: {
    /** Returns a guild by its ID. */
    get(guild: bigint | number): Guild | undefined;
    /** Returns the ID of a player's guild. */
    guildOf(player: string): bigint | undefined;
    /** Returns a guild's members. */
    accounts(guild: bigint | number): string[];
    /** Founds a guild that this player leads. */
    found(player: string, name: string): Guild;
    /** Adds a player without an application. */
    addMember(guild: bigint | number, player: string): void;
    /** Takes a player out of their guild. */
    leave(player: string): void;
    /** Sets the game's text of a guild, which all players can read. */
    setData(guild: bigint | number, data: string): void;
    /** Sets a guild's limit of members. */
    setMembersMax(guild: bigint | number, count: number): void;
  };
  readonly segments: {
    /** Returns whether a player is in a segment or a variant. */
    includes(player: string, audience: string): boolean;
    /** Returns a player's variant of an experiment. */
    variant(player: string, experiment: string): string | undefined;
  };
  readonly analytics: {
    /** Records an event with an object of properties. */
    emit(player: string, name: string, properties: unknown): void;
  };
  readonly profiles: {
    /** Returns a player's profile. */
    get(player: string): Profile | undefined;
    /** Finds a player by the whole name. */
    find(name: string): Profile | undefined;
    /** Sets a player's display name. */
    rename(player: string, name: string): Profile;
    /** Sets the game's text of a profile, which all players can read. */
    setData(player: string, data: string): void;
    /** Throws PLAYER_BANNED for a banned player. */
    requireNotBanned(player: string): void;
  };
  readonly push: {
    /** Notifies an offline player. It replaces an unsent notification with the same key. */
    send(player: string, key: string, notification: Notification): void;
    /** The same at a later time. */
    schedule(player: string, key: string, time: number, notification: Notification): void;
    /** Removes an unsent notification. */
    cancel(player: string, key: string): void;
  };
}

export type Action =
  | { kind: "SignUp" }
  | { kind: "LogIn"; method: string }
  | { kind: "Link"; method: string }
  | { kind: "Unlink"; method: string }
  | { kind: "RevokeDevice"; id: number }
  | { kind: "ChangePassword" }
  | { kind: "VerifyEmail" }
  | { kind: "ChangeEmail" }
  | { kind: "Rename"; name: string }
  | { kind: "RequestErasure" }
  | { kind: "CancelErasure" }
  | { kind: "RequestFriend"; other: string }
  | { kind: "AddFriend"; other: string }
  | { kind: "DeclineFriend"; other: string }
  | { kind: "RemoveFriend"; other: string }
  | { kind: "Block"; other: string }
  | { kind: "Unblock"; other: string }
  | { kind: "FoundGuild"; guild: bigint }
  | { kind: "EditGuild"; guild: bigint }
  | { kind: "ApplyToGuild"; guild: bigint }
  | { kind: "InviteToGuild"; guild: bigint; other: string }
  | { kind: "RejectFromGuild"; guild: bigint; other: string }
  | { kind: "JoinGuild"; guild: bigint }
  | { kind: "LeaveGuild"; guild: bigint }
  | { kind: "KickFromGuild"; guild: bigint; other: string }
  | { kind: "BarFromGuild"; guild: bigint; other: string }
  | { kind: "UnbarFromGuild"; guild: bigint; other: string }
  | { kind: "AssignRank"; guild: bigint; other: string; rank: number }
  | { kind: "LeadGuild"; guild: bigint }
  | { kind: "DisbandGuild"; guild: bigint }
  | { kind: "InviteToParty"; party: bigint; other: string }
  | { kind: "DeclineParty"; party: bigint }
  | { kind: "JoinParty"; party: bigint }
  | { kind: "LeaveParty"; party: bigint }
  | { kind: "KickFromParty"; party: bigint; other: string }
  | { kind: "TransferParty"; party: bigint; other: string }
  | { kind: "StartReadyCheck"; party: bigint; queue: string }
  | { kind: "SetReady"; party: bigint; isReady: boolean }
  | { kind: "JoinRoom"; room: string }
  | { kind: "LeaveRoom"; room: string }
  | { kind: "SendLine"; conversation: Conversation; text: string }
  | { kind: "DeleteLine"; conversation: Conversation; number: bigint }
  | { kind: "Report"; report: bigint; other: string }
  | { kind: "ReadMail"; letter: bigint }
  | { kind: "ClaimMail"; letter: bigint }
  | { kind: "DeleteMail"; letter: bigint }
  | { kind: "Buy"; offer: string }
  | { kind: "SubmitScore"; board: string; score: bigint; points: bigint }
  | { kind: "JoinSeason"; board: string; season: bigint }
  | { kind: "Purchase"; purchase: Purchase }
  | { kind: "RestorePurchase"; purchase: Purchase; other: string | undefined }
  | { kind: "Refund"; purchase: Purchase }
  | { kind: "WriteSave"; slot: SaveSlot }
  | { kind: "RemoveSave"; name: string }
  | { kind: "BeginTrade"; trade: bigint; other: string }
  | { kind: "PutGoods"; trade: bigint; goods: Goods[] }
  | { kind: "CompleteTrade"; trade: bigint; other: string }
  | { kind: "ClaimQuest"; quest: string; group: string }
  | { kind: "Draw"; table: string; count: number }
  | { kind: "SpendEnergy"; energy: string; amount: number }
  | { kind: "RefillEnergy"; energy: string }
  | { kind: "RegisterPush"; device: string }
  | { kind: "UnregisterPush"; device: string }
  | { kind: "Other" };

/** A slot without its data. */
export interface SaveSlot {
  name: string;
  /** Grows with each write, not always by 1. A slot that is removed and created again does not repeat one. */
  version: bigint;
  visibility: number;
  /** Whether only the server can write or remove it. */
  isReadOnly: boolean;
  sizeBytes: number;
  writtenMs: bigint;
}

/** A quest in its current period. */
export interface Quest {
  id: string;
  group: string;
  /** The designers' text, such as a title or the key of a translation. */
  text: string;
  /** At most `goal`. */
  progress: bigint;
  goal: bigint;
  reward: Goods[];
  isClaimed: boolean;
  /** The player must first claim another quest, or own certain goods. */
  isLocked: boolean;
  /** The next reset or the end of the quest; 0 for none. */
  endsMs: bigint;
}

/** An amount of a currency or stackable item, or one unique item. */
export interface Goods {
  /** A name from the game's catalog, such as "coins". */
  asset: string;
  amount: bigint;
  /** The id of an existing unique item; otherwise 0. */
  item: bigint;
  /** A unique item's custom data. A client's request never sets it. */
  data: string;
}

export interface Purchase {
  /** The reference of its ledger entries. */
  id: bigint;
  account: string;
  store: string;
  /** The store's transaction or order ID. */
  transaction: string;
  product: string;
  quantity: number;
  goods: PurchasedGoods[];
  /** A test purchase, for which no money was paid. */
  isSandbox: boolean;
  /** Wholly or in part. */
  isRefunded: boolean;
  /** The store's time of the payment; 0 if it is unknown. */
  paidMs: bigint;
  grantedMs: bigint;
}

export interface PurchasedGoods {
  asset: string;
  amount: bigint;
  /** The id of a unique item; otherwise 0. */
  item: bigint;
  /** The part of `amount` that the store has refunded. */
  refunded: bigint;
  /** The part of `refunded` that was taken back from the player. */
  takenBack: bigint;
  /** The part of `amount` that an earlier account no longer had when the purchase was restored. */
  leftBehind: bigint;
}

/** The data of a player that all players can see. */
export interface Profile {
  account: string;
  name: string;
  /** Set by the game, for example to JSON with an avatar and a level. */
  data: string;
}

export interface Paid {
  /** The goods that are now in the inventory. New unique items have their ids. */
  goods: Goods[];
  /** The goods that did not fit, and wait in letters. */
  mailed: Goods[];
}

export interface Guild {
  id: bigint;
  name: string;
  description: string;
  access: number;
  /** The leader's account ID. */
  leader: string;
  memberCount: number;
  membersMax: number;
  /** Lowest first. A new member has rank 0. */
  ranks: GuildRank[];
  /** Set by the game. */
  data: string;
  createdMs: bigint;
}

/** A rank and its permissions. The leader has all permissions, and is above all ranks. */
export interface GuildRank {
  name: string;
  /** Invites players, and approves or rejects applications. */
  canInvite: boolean;
  /** Removes members of lower ranks, and bars players. */
  canKick: boolean;
  /** Moves members between lower ranks. */
  canPromote: boolean;
  /** Changes the name, description and access. */
  canEdit: boolean;
  /** Deletes lines of the guild's chat. */
  canModerate: boolean;
  /** Set by the server, and never reused in a guild. Keep it when editing the rank; 0 for a new rank. */
  id: number;
}

export interface GoodsPage {
  goods: Goods[];
  /** Empty after the last page. */
  next: string;
}

/** A player's amount of one kind of energy. */
export interface EnergyLevel {
  id: string;
  amount: number;
  /** Regeneration stops here. */
  cap: number;
  /** The times of the next point and of reaching the cap; 0 at the cap or above it. */
  nextMs: bigint;
  fullMs: bigint;
  /** The points that a refill adds; 0 if it fills to the cap. */
  refill: number;
  /** Empty if no refill is sold. */
  refillPrice: Goods[];
}

export interface Drawn {
  /** The goods in the order in which they were drawn. */
  drops: Goods[];
  paid?: Paid;
}

export interface Conversation {
  kind: number;
  /** The room's name, or the other player's account ID. For a guild or party, empty means the player's own. */
  id: string;
}

/** Goods that the game grants when the mail is claimed. */
export interface Attachment {
  /** A name that the game defines, such as "coins". */
  kind: string;
  amount: bigint;
  /** Further details in a format of the game. */
  data: string;
}
}
