// Starts the game for one test file, on free ports and with empty records, and loads the client that it serves.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { pathToFileURL } from "node:url";

const FILES = ["linkstead.js", "login.js", "match.js", "view.js", "game.js"];

/** Returns the server's command. On Windows, npm installs it as a `.cmd` file, which only a shell can start. */
function command() {
  const paths = process.platform === "win32" ? process.env.PATH.split(delimiter) : [];
  try {
    return [process.execPath, createRequire(import.meta.url).resolve("linkstead-server/linkstead-server.js", { paths })];
  } catch {
    return ["linkstead-server"];
  }
}

const directory = mkdtempSync(join(tmpdir(), "my-game-"));
const flags = ["--base-port=0", "--controls=0", `--data-dir=${join(directory, "data")}`];
const [program, ...args] = [...command(), "dev", ...flags];
const server = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
const closed = once(server, "close");
const clients = [];

process.on("exit", () => server.kill());
after(async () => {
  await Promise.all(clients.map((client) => client.close()));
  server.kill();
  await closed;
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});

const lines = createInterface(server.stdout);
const printed = (pattern) => new Promise((resolve, reject) => {
  lines.on("line", (line) => pattern.test(line) && resolve(pattern.exec(line)[1]));
  closed.then(() => reject(new Error("the server has stopped; see its error above")), reject);
});
const [gateway, page] = await Promise.all([printed(/ ws (\S+)/), printed(/page: +(\S+)/)]);

writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
for (const name of FILES) writeFileSync(join(directory, name), await (await fetch(page + name)).text());
const modules = await Promise.all(FILES.map((name) => import(pathToFileURL(join(directory, name)))));

/** The exports of the client, and the game's types. */
export const sdk = Object.assign({}, ...modules);

/** Logs a new guest in. */
export async function player() {
  const client = sdk.connect({ url: `ws://${gateway}`, login: sdk.guest(), errors: sdk.errors });
  clients.push(client);
  await client.ready();
  return client;
}
