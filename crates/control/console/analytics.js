/** The kit's daily counts: players, retention, revenue and events, of all players or of each variant of an experiment. */

import { dailyChart } from "./chart.js";
import { visible } from "./code.js";
import { el } from "./dom.js";
import { field, select } from "./forms.js";
import { locale, number, t } from "./language.js";
import { live } from "./live.js";
import { card, empty, hint, muted, table, text } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Page } from "./page.js" */
/** @typedef {Record<string, number | bigint>} Sums */
/** @typedef {Record<"active" | "new" | "unpriced" | "dropped", number> & Record<"retained" | "revenue" | "sandbox_revenue", Sums> & { events?: Sums }} Day */
/** @typedef {{ name: string, totals: Sums }} EventTotals */
/** @typedef {{ id: string, label: string, read: (day: Day) => number }} Currency */
/**
 * @typedef {object} Measure
 * @property {string} title
 * @property {string} tone
 * @property {(days: Day[]) => { values: number[], headline: string, note: string }} of
 * @property {(value: number) => string} [format]
 */

/** @param {number[]} values */
const sum = (values) => values.reduce((total, value) => total + value, 0);
/** @param {number} value */
const percent = (value) => `${number(value)}%`;
/** @param {number} value */
const money = (value) => value.toLocaleString(locale(), { minimumFractionDigits: 2, maximumFractionDigits: 3 });

/** @returns {Measure} */
const active = () => ({
  title: t("analytics.active"),
  tone: "info",
  of(days) {
    const values = days.map((day) => day.active);
    return { values, headline: number(values[values.length - 1]), note: t("analytics.today") };
  },
});

/** @param {string} title @param {(day: Day) => number} read @param {(value: number) => string} format @returns {Measure} */
const total = (title, read, format) => ({
  title,
  tone: "good",
  format,
  of: (days) => ({ values: days.map(read), headline: format(sum(days.map(read))), note: t("analytics.inDays", days.length) }),
});

/** Leaves out the players who still have time to return. @param {number} age in days @returns {Measure} */
const retention = (age) => ({
  title: t("analytics.retention", age),
  tone: "warn",
  format: percent,
  of(days) {
    const ended = days.slice(0, -age - 1);
    const returned = ended.map((day) => Number(day.retained[age] ?? 0));
    const players = sum(ended.map((day) => day.new));
    return {
      values: ended.map((day, at) => day.new && (100 * returned[at]) / day.new),
      headline: players ? percent((100 * sum(returned)) / players) : "–",
      note: players ? t("analytics.returned", number(sum(returned)), number(players)) : t("analytics.tooEarly"),
    };
  },
});

/** Returns the currencies of real purchases, and then those of test purchases. @param {Day[]} days @returns {Currency[]} */
const currenciesOf = (days) =>
  /** @type {const} */ (["revenue", "sandbox_revenue"]).flatMap((kind) =>
    [...new Set(days.flatMap((day) => Object.keys(day[kind])))].sort().map((code) => ({
      id: kind === "revenue" ? code : `${code}-sandbox`,
      label: kind === "revenue" ? code : t("analytics.sandbox", code),
      read: (day) => Number(day[kind][code] ?? 0) / 1e6,
    })),
  );

/** @param {Page} page @param {"experiment" | "currency" | "event"} name @param {[string, string][]} options */
function choice(page, name, options) {
  const control = select(options, page.parameter(name));
  control.onchange = () => page.go("analytics", { ...Object.fromEntries(page.parameters), [name]: control.value });
  return field(t(`analytics.${name}`), control);
}

/** @param {Record<string, Day[]>} variants @param {Measure[]} measures */
function comparison(variants, measures) {
  /** @type {[string, (name: string) => Child][]} */
  const columns = measures.map((measure) => [
    measure.title,
    (name) => {
      const { headline, note } = measure.of(variants[name]);
      return el("div", {}, headline, el("div", {}, muted(note)));
    },
  ]);
  return card(null, null, table(Object.keys(variants), (name) => name, "", [[t("analytics.variant"), text], ...columns]));
}

/** @param {EventTotals[]} events @param {string[]} variants @param {number} days */
function eventTable(events, variants, days) {
  /** @type {[string, (event: EventTotals) => Child][]} */
  const columns = variants.map((name) => [visible(name) || t("analytics.everyone"), (it) => number(it.totals[name])]);
  const list = table(events, (it) => it.name, "", [[t("analytics.event"), (it) => text(it.name)], ...columns]);
  return card(t("analytics.events", days), null, list);
}

/** Returns a chart for each variant, all on one scale. @param {Record<string, Day[]>} variants @param {Measure} measure @param {number} firstDayMs */
function charts(variants, measure, firstDayMs) {
  const range = Object.values(variants).flatMap((days) => measure.of(days).values);
  return Object.entries(variants).map(([name, days]) => {
    const title = name ? `${measure.title} · ${visible(name)}` : measure.title;
    return dailyChart({ ...measure, ...measure.of(days), title, range }, firstDayMs);
  });
}

/** @param {Page} page */
async function report(page) {
  const experiment = page.parameter("experiment");
  /** @type {{ first_day_ms: number, experiments: string[], variants: Record<string, Day[]>, event?: string, events?: EventTotals[] }} */
  const result = await page.read("analytics.daily", { experiment, event: page.parameter("event") || undefined });
  const { first_day_ms, experiments, variants, event = "", events = [] } = result;
  const eventNames = [...new Set([event, ...events.map((it) => it.name)])];
  const days = Object.values(variants).flat();
  const currencies = currenciesOf(days);
  const names = [...new Set(["", ...experiments, experiment])];
  const toolbar = el(
    "div",
    { class: "toolbar" },
    choice(page, "experiment", names.map((name) => [name, visible(name) || t("analytics.everyone")])),
    currencies.length > 1 && choice(page, "currency", currencies.map(({ id, label }) => [id, label])),
    eventNames.length > 1 && choice(page, "event", eventNames.map((name) => [name, visible(name)])),
  );
  if (days.length === 0) return [toolbar, card(null, null, empty(t("nothing")))];

  const currency = currencies.find(({ id }) => id === page.parameter("currency")) ?? currencies.at(0);
  const measures = [
    active(),
    total(t(experiment ? "analytics.exposed" : "analytics.new"), (day) => day.new, number),
    total(currency ? t("analytics.revenueIn", currency.label) : t("analytics.revenue"), currency?.read ?? (() => 0), money),
    ...[1, 7, 30].map(retention),
  ];
  // A day has the count of only the selected event.
  const eventCount = (/** @type {Day} */ day) => sum(Object.values(day.events ?? {}).map(Number));
  if (event) measures.push(total(t("analytics.eventNamed", visible(event)), eventCount, number));
  const rows = measures.map((measure) => charts(variants, measure, first_day_ms));
  const warnings = /** @type {const} */ (["dropped", "unpriced"]).map((name) => {
    const count = sum(days.map((day) => day[name]));
    return count > 0 && hint(t(`analytics.${name}`, number(count)));
  });
  const grids = experiment
    ? [comparison(variants, measures), ...rows.map((row) => el("div", { class: "charts variants" }, ...row))]
    : [el("div", { class: "charts" }, ...rows.flat())];
  const totals = events.length > 0 && eventTable(events, Object.keys(variants), Object.values(variants)[0].length);
  return [toolbar, ...warnings, ...grids, totals];
}

/** @param {Page} page */
export const analytics = (page) => [live(page.signal, () => report(page))];
