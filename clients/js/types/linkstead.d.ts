/**
 * The Linkstead client for browsers, and for Node 20 or later. One file, no dependency, no build step.
 *
 * ```js
 * import { connect } from "./linkstead.js";
 * import { Rooms } from "./tavern.js"; // written by `cargo run -p tavern -- types js`
 *
 * const client = connect({ url: "ws://127.0.0.1:7711", account: "ann" });
 * client.on(Rooms.Said, (said) => console.log(`${said.from}: ${said.text}`));
 * await client.ready();
 * await client.request(Rooms.say, { room: "attic", text: "hello" });
 * ```
 *
 * Every request has exactly one outcome: an answer, or a `LinksteadError` whose `kind` says what happened and whose
 * `retry` says whether asking again can help. Numbers of 64 bits are BigInt. Nothing is thrown out of a socket's event.
 *
 * Parts: 1 codes, 2 errors, 3 bytes, 4 frames, 5 tagged fields, 6 messages, 7 one connection, 8 the client,
 * 9 resumable sessions, 10 leaving a draining linkd.
 */
export type Retry = "never" | "now" | "after" | "unknown";
export type Code = {
    number: number;
    name: string;
    /**
     * what refuses a request with this code
     */
    result: number;
    /**
     * whose fault it is: this client's, a node's or the network's, the cluster's
     */
    blame: "client" | "peer" | "us";
    retry: Retry;
    retryAfterMs: number;
    /**
     * what happened
     */
    what: string;
    /**
     * what to do about it
     */
    remedy: string;
};
/** Every code of the framework. @type {readonly Readonly<Code>[]} */
export declare const CODES: readonly Readonly<Code>[];
/** @param {number} number @returns {Readonly<Code> | undefined} the framework's code with this number */
export declare function findCode(number: number): Readonly<Code> | undefined;
export type ErrorKind = "bad_options" | "bad_message" | "too_large" | "not_connected" | "busy" | "closed" | "refused" | "timeout" | "lost" | "bad_reply" | "bad_push" | "handler";
/**
 * What happened to a request, or what is wrong with a call.
 *
 * | kind | was it sent? |
 * |---|---|
 * | `bad_options`, `bad_message`, `too_large` | no: the caller's mistake, named in `message` |
 * | `not_connected`, `busy`, `closed` | no |
 * | `refused` | yes, and the answer is no: `code` and `codeName`, or the game's own number in `game` |
 * | `timeout`, `lost`, `bad_reply` | yes; the outcome is unknown |
 *
 * @typedef {"bad_options" | "bad_message" | "too_large" | "not_connected" | "busy" | "closed" | "refused" | "timeout"
 *   | "lost" | "bad_reply" | "bad_push" | "handler"} ErrorKind
 */
