/**
 * The client of authoritative matches, on top of linkstead.js. No dependency, no build step.
 *
 * ```js
 * import { joinMatch } from "./match.js";
 * import { matches } from "./skirmish.js"; // written by `cargo run -p skirmish -- types js`
 *
 * const match = await joinMatch(client, matches.Skirmish);
 * match.on("state", ({ tick, entities }) => draw(entities));
 * const { code, reply } = await match.input({ fire: true });
 * const { summary } = await match.ended();
 * ```
 *
 * After a lost owner or connection, it joins again and resends the unanswered inputs, so each is applied once.
 *
 * Parts: 1 refusals and errors, 2 messages, 3 deltas, 4 tickets and results, 5 the match.
 */
import type { Client, Input, MessageType, Rpc } from "./linkstead.js";
/** @import { Client, Field, Input, MessageType, Replied, Rpc } from "./linkstead.js" */
/** The error codes of matches. They travel as game codes of the module that received the request. */
export declare const REFUSALS: Readonly<{
    NO_MATCH: {
        code: number;
        text: string;
    };
    QUEUED: {
        code: number;
        text: string;
    };
    STARTING: {
        code: number;
        text: string;
    };
    RECOVERING: {
        code: number;
        text: string;
    };
    ENDED: {
        code: number;
        text: string;
    };
    NO_RESULT: {
        code: number;
        text: string;
    };
    JOIN_TICKET_INVALID: {
        code: number;
        text: string;
    };
    JOIN_TICKET_EXPIRED: {
        code: number;
        text: string;
    };
    JOIN_TICKET_REPLAYED: {
        code: number;
        text: string;
    };
    MATCH_FULL: {
        code: number;
        text: string;
    };
    NOT_JOINED: {
        code: number;
        text: string;
    };
    SESSION_CLOSED: {
        code: number;
        text: string;
    };
    INPUT_QUEUE_FULL: {
        code: number;
        text: string;
    };
    INPUT_OUT_OF_ORDER: {
        code: number;
        text: string;
    };
    INPUT_CONFLICT: {
        code: number;
        text: string;
    };
    INPUT_TOO_OLD: {
        code: number;
        text: string;
    };
    INPUT_INVALID: {
        code: number;
        text: string;
    };
    NO_CAPACITY: {
        code: number;
        text: string;
    };
    REQUEST_CONFLICT: {
        code: number;
        text: string;
    };
    REQUEST_INVALID: {
        code: number;
        text: string;
    };
    PLAYER_BUSY: {
        code: number;
        text: string;
    };
}>;
export type MatchErrorKind = "refused" | "too_large" | "window_full" | "spectator" | "ended" | "left" | "replaced" | "inputs_lost" | "unreachable";
/**
 * | kind | meaning |
 * |---|---|
 * | `refused` | the match refused the request; `refusal` has the name |
 * | `too_large`, `window_full`, `spectator` | the input was not sent |
 * | `ended` | the match ended before the input's reply; `applied` specifies whether it applied the input |
 * | `left`, `replaced` | this client has left, or the connection has joined again with the same match type |
 * | `inputs_lost` | the new owner lacks inputs that were answered as predicted |
 * | `unreachable` | no join succeeded within `joinTimeoutMs`; `cause` is the latest failure |
 *
 * @typedef {"refused" | "too_large" | "window_full" | "spectator" | "ended" | "left" | "replaced" | "inputs_lost"
 *   | "unreachable"} MatchErrorKind
 */
