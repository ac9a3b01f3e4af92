// @ts-check
/** A private PostgreSQL server on a free loopback port. It ends with the process that started it. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";

import { freePort } from "./cluster.js";
import { keepLog } from "./logs.js";

/** Debian has one directory per version. */
const VERSIONS = "/usr/lib/postgresql";
/** The server refuses to run as root. */
const isRoot = process.getuid?.() === 0;

/** Returns the arguments of `setpriv` that run one of the server's programs. @param {string} name */
function command(name) {
  const versions = existsSync(VERSIONS) ? readdirSync(VERSIONS).sort().reverse() : [];
  const directories = [...(process.env.PATH ?? "").split(delimiter), ...versions.map((it) => join(VERSIONS, it, "bin"))];
  const program = directories.map((directory) => join(directory, name)).find(existsSync);
  if (!program) throw new Error(`${name} is not installed; ./test.sh system installs what the tests need`);
  const user = isRoot ? ["--reuid", "postgres", "--regid", "postgres", "--clear-groups"] : [];
  return ["--pdeathsig", "KILL", ...user, "--", program];
}

export async function startPostgres() {
  const cwd = mkdtempSync(join(tmpdir(), "linkstead-postgres-"));
  if (isRoot) execFileSync("chown", ["postgres", cwd]);
  const options = ["--auth=trust", "--username=linkstead", "--encoding=UTF8", "--locale=C", "--wal-segsize=2", "--no-sync"];
  execFileSync("setpriv", [...command("initdb"), ...options, "-D", "data"], { cwd });
  const port = await freePort();
  // The tests kill clients of the server and never the machine, so the disk's speed need not affect them.
  const settings = ["listen_addresses=127.0.0.1", `port=${port}`, "unix_socket_directories=", "fsync=off"];
  const args = [...command("postgres"), "-D", "data", ...settings.flatMap((setting) => ["-c", setting])];
  const server = spawn("setpriv", args, { cwd, stdio: ["ignore", "ignore", "pipe"] });
  keepLog(server, "postgres");
  const exited = once(server, "exit");
  let log = "";
  await new Promise((resolve, reject) => {
    createInterface({ input: server.stderr }).on("line", (line) => {
      log += `${line}\n`;
      if (line.includes("ready to accept connections")) resolve(null);
    });
    void exited.then(() => reject(new Error(`failed to start PostgreSQL:\n${log}`)));
  });
  /** Ends the test file, which would otherwise wait for its time limits. */
  const fail = () => {
    console.error(`postgres exited unexpectedly (${server.signalCode ?? server.exitCode}):\n${log.slice(-2000)}`);
    process.exit(1);
  };
  server.on("exit", fail);
  return {
    url: `postgres://linkstead@127.0.0.1:${port}/postgres`,
    async stop() {
      server.off("exit", fail);
      server.kill("SIGQUIT");
      await exited;
      rmSync(cwd, { recursive: true, force: true });
    },
  };
}
