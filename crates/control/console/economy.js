/** The kit's economy: the sources and sinks per day, the last audit, and the search for holders and items. */

import { Idempotent } from "./api.js";
import { dailyChart } from "./chart.js";
import { visible } from "./code.js";
import { el } from "./dom.js";
import { field, form, input, required, select, submitButton } from "./forms.js";
import { number, t } from "./language.js";
import { entryMoves, holderHistory, holderLink, itemOwners, loadHolders } from "./ledger.js";
import { live, pager } from "./live.js";
import { searchOf } from "./support.js";
import { badge, card, empty, facts, padded, table, text, time } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Page } from "./page.js" */
/** @import { LedgerAudit, Named } from "./types.js" */

/** Returns the parameters of the view for a search. @param {Page} page @param {string} wanted */
async function destination(page, wanted) {
  if (/^#\d+$/.test(wanted)) return { item: wanted.slice(1) };
  if (/^(player|guild|escrow|source|sink):/.test(wanted)) return { holder: wanted };
  const asAccount = { holder: `player:${wanted}` };
  if (page.refusal("support.player.search")) return asAccount;
  /** @type {{ players: Named[] }} */
  const { players } = await page.read("support.player.search", { search_text: wanted });
  // An erased account has postings, but no profile.
  return players.every((it) => it.account === wanted) ? asAccount : { search: wanted };
}

/** @param {Page} page */
async function matchingPlayers(page) {
  /** @type {{ players: Named[], next: string }} */
  const { players, next } = await page.read("support.player.search", searchOf(page));
  const holders = players.map((it) => `player:${it.account}`);
  await loadHolders(page, holders);
  const list = table(holders, (it) => it, t("noPlayers"), [[t("ledgerHolder"), (it) => holderLink(page, it)]]);
  return [card(null, null, list), pager(page, "economy", next)];
}

/** @param {Page} page */
function searchForm(page) {
  const control = input({ name: "search", value: page.parameter("search"), maxlength: "256" });
  async function submit() {
    page.go("economy", await destination(page, required(control).trim()));
  }
  return form([field(t("ledgerSearch"), control)], [submitButton(t("search"))], submit, "toolbar");
}

/** @param {Page} page */
async function lastAudit(page) {
  /** @type {LedgerAudit | null} */
  const report = await page.read("economy.last_audit");
  const once = new Idempotent();
  const button = page.action("economy.audit", t("auditNow"), async () => {
    const task = await once.post(page.path("functions", "economy.audit", "start"), { arguments: {} });
    page.go("tasks", { id: Object(task).id });
  });
  if (!report) return [card(t("lastAudit"), button, empty(t("noAudit")))];
  await loadHolders(page, report.mismatches.map((it) => it.holder));
  const summary = facts([
    [t("result"), badge(report.mismatch_count > 0 ? "failed" : "ok")],
    [t("time"), time(report.started_ms)],
    [t("postings"), number(report.postings)],
    [t("uniqueItems"), number(report.items)],
    [t("mismatches"), number(report.mismatch_count)],
  ]);
  const list = table(report.mismatches, (it) => it.holder + it.problem, "", [
    [t("ledgerHolder"), (it) => holderLink(page, it.holder)],
    [t("details"), (it) => text(it.problem)],
  ]);
  return [card(t("lastAudit"), button, padded(summary), report.mismatch_count > 0 && list)];
}

/** @param {Page} page */
async function flows(page) {
  /** @type {{ first_day_ms: number, assets: string[], asset: string, holders: Record<string, (number | bigint)[]> }} */
  const { first_day_ms, assets, asset, holders } = await page.read("economy.daily", { asset: page.parameter("asset") });
  if (assets.length === 0) return [card(null, null, empty(t("noPostings")))];
  const choice = select([...new Set([...assets, asset])].map((name) => [name, visible(name)]), asset);
  choice.onchange = () => page.go("economy", { asset: choice.value });
  /** @param {string} prefix @param {string} total @param {string} tone @param {number} sign */
  function charts(prefix, total, tone, sign) {
    const each = Object.entries(holders)
      .filter(([holder]) => holder.startsWith(prefix))
      .map(([holder, days]) => ({ title: visible(holder), values: days.map((it) => sign * Number(it) || 0) }));
    const sums = each[0]?.values.map((_, day) => each.reduce((sum, { values }) => sum + values[day], 0));
    const all = each.length > 1 ? [{ title: total, values: sums }, ...each] : each;
    return el("div", { class: "charts" }, ...all.map((it) => dailyChart({ ...it, tone }, first_day_ms)));
  }
  return [
    el("div", { class: "toolbar" }, field(t("asset"), choice)),
    charts("source:", t("allSources"), "good", -1),
    charts("sink:", t("allSinks"), "info", 1),
  ];
}

/** @param {Page} page @returns {((page: Page, refresh: () => unknown) => Promise<Child[]>)[]} */
function regions(page) {
  if (page.parameter("search")) return [matchingPlayers];
  if (page.parameter("item")) return [itemOwners];
  if (page.parameter("posting")) return [entryMoves];
  return page.parameter("holder") ? [holderHistory] : [lastAudit, flows];
}

/** @param {Page} page */
export const economy = (page) => [
  searchForm(page),
  ...regions(page).map((show) => live(page.signal, (refresh) => show(page, refresh))),
];