/** An error of a match. Failures of the connection, the cluster or a message's encoding are a `LinksteadError`. */
export declare class MatchError extends Error {
    kind: MatchErrorKind;
    /** A key of {@link REFUSALS}, or empty. */
    refusal: string;
    /** For `ended`, whether the input used up its sequence number; otherwise undefined. */
    applied: boolean | undefined;
    /**
     * @param {MatchErrorKind} kind
     * @param {string} message
     * @param {{ refusal?: string, applied?: boolean, cause?: unknown }} [more]
     */
    constructor(kind: MatchErrorKind, message: string, { refusal, applied, cause }?: {
        refusal?: string;
        applied?: boolean;
        cause?: unknown;
    });
}
/** The largest input, in bytes. */
export declare const INPUT_BYTES_MAX = 1024;
/** The limit of the distance between the oldest and the newest unanswered input. */
export declare const INPUT_WINDOW = 64n;
export type MatchType<I = unknown, R = unknown, E = unknown, S = unknown> = {
    readonly name: string;
    readonly module: number;
    readonly input: MessageType<I> | null;
    readonly reply: MessageType<R> | null;
    readonly entity: MessageType<E> | null;
    readonly summary: MessageType<S> | null;
};
export type Ticket = {
    matchId: bigint;
    token: Uint8Array;
};
export type Participant = {
    seat: number;
    account: string;
    session: bigint;
    processed: bigint;
};
export type MatchResult<S> = {
    matchId: bigint;
    generation: bigint;
    epoch: bigint;
    tick: bigint;
    aborted: string;
    summary: S | null;
    players: Participant[];
};
export type EncodedResult = Omit<MatchResult<unknown>, "summary"> & {
    summary: Uint8Array;
};
export type State = {
    matchId: bigint;
    epoch: bigint;
    tick: bigint;
    age: bigint;
    predicted: boolean;
    changes: Uint8Array;
};
export type Applied = {
    tick: bigint;
    code: number;
    reply: Uint8Array;
    predicted: boolean;
};
export type Joined = {
    epoch: bigint;
    seat: number;
    spectator: boolean;
    session: bigint;
    processed: bigint;
    tick: bigint;
    tickRate: number;
};
/** The messages of the protocol, for tests and tools. */
export declare const MESSAGES: Readonly<{
    TicketRequest: MessageType<Record<string, unknown>>;
    /** @type {MessageType<Ticket>} */
    Ticket: MessageType<Ticket>;
    Join: MessageType<Record<string, unknown>>;
    /** @type {MessageType<Joined>} */
    Joined: MessageType<Joined>;
    Input: MessageType<Record<string, unknown>>;
    /** @type {MessageType<Applied>} */
    Applied: MessageType<Applied>;
    Ack: MessageType<Record<string, unknown>>;
    Leave: MessageType<Record<string, unknown>>;
    ResultRequest: MessageType<Record<string, unknown>>;
    /** @type {MessageType<State>} */
    State: MessageType<State>;
    /** @type {MessageType<{ matchId: bigint, epoch: bigint }>} */
    Moved: MessageType<{
        matchId: bigint;
        epoch: bigint;
    }>;
    /** @type {MessageType<EncodedResult>} */
    MatchResult: MessageType<EncodedResult>;
    Participant: MessageType<Record<string, unknown>>;
}>;
/** Returns the protocols of the match type with this module id, for tests and tools. @param {number} module */
export declare function protocolsOf(module: number): {
    ticket: {
        name: string;
        module: number;
        protocol: number;
        request: MessageType<Record<string, unknown>>;
        reply: MessageType<Ticket>;
    };
    join: {
        name: string;
        module: number;
        protocol: number;
        request: MessageType<Record<string, unknown>>;
        reply: MessageType<Joined>;
    };
    input: {
        name: string;
        module: number;
        protocol: number;
        request: MessageType<Record<string, unknown>>;
        reply: MessageType<Applied>;
    };
    ack: {
        name: string;
        module: number;
        protocol: number;
        notify: MessageType<Record<string, unknown>>;
    };
    leave: {
        name: string;
        module: number;
        protocol: number;
        request: MessageType<Record<string, unknown>>;
        reply: MessageType<Record<string, unknown>>;
    };
    result: {
        name: string;
        module: number;
        protocol: number;
        request: MessageType<Record<string, unknown>>;
        reply: MessageType<EncodedResult>;
    };
    State: {
        name: string;
        module: number;
        protocol: number;
        push: MessageType<State>;
    };
    Moved: {
        name: string;
        module: number;
        protocol: number;
        push: MessageType<{
            matchId: bigint;
            epoch: bigint;
        }>;
    };
    Ended: {
        name: string;
        module: number;
        protocol: number;
        push: MessageType<EncodedResult>;
    };
};
/**
 * Returns the entities after a delta, or null if it is malformed or does not fit the baseline, which stays unchanged.
 * The format is in docs/reference/wire.md.
 * @param {ReadonlyMap<number, Uint8Array>} baseline
 * @param {Uint8Array} delta
 */
