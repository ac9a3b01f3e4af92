// @ts-check
/** A game of two gateways and two providers on PostgreSQL, behind a load balancer, whose processes restart in turn. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as delay } from "node:timers/promises";

import { LINKSTEAD, PATIENCE, Process, after, freePort } from "../browser/cluster.js";
import { startPostgres } from "../browser/postgres.js";

/** @import { TestContext } from "node:test" */
/** @typedef {(undo: () => unknown) => void} Defer */

/** Returns a function that collects the steps to run after a test, last first. @param {TestContext} test @returns {Defer} */
export function deferrer(test) {
  /** @type {(() => unknown)[]} */
  const cleanups = [];
  test.after(async () => {
    for (const undo of cleanups) await undo();
  });
  return (undo) => void cleanups.unshift(undo);
}

/** Waits for a condition. @param {string} what @param {() => unknown} holds */
export async function until(what, holds) {
  for (const deadline = Date.now() + 2 * PATIENCE; !(await holds()); await delay(20)) {
    assert.ok(Date.now() < deadline, `timed out waiting for ${what}`);
  }
}

/** A node that keeps its ports across restarts. */
class Node {
  /** @type {Process | undefined} */
  process;
  /** Whether the load balancer sends it new connections. */
  isReady = false;

  /** @param {string} program @param {string} role @param {number} ops @param {string[]} settings */
  constructor(program, role, ops, settings) {
    const common = ["insecure=true", `ops=127.0.0.1:${ops}`, "stop.propagation=1s", "log.level=warn"];
    const all = [...common.map((it) => `node.${it}`), ...settings];
    this.program = program;
    this.args = [role, "--profile", "low-latency", ...all.flatMap((setting) => ["--set", setting])];
    this.ops = ops;
  }

  async start() {
    this.process = new Process(this.program, this.args);
    const isReady = () => fetch(`http://127.0.0.1:${this.ops}/readyz`).then(({ ok }) => ok, () => false);
    await until(`${this.args[0]} to be ready`, isReady);
    this.isReady = true;
  }

  async restart() {
    this.isReady = false;
    await this.process?.end("SIGTERM");
    assert.equal(this.process?.child.exitCode, 0, `${this.args[0]} did not stop gracefully`);
    await this.start();
  }
}

/** Forwards each connection to the first ready gateway, and returns its own port. @param {Defer} defer @param {() => number} pick */
async function balance(defer, pick) {
  const server = createServer({ noDelay: true }, (client) => {
    const gateway = connect({ port: pick(), host: "127.0.0.1", noDelay: true });
    client.on("error", () => gateway.destroy()).pipe(gateway);
    gateway.on("error", () => client.destroy()).pipe(client);
  }).listen(0, "127.0.0.1");
  defer(() => void server.close());
  await once(server, "listening");
  return /** @type {import("node:net").AddressInfo} */ (server.address()).port;
}

/**
 * Returns the balancer's ports, and the nodes in the order of a rolling restart.
 * @param {Defer} defer
 * @param {string} game its program
 * @param {{ gateway?: string[], provider?: (id: number) => string[] }} [extra] further settings
 */
export async function startGame(defer, game, extra = {}) {
  const postgres = await startPostgres();
  defer(postgres.stop);
  /** @type {(program: string, role: string, settings: string[]) => Promise<Node>} */
  const start = async (program, role, settings) => {
    const node = new Node(program, role, await freePort(), settings);
    defer(() => node.process?.end("SIGKILL"));
    await node.start();
    return node;
  };
  const manager = await start(LINKSTEAD, "service-manager", ["service_manager.listen=127.0.0.1:0"]);
  const ready = (await manager.process?.line("service-manager ready")) ?? "";
  const directory = `node.service_manager=["${after(ready, "ready on ")}"]`;
  await start(LINKSTEAD, "global-cache", [directory, "global_cache.listen=127.0.0.1:0"]);
  const records = ["backend=postgres", `url=${postgres.url}`, "global_cache=service_manager"];
  const startGateway = async (/** @type {number} */ id) => {
    const [tcp, ws] = [await freePort(), await freePort()];
    const ports = [`listen=127.0.0.1:${tcp}`, `ws_listen=127.0.0.1:${ws}`, "provider_listen=127.0.0.1:0"];
    const own = [`node.id=linkd-${id}`, "linkd.auth=open", ...ports.map((it) => `linkd.${it}`)];
    const node = await start(LINKSTEAD, "linkd", [directory, ...own, ...(extra.gateway ?? [])]);
    return { node, tcp, ws };
  };
  const startProvider = (/** @type {number} */ id) => {
    const own = [`server_id=${id}`, "mesh.listen=127.0.0.1:0", ...records.map((it) => `records.${it}`)];
    const settings = [directory, `node.id=game-${id}`, ...own.map((it) => `provider.${it}`)];
    return start(game, "run", [...settings, ...(extra.provider?.(id) ?? [])]);
  };
  const [gateways, providers] = await Promise.all([Promise.all([1, 2].map(startGateway)), Promise.all([1, 2].map(startProvider))]);
  const gateway = () => gateways.find(({ node }) => node.isReady) ?? gateways[0];
  return {
    tcp: await balance(defer, () => gateway().tcp),
    ws: await balance(defer, () => gateway().ws),
    nodes: [...providers, ...gateways.map(({ node }) => node)],
  };
}
