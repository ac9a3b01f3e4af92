// @ts-check
/**
 * Hides latency from a player: a clock estimate, client-side prediction and an interpolation buffer. They do no I/O and
 * read no clock, so a game feeds them the states and replies of match.js. Times are those of `performance.now()`.
 */

/** The fastest of this many states sets the clock. */
const OFFSETS_MAX = 20;
/** The median of this many replies sets the lead of inputs. */
const LEADS_MAX = 9;
const LEAD_SECONDS_MAX = 1;
/** The clock corrects an error by running this much faster or slower. */
const SLEW = 0.1;
/** It corrects a larger error at once. */
const SLEW_MS_MAX = 250;
/** A real-time state that is this late follows an outage, and restarts the clock. */
const OUTAGE_MS = 1000;
/** States that arrive within this time may be one burst, of which only the last shows the match's time. */
const BURST_MS = 75;
/** A stall shows in at least this many states, which are at least this much slower than the jitter explains. */
const STALL_STATES_MIN = 3;
const STALL_MS_MIN = 50;
/** Twice the window of unanswered inputs. */
const INPUTS_MAX = 128;
const STATES_MAX = 64;

/** @typedef {{ at: number, offset: number }} Arrival */

/**
 * An estimate of a match's clock as its states arrive, which is behind the server by the one-way delay. It jumps in a new
 * epoch, after a stall of the server, and after an error above 250 ms. All estimates are 0 before the first state.
 */
export class ServerClock {
  #tickRate;
  #epoch = 0n;
  /** The arrivals of the recent states, each with the match's time minus the local time. @type {Arrival[]} */
  #arrivals = [];
  /** When the clock last discarded its earlier arrivals. */
  #restartedAt = 0;
  /** The offset in use at `#observedAt`. It approaches `#target`. */
  #offset = 0;
  #observedAt = 0;
  #target = 0;
  /** In ticks. @type {number[]} */
  #leads = [];
  #lead = 0;

  /** @param {number} tickRate the match's */
  constructor(tickRate) {
    if (!(tickRate >= 0)) throw new RangeError(`failed to create a clock: the tick rate is ${tickRate}; pass match.tickRate`);
    this.#tickRate = tickRate;
  }

