/** The screen of a running match: turns the controls into inputs, and states into the picture and the figures. */

import { Controls } from "./controls.js";
import { byId, clockText, setRows, setText, show, showText } from "./dom.js";
import { Movement } from "./movement.js";
import { isPredicting } from "./network.js";
import { InterpolationBuffer, ServerClock } from "./prediction.js";
import { HEALTH, Scene, positionOf, scoreRows, worldOf } from "./scene.js";

/** @import { Entity, Input, Reply, Summary } from "./skirmish.js" */
/** @import { TimedState } from "./match.js" */
/** @import { NetworkPanel } from "./network.js" */
/** @import { Point, World } from "./scene.js" */
/** @typedef {import("./match.js").Match<Input, Reply, Entity, Summary>} Match */

/** The server requires 4 ticks between two shots. The fifth allows for jitter. */
const RELOAD_TICKS = 5;
/** The longest part of an aim that the server accepts is 10,000. */
const AIM_LENGTH = 1000;
/** The other fighters are shown this far in the past, so that a late state causes no jump. */
const DELAY_TICKS = 2;

/** Shows a match until it ends, and returns its result. @param {Match} match @param {NetworkPanel} network */
export async function play(match, network) {
  const stop = new AbortController();
  show("match");
  new MatchScreen(match, stop.signal);
  network.follow(match, stop.signal);
  try {
    return await match.ended();
  } finally {
    stop.abort();
  }
}

class MatchScreen {
  #match;
  #scene;
  #controls;
  #clock;
  #movement;
  /** @type {InterpolationBuffer<World>} */
  #buffer = new InterpolationBuffer();
  /** The tick of the other fighters on the screen. */
  #seenTick = 0n;
  /** The newest state. @type {World | null} */
  #world = null;
  /** The direction that the server has, or 0 if that is unknown. */
  #direction = 0;
  #reloadedAt = 0;
  /** The shots that the server has accepted. */
  #shots = 0;
  /** The directions of the shots without a reply. @type {Set<Point>} */
  #unconfirmed = new Set();
  #predictedTick = -Infinity;
  /** The content of the score table. */
  #scores = "";

