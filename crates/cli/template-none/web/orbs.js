/**
 * An action game that one player hosts. The leader's page runs the rules and sends snapshots, and the others send it
 * their controls. Packets are not stored, so the clock and the scores are in the match's shared state. The game thus
 * survives both its leader and the server. The leader can cheat, and no page predicts its own ship.
 */

import { Profiles } from "./game.js";
import { MatchError } from "./match.js";
import { create, find, show } from "./page.js";
import { reportGame } from "./progress.js";

/** @import { Client } from "./linkstead.js" */
/** @import { Outcome, Relay } from "./lobby.js" */
/** @typedef {{ x: number, y: number, vx: number, vy: number }} Body */
/** The content of a snapshot. Ships are by seat. @typedef {{ step: number, ships: Body[], orbs: Body[] }} World */
/** The content of the shared key. Scores are by account. @typedef {{ seconds: number, scores: Record<string, number> }} Round */
/** A direction, or a point to fly to. @typedef {{ x: number, y: number, isPoint: boolean, isHidden?: boolean }} Controls */

/** The channels of the packets. */
const CHANNEL = { snapshot: 1, controls: 2, resend: 3 };
const ROUND_KEY = "round";
const ROUND_SECONDS = 60;
const STEPS_PER_SECOND = 30;

// Lengths are in units of the field, and speeds in units per step.
const WIDTH = 600;
const HEIGHT = 480;
const SHIP_RADIUS = 18;
const ORB_RADIUS = 8;
const ORBS = 6;
const THRUST = 1.1;
const FRICTION = 0.9;
const RAM_SPEED = 6;
const COLORS = ["#5cc8ff", "#ff7a9c", "#6ee7a0", "#c49bff"];

const encode = (/** @type {unknown} */ value) =>
  new TextEncoder().encode(JSON.stringify(value, (_, it) => (typeof it === "number" ? Math.round(it * 10) / 10 : it)));
const decode = (/** @type {Uint8Array} */ data) => JSON.parse(new TextDecoder().decode(data));
const distance = (/** @type {Body} */ a, /** @type {Body} */ b) => Math.hypot(a.x - b.x, a.y - b.y);

const canvas = /** @type {HTMLCanvasElement} */ (find("#field"));
const pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
canvas.width = WIDTH * devicePixelRatio;
canvas.height = HEIGHT * devicePixelRatio;
const readControls = watchControls();
draw(newWorld().ships, newWorld().orbs, [0, 1, 2, 3], -1);

