// The physics of a match: a world of Rapier that lives between ticks, and its saved form.
import type * as Rapier from "@dimforge/rapier2d-compat";
import type { SavedPitch, Steer } from "../generated/messages";
import { BALL_RADIUS, HALF_GOAL, HALF_HEIGHT, HALF_WIDTH, PLAYER_RADIUS } from "../web/field.js";

export const TICK_RATE = 30;
/** In metres per second, in each tick. */
const ACCELERATION = 0.8;
const HALF_WALL = 1;
const KICK_OFF = [{ x: -3, y: 0 }, { x: 3, y: 0 }];
const ZERO = { x: 0, y: 0 };

export interface Side {
  account: string;
  body: Rapier.RigidBody;
  steer: Steer;
  goals: number;
}

export interface Pitch {
  world: Rapier.World;
  ball: Rapier.RigidBody;
  sides: Side[];
}

/** Each room has its own globals, and so its own instance of the engine. */
let rapier: typeof Rapier;

/** Transactions also run the top level of each file, and have no WebAssembly. So the package is imported here. */
export async function loadRapier(): Promise<void> {
  rapier = await import("@dimforge/rapier2d-compat");
  await rapier.init();
}

export function newPitch(accounts: string[]): Pitch {
  const world = new rapier.World(ZERO);
  world.timestep = 1 / TICK_RATE;
  addWalls(world);

  const ball = addDisc(world, ZERO, BALL_RADIUS, 0.5);
  const sides = accounts.map((account, seat) => {
    return { account, body: addDisc(world, KICK_OFF[seat], PLAYER_RADIUS, 4), steer: { dx: 0, dy: 0 }, goals: 0 };
  });
  return { world, ball, sides };
}

export function savePitch({ world, ball, sides }: Pitch): SavedPitch {
  return { world: world.takeSnapshot(), ball: ball.handle, sides: sides.map((side) => ({ ...side, body: side.body.handle })) };
}

export function restorePitch(saved: SavedPitch): Pitch {
  const world = rapier.World.restoreSnapshot(saved.world);
  const sides = saved.sides.map((side) => ({ ...side, body: world.getRigidBody(side.body), steer: side.steer ?? { dx: 0, dy: 0 } }));
  return { world, ball: world.getRigidBody(saved.ball), sides };
}

/** Advances the world by one tick. Returns the side that has scored. */
export function step({ world, ball, sides }: Pitch): Side | undefined {
  for (const { body, steer } of sides) {
    const impulse = (ACCELERATION * body.mass()) / (Math.hypot(steer.dx, steer.dy) || 1);
    body.applyImpulse({ x: steer.dx * impulse, y: steer.dy * impulse }, true);
  }
  world.step();

  const { x } = ball.translation();
  return Math.abs(x) > HALF_WIDTH + BALL_RADIUS ? sides[x > 0 ? 0 : 1] : undefined;
}

export function kickOff({ ball, sides }: Pitch): void {
  place(ball, ZERO);
  sides.forEach(({ body }, seat) => place(body, KICK_OFF[seat]));
}

function place(body: Rapier.RigidBody, position: Rapier.Vector): void {
  body.setTranslation(position, true);
  body.setLinvel(ZERO, true);
}

function addDisc(world: Rapier.World, { x, y }: Rapier.Vector, radius: number, damping: number): Rapier.RigidBody {
  const body = world.createRigidBody(rapier.RigidBodyDesc.dynamic().setTranslation(x, y).setLinearDamping(damping).lockRotations());
  world.createCollider(rapier.ColliderDesc.ball(radius).setRestitution(0.8), body);
  return body;
}

function addWalls(world: Rapier.World): void {
  const addWall = (x: number, y: number, halfWidth: number, halfHeight: number) => {
    world.createCollider(rapier.ColliderDesc.cuboid(halfWidth, halfHeight).setTranslation(x, y));
  };

  const halfPost = (HALF_HEIGHT - HALF_GOAL) / 2;
  for (const sign of [-1, 1]) {
    addWall(0, sign * (HALF_HEIGHT + HALF_WALL), HALF_WIDTH, HALF_WALL);
    // The two posts of a goal, and its net.
    for (const y of [-1, 1]) addWall(sign * (HALF_WIDTH + HALF_WALL), y * (HALF_GOAL + halfPost), HALF_WALL, halfPost);
    addWall(sign * (HALF_WIDTH + 2 * HALF_WALL), 0, HALF_WALL, HALF_GOAL);
  }
}
