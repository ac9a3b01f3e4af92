// The module "linkstead", as scripts see it. `linkstead` writes this file; do not change it.

declare module "linkstead" {
  /** A message of the game's `.proto` files. Import it from `messages.ts`. */
  export interface MessageType<T> {
    readonly name: string;
    /** Only for the type checker. */
    readonly type?: T;
  }

  /** A message to send or store. An absent field has its default, a 64-bit field also takes a safe integer, and any other property is refused. */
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
    /**
     * Calls a named service, such as `room` or `game-2:room`, with JSON values. An integer beyond 2^53 is a `bigint`.
     * The error of a failed call has a `code`, such as `NODE_OFFLINE`.
     */
    call(service: string, method: string, values?: unknown, options?: { timeout?: number | string }): Promise<unknown>;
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
    /** With the default, `sync`, a reply waits for the storage. With `grouped`, a crash can lose one second of commits. */
    durability?: "grouped" | "sync";
    /** Whether operators see every change. */
    history?: boolean;
    /** Whether a player's erasure removes the records whose key begins with the account. The default is `erased`. */
    erasure?: "erased" | "kept";
    /** Whether the player's export has them. The default is `shown`. */
    export?: "shown" | "hidden";
    /** Up to 8. With `lowercase`, texts are compared in lower case. */
    indexes?: Record<Index, { fields: (keyof T)[]; unique?: boolean; lowercase?: boolean }>;
    removedIndexes?: string[];
    /** The former name of each renamed field or enum value, as in the `.proto` file: `{ total_dug: "dug" }`. */
    was?: Record<string, string>;
  }

  /** Declares a table of records. */
  export function table<T, const K extends KeyType, Index extends string = never>(
    message: MessageType<T>,
    options: TableOptions<K, T, Index>,
  ): Table<KeyOf<K>, T, Index>;

  /** It collects the findings about one row, and reads the other data tables in place of a transaction. */
  export interface RowCheck<T> {
    /** Reports an error at this column, unless the rule holds. */
    require(holds: boolean, column: keyof T, text: string): void;
    warnUnless(holds: boolean, column: keyof T, text: string): void;
  }
  type DataReader = Tx | Play<never, never> | { require(holds: boolean, column: never, text: string): void };

  export interface DataTable<T> {
    get(tx: DataReader, key: Parts): Frozen<T> | undefined;
    /** Returns the rows in the order of their keys, or only those whose key begins with `first`. */
    rows(tx: DataReader, first?: Parts): Frozen<T>[];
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
      /** Runs on each row of the designers' files, in `data check` and before a publication. */
      check?(row: Frozen<T>, check: RowCheck<T>): void;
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

  export interface Routed<Q> {
    /** A field of the request. All requests with one value of it go to the same provider. */
    routeBy?: keyof Q;
  }

  type Declare<C, IsRouted = true> = <Q, A>(
    request: MessageType<Q>,
    reply: MessageType<A>,
    run: (context: C, request: Q) => C extends Context ? Promise<Reply<NoInfer<A>>> : Reply<NoInfer<A>>,
    options?: ProtocolOptions & (IsRouted extends true ? Routed<NoInfer<Q>> : unknown),
  ) => Protocol<Q, A>;

  /** A request that is one transaction. */
  export const handler: Declare<Tx>;
  /** The same, and a resent request runs only once. Its message needs the field `uint64 request_id`. */
  export const once: Declare<Tx>;
  /** A value that clients read or subscribe to. It only reads, and runs again when its records change. */
  export const view: Declare<Tx, false>;
  /** A view that is the same for all players. */
  export const sharedView: Declare<Tx, false>;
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
    filter(tx: Tx, author: string, kind: "DisplayName" | "GuildName" | "GuildDescription" | "RankName" | "ChatLine" | "LobbyName", text: string): string;
    /** Accepts an attachment of a letter that is not an asset. */
    canGrant(tx: Tx, attachment: Attachment): boolean;
    /** Gives it to the player who claims the letter. */
    grant(tx: Tx, player: string, attachment: Attachment): void;
    /** Returns the notification to send, or nothing to drop it. */
    notification(tx: Tx, player: string, key: string, notification: Notification): Notification | undefined;
    /** Gets the winners of a season after its review, exactly once for each bracket. After a throw it is repeated. */
    seasonEnded(tx: Tx, end: Kit.SeasonEnd): void;
    /** Returns the player's data in the script's tables. */
    export(tx: Tx, player: string): unknown;
    /** Removes that data. After "more", it runs again in a new transaction. */
    erase(tx: Tx, player: string): "more" | boolean | void;
  }

  export function hooks(hooks: Partial<Hooks>): void;

  /** Declares the game's own counters. Any other name in `tx.kit.counters` is then a `TypeError`. */
  export function counters(names: readonly string[]): void;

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
    ): Promise<JoinedMatch<In, Out, Entity>>;
  }

  export interface JoinedMatch<In, Out, Entity> {
    readonly matchId: bigint;
    readonly seat: number;
    input(message?: Input<In>): Promise<Out>;
    entities(): Map<number, Entity>;
    /** Gives up the seat for good. */
    leave(): Promise<void>;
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

// The matches of the module "linkstead".

declare module "linkstead" {
  /** The context of a match's rules. Its effects take place only if the function returns. */
  export interface Play<Event, Summary, Entity = unknown> {
    /** The milliseconds since the start, without downtime. A room's `Date` follows it, and a turn-based match has none. */
    readonly elapsed: number;
    /** The current tick of a room: 0 in `init`, and then from 1. */
    readonly tick: number;
    /** In `apply`, the tick that the player saw. It and the next two need the option `rewindMax`. */
    readonly seenTick: number;
    /** Returns an entity as a viewer saw it after an earlier tick. */
    entityAt(tick: number, viewer: Viewer, id: number): Entity | undefined;
    entitiesAt(tick: number, viewer: Viewer): Map<number, Entity>;
    readonly random: Random;
    /** Calls `deadline` after milliseconds, or a time such as "30s". It replaces the one with the same key. */
    setDeadline(key: number, delay: number | string): void;
    cancelDeadline(key: number): void;
    /** Calls `onTurn` for the players in these seats. */
    startTurn(seats: readonly number[]): void;
    /** Makes the player in this seat leave for good. `seatChanged` gets "left" for each call, so call it once. */
    removePlayer(seat: number): void;
    /** Commits an event, which `onEvent` gets exactly once. */
    emit(event: Input<Event>): void;
    /** In a room, sends a one-off message to all connected viewers, before this tick's state. A module must list it in `pushes`. */
    push<T>(type: MessageType<T>, message: Input<NoInfer<T>>): void;
    /** Sends it only to these viewers. */
    push<T>(type: MessageType<T>, message: Input<NoInfer<T>>, viewers: readonly Viewer[]): void;
    /** Ends the match. `winners` are seats. */
    finish(summary: Input<Summary>, winners?: readonly number[]): void;
  }

  /** A seat, or all spectators. */
  export type Viewer = number | "spectators";

  export interface Show<Entity> {
    /** Shows an entity to all. */
    (id: number, entity: Input<Entity>): void;
    /** Shows an entity only to these viewers. */
    (id: number, entity: Input<Entity>, viewers: readonly Viewer[]): void;
    /** Shows an entity to the viewers that watch its position, which is rounded. */
    at(id: number, entity: Input<Entity>, x: number, y: number): void;
    /** Sets the circle in which a viewer sees the entities of `at`. They disappear an eighth further out. */
    watch(viewer: Viewer, x: number, y: number, radius: number): void;
  }

  export interface OpenMatch {
    matchId: bigint;
    /** Empty after `start`. */
    queue: string;
    players: string[];
    /** The players whose turn it is. */
    turn: string[];
    /** The code of its lobby, with which its players return there, or with which others join late. */
    lobby?: string;
  }

  /** Names and values, such as `{ map: "ice" }`. */
  export type Texts = Readonly<Record<string, string>> | ReadonlyMap<string, string>;

  export interface LobbyDetails {
    name: string;
    settings: Map<string, string>;
    /** Whether `lobbies` shows it, with its code. */
    isListed: boolean;
  }

  export interface Lobby extends LobbyDetails {
    code: string;
    /** Absent while it is empty, as during its match. */
    leader?: string;
    /** The number of its members. */
    players: number;
  }

  /** A player's place in a queue or a lobby. Outside a lobby, the details are empty. */
  export interface QueueStatus extends LobbyDetails {
    queue: string;
    /** When the player's party has entered, in milliseconds since 1970. */
    since: number;
    /** The code of its lobby. */
    lobby?: string;
    /** Set while a formed match waits for its players to accept. */
    acceptUntil?: number;
    /** Those of its lobby, with the leader first; or of the formed match; or else of its party. */
    players: string[];
    ready: string[];
    accepted: string[];
    /** Those who are not connected. */
    absent: string[];
  }

  export interface Start<Setup> {
    players: readonly string[];
    /** The team of each player, from 0. */
    teams?: readonly number[];
    /** Fixes the random numbers, as for a daily challenge. */
    seed?: bigint | number;
    bots?: number;
    /** The seats that `addPlayer` fills later. */
    openSeats?: number;
    /** Lets any player watch. */
    public?: boolean;
    setup?: Input<Setup>;
  }

  export interface Seat<Payload> {
    /** Absent for a bot or an open seat. */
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

  export interface Outcome<Summary, State = unknown> {
    matchId: bigint;
    players: { seat: number; account: string }[];
    /** The accounts in the winning seats. */
    winners: string[];
    summary?: Summary;
    /** The cause, in place of a summary, such as `timeout`. It is `panic` if a rule has failed. */
    aborted?: string;
    /** The message and the line of an aborted room's error. It is not for players. */
    error?: string;
    /** The state of an aborted room after its last committed tick, without the values that do not fit its message. */
    state?: State;
    /** `onRefund` has just returned the fees of all players. */
    isRefunded: boolean;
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
    /** A player who has not been connected for this long leaves the match. Unless it is set, 30s with `backfill`, and otherwise never. */
    absenceMax?: string;
    /** For this long after its start, a match takes waiting players into its open seats. */
    backfill?: string;
    /** For this long after its start, a lobby's match takes players who come with the lobby's code. */
    lateJoins?: string;
    /** A formed match starts only if all its players call `accept` within this time. */
    acceptWithin?: string;
    /** Only parties with the same values of these attributes meet. */
    require?: string[];
    /** Parties that differ in one of these attributes meet once both have waited for its time. */
    prefer?: Record<string, string>;
    /** Lets any player watch its matches. */
    public?: boolean;
    /** Matches players although one has blocked the other, as in a ranked queue. */
    ignoreBlocks?: boolean;
    /** The spread of ratings in a match, which widens while a party waits. */
    ratingWindow?: { from: number; to: number; perSecond: number };
  }

  export interface Party<Payload> {
    /** Unless it is set, the sender. They must have agreed. */
    players?: readonly string[];
    /** One for each player. */
    payloads?: readonly Input<Payload>[];
    rating?: number;
    /** Only hosts with this `provider.region` run the match. */
    region?: string;
    /** For the queue's `require` and `prefer`: up to 16, of 128 bytes each. */
    attributes?: Texts;
  }

  /** Its methods throw refusals such as `PLAYER_BUSY`. */
  export interface MatchType<Setup, Payload, In, Out, Entity, Message = unknown> {
    readonly name: string;
    /** Only for the type checker. */
    readonly types?: [In, Out, Entity];
    enqueue(tx: Tx, queue: string, party?: Party<Payload>): void;
    /** Returns whether the player's party has left a queue or a lobby. */
    dequeue(tx: Tx, player: string): boolean;
    /** Return it from a view, to show a player each change of the queue or the lobby. */
    queueStatus(tx: Tx, player: string): QueueStatus | undefined;
    /** Accepts the match that a queue with `acceptWithin` has formed. `dequeue` declines it. */
    accept(tx: Tx, player: string): void;
    /** Returns its code. */
    openLobby(tx: Tx, queue: string, party?: Party<Payload>): string;
    /** A lobby outlasts its match, so its players return to it with the same code. */
    joinLobby(tx: Tx, code: string, party?: Party<Payload>): void;
    /** Replaces what it is given, in the lobby that `leader` leads. After a change of the settings, no member is ready. */
    editLobby(tx: Tx, leader: string, details: { name?: string; settings?: Texts; isListed?: boolean }): void;
    setReady(tx: Tx, player: string, isReady: boolean): void;
    lobby(tx: Tx, code: string): Lobby | undefined;
    /** Returns up to 50 listed lobbies that have these settings and a free place, the oldest first. */
    lobbies(tx: Tx, queue: string, settings?: Texts): Lobby[];
    /** Takes a player out of the lobby that `leader` leads, for good. */
    removeFromLobby(tx: Tx, leader: string, removed: { player: string }): void;
    /** It starts the match whether or not the members are ready. */
    startLobby(tx: Tx, leader: string, match?: { setup?: Input<Setup> }): bigint;
    /** Starts a match without a queue. A repeated `id` returns the same match. */
    start(tx: Tx, id: string, match: Omit<Party<Payload>, "rating" | "attributes"> & Start<Setup>): bigint;
    /** Returns the player's newest open match. */
    current(tx: Tx, player: string): bigint | undefined;
    /** Returns the player's open matches, the oldest first. */
    openMatches(tx: Tx, player: string): OpenMatch[];
    /** Gives a player an open seat, and returns it. */
    addPlayer(tx: Tx, matchId: bigint | number, player: string): number;
    /** Returns the token with which a player joins a match. Without a seat it watches, even a match that is not public. */
    ticket(tx: Tx, matchId: bigint | number, player: string): Uint8Array;
    /** Passes up to 1 KiB to a match's `receive` after the commit, exactly once, or else to `onUndelivered`. It throws `ENDED` for a match that has ended. */
    send(tx: Tx, matchId: bigint | number, message: Input<Message>): void;
  }

  /** The rules keep the code of the match's start, and change `state` in place. The others are transactions. */
  export interface Rules<State, Setup, Payload, In, Out, Entity, Event, Summary, Message = Empty, Live = State> {
    init(play: Play<Event, Summary, Entity>, setup: Setup, seats: Seat<Payload>[]): [State] extends [Live] ? Input<Live> : Live;
    /** A throw rejects the input, and undoes its changes, except those inside an instance of a class. */
    apply(play: Play<Event, Summary, Entity>, state: Live, seat: number, input: In): Reply<Out>;
    /** Advances a room after the inputs of a tick. A throw here or in the next functions aborts the match, unless it has `onError`. */
    tick?(play: Play<Event, Summary, Entity>, state: Live): void;
    deadline?(play: Play<Event, Summary, Entity>, state: Live, key: number): void;
    seatChanged?(play: Play<Event, Summary, Entity>, state: Live, seat: number, change: "connected" | "disconnected" | "left"): void;
    /** Runs before the first connection of a player who got the seat after the start. */
    seatFilled?(play: Play<Event, Summary, Entity>, state: Live, seat: number, player: Seat<Payload>): void;
    /** Gets a message that a transaction has passed to the match with `send`. */
    receive?(play: Play<Event, Summary, Entity>, state: Live, message: Message): void;
    /** Lets a room go on after a throw in one of these rules. What that rule did before the throw stays. A throw here aborts the room. */
    onError?(play: Play<Event, Summary, Entity>, state: Live, error: unknown, rule: "tick" | "deadline" | "seatChanged" | "seatFilled" | "receive"): void;
    /** Lists the entities that players see. They see nothing else of the state. */
    view(state: Live, show: Show<Entity>): void;

    /** Runs before a room's `init` or `restore`, as to import a package with WebAssembly. Keep the result in a global variable. */
    load?(): Promise<void> | void;
    /** Returns plain data for the snapshot of a room whose state has instances of classes. Give its parameter a type, which the other rules then get. */
    save?(state: Live): Input<State>;
    /** Builds the state from the result of `save`. It may read data tables. */
    restore?(play: Play<Event, Summary, Entity>, saved: State): Live;

    /** Runs when a player gets a seat, and may return another payload. A throw refuses the player. */
    onEntry?(tx: Tx, entrant: Entrant<Payload>): Input<Payload> | void;
    /** Undoes `onEntry` if the match fails to start, or is aborted for another cause than `abandoned`. */
    onRefund?(tx: Tx, entrant: Entrant<Payload>): void;
    /** Runs when matchmaking removes a party without a match. */
    onRemoval?(tx: Tx, removal: { queue: string; players: string[]; cause: "timedOut" | "absent" | "notAccepted" | "entryRefused" }): void;
    onTurn?(tx: Tx, turn: { matchId: bigint; account: string }): void;
    onEvent?(tx: Tx, delivery: { matchId: bigint; event: Event }): void;
    /** Gets each message of `send` that `receive` does not, exactly once, as for a refund. A type with `receive` needs it. */
    onUndelivered?(tx: Tx, undelivered: { matchId: bigint; message: Message }): void;
    /** Commits exactly once, also for an aborted match. After a throw it is repeated. */
    onResult?(tx: Tx, outcome: Outcome<Summary, State>): void;
  }

  /** Declares a type of match, which is turn-based unless it has a `tickRate`. Its ID is that of a module. */
  export function match<State, In, Summary = Empty, Out = Empty, Entity = State, Setup = Empty, Payload = Empty, Event = Empty, Message = Empty, Live = State>(
    name: string,
    options: {
      id: number;
      /** With `save`, the message of its result. */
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
      /** What `send` passes to a match. */
      message?: MessageType<Message>;
      /** The codes that reject inputs. */
      errors?: Record<string, GameError>;
      queues?: Record<string, Queue>;
      /** It is aborted after this time. Unless it is set, 2h. */
      durationMax?: string;
      /** The function that refunds an aborted match. A type that has both needs it. */
      refundAbortsIn?: "onRefund" | "onResult";
      /** Up to 100. Unless it is set, 1. */
      matchesPerPlayer?: number;
      /** The ticks per second, 1 to 240. It makes the match a real-time room. A release changes it for new rooms. */
      tickRate?: number;
      /** How far lag compensation looks back, such as "200ms", up to 64 ticks. */
      rewindMax?: string;
      /** After a crash, a room waits up to this long for its connected players to return before it ticks. At most "10s". */
      waitForPlayers?: string;
      /** With `every_n`, states do not wait for the database, and a crash undoes fewer than `commitEvery` ticks. */
      commit?: "every_tick" | "every_n" | "results_only";
      /** 2 to 1,000. Unless it is set, 5. */
      commitEvery?: number;
    },
    rules: NoInfer<Rules<State, Setup, Payload, In, Out, Entity, Event, Summary, Message, Live>> & { save?(state: Live): unknown },
  ): MatchType<Setup, Payload, In, Out, Entity, Message>;
}

// The work that no client starts.

declare module "linkstead" {
  export interface Context {
    /** The name of this provider, such as `game-1`. */
    readonly node: string;
    /** In the action of an outbox, the key of its entry. It is the same in each repetition. */
    readonly key: string;
    /** Calls a service at most once, and does not wait for it. A failure means that nothing was sent. */
    send(service: string, method: string, values?: unknown): Promise<void>;
    /** Returns the nodes that offer a service, including this one, sorted by name. */
    query(service: string): string[];
  }

  /** A request of a route. */
  export interface RouteRequest {
    readonly method: string;
    readonly path: string;
    /** The values of the path's `{names}`. */
    readonly params: Readonly<Record<string, string>>;
    readonly query: URLSearchParams;
    /** By their names in lower case. */
    readonly headers: Readonly<Record<string, string>> & { get(name: string): string | null };
    /** The body, read as UTF-8. */
    readonly body: string;
    /** The body as it was sent, for a signature. */
    readonly bytes: Uint8Array;
    /** An integer beyond 2^53 is a `bigint`. If the body is not JSON, the caller gets 400. */
    json(): unknown;
  }

  /** A route that returns nothing responds with 200. */
  export interface RouteResponse {
    status?: number;
    headers?: FetchRequest["headers"];
    /** Unless a header names another type, a text is sent as `text/plain`. */
    body?: string | Uint8Array;
    /** A value to send as JSON, in place of `body`. */
    json?: unknown;
  }

  /**
   * Who may request a route. `secret` names one of `[game.scripts.secrets]`, which the caller sends as
   * `Authorization: Bearer SECRET`, unless `verify` checks the request in another way. Other callers get 401.
   */
  export type RouteAccess = { public: true } | { secret: string; verify?(request: RouteRequest, secret: string): boolean };

  /** Declares an action at a path such as `/orders/{id}`. Its transactions are durable before it responds. */
  export function route(
    method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS",
    path: string,
    access: RouteAccess,
    run: (cx: Context, request: RouteRequest) => Promise<RouteResponse | void> | RouteResponse | void,
  ): void;

  /** Declares a named service on every provider. Each method is an action that gets and returns a JSON value, and whose transactions are durable. */
  export function service(name: string, methods: Record<string, { run(cx: Context, values: unknown): unknown }["run"]>): void;

  export interface Outbox<T> {
    /** Runs the action after the commit, and returns the entry's key. */
    send(tx: Tx, message: Input<T>): string;
  }

  /** Declares an action that a transaction starts. It is repeated until it ends without an error. The name is stored, so never change it. */
  export function outbox<T>(name: string, message: MessageType<T>, run: (cx: Context, message: T) => Promise<void>): Outbox<T>;

  export interface Job<S> {
    /** Starts the pass after the commit. Returns false if it is running already. */
    start(tx: Tx, state?: Input<S>): boolean;
    /** Returns the state while the job runs. */
    state(tx: Tx): Frozen<S> | undefined;
    /** Returns whether it was running. The records that it has changed stay so. */
    cancel(tx: Tx): boolean;
  }

  /** Declares a pass over a table, which continues after a crash. The name is stored, so never change it. */
  export function job<K, T, Index, S = Empty>(
    name: string,
    options: {
      table: Table<K, T, Index>;
      /** The message that the functions share and change, such as a rate or a count. */
      state?: MessageType<S>;
      /** The records of one transaction, up to 1,000. Unless it is set, 100. */
      batch?: number;
      /** Its changes commit once for each record. It changes the record in place. */
      each(tx: Tx, record: T, key: K, state: S): void;
      /** Runs in the transaction that ends the job. */
      done?(tx: Tx, state: S): void;
    },
  ): Job<S>;
}

declare module "linkstead" {
  /** A request of `fetch`, as the outside service would get it. */
  export interface StandInRequest {
    url: string;
    method: string;
    /** By their names in lower case. */
    headers: Record<string, string>;
    body: string;
  }

  /** Answers in place of an outside service. With "unreachable", the `fetch` fails as without a connection. */
  export type StandIn = (request: StandInRequest) => { status: number; headers?: Record<string, string>; body?: string } | "unreachable";

  /** Declares the stand-in that answers `fetch` at an origin under `simulate`. Nothing else uses it. */
  export function standIn(origin: string, answer: StandIn): void;

  export interface RequestOptions {
    /** Whether the bot sends the request again after a lost reply. By default it does. */
    resend?: boolean;
  }

  export interface Bot {
    /** Sends one of the game's requests with options. */
    request<Q, A>(protocol: Protocol<Q, A>, message: Input<NoInfer<Q>>, options: RequestOptions): Promise<A>;
    /** Sends a request of the kit, such as "Shop.buy". */
    request<N extends keyof KitRequests>(name: N, message?: Input<KitRequests[N][0]>, options?: RequestOptions): Promise<KitRequests[N][1]>;
  }
}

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
  static parse(url: string | URL, base?: string | URL): URL | null;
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

/** Only the rules of a room have it. */
declare namespace WebAssembly {
  function instantiate(bytes: Uint8Array, imports?: object): Promise<{ instance: { readonly exports: Record<string, unknown> } }>;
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
    /** Returns the amount of an asset that a player, guild or escrow has. */
    balance(holder: Kit.Holder, asset: string): bigint;
    /** Returns a page of the amounts, ordered by asset. `after` is the `next` of the previous page. */
    balances(holder: Kit.Holder, after?: string): GoodsPage;
    /** The same for unique items. */
    items(holder: Kit.Holder, after?: string): GoodsPage;
    /** Returns a unique item and its holder, which is a sink once the item is spent. */
    item(item: bigint | number): { holder: Kit.Holder; goods: Goods } | undefined;
    /** Returns a page of a holder's changes, newest first. */
    history(holder: Kit.Holder, after?: string): Kit.ChangePage;
    /** Returns whether the game has an asset of this name. */
    hasAsset(asset: string): boolean;
    /** Creates goods. The ledger records `source`, such as "mine". To get the IDs of new items, use `post`. */
    grant(to: Kit.Holder, source: string, goods: Kit.GoodsList): void;
    /** Destroys goods, or throws INSUFFICIENT_FUNDS or ITEM_NOT_OWNED. */
    spend(from: Kit.Holder, sink: string, goods: Kit.GoodsList): void;
    /** Moves goods between players, guilds and escrows. */
    transfer(from: Kit.Holder, to: Kit.Holder, reason: string, goods: Kit.GoodsList): void;
    /** Makes all of these moves or none, and returns their goods. Each unique item is listed with its ID. */
    post(reason: string, moves: readonly Kit.Move[], reference?: string): Goods[];
    /** Sets the game's text of a unique item. */
    setItemData(holder: Kit.Holder, item: bigint | number, data: string): void;
  };
  readonly shop: {
    /** Returns a page of the offers that are on sale for a player. */
    offers(player: string, after?: string): Kit.OfferPage;
    /** Sells an offer once if this is its price, and returns the goods. */
    buy(player: string, offer: string, price: Kit.GoodsList): Goods[];
  };
  readonly trades: {
    /** Returns a page of a player's open trades. */
    list(player: string, after?: string): Kit.TradePage;
    /** Opens an empty trade, or returns the open trade of the two. */
    begin(player: string, other: string): Kit.Trade;
    /** Replaces the player's goods, and withdraws both confirmations. */
    put(player: string, trade: bigint | number, goods: Kit.GoodsList): Kit.Trade;
    /** The second confirmation of a revision exchanges the goods, and returns `true`. */
    confirm(player: string, trade: bigint | number, revision: number): boolean;
    /** Ends a trade, and gives both sides their goods back. */
    cancel(player: string, trade: bigint | number): void;
  };
  readonly rewards: {
    /** Pays assets, energy and draws, and mails what does not fit. The ledger records `reference`, such as a match's ID. */
    pay(player: string, source: string, goods: Amounts, reference?: string): Paid;
    /** The same for a hook or a job, which a refusal would stall. Returns false for a banned or unknown player, or a full inbox. */
    payIfPossible(player: string, source: string, goods: Amounts, reference?: string): boolean;
  };
  readonly loot: {
    /** Draws from a loot table without a price, and pays the drops. */
    draw(player: string, table: string, count: number): Drawn;
    /** The same for a price. */
    drawFor(player: string, table: string, count: number, price: Amounts): Drawn;
    /** Returns a player's odds at a table that is open to them. */
    odds(player: string, table: string): Kit.LootOdds;
  };
  readonly purchases: {
    /** Returns a page of a player's purchases at stores, newest first. */
    list(player: string, after?: string): Kit.PurchasePage;
    /** Returns the purchase with a store's transaction ID. */
    find(store: string, transaction: string): Purchase | undefined;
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
    /** Returns a page of the quests that are open for the player, or of those in one group. */
    list(player: string, group?: string, after?: string): Kit.QuestPage;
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
    /** Returns the player's points. A season is its start time; unless it is set, the latest. */
    points(board: string, player: string, season?: bigint | number): bigint | undefined;
    /** Deletes the player's points. */
    reset(board: string, player: string, season?: bigint | number): void;
    /** Takes the player out of the ranking and its rewards, and ignores further scores of this season. */
    remove(board: string, player: string, season?: bigint | number): void;
    /** Undoes `remove`. */
    restore(board: string, player: string, season?: bigint | number): void;
    /** Returns a page from the top down. It scans stored scores, so it lacks those of this transaction. */
    top(board: string, range?: Kit.BoardRange): Kit.Standings;
    /** The same for a player's entry, with up to `neighbours` entries on each side. */
    around(board: string, player: string, neighbours: number, season?: bigint | number): Kit.Standings;
    /** Ranks up to 5,001 players against each other, exactly and across brackets. */
    among(board: string, players: readonly string[], range?: Kit.BoardRange): Kit.Standings;
  };
  readonly seasons: {
    /** Returns the season that has started last, with its end, its fee and whether the player has joined. */
    latest(board: string, player: string): Kit.SeasonInfo;
    /** Takes the fee of the open season and assigns a bracket, unless the player has joined. */
    join(board: string, player: string): Kit.SeasonInfo;
  };
  readonly segments: {
    /** Returns whether a player is in a segment or a variant. */
    includes(player: string, audience: string): boolean;
    /** Returns a player's variant of an experiment. */
    variant(player: string, experiment: string): string | undefined;
  };
  readonly mail: {
    /** Returns the letter's ID. */
    send(players: readonly string[], letter: Letter): bigint;
    /** Withdraws a letter to everyone. Claimed goods stay granted. */
    recall(letter: bigint | number): void;
    /** Removes a letter from one inbox, even with unclaimed goods. */
    recallFrom(player: string, letter: bigint | number): void;
    /** Sends a letter to all present players, and with `includesLater` also to those who sign up before it expires. */
    sendToEveryone(letter: Letter, includesLater?: boolean): bigint;
    /** Returns a page of a player's letters, newest first. */
    inbox(player: string, after?: string): Kit.Inbox;
    /** Marks a letter as read. */
    markRead(player: string, letter: bigint | number): void;
    /** Grants a letter's attachments, and returns them. */
    claim(player: string, letter: bigint | number): Attachment[];
    /** Removes a letter from an inbox, unless it has unclaimed goods. */
    remove(player: string, letter: bigint | number): void;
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
    /** Ends a block. */
    unblock(player: string, other: string): void;
    /** Removes the request of `other`. */
    decline(player: string, other: string): void;
    /** Returns a page of one of a player's lists. */
    list(player: string, list: "friends" | "incoming" | "outgoing" | "blocked", after?: string): Kit.FriendPage;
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
    /** Returns a player's guild, rank, invitations and applications. */
    own(player: string): Kit.OwnGuild;
    /** Scans for the guilds whose names begin with a text. */
    search(prefix: string, after?: string): Kit.GuildPage;
    /** Returns a page of the members, with their names and ranks. */
    members(guild: bigint | number, after?: string): Kit.GuildMemberPage;
    /** The same for the players who have applied. */
    applicants(guild: bigint | number, after?: string): Kit.GuildMemberPage;
    /** The same for the players who are barred. */
    barred(guild: bigint | number, after?: string): Kit.GuildMemberPage;
    /** Joins a guild that is open or has invited the player, and otherwise applies. Returns whether the player is a member. */
    join(player: string, guild: bigint | number): boolean;
    /** Withdraws an application, or declines an invitation. */
    decline(player: string, guild: bigint | number): void;
    /** Invites `other`. In this and the following functions, the rank of `player` must permit it. */
    invite(player: string, other: string): void;
    /** Makes an applicant a member. */
    approve(player: string, other: string): void;
    /** Removes the application or invitation of `other`. */
    reject(player: string, other: string): void;
    /** Removes a member of a lower rank. */
    kick(player: string, other: string): void;
    /** Keeps `other` out of the guild. A guild can bar up to `game.kit.guilds.barred_max` players. */
    bar(player: string, other: string): void;
    /** Lifts a bar. */
    unbar(player: string, other: string): void;
    /** Changes the name, the description or the access: 0 is open, 1 by application, and 2 by invitation. */
    edit(player: string, changes: Input<Kit.EditGuild>): Guild;
    /** Replaces the ranks, lowest first. */
    setRanks(player: string, ranks: readonly Input<Kit.GuildRank>[]): void;
    /** Gives a member the rank with this `id`. */
    assignRank(player: string, other: string, rankId: number): void;
    /** Makes another member the leader. */
    transfer(player: string, other: string): void;
    /** Ends the guild. Its goods stay with the holder `{ guild }` until the game moves them. */
    disband(player: string): void;
  };
  readonly parties: {
    /** Returns a party by its ID. */
    get(party: bigint | number): Kit.Party | undefined;
    /** Returns the ID of a player's party. */
    partyOf(player: string): bigint | undefined;
    /** Returns a party's members, the leader first. */
    accounts(party: bigint | number): string[];
    /** Returns a player's party and invitations. */
    own(player: string): Kit.OwnParty;
    /** Creates a party that this player leads, and returns its ID. */
    create(player: string): bigint;
    /** Invites `other` to the party that the player leads. */
    invite(player: string, other: string): void;
    /** Accepts an invitation. */
    join(player: string, party: bigint | number): void;
    /** Removes an invitation. */
    decline(player: string, party: bigint | number): void;
    /** Takes a player out of their party. */
    leave(player: string): void;
    /** Removes a member from the party that the player leads. */
    kick(player: string, other: string): void;
    /** Makes another member the leader. */
    transfer(player: string, other: string): void;
    /** Starts a ready check. With a queue, the party enters it once all are ready. */
    startCheck(player: string, queue?: string): void;
    /** Answers the ready check. */
    setReady(player: string, isReady: boolean): void;
  };
  readonly chat: {
    /** Posts a line of the game itself to a room, guild or party. Its `account` and `name` are empty. */
    announce(to: Kit.Audience, text: string): Kit.LineId;
    /** Posts a line as a player, who must be in the conversation. Mutes and the hook `filter` apply. */
    send(player: string, to: Kit.Audience, text: string): Kit.LineId;
    /** Returns lines of a conversation that the player is in; without a range, the latest. */
    history(player: string, conversation: Kit.Audience, range?: Kit.LineRange): Kit.ChatHistory;
    /** Returns a page of a player's conversations, with their unread lines. */
    conversations(player: string, after?: string): Kit.ConversationPage;
    /** Makes a player a member of a room, also in later sessions. */
    joinRoom(player: string, room: string): Conversation;
    /** Takes a player out of a room. */
    leave(player: string, conversation: Kit.Audience): void;
    /** Deletes a line for all its readers. The conversation and the number are as `reader` sees them. */
    removeLine(reader: string, conversation: Kit.Audience, line: bigint | number): void;
    /** Refuses a player's lines for milliseconds, or a time such as "1h". The player can read the reason. */
    mute(player: string, length: number | string, reason: string): void;
    /** Ends a mute. */
    unmute(player: string): void;
    /** Returns the mute that applies now. */
    muted(player: string): Kit.Mute | undefined;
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
    /** Returns the ban that applies now. A permanent one has no `untilMs`. */
    ban(player: string): { reason: string; untilMs?: bigint } | undefined;
    /** Returns a profile with the times of its creation and of a pending erasure. */
    own(player: string): Kit.OwnProfile;
    /** Creates a profile for an account that has not logged in, and returns whether it is new. */
    create(player: string): boolean;
    /** Scans for the players whose names begin with a text. */
    search(prefix: string, after?: string): Kit.ProfilePage;
  };
  readonly accounts: {
    /** Returns an account's identities, devices and last logins. They are personal data. */
    details(player: string): Kit.AccountDetails;
    /** Returns the account of an identity. The subject of "password" is the login name in lower case. */
    find(method: string, subject: string): string | undefined;
    /** Links the identity of an identity provider without a credential, as when players are imported. */
    link(player: string, method: string, subject: string): void;
    /** Removes an identity, unless it is the last. */
    unlink(player: string, method: string): void;
    /** Revokes a device's refresh token. */
    revokeDevice(player: string, device: number): void;
  };
  readonly privacy: {
    /** Schedules a player's erasure for the end of the grace period. */
    requestErasure(player: string): void;
    /** Cancels a pending erasure. */
    cancelErasure(player: string): void;
    /** Begins the erasure without a grace period. It cannot be undone. */
    eraseNow(player: string): void;
  };
  readonly saves: {
    /** Returns a player's slots. */
    list(player: string): SaveSlot[];
    /** Returns a slot with its data. `slot` is absent if it does not exist. */
    read(player: string, name: string): Kit.Save;
    /** Writes a slot whatever its version, even if it is read-only. It runs no hook. */
    write(player: string, name: string, data: Uint8Array): SaveSlot;
    /** Removes a slot in the same way, and returns whether it existed. */
    remove(player: string, name: string): boolean;
    /** Sets whether clients are refused when they write or remove a slot. */
    setReadOnly(player: string, name: string, isReadOnly: boolean): void;
    /** Sets who can read a slot: 0 is its owner, 1 also the friends, and 2 all players. */
    setVisibility(player: string, name: string, visibility: 0 | 1 | 2): void;
  };
  readonly analytics: {
    /** Records an event with an object of properties. */
    emit(player: string, name: string, properties: unknown): void;
    /** Returns the `player` of an account's events. */
    playerId(player: string): string | undefined;
  };
  readonly push: {
    /** Notifies an offline player. It replaces an unsent notification with the same key. */
    send(player: string, key: string, notification: Notification): void;
    /** The same at a later time. */
    schedule(player: string, key: string, time: number, notification: Notification): void;
    /** Removes an unsent notification. */
    cancel(player: string, key: string): void;
    /** Returns a player's devices, without their tokens. */
    devices(player: string): Kit.PushDevices;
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

export namespace Kit {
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

export interface TradePage {
  trades: Trade[];
  /** Empty after the last page. */
  next: string;
}

export interface Trade {
  id: bigint;
  /** Two sides, the first of which has opened the trade. */
  sides: TradeSide[];
  /** Grows with each change of the goods. */
  revision: number;
  expiresMs: bigint;
}

export interface TradeSide {
  account: string;
  /** Held in escrow. */
  goods: Goods[];
  isConfirmed: boolean;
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

export interface Standings {
  /** Consecutive, and best first. */
  entries: Standing[];
  /** The most by which these ranks differ from the true ones; 0 if they are exact. */
  rankError: bigint;
  /** The ranked players of all pages. */
  total: bigint;
  /** Empty after the last page. That of `around` continues with `top`. */
  next: string;
  season: bigint;
  /** From 1; 0 without brackets. */
  bracket: number;
}

export interface Standing {
  /** From 1. Of equal points, the earlier ranks higher. */
  rank: bigint;
  account: string;
  name: string;
  points: bigint;
  achievedMs: bigint;
}

/** A board's latest season, as one player sees it. */
export interface SeasonInfo {
  /** 0 before the first season. */
  season: bigint;
  endsMs: bigint;
  isOpen: boolean;
  /** The start of the season before; 0 if there is none. */
  previous: bigint;
  /** The start of the next season; 0 if there is none. */
  next: bigint;
  fee: Goods[];
  /** 0 without brackets. */
  bracketSize: number;
  rewards: SeasonReward[];
  hasJoined: boolean;
  /** The player's bracket, from 1; otherwise 0. */
  bracket: number;
}

/** The letter for the ranks after those of the previous reward. */
export interface SeasonReward {
  lastRank: bigint;
  /** Here and in the body, the winner's rank replaces `{rank}`. */
  subject: string;
  body: string;
  attachments: Attachment[];
}

/** Goods that the game grants when the mail is claimed. */
export interface Attachment {
  /** A name that the game defines, such as "coins". */
  kind: string;
  amount: bigint;
  /** Further details in a format of the game. */
  data: string;
}

export interface Save {
  /** Absent if the slot does not exist, or the player may not read it. */
  slot?: SaveSlot;
  data: Uint8Array;
}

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

export interface QuestPage {
  /** Ordered by id. */
  quests: Quest[];
  /** Empty after the last page. */
  next: string;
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

export interface PushDevices {
  /** The latest registration is last. */
  devices: PushDevice[];
}

export interface PushDevice {
  device: string;
  /** The time of its last registration, in Unix milliseconds. */
  registeredMs: bigint;
}

export interface PurchasePage {
  /** Newest first. */
  purchases: Purchase[];
  /** Empty after the last page. */
  next: string;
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

export interface ProfilePage {
  profiles: Profile[];
  /** Empty after the last page. */
  next: string;
}

/** The data of a player that all players can see. */
export interface Profile {
  account: string;
  name: string;
  /** Set by the game, for example to JSON with an avatar and a level. */
  data: string;
}

export interface Party {
  id: bigint;
  /** The leader's account ID. */
  leader: string;
  members: PartyMember[];
  state: number;
  /** The queue that the ready check named. */
  queue: string;
  checkUntilMs: bigint;
}

export interface PartyMember {
  account: string;
  name: string;
  isReady: boolean;
}

/** The player's own profile. */
export interface OwnProfile {
  account: string;
  name: string;
  data: string;
  createdMs: bigint;
  /** When the account will be erased; 0 if no erasure is pending. */
  erasureMs: bigint;
}

export interface OwnParty {
  /** Absent if the player is in no party. */
  party?: Party;
  invitations: PartyInvited[];
}

export interface PartyInvited {
  id: bigint;
  leader?: Profile;
}

export interface OwnGuild {
  /** Absent if the player is in no guild. */
  guild?: Guild;
  rank: number;
  invitations: Guild[];
  applications: Guild[];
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

export interface OfferPage {
  /** Ordered by id. */
  offers: Offer[];
  /** Empty after the last page. */
  next: string;
}

export interface Offer {
  id: string;
  goods: Goods[];
  /** Currencies and stackable items; empty for a gift. */
  price: Goods[];
  /** The start of the sale. A later start resets the players' counts. */
  fromMs: bigint;
  /** The end of the sale; 0 for none. */
  untilMs: bigint;
  /** Purchases per player; 0 for no limit. */
  limit: number;
  /** The player's purchases so far, if there is a limit. */
  bought: number;
  /** The segment or the EXPERIMENT/VARIANT that gets the offer; empty for all. Clients do not receive it. */
  audience: string;
}

export interface Mute {
  /** 0 if the player is not muted. */
  untilMs: bigint;
  reason: string;
}

export interface LootOdds {
  chances: LootChance[];
  /** The price of one draw; empty if clients cannot buy draws. */
  price: Goods[];
  /** Changes with the table's entries, weights and rules. */
  revision: number;
  /** The end of the sale; 0 for none. */
  untilMs: bigint;
}

/** One entry of a table, or of a table inside it. */
export interface LootChance {
  /** The ids of the entries that lead to it, and its own, such as "rare/moon". */
  path: string;
  goods: Goods[];
  /** The probability from 0 to 1 that the player's next roll of each table on the path gives this entry. */
  chance: number;
  /** The same from the weights alone, without pity and earlier draws. */
  baseChance: number;
  /** 0 for an entry that its table gives in every draw. */
  weight: number;
  /** The rolls of its table in one draw of that table. */
  rolls: number;
  /** The entry is due at the latest in this many rolls of its table; 0 without pity. */
  rollsUntilPity: number;
}

export interface LineId {
  conversation?: Conversation;
  number: bigint;
}

export interface Conversation {
  kind: number;
  /** The room's name, or the other player's account ID. For a guild or party, empty means the player's own. */
  id: string;
}

export interface Inbox {
  /** Newest first. */
  letters: Letter[];
  /** Empty after the last page. */
  next: string;
  /** Of all pages. */
  unread: number;
}

export interface Letter {
  id: bigint;
  /** A name to display, such as "Support". */
  sender: string;
  subject: string;
  body: string;
  attachments: Attachment[];
  sentMs: bigint;
  expiresMs: bigint;
  isRead: boolean;
  isClaimed: boolean;
}

export interface GuildPage {
  guilds: Guild[];
  /** Empty after the last page. */
  next: string;
}

export interface GuildMemberPage {
  members: GuildMember[];
  /** Empty after the last page. */
  next: string;
}

export interface GuildMember {
  account: string;
  name: string;
  rank: number;
  /** When the player joined, applied or was barred. */
  sinceMs: bigint;
}

export interface FriendPage {
  /** Ordered by account ID. */
  friends: Friend[];
  /** Empty after the last page. */
  next: string;
  total: number;
}

export interface Friend {
  account: string;
  name: string;
  /** Always false unless the two are friends. */
  isOnline: boolean;
  sinceMs: bigint;
}

/** Changes the fields that are set. */
export interface EditGuild {
  name?: string;
  description?: string;
  access?: number;
}

export interface ConversationPage {
  conversations: ConversationSummary[];
  /** Empty after the last page. */
  next: string;
}

export interface ConversationSummary {
  conversation?: Conversation;
  /** The name of the room or of the other player. */
  name: string;
  lastNumber: bigint;
  readNumber: bigint;
  unread: number;
}

export interface ChatHistory {
  /** Oldest first. */
  lines: ChatLine[];
  /** Whether more lines follow in the direction of the request. */
  hasMore: boolean;
}

export interface ChatLine {
  /** The lines of a conversation are numbered 1, 2, 3 and so on, without gaps. */
  number: bigint;
  account: string;
  name: string;
  text: string;
  sentMs: bigint;
  /** A deleted line keeps only its number and time. */
  isDeleted: boolean;
}

export interface ChangePage {
  /** Newest first. */
  changes: Change[];
  /** Empty after the last page. */
  next: string;
}

/** One change of one balance. */
export interface Change {
  /** A holder's changes are numbered 1, 2, 3 and so on. */
  number: bigint;
  /** The same for all changes of one ledger entry. */
  entry: bigint;
  asset: string;
  item: bigint;
  /** Negative if the holder has paid. */
  amount: bigint;
  /** The balance after the change. */
  balance: bigint;
  /** The other holder, such as "source:quests" or "player:" and an account ID. */
  counterpart: string;
  reason: string;
  reference: string;
  atMs: bigint;
}

export interface AccountDetails {
  identities: Identity[];
  devices: Device[];
  /** Oldest first. */
  logins: PastLogin[];
  /** The address of an unconfirmed `Passwords.change_email`. */
  newEmail: string;
}

export interface PastLogin {
  atMs: bigint;
  method: string;
  address: string;
  clientVersion: string;
}

/** A client that holds a refresh token. */
export interface Device {
  id: number;
  label: string;
  /** The method of its first login. */
  method: string;
  usedMs: bigint;
}

/** One way to log in to an account. */
export interface Identity {
  /** "guest", "password" or the name of a verifier, such as "google". */
  method: string;
  /** The login name, the email address or the verifier's user ID; empty for a guest. */
  subject: string;
  /** Whether the player has proven that the email address is theirs. */
  isVerified: boolean;
}
}
}

declare module "linkstead" {
/** The request and the reply of each request of the kit. */
export interface KitRequests {
  "Profiles.mine": [Empty, KitRequests.OwnProfile];
  "Profiles.get": [KitRequests.PlayerId, KitRequests.Profile];
  "Profiles.find": [KitRequests.DisplayName, KitRequests.Profile];
  "Profiles.search": [KitRequests.NameSearch, KitRequests.ProfilePage];
  "Profiles.rename": [KitRequests.DisplayName, KitRequests.Profile];
  "Privacy.export_data": [Empty, KitRequests.ExportPiece];
  "Privacy.export_more": [KitRequests.ExportOffset, KitRequests.ExportPiece];
  "Privacy.request_erasure": [Empty, KitRequests.OwnProfile];
  "Privacy.cancel_erasure": [Empty, Empty];
  "Accounts.mine": [Empty, KitRequests.AccountDetails];
  "Accounts.link": [KitRequests.LinkIdentity, Empty];
  "Accounts.unlink": [KitRequests.LoginMethod, Empty];
  "Accounts.revoke_device": [KitRequests.DeviceId, Empty];
  "Accounts.prove": [KitRequests.IdentityProof, Empty];
  "Accounts.revoke_authorization": [KitRequests.IdentityProof, Empty];
  "Passwords.change": [KitRequests.ChangePassword, Empty];
  "Passwords.send_verification": [Empty, Empty];
  "Passwords.verify_email": [KitRequests.VerificationCode, Empty];
  "Passwords.change_email": [KitRequests.ChangeEmail, Empty];
  "Passwords.confirm_email": [KitRequests.VerificationCode, Empty];
  "Friends.list": [KitRequests.ListFriends, KitRequests.FriendPage];
  "Friends.request": [KitRequests.PlayerId, KitRequests.FriendRequestResult];
  "Friends.accept": [KitRequests.PlayerId, Empty];
  "Friends.decline": [KitRequests.PlayerId, Empty];
  "Friends.remove": [KitRequests.PlayerId, Empty];
  "Friends.block": [KitRequests.PlayerId, Empty];
  "Friends.unblock": [KitRequests.PlayerId, Empty];
  "Guilds.mine": [Empty, KitRequests.OwnGuild];
  "Guilds.get": [KitRequests.GuildId, KitRequests.Guild];
  "Guilds.members": [KitRequests.Paging, KitRequests.GuildMemberPage];
  "Guilds.applicants": [KitRequests.Paging, KitRequests.GuildMemberPage];
  "Guilds.barred": [KitRequests.Paging, KitRequests.GuildMemberPage];
  "Guilds.search": [KitRequests.NameSearch, KitRequests.GuildPage];
  "Guilds.found": [KitRequests.FoundGuild, KitRequests.Guild];
  "Guilds.edit": [KitRequests.EditGuild, KitRequests.Guild];
  "Guilds.set_ranks": [KitRequests.GuildRanks, Empty];
  "Guilds.join": [KitRequests.GuildId, KitRequests.JoinResult];
  "Guilds.decline": [KitRequests.GuildId, Empty];
  "Guilds.invite": [KitRequests.PlayerId, Empty];
  "Guilds.approve": [KitRequests.PlayerId, Empty];
  "Guilds.reject": [KitRequests.PlayerId, Empty];
  "Guilds.kick": [KitRequests.PlayerId, Empty];
  "Guilds.bar": [KitRequests.PlayerId, Empty];
  "Guilds.unbar": [KitRequests.PlayerId, Empty];
  "Guilds.transfer": [KitRequests.PlayerId, Empty];
  "Guilds.assign_rank": [KitRequests.AssignRank, Empty];
  "Guilds.leave": [Empty, Empty];
  "Guilds.disband": [Empty, Empty];
  "Parties.mine": [Empty, KitRequests.OwnParty];
  "Parties.create": [Empty, KitRequests.PartyId];
  "Parties.invite": [KitRequests.PlayerId, Empty];
  "Parties.kick": [KitRequests.PlayerId, Empty];
  "Parties.transfer": [KitRequests.PlayerId, Empty];
  "Parties.join": [KitRequests.PartyId, Empty];
  "Parties.decline": [KitRequests.PartyId, Empty];
  "Parties.leave": [Empty, Empty];
  "Parties.start_check": [KitRequests.ReadyCheck, Empty];
  "Parties.set_ready": [KitRequests.Readiness, Empty];
  "Chat.conversations": [KitRequests.Paging, KitRequests.ConversationPage];
  "Chat.history": [KitRequests.ReadHistory, KitRequests.ChatHistory];
  "Chat.muted": [Empty, KitRequests.Mute];
  "Chat.send": [KitRequests.SendLine, KitRequests.LineId];
  "Chat.mark_read": [KitRequests.LineId, Empty];
  "Chat.join_room": [KitRequests.DisplayName, KitRequests.Conversation];
  "Chat.leave": [KitRequests.Conversation, Empty];
  "Chat.delete_line": [KitRequests.LineId, Empty];
  "Chat.report": [KitRequests.ReportLine, Empty];
  "Mail.inbox": [KitRequests.Paging, KitRequests.Inbox];
  "Mail.mark_read": [KitRequests.LetterId, Empty];
  "Mail.claim": [KitRequests.LetterId, KitRequests.Claimed];
  "Mail.remove": [KitRequests.LetterId, Empty];
  "Saves.list": [KitRequests.ListSaves, KitRequests.SaveSlots];
  "Saves.read": [KitRequests.ReadSave, KitRequests.Save];
  "Saves.write": [KitRequests.WriteSave, KitRequests.SaveSlot];
  "Saves.remove": [KitRequests.RemoveSave, Empty];
  "Leaderboards.top": [KitRequests.ReadBoard, KitRequests.Standings];
  "Leaderboards.around": [KitRequests.ReadAround, KitRequests.Standings];
  "Leaderboards.friends": [KitRequests.ReadBoard, KitRequests.Standings];
  "Leaderboards.guild": [KitRequests.ReadBoard, KitRequests.Standings];
  "Quests.list": [KitRequests.ListQuests, KitRequests.QuestPage];
  "Quests.claim": [KitRequests.ClaimQuest, KitRequests.Paid];
  "Quests.check_in": [Empty, Empty];
  "Loot.odds": [KitRequests.LootTableId, KitRequests.LootOdds];
  "Loot.buy": [KitRequests.BuyDraws, KitRequests.Drawn];
  "Energy.levels": [Empty, KitRequests.EnergyLevels];
  "Energy.refill": [KitRequests.RefillEnergy, KitRequests.EnergyLevel];
  "Trades.list": [KitRequests.Paging, KitRequests.TradePage];
  "Trades.begin": [KitRequests.PlayerId, KitRequests.Trade];
  "Trades.put": [KitRequests.PutGoods, KitRequests.Trade];
  "Trades.confirm": [KitRequests.ConfirmTrade, KitRequests.ConfirmResult];
  "Trades.cancel": [KitRequests.TradeId, Empty];
  "Wallet.balances": [KitRequests.Paging, KitRequests.GoodsPage];
  "Wallet.items": [KitRequests.Paging, KitRequests.GoodsPage];
  "Wallet.history": [KitRequests.Paging, KitRequests.ChangePage];
  "Shop.live_offers": [KitRequests.Paging, KitRequests.OfferPage];
  "Shop.offers": [KitRequests.Paging, KitRequests.OfferPage];
  "Shop.buy": [KitRequests.Buy, KitRequests.Bought];
  "Purchases.account_token": [Empty, KitRequests.AccountToken];
  "Purchases.redeem": [KitRequests.Receipt, KitRequests.Redeemed];
  "Purchases.list": [KitRequests.Paging, KitRequests.PurchasePage];
  "Notifications.devices": [Empty, KitRequests.PushDevices];
  "Notifications.register": [KitRequests.PushRegistration, Empty];
  "Notifications.unregister": [KitRequests.PushDeviceName, Empty];
  "Matchmaking.status": [Empty, KitRequests.MatchmakingStatus];
  "Matchmaking.enter": [KitRequests.QueueName, Empty];
  "Matchmaking.leave": [Empty, KitRequests.MatchmakingStatus];
  "Matchmaking.open_lobby": [KitRequests.NewLobby, KitRequests.LobbyCode];
  "Matchmaking.lobbies": [KitRequests.QueueName, KitRequests.LobbyList];
  "Matchmaking.join_lobby": [KitRequests.LobbyCode, Empty];
  "Matchmaking.set_ready": [KitRequests.LobbyReady, Empty];
  "Matchmaking.start_lobby": [Empty, Empty];
  "Matchmaking.remove_from_lobby": [KitRequests.PlayerId, Empty];
  "Seasons.latest": [KitRequests.BoardName, KitRequests.SeasonInfo];
  "Seasons.join": [KitRequests.JoinSeason, KitRequests.SeasonInfo];
}

export namespace KitRequests {
/** A board's latest season, as one player sees it. */
export interface SeasonInfo {
  /** 0 before the first season. */
  season: bigint;
  endsMs: bigint;
  isOpen: boolean;
  /** The start of the season before; 0 if there is none. */
  previous: bigint;
  /** The start of the next season; 0 if there is none. */
  next: bigint;
  fee: Goods[];
  /** 0 without brackets. */
  bracketSize: number;
  rewards: SeasonReward[];
  hasJoined: boolean;
  /** The player's bracket, from 1; otherwise 0. */
  bracket: number;
}

/** The letter for the ranks after those of the previous reward. */
export interface SeasonReward {
  lastRank: bigint;
  /** Here and in the body, the winner's rank replaces `{rank}`. */
  subject: string;
  body: string;
  attachments: Attachment[];
}

/** Goods that the game grants when the mail is claimed. */
export interface Attachment {
  /** A name that the game defines, such as "coins". */
  kind: string;
  amount: bigint;
  /** Further details in a format of the game. */
  data: string;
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

/** Repeats the season and the fee that the player has seen. */
export interface JoinSeason {
  board: string;
  season: bigint;
  fee: Goods[];
}

export interface BoardName {
  board: string;
}

/** Selects one player. */
export interface PlayerId {
  /** The player's account ID. */
  account: string;
}

export interface LobbyReady {
  isReady: boolean;
}

export interface LobbyCode {
  /** Letter case, spaces and hyphens do not matter. */
  code: string;
}

export interface LobbyList {
  /** The oldest first. */
  lobbies: ListedLobby[];
}

export interface ListedLobby {
  code: string;
  leader?: Profile;
  players: number;
  playersMax: number;
  name: string;
  settings: Map<string, string>;
}

/** The data of a player that all players can see. */
export interface Profile {
  account: string;
  name: string;
  /** Set by the game, for example to JSON with an avatar and a level. */
  data: string;
}

/** Selects one of the game's queues. */
export interface QueueName {
  queue: string;
  /** Only for the view `lobbies`, which then lists the lobbies that have all of these. */
  settings: Map<string, string>;
}

export interface NewLobby {
  /** The queue whose sizes and teams the lobby has. */
  queue: string;
  /** Shows the lobby and its code to all players, in the view `lobbies`. */
  isListed: boolean;
  /** Up to 64 characters. */
  name: string;
  /** The game's own, such as a map: up to 16, of 512 bytes together. After a change, no member is ready. */
  settings: Map<string, string>;
}

/** A player's place in a queue, a lobby or a match. Without one, all fields are empty. */
export interface MatchmakingStatus {
  queue: string;
  /** Set while the player is in a lobby. */
  lobbyCode: string;
  /** Set while the player has a seat in a match. */
  matchId: bigint;
  /** The players of the party, the lobby or the match. The first player of a lobby leads it. */
  players: Profile[];
  /** The account IDs of the waiting players who are not connected. */
  absent: string[];
  playersMin: number;
  playersMax: number;
  /** In a lobby's match whose queue has `late_joins`, the code with which others can join it. */
  matchCode: string;
  /** The account IDs of the lobby's members who are ready. */
  ready: string[];
  /** This and the next two are those of the lobby, also during its match. */
  lobbyName: string;
  settings: Map<string, string>;
  isListed: boolean;
  /** In a lobby's match, the code with which its players return to that lobby afterwards. */
  rematchCode: string;
}

export interface PushDeviceName {
  device: string;
}

export interface PushRegistration {
  /** A name that this installation keeps, of 1 to 64 characters. Its new token replaces its old one. */
  device: string;
  /** The token from the push service. */
  token: string;
}

export interface PushDevices {
  /** The latest registration is last. */
  devices: PushDevice[];
}

export interface PushDevice {
  device: string;
  /** The time of its last registration, in Unix milliseconds. */
  registeredMs: bigint;
}

export interface PurchasePage {
  /** Newest first. */
  purchases: Purchase[];
  /** Empty after the last page. */
  next: string;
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

/** Selects one page of a list. */
export interface Paging {
  /** The `next` of the previous page; empty for the first. */
  after: string;
  /** The most entries to return; 0 for 50. */
  count: number;
}

export interface Redeemed {
  purchase?: Purchase;
  /** An earlier request has granted or reported the goods. */
  isRepeated: boolean;
  /** This request has moved the purchase from another account. */
  isRestored: boolean;
}

export interface Receipt {
  /** The name under which the game has added the store. */
  store: string;
  /** The store's product ID. */
  product: string;
  /** StoreKit's `jwsRepresentation`, Google Play's purchase token, or another store's proof. */
  proof: string;
  /** Moves a non-consumable from another account, if the game allows it. Set it only when the player asks to restore. */
  restore: boolean;
}

export interface AccountToken {
  /** A UUID for StoreKit's `appAccountToken` and Google Play's `obfuscatedAccountId`. */
  token: string;
}

export interface Bought {
  /** New unique items have their ids. */
  goods: Goods[];
}

export interface Buy {
  requestId: bigint;
  offer: string;
  /** The price that the player has seen. The purchase fails if it has changed. */
  price: Goods[];
  /** The goods that the player has seen, with their data. The purchase fails if they have changed. Empty accepts any. */
  goods: Goods[];
}

export interface OfferPage {
  /** Ordered by id. */
  offers: Offer[];
  /** Empty after the last page. */
  next: string;
}

export interface Offer {
  id: string;
  goods: Goods[];
  /** Currencies and stackable items; empty for a gift. */
  price: Goods[];
  /** The start of the sale. A later start resets the players' counts. */
  fromMs: bigint;
  /** The end of the sale; 0 for none. */
  untilMs: bigint;
  /** Purchases per player; 0 for no limit. */
  limit: number;
  /** The player's purchases so far, if there is a limit. */
  bought: number;
  /** The segment or the EXPERIMENT/VARIANT that gets the offer; empty for all. Clients do not receive it. */
  audience: string;
}

export interface ChangePage {
  /** Newest first. */
  changes: Change[];
  /** Empty after the last page. */
  next: string;
}

/** One change of one balance. */
export interface Change {
  /** A holder's changes are numbered 1, 2, 3 and so on. */
  number: bigint;
  /** The same for all changes of one ledger entry. */
  entry: bigint;
  asset: string;
  item: bigint;
  /** Negative if the holder has paid. */
  amount: bigint;
  /** The balance after the change. */
  balance: bigint;
  /** The other holder, such as "source:quests" or "player:" and an account ID. */
  counterpart: string;
  reason: string;
  reference: string;
  atMs: bigint;
}

export interface GoodsPage {
  goods: Goods[];
  /** Empty after the last page. */
  next: string;
}

export interface TradeId {
  id: bigint;
}

export interface ConfirmResult {
  /** False while the other player has not confirmed. */
  isCompleted: boolean;
}

export interface ConfirmTrade {
  requestId: bigint;
  id: bigint;
  /** The revision that the player has seen. */
  revision: number;
}

export interface Trade {
  id: bigint;
  /** Two sides, the first of which has opened the trade. */
  sides: TradeSide[];
  /** Grows with each change of the goods. */
  revision: number;
  expiresMs: bigint;
}

export interface TradeSide {
  account: string;
  /** Held in escrow. */
  goods: Goods[];
  isConfirmed: boolean;
}

/** Replaces the player's side of a trade. */
export interface PutGoods {
  id: bigint;
  goods: Goods[];
}

export interface TradePage {
  trades: Trade[];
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

export interface RefillEnergy {
  requestId: bigint;
  id: string;
  /** The `refill` and `refill_price` that the player has seen. The purchase fails if either has changed. */
  refill: number;
  price: Goods[];
}

export interface EnergyLevels {
  /** Ordered by id. */
  levels: EnergyLevel[];
}

export interface Drawn {
  /** The goods in the order in which they were drawn. */
  drops: Goods[];
  paid?: Paid;
}

export interface Paid {
  /** The goods that are now in the inventory. New unique items have their ids. */
  goods: Goods[];
  /** The goods that did not fit, and wait in letters. */
  mailed: Goods[];
}

export interface BuyDraws {
  requestId: bigint;
  table: string;
  count: number;
  /** The price of one draw and the revision that the player has seen. The purchase fails if either has changed. */
  price: Goods[];
  revision: number;
}

export interface LootOdds {
  chances: LootChance[];
  /** The price of one draw; empty if clients cannot buy draws. */
  price: Goods[];
  /** Changes with the table's entries, weights and rules. */
  revision: number;
  /** The end of the sale; 0 for none. */
  untilMs: bigint;
}

/** One entry of a table, or of a table inside it. */
export interface LootChance {
  /** The ids of the entries that lead to it, and its own, such as "rare/moon". */
  path: string;
  goods: Goods[];
  /** The probability from 0 to 1 that the player's next roll of each table on the path gives this entry. */
  chance: number;
  /** The same from the weights alone, without pity and earlier draws. */
  baseChance: number;
  /** 0 for an entry that its table gives in every draw. */
  weight: number;
  /** The rolls of its table in one draw of that table. */
  rolls: number;
  /** The entry is due at the latest in this many rolls of its table; 0 without pity. */
  rollsUntilPity: number;
}

export interface LootTableId {
  table: string;
}

export interface ClaimQuest {
  requestId: bigint;
  quest: string;
}

export interface QuestPage {
  /** Ordered by id. */
  quests: Quest[];
  /** Empty after the last page. */
  next: string;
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

export interface ListQuests {
  /** Empty for all groups. */
  group: string;
  page?: Paging;
}

export interface Standings {
  /** Consecutive, and best first. */
  entries: Standing[];
  /** The most by which these ranks differ from the true ones; 0 if they are exact. */
  rankError: bigint;
  /** The ranked players of all pages. */
  total: bigint;
  /** Empty after the last page. That of `around` continues with `top`. */
  next: string;
  season: bigint;
  /** From 1; 0 without brackets. */
  bracket: number;
}

export interface Standing {
  /** From 1. Of equal points, the earlier ranks higher. */
  rank: bigint;
  account: string;
  name: string;
  points: bigint;
  achievedMs: bigint;
}

/** Selects one page of a board. */
export interface ReadBoard {
  board: string;
  /** The start time of a season; 0 for the latest, and for a board without seasons. */
  season: bigint;
  /** Only for `top`. 0 selects the player's own bracket, or else the first. */
  bracket: number;
  page?: Paging;
}

/** Selects a player's entry and its neighbours. */
export interface ReadAround {
  board: string;
  /** The start time of a season; 0 for the latest, and for a board without seasons. */
  season: bigint;
  /** Empty for the sender. */
  account: string;
  /** The most entries on each side; 0 for the player's rank alone. */
  neighbours: number;
}

export interface RemoveSave {
  name: string;
  /** The version that this device has last read or written. */
  version: bigint;
}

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

export interface WriteSave {
  requestId: bigint;
  /** 1 to 64 ASCII letters, digits, underscores and hyphens. */
  name: string;
  /** The version that this device has last read or written; 0 creates the slot. */
  version: bigint;
  data: Uint8Array;
  /** Without it, a slot keeps its visibility, and a new one is for its owner only. */
  visibility?: number;
}

export interface Save {
  /** Absent if the slot does not exist, or the player may not read it. */
  slot?: SaveSlot;
  data: Uint8Array;
}

export interface ReadSave {
  /** Empty for the player's own slot. */
  account: string;
  name: string;
}

export interface SaveSlots {
  /** Ordered by name. */
  slots: SaveSlot[];
}

export interface ListSaves {
  /** Empty for the player's own slots. */
  account: string;
}

export interface LetterId {
  id: bigint;
}

export interface Claimed {
  attachments: Attachment[];
}

export interface Inbox {
  /** Newest first. */
  letters: Letter[];
  /** Empty after the last page. */
  next: string;
  /** Of all pages. */
  unread: number;
}

export interface Letter {
  id: bigint;
  /** A name to display, such as "Support". */
  sender: string;
  subject: string;
  body: string;
  attachments: Attachment[];
  sentMs: bigint;
  expiresMs: bigint;
  isRead: boolean;
  isClaimed: boolean;
}

export interface ReportLine {
  conversation?: Conversation;
  number: bigint;
  reason: string;
}

export interface Conversation {
  kind: number;
  /** The room's name, or the other player's account ID. For a guild or party, empty means the player's own. */
  id: string;
}

export interface LineId {
  conversation?: Conversation;
  number: bigint;
}

export interface DisplayName {
  name: string;
}

export interface SendLine {
  requestId: bigint;
  conversation?: Conversation;
  text: string;
}

export interface Mute {
  /** 0 if the player is not muted. */
  untilMs: bigint;
  reason: string;
}

export interface ChatHistory {
  /** Oldest first. */
  lines: ChatLine[];
  /** Whether more lines follow in the direction of the request. */
  hasMore: boolean;
}

export interface ChatLine {
  /** The lines of a conversation are numbered 1, 2, 3 and so on, without gaps. */
  number: bigint;
  account: string;
  name: string;
  text: string;
  sentMs: bigint;
  /** A deleted line keeps only its number and time. */
  isDeleted: boolean;
}

/** Selects the lines that follow `after`; without it, the latest ones below `before`. */
export interface ReadHistory {
  conversation?: Conversation;
  after?: bigint;
  /** 0 for the end of the conversation. */
  before: bigint;
  /** 0 for 50. */
  count: number;
}

export interface ConversationPage {
  conversations: ConversationSummary[];
  /** Empty after the last page. */
  next: string;
}

export interface ConversationSummary {
  conversation?: Conversation;
  /** The name of the room or of the other player. */
  name: string;
  lastNumber: bigint;
  readNumber: bigint;
  unread: number;
}

export interface Readiness {
  /** False ends the ready check, and takes the party out of its queue. */
  isReady: boolean;
}

/** Starts a ready check, in which the leader counts as ready. */
export interface ReadyCheck {
  /** The matchmaking queue that the party enters once all members are ready; may be empty. */
  queue: string;
}

export interface PartyId {
  id: bigint;
}

export interface OwnParty {
  /** Absent if the player is in no party. */
  party?: Party;
  invitations: PartyInvited[];
}

export interface PartyInvited {
  id: bigint;
  leader?: Profile;
}

export interface Party {
  id: bigint;
  /** The leader's account ID. */
  leader: string;
  members: PartyMember[];
  state: number;
  /** The queue that the ready check named. */
  queue: string;
  checkUntilMs: bigint;
}

export interface PartyMember {
  account: string;
  name: string;
  isReady: boolean;
}

export interface AssignRank {
  account: string;
  /** An index into the guild's ranks. */
  rank: number;
  /** Unless it is 0, the rank's id replaces the index, which an edit of the ranks may have changed. */
  rankId: number;
}

export interface GuildId {
  id: bigint;
}

export interface JoinResult {
  /** False if the player has only applied. */
  isMember: boolean;
}

/** Replaces the ranks. Members keep their rank wherever it moves; those of a removed rank get rank 0. */
export interface GuildRanks {
  ranks: GuildRank[];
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

/** Changes the fields that are set. */
export interface EditGuild {
  name?: string;
  description?: string;
  access?: number;
}

export interface FoundGuild {
  name: string;
  description: string;
  access: number;
}

export interface GuildPage {
  guilds: Guild[];
  /** Empty after the last page. */
  next: string;
}

/** Selects the names that begin with a text, in any case. */
export interface NameSearch {
  prefix: string;
  page?: Paging;
}

export interface GuildMemberPage {
  members: GuildMember[];
  /** Empty after the last page. */
  next: string;
}

export interface GuildMember {
  account: string;
  name: string;
  rank: number;
  /** When the player joined, applied or was barred. */
  sinceMs: bigint;
}

export interface OwnGuild {
  /** Absent if the player is in no guild. */
  guild?: Guild;
  rank: number;
  invitations: Guild[];
  applications: Guild[];
}

export interface FriendRequestResult {
  /** True if the other player had already sent a request, or was a friend. */
  isFriend: boolean;
}

export interface FriendPage {
  /** Ordered by account ID. */
  friends: Friend[];
  /** Empty after the last page. */
  next: string;
  total: number;
}

export interface Friend {
  account: string;
  name: string;
  /** Always false unless the two are friends. */
  isOnline: boolean;
  sinceMs: bigint;
}

export interface ListFriends {
  list: number;
  page?: Paging;
}

export interface VerificationCode {
  code: string;
}

export interface ChangeEmail {
  password: string;
  /** The new address, which receives a code for `Passwords.confirm_email`. */
  email: string;
}

export interface ChangePassword {
  oldPassword: string;
  newPassword: string;
}

/** A fresh credential for one of the account's identities. */
export interface IdentityProof {
  /** "password" or the name of a verifier. */
  method: string;
  /** The password, or the verifier's token. */
  secret: string;
  /** The nonce of an ID token. */
  code: string;
  /** Only for `Accounts.revoke_authorization`: the authorization code that came with the ID token. */
  authorizationCode: string;
  /** Only for `Accounts.prove`: the credential's name, if the verifier reads one. */
  name: string;
}

export interface DeviceId {
  id: number;
}

export interface LoginMethod {
  method: string;
}

/** Adds a way to log in. An account has at most one identity per method. */
export interface LinkIdentity {
  /** "password" or the name of a verifier. */
  method: string;
  /** For a password: the login name or email address. */
  name: string;
  /** The password, or the verifier's token. */
  secret: string;
  /** The nonce of an ID token. */
  code: string;
}

export interface AccountDetails {
  identities: Identity[];
  devices: Device[];
  /** Oldest first. */
  logins: PastLogin[];
  /** The address of an unconfirmed `Passwords.change_email`. */
  newEmail: string;
}

export interface PastLogin {
  atMs: bigint;
  method: string;
  address: string;
  clientVersion: string;
}

/** A client that holds a refresh token. */
export interface Device {
  id: number;
  label: string;
  /** The method of its first login. */
  method: string;
  usedMs: bigint;
}

/** One way to log in to an account. */
export interface Identity {
  /** "guest", "password" or the name of a verifier, such as "google". */
  method: string;
  /** The login name, the email address or the verifier's user ID; empty for a guest. */
  subject: string;
  /** Whether the player has proven that the email address is theirs. */
  isVerified: boolean;
}

/** The player's own profile. */
export interface OwnProfile {
  account: string;
  name: string;
  data: string;
  createdMs: bigint;
  /** When the account will be erased; 0 if no erasure is pending. */
  erasureMs: bigint;
}

/** A piece of the player's data. All pieces together are one JSON document. */
export interface ExportPiece {
  json: string;
  /** The offset for `export_more`; 0 after the last piece. */
  next: number;
}

/** Selects a further piece of this connection's last export. */
export interface ExportOffset {
  /** The `next` of the previous piece, or the offset of that piece to get it again. */
  offset: number;
}

export interface ProfilePage {
  profiles: Profile[];
  /** Empty after the last page. */
  next: string;
}
}
}