  /**
   * Records the arrival of a state.
   * @param {number} now
   * @param {{ epoch: bigint, tick: bigint, elapsedMs: number }} state
   */
  observe(now, { epoch, tick, elapsedMs }) {
    if (epoch < this.#epoch) return;
    const offset = (this.#tickRate > 0 ? (Number(tick) * 1000) / this.#tickRate : elapsedMs) - now;
    // An event-driven match sends too few states to wait for a confirmation.
    const lateMax = this.#tickRate > 0 ? OUTAGE_MS : SLEW_MS_MAX;
    if (epoch > this.#epoch || this.#target - offset > lateMax) this.#arrivals = [];
    this.#epoch = epoch;

    pushBounded(this.#arrivals, { at: now, offset }, OFFSETS_MAX);
    const outdated = countBeforeStall(this.#arrivals, now);
    this.#arrivals.splice(0, outdated);
    if (outdated > 0 || this.#arrivals.length === 1) this.#restartedAt = now;

    const current = this.#offsetAt(now);
    this.#target = Math.max(...this.#arrivals.map((it) => it.offset));
    const jumps = now - this.#restartedAt < BURST_MS || Math.abs(this.#target - current) > SLEW_MS_MAX;
    this.#offset = jumps ? this.#target : current;
    this.#observedAt = now;
  }

  /** Records that an input sent at `sentAt` was applied in `tick`. @param {number} sentAt @param {bigint} tick */
  observeReply(sentAt, tick) {
    if (this.#arrivals.length === 0) return;
    pushBounded(this.#leads, clamp(Number(tick) - this.tick(sentAt), 0, LEAD_SECONDS_MAX * this.#tickRate), LEADS_MAX);
    this.#lead = [...this.#leads].sort((a, b) => a - b)[(this.#leads.length - 1) >> 1];
  }

  /** Returns the time since the start of the match. @param {number} now */
  elapsedMs(now) {
    return this.#arrivals.length === 0 ? 0 : now + this.#offsetAt(now);
  }

  /** Returns the fractional tick whose state is due now; 0 in an event-driven match. @param {number} now */
  tick(now) {
    return (this.elapsedMs(now) * this.#tickRate) / 1000;
  }

  /** Returns the tick that will apply an input sent now, at most a second after `tick`. @param {number} now */
  inputTick(now) {
    return this.tick(now) + this.#lead;
  }

  /** @param {number} now */
  #offsetAt(now) {
    const stepMax = SLEW * Math.max(now - this.#observedAt, 0);
    return this.#offset + clamp(this.#target - this.#offset, -stepMax, stepMax);
  }
}

/**
 * The server's state `S` with the inputs `I` that it does not include yet. Use one per joined match.
 *
 * It keeps the last 128 inputs even if they are processed, because a new owner may have lost them.
 * @template S, I
 */
export class Predictor {
  #state;
  #apply;
  /** @type {{ sequence: bigint, input: I }[]} */
  #inputs = [];
  #processed = 0n;

  /**
   * @param {S} state
   * @param {(state: S, input: I) => S} apply returns a new state; it runs many times per input, so it must be pure
   */
  constructor(state, apply) {
    this.#state = state;
    this.#apply = apply;
  }

  /** The predicted state. */
  get state() {
    return this.#state;
  }

  /**
   * Applies an input. Call it after every `match.input`: one that was not sent repeats a number, and is ignored.
   * @param {bigint} sequence `match.sequence`
   * @param {I} input
   */
  predict(sequence, input) {
    if (sequence <= (this.#inputs.at(-1)?.sequence ?? 0n)) return;
    if (sequence > this.#processed) this.#state = this.#apply(this.#state, input);
    pushBounded(this.#inputs, { sequence, input }, INPUTS_MAX);
  }

  /** Restarts from the server's state, and replays the later inputs. @param {S} state @param {bigint} processed */
  reconcile(state, processed) {
    this.#state = state;
    this.#processed = processed;
    for (const { sequence, input } of this.#inputs) {
      if (sequence > processed) this.#state = this.#apply(this.#state, input);
    }
  }
}

/**
 * The two values around a tick.
 * @template T
 * @typedef {object} Sample
 * @property {T} from the value at or before the tick
 * @property {T} to the next value, or `from` if there is none
 * @property {number} fraction the position between them, from 0 to 1
 * @property {number} tick the requested tick, limited to those in the buffer
 * @property {bigint} seenTick the nearest whole tick, for `match.input`
 */

/**
 * The values of the last 64 states of the newest epoch.
 * @template T
 */
export class InterpolationBuffer {
  #epoch = 0n;
  /** @type {{ tick: number, value: T }[]} */
  #values = [];

  /**
   * Adds the value of a state, unless a newer one is there. A new epoch may repeat ticks, so it empties the buffer.
   * @param {{ epoch: bigint, tick: bigint }} state
   * @param {T} value
   */
  add({ epoch, tick }, value) {
    if (epoch > this.#epoch) this.#values = [];
    if (epoch < this.#epoch || tick <= (this.#values.at(-1)?.tick ?? -1)) return;
    this.#epoch = epoch;
    pushBounded(this.#values, { tick: Number(tick), value }, STATES_MAX);
  }

  /**
   * Returns the values around a fractional tick, or null while the buffer is empty. It does not extrapolate.
   * @param {number} wanted
   * @returns {Sample<T> | null}
   */
  sample(wanted) {
    if (this.#values.length === 0) return null;
    const index = Math.max(this.#values.findLastIndex(({ tick }) => tick <= wanted), 0);
    const [from, to = from] = this.#values.slice(index, index + 2);
    const tick = clamp(wanted, from.tick, to.tick);
    const fraction = (tick - from.tick) / Math.max(to.tick - from.tick, 1);
    return { from: from.value, to: to.value, fraction, tick, seenTick: BigInt(Math.round(tick)) };
  }
}

/**
 * Returns the number of arrivals that precede a stall of the server, or 0. A stall leaves all later states late, whereas
 * the states that a network has held up arrive in a burst that ends on time.
 * @param {Arrival[]} arrivals @param {number} now
 */
function countBeforeStall(arrivals, now) {
  const count = Math.min(arrivals.findLastIndex(({ at }) => now - at >= BURST_MS), arrivals.length - STALL_STATES_MIN);
  if (count < STALL_STATES_MIN) return 0;

  const offsets = arrivals.map(({ offset }) => offset);
  const earlier = offsets.slice(0, count).sort((a, b) => a - b);
  const slow = earlier[count >> 2];
  const jitter = earlier[count - 1] - slow;
  return slow - Math.max(...offsets.slice(count)) > Math.max(jitter, STALL_MS_MIN) ? count : 0;
}

/** Returns `min` for NaN. @param {number} value @param {number} min @param {number} max */
function clamp(value, min, max) {
  return value > min ? Math.min(value, max) : min;
}

/** @template T @param {T[]} queue @param {T} item @param {number} countMax */
function pushBounded(queue, item, countMax) {
  if (queue.push(item) > countMax) queue.shift();
}
