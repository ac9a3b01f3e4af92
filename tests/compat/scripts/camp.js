// @ts-check
/** A folder of the game `camp`, the server and the commands that run in it, and its players. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

import { Process, freePort } from "../../../clients/js/browser/cluster.js";
import { connect } from "../../../clients/js/linkstead.js";
import { guest } from "../../../clients/js/login.js";
import { until } from "../../../clients/js/release/rolling.js";
import { importTypes } from "./types.js";

/** @import { Client } from "../../../clients/js/linkstead.js" */
/** @import { Match } from "../../../clients/js/match.js" */

const exec = promisify(execFile);

/** The line of game.toml by which the two fixtures differ. */
export const DATE_LINE = 'defaults = "2027-02"\n';
/** A loop of this many rounds is 0.4 % within the budget of a rule in commit 1859de7. */
export const STEPS_WITHIN_BUDGET = 49_800_000;
/** An allocation of this size is about 2 MB within its heap. */
export const HEAP_BYTES_WITHIN_LIMIT = 65_000_000;

export class Camp {
  folder = mkdtempSync(join(tmpdir(), "linkstead-camp-"));
  /** The generated module of the game's clients. @type {any} */
  types;
  /** Whether the receiver of the outbox's postcards accepts them. */
  isReceiverUp = false;
  /** The texts of those that it has refused, by key. @type {Map<string, string>} */
  refused = new Map();
  /** The same for those that it has accepted. @type {Map<string, string>} */
  delivered = new Map();

  #programs;
  #serverName;
  #ops = "";
  #gateway = "";
  /** @type {Process | undefined} */
  #server;
  /** @type {Map<string, Client>} */
  #players = new Map();
  #receiver = createServer(async (request, response) => {
    // A kill may cut the request off.
    const postcard = /** @type {{ key: string, text: string } | null} */ (await json(request).catch(() => null));
    if (postcard) (this.isReceiverUp ? this.delivered : this.refused).set(postcard.key, postcard.text);
    response.writeHead(this.isReceiverUp ? 200 : 503).end();
  });

  /** @param {string} programs the directory of the programs @param {string} server the one that runs a game */
  constructor(programs, server = "linkstead") {
    this.#programs = programs;
    this.#serverName = server;
  }

  /** Copies files of the game's sources into the folder, and installs esbuild. @param {string[]} names */
  async addSources(names) {
    for (const name of ["package.json", ...names]) {
      cpSync(join(import.meta.dirname, "game", name), join(this.folder, name), { recursive: true });
    }
    await exec("npm", ["install", "--ignore-scripts", "--no-audit", "--no-progress"], { cwd: this.folder });
  }

  /** @param {string} name */
  read(name) {
    return readFileSync(join(this.folder, name), "utf8");
  }

  /** @param {string} name @param {string} old @param {string} text */
  edit(name, old, text) {
    if (!this.read(name).includes(old)) throw new Error(`${name} lacks ${old}`);
    writeFileSync(join(this.folder, name), this.read(name).replace(old, text));
  }

  /** Returns the output of an operator's command at the running server. @param {string} program @param {string[]} args */
  async operate(program, ...args) {
    return (await exec(join(this.#programs, program), [...args, `--ops=${this.#ops}`], { cwd: this.folder })).stdout;
  }

  /**
   * Starts `serve` with its clock at a time of 1 January 2030, because matches, trades and logins expire.
   * @param {string} time
   */
  async serve(time, program = join(this.#programs, this.#serverName)) {
    if (!this.#receiver.listening) await once(this.#receiver.listen(0, "127.0.0.1"), "listening");
    const receiver = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (this.#receiver.address()).port}`;
    this.#ops = `127.0.0.1:${await freePort()}`;
    this.#gateway = `127.0.0.1:${await freePort()}`;
    this.types ??= await importTypes(program, this.folder);

    const settings = [
      `node.ops=${this.#ops}`,
      `linkd.ws_listen=${this.#gateway}`,
      ...["linkd.listen", "control.http.listen", "provider.http.listen"].map((key) => `${key}=127.0.0.1:0`),
      `game.scripts.hosts=["${receiver}"]`,
      `game.scripts.secrets.receiver=${receiver}`,
      // A rule at its limit takes a thread, and the game must not refuse requests or matches for that.
      "provider.overload.threshold=20s",
      "provider.overload.overload=40s",
      "provider.matches.tick_delay_max=10s",
    ];
    const clock = {
      TZ: "UTC",
      LD_PRELOAD: "/usr/$LIB/faketime/libfaketime.so.1",
      FAKETIME: `@2030-01-01 ${time}:00`,
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      NO_FAKE_STAT: "1",
    };
    const args = ["serve", "--config=linkstead.toml", ...settings.map((it) => `--set=${it}`)];
    const { child } = (this.#server = new Process(program, args, { cwd: this.folder, env: { ...process.env, ...clock } }));

    await until("the server to be ready", () => {
      if (child.exitCode !== null) throw new Error(`the server has exited with ${child.exitCode}`);
      return fetch(`http://${this.#ops}/readyz`).then(({ ok }) => ok, () => false);
    });
  }

  /** Logs a guest in. The folder keeps its secrets under this name. @param {string} name */
  async player(name) {
    const file = join(this.folder, "logins", name);
    mkdirSync(join(this.folder, "logins"), { recursive: true });
    const login = guest({
      load: () => (existsSync(file) ? readFileSync(file, "utf8") : null),
      save: (text) => writeFileSync(file, text),
    });

    const options = { url: `ws://${this.#gateway}`, login, errors: this.types.errors, retryFirstLogin: true };
    const client = this.#players.get(name) ?? connect(options);
    this.#players.set(name, client);
    await client.ready();
    return client;
  }

  async logOut() {
    await Promise.all([...this.#players.values()].map((client) => client.close()));
    this.#players.clear();
  }

  /** Ends the server as `kill -9` does, while the players are connected. */
  async kill() {
    await this.#server?.end("SIGKILL");
    await this.logOut();
  }

  async remove() {
    await this.kill();
    this.#receiver.close().closeAllConnections();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Returns the state of a match, once the player has received one. @param {Match<any, any, any, any>} match */
export async function stateOf(match) {
  await until("a state", () => match.state?.entities.has(0));
  return /** @type {{ rolls: number[], ticks: number }} */ (match.state?.entities.get(0));
}
