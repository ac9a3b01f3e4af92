/** Data tables and live settings: their versions, differences and publication. */

import { uploadAction } from "./data-upload.js";
import { el } from "./dom.js";
import { FieldError, confirm, field, input, reasonField } from "./forms.js";
import { stringify } from "./json.js";
import { number, t } from "./language.js";
import { live, pager } from "./live.js";
import { schemaEditor } from "./schema.js";
import { paragraph } from "./support.js";
import { action, badge, card, hint, link, mono, padded, row, stack, table, tabs, text, time } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Page } from "./page.js" */
/** @import { Approval, DataDiff, DataSubject, DataVersion, LiveSettings } from "./types.js" */

const TABLES = "tables";

/** @param {string} hash */
const short = (hash) => hash.slice(0, 12);

/** @param {Page} page @param {DataSubject} of @param {string} to @param {string} [from] by default the current bundle */
const diffLink = (page, { subject }, to, from) =>
  link(page.href("data", { subject, to, from }), t(from ? "data.changes" : "data.compare"));

/** Returns a link to the changes that a request would make. @param {Page} page @param {Approval} approval */
export function reviewLink(page, approval) {
  if (approval.state !== "pending" || !["data.publish", "data.rollback"].includes(approval.function)) return null;
  const { subject, hash, version } = Object(approval.arguments);
  const target = approval.function === "data.publish" ? { to: hash } : { version: String(version ?? "previous") };
  return row(link(page.href("data", { subject: subject ?? TABLES, ...target }), t("data.compare")));
}

/**
 * Opens the dialog that requests approval for a call.
 * @param {Page} page
 * @param {{ id: string, title: string, args: () => unknown }} call
 * @param {Child[]} children
 */
function request(page, { id, title, args }, ...children) {
  const reason = reasonField();
  const write = page.writer(id);
  const submit = () => write(args(), reason.read(), t("saved"));
  confirm({ title, verb: t("requestApproval"), danger: true, submit }, ...children, reason.element);
}

function timeField() {
  const control = input({ type: "datetime-local" });
  function read() {
    // A date without a time has an empty value too, and must not mean "now".
    if (!control.value && !control.validity.badInput) return undefined;
    const at = new Date(control.value);
    if (at.getTime() > Date.now()) return at.toJSON();
    throw new FieldError(control, t("data.notFuture"));
  }
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return { element: field(t("data.publishAt"), control, t("data.publishAtHelp", zone)), read };
}

/** @param {Page} page @param {DataSubject} of @param {string} hash */
function publishAction(page, { subject }, hash) {
  const id = "data.publish";
  function open() {
    const at = timeField();
    const title = t("actionTitle", t(id), short(hash));
    request(page, { id, title, args: () => ({ subject, hash, at: at.read() }) }, at.element);
  }
  return page.action(id, t(id), open, "primary");
}

/** Compares JSON values, whatever the order of their keys. @param {unknown} a @param {unknown} b @returns {boolean} */
function isEqual(a, b) {
  if (!(a instanceof Object && b instanceof Object)) return stringify(a ?? null) === stringify(b ?? null);
  return Object.keys({ ...a, ...b }).every((key) => isEqual(Object(a)[key], Object(b)[key]));
}

/** @param {Page} page @param {string} subject @param {LiveSettings} settings */
function settingsCard(page, subject, { schema, configured, overrides, effective }) {
  const id = "data.set";
  /** @param {string} title @param {Child} content @param {() => unknown} values */
  function open(title, content, values) {
    const at = timeField();
    request(page, { id, title, args: () => ({ subject, values: values(), at: at.read() }) }, content, at.element);
  }
  function edit() {
    const editor = schemaEditor(schema, effective);
    const changed = () =>
      Object.entries(Object(editor.read())).filter(([key, it]) => it !== undefined && !isEqual(it, configured[key]));
    open(t("editName", subject), stack(hint(t("data.editHelp")), editor.element), () => Object.fromEntries(changed()));
  }
  const reset = () => open(t("data.reset"), el("p", {}, t("data.resetHelp")), () => ({}));
  const list = table(Object.keys({ ...configured, ...effective }), String, t("nothing"), [
    [t("key"), mono],
    [t("value"), (key) => row(mono(stringify(effective[key])), Object.hasOwn(overrides, key) && badge("overridden"))],
    [t("data.configured"), (key) => mono(stringify(configured[key]))],
  ]);
  const buttons = row(page.action(id, t("data.reset"), reset), page.action(id, t("edit"), edit, "primary"));
  return card(t("data.settings"), buttons, list);
}

/** @returns {[string, (version: DataVersion) => Child][]} */
const versionColumns = () => [
  [t("data.bundle"), (it) => mono(short(it.hash))],
  [t("time"), (it) => time(it.at_ms)],
  [t("requestedBy"), (it) => text(it.by)],
  [t("approvedBy"), (it) => text(it.approved_by)],
  [t("reason"), (it) => text(it.note)],
];

/** Shows the deployed folders that are not released, and the tables that the last release has left. @param {Page} page @param {DataSubject} of */
function releaseCards(page, of) {
  const { waiting, conflicts } = of.release;
  const english = (/** @type {string} */ it) => el("div", { lang: "en" }, paragraph(it));
  const list = table(waiting, (it) => it.node, "", [
    [t("node"), (it) => mono(it.node)],
    [t("reason"), (it) => english(it.why)],
    ["", (it) => it.bundle !== "" && diffLink(page, of, it.bundle)],
  ]);
  return [
    waiting.length > 0 && card(t("data.unreleased"), null, list),
    conflicts.length > 0 && card(t("data.conflicts"), null, padded(...conflicts.map(english))),
  ];
}