/** The one error of this library. See {@link ErrorKind} for what it means for a request. */
export declare class LinksteadError extends Error {
    kind: ErrorKind;
    /** The number in the registry of codes; 0 when no code of the framework is involved. */
    code: number;
    /** Its name, such as `NO_PROVIDER`; empty when no code of the framework is involved. */
    codeName: string;
    /** The module and its own number, when the game itself said no. */
    game: {
        module: number;
        code: number;
    } | undefined;
    /** The name of the game's code, such as `NO_GOLD`; empty unless its module lists it in `errors(…)`. */
    gameName: string;
    /** @type {Retry} */
    retry: Retry;
    /** How long to wait before a retry: the time in the reply, if it has one, or else the code's default. */
    retryAfterMs: number;
    /**
     * @param {ErrorKind} kind
     * @param {string} message
     * @param {{ code?: number, codeName?: string, game?: { module: number, code: number }, gameName?: string,
     *   retry?: Retry, retryAfterMs?: number, cause?: unknown }} [more]
     */
    constructor(kind: ErrorKind, message: string, more?: {
        code?: number;
        codeName?: string;
        game?: {
            module: number;
            code: number;
        };
        gameName?: string;
        retry?: Retry;
        retryAfterMs?: number;
        cause?: unknown;
    });
    /**
     * Returns whether the game refused with this code of the generated module: `error.is(errors.Bank.NO_GOLD)`.
     * @param {{ readonly module: number, readonly code: number }} code
     */
    is({ module, code }: {
        readonly module: number;
        readonly code: number;
    }): boolean;
}
/** @param {bigint} result not 0 @param {Uint8Array} [body] @returns {LinksteadError} */
declare function refusal(result: bigint, body?: Uint8Array): LinksteadError;
export type Cause = {
    kind: "by_us" | "by_server" | "reported" | "refused" | "silent" | "broken" | "bad_bytes" | "unreachable" | "connect_timeout" | "no_token";
    /**
     * in the registry of codes, or the game's own when the game ended it; 0 is none
     */
    code: number;
    /**
     * the code's name; empty when there is none
     */
    name: string;
    /**
     * for people
     */
    text: string;
    /**
     * whether connecting again can help
     */
    retry: Retry;
    retryAfterMs: number;
};
export type Report = {
    /**
     * 0 the gateway, 1 a provider, 2 a dynamic module that is bound to nobody
     */
    from: number;
    /**
     * from the gateway a number of the registry; from a provider the game's own, or KICKED
     */
    code: number;
    /**
     * the code's name when it is the framework's
     */
    name: string;
    text: string;
};
/** Bytes that can't be read. Never leaves this file. */
declare class BadBytes extends Error {
}
/** Reads from the front of bytes that it does not own. Throws BadBytes at their end, never reads beyond it. */
declare class Reader {
    bytes: Uint8Array<ArrayBufferLike>;
    at: number;
    end: number;
    /** The halves of the last varint. */
    low: number;
    high: number;
    /** @param {Uint8Array} bytes */
    constructor(bytes: Uint8Array);
    get done(): boolean;
    u8(): number;
    /** A view of the next bytes; whoever keeps it copies it. @param {number} count */
    take(count: number): Uint8Array<ArrayBufferLike>;
    /** @param {number} count */
    view(count: number): DataView<ArrayBufferLike>;
    /** The ancestor's signed number: its length stands in the first byte, the rest is big-endian. @returns {bigint} */
    long(): bigint;
    /** The ancestor's unsigned 32-bit number. */
    uint(): number;
    /** A protobuf varint, into `low` and `high`. */
    varint(): void;
    /** A protobuf varint of 64 bits. @returns {bigint} */
    varint64(): bigint;
    /** The length in front of a string, bytes or a message. */
    length(): number;
}
/** Grows as it is written to. */
declare class Writer {
    buffer: Uint8Array<ArrayBuffer>;
    at: number;
    constructor();
    /** @param {number} count @returns {number} where it begins */
    room(count: number): number;
    /** @param {number} byte */
    u8(byte: number): void;
    /** @param {Uint8Array | readonly number[]} bytes */
    bytes(bytes: Uint8Array | readonly number[]): void;
    /** @param {number} count */
    view(count: number): DataView<ArrayBuffer>;
    /** The counterpart of `Reader.long`. @param {bigint} value of 64 bits */
    long(value: bigint): void;
    /** The counterpart of `Reader.uint`. @param {number} value below 2^32 */
    uint(value: number): void;
    /** A protobuf varint. @param {number} value below 2^32 */
    varint(value: number): void;
    /** A protobuf varint of 64 bits. @param {bigint} value */
    varint64(value: bigint): void;
    finish(): Uint8Array<ArrayBuffer>;
}
export type TypeId = {
    module: number;
    protocol: number;
};
export type Frame = TypeId & {
    payload: Uint8Array;
};
export type Payload = {
    family: number;
    code: bigint;
    session: bigint;
    body: Uint8Array;
};
/**
 * @param {TypeId} type @param {number} family @param {bigint} session @param {Uint8Array} body @param {bigint} [code]
 * @returns {Uint8Array<ArrayBuffer>} a whole frame
 */
