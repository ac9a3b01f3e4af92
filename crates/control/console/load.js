/** Derives the load of one scope from its agents' samples, and holds its recent history. It has no I/O. */

/** @import { Agent, Sample } from "./types.js" */
/** @typedef {{ requests: number, errors: number, shed: number }} Rates per second */
/** @typedef {{ at: number, players: number, matches: number, p50: number, p99: number } & Partial<Rates>} Point */

export const HISTORY_MS = 5 * 60_000;

/** @param {Sample} before @param {Sample} now @returns {Rates} */
function ratesOf(before, now) {
  const restarted = now.uptime_ms < before.uptime_ms || now.requests < before.requests;
  // The counters of a new process began at 0.
  const seconds = (restarted ? Math.max(now.uptime_ms, 1000) : now.uptime_ms - before.uptime_ms) / 1000;
  /** @param {keyof Rates} name */
  const rate = (name) => Math.max(0, now[name] - (restarted ? 0 : before[name])) / seconds;
  return { requests: rate("requests"), errors: rate("errors"), shed: rate("shed") };
}

export class LoadHistory {
  /** @type {Point[]} */
  points = [];
  /**
   * The last sample of each live agent. Its rates need two samples.
   * @type {Map<string, { sample: Sample, rates?: Rates }>}
   */
  agents = new Map();

  /** @param {number} at Unix milliseconds @param {Agent[]} agents */
  add(at, agents) {
    const before = this.agents;
    this.agents = new Map();
    for (const { id, live, sample } of agents) {
      if (!live || !sample) continue;
      const last = before.get(id);
      const isRepeated = last?.sample.uptime_ms === sample.uptime_ms;
      this.agents.set(id, last && isRepeated ? last : { sample, rates: last && ratesOf(last.sample, sample) });
    }
    const all = [...this.agents.values()];
    /** @param {"players" | "matches"} name */
    const sum = (name) => all.reduce((total, { sample }) => total + sample[name], 0);
    /** @param {keyof Rates} name */
    const rate = (name) =>
      all.some((it) => it.rates) ? all.reduce((total, it) => total + (it.rates?.[name] ?? 0), 0) : undefined;
    // Percentiles cannot be added, so these are the slowest provider's.
    const [p50, p99] = /** @type {const} */ (["p50_us", "p99_us"]).map(
      (name) => Math.max(0, ...all.map((it) => it.sample[name])) / 1000,
    );
    const rates = { requests: rate("requests"), errors: rate("errors"), shed: rate("shed") };
    this.points = this.points.filter((point) => point.at >= at - HISTORY_MS);
    this.points.push({ at, players: sum("players"), matches: sum("matches"), p50, p99, ...rates });
  }
}