/** Plays a match to its end. @param {Client} client @param {Relay} match @param {Outcome} outcome */
export async function playOrbs(client, match, outcome) {
  const seat = match.seat ?? 0;
  /** @type {{ account: string, isConnected: boolean }[]} */
  let players = [];
  let leader = -1;
  let world = newWorld();
  /** The round as the server has it. @type {Round} */
  let saved = { seconds: ROUND_SECONDS, scores: {} };
  /** The leader's copy, which runs ahead of `saved`. */
  let round = saved;
  let isSaving = false;
  /** The leader's latest controls of each seat. @type {Map<number, Controls>} */
  const controls = new Map();
  let sentControls = "";
  /** @type {Map<string, string>} */
  const names = new Map();

  const connectedSeats = () => [...players.keys()].filter((at) => players[at].isConnected);
  const scoreOf = (/** @type {number} */ at) => saved.scores[players[at].account] ?? 0;

  function update() {
    const entities = [...(match.state?.entities.values() ?? [])];
    const roster = entities.find((it) => it.roster)?.roster;
    const value = entities.find((it) => it.value?.key === ROUND_KEY)?.value;
    if (!roster) return;
    players = roster.players;

    // A new leader goes on from the last snapshot and the saved round. So does one that was replaced during an outage.
    const before = JSON.stringify(saved);
    if (value) saved = decode(value.data);
    if (value?.seat !== seat && JSON.stringify(saved) !== before) round = structuredClone(saved);
    if (leader !== (roster.leader ?? -1)) {
      leader = roster.leader ?? -1;
      round = structuredClone(saved);
      controls.clear();
      resendControls();
    }
    showRound();
  }

  function showRound() {
    const chips = players.flatMap(({ account, isConnected }, at) => {
      if (!account) return [];
      if (!names.has(account)) {
        names.set(account, "…");
        client.request(Profiles.get, { account }).then(({ name }) => names.set(account, name), () => names.delete(account));
      }
      const name = create("bdi", at === seat ? "You" : (names.get(account) ?? ""));
      const chip = create("li", name, create("small", at === leader ? "host" : isConnected ? "" : "away"), create("b", `${scoreOf(at)}`));
      chip.style.setProperty("--ship", COLORS[at]);
      return [chip];
    });
    show("#scores", ...chips);
    show("#clock", `${saved.seconds} s`);
  }

  /** @type {Relay["sendPacket"]} */
  function send(channel, data, options) {
    try {
      match.sendPacket(channel, data, options);
    } catch (error) {
      // The steps go on until the server has confirmed a leave.
      if (!(error instanceof MatchError && error.kind === "left")) throw error;
    }
  }

  function sendControls() {
    const latest = { ...readControls(), isHidden: document.hidden };
    if (JSON.stringify(latest) === sentControls) return;
    sentControls = JSON.stringify(latest);
    send(CHANNEL.controls, encode(latest), { to: "leader" });
  }

  function resendControls() {
    sentControls = "";
    sendControls();
  }

  /** A browser slows the timers of a hidden tab. Only a visible one gets the lead, so that it does not go round. */
  function handOver() {
    if (leader !== seat || !document.hidden) return;
    const lead = connectedSeats().find((at) => at !== seat && controls.get(at)?.isHidden === false);
    if (lead !== undefined) void commit({ lead });
  }

  /** Keeps one input in flight. Steps repeat a lost change, and `outcome` has any failure. @param {Parameters<Relay["input"]>[0]} input */
  async function commit(input) {
    if (isSaving) return;
    isSaving = true;
    await match.input(input).catch(() => {});
    isSaving = false;
  }

  function step() {
    if (match.recovering) return;
    sendControls();
    if (leader !== seat) return;
    if (document.hidden) return handOver();

    if (saved.seconds === 0) {
      const seats = [...players.keys()].filter((at) => players[at].account);
      const best = Math.max(...seats.map(scoreOf));
      return void commit({ end: { winners: seats.filter((at) => scoreOf(at) === best) } });
    }
    if (round.seconds > 0) {
      const scores = players.map(({ account }) => round.scores[account] ?? 0);
      simulate(world, connectedSeats(), controls, scores);
      round.scores = Object.fromEntries(players.flatMap(({ account }, at) => (account ? [[account, scores[at]]] : [])));
      if (world.step % STEPS_PER_SECOND === 0) round.seconds--;
      send(CHANNEL.snapshot, encode(world), { unreliable: true });
    }
    // The lock rejects a former leader's late write, once its successor has written.
    if (JSON.stringify(round) !== JSON.stringify(saved)) void commit({ set: [{ key: ROUND_KEY, data: encode(round), isLocked: true }] });
  }

  match.on("state", update);
  match.on("packet", ({ seat: sender, channel, data }) => {
    if (channel === CHANNEL.resend) resendControls();
    if (channel === CHANNEL.controls) controls.set(sender, decode(data));
    if (channel !== CHANNEL.snapshot || sender !== leader) return;

    // An unreliable packet may have been overtaken. A much older step is that of a leader who began anew.
    const snapshot = decode(data);
    if (snapshot.step > world.step || snapshot.step < world.step - STEPS_PER_SECOND) world = snapshot;
  });
  // Each snapshot is complete, but controls are sent only when they change, so a gap may hide the latest.
  match.on("gap", () => {
    resendControls();
    if (leader === seat) send(CHANNEL.resend, new Uint8Array());
  });
  update();

  // The ships glide towards the latest snapshot, which smooths its steps and a change of leader.
  const shown = structuredClone(world.ships);
  let drawnAt = 0;
  let frame = requestAnimationFrame(function animate(now) {
    const share = 1 - Math.exp((drawnAt - now) / 40);
    for (const [at, ship] of shown.entries()) {
      for (const key of /** @type {const} */ (["x", "y", "vx", "vy"])) ship[key] += (world.ships[at][key] - ship[key]) * share;
    }
    draw(shown, world.orbs, connectedSeats(), seat);
    drawnAt = now;
    frame = requestAnimationFrame(animate);
  });
  const timer = setInterval(step, 1000 / STEPS_PER_SECOND);
  document.addEventListener("visibilitychange", step);
  canvas.focus();

  const summary = await outcome;
  cancelAnimationFrame(frame);
  clearInterval(timer);
  document.removeEventListener("visibilitychange", step);
  if (typeof summary === "string") return show("#clock", summary);

  show("#clock", !summary.winners.includes(seat) ? "You lost" : summary.winners.length > 1 ? "A draw" : "You won!");
  await reportGame(client, Math.min(5 * scoreOf(seat), 1000));
}

