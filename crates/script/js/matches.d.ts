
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
