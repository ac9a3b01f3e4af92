/** The kit's reports of chat lines: the queue, and one report with the lines around it. */

import { el } from "./dom.js";
import { t, term } from "./language.js";
import { live, pager } from "./live.js";
import { confirmedAction, idOf, loadPlayers, muteAction, paragraph, playerLink } from "./support.js";
import { badge, card, facts, link, muted, padded, row, table, tabs, text, time } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { ChatLine, Mute, Report } from "./types.js" */

/** @param {Page} page @param {boolean} closed */
async function queue(page, closed) {
  /** @type {{ reports: Report[], next: string }} */
  const found = await page.read("support.report.list", { closed, page_token: page.parameter("after") });
  await loadPlayers(page, found.reports.flatMap((it) => [it.author.account, it.reporter.account]));
  const list = table(found.reports, (it) => it.id, t("noReports"), [
    [t("time"), (it) => time(it.reported_ms)],
    [t("author"), (it) => playerLink(page, it.author)],
    [t("reportedLine"), (it) => paragraph(it.text)],
    [t("reporter"), (it) => playerLink(page, it.reporter)],
    [t("reason"), (it) => paragraph(it.reason)],
    ["", (it) => link(page.href("reports", { id: String(it.id) }), t("review"))],
  ]);
  return [card(null, null, list), pager(page, "reports", found.next)];
}

/** @param {Page} page @param {() => unknown} refresh */
async function details(page, refresh) {
  const args = { id: idOf(page) };
  /** @type {Report & { lines: ChatLine[], mute: Mute | null }} */
  const report = await page.read("support.report.show", args);
  await loadPlayers(page, [report.author, report.reporter, ...report.lines].map((it) => it.account));
  const call = { args, target: t("reportTitle", report.id) };
  const reported = report.lines.find((it) => it.number === report.number);
  const buttons = row(
    reported?.is_deleted === false &&
      confirmedAction(
        page,
        { ...call, id: "support.report.delete_line", verb: "deleteLine", help: "deleteLineHelp" },
        refresh,
      ),
    muteAction(page, report.author, report.mute !== null, refresh),
    !report.is_closed &&
      confirmedAction(page, { ...call, id: "support.report.close", verb: "closeReport" }, () => page.go("reports")),
  );
  const summary = padded(
    facts([[t("reportedLine"), paragraph(report.text)]]),
    facts([
      [t("author"), row(playerLink(page, report.author), report.mute && badge("muted"))],
      [t("conversation"), row(term(report.kind), report.kind !== "direct" && text(report.conversation_id))],
      [t("reporter"), playerLink(page, report.reporter)],
      [t("time"), time(report.reported_ms)],
      [t("reason"), paragraph(report.reason)],
    ]),
  );
  const lines = table(report.lines, (it) => it.number, t("nothing"), [
    [t("time"), (it) => row(time(it.sent_ms), it === reported && badge("reported"))],
    [t("author"), (it) => (it.is_deleted ? "–" : playerLink(page, it))],
    [t("letterText"), (it) => (it.is_deleted ? muted(t("deleted")) : paragraph(it.text))],
  ]);
  const title = el("span", { class: "row" }, call.target, report.is_closed && badge("closed"));
  return [card(title, buttons, summary), card(t("conversation"), null, lines)];
}

/** @param {Page} page */
export function reports(page) {
  const isClosed = page.parameter("list") === "closed";
  const isList = !page.parameter("id");
  return [
    tabs([
      [page.href("reports"), t("openReports"), isList && !isClosed],
      [page.href("reports", { list: "closed" }), t("closedReports"), isClosed],
    ]),
    live(page.signal, (refresh) => (isList ? queue(page, isClosed) : details(page, refresh))),
  ];
}
