// @ts-check
/**
 * A C#, a Lua and a browser client chat in one tavern room through a rolling restart. CSHARP_CHAT and LUA_CHAT hold the
 * shell commands of the first two. Such a program takes a URL, an account and a room, and prints `ready`. It says each
 * line of its input and then prints `sent TEXT`, and prints `said FROM TEXT` for each line in the room.
 */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTcpServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { it } from "node:test";
import { setTimeout as delay } from "node:timers/promises";

import { TAVERN, browser, freePort, root } from "../browser/cluster.js";
import { deferrer, startGame, until } from "./rolling.js";

/** @typedef {import("./rolling.js").Defer} Defer */
/** @typedef {{ account: string, events: string[], say: (text: string) => unknown }} Guest */

const ROOM = "attic";

const PAGE = `<!doctype html><script type="module">
  import { connect } from "./linkstead.js";
  import { Rooms, Tavern } from "./tavern.js";

  const client = connect({ url: new URLSearchParams(location.search).get("url"), account: "browser", resume: true });
  client.on(Rooms.Said, ({ from, text }) => report("said " + from + " " + text));
  window.say = async (text) => {
    try {
      await client.request(Rooms.say, { room: "${ROOM}", text });
      report("sent " + text);
    } catch (error) {
      // Only these two mean that the line was not said.
      if (error.retry !== "now" && error.retry !== "after") throw error;
      setTimeout(() => say(text), error.retryAfterMs);
    }
  };
  await client.ready();
  await client.request(Tavern.login, {});
  await client.request(Rooms.enter, { room: "${ROOM}" });
  report("ready");
</script>`;

/** @param {Defer} defer @param {string} url @returns {Promise<Guest>} */
async function browserGuest(defer, url) {
  const scripts = new Map([
    ["/linkstead.js", "clients/js/linkstead.js"],
    ["/tavern.js", "examples/tavern/web/tavern.js"],
  ]);
  const port = await freePort();
  const server = createServer((request, response) => {
    const script = scripts.get(request.url ?? "");
    response.setHeader("content-type", script ? "text/javascript" : "text/html");
    response.end(script ? readFileSync(join(root, script)) : PAGE);
  }).listen(port, "127.0.0.1");
  defer(() => void server.close());
  const chromium = await browser();
  defer(chromium.close);
  const page = await chromium.context.newPage();
  /** @type {string[]} */
  const events = [];
  await page.exposeFunction("report", (/** @type {string} */ event) => events.push(event));
  await page.goto(`http://127.0.0.1:${port}/?url=${url}`);
  return { account: "browser", events, say: (text) => page.evaluate(`say(${JSON.stringify(text)})`) };
}

/**
 * Plain Lua cannot poll its standard input, so that program uses a socket, as its conformance driver does.
 * @param {Defer} defer @param {"csharp" | "lua"} account @param {string} url @returns {Promise<Guest>}
 */
async function programGuest(defer, account, url) {
  const variable = `${account.toUpperCase()}_CHAT`;
  assert.ok(process.env[variable], `${variable} is not set; run ./test.sh release`);
  const port = await freePort();
  const server = createTcpServer({ noDelay: true }).listen(port, "127.0.0.1");
  defer(() => void server.close());
  const env = account === "lua" ? { ...process.env, CONFORMANCE_PORT: String(port) } : process.env;
  const command = `exec ${process.env[variable]} ${url} ${account} ${ROOM}`;
  const child = spawn("sh", ["-c", command], { env, stdio: ["pipe", "pipe", "inherit"] });
  defer(() => child.kill("SIGKILL"));
  const exited = once(child, "exit").then(() => []);
  const [socket] = account === "lua" ? await Promise.race([once(server, "connection"), exited]) : [];
  /** @type {string[]} */
  const events = [];
  createInterface({ input: socket ?? child.stdout }).on("line", (line) => events.push(line)).on("error", () => {});
  return { account, events, say: (text) => (socket ?? child.stdin).write(`${text}\n`) };
}

it("three SDKs lose no line in a rolling restart", async (test) => {
  const defer = deferrer(test);
  const { nodes, ...ports } = await startGame(defer, TAVERN);
  const tcp = `tcp://127.0.0.1:${ports.tcp}`;
  const ws = `ws://127.0.0.1:${ports.ws}`;
  const guests = [await programGuest(defer, "csharp", tcp), await programGuest(defer, "lua", tcp), await browserGuest(defer, ws)];
  await until("the guests to enter", () => guests.every(({ events }) => events.includes("ready")));

  let isRestarting = true;
  defer(() => (isRestarting = false));
  const talk = async (/** @type {Guest} */ { account, events, say }) => {
    /** @type {string[]} */
    const lines = [];
    while (isRestarting) {
      const text = `line-${lines.length}`;
      lines.push(`said ${account} ${text}`);
      await say(text);
      await until(`${account} to send ${text}`, () => events.includes(`sent ${text}`));
      await delay(20);
    }
    return lines;
  };
  const restart = async () => {
    for (const node of nodes) await node.restart();
    isRestarting = false;
  };
  const [, ...spoken] = await Promise.all([restart(), ...guests.map(talk)]);

  const total = spoken.flat().length;
  for (const { account, events } of guests) {
    await until(`${account} to hear every line`, () => events.filter((it) => it.startsWith("said ")).length >= total);
    for (const [index, speaker] of guests.entries()) {
      const heard = events.filter((it) => it.startsWith(`said ${speaker.account} `));
      assert.deepEqual(heard, spoken[index], `${account} hears ${speaker.account}`);
      assert.ok(heard.length > nodes.length, `${speaker.account} said only ${heard.length} lines`);
    }
  }
  console.log(`each guest heard all ${total} lines once and in order`);
});
