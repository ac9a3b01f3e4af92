// @ts-check
/** A cluster on PostgreSQL whose nodes are separate processes, so that a test can kill a provider. */

import { LINKSTEAD, after as wordAfter } from "./cluster.js";

/** @import { Process } from "./cluster.js" */

/**
 * Starts a service manager, a global cache and a gateway.
 * @param {(program: string, args: string[]) => Process} run starts a process that ends with the test
 * @param {string} url the database
 * @param {string[]} [linkdSettings]
 */
export async function startServices(run, url, linkdSettings = []) {
  /** @type {(program: string, role: string, settings: string[]) => Process} */
  const node = (program, role, settings) => {
    const all = ["node.insecure=true", "node.ops=127.0.0.1:0", ...settings];
    return run(program, [role, "--profile", "low-latency", ...all.flatMap((setting) => ["--set", setting])]);
  };
  const manager = node(LINKSTEAD, "service-manager", ["service_manager.listen=127.0.0.1:0"]);
  const directory = `node.service_manager=["${wordAfter(await manager.line("service-manager ready"), "ready on ")}"]`;
  node(LINKSTEAD, "global-cache", [directory, "global_cache.listen=127.0.0.1:0"]);
  const ports = ["listen", "ws_listen", "provider_listen"].map((port) => `linkd.${port}=127.0.0.1:0`);
  const linkd = node(LINKSTEAD, "linkd", [directory, "node.id=linkd-1", "linkd.auth=open", ...ports, ...linkdSettings]);
  const records = ["backend=postgres", `url=${url}`, "global_cache=service_manager"].map((it) => `provider.records.${it}`);
  return {
    linkd,
    /** @param {string} program @param {number} number @param {string[]} settings */
    provider(program, number, settings = []) {
      const own = [`node.id=game-${number}`, `provider.server_id=${number}`, "provider.mesh.listen=127.0.0.1:0"];
      return node(program, "run", [directory, ...own, ...records, ...settings]);
    },
  };
}
