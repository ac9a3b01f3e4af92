// @ts-check
/** What the page is tested in: a real cluster, each part a process of its own where it must be killed, and Chromium. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { text as readText } from "node:stream/consumers";
import { fileURLToPath } from "node:url";

import { chromium } from "playwright-core";

import { keepLog } from "./logs.js";

export const root = fileURLToPath(new URL("../../..", import.meta.url));
const built = resolve(root, process.env.CARGO_TARGET_DIR ?? "target");

/** What is tested; whoever starts the tests has built it. */
export const [LINKSTEAD, TAVERN, HELLO] = ["linkstead", "tavern", "hello"].map((program) => join(built, "debug", program));
export const CARDS = join(built, "debug", "cards");
export const SKIRMISH = join(built, "debug", "skirmish");
export const TEST_GAME = join(built, "debug", "test-game");

/** Longer than anything here takes on a busy machine. */
export const PATIENCE = 30_000;

/** The browser takes the cores, and a game must not refuse requests for that. */
const NO_SHEDDING = { LINKSTEAD_PROVIDER__OVERLOAD__THRESHOLD: "2s", LINKSTEAD_PROVIDER__OVERLOAD__OVERLOAD: "4s" };

/** A process that is awaited by its lines, and ends with its test. */
export class Process {
  /** @param {string} program @param {string[]} args @param {{ cwd?: string, env?: NodeJS.ProcessEnv, argv0?: string }} [options] */
  constructor(program, args, options = {}) {
    const env = { ...(program === CARDS && NO_SHEDDING), ...(options.env ?? process.env) };
    this.child = spawn(program, args, { ...options, env, stdio: ["ignore", "pipe", "pipe"] });
    if (!keepLog(this.child, program)) this.child.stderr.on("data", (data) => process.stderr.write(data));
    /** @type {string[]} */
    this.seen = [];
    /** @type {{ text: string, resolve: (line: string) => void }[]} */
    this.waiting = [];
    createInterface({ input: /** @type {any} */ (this.child.stdout) }).on("line", (line) => {
      this.seen.push(line);
      for (const { text, resolve } of this.waiting) if (line.includes(text)) resolve(line);
    });
    this.ended = once(this.child, "exit");
  }

  /** A line that contains `text`. @param {string} text @returns {Promise<string>} */
  async line(text) {
    const seen = this.seen.find((line) => line.includes(text));
    if (seen) return seen;
    let timer;
    const found = new Promise((resolve) => this.waiting.push({ text, resolve }));
    const late = new Promise((_, reject) => {
      const failed = (/** @type {string} */ why) => reject(new Error(`${why} without "${text}": ${this.seen.join("\n")}`));
      timer = setTimeout(() => failed("a minute passed"), PATIENCE);
      this.ended.then(() => failed("it ended"));
    });
    try {
      return /** @type {string} */ (await Promise.race([found, late]));
    } finally {
      clearTimeout(timer);
    }
  }

  /** @param {NodeJS.Signals} signal */
  async end(signal = "SIGTERM") {
    this.child.kill(signal);
    if (this.child.exitCode === null && this.child.signalCode === null) await this.ended;
  }
}

/** The word after a label. @param {string} line @param {string} label */
export function after(line, label) {
  const word = line.split(label)[1]?.trim().split(/[\s,]/)[0];
  if (!word) throw new Error(`no ${label} in: ${line}`);
  return word;
}

let nextPort = 19_000 + Math.floor(Math.random() * 900);

/** Returns a free port below the ephemeral range, so that no outgoing connection takes it first. */
export async function freePort() {
  for (;;) {
    const port = nextPort++;
    // A second port stays bound, so that a test file that runs beside this one skips the first.
    const claim = createServer().listen(port + 5_000, "127.0.0.1").unref();
    const [claimed] = await Promise.allSettled([once(claim, "listening")]);
    if (claimed.status === "rejected") continue;

    const server = createServer().listen(port, "127.0.0.1");
    const [{ status }] = await Promise.allSettled([once(server, "listening")]);
    await new Promise((closed) => server.close(closed));
    if (status === "fulfilled") return port;
  }
}

/** The flags of an example's `dev` on free ports, with two providers and its records in memory. */
export const DEV = ["dev", "--base-port=0", "--providers=2", "--set=provider.records.backend=memory"];