/** @returns {World} */
function newWorld() {
  const ring = (/** @type {number} */ count, /** @type {number} */ radius) =>
    Array.from({ length: count }, (_, at) => {
      const angle = (2 * Math.PI * (at + 0.5)) / count;
      return { x: WIDTH / 2 + radius * Math.cos(angle), y: HEIGHT / 2 + radius * Math.sin(angle), vx: 0, vy: 0 };
    });
  return { step: 0, ships: ring(COLORS.length, 230), orbs: ring(ORBS, 90) };
}

/** The rules of one step. @param {World} world @param {number[]} seats @param {Map<number, Controls>} controls @param {number[]} scores */
function simulate(world, seats, controls, scores) {
  world.step++;
  for (const seat of seats) steer(world.ships[seat], controls.get(seat));
  for (const ship of world.ships) move(ship, SHIP_RADIUS);
  for (const orb of world.orbs) move(orb, ORB_RADIUS);

  for (const seat of seats) {
    const ship = world.ships[seat];
    for (const other of seats.filter((at) => at !== seat)) {
      if (!ram(ship, world.ships[other]) || scores[other] === 0) continue;
      scores[other]--;
      world.orbs.push({ ...world.ships[other], vx: 40 * (Math.random() - 0.5), vy: 40 * (Math.random() - 0.5) });
    }

    // An orb that was knocked out must slow down first.
    const left = world.orbs.filter((orb) => distance(orb, ship) > SHIP_RADIUS + ORB_RADIUS || Math.hypot(orb.vx, orb.vy) > 2);
    scores[seat] += world.orbs.length - left.length;
    world.orbs = left;
  }

  const orb = { x: 30 + Math.random() * (WIDTH - 60), y: 30 + Math.random() * (HEIGHT - 60), vx: 0, vy: 0 };
  if (world.orbs.length < ORBS && world.ships.every((ship) => distance(orb, ship) > 100)) world.orbs.push(orb);
}

/** @param {Body} ship @param {Controls} [controls] */
function steer(ship, { x, y, isPoint } = { x: 0, y: 0, isPoint: false }) {
  const dx = isPoint ? (x - ship.x - 4 * ship.vx) / 30 : x;
  const dy = isPoint ? (y - ship.y - 4 * ship.vy) / 30 : y;
  // Another player's page has sent these numbers.
  const length = Math.max(Math.hypot(dx, dy), 1);
  if (!Number.isFinite(length)) return;
  ship.vx += (THRUST * dx) / length;
  ship.vy += (THRUST * dy) / length;
}

/** Moves a body, which bounces off the walls. @param {Body} body @param {number} radius */
function move(body, radius) {
  const x = body.x + body.vx;
  const y = body.y + body.vy;
  body.x = Math.min(Math.max(x, radius), WIDTH - radius);
  body.y = Math.min(Math.max(y, radius), HEIGHT - radius);
  body.vx *= body.x === x ? FRICTION : -FRICTION;
  body.vy *= body.y === y ? FRICTION : -FRICTION;
}

