/** The progress of the game's indexes, migrations and resumable jobs. */

import { el } from "./dom.js";
import { number, t } from "./language.js";
import { POLL_MS, live } from "./live.js";
import { badge, card, mono, table, text } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { TableJob } from "./types.js" */

/** @param {TableJob} job */
function details({ error, waiting_for, duplicates }) {
  const lines = duplicates.map(({ keys, value }) => t("sameValue", ...keys, value));
  if (waiting_for) lines.unshift(t("waitingFor", waiting_for));
  if (error) lines.unshift(error);
  return el("div", {}, ...lines.map((line) => el("p", { class: "comment" }, text(line))));
}

/** @param {TableJob} job */
const visited = ({ records }) => (Number(records) > 0 ? number(records) : "–");

/** @param {TableJob[]} jobs each has the name of its kind as `table`, and its key as `name` */
function resumableJobs(jobs) {
  const list = table(jobs, (it) => `${it.table} ${it.name}`, "", [
    [t("tableJob"), (it) => mono(it.table)],
    [t("jobKey"), (it) => mono(it.name)],
    [t("state"), (it) => badge(it.state)],
    [t("visitedRecords"), visited],
    [t("jobDetails"), details],
  ]);
  return jobs.length > 0 ? [card(t("runningJobs"), null, list)] : [];
}

/**
 * Returns a region that is empty for a game without indexes, migrations and running jobs.
 * @param {Page} page
 * @param {{ name: string }[]} tables the listed tables; a job of another is shown until it is done
 */
export const tableJobs = (page, tables) =>
  live(
    page.signal,
    async () => {
      /** @type {{ records?: { jobs?: TableJob[] } }} */
      const status = await page.read("provider.status");
      const listed = status.records?.jobs ?? [];
      const running = resumableJobs(listed.filter((job) => job.kind === "job"));
      const all = listed.filter((job) => job.kind !== "job");
      const jobs = all.filter((job) => job.state !== "done" || tables.some((it) => it.name === job.table));
      const list = table(jobs, (it) => `${it.table} ${it.kind} ${it.name}`, "", [
        [t("table"), (it) => mono(it.table)],
        [t("tableJob"), (it) => t(it.kind === "index" ? "indexNamed" : "migrationNumbered", it.name)],
        [t("state"), (it) => badge(it.state)],
        [t("visitedRecords"), visited],
        [t("jobDetails"), details],
      ]);
      return jobs.length > 0 ? [...running, card(t("tableJobs"), null, list)] : running;
    },
    POLL_MS,
  );
