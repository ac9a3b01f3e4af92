// The baseline of `bench fanout`: a Colyseus room that sends each message to all its clients.

import { createRequire } from "node:module";
import process from "node:process";

// Loaded untyped, so that the type check does not need these packages.
const load = createRequire(import.meta.url);
const { Room, Server } = load("@colyseus/core");
const { WebSocketTransport } = load("@colyseus/ws-transport");

const TEXT = "x".repeat(64);

class World extends Room {
  /** @returns {void} */
  onCreate() {
    this.onMessage("post", (/** @type {unknown} */ _client, /** @type {number} */ number) => {
      this.broadcast("letter", { number, text: TEXT });
    });
  }
}

const port = Number(process.argv[2]);
const server = new Server({ transport: new WebSocketTransport(), greet: false });
server.define("world", World);
await server.listen(port, "127.0.0.1");
process.stdout.write(`READY 127.0.0.1:${port}\n`);