/** @param {Page} page @param {DataSubject} of */
function scheduledCard(page, of) {
  const id = "data.cancel";
  /** @param {DataVersion} it */
  const cancel = (it) => {
    const args = () => ({ subject: of.subject, number: it.number });
    request(page, { id, title: t("actionTitle", t(id), short(it.hash)), args });
  };
  const list = table(of.scheduled, (it) => it.number, "", [
    [t("state"), (it) => (it.failure ? el("div", {}, badge("failed"), paragraph(it.failure)) : badge("waiting"))],
    ...versionColumns(),
    ["", (it) => row(diffLink(page, of, it.hash), page.action(id, t(id), () => cancel(it)))],
  ]);
  return of.scheduled.length > 0 && card(t("data.scheduled"), null, list);
}

/** @param {Page} page @param {DataSubject} of */
function versionsCard(page, of) {
  const id = "data.rollback";
  /** @param {DataVersion} it */
  function actions(it) {
    const previous = of.versions[of.versions.indexOf(it) + 1];
    const args = () => ({ subject: of.subject, version: it.number });
    const open = () =>
      request(page, { id, title: t("data.rollbackTitle", it.number), args }, el("p", {}, t("data.rollbackHelp")));
    return row(
      previous && diffLink(page, of, it.hash, previous.hash),
      it.hash !== of.current && page.action(id, t(id), open),
    );
  }
  const list = table(of.versions, (it) => it.number, t("data.noVersions"), [
    [t("version"), (it) => row(String(it.number), it === of.versions[0] && badge("current"))],
    ...versionColumns(),
    ["", actions],
  ]);
  return card(t("data.versions"), null, list);
}

/** @param {Page} page @param {DataSubject} of */
function bundlesCard(page, of) {
  const list = table(of.bundles, (it) => it.hash, t("data.noBundles"), [
    [t("data.bundle"), (it) => row(mono(short(it.hash)), it.hash === of.current && badge("current"))],
    [t("data.bytes"), (it) => number(it.bytes)],
    [t("time"), (it) => time(it.at_ms)],
    [t("data.uploadedBy"), (it) => text(it.by)],
    ["", (it) => it.hash !== of.current && diffLink(page, of, it.hash)],
  ]);
  return card(t("data.bundles"), null, list);
}

/** @param {DataDiff["rows"][number]["cells"][number]} cell */
const cellChange = ({ column, before, after }) =>
  row(
    mono(column),
    before !== null && el("del", {}, text(before)),
    before !== null && after !== null && "→",
    after !== null && el("ins", {}, text(after)),
  );

/** @param {Page} page @param {DataSubject} of @param {string} to */
async function differences(page, of, to) {
  const from = page.parameter("from") || undefined;
  const skip = Number(page.parameter("after")) || 0;
  /** @type {DataDiff} */
  const diff = await page.read("data.diff", { subject: of.subject, from, to, skip });
  const totals = table(diff.tables, (it) => it.table, t("data.noDifferences"), [
    [t("table"), (it) => mono(it.table)],
    [t("data.added"), (it) => number(it.added)],
    [t("data.changed"), (it) => number(it.changed)],
    [t("data.removed"), (it) => number(it.removed)],
  ]);
  const rows = table(diff.rows, (it) => `${it.table} ${it.key}`, "", [
    [t("table"), (it) => mono(it.table)],
    [t("key"), (it) => mono(it.key)],
    [t("state"), (it) => badge(it.change)],
    [t("data.changes"), (it) => el("div", {}, ...it.cells.map(cellChange))],
  ]);
  // Only a comparison with the current bundle shows what a publication would change.
  const publish = !from && !of.current.startsWith(to) && publishAction(page, of, to);
  const warnings = (diff.warnings ?? []).map((it) => el("div", { lang: "en" }, paragraph(it)));
  return [
    warnings.length > 0 && card(t("data.warnings"), null, padded(...warnings)),
    card(from ? t("data.fromTo", short(from), short(to)) : t("data.fromCurrent", short(to)), publish, totals),
    diff.rows.length > 0 && card(null, null, rows),
    pager(page, "data", diff.next === null ? null : String(diff.next)),
  ];
}

/** @param {Page} page @param {DataSubject} of @param {() => unknown} refresh */
async function content(page, of, refresh) {
  const version = page.parameter("version");
  if (version) {
    const found = version === "previous" ? of.versions[1] : of.versions.find((it) => String(it.number) === version);
    return found ? differences(page, of, found.hash) : [hint(t("data.unknown"))];
  }
  if (page.parameter("to")) return differences(page, of, page.parameter("to"));
  return [
    row(!of.settings && uploadAction(page, refresh), action(t("refresh"), refresh)),
    of.settings && settingsCard(page, of.subject, of.settings),
    ...releaseCards(page, of),
    scheduledCard(page, of),
    versionsCard(page, of),
    !of.settings && bundlesCard(page, of),
  ];
}

/** @param {Page} page */
export const data = (page) => [
  live(page.signal, async (refresh) => {
    /** @type {{ subjects: DataSubject[] }} */
    const { subjects } = await page.read("data.list");
    subjects.sort((a, b) => Number(b.subject === TABLES) - Number(a.subject === TABLES));
    const name = page.parameter("subject") || subjects[0]?.subject;
    const chosen = subjects.find((it) => it.subject === name);
    const label = (/** @type {string} */ subject) => (subject === TABLES ? t("data.tables") : subject);
    return [
      tabs(subjects.map(({ subject }) => [page.href("data", { subject }), label(subject), subject === name])),
      ...(chosen ? await content(page, chosen, refresh) : [hint(t("data.unknown"))]),
    ];
  }),
];
