// The Colyseus rooms of `bench fanout` and `bench colyseus`.

import { createRequire } from "node:module";
import process from "node:process";

// Loaded untyped, so that the type check does not need these packages.
const load = createRequire(import.meta.url);
const { Room, Server } = load("@colyseus/core");
const { schema, t } = load("@colyseus/schema");
const { WebSocketTransport } = load("@colyseus/ws-transport");

const TEXT = "x".repeat(64);

/** Sends each message to all its clients. */
class World extends Room {
  /** @returns {void} */
  onCreate() {
    this.onMessage("post", (/** @type {unknown} */ _client, /** @type {number} */ number) => {
      this.broadcast("letter", { number, text: TEXT });
    });
  }
}

// The rules of bench/src/colyseus/game.rs. The players' decoder depends on the order and the types of the fields.
const SEATS = 10;
const TICK_MS = 50;
const PITCH_SIZE = 4096;
const STEPS = [
  { x: 5, y: 2 },
  { x: -2, y: 5 },
  { x: -5, y: -2 },
  { x: 2, y: -5 },
];
const Pawn = schema({ x: t.uint16(), y: t.uint16(), heading: t.uint8(), inputs: t.uint16() });
const PitchState = schema({ tick: t.uint16(), pawns: t.array(Pawn) });

/** Moves every player's pawn in each tick. */
class Pitch extends Room {
  maxClients = SEATS;
  seatsTaken = 0;

  /** @returns {void} */
  onCreate() {
    this.state = new PitchState({ tick: 0 });
    for (let seat = 0; seat < SEATS; seat++) {
      this.state.pawns.push(new Pawn({ x: 400 * seat, y: PITCH_SIZE / 2, heading: 0, inputs: 0 }));
    }

    this.onMessage(0, (/** @type {{ userData: number }} */ client, /** @type {number} */ heading) => {
      const pawn = this.state.pawns[client.userData];
      pawn.heading = heading;
      pawn.inputs += 1;
    });

    this.setTimestep(() => this.step(), TICK_MS);
    // A separate timer for patches would add to the latency. Without a timestep, this would start another one.
    this.patchRate = 0;
  }

  /**
   * @param {{ userData: number }} client
   * @returns {void}
   */
  onJoin(client) {
    client.userData = this.seatsTaken++;
  }

  /** @returns {void} */
  step() {
    for (const pawn of this.state.pawns) {
      const { x, y } = STEPS[pawn.heading % STEPS.length];
      pawn.x = (pawn.x + x + PITCH_SIZE) % PITCH_SIZE;
      pawn.y = (pawn.y + y + PITCH_SIZE) % PITCH_SIZE;
    }
    this.state.tick += 1;
    this.broadcastPatch();
  }
}

const port = Number(process.argv[2]);
const server = new Server({ transport: new WebSocketTransport(), greet: false });
server.define("world", World);
server.define("pitch", Pitch);
await server.listen(port, "127.0.0.1");
process.stdout.write(`READY 127.0.0.1:${port}\n`);
