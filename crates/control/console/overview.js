/** The overview: live charts of one scope, and the load of each provider. */

import { get } from "./api.js";
import { chart } from "./chart.js";
import { el } from "./dom.js";
import { number, t } from "./language.js";
import { POLL_MS, live, repeat } from "./live.js";
import { LoadHistory } from "./load.js";
import { scopeName } from "./page.js";
import { badge, card, hint, link, mono, row, table } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Agent, Topology } from "./types.js" */

const REDRAW_MS = 500;

/** By scope. @type {Map<string, LoadHistory>} */
const histories = new Map();
/** The latest poll. @type {Promise<Topology>} */
let latest;

/**
 * Polls the samples until the operator logs out, so that the charts continue behind other views.
 * @param {AbortSignal} signal
 */
export function startSampling(signal) {
  histories.clear();
  async function poll() {
    const topology = /** @type {Topology} */ (await get("/topology"));
    for (const name of new Set([...histories.keys(), ...topology.agents.map((it) => scopeName(it.scope))])) {
      const history = histories.get(name) ?? new LoadHistory();
      histories.set(name, history);
      history.add(
        Date.now(),
        topology.agents.filter((it) => scopeName(it.scope) === name),
      );
    }
    return topology;
  }
  // The overview shows a failure.
  void repeat(signal, POLL_MS, () => (latest = poll()).catch(() => {}));
}

/** @param {Agent} agent */
function condition({ live: isLive, sample }) {
  if (!isLive) return badge("disconnected");
  return row(
    badge(["normal", "near_limit", "overloaded"][sample?.overload ?? 0] ?? "overloaded"),
    sample?.draining && badge("draining"),
  );
}

/** @param {Page} page @param {Topology} topology */
function render(page, topology) {
  const agents = topology.agents.filter((it) => scopeName(it.scope) === scopeName(page.scope));
  const history = histories.get(scopeName(page.scope)) ?? new LoadHistory();
  /** @type {Parameters<typeof chart>[0][]} */
  const charts = [
    { title: t("playersOnline"), tone: "accent", series: [{ name: "players" }] },
    { title: t("requests"), unit: t("perSecond"), tone: "info", series: [{ name: "requests" }] },
    { title: t("errors"), unit: t("perSecond"), tone: "bad", series: [{ name: "errors" }] },
    {
      title: t("latency"),
      unit: "ms",
      tone: "good",
      series: [
        { name: "p99", label: "p99" },
        { name: "p50", label: "p50" },
      ],
    },
    { title: t("overload"), unit: t("shedPerSecond"), tone: "warn", series: [{ name: "shed" }] },
    { title: t("view.matches"), tone: "accent", series: [{ name: "matches" }] },
  ];
  /** @param {(load: NonNullable<ReturnType<LoadHistory["agents"]["get"]>>) => number | undefined} pick */
  const figure = (pick) => (/** @type {Agent} */ agent) => {
    const load = history.agents.get(agent.id);
    const value = load && pick(load);
    return value === undefined ? "–" : number(value);
  };
  const troubled = agents.filter((it) => !it.live || it.drift).length;
  const providers = table(agents, (it) => it.id, t("noAgents"), [
    [t("provider"), (it) => mono(it.id)],
    [t("state"), condition],
    [t("version"), (it) => mono(it.version)],
    [t("view.players"), figure((it) => it.sample.players)],
    [t("requestsPerSecond"), figure((it) => it.rates?.requests)],
    [t("errorsPerSecond"), figure((it) => it.rates?.errors)],
    ["p99 (ms)", figure((it) => it.sample.p99_us / 1000)],
  ]);
  return [
    troubled > 0 && hint(t("troubledAgents", troubled), " ", link(page.href("topology"), t("view.topology"))),
    history.points.length > 0 &&
      el("div", { class: "charts", "data-key": "charts" }, ...charts.map((it) => chart(it, history.points))),
    card(t("providers"), null, providers),
  ];
}

/** @param {Page} page */
export function overview(page) {
  /** @type {Topology | undefined} */
  let drawn;
  /** Waits for a poll that has not been drawn. */
  async function next() {
    while (!page.signal.aborted && drawn === (await latest))
      await new Promise((resolve) => setTimeout(resolve, REDRAW_MS));
    return (drawn = await latest);
  }
  return [live(page.signal, async () => render(page, await next()), REDRAW_MS)];
}
