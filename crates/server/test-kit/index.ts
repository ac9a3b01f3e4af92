// The test kit. `linkstead test-kit` writes this folder; do not change it.
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type IncomingMessage, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Input, Kit, MessageType, StandIn, StandInRequest } from "linkstead";

import { errors } from "./game.js";
import { type Client, type Options, connect } from "./linkstead.js";
import { guest, memoryStorage } from "./login.js";
import type { MatchType } from "./match.js";
import { type Room, type RoomOptions, openRoom } from "./room.js";
import { Server } from "./server.js";

const WAIT_MS_MAX = 10_000;
/** A longer time is probably a date. */
const ADVANCE_MS_MAX = 10 * 366 * 86_400_000;
/** A further email that no test has taken fails the test. */
const EMAILS_MAX = 1_000;

export interface GameOptions {
  /** Settings as for `--set`, such as `{ "game.scripts.hosts": ["https://api.example.com"] }`. */
  set?: Record<string, string | number | boolean | string[]>;
  /** Further environment variables of the server, such as its secrets. */
  env?: Record<string, string>;
}

export interface Email {
  to: string;
  subject: string;
  body: string;
  /** The code that the body contains. */
  code: string;
}

type KeyPart = string | number | bigint | boolean;
type Key = KeyPart | readonly KeyPart[];

/** The records of a table. Each call is a transaction, which is durable when it returns. */
export interface Records<T> {
  get(key: Key): Promise<T | undefined>;
  put(key: Key, value: Input<T>): Promise<void>;
  /** Returns whether the record existed. */
  remove(key: Key): Promise<boolean>;
  /** Returns all records in the order of their keys. It fails for 1,000 or more. */
  all(): Promise<{ key: Key; value: T }[]>;
}

type Remote<Part> = { [Name in keyof Part]: Part[Name] extends (...values: infer V) => infer R ? (...values: V) => Promise<R> : never };

/** Starts the game on free ports, with no records. It stops after `test`, which is the context of `node:test`. */
export async function startGame(test: { after(stop: () => Promise<void>): void }, options: GameOptions = {}): Promise<Game> {
  if (typeof test?.after !== "function") throw new TypeError("startGame needs the test's context: it(name, async (test) => ...)");
  refuseOthers("startGame", options, ["set", "env"]);

  const game = new Game(options);
  test.after(() => game.stop());
  await game.started;
  return game;
}

/** Repeats `check` until it returns a true value, and returns that. It fails after 10 s. */
export async function until<T>(what: string, check: () => T | Promise<T>): Promise<NonNullable<T>> {
  for (const end = performance.now() + WAIT_MS_MAX; performance.now() < end; await sleep(20)) {
    const value = await check();
    if (value) return value;
  }
  throw new Error(`timed out after ${WAIT_MS_MAX} ms waiting for ${what}`);
}

