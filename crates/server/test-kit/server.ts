// One process of the game's server, and the calls of its controls.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

import { PROGRAM } from "./program.js";

const START_MS_MAX = 60_000;

export class Server {
  /** The address of its WebSocket port. */
  gateway = "";
  /** The origin of its HTTP routes. */
  origin = "";
  #process: ChildProcess;
  #closed: Promise<unknown>;
  #kill = () => void this.#process.kill("SIGKILL");
  /** Resolves when it serves. */
  ready: Promise<void>;

  constructor(flags: string[], env: Record<string, string>) {
    const args = ["dev", "--base-port=0", "--controls=0", "--web=off", ...flags];
    const child = (this.#process = spawn(PROGRAM, args, { env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] }));
    this.#closed = once(child, "close");
    process.on("exit", this.#kill);

    let log = "";
    child.stderr.on("data", (data) => (log = (log + data).slice(-4_000))).pipe(process.stderr, { end: false });
    this.ready = new Promise((resolve, reject) => {
      setTimeout(() => reject(new Error(`the server has not started within ${START_MS_MAX} ms`)), START_MS_MAX).unref();
      this.#closed.then(() => reject(new Error(`the server has stopped:\n${log}`)), reject);
      createInterface(child.stdout).on("line", (line) => {
        this.gateway ||= / ws (\S+)/.exec(line)?.[1] ?? "";
        this.origin ||= / http (\S+)/.exec(line)?.[1].replace(/^/, "http://") ?? "";
        if (line.startsWith("the cluster is up")) resolve();
      });
    });
  }

  /** Like `kill -9`. */
  async kill(): Promise<void> {
    this.#kill();
    this.gateway = "";
    process.off("exit", this.#kill);
    await this.#closed.catch(() => {});
  }

  /** Calls a control. The error of a refusal has its name as `code`. */
  async call<T>(control: string, ...values: unknown[]): Promise<T> {
    const body = JSON.stringify(values, pack);
    const response = await fetch(`${this.origin}/dev/test-kit/${control}`, { method: "POST", body });
    const text = await response.text();
    if (response.ok) return JSON.parse(text, unpack)[0];

    const code = response.status === 422 ? /^\w+/.exec(text)?.[0] : undefined;
    throw Object.assign(new Error(text || `the server has answered ${control} with ${response.status}`), { code });
  }
}

/** Tags the values that JSON lacks. The server has the same pair of functions. */
function pack(this: Record<string, unknown>, key: string): unknown {
  const value = this[key];
  if (value === undefined) return { $undefined: 0 };
  if (typeof value === "bigint") return { $bigint: `${value}` };
  if (typeof value === "number" && !Number.isFinite(value)) return { $number: `${value}` };
  if (value instanceof Map) return { $map: [...value] };
  if (value instanceof Uint8Array) return { $bytes: [...value] };

  const kind = Object.prototype.toString.call(value).slice(8, -1);
  if (["Object", "Array", "String", "Number", "Boolean", "Null"].includes(kind)) return value;
  throw new TypeError(`${key}: the server takes no ${kind}`);
}

function unpack(_key: string, value: { $bigint?: string; $number?: string; $map?: [unknown, unknown][]; $bytes?: number[] } | null): unknown {
  if (typeof value !== "object" || !value) return value;
  if (value.$bigint) return BigInt(value.$bigint);
  if (value.$number) return Number(value.$number);
  if (value.$map) return new Map(value.$map);
  if (value.$bytes) return new Uint8Array(value.$bytes);
  return "$undefined" in value ? undefined : value;
}
