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