/** An example's `dev` with its page; and beside it, when a test asks, parts that can be killed. */
export class Cluster {
  /** Where the page is. */
  page = "";
  /** The gateway of `dev`, which lives as long as the page. */
  gateway = "";
  /** @type {Process[]} */
  #processes = [];
  /** @type {import("node:http").Server[]} */
  #servers = [];

  /** @param {string} game its program @param {string[]} more further flags of `dev` */
  static async start(game, ...more) {
    for (const program of [LINKSTEAD, game]) {
      if (!existsSync(program)) throw new Error(`${program} is missing: cargo build --workspace --bins`);
    }
    const cluster = new Cluster();
    // A fixed port, so that the page returns with its provider after a crash.
    const routes = `127.0.0.1:${await freePort()}`;
    const dev = cluster.#run(game, [...DEV, "--controls=0", `--set=provider.http.listen=${routes}`, ...more]);
    cluster.gateway = after(await dev.line("linkd-1"), " ws ");
    cluster.page = `http://${routes}`;
    await dev.line("stop:");
    return cluster;
  }

  /** @param {string} program @param {string[]} args */
  #run(program, args) {
    const process = new Process(program, args);
    this.#processes.push(process);
    return process;
  }

  /** @param {string} program @param {string[]} role @param {string[]} settings */
  #part(program, role, settings) {
    const known = ["node.insecure=true", "node.ops=127.0.0.1:0", ...settings];
    return this.#run(program, [...role, "--profile", "dev", ...known.flatMap((setting) => ["--set", setting])]);
  }

  /** Two gateways of one cluster, each a process of its own. @param {number} count */
  async gateways(count) {
    const manager = this.#part(LINKSTEAD, ["service-manager"], ["service_manager.listen=127.0.0.1:0"]);
    const directory = `node.service_manager=["${after(await manager.line("service-manager ready"), "ready on ")}"]`;
    const ready = Array.from({ length: count }, async (_, index) => {
      const ports = ["listen", "ws_listen", "provider_listen"].map((port) => `linkd.${port}=127.0.0.1:0`);
      const process = this.#part(LINKSTEAD, ["linkd"], [`node.id=linkd-${index + 1}`, directory, "linkd.auth=open", ...ports]);
      return { process, addr: after(await process.line("linkd ready"), "WebSocket on ") };
    });
    const gateways = await Promise.all(ready);
    await this.#part(TAVERN, ["run"], [directory, "provider.server_id=1"]).line(" ready");
    return gateways;
  }

  /**
   * The page of `dev` for other gateways than its own: it is told so, and its policy lets it.
   * @param {string[]} gateways
   * @param {(account: string) => string} [issue] makes this server the page's login service, which returns a ticket
   */
  async pageOf(gateways, issue) {
    const urls = gateways.map((addr) => `ws://${addr}`);
    const server = createServer(async (request, response) => {
      const path = new URL(request.url ?? "/", this.page).pathname;
      if (issue && path === "/ticket") return void response.end(issue(await readText(request)));

      const from = await fetch(this.page + path);
      const policy = from.headers.get("content-security-policy") ?? "";
      response.setHeader("content-type", from.headers.get("content-type") ?? "");
      response.setHeader("content-security-policy", policy.replace("connect-src 'self'", `$& ${urls.join(" ")}`));
      response.end(path === "/config.json" ? JSON.stringify({ gateways: urls, ticket: issue && "ticket" }) : await from.text());
    }).listen(0, "127.0.0.1");
    this.#servers.push(server);
    await once(server, "listening");
    return `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
  }

  async stop() {
    for (const server of this.#servers) {
      server.close();
      server.closeAllConnections();
    }
    await Promise.all(this.#processes.map((process) => process.end("SIGKILL")));
  }
}

/** Chromium with a fresh profile, that calls nobody. @param {string[]} flags further ones */
export async function browser(...flags) {
  const program = process.env.CHROMIUM ?? "/usr/bin/chromium";
  const profile = mkdtempSync(join(tmpdir(), "linkstead-chromium-"));
  const context = await chromium.launchPersistentContext(profile, {
    executablePath: program,
    args: [
      ...["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run"],
      ...["--disable-background-networking", "--disable-component-update", "--disable-sync"],
      ...flags,
    ],
  });
  return {
    context,
    async close() {
      await context.close();
      rmSync(profile, { recursive: true, force: true });
    },
  };
}