declare function encodeFrame({ module, protocol }: TypeId, family: number, session: bigint, body: Uint8Array, code?: bigint): Uint8Array<ArrayBuffer>;
/** @param {Uint8Array} bytes @returns {Payload} */
declare function decodePayload(bytes: Uint8Array): Payload;
/** Puts the byte stream that comes in pieces together to frames. Holds at most one frame and one piece. */
declare class Inbox {
    /** @type {Uint8Array} */
    buffer: Uint8Array;
    start: number;
    end: number;
    constructor();
    /** @param {Uint8Array} piece */
    push(piece: Uint8Array): void;
    /** The next whole frame, or null. Judges an announced size before the payload has come. @returns {Frame | null} */
    next(): Frame | null;
}
/** @param {Uint8Array} body @returns {Map<number, bigint | Uint8Array>} its integers and byte strings */
declare function decodeTagged(body: Uint8Array): Map<number, bigint | Uint8Array>;
/** @param {readonly Uint8Array[]} fields 1, 2, … ; empty ones are left out @returns {Uint8Array} */
declare function encodeTagged(fields: readonly Uint8Array[]): Uint8Array;
/** @param {Uint8Array} body @returns {Report} */
declare function decodeReport(body: Uint8Array): Report;
export type ScalarKind = "int32" | "int64" | "uint32" | "uint64" | "sint32" | "sint64" | "fixed32" | "fixed64" | "sfixed32" | "sfixed64" | "float" | "double" | "bool" | "string" | "bytes" | "enum";
export type Field = {
    tag: number;
    name: string;
    kind: ScalarKind | "message" | "map";
    repeated?: boolean;
    packed?: boolean;
    optional?: boolean;
    oneof?: string;
    type?: () => MessageType<any>;
    entry?: readonly [Field, Field];
};
export type MessageType<T = any> = {
    readonly name: string;
    readonly fields: readonly Field[];
    readonly of?: T;
};
export type Input<T> = T extends Uint8Array | bigint | ReadonlyMap<any, any> ? T : T extends readonly (infer E)[] ? readonly Input<E>[] : T extends object ? {
    readonly [K in keyof T]?: Input<T[K]>;
} : T;
export type Rpc<Q = any, A = any> = TypeId & {
    readonly name: string;
    readonly request: MessageType<Q>;
    readonly reply: MessageType<A> | null;
};
export type Notify<Q = any> = TypeId & {
    readonly name: string;
    readonly notify: MessageType<Q>;
};
export type Push<T = any> = TypeId & {
    readonly name: string;
    readonly push: MessageType<T>;
};
/**
 * @template T
 * @param {MessageType<T>} type
 * @param {Input<T>} value
 * @returns {Uint8Array}
 * @throws {LinksteadError} `bad_message`, naming the field
 */
export declare function encodeMessage<T>(type: MessageType<T>, value: Input<T>): Uint8Array;
/**
 * @template T
 * @param {MessageType<T>} type
 * @param {Uint8Array} bytes
 * @returns {T}
 * @throws {LinksteadError} `bad_reply` when they are no such message
 */