export declare function applyDelta(baseline: ReadonlyMap<number, Uint8Array>, delta: Uint8Array): Map<number, Uint8Array<ArrayBufferLike>> | null;
/**
 * Requests a ticket; without `matchId`, for the account's current match. Waits while the account is queued or the
 * match is starting, until `signal` aborts. A join with a newer ticket closes the seat's older input session.
 * @param {Client} client
 * @param {{ module: number }} type
 * @param {{ matchId?: bigint, signal?: AbortSignal }} [options]
 * @returns {Promise<Ticket>}
 */
export declare function matchTicket(client: Client, { module }: {
    module: number;
}, { matchId, signal }?: {
    matchId?: bigint;
    signal?: AbortSignal;
}): Promise<Ticket>;
/**
 * Requests the result of a match. The refusal is `NO_RESULT` while it runs.
 * @template I, R, E, S
 * @param {Client} client
 * @param {MatchType<I, R, E, S>} type
 * @param {bigint} matchId
 * @returns {Promise<MatchResult<S>>}
 */
export declare function matchResult<I, R, E, S>(client: Client, type: MatchType<I, R, E, S>, matchId: bigint): Promise<MatchResult<S>>;
export type MatchState<E> = {
    /**
     * the number of the match's owner; a newer epoch may repeat ticks
     */
    epoch: bigint;
    tick: bigint;
    /**
     * the tick is not durable yet, so a crash may undo it
     */
    predicted: boolean;
    entities: ReadonlyMap<number, E>;
};
export type InputReply<R> = {
    sequence: bigint;
    /**
     * the tick that applied it
     */
    tick: bigint;
    /**
     * the epoch that applied it; null if a rejoin or a change of owner leaves that open
     */
    epoch: bigint | null;
    /**
     * the input is not durable, because the match commits only its result
     */
    predicted: boolean;
    /**
     * 0, or the code with which the game's rules rejected the input
     */
    code: number;
    /**
     * null if the input was rejected
     */
    reply: R | null;
};
export type PendingInput<R> = {
    sequence: bigint;
    body: Uint8Array;
    sent: Transmissions;
    resolve: (reply: InputReply<R>) => void;
    reject: (error: Error) => void;
};
export type Recovery = {
    wantsResult: boolean;
    since: number;
    nextAt: number;
    /**
     * the inputs that were answered before the first attempt
     */
    answered: bigint;
    sent: Transmissions;
    lastError: Error;
};
/**
 * The part of a match that this client may see after one tick. An unchanged entity is the same object as in earlier
 * states, so do not modify it.
 * @template E
 * @typedef {object} MatchState
 * @property {bigint} epoch the number of the match's owner; a newer epoch may repeat ticks
 * @property {bigint} tick
 * @property {boolean} predicted the tick is not durable yet, so a crash may undo it
 * @property {ReadonlyMap<number, E>} entities
 */
/**
 * The reply to an input that has used up its sequence number.
 * @template R
 * @typedef {object} InputReply
 * @property {bigint} sequence
 * @property {bigint} tick the tick that applied it
 * @property {bigint | null} epoch the epoch that applied it; null if a rejoin or a change of owner leaves that open
 * @property {boolean} predicted the input is not durable, because the match commits only its result
 * @property {number} code 0, or the code with which the game's rules rejected the input
 * @property {R | null} reply null if the input was rejected
 */
/**
 * @template R
 * @typedef {object} PendingInput
 * @property {bigint} sequence
 * @property {Uint8Array} body
 * @property {Transmissions} sent
 * @property {(reply: InputReply<R>) => void} resolve
 * @property {(error: Error) => void} reject
 */
/**
 * Repeated attempts to join, or to fetch the result.
 * @typedef {object} Recovery
 * @property {boolean} wantsResult
 * @property {number} since
 * @property {number} nextAt
 * @property {bigint} answered the inputs that were answered before the first attempt
 * @property {Transmissions} sent
 * @property {Error} lastError
 */
