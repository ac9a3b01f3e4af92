/** The differences that a publication or a rollback would make, and the dialogs that request them. */

import { el, fill } from "./dom.js";
import { FieldError, acknowledgement, checkbox, confirm, field, input, reasonField } from "./forms.js";
import { stringify } from "./json.js";
import { number, t } from "./language.js";
import { pager } from "./live.js";
import { paragraph } from "./support.js";
import { badge, card, failure, hint, mono, padded, row, stack, table, tabs, text, toast } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Page } from "./page.js" */
/** @import { DataDiff, DataSubject, DataVersion } from "./types.js" */

/** The part of a version that has the scripts. */
const CODE = "_code";

/** @param {string} hash */
export const short = (hash) => hash.slice(0, 12);

/** @param {string} part */
export const partName = (part) => (part === CODE ? t("data.code") : part);

/** @param {string} line */
export const english = (line) => el("div", { lang: "en" }, paragraph(line));

/** @param {DataSubject} of */
export const pending = (of) => of.scheduled.filter((entry) => !entry.failure);

/**
 * Opens the dialog that requests approval for a call.
 * @param {Page} page
 * @param {{ id: string, title: string, args: () => unknown }} call
 * @param {Child[]} children
 */
export function request(page, { id, title, args }, ...children) {
  const reason = reasonField();
  const write = page.writer(id);
  const submit = async () => write(await args(), reason.read(), t("saved"));
  confirm({ title, verb: t("requestApproval"), danger: true, submit }, ...children, reason.element);
}

/** @param {string} [after] a time that the chosen one must follow */
export function timeField(after) {
  const control = input({ type: "datetime-local" });
  function read() {
    // A date without a time has an empty value too, and must not mean "now".
    if (!control.value && !control.validity.badInput && !after) return undefined;
    const at = new Date(control.value);
    if (after && !(at > new Date(after))) {
      throw new FieldError(control, t("data.notAfter", new Date(after).toLocaleString()));
    }
    if (at.getTime() > Date.now()) return at.toJSON();
    throw new FieldError(control, t("data.notFuture"));
  }
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const help = t(after ? "data.zoneHelp" : "data.publishAtHelp", zone);
  return { element: field(t("data.publishAt"), control, help), read, control };
}

/** Returns a checkbox for each harm, and a function that returns their names once all are ticked. @param {DataDiff} diff */
function consent({ harms = [] }) {
  const boxes = harms.map((harm) => acknowledgement(harm.text, t("data.accept", harm.name)));
  function read() {
    for (const box of boxes) box.check();
    return harms.map((harm) => harm.name);
  }
  return { elements: boxes.map((box) => box.element), read };
}

/**
 * @param {Page} page
 * @param {{ subject: string, to: string, at?: string, parts?: string[] }} query
 * @param {DataDiff} diff its first page
 */
function publishAction(page, query, diff) {
  const id = "data.publish";
  function open() {
    const time = timeField(query.at);
    const harms = consent(diff);
    async function args() {
      const at = time.read();
      const accept = harms.read();
      // A scheduled publication may lie between the compared time and the chosen one.
      /** @type {DataDiff} */
      const then = at ? await page.read("data.diff", { ...query, at }) : diff;
      if (stringify(then.base ?? {}) !== stringify(diff.base ?? {})) {
        throw new FieldError(time.control, t("data.otherBase"));
      }
      return { subject: query.subject, hash: query.to, at, base: diff.base, accept };
    }
    const title = t("actionTitle", t(id), short(query.to));
    const parts = Object.keys(diff.base ?? {}).map(partName);
    request(page, { id, title, args }, el("p", {}, t("data.changesParts", parts.join(", "))), ...harms.elements, time.element);
  }
  return page.action(id, t(id), open, "primary");
}

