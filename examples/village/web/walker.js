/** The player in one zone. Its steps are predicted, so they show before the server confirms them. */

import { MatchError } from "./match.js";
import { Predictor } from "./prediction.js";
import { DOORS, STRIDE, Scene } from "./scene.js";

/** @import { Input, Reply, Sprite } from "./village.js" */
/** @typedef {import("./match.js").Visit<Input, Reply, Sprite, object>} Visit */

/** @type {Record<string, number>} */
export const DIRECTIONS = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -STRIDE, ArrowDown: STRIDE };
const GROUND = ".,:_*p";
const MAP_ID = 100;
/** In an outage the player stops after this many steps, so that their resend stays within the rules' burst. */
const UNCONFIRMED_MAX = 6;

export class Walker {
  /** Null until the first state. @type {Scene | null} */
  scene = null;
  /** The tile to walk to. @type {number | null} */
  goal = null;
  /** Receives the code of a seed that was not sown. @type {(code: number) => void} */
  onUnsown = () => {};
  /** The plot to sow on arrival. @type {number | null} */
  #plot = null;
  #visit;
  /** The own tile. @type {Predictor<number, Input>} */
  #own = new Predictor(0, (tile, { step }) => (step && neighbours(tile).includes(step) ? step : tile));

  /** @param {Visit} visit */
  constructor(visit) {
    this.#visit = visit;
    visit.on("state", () => this.#draw());
    this.#draw();
  }

  /** Returns whether the rules have accepted the input. A crossing may end the visit first. @param {Input} input */
  async send(input) {
    const reply = this.#visit.input(input);
    this.#own.predict(this.#visit.sequence, input);
    this.#draw();
    try {
      const { code } = await reply;
      if (input.sow && code !== 0) this.onUnsown(code);
      return code === 0;
    } catch (error) {
      if (error instanceof MatchError) return error.applied === true;
      throw error;
    }
  }

  /** Walks to a tile, and sows there if it is a plot without a pumpkin to gather. @param {number} tile */
  visit(tile) {
    const sprites = [...(this.#visit.state?.entities.values() ?? [])];
    const isRipe = sprites.some((it) => it.tile === tile && it.kind === "pumpkin");
    this.goal = tile;
    this.#plot = this.scene?.at(tile) === "p" && !isRipe ? tile : null;
  }

  /** Makes a neighbouring tile the goal. @param {number} direction */
  head(direction) {
    this.goal = this.#own.state + direction;
  }

  /** Takes one step towards the goal. */
  walk() {
    const { state, sequence } = this.#visit;
    if (!state || !this.scene || this.goal === null || sequence - state.processed >= UNCONFIRMED_MAX) return;

    const step = firstStep(this.scene, this.#own.state, this.goal);
    if (step) return void this.send({ step });

    if (this.#plot === this.#own.state) void this.send({ sow: this.#plot });
    this.goal = null;
    this.#plot = null;
  }

  #draw() {
    const { state, seat } = this.#visit;
    const own = state?.entities.get(Number(seat));
    if (!state || !own) return;

    this.#own.reconcile(own.tile, state.processed);
    this.scene ??= new Scene(state.entities.get(MAP_ID)?.text ?? "");
    this.scene.draw(state.entities, Number(seat), this.#own.state);
  }
}

/** @param {number} tile */
function neighbours(tile) {
  return Object.values(DIRECTIONS).map((direction) => tile + direction);
}

/** Searches breadth-first from the goal, through no other door. @param {Scene} scene @param {number} from @param {number} goal */
function firstStep(scene, from, goal) {
  const isGround = (/** @type {number} */ tile) => GROUND.includes(scene.at(tile));
  if (from === goal || !isGround(from)) return null;

  const reached = new Set([goal]);
  for (const tile of reached) {
    if (neighbours(tile).includes(from)) return isGround(tile) || scene.at(tile) in DOORS ? tile : null;
    for (const next of neighbours(tile).filter(isGround)) reached.add(next);
  }
  return null;
}
