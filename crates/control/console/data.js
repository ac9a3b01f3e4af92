/** Data tables and live settings: their versions, scheduled publications and uploads. */

import { differences, english, openRollback, partName, pending, request, short, timeField } from "./data-changes.js";
import { uploadAction } from "./data-upload.js";
import { el } from "./dom.js";
import { FieldError } from "./forms.js";
import { stringify } from "./json.js";
import { number, t } from "./language.js";
import { live } from "./live.js";
import { schemaEditor } from "./schema.js";
import { paragraph } from "./support.js";
import { action, badge, card, hint, link, mono, padded, row, stack, table, tabs, text, time } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Page } from "./page.js" */
/** @import { Approval, DataSubject, DataVersion, LiveSettings } from "./types.js" */

const TABLES = "tables";

/** @param {Page} page @param {DataSubject} of @param {string} to @param {string} [from] by default the current bundle */
const diffLink = (page, { subject }, to, from) =>
  link(page.href("data", { subject, to, from }), t(from ? "data.changes" : "data.compare"));

/** Returns a link to the changes that a request would make. @param {Page} page @param {Approval} approval */
export function reviewLink(page, approval) {
  if (approval.state !== "pending" || !["data.publish", "data.rollback"].includes(approval.function)) return null;
  const { subject, hash, version, at, base, parts: named, keep_code: keepsCode } = Object(approval.arguments);
  const parts = (base ? Object.keys(base) : named)?.join(",");
  const target =
    approval.function === "data.publish" ? { to: hash, at: at ?? undefined } : { version: String(version ?? "previous") };
  const address = page.href("data", { subject: subject ?? TABLES, ...target, parts });
  return row(link(address, t("data.compare")), keepsCode && hint(t("data.keepsCode")));
}

/** Compares JSON values, whatever the order of their keys. @param {unknown} a @param {unknown} b @returns {boolean} */
function isEqual(a, b) {
  if (!(a instanceof Object && b instanceof Object)) return stringify(a ?? null) === stringify(b ?? null);
  return Object.keys({ ...a, ...b }).every((key) => isEqual(Object(a)[key], Object(b)[key]));
}

/** @param {Page} page @param {DataSubject} of @param {LiveSettings} settings */
function settingsCard(page, of, { schema, configured, overrides, effective }) {
  const id = "data.set";
  const { subject } = of;
  /** @param {string} title @param {Child} content @param {() => Record<string, unknown>} read */
  function open(title, content, read, isReset = false) {
    const time = timeField();
    function args() {
      const values = read();
      const at = time.read();
      const keys = Object.keys({ ...overrides, ...values }).filter((key) => !isEqual(overrides[key], values[key]));
      const broken = pending(of).find(
        (entry) => entry.at_ms > Date.parse(at ?? "1970") && entry.parts?.some((key) => keys.includes(key)),
      );
      if (broken) throw new FieldError(time.control, t("data.unscheduleFirst", new Date(broken.at_ms).toLocaleString()));
      if (!at) return { subject, values, seen: overrides };
      // The overrides that the author sees are not yet those of a later time.
      if (isReset) return { subject, values, at };
      if (keys.length === 0) throw new FieldError(time.control, t("data.nothingEdited"));
      return { subject, values, at, keys };
    }
    request(page, { id, title, args }, content, time.element);
  }
  function edit() {
    const editor = schemaEditor(schema, effective);
    const changed = () =>
      Object.entries(Object(editor.read())).filter(([key, it]) => it !== undefined && !isEqual(it, configured[key]));
    open(t("editName", subject), stack(hint(t("data.editHelp")), editor.element), () => Object.fromEntries(changed()));
  }
  const reset = () => open(t("data.reset"), el("p", {}, t("data.resetHelp")), () => ({}), true);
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
  [t("data.parts"), (version) => text((version.parts ?? []).map(partName).join(", "))],
  [t("time"), (it) => time(it.at_ms)],
  [t("requestedBy"), (it) => text(it.by)],
  [t("approvedBy"), (it) => text(it.approved_by)],
  [t("reason"), (it) => text(it.note)],
];

/** Shows the deployed folders that are not released, and the tables that the last release has left. @param {Page} page @param {DataSubject} of */
function releaseCards(page, of) {
  const { waiting, conflicts, refusal } = of.release;
  const list = table(waiting, (it) => it.node, "", [
    [t("node"), (it) => mono(it.node)],
    [t("reason"), (it) => english(it.why)],
    ["", (it) => it.bundle !== "" && diffLink(page, of, it.bundle)],
  ]);
  return [
    waiting.length > 0 && card(t("data.unreleased"), null, list),
    conflicts.length > 0 && card(t("data.conflicts"), null, padded(...conflicts.map(english))),
    typeof refusal === "string" && card(t("data.refusal"), null, padded(...refusal.split("\n").map(english))),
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
  /** The current version has the parts as they were before. @param {DataVersion} entry */
  const endLink = ({ at_ms, parts = [] }) => {
    const query = { subject: of.subject, to: of.current, at: new Date(at_ms).toJSON(), parts: parts.join(",") };
    return parts.length > 0 && link(page.href("data", query), t("data.scheduleEnd"));
  };
  /** @param {DataSubject["scheduled"][number]} entry */
  const actions = (entry) =>
    row(
      diffLink(page, of, entry.hash, entry.base || of.current),
      !entry.failure && endLink(entry),
      page.action(id, t(id), () => cancel(entry)),
    );
  const list = table(of.scheduled, (it) => it.number, "", [
    [t("state"), (it) => (it.failure ? el("div", {}, badge("failed"), paragraph(it.failure)) : badge("waiting"))],
    ...versionColumns(),
    ["", actions],
  ]);
  return of.scheduled.length > 0 && card(t("data.scheduled"), null, list);
}

/** @param {Page} page @param {DataSubject} of */
function versionsCard(page, of) {
  const id = "data.rollback";
  /** @param {DataVersion} it */
  function actions(it) {
    const previous = of.versions[of.versions.indexOf(it) + 1];
    const open = () => openRollback(page, of, it);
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

/** @param {Page} page @param {DataSubject} of @param {() => unknown} refresh */
async function content(page, of, refresh) {
  const version = page.parameter("version");
  if (version) {
    const found = version === "previous" ? of.versions[1] : of.versions.find((it) => String(it.number) === version);
    return found ? differences(page, of, found.hash, true) : [hint(t("data.unknown"))];
  }
  if (page.parameter("to")) return differences(page, of, page.parameter("to"), false);
  return [
    row(!of.settings && uploadAction(page, refresh), action(t("refresh"), refresh)),
    of.settings && settingsCard(page, of, of.settings),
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
