// The rules of a room. They keep everything in the state, so that another server can continue after a crash.
import { type Play, type Seat, errors, match } from "linkstead";
import { Arena, Pilot, Ship, Steer, Winners } from "../generated/messages";
import { HEALTH, RELOAD_TICKS, ROUND_TICKS, TICK_RATE, move, trace } from "../web/movement.js";
import { careers } from "./careers";

type Room = Play<never, Winners, Ship>;

export const PRIZE = 50;
const SCORE_TO_WIN = 5;
const RESPAWN_TICKS = 2 * TICK_RATE;
// Late inputs arrive together, so a ship may catch up this many steps.
const CATCH_UP_TICKS = 10;
const STARTS = [{ x: 80, y: 60 }, { x: 880, y: 60 }, { x: 80, y: 540 }, { x: 880, y: 540 }];

const Errors = errors({ TOO_FAST: 1 });

function newShip(seat: number, { account, isBot, payload }: Seat<Pilot>): Ship {
  const name = isBot ? "Drone" : account ? payload.name : "";
  return { ...STARTS[seat], name, isBot, aim: 0, health: HEALTH, respawnTick: 0, score: 0, movedTick: 0 };
}

const isFlying = (ship: Ship): boolean => ship.name !== "" && ship.health > 0;

/** `seen` has the ships where the shooter saw them. */
function fire(play: Room, arena: Arena, seat: number, seen: Iterable<[number, Ship]>): void {
  const ship = arena.ships[seat];
  if (ship.beam && play.tick < ship.beam.tick + RELOAD_TICKS) return;

  const targets = [...seen].filter(([other, past]) => other !== seat && isFlying(past) && isFlying(arena.ships[other]));
  const { length, hit } = trace(ship, ship.aim, targets.map(([, past]) => past));
  ship.beam = { tick: play.tick, aim: ship.aim, length };
  if (hit < 0) return;

  const victim = arena.ships[targets[hit][0]];
  victim.health -= 1;
  if (victim.health > 0) return;
  victim.respawnTick = play.tick + RESPAWN_TICKS;
  ship.score += 1;
}

/** A drone approaches the first other ship, circles it, and aims badly. */
function flyDrone(play: Room, arena: Arena, seat: number): void {
  const drone = arena.ships[seat];
  const prey = arena.ships.find((ship) => ship !== drone && isFlying(ship));
  if (!prey) return;

  const bearing = Math.atan2(prey.y - drone.y, prey.x - drone.x);
  const heading = bearing + (Math.hypot(prey.x - drone.x, prey.y - drone.y) > 260 ? 0.4 : 1.7);
  Object.assign(drone, move(drone, { dx: Math.cos(heading), dy: Math.sin(heading) }));
  drone.aim = bearing + 0.25 * Math.sin(play.tick / 5);
  if (play.random.below(8) === 0) fire(play, arena, seat, arena.ships.entries());
}

export const arenas = match("Arena", {
  id: 2, state: Arena, input: Steer, entity: Ship, summary: Winners, payload: Pilot, errors: Errors,
  tickRate: TICK_RATE,
  // Shots count against what a player saw up to this long ago.
  rewindMax: "400ms",
  // States do not wait for the database, and a crash undoes at most four ticks.
  commit: "every_n",
  queues: { brawl: { players: [2, 4], fillWait: "1s", botsAfter: "4s", backfill: "60s", public: true } },
}, {
  init: (_play, _setup, seats) => ({ ships: seats.map((player, seat) => newShip(seat, player)) }),

  // A throw rejects the input, and undoes its changes.
  apply(play, arena, seat, steer) {
    const ship = arena.ships[seat];
    if (!isFlying(ship)) return;

    ship.movedTick = Math.max(ship.movedTick + 1, play.tick - CATCH_UP_TICKS);
    if (ship.movedTick > play.tick) throw Errors.TOO_FAST;

    Object.assign(ship, move(ship, steer), { aim: steer.aim });
    if (steer.fires) fire(play, arena, seat, play.entitiesAt(play.seenTick, seat));
  },

  tick(play, arena) {
    for (const [seat, ship] of arena.ships.entries()) {
      if (ship.health === 0 && play.tick >= ship.respawnTick) Object.assign(ship, STARTS[seat], { health: HEALTH });
      if (ship.isBot && isFlying(ship)) flyDrone(play, arena, seat);
    }

    const best = Math.max(...arena.ships.map((ship) => ship.score));
    if (best < SCORE_TO_WIN && play.tick < ROUND_TICKS) return;
    const seats = [...arena.ships.keys()].filter((seat) => best > 0 && arena.ships[seat].score === best);
    play.finish({ seats }, seats);
  },

  seatFilled(_play, arena, seat, player) {
    arena.ships[seat] = newShip(seat, player);
  },

  seatChanged(_play, arena, seat, change) {
    if (change === "left") Object.assign(arena.ships[seat], { name: "", score: 0 });
  },

  view(arena, show) {
    for (const [seat, ship] of arena.ships.entries()) if (ship.name) show(seat, ship);
  },

  // A transaction, which commits exactly once. An erased player has no career.
  onResult(tx, { players, winners }) {
    for (const { account } of players.filter((player) => careers.get(tx, player.account))) {
      const career = careers.edit(tx, account);
      career.rounds += 1;
      if (!winners.includes(account)) continue;

      career.wins += 1;
      tx.kit.rewards.payIfPossible(account, "arena", { coins: PRIZE });
    }
  },
});