/** The transmissions of one request. The success of any counts, but only the failure of the latest. */
declare class Transmissions {
    #private;
    /** When the latest was sent; Infinity once its failure is irrelevant. */
    at: number;
    count: number;
    /**
     * Throws if nothing was sent.
     * @template A
     * @param {Client} client
     * @param {Rpc<Record<string, unknown>, A> & { reply: MessageType<A> }} protocol
     * @param {Record<string, unknown>} message
     * @param {(reply: A | Error, isLatest: boolean) => void} replied
     */
    send<A>(client: Client, protocol: Rpc<Record<string, unknown>, A> & {
        reply: MessageType<A>;
    }, message: Record<string, unknown>, replied: (reply: A | Error, isLatest: boolean) => void): void;
    abandon(): void;
}
/**
 * Joins a match with `ticket`, or with the ticket that {@link matchTicket} returns for the other options. This ends
 * the connection's earlier match of the same type. `joinTimeoutMs` limits each join and rejoin; default 2 minutes.
 * @template I, R, E, S
 * @param {Client} client
 * @param {MatchType<I, R, E, S>} type
 * @param {{ ticket?: Ticket, matchId?: bigint, signal?: AbortSignal, joinTimeoutMs?: number }} [options]
 * @returns {Promise<Match<I, R, E, S>>}
 */
export declare function joinMatch<I, R, E, S>(client: Client, type: MatchType<I, R, E, S>, { ticket, matchId, signal, joinTimeoutMs }?: {
    ticket?: Ticket;
    matchId?: bigint;
    signal?: AbortSignal;
    joinTimeoutMs?: number;
}): Promise<Match<I, R, E, S>>;
/**
 * A player or spectator in one match. Made by {@link joinMatch}.
 * @template I, R, E, S
 */
export declare class Match<I, R, E, S> {
    #private;
    /**
     * Use {@link joinMatch}.
     * @param {Client} client
     * @param {MatchType<I, R, E, S>} type
     * @param {Ticket} ticket
     * @param {number} joinTimeoutMs
     * @param {(outcome: Match<I, R, E, S> | Error) => void} settled receives the outcome of the first join
     */
    constructor(client: Client, type: MatchType<I, R, E, S>, { matchId, token }: Ticket, joinTimeoutMs: number, settled: (outcome: Match<I, R, E, S> | Error) => void);
    get matchId(): bigint;
    /** The seat, or null for a spectator. */
    get seat(): number | null;
    /** The input session. */
    get session(): bigint;
    /** Ticks per second. */
    get tickRate(): number;
    /** The newest state, or null before the first. It may arrive before `joinMatch` returns. */
    get state(): MatchState<E> | null;
    /** Whether the client is joining again. Inputs are held meanwhile. */
    get recovering(): boolean;
    get stats(): {
        fullStates: number;
        deltaStates: number;
        rejoins: number;
        resentInputs: number;
    };
    /**
     * Calls `handler` for each newer state, or for each change of `recovering`. Returns a function that unsubscribes. A
     * handler's exception becomes an `error` event of the client.
     * @template {"state" | "recovering"} N
     * @param {N} name
     * @param {(event: { state: MatchState<E>, recovering: boolean }[N]) => void} handler
     */
    on<N extends "state" | "recovering">(name: N, handler: (event: {
        state: MatchState<E>;
        recovering: boolean;
    }[N]) => void): () => undefined;
    /**
     * Numbers and sends an input at once. An error that ends this match client also rejects its unanswered inputs.
     * @param {Input<I>} input
     * @returns {Promise<InputReply<R>>}
     */
    input(input: Input<I>): Promise<InputReply<R>>;
    /** Waits for the result. Rejects with the error that ended this match client first, such as `left`. */
    ended(): Promise<MatchResult<S>>;
    /** Gives up the seat for good once all inputs are answered, or stops watching. Succeeds if the match has ended. */
    leave(): Promise<void>;
    /** Disconnects from the match, but keeps the seat. */
    close(): void;
}
export {};
