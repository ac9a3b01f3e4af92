// The crowd on Colyseus, with a view for each client. Its arguments are the port and the number of enemies.

import { createRequire } from "node:module";

import { SEATS, TICK_RATE, newEnemies, newPlayers, sightOf, steer, step } from "./rules.js";

// Loaded untyped, so that the type check does not need these packages.
const load = createRequire(import.meta.url);
const { Room, Server } = load("@colyseus/core");
const { Encoder, StateView, schema, t } = load("@colyseus/schema");
const { WebSocketTransport } = load("@colyseus/ws-transport");

const [port, enemyCount] = process.argv.slice(2).map(Number);
const Body = schema({ x: t.float32(), y: t.float32(), heading: t.uint16() });
const State = schema({ players: t.array(Body), enemies: t.map(Body).view() });
Encoder.BUFFER_SIZE = 1 << 20;

class Crowd extends Room {
  maxClients = SEATS;
  /** A plain list, which is faster to read than the state's map. */
  enemies = newEnemies(enemyCount).map((enemy) => new Body(enemy));

  onCreate() {
    this.state = new State();
    for (const player of newPlayers(enemyCount)) this.state.players.push(new Body(player));
    this.enemies.forEach((enemy, id) => this.state.enemies.set(`${id}`, enemy));

    this.onMessage(0, (/** @type {{ userData: { seat: number } }} */ client) => steer(this.state.players[client.userData.seat]));
    this.setTimestep(() => this.advance(), 1000 / TICK_RATE);
    this.patchRate = 0;
  }

  /** @param {{ userData: object, view: object }} client */
  onJoin(client) {
    client.userData = { seat: this.clients.length - 1, sees: new Uint8Array(enemyCount) };
    client.view = new StateView();
  }

  advance() {
    step(this.enemies);

    // As on Linkstead, an enemy disappears an eighth further out than it has appeared.
    const sight = sightOf(enemyCount);
    for (const { view, userData: { seat, sees } } of this.clients) {
      const { x, y } = this.state.players[seat];
      this.enemies.forEach((enemy, id) => {
        const isSeen = (enemy.x - x) ** 2 + (enemy.y - y) ** 2 <= (sees[id] ? sight * 1.125 : sight) ** 2;
        if (isSeen && !sees[id]) view.add(enemy);
        if (!isSeen && sees[id]) view.remove(enemy);
        sees[id] = Number(isSeen);
      });
    }
    this.broadcastPatch();
  }
}

const server = new Server({ transport: new WebSocketTransport(), greet: false });
server.define("crowd", Crowd);
await server.listen(port, "127.0.0.1");
console.log("Colyseus is ready");