export declare function decodeMessage<T>(type: MessageType<T>, bytes: Uint8Array): T;
export type Waiting = {
    resolve: (body: Uint8Array) => void;
    reject: (error: LinksteadError) => void;
    timer: any;
    type: TypeId;
};
export type Hooks = {
    /**
     * the login is accepted
     */
    opened: (result: LoginResult | null) => void;
    queued: (queued: Queued) => void;
    /**
     * the linkd is draining
     */
    hint: (delayMs: number) => void;
    push: (type: TypeId, body: Uint8Array) => void;
    report: (report: Report) => void;
    /**
     * exactly once, last
     */
    ended: (cause: Cause) => void;
};
export type Replied = (reply: Uint8Array | LinksteadError) => void;
export type Options = {
    /**
     * one gateway or several, as `ws://` or `wss://` addresses. The account's
     * hash decides which is tried first, so that players spread; the others follow in order
     */
    url: string | readonly string[];
    /**
     * 1 to 128 bytes of UTF-8 without control characters; may be empty if the token names it
     */
    account: string;
    /**
     * proof of the account. A function is asked
     * before each dial, since a ticket is good for one login: it returns a fresh one, or null when there is none any more,
     * which closes the client. When it fails, it is asked again later, as after a failed dial
     */
    token?: string | (() => string | null | Promise<string | null>);
    /**
     * the game's version as "a.b.c.d", or empty: then any main version serves this client
     */
    version?: string;
    /**
     * what a login queue gave this account
     */
    queueToken?: Uint8Array;
    /**
     * dial again when the connection is lost; default true
     */
    reconnect?: boolean;
    /**
     * resume the session after a lost connection, if the game has cluster-wide sessions, and
     * receive reliable pushes once and in order. The client then also leaves a draining linkd without failing a
     * request; default false
     */
    resume?: boolean;
    /**
     * at most 64 bytes; distinguishes an account's sessions if the game allows several
     */
    device?: string;
    /**
     * receive `queued` events while the login waits; `resume` implies it
     */
    queueNotices?: boolean;
    /**
     * dials in a row that may fail before the client closes; 0 is for ever; default 20
     */
    triesMax?: number;
    /**
     * bound of the first wait between dials; later waits double; default 200
     */
    firstWaitMs?: number;
    /**
     * bound of the later waits; default 10 000
     */
    waitMaxMs?: number;
    /**
     * a connection that lived this long makes the waits short again; default 10 000
     */
    stableMs?: number;
    /**
     * how long dial and login may take, and `token()`; default 10 000
     */
    connectTimeoutMs?: number;
    /**
     * how long a request waits for its answer; default 10 000
     */
    timeoutMs?: number;
    /**
     * how often the silence is judged; default 25 000
     */
    keepAliveMs?: number;
    /**
     * requests that may wait for an answer at once; one more is `busy`; default 64
     */
    inFlightMax?: number;
    /**
     * bytes that may wait to be sent; beyond it a message is `busy`; default 1 MiB
     */
    outBytesMax?: number;
    /**
     * bytes of one message; a larger one is `too_large`; default 64 KiB
     */
    payloadBytesMax?: number;
    /**
     * which address is tried first, in place of the account's hash
     */
    first?: number;
    /**
     * another implementation; Node before 22 has none of its own
     */
    WebSocket?: typeof WebSocket;
};
export type Settings = Required<Omit<Options, "url" | "token" | "first">> & {
    token: NonNullable<Options["token"]>;
};
export type Stats = {
    /**
     * received
     */
    pushes: number;
    /**
     * pushes for which there was no handler
     */
    ignored: number;
    /**
     * answers that came after their request was given up, or to no request
     */
    lateReplies: number;
    /**
     * messages of the framework or requests to us that this client doesn't know
     */
    unexpected: number;
    /**
     * pushes that could not be read; each is an `error` too
     */
    badPushes: number;
    reconnects: number;
};
export type StateEvent = {
    state: "connecting" | "open" | "reconnecting" | "closed";
    /**
     * the gateway that is or was used
     */
    url: string;
    reconnected: boolean;
    /**
     * with the option `resume`, on `open`: the session continues with its role and channels
     */
    resumed?: boolean;
    /**
     * dials since it was last open
     */
    tries: number;
    waitMs: number;
    /**
     * why it is not open; null while connecting for the first time and while open
     */
    cause: Cause | null;
};
export type Events = {
    /**
     * each change of the state
     */
    state: StateEvent;
    /**
     * the last event
     */
    closed: Cause;
    report: Report;
    /**
     * the position in the login queue
     */
    queued: Queued;
    /**
     * reliable pushes were dropped, so the page must reload its state
     */
    resync: undefined;
    /**
     * a push that can't be read (`bad_push`), or a handler that threw (`handler`)
     */
    error: LinksteadError;
};
export type Numbered<A = any> = {
    protocol: Rpc<any, A>;
    account: string;
    /**
     * the value that the handler sees in the request's id field
     */
    number: bigint;
    body: Uint8Array;
};
export type Range = {
    first: bigint;
    count: bigint;
    protocols: number[];
};
/**
 * Makes a client, which begins to connect at once. Handlers put on it right away miss nothing.
 *
 * At first each address is tried once; when none lets us in, the client closes. Later a lost connection is dialled
 * again, see {@link Options}.
 *
 * @param {Options} options
 * @returns {Client}
 * @throws {LinksteadError} `bad_options`, before anything is dialled
 */