  /** @param {Match} match @param {AbortSignal} signal */
  constructor(match, signal) {
    this.#match = match;
    this.#scene = new Scene(/** @type {HTMLCanvasElement} */ (byId("canvas")));
    this.#clock = new ServerClock(match.tickRate);
    this.#movement = new Movement(this.#clock);
    this.#controls = match.seat === null ? null : new Controls(signal, () => this.#act());
    for (const id of ["own", "stick", "trigger", "keys", "predicts"]) byId(id).hidden = match.seat === null;
    setText("match-id", match.matchId);
    // A failure ends the match client, and `play` reports it.
    byId("leave").addEventListener("click", () => match.leave().catch(() => {}), { signal });
    match.on("state", (state) => this.#received(state));
    match.on("recovering", () => {
      // The server stops a fighter that was disconnected.
      this.#direction = 0;
      this.#showFigures();
    });
    if (match.state) this.#received(match.state);
    this.#showFigures();
    const frame = () => {
      if (signal.aborted) return;
      this.#draw(performance.now());
      requestAnimationFrame(frame);
    };
    frame();
    // The trigger repeats also while no state arrives.
    const timer = setInterval(() => this.#act(), 25);
    signal.addEventListener("abort", () => clearInterval(timer));
  }

  get #own() {
    return this.#world?.fighters.find(({ seat }) => seat === this.#match.seat);
  }

  /** @param {TimedState<Entity>} state */
  #received(state) {
    const now = performance.now();
    const world = worldOf(state);
    if (!world) return;
    this.#world = world;
    this.#buffer.add(state, world);
    this.#movement.smooth(now, () => {
      this.#clock.observe(now, state);
      this.#movement.reconcile(world, this.#own?.motion, state.processed);
    });
    if (!world.predicted) this.#scene.durableTick = world.tick;
    this.#showFigures();
  }

  /** Draws the others in the past, and the own fighter in the predicted future unless that is off. @param {number} now */
  #draw(now) {
    const sample = this.#buffer.sample(this.#clock.tick(now) - DELAY_TICKS);
    if (!sample) return;
    this.#seenTick = sample.seenTick;
    const fighter = this.#own;
    const confirmedAt = this.#confirmedAt(now);
    const at = isPredicting() ? this.#movement.shownAt(now) : confirmedAt;
    const facing = this.#aim(at ?? { x: 0, y: 0 });
    const unconfirmed = isPredicting() ? [...this.#unconfirmed] : [];
    this.#scene.draw(sample.from, sample.tick, fighter ? { fighter, at, facing, unconfirmed, confirmedAt } : null);
  }

  /** Returns the own position according to the newest state. @param {number} now */
  #confirmedAt(now) {
    const world = this.#world;
    const motion = this.#own?.motion;
    return world && motion ? positionOf(world.map, motion, Math.min(this.#clock.tick(now), world.tick + 1)) : null;
  }

  /** @param {Input} input */
  async #send(input) {
    const sentAt = performance.now();
    const pending = this.#match.input(input, { seenTick: this.#seenTick });
    this.#movement.predict(sentAt, this.#match.sequence, input.walk);
    const reply = await pending;
    this.#movement.smooth(performance.now(), () => this.#clock.observeReply(sentAt, reply.tick));
    return reply;
  }

  /** @param {Point} from @returns {Point} */
  #aim(from) {
    const { aim = null, target = null, heading = { x: 1, y: 0 } } = this.#controls ?? {};
    const map = this.#world?.map;
    const { x, y } = target && map ? { x: target.x * map.width - from.x, y: target.y * map.height - from.y } : (aim ?? heading);
    const scale = AIM_LENGTH / Math.hypot(x, y);
    return scale === Infinity ? heading : { x: Math.round(x * scale), y: Math.round(y * scale) };
  }

  /** Sends what the controls request. During a recovery it sends nothing, because the input would be stale. */
  #act() {
    const controls = this.#controls;
    const world = this.#world;
    if (!controls || !world || this.#match.recovering) return;
    const walk = controls.direction();
    if (walk !== this.#direction) {
      this.#direction = walk;
      this.#send({ walk }).catch(() => (this.#direction = 0));
    }
    const isLoaded = performance.now() >= this.#reloadedAt && world.ammunition > 0;
    const at = isPredicting() ? this.#movement.predictedAt(performance.now()) : this.#confirmedAt(performance.now());
    if (controls.isFiring && isLoaded && at) void this.#shoot(this.#aim(at));
  }

  /** @param {Point} direction */
  async #shoot({ x, y }) {
    const shot = { x, y };
    this.#reloadedAt = performance.now() + (RELOAD_TICKS * 1000) / this.#match.tickRate;
    this.#unconfirmed.add(shot);
    this.#showFigures();
    // A rejected shot costs no bullet. `play` reports an error that ends the match.
    const reply = await this.#send({ shoot: { dx: x, dy: y } }).catch(() => null);
    if (reply?.code === 0) this.#shots++;
    this.#unconfirmed.delete(shot);
    this.#showFigures();
  }

  #showFigures() {
    const [match, world, own] = [this.#match, this.#world, this.#own];
    const health = own?.score.health ?? 0;
    const condition = !own ? "" : health === 0 ? "Respawning…" : world?.ammunition ? "" : "No bullets: collect a crate";
    const absence = world && own ? absenceNotice(world, own.seat) : "";
    showText("notice", match.recovering ? "Reconnecting… The match continues in a moment." : absence || condition);
    if (!world) return;
    const seconds = Math.max(Math.ceil((world.map.endTick - world.tick) / match.tickRate), 0);
    setText("clock", clockText(seconds));
    setText("epoch", world.epoch);
    // The badge stays for a second, or it would flicker with every commit.
    if (world.predicted) this.#predictedTick = world.tick;
    byId("predicted").hidden = world.tick - this.#predictedTick > match.tickRate;
    setText("health", "♥".repeat(health).padEnd(HEALTH, "♡"));
    setText("bullets", world.ammunition);
    setText("shots", this.#shots);
    setText("unconfirmed", this.#unconfirmed.size > 0 ? `+${this.#unconfirmed.size}` : "");
    setText("earned", own?.score.coins ?? 0);
    const rows = scoreRows(world, match.seat);
    if (this.#scores !== (this.#scores = JSON.stringify(rows))) setRows("scores", rows);
  }
}

/** Returns the notice for a player whose opponents are all absent, or "". @param {World} world @param {number} ownSeat */
function absenceNotice({ fighters }, ownSeat) {
  const opponents = fighters.filter(({ seat }) => seat !== ownSeat);
  if (opponents.length === 0 || opponents.some(({ absence }) => !absence)) return "";

  const isOne = opponents.length === 1;
  if (opponents.some(({ absence }) => absence === "away")) return `Your ${isOne ? "opponent is" : "opponents are"} not connected.`;
  return `Your ${isOne ? "opponent has" : "opponents have"} left. Stay until the end to get the coins for your place.`;
}