/** Bounces `ship` off `other` if it is the faster one, and returns whether the hit was hard. @param {Body} ship @param {Body} other */
function ram(ship, other) {
  const apart = distance(ship, other);
  if (apart === 0 || apart > 2 * SHIP_RADIUS) return false;

  const nx = (other.x - ship.x) / apart;
  const ny = (other.y - ship.y) / apart;
  const speed = ship.vx * nx + ship.vy * ny;
  const otherSpeed = -other.vx * nx - other.vy * ny;
  if (speed < otherSpeed || speed + otherSpeed <= 0) return false;

  const push = speed + otherSpeed + 3;
  Object.assign(ship, { vx: ship.vx - push * nx, vy: ship.vy - push * ny });
  Object.assign(other, { vx: other.vx + push * nx, vy: other.vy + push * ny });
  return speed > RAM_SPEED;
}

/** Returns a function that reads the keys, or else the pressed mouse or finger. @returns {() => Controls} */
function watchControls() {
  const keys = new Set();
  /** @type {Controls | null} */
  let point = null;

  window.addEventListener("keydown", (event) => {
    if (event.target instanceof HTMLInputElement || find("#orbs").hidden) return;
    if (event.code.startsWith("Arrow")) event.preventDefault();
    keys.add(event.code);
  });
  window.addEventListener("keyup", (event) => keys.delete(event.code));
  window.addEventListener("blur", () => keys.clear());
  canvas.onpointerdown = canvas.onpointermove = canvas.onpointerup = canvas.onpointercancel = (event) => {
    if (event.type === "pointerdown") canvas.setPointerCapture(event.pointerId);
    const scale = WIDTH / canvas.clientWidth;
    point = event.buttons ? { x: event.offsetX * scale, y: event.offsetY * scale, isPoint: true } : null;
  };

  const held = (/** @type {string[]} */ ...codes) => Number(codes.some((code) => keys.has(code)));
  const x = () => held("ArrowRight", "KeyD") - held("ArrowLeft", "KeyA");
  const y = () => held("ArrowDown", "KeyS") - held("ArrowUp", "KeyW");
  return () => point ?? { x: x(), y: y(), isPoint: false };
}

/** @param {Body[]} ships @param {Body[]} orbs @param {number[]} seats @param {number} ownSeat */
function draw(ships, orbs, seats, ownSeat) {
  /** @type {(x: number, y: number, radius: number, color: string, alpha?: number) => void} */
  const disc = (x, y, radius, color, alpha = 1) => {
    Object.assign(pen, { fillStyle: color, globalAlpha: alpha }).beginPath();
    pen.arc(x, y, radius, 0, 2 * Math.PI);
    pen.fill();
  };
  pen.reset();
  pen.scale(canvas.width / WIDTH, canvas.height / HEIGHT);

  for (const { x, y } of orbs) {
    disc(x, y, ORB_RADIUS * (1.9 + 0.3 * Math.sin(performance.now() / 200 + x)), "#ffb020", 0.18);
    disc(x, y, ORB_RADIUS, "#ffd24a");
    disc(x - 2, y - 2, 3, "#fff6d6");
  }
  for (const seat of seats) {
    const { x, y, vx, vy } = ships[seat];
    for (let back = 1; back < 7; back++) disc(x - back * vx, y - back * vy, SHIP_RADIUS - 2 * back, COLORS[seat], 0.16);
    if (seat === ownSeat) disc(x, y, SHIP_RADIUS + 8, COLORS[seat], 0.25);
    disc(x, y, SHIP_RADIUS, COLORS[seat]);
    for (let lamp = 0; lamp < 6; lamp++) {
      const angle = (lamp * Math.PI) / 3 + performance.now() / 600;
      disc(x + 14 * Math.cos(angle), y + 14 * Math.sin(angle), 1.7, "#fff", 0.9);
    }
    disc(x + vx / 4, y + vy / 4, 9, "#141936");
    disc(x + vx / 4 - 3, y + vy / 4 - 3, 2.5, "#fff", 0.8);
  }
}