class Game {
  #options: GameOptions;
  #directory = mkdtempSync(join(tmpdir(), "linkstead-test-"));
  #server?: Server;
  #players: Client[] = [];
  #aheadMs = 0;
  #standIns = new Map<string, (request: StandInRequest) => ReturnType<StandIn> | Promise<ReturnType<StandIn>>>();
  #emails: Email[] = [];
  /** The first mistake in a call from the server. The game might catch its error, so `stop` throws it. */
  #mistake?: unknown;
  /** It gets the server's emails and outside requests. */
  #outside = createServer(async (request, response) => {
    const answer = await this.#answer(request).catch((error) => ((this.#mistake ??= error), "unreachable"));
    response.end(JSON.stringify(answer));
  });
  readonly started: Promise<void>;

  /** The functions of `tx.kit`. Each call is a transaction, which is durable when it returns. */
  readonly kit = members((part) => members((name) => (...values: unknown[]) => this.#call("call", "kit", `${part}.${name}`, ...values))) as {
    readonly [Part in keyof Kit]: Remote<Kit[Part]>;
  };

  constructor(options: GameOptions) {
    this.#options = options;
    this.started = once(this.#outside.listen(0, "127.0.0.1"), "listening").then(() => this.#start());
  }

  /** Logs in a new guest, or with the given `login` or `account`. */
  async player(options: Omit<Options, "url" | "socket"> = {}): Promise<Client> {
    // The port changes with a crash. Until the new one is known, the test's own port refuses the client.
    const url = () => `ws://${this.#server?.gateway || `127.0.0.1:${this.#port}`}`;
    const login = options.account ? null : guest(memoryStorage());
    const client = connect({ login, errors, waitMaxMs: 200, ...options, url: url(), socket: () => new WebSocket(url()) });
    this.#players.push(client);
    await client.ready();
    return client;
  }

  /** Returns the game clock, in milliseconds since 1970. */
  now(): number {
    return Date.now() + this.#aheadMs;
  }

  /** Moves the game clock by milliseconds, or by a time such as "24h". It returns when the due timers and schedules have run. */
  async advance(time: number | string): Promise<void> {
    const ms = await this.#call<number>("call", "millis", time);
    if (Number(time) < 0 || ms > ADVANCE_MS_MAX) throw new RangeError(`advance(${time}): the clock moves only forward, and by at most 10 years`);

    this.#aheadMs += ms;
    await this.#call("advance", ms);
  }

  /** Returns the table of this message. Pass its `name` if several tables have the message. */
  table<T>(message: MessageType<T>, name = ""): Records<T> {
    const call = async <R>(control: string, verb: string, ...values: unknown[]) => {
      return this.#call<R>(control, verb, await this.#call("table", message.name, name), ...values);
    };
    return {
      get: (key) => call("call", "get", key),
      put: (key, value) => call("call", "put", key, value),
      remove: (key) => call("call", "remove", key),
      all: () => call("scan", "all"),
    };
  }

  /** Creates a room that ticks only in `step`, in the test's own process. It has the rules and the data tables, but no clients and no hooks. */
  async room<State, In, Out, Entity, Summary>(
    type: MatchType<In, Out, Entity, Summary>,
    state: MessageType<State>,
    options: RoomOptions = {},
  ): Promise<Room<State, In, Out, Entity, Summary>> {
    refuseOthers("room", options, ["seats", "setup", "seed"]);
    return openRoom(await this.#call("rooms"), type.name, state.name, options);
  }

  /** Answers the game's `fetch` at an origin from now on. A request without a stand-in fails the test. */
  standIn(origin: string, answer: (request: StandInRequest) => ReturnType<StandIn> | Promise<ReturnType<StandIn>>): void {
    if (!URL.canParse(origin) || new URL(origin).origin !== origin) throw new TypeError(`${origin} is no origin such as https://api.example.com`);
    this.#standIns.set(origin, answer);
  }

  /** Takes the oldest email to this address, or waits up to 10 s for one. */
  async nextEmail(to: string): Promise<Email> {
    return until(`an email to ${to}; only a game with [email] in game.toml sends any`, () => {
      const at = this.#emails.findIndex((email) => email.to === to);
      return at < 0 ? undefined : this.#emails.splice(at, 1)[0];
    });
  }

  /** Calls one of the game's HTTP routes, such as `/shop/paid`. */
  async fetch(path: string, request?: RequestInit): Promise<Response> {
    if (!path.startsWith("/")) throw new TypeError(`${path} is no path; it must begin with /`);
    return fetch(`${this.#server?.origin}${path}`, { redirect: "manual", ...request });
  }

  /** Kills the server as `kill -9` does, and starts it on the same records and clock. It returns when the players are back. */
  async crash(): Promise<void> {
    const players = this.#players.filter((player) => player.state === "open");
    await this.#server?.kill();
    await until("the players to notice the crash", () => players.every((player) => player.state !== "open"));

    await this.#start();
    await until("the players to log in again", () => players.every((player) => ["open", "closed"].includes(player.state)));
    await Promise.all(players.map((player) => player.ready()));
  }

  /** Ends the server, and removes its records. `startGame` calls it after the test. */
  async stop(): Promise<void> {
    await this.started.catch(() => {});
    await Promise.all(this.#players.map((player) => player.close()));
    await this.#server?.kill();
    this.#outside.close().closeAllConnections();
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
    if (this.#mistake) throw this.#mistake;
  }

  get #port(): number {
    return (this.#outside.address() as AddressInfo).port;
  }

  async #start(): Promise<void> {
    const { set = {}, env = {} } = this.#options;
    const settings = Object.entries(set).map(([key, value]) => `--set=${key}=${JSON.stringify(value)}`);
    const flags = [`--data-dir=${join(this.#directory, "data")}`, `--test-kit-port=${this.#port}`, `--test-kit-clock=${this.#aheadMs}`];
    await (this.#server = new Server([...flags, ...settings], env)).ready;
  }

  async #call<T>(control: string, ...values: unknown[]): Promise<T> {
    await this.started;
    return (this.#server as Server).call(control, ...values);
  }

  async #answer(message: IncomingMessage): Promise<unknown> {
    // A crash may cut the message off, and a client's has no body.
    const body = await json(message).catch(() => undefined);
    if (!body) return "unreachable";

    if (message.url === "/email") {
      if (this.#emails.length === EMAILS_MAX) throw new Error(`the test has left ${EMAILS_MAX} emails unread`);
      return this.#emails.push(body as Email);
    }

    const request = body as StandInRequest;
    const { origin } = new URL(request.url);
    const standIn = this.#standIns.get(origin);
    if (!standIn) throw new Error(`the game has requested ${request.url}; answer it with game.standIn("${origin}", ...)`);
    return checked(origin, await standIn(request));
  }
}
export type { Game, Room, RoomOptions };

function checked(origin: string, answer: ReturnType<StandIn>): ReturnType<StandIn> {
  if (answer === "unreachable") return answer;

  const { status, headers = {}, body = "" } = answer ?? {};
  if (!(Number.isInteger(status) && status >= 200 && status < 600) || [body, ...Object.values(headers)].some((it) => typeof it !== "string")) {
    throw new TypeError(`the stand-in of ${origin} must return "unreachable", or a status of 200 to 599 with texts as headers and body`);
  }
  refuseOthers(`the stand-in of ${origin}`, answer, ["status", "headers", "body"]);
  return { status, headers: Object.fromEntries(new Headers(headers)), body };
}

function refuseOthers(what: string, options: object, names: string[]): void {
  const other = Object.keys(options).find((name) => !names.includes(name));
  if (other) throw new TypeError(`${what}: ${other} is none of ${names.join(", ")}`);
}

/** Returns an object with a member of each name. It has no `then`, so that it can be awaited. */
function members(make: (name: string) => unknown): unknown {
  return new Proxy({}, { get: (_, name) => (typeof name === "string" && name !== "then" ? make(name) : undefined) });
}