export declare function connect(options: Options): Client;
/** One player's connection to the cluster. Made by {@link connect}. */
export declare class Client {
    #private;
    /** Use {@link connect}. @param {Settings} settings @param {string[]} urls @param {number} first */
    constructor(settings: Settings, urls: string[], first: number);
    /** Whose connection this is. */
    get account(): string;
    /** @returns {StateEvent["state"]} */
    get state(): StateEvent["state"];
    /** The gateway in use, or the one that is dialled. */
    get url(): string;
    /** Why it is closed for good, once it is. */
    get closed(): Cause | null;
    /** @returns {Readonly<Stats>} */
    get stats(): Readonly<Stats>;
    /**
     * Resolves when the client is open, at once if it is. Rejects with `closed` when it closes instead.
     * @returns {Promise<void>}
     */
    ready(): Promise<void>;
    /**
     * Asks and waits for the answer. Exactly one outcome: the reply, or a rejection with a {@link LinksteadError}.
     * Nothing is sent twice. A request while there is no connection is `not_connected`.
     *
     * @template Q, A
     * @param {Rpc<Q, A>} protocol
     * @param {Input<Q>} [message]
     * @param {{ timeoutMs?: number }} [options]
     * @returns {Promise<A>}
     */
    request<Q, A>(protocol: Rpc<Q, A>, message?: Input<Q>, { timeoutMs }?: {
        timeoutMs?: number;
    }): Promise<A>;
    /**
     * Numbers a request of a `once` handler and sends it; leave the message's id field out. After a lost reply, a lost
     * connection or a temporary refusal, it resends the request with the same number, for up to three times
     * `timeoutMs`. The handler's changes are committed at most once. If the error's `retry` is `unknown`, the request
     * may have been executed, and another call would be a new request.
     *
     * @template Q, A
     * @param {Rpc<Q, A>} protocol
     * @param {Input<Q>} [message]
     * @param {{ timeoutMs?: number }} [options]
     * @returns {Promise<A>}
     */
    requestOnce<Q, A>(protocol: Rpc<Q, A>, message?: Input<Q>, { timeoutMs }?: {
        timeoutMs?: number;
    }): Promise<A>;
    /**
     * Gives a request of a `once` handler its number, without sending it; leave the message's id field out. The first
     * call per login and module requests a range of numbers from the provider.
     *
     * @template Q, A
     * @param {Rpc<Q, A>} protocol
     * @param {Input<Q>} [message]
     * @param {{ timeoutMs?: number }} [options]
     * @returns {Promise<Numbered<A>>}
     */
    number<Q, A>(protocol: Rpc<Q, A>, message?: Input<Q>, { timeoutMs }?: {
        timeoutMs?: number;
    }): Promise<Numbered<A>>;
    /**
     * Sends a numbered request once, also from another client of the same account. If it has been executed before, the
     * reply is the stored one, or `RESYNC_REQUIRED` if a later request has replaced that.
     *
     * @template A
     * @param {Numbered<A>} numbered
     * @param {{ timeoutMs?: number }} [options]
     * @returns {Promise<A>}
     */
    requestNumbered<A>({ protocol, account, body }: Numbered<A>, { timeoutMs }?: {
        timeoutMs?: number;
    }): Promise<A>;
    /**
     * Sends a message that nobody answers. That it returns means that it waits to be sent, no more.
     * @template Q
     * @param {Notify<Q>} protocol
     * @param {Input<Q>} [message]
     * @throws {LinksteadError} when it was not sent
     */
    send<Q>(protocol: Notify<Q>, message?: Input<Q>): void;
    /**
     * Calls `handler` for each push of a protocol, or for each event of a name: `state`, `closed`, `report`, `error`,
     * `queued`, `resync`.
     * Handlers are called in the order of arrival. One that throws ends nothing: it is reported as an `error` event, or
     * to the page's own error handler when nobody listens to that.
     *
     * @template T
     * @template {keyof Events} N
     * @overload
     * @param {N} what
     * @param {(event: Events[N]) => void} handler
     * @returns {() => void} takes the handler off again
     */
    /**
     * @template T
     * @overload
     * @param {Push<T>} what
     * @param {(message: T) => void} handler
     * @returns {() => void} takes the handler off again
     */
    /**
     * @param {string | Push} what
     * @param {(event: any) => void} handler
     * @returns {() => void}
     */
    on<T, N extends keyof Events>(what: N, handler: (event: Events[N]) => void): () => void;
    /**
     * Calls `handler` for each push of a protocol, or for each event of a name: `state`, `closed`, `report`, `error`,
     * `queued`, `resync`.
     * Handlers are called in the order of arrival. One that throws ends nothing: it is reported as an `error` event, or
     * to the page's own error handler when nobody listens to that.
     *
     * @template T
     * @template {keyof Events} N
     * @overload
     * @param {N} what
     * @param {(event: Events[N]) => void} handler
     * @returns {() => void} takes the handler off again
     */
    /**
     * @template T
     * @overload
     * @param {Push<T>} what
     * @param {(message: T) => void} handler
     * @returns {() => void} takes the handler off again
     */
    /**
     * @param {string | Push} what
     * @param {(event: any) => void} handler
     * @returns {() => void}
     */
    on<T>(what: Push<T>, handler: (message: T) => void): () => void;
    /**
     * The hooks of match.js. A game has no use for them.
     *
     * `request` throws if nothing was sent, and returns a function that abandons the request. The request has no timeout,
     * does not count towards `inFlightMax`, and gets no callback if its connection ends. Its callback runs in order with
     * the push handlers, and must not throw. `fault` reports a handler's exception.
     */
    hooks: Readonly<{
        /** @type {(type: TypeId, body: Uint8Array, replied: Replied) => () => void} */
        request: (type: TypeId, body: Uint8Array, replied: Replied) => () => void;
        fault: (/** @type {LinksteadError} */ error: LinksteadError) => void;
        timeoutMs: () => number;
    }>;
    /** Closes for good. Requests in flight are `lost`. What was sent before still leaves. With `resume`, logs out. */
    close(): void;
}
/** The number of a protocol, from its name `Module.handler`. @param {string} name @returns {number} */
export declare function hash32(name: string): number;
export type LoginResult = {
    session: bigint;
    secret: Uint8Array;
    resumed: boolean;
    secretLifeMs: number;
    account: string;
};
export type Queued = {
    /**
     * 1 is next
     */
    position: number;
    estimatedWaitMs: number;
};
/** The wire itself, for tests and tools. A game has no use for it. */
export declare const wire: Readonly<{
    Reader: typeof Reader;
    Writer: typeof Writer;
    Inbox: typeof Inbox;
    BadBytes: typeof BadBytes;
    encodeFrame: typeof encodeFrame;
    decodePayload: typeof decodePayload;
    encodeTagged: typeof encodeTagged;
    decodeTagged: typeof decodeTagged;
    decodeReport: typeof decodeReport;
    refusal: typeof refusal;
    AUTH: {
        module: number;
        protocol: number;
    };
    KEEP_ALIVE: {
        module: number;
        protocol: number;
    };
    REPORT_ERROR: {
        module: number;
        protocol: number;
    };
    REQUEST: 1;
    RESPONSE: 0;
    ONE_WAY: 2;
    HEADER_BYTES: 12;
    PAYLOAD_BYTES_CEILING: number;
    LOGIN_OPTIONS: MessageType<any>;
    LOGIN_RESULT: MessageType<any>;
    SYNC: {
        module: number;
        protocol: number;
        request: MessageType<any>;
    };
    LOGOUT: {
        module: number;
        protocol: number;
    };
    RELIABLE: {
        module: number;
        protocol: number;
        push: MessageType<any>;
    };
    RESYNC: {
        module: number;
        protocol: number;
        push: MessageType<any>;
    };
    QUEUED: {
        module: number;
        protocol: number;
        push: MessageType<any>;
    };
    RECONNECT: {
        module: number;
        protocol: number;
        push: MessageType<any>;
    };
}>;
export {};