/** Opens the dialog of a rollback, which names each part that it restores. @param {Page} page @param {DataSubject} of @param {DataVersion} version */
export async function openRollback(page, { subject }, version) {
  /** @param {string[]} [parts] @returns {Promise<DataDiff>} */
  const compare = (parts) => page.read("data.diff", { subject, to: version.hash, rollback: true, parts });
  const whole = await compare().catch((error) => void toast(failure(error)));
  if (!whole) return;

  const boxes = new Map(Object.keys(whole.base ?? {}).map((part) => [part, checkbox(true)]));
  const chosen = () => [...boxes].filter(([, box]) => box.checked).map(([part]) => part);
  const findings = el("div", { class: "stack" });
  let shown = { parts: chosen(), harms: consent(whole) };
  fill(findings, ...shown.harms.elements);

  async function args() {
    const parts = chosen();
    const [first] = boxes.values();
    if (first && parts.length === 0) throw new FieldError(first, t("data.chooseParts"));
    // Other parts may do other harms.
    if (stringify(parts) !== stringify(shown.parts)) {
      shown = { parts, harms: consent(await compare(parts)) };
      fill(findings, ...shown.harms.elements);
    }
    const base = Object.fromEntries(parts.map((part) => [part, whole?.base?.[part]]));
    return { subject, version: version.number, base, accept: shown.harms.read() };
  }

  const fields = [...boxes].map(([part, box]) => field(partName(part), box));
  const call = { id: "data.rollback", title: t("data.rollbackTitle", version.number), args };
  const refusals = (whole.refusals ?? []).map(english);
  request(page, call, el("p", {}, t("data.rollbackHelp")), stack(...fields), ...refusals, findings);
}

/** @param {DataDiff["rows"][number]["cells"][number]} cell */
const cellChange = ({ column, before, after }) =>
  row(
    mono(column),
    before !== null && el("del", {}, text(before)),
    before !== null && after !== null && "→",
    after !== null && el("ins", {}, text(after)),
  );

/** Offers a comparison with the version that each scheduled publication will make. @param {Page} page @param {DataSubject} of @param {string} to */
function timeTabs(page, of, to) {
  const parts = page.parameter("parts") || undefined;
  /** @param {string} label @param {string} at @returns {[string, string, boolean]} */
  const tab = (label, at) => [
    page.href("data", { subject: of.subject, to, parts, at: at || undefined }),
    label,
    at === page.parameter("at"),
  ];
  const later = pending(of).map(({ at_ms }) =>
    tab(t("data.after", new Date(at_ms).toLocaleString()), new Date(at_ms).toJSON()),
  );
  return later.length > 0 && tabs([tab(t("data.now"), ""), ...later]);
}

/** @param {DataDiff} diff */
function findingCards({ refusals = [], harms = [], warnings = [], steps = [] }) {
  /** @param {string} title @param {string[]} lines */
  const list = (title, lines) => lines.length > 0 && card(title, null, padded(...lines.map(english)));
  const named = harms.map((harm) => `${harm.name}: ${harm.text}`);
  return [
    list(t("data.refusals"), refusals),
    list(t("data.harms"), named),
    list(t("data.warnings"), warnings),
    list(t("data.steps"), steps),
  ];
}

/** @param {Page} page @param {DataSubject} of @param {string} to @param {boolean} rollback */
export async function differences(page, of, to, rollback) {
  const from = page.parameter("from") || undefined;
  const skip = Number(page.parameter("after")) || 0;
  const parts = page.parameter("parts") ? page.parameter("parts").split(",") : undefined;
  const query = { subject: of.subject, to, at: page.parameter("at") || undefined, parts };
  /** @type {DataDiff} */
  const diff = await page.read("data.diff", { ...query, from, rollback, skip });

  const totals = table(diff.tables, (totals) => totals.table, t("data.noDifferences"), [
    [t("table"), (totals) => mono(partName(totals.table))],
    [t("data.added"), (totals) => number(totals.added)],
    [t("data.changed"), (totals) => number(totals.changed)],
    [t("data.removed"), (totals) => number(totals.removed)],
  ]);
  const rows = table(diff.rows, (change) => `${change.table} ${change.key}`, "", [
    [t("table"), (change) => mono(partName(change.table))],
    [t("key"), (change) => mono(change.key)],
    [t("state"), (change) => badge(change.change)],
    [t("data.changes"), (change) => el("div", {}, ...change.cells.map(cellChange))],
  ]);

  // Only the first page of a comparison with the current version has the plan.
  const isPublication = !from && !rollback;
  const canPublish = isPublication && Object.keys(diff.base ?? {}).length > 0 && !diff.refusals?.length;
  const title = from ? t("data.fromTo", short(from), short(to)) : t("data.fromCurrent", short(to));
  return [
    isPublication && timeTabs(page, of, to),
    ...findingCards(diff),
    card(title, canPublish && publishAction(page, query, diff), totals),
    diff.rows.length > 0 && card(null, null, rows),
    isPublication && skip > 0 && hint(t("data.firstPage")),
    pager(page, "data", diff.next === null ? null : String(diff.next)),
  ];
}
