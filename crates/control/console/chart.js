/** A line chart of the recent load, and a bar chart of daily sums. */

import { el } from "./dom.js";
import { clock, locale, number, t } from "./language.js";
import { svg } from "./widgets.js";

/** @import { Point } from "./load.js" */
/** @typedef {{ name: keyof Point, label?: string }} Series */

const [WIDTH, HEIGHT] = [300, 100];
const DAY_MS = 86_400_000;
const SPAN_MIN_MS = 30_000;
/** A longer pause between two points interrupts the line. */
const GAP_MS = 10_000;

/** Returns the next round number, whose half is round too. @param {number} value */
function ceiling(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 4, 6, 8].find((step) => step * power >= value) ?? 10);
}

/** Splits the points that have a value into uninterrupted runs. @param {Point[]} points @param {keyof Point} name */
function runs(points, name) {
  /** @type {[number, number][][]} */
  const all = [];
  let last = -Infinity;
  for (const { at, [name]: value } of points) {
    if (value === undefined) continue;
    if (at - last > GAP_MS) all.push([]);
    all[all.length - 1].push([at, value]);
    last = at;
  }
  return all;
}

/**
 * @param {{ title: string, unit?: string, tone: string, series: Series[] }} options the first series is the headline
 * @param {Point[]} points at least one
 */
export function chart({ title, unit, tone, series }, points) {
  const latest = points[points.length - 1];
  const span = Math.max(SPAN_MIN_MS, latest.at - points[0].at);
  const peak = Math.max(...points.flatMap((point) => series.map(({ name }) => point[name] ?? 0)));
  const top = ceiling(Math.max(2, peak * 1.05));
  const x = (/** @type {number} */ at) => WIDTH * (1 - (latest.at - at) / span);
  /** @param {Point} point @param {Series} one */
  const shown = (point, { name }) => (point[name] === undefined ? "–" : number(point[name]));
  const lines = series.flatMap(({ name }, index) =>
    runs(points, name).flatMap((run) => {
      const corners = run.map(([at, value]) => `${x(at).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`);
      // The empty segment draws a single point as a dot.
      const path = `M${corners.join("L")}h0`;
      const line = svg("path", { class: index ? "line second" : "line", d: path });
      return index
        ? [line]
        : [svg("path", { class: "area", d: `${path}V${HEIGHT}H${x(run[0][0]).toFixed(1)}Z` }), line];
    }),
  );
  const readouts = points.slice(1).map((point, index) => {
    const [left, values] = [x(points[index].at), series.map((one) => `${one.label ?? ""} ${shown(point, one)}`)];
    return svg(
      "rect",
      { x: left, width: Math.max(0, x(point.at) - left), height: HEIGHT },
      svg("title", {}, `${clock(point.at)} ${values.join(" ")}`),
    );
  });
  const others = series.slice(1).map((one) => ` · ${one.label} ${shown(latest, one)}`);
  const note = [unit, series[0].label].filter(Boolean).join(" ") + others.join("");
  const axes = { x: [latest.at - span, latest.at].map(clock), y: [top, top / 2, 0] };
  return frame({ title, tone, latest: shown(latest, series[0]), peak, note, ...axes }, [...lines, ...readouts]);
}

/**
 * Returns a bar for each day in UTC. Without a `headline` and a `note`, the last day is today.
 * @param {{ title: string, tone: string, values: number[], range?: number[], headline?: string, note?: string,
 *   format?: (value: number) => string }} options the scale covers the values of `range`
 * @param {number} firstDayMs
 */
export function dailyChart({ title, tone, values, range = values, headline, note, format = number }, firstDayMs) {
  const top = ceiling(Math.max(2, ...range.map(Math.abs)));
  const bottom = range.some((value) => value < 0) ? -top : 0;
  const width = WIDTH / values.length;
  const y = (/** @type {number} */ value) => (HEIGHT * (top - value)) / (top - bottom);
  const date = (/** @type {number} */ day) =>
    new Date(firstDayMs + day * DAY_MS).toLocaleDateString(locale(), { month: "short", day: "numeric", timeZone: "UTC" });
  const bars = values.map((value, day) => `M${day * width + 1} ${y(0)}V${y(value)}h${width - 2}V${y(0)}Z`);
  const readouts = values.map((value, day) =>
    svg("rect", { x: day * width, width, height: HEIGHT }, svg("title", {}, `${date(day)}: ${format(value)}`)),
  );
  note ??= t("todayAndTotal", number(values.reduce((sum, value) => sum + value)), values.length);
  const axes = { x: [0, values.length - 1].map(date), y: [top, (top + bottom) / 2, bottom] };
  const labels = { title, tone, latest: headline ?? number(values[values.length - 1]), peak: Math.max(...values), note };
  return frame({ ...labels, ...axes }, [svg("path", { class: "bars", d: bars.join("") }), ...readouts]);
}

/**
 * Returns the card around a chart's shapes.
 * @param {{ title: string, tone: string, latest: string, peak: number, note: string, x: string[], y: number[] }} labels
 * @param {Node[]} shapes
 */
function frame({ title, tone, latest, peak, note, x, y }, shapes) {
  const grid = svg("path", { class: "grid", d: [0, HEIGHT / 2, HEIGHT].map((y) => `M0 ${y}H${WIDTH}`).join("") });
  const label = t("chartLabel", title, latest, number(peak));
  const plot = svg(
    "svg",
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": label },
    grid,
    ...shapes,
  );
  /** @param {string} kind @param {string[]} marks */
  const axis = (kind, marks) =>
    el("div", { class: kind, "aria-hidden": "true" }, ...marks.map((mark) => el("span", {}, mark)));
  return el(
    "section",
    { class: `card chart ${tone}`, "aria-label": title },
    el("h2", {}, title),
    el("p", {}, el("strong", {}, latest), " ", el("span", { class: "muted" }, note)),
    el("div", { class: "plot" }, axis("y", y.map(number)), plot, axis("x", x)),
  );
}
