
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
